#!/usr/bin/python3
"""kube-apiserver and kube-controller-manager keep running, with mTLS, while their store moves from etcd to ConureDB at
the same addresses, and back. No acknowledged write is lost, and a Deployment scales after each move.
With CONURE_MOVE_MB, the store has so many MB of further keys. With --etcd, both moves are from etcd to etcd.
"""
import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import threading
import time

from lib.cluster import EtcdCluster
from lib.http_client import fetch
from lib.ports import free_ports
from lib.timing import wait_for
from programs import apiserver, harness, install
from programs.harness import equal

SPACE = "/api/v1/namespaces/test"
MAPS, PODS = f"{SPACE}/configmaps", f"{SPACE}/pods"
DEPLOYMENTS = "/apis/apps/v1/namespaces/test/deployments"


def fill(store, megabytes):
    def encode(data):
        return base64.b64encode(data).decode()

    for batch in range(megabytes):
        puts = [{"request_put": {"key": encode(b"/fill/%d/%d" % (batch, i)), "value": encode(os.urandom(10_000))}}
                for i in range(100)]
        body = json.dumps({"success": puts}).encode()
        wait_for("a write", lambda: fetch(f"{store.urls[0]}/v3/kv/txn", body))


def controllers(folder, api):
    """With the default renew deadline, the program would exit after a pause of 10 seconds."""
    config = pathlib.Path(folder, "kubeconfig")
    cluster = {"server": f"https://127.0.0.1:{api.port}", "certificate-authority": f"{api.folder}/cert"}
    config.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "a", "clusters": [{"name": "a", "cluster": cluster}],
        "users": [{"name": "a", "user": {"token": api.token}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}]}))
    return harness.Program("controllers", "kube-controller-manager", f"--kubeconfig={config}",
                           "--secure-port=0", "--controllers=deployment,replicaset,serviceaccount",
                           "--leader-elect-lease-duration=16m", "--leader-elect-renew-deadline=15m")


def deployment(replicas):
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web"}]}}
    return {"metadata": {"name": "web"},
            "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}}


def scale(api, replicas):
    """The status is right only if the controllers get the events of Deployments, ReplicaSets and Pods."""
    path = f"{DEPLOYMENTS}/web"
    wait_for("the update", lambda: api.request("PUT", path, deployment(replicas)))
    wait_for("the status", lambda: api.request("GET", path)["status"]["replicas"] == replicas)
    wait_for(f"{replicas} Pods", lambda: len(api.request("GET", PODS)["items"]) == replicas)


class Writer:
    """Creates ConfigMaps all the time."""

    def __init__(self, api):
        self.api, self.written, self.times, self.stopped = api, [], [], threading.Event()

    def run(self):
        while not self.stopped.wait(0.02):
            with contextlib.suppress(OSError, http.client.HTTPException):
                self.written.append(self.api.request("POST", MAPS, {"metadata": {"generateName": "map-"}})["metadata"])
                self.times.append(time.monotonic())

    def wait(self):
        """Returns the longest pause since the last call."""
        count = len(self.times)
        wait_for("further writes", lambda: len(self.times) > count + 10)
        times, self.times = self.times, self.times[-1:]
        return max(after - before for before, after in itertools.pairwise(times))

    def check(self):
        """The store serves these reads, because ConfigMaps have no watch cache."""
        written = self.written[:]
        stored = {each["metadata"]["name"]: each["metadata"] for each in self.api.request("GET", MAPS)["items"]}
        equal([each["name"] for each in written if stored.get(each["name"]) != each], [])
        versions = [int(each["resourceVersion"]) for each in written]
        equal(versions, sorted(set(versions)))


def hide(store):
    """A rolling restart with a client port that no client knows. The pause begins with the last node."""
    port, = free_ports(1)
    for node, host in zip(store.nodes, store.hosts):
        store.wait_until_healthy()
        node.stop()
        node.etcd = f"{host}:{port}"
        node.spawn()


def save(store, path):
    """A snapshot has what its node has applied. After a linearizable read, that is every acknowledged write."""
    etcdctl = harness.etcdctl(store.addresses[0], pki=store.pki)
    wait_for("a linearizable read", lambda: harness.call(*etcdctl, "get", "any") == "")
    harness.call(*etcdctl, f"--command-timeout={harness.TIMEOUT_S}s", "snapshot", "save", path)


def test(store, folder, target):
    pki, snapshot = store.pki, f"{folder}/snapshot.db"
    fill(store, int(os.environ.get("CONURE_MOVE_MB", 1)))
    with contextlib.ExitStack() as stack:
        api = stack.enter_context(apiserver.ApiServer(
            store, f"--etcd-cafile={pki.ca}", f"--etcd-certfile={pki.cert}", f"--etcd-keyfile={pki.key}",
            "--watch-cache-sizes=configmaps#0"))
        wait_for("kube-apiserver is ready", lambda: api.text("GET", "/readyz"))
        manager = stack.enter_context(controllers(folder, api))
        api.request("POST", "/api/v1/namespaces", {"metadata": {"name": "test"}})
        api.request("POST", DEPLOYMENTS, deployment(1))
        scale(api, 2)
        writer = Writer(api)
        stack.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(writer.run)
        stack.callback(writer.stopped.set)
        writer.wait()
        yield "start"
        for kind, replicas in (target, 5), (EtcdCluster, 3):
            hide(store)
            yield f"move {store.name} to another port"
            save(store, snapshot)
            yield f"save {os.path.getsize(snapshot) / 1e6:.0f} MB"
            for node in range(len(store.nodes)):
                store.kill(node)  # after SIGTERM, etcd's leader would look for a successor for 7 seconds
            store.close()
            yield "stop"
            store = stack.enter_context(kind(store.build, pki=pki, ports=store.ports, snapshot=snapshot))
            yield f"restore into {store.name}, until three nodes are healthy"
            yield f"writes have paused for {writer.wait():.1f} s"
            writer.check()
            scale(api, replicas)
            wait_for("kube-apiserver is ready again", lambda: api.text("GET", "/readyz"))
            equal([each.child.poll() for each in (api, manager)], [None, None])
            yield f"all {len(writer.written)} writes are there, and the Deployment has {replicas} Pods"


harness.main(test, install.conda("etcd=3.4", "etcd"), install.conda(apiserver.PACKAGE, "kube-controller-manager"),
             mtls=True, from_etcd=True)
