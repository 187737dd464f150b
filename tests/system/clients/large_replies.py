#!/usr/bin/python3
"""Large reads on a real node, whose sandboxed daemons pass them in reply slots (common/bus/bus_slots.h) or, if they
cannot, through the socket. Every value is derived from its key, so a part of another reply would be noticed."""
import concurrent.futures
import functools
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import tempfile
import unittest

from support.lib.etcd_clients import Grpc, prefix
from support.lib.node import STABLE_LEADER, Node
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.environ["CONURE_BIN"]
FRONTS = ("httpd", "etcdd")
LISTS = {"a/": (150, 5000), "b/": (300, 2100), "c/": (900, 300), "d/": (2, 500_000)}  # keys, and bytes of a value


@functools.cache
def records(folder):
    count, size = LISTS[folder]
    keys = [f"{folder}{number:04}" for number in range(count)]
    return [(key, hashlib.shake_128(key.encode()).hexdigest(size // 2)) for key in keys]


def pairs(kvs):
    return [(kv.key.decode(), kv.value.decode()) for kv in kvs]


def slots_of(node, daemon):
    """The permissions of each mapping."""
    lines = pathlib.Path(f"/proc/{node.pid(daemon)}/maps").read_text().splitlines()
    return [line.split()[1] for line in lines if "conure-replies" in line]


class Case(unittest.TestCase):
    def start(self, release=None):
        node = Node(BUILD, *STABLE_LEADER, http_processes=1, etcd_processes=1)
        node.release = release
        self.enterContext(node)
        client = Grpc(node.etcd)
        for folder in LISTS:
            for first in range(0, len(records(folder)), 100):
                client.call("Txn", success=[{"request_put": {"key": key.encode(), "value": value.encode()}}
                                            for key, value in records(folder)[first:first + 100]])
        return node

    def read_http(self, node, folder):
        lines = map(json.loads, node.ask("GET", f"/kv?prefix={folder}&limit=1000").splitlines())
        self.assertTrue([(line["key"], line["value"]) for line in lines if "key" in line] == records(folder), folder)
        key, value = records(folder)[-1]
        self.assertTrue(node.get(key) == value, key)

    def read_etcd(self, node, folder):
        client, first = Grpc(node.etcd), records(folder)[:100]
        with client.channel:
            self.assertTrue(pairs(client.call("Range", **prefix(folder.encode())).kvs) == records(folder), folder)
            self.assertTrue(pairs(client.call("Range", key=first[0][0].encode()).kvs) == first[:1], folder)
            gets = client.call("Txn", success=[{"request_range": {"key": key.encode()}} for key, _ in first])
        self.assertTrue([pair for each in gets.responses for pair in pairs(each.response_range.kvs)] == first, folder)

    def read_all(self, node, *readers):
        """All at once, and twice."""
        jobs = 2 * list(itertools.product(readers or (self.read_http, self.read_etcd), LISTS))
        with concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
            for done in [pool.submit(read, node, folder) for read, folder in jobs]:
                done.result()

    def assert_slots(self, node, *fronts):
        self.read_all(node)
        self.assertEqual({front: slots_of(node, front) for front in FRONTS},
                         {front: ["r--s"] * (front in fronts) for front in FRONTS})
        self.assertEqual(slots_of(node, "storaged"), ["rw-s"] * len(fronts))


class Slots(Case):
    def kill(self, node, daemon):
        connections = node.output().count("event=peer_connected peer=storaged")
        os.kill(node.pid(daemon), signal.SIGKILL)
        expected = connections + (len(FRONTS) if daemon == "storaged" else 1)
        wait_for("new connections", lambda: node.output().count("event=peer_connected peer=storaged") >= expected)
        node.wait_until_ready()

    def test_each_process_gets_its_own_after_a_crash(self):
        node = self.start()
        self.assertEqual(slots_of(node, "storaged"), [])
        self.assert_slots(node, *FRONTS)
        for daemon in "storaged", "etcdd":
            self.kill(node, daemon)
            self.assert_slots(node, *FRONTS)
        with frozen(node.pid("httpd")):
            self.read_all(node, self.read_etcd)
        (node.data / "run/slots.sock").unlink()
        self.kill(node, "httpd")
        self.assert_slots(node, "etcdd")


class Idle(Case):
    def test_idle_node_returns_the_memory(self):
        node = self.start()
        self.assert_slots(node, *FRONTS)
        wait_for("no slots", lambda: not any(slots_of(node, daemon) for daemon in ("storaged", *FRONTS)))
        self.assert_slots(node, *FRONTS)


class Releases(Case):
    """The other daemons have the release in $CONURE_PREVIOUS."""

    def test_each_combination(self):
        daemons, previous = ("storaged", "raftd", *FRONTS), os.environ["CONURE_PREVIOUS"]
        for count in range(len(daemons) + 1):
            for current in itertools.combinations(daemons, count):
                with self.subTest(current=current):
                    self.check(current, previous)
                    self.doCleanups()

    def check(self, current, previous):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "launch", "admin", "storaged", "raftd", *FRONTS:
            shutil.copy(f"{BUILD if name in current else previous}/conure-{name}", folder)
        node = self.start(folder)  # a reply that is converted for an older process goes through the socket
        self.assert_slots(node, *[front for front in FRONTS if front in current or "storaged" not in current])


if __name__ == "__main__":
    run_tests()
