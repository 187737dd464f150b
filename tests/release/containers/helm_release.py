"""A release of the chart in the Kubernetes of cluster.sh, with a client that writes through its Service."""
import contextlib
import http.client
import json
import os
import pathlib
import socket
import ssl
import threading
import time

from control_plane import CHART, NAMESPACE, call, get, helm, kubectl, secret, upgrade
from support.lib.timing import wait_for

IMAGE = "image.repository=localhost/conuredb", "image.tag=test"
WRITES_PER_CHECK = 20
WRITE_PAUSE_S = 0.1


def wait(what, condition):
    """Most conditions start kubectl, so they are checked once a second."""
    return wait_for(what, lambda: time.sleep(1) or condition())


@contextlib.contextmanager
def cut_off(*addresses):
    """The pods reach no other pod. The kubelet still reaches them, so their liveness probes pass."""
    listed = ", ".join(addresses)
    call("nft", f"table ip cut {{ chain cut {{ type filter hook forward priority 0; "
                f"ip saddr {{ {listed} }} drop; ip daddr {{ {listed} }} drop; }}; }}")
    try:
        yield
    finally:
        call("nft", "delete table ip cut")


class Client:
    """It opens a new connection for each request, and never retries."""

    def __init__(self, host, token, ca=None, identity=None):
        self.host, self.tls = host, ca and ssl.create_default_context(cadata=ca)
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        if identity:
            pathlib.Path("client.pem").write_text(identity["tls.crt"] + identity["tls.key"])
            self.tls.load_cert_chain("client.pem")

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

    def refusal(self, address):
        try:
            self.request(address, "GET", "/kv?prefix=hello")
        except OSError as error:
            return str(error)
        raise AssertionError(f"{address} has served the request")


class Release:
    def __init__(self, name, *values, chart=CHART, acknowledged=()):
        """`name` contains "conure", so it is also the name of the objects."""
        self.name, self.notes = name, helm("install", name, *IMAGE, *values, chart=chart)
        self.selector = f"--selector=app.kubernetes.io/instance={name}"
        self.service = get("service", name)["spec"]["clusterIP"]
        self.acknowledged, self.results, self.counted_from = list(acknowledged), [], 0
        self.cluster_id, self.writer, self.stopping = None, None, threading.Event()
        chosen = json.loads(call("helm", "get", "values", "--all", "--output=json", name))
        self.token = secret(chosen["existingSecret"] or f"{name}-auth")["token"]
        self.ca = secret(f"{name}-tls")["ca.crt"] if chosen["tls"]["enabled"] else None
        identity = secret(f"{name}-client") if chosen["tls"]["clientAuth"] else None
        self.client = Client(f"{name}.{NAMESPACE}.svc", self.token, self.ca, identity)

    # ---- writes

    def write(self):
        while not self.stopping.wait(WRITE_PAUSE_S):
            began, key = time.monotonic(), f"w/{time.time_ns()}"
            try:
                self.client.request(self.service, "PUT", f"/kv/{key}", key)
                self.acknowledged.append(key)
                self.results.append((began, None))
            except OSError as error:
                self.results.append((began, f"{time.strftime('%T')} {str(error).strip()}"))

    def start_writes(self):
        if not self.writer:
            self.stopping.clear()
            self.writer = threading.Thread(target=self.write, daemon=True)
            self.writer.start()

    def stop_writes(self):
        self.stopping.set()
        if self.writer:
            self.writer.join()
        self.writer = None

    def await_more_writes(self, count=WRITES_PER_CHECK):
        goal = len(self.acknowledged) + count
        wait(f"{count} more writes", lambda: len(self.acknowledged) >= goal)

    def await_copy(self, number):
        expected = {(key, key) for key in list(self.acknowledged)}
        wait(f"pod {number} has all writes", lambda: expected <= {
            (line.get("key"), line.get("value"))
            for line in map(json.loads, self.read(number, "/kv?prefix=w/&stale=true").splitlines())})

    def begin_count(self):
        self.counted_from = time.monotonic()

    # ---- pods

    def pod(self, number):
        return get("pod", f"{self.name}-{number}")

    def pods(self):
        return get("pods", self.selector)["items"]

    def uids(self):
        return {pod["metadata"]["uid"] for pod in self.pods()}

    def address(self, number):
        return self.pod(number)["status"]["podIP"]

    def log(self, number, container="conuredb"):
        return kubectl("logs", f"{self.name}-{number}", f"--container={container}")

    def execute(self, number, *command):
        return kubectl("exec", f"{self.name}-{number}", "--container=conuredb", "--", *command)

    def read(self, number, target):
        return self.client.request(self.address(number), "GET", target)

    def await_no_traffic(self, address):
        wait(f"the Service leaves out {address}",
             lambda: f"dnat to {address}:" not in call("nft", "list table ip kube-proxy"))

    def has_members(self, count):
        members = json.loads(self.read(0, "/raft/config"))["servers"]
        return {each["id"]: each["suffrage"] for each in members} == {f"{self.name}-{i}": "voter" for i in range(count)}

    def is_rolled_out(self, count):
        manifest = get("statefulset", self.name)
        status = manifest["status"]
        if status["observedGeneration"] != manifest["metadata"]["generation"] or status["readyReplicas"] != count:
            return False
        pods = self.pods()
        return len(pods) == count and all(
            pod["metadata"]["labels"]["controller-revision-hash"] == status["updateRevision"] and
            "deletionTimestamp" not in pod["metadata"] and
            self.client.request(pod["status"]["podIP"], "GET", "/readyz") for pod in pods)

    def check(self, count, may_fail=True):
        """The pods are the voters of the same cluster as before, take writes, and each has all acknowledged ones.
        Returns the figures of the writes since the last check."""
        wait(f"{count} ready voters", lambda: self.is_rolled_out(count) and self.has_members(count))
        self.start_writes()
        self.await_more_writes()
        for i in range(count):
            cluster_id = json.loads(self.read(i, "/status"))["cluster_id"]
            self.cluster_id = self.cluster_id or cluster_id
            assert cluster_id == self.cluster_id, f"pod {i} is in another cluster"
            assert not self.pod(i)["status"]["containerStatuses"][0]["restartCount"], f"pod {i} has crashed"
            self.await_copy(i)
        results = [error for began, error in list(self.results) if began >= self.counted_from]
        errors = list(filter(None, results))
        self.begin_count()
        assert may_fail or not errors, f"{len(errors)} of {len(results)} writes failed:\n" + "\n".join(errors)
        return f"{len(errors)} of {len(results)} writes failed" + (f" ({errors[0][:100]})" if errors else "")

    # ---- changes

    def upgrade(self, *values):
        upgrade(self.name, *values)

    def scale(self, count):
        kept = {pod["metadata"]["uid"] for pod in self.pods() if int(pod["metadata"]["name"].split("-")[-1]) < count}
        self.upgrade(f"replicas={count},members=0")
        result = self.check(count)
        assert kept <= self.uids(), "scaling has restarted a pod"
        return result

    def delete_claims(self, *numbers):
        kubectl("delete", "pvc", "--wait=false", "--ignore-not-found", *(f"data-{self.name}-{i}" for i in numbers))

    def lose_volumes(self, *numbers):
        def volumes():
            return {get("pvc", f"data-{self.name}-{i}")["spec"]["volumeName"] for i in numbers}
        old = volumes()
        self.delete_claims(*numbers)
        kubectl("delete", "pod", *(f"{self.name}-{i}" for i in numbers))
        wait("new volumes", lambda: not volumes() & old)

    def follow_notes(self):
        lines = [line for line in self.notes.split("NOTES:")[1].splitlines() if line.startswith("  ")]
        script = "\n".join(["trap 'kill %1' EXIT", *lines])
        output = call("bash", "-ec", script, env=os.environ | {"CHART": str(CHART)}).splitlines()
        assert "OK" in output and any(line.startswith(f"{self.name}-0 ") for line in output), output

    def uninstall(self):
        self.stop_writes()
        call("helm", "uninstall", self.name)
        wait("no pods", lambda: not self.pods())
        kubectl("delete", "pvc,secrets", self.selector)
