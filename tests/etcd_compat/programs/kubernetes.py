#!/usr/bin/python3
"""A real kube-apiserver: objects, lists in pages, watches, custom resources and leases."""
import concurrent.futures

from support.lib.timing import wait_for
from etcd_compat.programs import apiserver, harness, install
from etcd_compat.programs.harness import equal

SPACE = "/api/v1/namespaces/test"
MAPS, SECRETS = f"{SPACE}/configmaps", f"{SPACE}/secrets"  # the second has no watch cache, so the store serves it
BIRDS = "/apis/test.example/v1/namespaces/test/birds"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/test/leases"
OBJECTS = 50
CANDIDATES = 5


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


def watch_from_now(api, path):
    return api.watch(path, wait_for(path, lambda: api.request("GET", path))["metadata"]["resourceVersion"])


def write(api, path, watch, prefix):
    """Creates and changes objects. The watch must report each change once, and in order."""
    expected = []
    for name in (f"{prefix}-{i}" for i in range(OBJECTS)):
        expected.append({"type": "ADDED", "object": api.request("POST", path, named(name))})
        changed = api.request("PUT", f"{path}/{name}", named(name, data={"text": "abcd"}))
        expected.append({"type": "MODIFIED", "object": changed})
    for event in expected:
        equal(next(watch), event)


def pages(api, path):
    """All pages show the revision of the first one."""
    expected = api.request("GET", path)["items"]
    equal(len(expected), 2 * OBJECTS)
    page = api.request("GET", f"{path}?limit=7")
    items = page["items"]
    equal(len(items), 7)
    api.request("DELETE", f"{path}/{expected[-1]['metadata']['name']}")
    while token := page["metadata"].get("continue"):
        page = api.request("GET", f"{path}?limit=7&continue={token}")
        items += page["items"]
    equal(items, expected)
    equal(api.request("GET", path)["items"], expected[:-1])


def elections(api):
    """In each round, all candidates have read the same Lease, and one gets it."""
    lease = api.request("POST", LEASES, named("leader"))
    with concurrent.futures.ThreadPoolExecutor(CANDIDATES) as pool:
        for turn in range(10):
            bids = [lease | {"spec": {"holderIdentity": f"{turn}-{i}"}} for i in range(CANDIDATES)]
            statuses = list(pool.map(lambda bid: api.status("PUT", f"{LEASES}/leader", bid), bids))
            equal(sorted(statuses), [200] + [409] * (CANDIDATES - 1))
            lease = api.request("GET", f"{LEASES}/leader")
            equal(lease["spec"], bids[statuses.index(200)]["spec"])


def custom_resources(api):
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    api.request("POST", DEFINITIONS, named("birds.test.example", spec={
        "group": "test.example", "scope": "Namespaced", "names": {"plural": "birds", "kind": "Bird"},
        "versions": [version]}))
    with watch_from_now(api, BIRDS) as watch:
        bird = api.request("POST", BIRDS, named("conure", apiVersion="test.example/v1", kind="Bird"))
        equal(next(watch), {"type": "ADDED", "object": bird})
        equal(api.request("GET", BIRDS)["items"], [bird])
        api.request("DELETE", f"{BIRDS}/conure")
        equal(next(watch)["type"], "DELETED")


def test(store, folder):
    with apiserver.ApiServer(store, "--event-ttl=15s", "--watch-cache-sizes=secrets#0") as api:
        wait_for("kube-apiserver is ready", lambda: api.text("GET", "/readyz"))
        api.request("POST", "/api/v1/namespaces", named("test"))
        api.request("POST", f"{SPACE}/events", named("event", involvedObject={"namespace": "test"}))
        yield "start"
        with watch_from_now(api, MAPS) as maps, watch_from_now(api, SECRETS) as secrets:
            write(api, MAPS, maps, "before")
            write(api, SECRETS, secrets, "before")
            store.restart(store.leader())
            write(api, MAPS, maps, "after")
            write(api, SECRETS, secrets, "after")
        yield "objects and watches across a restart of the leader"
        pages(api, MAPS)
        pages(api, SECRETS)
        yield "lists in pages"
        largest = api.request("POST", MAPS, named("largest", data={"text": "x" * (1 << 20)}))
        assert api.request("GET", f"{MAPS}/largest") == largest
        yield "a ConfigMap of 1 MiB"
        elections(api)
        yield "elections with a Lease"
        custom_resources(api)
        yield "custom resources"
        wait_for("the Event expires", lambda: api.status("GET", f"{SPACE}/events/event") == 404)
        yield "an Event expires with its lease in the store"


harness.main(test, install.conda(apiserver.PACKAGE, "kube-apiserver"))
