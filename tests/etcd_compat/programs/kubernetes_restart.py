#!/usr/bin/python3
"""A real kube-apiserver with many ConfigMaps of 5 to 10 KB is restarted. It must load its watch cache, which it reads
in ranges of 10,000 objects, and serve lists and watches. The nodes have default settings, except for etcd_addr.
"""
import concurrent.futures
import itertools
import random

from support.lib.timing import wait_for
from etcd_compat.programs import apiserver, harness, install

MAPS = "/api/v1/namespaces/test/configmaps"
OF_MAPS = 'resource="configmaps"'
OBJECTS = 20_000
WRITERS = 8
PAGE = 500  # as kubectl


def config_map(name):
    chance = random.Random(name)
    return {"metadata": {"name": name}, "data": {"text": chance.randbytes(chance.randint(2500, 5000)).hex()}}


def identity(item):
    return item["metadata"]["name"], item["metadata"]["resourceVersion"]


def create(api, count):
    """Returns the name and version of each object, sorted."""
    api.request("POST", "/api/v1/namespaces", {"metadata": {"name": "test"}})
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        return list(pool.map(lambda i: identity(api.request("POST", MAPS, config_map(f"map-{i:07}"))), range(count)))


def cache_loads(api):
    return api.metric("apiserver_watch_cache_initializations_total", OF_MAPS)


def has_cache(api):
    """Until the cache is loaded, this list gets 429."""
    return api.request("GET", f"{MAPS}?resourceVersion=0&labelSelector=none")


def check_items(what, items, created):
    found = []
    for item in items:
        found.append(identity(item))
        assert item["data"] == config_map(item["metadata"]["name"])["data"], f"{what}: {found[-1]} has other data"
    assert sorted(found) == created, f"{what}: its {len(found)} objects are not the {len(created)} that were created"


def items_of(api, query):
    page = api.request("GET", f"{MAPS}?{query}")
    yield from page["items"]
    while token := page["metadata"].get("continue"):
        page = api.request("GET", f"{MAPS}?{query}&continue={token}")
        yield from page["items"]


def check_lists(api, created):
    """The cache has no revision from before the restart, so the store serves the last list, in one response."""
    last = max(int(version) for _, version in created)
    for query in ("resourceVersion=0", "", f"limit={PAGE}", f"resourceVersion={last}&resourceVersionMatch=Exact"):
        check_items(f"the list ?{query}", items_of(api, query), created)


def check_watches(api, created):
    """One watch begins with all objects, and one after a list. Both get the same changes."""
    version = api.request("GET", f"{MAPS}?limit=1")["metadata"]["resourceVersion"]
    changes = [("ADDED", "POST", MAPS, config_map("new")),
               ("MODIFIED", "PUT", f"{MAPS}/new", config_map("new") | {"data": {"text": "changed"}}),
               ("DELETED", "DELETE", f"{MAPS}/new", None)]
    with api.watch(MAPS, 0) as complete, api.watch(MAPS, version) as later:
        check_items("the watch", (event["object"] for event in itertools.islice(complete, len(created))), created)
        for kind, method, target, body in changes:
            response = api.request(method, target, body)
            for event in (next(complete), next(later)):
                assert event["type"] == kind and identity(event["object"])[0] == "new", f"not {kind}: {event}"
                assert not body or event["object"] == response, f"{kind}: the event differs from the response"


def steps(api, count):
    """Yields the name of each step when it has ended."""
    wait_for("kube-apiserver is ready", lambda: api.text("GET", "/readyz"))
    yield "first start"
    created = create(api, count)
    api.request("POST", "/api/v1/namespaces", {"metadata": {"name": "later"}})  # a revision after all of them
    yield f"create {count} ConfigMaps"
    api.restart()
    wait_for("the watch cache is loaded", lambda: has_cache(api))
    yield "restart until the watch cache serves a list"
    assert cache_loads(api), "the list did not come from the cache"
    wait_for("kube-apiserver is ready again", lambda: api.text("GET", "/readyz"))
    yield "ready again"
    check_lists(api, created)
    yield "four lists"
    check_watches(api, created)
    yield "two watches"
    assert cache_loads(api) == 1, "kube-apiserver lost its watch, and loaded the cache again"


def test(store, folder):
    with apiserver.ApiServer(store) as api:
        pids = store.pids()
        yield from steps(api, OBJECTS)
        assert store.pids() == pids, "a daemon was restarted"


if __name__ == "__main__":
    harness.main(test, install.conda(apiserver.PACKAGE, "kube-apiserver"))
