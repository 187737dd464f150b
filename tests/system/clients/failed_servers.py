#!/usr/bin/python3
"""The shell and the example clients leave a server that has failed, and wait for one that is slow.

usage: failed_servers.py BUILD [CLASS[.TEST]]

It prints how long each client was delayed. With CONURE_BENCH=1, these times have bounds.
"""
import concurrent.futures
import json
import os
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import unittest.mock
import urllib.error

from support.lib.cluster import Cluster
from support.lib.node import STABLE_LEADER, Node
from support.lib.pki import self_signed
from support.lib.process import Process, frozen
from support.lib.relay import Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, exceeds, wait_for

BUILD = os.path.abspath(sys.argv[1])
SHELL = f"{BUILD}/conure-repl"
DEPLOY = pathlib.Path(__file__).resolve().parents[3] / "deploy"
EXAMPLE, CLIENTS = DEPLOY / "docs/examples/cached_config.py", str(DEPLOY / "clients")
COMMAND_S, WATCH_S = 0.5, 5
LOOKUP_S = 3.5  # longer than a quarter of a lock's time to live, and than conure-launch waits for a response


def urls(servers):
    return ",".join(getattr(server, "url", server) for server in servers)


def values_of(watch):
    return [line.split()[-1] for line in watch.output().splitlines() if line.startswith("put")]


def wait_for_renewal(node):
    seen = [0]

    def has_grown():
        seen.append(json.loads(node.ask("GET", "/locks/job"))["owner"]["remaining_s"])
        return 0 < seen[-2] < seen[-1]
    wait_for("a renewal", has_grown)


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def relay(self, node, **options):
        return self.enterContext(Relay(node.url, **options))

    def shell(self, servers, *words, code=0, timeout=f"{PATIENCE_S}s"):
        done = subprocess.run([SHELL, "--server", urls(servers), "--timeout", timeout, *words], text=True,
                              capture_output=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done)
        return done.stderr if code else done.stdout.strip()

    def start(self, name, servers, *words):
        return self.enterContext(Process(name, SHELL, "--server", urls(servers), *words))

    def report(self, what, began, bound_s):
        took_s = time.monotonic() - began
        print(f"{what}: {took_s:.2f} s", flush=True)
        self.assertFalse(exceeds(took_s, bound_s), what)

    def versions(self, node, key):
        return json.loads(node.ask("GET", f"/kv/{key}?versions=true").splitlines()[-1])["count"]


class Commands(Case):
    def run_commands(self, failure, servers):
        for words in (["put", "key", "value"], ["get", "key"], ["token", "create", "app", "--all"],
                      ["backup", self.folder / "backup"], ["lock", "job", "--", "true"]):
            began = time.monotonic()
            printed = self.shell(servers, *words)
            self.report(f"{failure}, {words[0]}", began, COMMAND_S)
            if words[0] == "token":
                self.enterContext(unittest.mock.patch.dict(os.environ, CONURE_TOKEN=printed))

    def test_failed_machine(self):
        node = self.enterContext(Node(BUILD))
        first = self.relay(node)
        first.vanish()
        self.run_commands("failed machine", [first, node])

    def test_frozen_httpd(self):
        cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, has_key=True))
        leader = cluster.nodes[cluster.leader()]
        first = cluster.nodes[cluster.leader() - 1]
        with frozen(first.child.pid, first.pid("httpd")):  # the launcher would replace it
            self.run_commands("frozen httpd", [first, leader])

    def test_write_that_arrives_late_is_applied_once(self):
        node = self.enterContext(Node(BUILD))
        first = self.relay(node)
        first.stall()
        self.shell([first, node], "put", "key", "old")
        node.put("key", "new")
        first.resume()
        wait_for("the late write is answered", lambda: b"ETag" in first.received)
        self.assertEqual((node.get("key"), self.versions(node, "key")), ("new", 2))

    def test_refusing_server_before_a_frozen_one(self):
        node = self.enterContext(Node(BUILD))
        refusing, stalled = self.relay(node, status=503), self.relay(node)
        stalled.stall()
        self.shell([refusing, stalled, node], "put", "key", "value")
        self.assertEqual(self.shell([refusing, stalled, node], "get", "key"), "value")

    def test_write_moves_on_after_504(self):
        node = self.enterContext(Node(BUILD))
        self.shell([self.relay(node, status=504), node], "put", "key", "value")

    def test_each_reason_is_reported(self):
        node = self.enterContext(Node(BUILD))
        dead, refusing = self.relay(node), self.relay(node, status=503)
        dead.vanish()
        printed = self.shell([dead, refusing], "get", "key", code=5, timeout="2s")
        self.assertRegex(printed, f"(?s){dead.url}: timed out.*{refusing.url}: .*HTTP 503")


class Slow(Case):
    def test_slow_server_gets_the_request_again(self):
        node = self.enterContext(Node(BUILD))
        servers = [self.relay(node, delay_s=0.3), self.relay(node, status=503)]
        self.shell(servers, "put", "key", "value")
        self.assertEqual(self.shell(servers, "get", "key"), "value")
        self.assertEqual(self.versions(node, "key"), 1)

    def test_slow_links_with_tls(self):
        tls = self_signed(self.folder, "-addext", "subjectAltName=IP:127.0.0.1")
        node = self.enterContext(Node(BUILD, **tls))
        self.enterContext(unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=tls["tls_cert"]))
        servers = [self.relay(node, delay_s=0.2) for _ in range(3)]
        self.shell(servers, "put", "key", "value")
        self.assertEqual(self.shell(servers, "get", "key"), "value")
        self.assertEqual(self.versions(node, "key"), 1)

    def test_lock_survives_the_request_that_was_left(self):
        """The slow server finds its client gone, and must not release the lock after its grace of 2 s."""
        node = self.enterContext(Node(BUILD))
        self.shell([self.relay(node, delay_s=0.3), node], "lock", "job", "--wait", "1m", "--", "sleep", "4")


class Waiting(Case):
    def test_watches(self):
        """Each client must show each change, also the one that is made right after the failure."""
        node = self.enterContext(Node(BUILD))
        first, old = self.relay(node), self.relay(node, hidden=b"X-Conure-Heartbeat")  # as release 0.5
        balancer, servers = self.relay(node), [first, node]
        node.put("app/key", "v0")
        clients = [
            self.start("watch", servers, "watch", "app/", "--at", "1"),
            self.start("watch without heartbeats", [old, node], "watch", "app/", "--at", "1"),
            self.start("watch through a balancer", [balancer], "watch", "app/", "--at", "1"),
            self.start("pull", servers, "pull", "app/", self.folder / "out", "--watch", "--", "cat",
                       self.folder / "out/key"),
            self.start("env", [old, node], "env", "app/", "--watch", "--", "sh", "-c", "echo $KEY; exec sleep 1000"),
            self.enterContext(Process("cached_config.py", sys.executable, "-B", EXAMPLE, "app/",
                                      environment={"CONURE_SERVERS": urls(servers), "PYTHONPATH": CLIENTS}))]

        def shows(client, value):
            client.wait_until(value, lambda: value in client.output())

        for client in clients:
            shows(client, "v0")
        wait_for("all watch", lambda: node.figures()["conure_http_watches"] == len(clients))
        began = time.monotonic()
        first.vanish()
        old.vanish()
        balancer.forget()
        node.put("app/key", "v1")
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(lambda client: (shows(client, "v1"),
                                          self.report(f"failed machine, {client.name}", began, WATCH_S)), clients))
        node.put("app/key", "v2")
        for client in clients:
            shows(client, "v2")
        for client in clients[:3]:
            self.assertEqual(values_of(client), ["v0", "v1", "v2"])

    def test_owner_and_waiter_of_a_lock(self):
        node = self.enterContext(Node(BUILD))
        first, end = self.relay(node), self.folder / "end"
        owner = self.start("owner", [first, node], "lock", "job", "--", "sh", "-c",
                           f"echo runs; until [ -e {end} ]; do sleep 0.1; done")
        owner.wait_until("owner", lambda: "runs" in owner.output())
        waiter = self.start("waiter", [first, node], "lock", "job", "--wait", "1h", "--", "true")
        wait_for("one waits", lambda: json.loads(node.ask("GET", "/locks/job"))["queue"])
        first.vanish()
        wait_for_renewal(node)
        end.touch()
        self.assertEqual([client.child.wait(PATIENCE_S) for client in (owner, waiter)], [0, 0])

    def test_node_that_runs_but_cannot_serve(self):
        cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, follower_mode="forward"))
        leader, sick = cluster.nodes[cluster.leader()], cluster.nodes[cluster.leader() - 1]
        servers, end = [sick, leader], self.folder / "end"
        self.shell(servers, "put", "key", "v0")
        watch = self.start("watch", servers, "watch", "key", "--at", "1")
        owner = self.start("owner", servers, "lock", "job", "--", "sh", "-c",
                           f"echo runs; until [ -e {end} ]; do sleep 0.1; done")
        wait_for("both run", lambda: "v0" in watch.output() and "runs" in owner.output())
        with frozen(sick.child.pid, sick.pid("storaged")):
            leader.put("key", "v1")
            self.shell(servers, "put", "key", "v2")
            self.assertEqual(self.shell(servers, "get", "key"), "v2")
            watch.wait_until("v2", lambda: "v2" in watch.output())
            wait_for_renewal(leader)
            end.touch()
            self.assertEqual(owner.child.wait(PATIENCE_S), 0)
        self.assertEqual(values_of(watch), ["v0", "v1", "v2"])

    def test_heartbeat_header(self):
        node = self.enterContext(Node(BUILD))
        with node.open("/watch") as response:
            self.assertNotIn("X-Conure-Heartbeat", response.headers)
        for value in "1", "10":
            with node.urlopen(f"{node.url}/watch", headers={"X-Conure-Heartbeat": value}) as response:
                self.assertEqual(response.headers["X-Conure-Heartbeat"], value)
        for value in "0", "11", "2s", "":
            with self.assertRaisesRegex(urllib.error.HTTPError, "400"):
                node.urlopen(f"{node.url}/watch", headers={"X-Conure-Heartbeat": value})

    def test_idle_watch_needs_no_other_request(self):
        node = self.enterContext(Node(BUILD))
        first = self.relay(node)
        self.start("watch", [first, "127.0.0.1:1"], "watch")
        wait_for("three heartbeats", lambda: first.received.count(b":\n\n") > 3)
        self.assertEqual(first.connections, 1)


class Lookups(Case):
    """The name server is slow. The case runs again in namespaces of its own, in which it can replace that."""

    def serve_names(self):
        server = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        server.bind(("127.0.0.1", 53))

        def serve():
            while True:
                query, sender = server.recvfrom(512)
                end = query.index(0, 12) + 5
                is_ipv4 = query[end - 3] == 1
                record = struct.pack(">3HIH4B", 0xc00c, 1, 1, 30, 4, 127, 0, 0, 1) * is_ipv4
                answer = query[:2] + struct.pack(">5H", 0x8180, 1, is_ipv4, 0, 0) + query[12:end] + record
                if b"lost" not in query:
                    threading.Timer(LOOKUP_S, server.sendto, (answer, sender)).start()
        threading.Thread(target=serve, daemon=True).start()
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        subprocess.run(["mount", "--bind", self.folder / "resolv.conf", "/etc/resolv.conf"], check=True)

    def test_slow_name_server(self):
        if "CONURE_INSIDE" not in os.environ:
            unshare = ["unshare", "--net", "--mount"]
            if subprocess.run([*unshare, "true"], stderr=subprocess.DEVNULL).returncode:
                self.skipTest("no right to create namespaces")
            subprocess.run([*unshare, "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, __file__,
                            BUILD, "Lookups"], env=os.environ | {"CONURE_INSIDE": "1"}, check=True)
            return
        self.serve_names()
        node = self.enterContext(Node(BUILD, http_hosts="a.test,b.test"))
        a, b, lost = (node.url.replace("127.0.0.1", f"{name}.test") for name in ("a", "b", "lost"))
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for job in [pool.submit(self.shell, [a], "put", "one", "value"),
                        pool.submit(self.shell, [a, b], "put", "two", "value"),
                        pool.submit(self.shell, [a], "backup", self.folder / "backup"),
                        pool.submit(self.shell, [a], "lock", "job", "--ttl", "12s", "--", "sleep", "5"),
                        pool.submit(self.shell, [lost, node], "lock", "other", "--", "true"),
                        pool.submit(self.shell, [lost], "get", "one", code=5, timeout="1s"),
                        pool.submit(subprocess.run, [f"{BUILD}/conure-launch", "ready", a], check=True)]:
                job.result()


if __name__ == "__main__":
    run_tests(argv=[sys.argv[0], *sys.argv[2:]])
