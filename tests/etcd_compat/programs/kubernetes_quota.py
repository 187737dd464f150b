#!/usr/bin/python3
"""A client of a real kube-apiserver creates ConfigMaps until the quota refuses them. The store's leader and the active
kube-controller-manager then fail, and Kubernetes must still dig itself out, with no command on the store.
"""
import concurrent.futures
import itertools
import os

from etcd_compat.programs import apiserver, harness, install
from release.containers.control_plane import NAMESPACE, kubectl, write_kubeconfig
from support.lib.timing import wait_for

QUOTA = 64 << 20
WRITERS = 8
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"


def create(api, namespace, size=50_000):
    """False if the quota refuses it."""
    try:
        api.text("POST", f"/api/v1/namespaces/{namespace}/configmaps",
                 {"metadata": {"generateName": "map-"}, "data": {"text": os.urandom(size // 2).hex()}})
        return True
    except apiserver.Refused as error:
        if "etcdserver: mvcc: database space exceeded" not in str(error):
            raise
        return False


def run_away(api):
    return sum(itertools.takewhile(bool, (create(api, "runaway") for _ in range(2 * QUOTA // 50_000))))


def renewed_holder(api):
    before = api.request("GET", LEASE)["spec"]
    wait_for("a renewal", lambda: api.request("GET", LEASE)["spec"]["renewTime"] != before["renewTime"])
    return api.request("GET", LEASE)["spec"]["holderIdentity"]


def is_full(api):
    return not wait_for("a decision", lambda: [create(api, "runaway", 2)])[0]


def steps(store, api, active, standby):
    store.expect_limits("quota")
    for name in NAMESPACE, "runaway":
        kubectl("create", "namespace", name)
    kubectl("create", "deployment", "web", "--image=web", "--replicas=2")
    wait_for("two pods", lambda: kubectl("get", "pods", "--output=name").count("pod/") == 2)
    holder = renewed_holder(api)
    yield "a control plane with leader election"
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        count = sum(pool.map(run_away, [api] * WRITERS))
    assert is_full(api) and renewed_holder(api) == holder
    used = store.nodes[store.leader()].status()["quota_used_bytes"]
    yield f"refused after {count} ConfigMaps, at {used / QUOTA:.1%} of the quota; the Lease is still renewed"
    store.kill(store.leader())
    assert is_full(api) and wait_for("the Lease", lambda: renewed_holder(api)) == holder
    yield "the same after a failover of the store"
    with standby:
        active.kill()
        wait_for("the standby leads", lambda: renewed_holder(api) != holder)
        assert is_full(api)
        yield "another controller manager is elected"
        kubectl("delete", "deployment", "web", "--cascade=foreground")
        assert not kubectl("get", "pods,replicasets", "--output=name")
        run_away(api)
        yield "kubectl delete deployment, with finalizers"
        kubectl("delete", "namespace", "runaway")
        assert create(api, NAMESPACE)
        yield "kubectl delete namespace, and writes resume"


def test(store, folder):
    with apiserver.ApiServer(store) as api:
        wait_for("kube-apiserver is ready", lambda: api.text("GET", "/readyz"))
        command = "kube-controller-manager", f"--kubeconfig={write_kubeconfig(api, folder)}", "--secure-port=0"
        with harness.Program("active", *command) as active:
            yield from steps(store, api, active, harness.Program("standby", *command))


if __name__ == "__main__":
    harness.main(test, install.conda(apiserver.PACKAGE, "kube-apiserver"),
                 install.conda("kubernetes-client=1.34", "kubectl"), quota=QUOTA)
