#!/usr/bin/python3
"""A client that takes all it can leaves something for the others, and a full node can still be probed and administered.

usage: CONURE_BIN=BUILD fair_shares.py [CLASS[.TEST]]
"""
import json
import os
import resource
import select
import socket
import subprocess
import tempfile
import unittest

from support.lib.etcd_clients import Grpc
from support.lib.node import Node, output_of
from support.lib.page_cache import Limits
from support.lib.pki import Pki
from support.lib.ports import port_of
from support.lib.testing import run_tests
from support.lib.timing import wait_for
from limits import DATA, OTHER, RANGE, Http2, NodeTest, head, message, post
from parallel_lists import b64

BUILD = os.environ["CONURE_BIN"]
WATCH, JSON_WATCH = head("GET /watch?key=a"), post("/v3/watch", {"create_request": {"key": b64("a")}})
RESERVE = 128


class Connections(NodeTest):
    SETTINGS = {"connections_max": 64, "http_processes": 2, "etcd_processes": 2}

    def setUp(self):
        super().setUp()
        wait_for("only the monitor", lambda: self.figure("connections") == 1)
        self.watches = []

    def take_all(self, source):
        """Watches on both ports in turn, and returns how many the node has accepted."""
        for count in range(100):
            connection = self.send(*[(self.http, WATCH), (self.etcd, JSON_WATCH)][count % 2], source)
            if connection.recv(12) != b"HTTP/1.1 200":
                return count
            self.watches.append(connection)
        self.fail("there is no limit")

    def fill(self):
        self.node.expect_limits("address_connections", "connections")
        self.assertEqual([self.take_all(f"127.0.1.{number}") for number in range(1, 5)], [48, 12, 3, 0])

    def test_client_that_holds_most_is_refused_first(self):
        self.node.expect_limits("address_connections")
        self.assertEqual(self.take_all(OTHER), 48)
        self.assertEqual(self.ask(self.http, WATCH, OTHER), (429, "address_connections"))
        self.assertEqual(self.ask(self.etcd, head("GET /health"), OTHER), (200, None))
        self.node.put("a", "v")
        self.assertEqual(self.counts(), {"address_connections": 3})

    def test_full_node_serves_probes_and_the_shell(self):
        self.fill()
        self.assertEqual(self.figure("connections_max"), 64)
        for port, request in (self.http, WATCH), (self.etcd, JSON_WATCH):
            self.assertEqual(self.ask(port, request), (503, "connections"))
            for path in "/livez", "/readyz", "/metrics":
                self.assertEqual(self.ask(port, head(f"GET {path}")), (200, None))
        for words in ["status"], ["members"], ["token", "list"]:
            output_of(f"{BUILD}/conure-repl", f"--server={self.node.url}", *words)
        self.node.shell("put", "a", "v")

    def test_reserve_drops_the_client_that_has_most_there(self):
        self.fill()
        probe = self.send(self.http)
        flood = [self.send(self.http, b"", OTHER) for _ in range(3 * RESERVE)]
        closed = select.poll()
        for each in flood:
            closed.register(each, select.POLLIN)
        wait_for("the drops", lambda: len(closed.poll(0)) > RESERVE)
        probe.sendall(head("GET /livez"))
        self.assertEqual(probe.recv(12), b"HTTP/1.1 200")
        self.assertEqual(self.ask(self.http, head("GET /livez"), OTHER), (200, None))

    def test_grpc_in_the_reserve_is_sent_away_for_keys(self):
        self.fill()
        self.assertTrue(Grpc(self.node.etcd).call("Status").leader)
        client = Http2(self.send(self.etcd), 1000)
        call = client.call(RANGE, message("a"))
        client.read_until(lambda: client.goaway)
        self.assertEqual((client.goaway, client.received[call]), (bytes(8), 0))  # no request was processed

    def test_connection_leaves_the_reserve_when_there_is_space(self):
        self.fill()
        waiting = self.send(self.http, head("GET /livez"))
        self.assertIn(b"HTTP/1.1 200", waiting.recv(1000))
        for each in self.watches:
            each.close()
        wait_for("space", lambda: self.figure("connections") == 1)
        waiting.sendall(WATCH)
        self.assertEqual(waiting.recv(12), b"HTTP/1.1 200")
        self.assertEqual(self.figure("connections"), 2)


class Limit(unittest.TestCase):
    @staticmethod
    def node(files, **settings):
        return Node(BUILD, prefix=["prlimit", f"--nofile={files}"], **settings)

    def test_follows_the_hard_limit_of_open_files(self):
        with self.node("256:2000") as node:
            self.assertEqual(node.figures()["conure_http_connections_max"], 2000 - 384)

    def test_follows_the_memory_of_the_cgroup(self):
        group = Limits("connections")
        self.addCleanup(group.close)
        for mib, connections in (256, 1024), (1536, 6144):
            group.cap_memory(mib << 20)
            with Node(BUILD, prefix=group.prefix) as node:
                self.assertEqual(node.figures()["conure_http_connections_max"], connections)

    def test_setting_without_enough_descriptors_is_refused(self):
        node = self.node(1000, connections_max=5000)
        self.addCleanup(node.close)
        done = subprocess.run([*node.prefix, *node.command()], capture_output=True, text=True, timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("it must be at least 5384 for this connections_max", done.stdout + done.stderr)

    def test_reload_without_enough_descriptors_changes_nothing(self):
        with self.node(1000, source="file") as node:
            httpd = node.pid("httpd")
            node.config.write_text(node.config.read_text() + "connections_max: 5000\n")
            done = subprocess.run([f"{BUILD}/conure-launch", "reload", "--config", node.config], capture_output=True,
                                  text=True)
            self.assertRegex(done.stdout + done.stderr, "nothing was changed: .*at least 5384")
            self.assertEqual(node.pid("httpd"), httpd)

    def test_reserve_with_tls(self):
        pki = Pki(self.enterContext(tempfile.TemporaryDirectory()), ["127.0.0.1"])
        with Node(BUILD, pki=pki, connections_max=32) as node:
            node.expect_limits("address_connections", "request_time")  # its connections send nothing
            for _ in range(32 + 2 * RESERVE):
                self.enterContext(socket.create_connection(("127.0.0.1", port_of(node.http))))
            self.assertEqual(node.ask("GET", "/livez").strip(), "OK")
            self.assertTrue(json.load(node.urlopen(f"{node.etcd_url}/health"))["health"])


class Pools(NodeTest):
    def test_http_watches_are_only_limited_as_connections(self):
        for _ in range(1500):
            self.assertEqual(self.send(self.http, WATCH).recv(12), b"HTTP/1.1 200")

    def test_streams(self):
        self.node.expect_limits("streams")
        for _ in range(4):
            client = Http2(self.send(self.etcd), 0)
            for _ in range(16384):
                client.call(RANGE)
            client.sync()
        for source, is_served in ("127.0.0.1", False), (OTHER, True):
            client = Http2(self.send(self.etcd, b"", source), 1000)
            call = client.call(RANGE, message("a"))
            client.read_until(lambda: call in client.ended)
            self.assertEqual(client.received[call] > 0, is_served)
        self.assertEqual(self.counts()["streams"], 1)

    def test_etcd_watches(self):
        self.node.expect_limits("watches")
        client = Http2(self.send(self.etcd), 1 << 30)
        create = b"\0\0\0\0\5\x0a\3\x0a\1a"
        for count in [1024] * 128 + [1]:
            call = client.call("/etcdserverpb.Watch/Watch")
            client.send(DATA, 0, call, create * count)
            client.read_until(lambda: client.received[call])
        wait_for("the refusal", lambda: client.sync() or self.counts() == {"watches": 1})
        self.assertEqual(self.figure("watches"), 131072)
        self.send(self.etcd, JSON_WATCH, OTHER)
        wait_for("the watch of another client", lambda: self.figure("watches") == 131073)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    run_tests(warnings="ignore")
