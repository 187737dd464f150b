#!/usr/bin/python3
"""A real kube-apiserver updates many ConfigMaps, and then each node of the store is killed and restarted. Lists and
watches from before the updates must not get 410, and no watch cache may relist. The nodes have default settings,
except for etcd_addr.
"""
import concurrent.futures

from kubernetes_restart import MAPS, OBJECTS, PAGE, WRITERS, check_items, config_map, create, identity
from support.lib.timing import wait_for
from etcd_compat.programs import apiserver, harness, install
from etcd_compat.programs.harness import equal

UPDATES = 12_000
SECRETS = "/api/v1/namespaces/test/secrets"
# The store serves the watch of Secrets, and old pages. After a compaction, etcd would cause 410s and relists, too.
FLAGS = "--watch-cache-sizes=secrets#0", "--feature-gates=ListFromCacheSnapshot=false", "--etcd-compaction-interval=1h"


def cache_loads(api):
    """A consistent list waits until the watch of its cache has caught up, so no relist is pending after these."""
    groups = [f"/apis/{group['preferredVersion']['groupVersion']}" for group in api.request("GET", "/apis")["groups"]]
    for group in ("/api/v1", *groups):
        for resource in api.request("GET", group)["resources"]:
            if "watch" in resource["verbs"]:
                path = f"{group}/{resource['name']}?labelSelector=none"
                wait_for(path, lambda: api.request("GET", path))
    return int(api.metric("apiserver_watch_cache_initializations_total"))


def update(api, name):
    return identity(api.request("PUT", f"{MAPS}/{name}", config_map(name) | {"data": config_map(f"{name}+")["data"]}))


def items_from(api, page):
    yield from page["items"]
    while token := page["metadata"].get("continue"):
        page = api.request("GET", f"{MAPS}?limit={PAGE}&continue={token}")
        yield from page["items"]


def test(store, folder):
    with apiserver.ApiServer(store, *FLAGS) as api:
        wait_for("kube-apiserver is ready", lambda: api.text("GET", "/readyz"))
        loads = cache_loads(api)
        assert loads, "the metric is missing"
        yield f"start with {loads} watch caches"
        created = create(api, OBJECTS)
        yield f"create {OBJECTS} ConfigMaps"
        first = api.request("GET", f"{MAPS}?limit={PAGE}")
        secret = api.request("POST", SECRETS, {"metadata": {"name": "early"}})
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            updated = list(pool.map(lambda each: update(api, each[0]), created[-UPDATES:]))
        yield f"{UPDATES} updates"
        with api.watch(MAPS, max(int(version) for _, version in updated)) as watch:
            store.restart_all()
            relists = cache_loads(api) - loads
            yield f"restart each node: {relists} relists"
            changed = update(api, created[0][0])
            equal(identity(next(watch)["object"]), changed)
        check_items("the list from before the updates", items_from(api, first), created)
        with api.watch(SECRETS, first["metadata"]["resourceVersion"]) as watch:
            equal(next(watch), {"type": "ADDED", "object": secret})
        yield "continue a list and a watch from before the updates"
        equal(cache_loads(api), loads)
        equal(api.metric("apiserver_request_total", 'code="410"'), 0)


harness.main(test, install.conda(apiserver.PACKAGE, "kube-apiserver"))
