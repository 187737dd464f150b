#!/usr/bin/python3
"""Runs the pods of the Helm chart, and upgrades, scales, damages and restores the cluster while clients write.

usage: helm_pods.py BUILD

helm, kube-apiserver and the controllers are real; kubelet.py replaces the rest of Kubernetes.
"""
import contextlib
import http.client
import itertools
import json
import os
import random
import re
import shlex
import signal
import socket
import ssl
import sys
import threading
import time

import control_plane
import sandbox
from control_plane import NAMESPACE, call, get, helm, kubectl, secret, upgrade
from kubelet import Kubelet
from lib.http_client import figures
from lib.timing import wait_for
from programs import install

CONTROLLERS = "statefulset", "endpoint", "disruption", "pvc-protection"
WRITES_PER_STEP = 20


class Client:
    """It knows only the name of the Service, the Secrets, and the address that the Service chooses."""

    def __init__(self, folder, host, token, ca=None, identity=None):
        self.host, self.tls = host, ca and ssl.create_default_context(cadata=ca)
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        if identity:
            (folder / "client.pem").write_text(identity["tls.crt"] + identity["tls.key"])
            self.tls.load_cert_chain(folder / "client.pem")

    def request(self, address, method, target, body=None, host=None):
        """Returns the body. Raises OSError unless the status is 200."""
        with contextlib.closing(http.client.HTTPConnection(host or self.host, 8081)) as connection:
            connection.sock = socket.create_connection((address, 8081), 10)
            if self.tls:
                connection.sock = self.tls.wrap_socket(connection.sock, server_hostname=self.host)
            try:
                connection.request(method, target, body, self.headers)
                response = connection.getresponse()
                text = response.read().decode()
            except http.client.HTTPException as error:
                raise OSError(error) from error
            if response.status != 200:
                raise OSError(f"{response.status} {text}")
            return text


class Release:
    def __init__(self, kubelet, name, *values, acknowledged=()):
        """`name` contains "conure", so it is also the name of the objects."""
        self.kubelet, self.name, self.notes = kubelet, name, helm("install", name, *values)
        self.acknowledged, self.failed, self.cluster_id = list(acknowledged), 0, None
        self.stopping = threading.Event()

    def connect(self, *secrets):
        self.client = Client(self.kubelet.network.folder, f"{self.name}.{NAMESPACE}.svc", *secrets)
        self.writer = self.kubelet.spawn("writer", self.write)

    def write(self):
        for number in itertools.count():
            if self.stopping.wait(0.02):
                return
            key, addresses = f"w/{self.name}/{number}", self.kubelet.endpoints.get(self.name)
            try:
                if not addresses:
                    raise OSError("no pod is ready")
                self.client.request(random.choice(addresses)["ip"], "PUT", f"/kv/{key}", key)
                self.acknowledged.append(key)
            except OSError:
                self.failed += 1

    def wait(self, what, is_true):
        def checked():
            assert not self.kubelet.failures, "\n".join(self.kubelet.failures)
            time.sleep(0.3)
            return is_true()
        return wait_for(what, checked)

    def pod(self, number):
        return self.kubelet.pods[f"{self.name}-{number}"]

    def read(self, number, target):
        return self.client.request(self.pod(number).host.address, "GET", target)

    def has_members(self, count):
        members = json.loads(self.read(0, "/raft/config"))["servers"]
        return {each["id"]: each["suffrage"] for each in members} == {f"{self.name}-{i}": "voter" for i in range(count)}

    def is_rolled_out(self, count):
        manifest = self.kubelet.api.request("GET", f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{self.name}")
        status = manifest["status"]
        return status["observedGeneration"] == manifest["metadata"]["generation"] and \
            status["replicas"] == status["updatedReplicas"] == status["readyReplicas"] == count and \
            all(self.read(i, "/readyz") for i in range(count))

    def await_writes(self, number, keys):
        self.wait(f"pod {number} has all writes", lambda: {(key, key) for key in keys} <= {
            (line.get("key"), line.get("value"))
            for line in map(json.loads, self.read(number, "/kv?prefix=w/&stale=true").splitlines())})

    def check(self, count):
        """The pods are the voters of the same cluster as before, take writes, and each has all acknowledged ones."""
        self.wait(f"{count} ready voters", lambda: self.is_rolled_out(count) and self.has_members(count))
        goal = len(self.acknowledged) + WRITES_PER_STEP
        self.wait("more writes", lambda: len(self.acknowledged) >= goal)
        expected = list(self.acknowledged)
        for i in range(count):
            cluster_id = json.loads(self.read(i, "/status"))["cluster_id"]
            self.cluster_id = self.cluster_id or cluster_id
            assert cluster_id == self.cluster_id, f"pod {i} is in another cluster"
            self.await_writes(i, expected)
        failed, self.failed = self.failed, 0
        return f"{len(expected)} writes are on all pods; {failed} failed in this step"

    def scale(self, count):
        kept = [self.pod(i) for i in range(min(count, 3)) if not self.pod(i).deleted.is_set()]
        upgrade(self.name, f"replicas={count},members=0")
        result = self.check(count)
        assert not any(pod.deleted.is_set() for pod in kept), "scaling has restarted a pod"
        return result

    def lose_volume(self):
        old, claim = self.pod(0), f"data-{self.name}-0"
        volume = self.kubelet.volume(claim)
        kubectl("delete", "pvc", claim, "--wait=false")
        kubectl("delete", "pod", old.name, "--wait=false")
        self.wait("a new pod 0", lambda: self.pod(0) is not old and self.pod(0).containers)
        assert self.kubelet.volume(claim) != volume

    def stop(self):
        """Afterwards, the backup of pod 0 has all acknowledged writes."""
        self.stopping.set()
        self.writer.join()
        self.await_writes(0, self.acknowledged)
        kubectl("scale", "statefulset", self.name, "--replicas=0")
        self.wait("no pods", lambda: not get("pods")["items"])

    def follow_notes(self):
        """Without a kubelet's API, curl and the shell enter the pod in place of port-forward and exec."""
        lines = [line for line in self.notes.split("NOTES:")[1].splitlines() if line.startswith("  ")]
        script = [f'curl() {{ {shlex.join(self.pod(0).host.prefix)} curl "$@"; }}',
                  *(line for line in lines[:-1] if "port-forward" not in line)]
        output = call("sh", "-ec", "\n".join(script), cwd=self.kubelet.network.folder)
        assert output.endswith("\nOK") and self.read(0, "/kv/hello").strip() == "world", output
        result = self.pod(0).containers["conuredb"].execute(lines[-1].split(" -- ")[1].split())
        assert result.returncode == 0 and f"{self.name}-0" in result.stdout, result


def refused(client, pod, status):
    try:
        client.request(pod.host.address, "GET", "/kv/hello")
    except OSError as error:
        return str(error).startswith(status)


def test_defaults(db):
    token, ca = secret("conure-auth")["token"], secret("conure-tls")["ca.crt"]
    db.connect(token, ca)
    yield f"install: {db.check(3)}"
    db.follow_notes()
    for host in "conure", f"conure.{NAMESPACE}", f"conure.{NAMESPACE}.svc.cluster.local":
        assert Client(None, host, token, ca).request(db.pod(2).host.address, "GET", "/kv/hello")
    assert refused(Client(None, "conure", None, ca), db.pod(0), "401")
    assert "sandbox_incomplete" not in db.pod(0).containers["conuredb"].log()
    db.wait("one pod may be evicted", lambda: get("pdb", "conure")["status"]["disruptionsAllowed"] == 1)
    yield "the notes work, and all names of the Service; a client without the token is refused"


def test_changes(db):
    control_plane.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
                          "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
    old = [db.pod(i) for i in range(3)]
    upgrade(db.name, "settings.history=128MiB", "backup.enabled=true", "backup.existingClaim=backups")
    yield f"rolling upgrade: {db.check(3)}"
    assert all(db.pod(i).host.address != old[i].host.address for i in range(3))
    for count in 5, 3, 5:
        yield f"{count} replicas: {db.scale(count)}"
    db.lose_volume()
    yield f"pod 0 has lost its volume: {db.check(5)}"
    for how in signal.SIGTERM, signal.SIGKILL:
        old = [db.pod(i) for i in range(5)]
        for pod in old:
            pod.stop_signal = how
        kubectl("delete", "pods", "--all", "--wait=false")
        db.wait("new pods", lambda: all(db.pod(i) is not old[i] and db.pod(i).containers for i in range(5)))
        yield f"all pods restart after {how.name}: {db.check(5)}"
    yield f"3 replicas: {db.scale(3)}"
    upgrade(db.name, "members=1")
    db.wait("one member", lambda: db.has_members(1))
    yield f"1 replica, in two steps: {db.scale(1)}"
    yield f"3 replicas: {db.scale(3)}"


def scrape(release):
    """As the ServiceMonitor tells Prometheus."""
    def value(reference):
        return secret(reference["name"])[reference["key"]]
    spec = get("servicemonitor", release.name)["spec"]
    service, = get("services", "--selector", ",".join(map("=".join, spec["selector"]["matchLabels"].items())))["items"]
    endpoint, = spec["endpoints"]
    tls = endpoint["tlsConfig"]
    assert endpoint["scheme"] == "https"
    assert [port["port"] for port in service["spec"]["ports"] if port["name"] == endpoint["port"]] == [8081]
    client = Client(release.kubelet.network.folder, tls["serverName"], value(endpoint["authorization"]["credentials"]),
                    value(tls["ca"]["secret"]),
                    {"tls.crt": value(tls["cert"]["secret"]), "tls.key": value(tls["keySecret"])})
    return [figures(client.request(each["ip"], "GET", "/metrics", host=each["ip"]))
            for each in release.kubelet.endpoints[service["metadata"]["name"]]]


def test_options(kubelet, old):
    folder, = re.findall(r"event=backup_opened folder=\S*/(\S+)", old.pod(0).containers["conuredb"].log())
    db = Release(kubelet, "conure2", "existingSecret=conure-auth", "tls.clientAuth=true", "etcd.enabled=true",
                 "backup.enabled=true", "restore.existingClaim=backups", f"restore.path={folder}",
                 "serviceMonitor.enabled=true", acknowledged=old.acknowledged)
    token, identity = secret("conure-auth")["token"], secret("conure2-client")
    db.connect(token, identity["ca.crt"], identity)
    yield f"restored from the continuous backup, with mTLS: {db.check(3)}"
    db.follow_notes()
    assert refused(Client(None, "conure2", token, identity["ca.crt"]), db.pod(0), "403")
    assert [each["conure_raft_has_leader"] for each in scrape(db)] == [1, 1, 1]
    files = [f"--{flag}=/etc/conuredb/tls/{name}" for flag, name in
             (("cacert", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key"))]
    result = db.pod(0).containers["conuredb"].execute(
        ["etcdctl", f"--endpoints=https://conure2-1.conure2-peers.{NAMESPACE}.svc.cluster.local:2379", *files,
         f"--user=admin:{token[-43:]}", "--dial-timeout=30s", "--command-timeout=30s", "get", "hello"])
    assert result.stdout == "hello\nworld\n", result
    db.wait("a backup of each pod", lambda: all(
        list(kubelet.volume(f"backup-conure2-{i}").glob(f"conure2-{i}-*/*")) for i in range(3)))
    yield "the notes, the ServiceMonitor, etcdctl and the backup work; a client without a certificate is refused"
    db.lose_volume()
    yield f"pod 0 has lost its volume, and is not restored again: {db.check(3)}"
    db.stop()


def test(kubelet):
    db = Release(kubelet, "conure")
    yield from test_defaults(db)
    yield from test_changes(db)
    db.stop()
    yield from test_options(kubelet, db)
    db = Release(kubelet, "conure3", "tls.enabled=false", "replicas=1")
    db.connect(secret("conure3-auth")["token"])
    yield f"one pod without TLS: {db.check(1)}"
    db.follow_notes()
    db.stop()


def main():
    build = os.path.abspath(sys.argv[1])
    control_plane.provide(build, 4)
    install.require("etcdctl")
    network = sandbox.Network(build)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with control_plane.running(network.folder, build, *CONTROLLERS) as api:
        kubelet = Kubelet(api, network)
        try:
            control_plane.report(test(kubelet))
        except BaseException:
            kubelet.print_logs()
            raise


main()
