"""The clients of incidents.py: an ordinary load over both APIs, and the three that cause trouble."""
import contextlib
import itertools
import json
import threading

from support.lib.etcd_clients import Grpc, prefix
from support.lib.http_client import bearer, connect
from support.lib.timing import wait_for

OBJECTS = {"pods": (1500, 2048), "secrets": (200, 1024), "configmaps": (100, 512)}  # their count and size
NAMESPACES = ["shop", "billing", "kube-system"]
SERVICES = [f"web-{number}" for number in range(1, 13)]  # more than the rows of `top`
EDITED_KEY = "config/shop"


def key_of(kind, number):
    return f"/registry/{kind}/{NAMESPACES[number % len(NAMESPACES)]}/{kind[:-1]}-{number:05}".encode()


def value_of(key, size):
    return (b"k8s\0" + key).ljust(size, b"\xa5")


class Loop(threading.Thread):
    """Calls `step` with 0, 1, 2 and so on, until it is closed. No request may fail."""

    def __init__(self, step, pause_s):
        super().__init__(daemon=True)
        self.step, self.pause_s, self.count, self.error, self.is_closed = step, pause_s, 0, None, threading.Event()
        self.start()

    def run(self):
        try:
            while not self.is_closed.wait(self.pause_s):
                self.step(self.count)
                self.count += 1
        except Exception as error:
            self.error = error

    def await_steps(self, count):
        goal = self.count + count
        wait_for(f"{count} steps of a client", lambda: self.error or self.count >= goal)

    def close(self):
        self.is_closed.set()
        self.join()
        if self.error:
            raise self.error


class Workload(contextlib.ExitStack):
    """Clients of etcd's API have certificates, and those of the HTTP API have tokens. They use all nodes."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.nodes, self.ordinary = cluster, itertools.cycle(cluster.nodes), []

    def with_certificate(self, name, node=None):
        pki = self.cluster.pki
        client = Grpc((node or next(self.nodes)).etcd, tls=(pki.ca, *pki.issue_client(name)))
        self.callback(client.channel.close)
        return client

    def with_token(self, name, allowed):
        """Returns a function that makes a request for a key."""
        node = next(self.nodes)
        token = node.shell("token", "create", name, "--read", allowed, "--write", allowed)
        connection = self.enter_context(contextlib.closing(connect(node.http, node.context)))

        def ask(method, key, value=None):
            connection.request(method, f"/kv/{key}", value, bearer(token))
            response = connection.getresponse()
            body = response.read()
            assert response.status in (200, 404), f"{name}: {method} {key}: {response.status} {body}"
            return body
        return ask

    def repeat(self, step, pause_s):
        return self.enter_context(contextlib.closing(Loop(step, pause_s)))

    def start_ordinary(self):
        server = self.with_certificate("kube-apiserver")
        for kind, (count, size) in OBJECTS.items():
            keys = [key_of(kind, number) for number in range(count)]
            for first in range(0, count, 100):
                server.call("Txn", success=[{"request_put": {"key": key, "value": value_of(key, size)}}
                                            for key in keys[first:first + 100]])
        services = [(name, self.with_token(name, "service/")) for name in SERVICES]

        def update(step):
            """Compare-and-swap, as Kubernetes writes. The size stays the same."""
            key = key_of("pods", step % OBJECTS["pods"][0])
            found = server.call("Range", key=key).kvs[0]
            server.call("Txn", compare=[{"key": key, "target": "MOD", "mod_revision": found.mod_revision}],
                        success=[{"request_put": {"key": key, "value": found.value}}])

        def announce(step):
            name, ask = services[step % len(services)]
            ask("PUT", f"service/web/{name}", f"healthy {step % 10}")
            for other in SERVICES[:3]:
                ask("GET", f"service/web/{other}")

        self.ordinary = [self.repeat(update, 0.05), self.repeat(announce, 0.03)]
        self.await_ordinary()

    def await_ordinary(self):
        """Returns once each ordinary client has written again."""
        for loop in self.ordinary:
            loop.await_steps(len(SERVICES) + 1)

    def start_controller(self):
        client = self.with_certificate("job-controller")

        def create(step):
            key = key_of("jobs", step)
            client.call("Txn", compare=[{"key": key, "target": "MOD", "mod_revision": 0}],
                        success=[{"request_put": {"key": key, "value": value_of(key, 1024)}}])
        loop = self.repeat(create, 0.02)
        loop.await_steps(50)
        return loop

    def start_lister(self):
        """It makes fewer requests than any other client, and uses another node than the shell does."""
        client = self.with_certificate("inventory", self.cluster.nodes[-1])
        loop = self.repeat(lambda _: client.call("Range", **prefix(b"/registry/pods/")), 0.5)
        loop.await_steps(1)
        return loop

    def edit_badly(self):
        """The last writer keeps the mistake, but has not made it."""
        changes = {"deploy": {"db": "prod", "replicas": 3}, "alice": {"db": "test"}, "scaler": {"replicas": 4}}
        for name, change in changes.items():
            ask = self.with_token(name, "config/")
            old = json.loads(ask("GET", EDITED_KEY)) if name != "deploy" else {}
            ask("PUT", EDITED_KEY, json.dumps(old | change, separators=(",", ":")))
            self.await_ordinary()
