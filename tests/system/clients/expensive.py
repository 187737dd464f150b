#!/usr/bin/python3
"""Expensive requests on three nodes (invariant 24).

usage: expensive.py BUILD [CLASS[.TEST] ...]

In the class Floods, one client sends the most expensive requests that work_search has found, as fast as it can, and
another one writes. It prints the latency of these writes. The longest is the pause that one entry causes.
"""
import collections
import concurrent.futures
import json
import multiprocessing
import re
import sys
import threading
import time
import unittest
import urllib.request

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import METHODS, Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.http_client import fetch
from support.lib.node import STABLE_LEADER
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
OPERATIONS = 1024
LEASE_KEYS = 262_144
FLOOD_S = 20


def put(key, **options):
    return {"request_put": {"key": key, **options}}


def holds_for(keys):
    return prefix(keys, target="VERSION", result="GREATER", version=0)


def fill(client, name, count, key_bytes=0, **options):
    for first in range(0, count, OPERATIONS):
        keys = (name.ljust(key_bytes - 7, b"-") + b"%07d" % i for i in range(first, min(first + OPERATIONS, count)))
        client.call("Txn", success=[put(key, **options) for key in keys])


def code_of(call):
    return call.code().name if call.exception() else "OK"


class ThreeNodes(unittest.TestCase):
    FLAGS = []

    def setUp(self):
        self.cluster = cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, "--etcd-processes=1", *self.FLAGS))
        self.follower = cluster.leader() - 1
        self.address = cluster.addresses[self.follower]
        self.client = Grpc(self.address)
        self.pids = self.cluster.pids()

    def tearDown(self):
        self.assertEqual(self.cluster.pids(), self.pids, "a daemon was restarted")

    def log_in_with_permissions(self, roles, each):
        """Returns the tokens of root, and of a user who may write every other key of "t/%07d"."""
        def call_all(name, requests):
            for call in [self.client.start(name, **request) for request in requests]:
                call.result()
        names = [f"role{i}" for i in range(roles)]
        call_all("AuthUserAdd", ({"name": name, "password": "secret"} for name in ("root", "app")))
        call_all("AuthRoleAdd", ({"name": name} for name in names))
        call_all("AuthUserGrantRole", [{"user": "root", "role": "root"}, *({"user": "app", "role": n} for n in names)])
        for i in range(each):
            call_all("AuthRoleGrantPermission",
                     ({"name": name, "perm": {"permType": 2, "key": b"t/%07d" % (2 * (i * roles + j))}}
                      for j, name in enumerate(names)))
        self.client.call("AuthEnable")
        return [self.client.call("Authenticate", name=name, password="secret").token for name in ("root", "app")]


class Results(ThreeNodes):
    # The leader bounds only its own backlog. On a busy machine, a follower applies it later, and its reads wait.
    FLAGS = ["--barrier-timeout=15s"]

    def count_calls(self):
        text = fetch(f"{self.cluster.nodes[self.follower].url}/metrics")
        calls = re.findall(r'^conure_http_backend_calls_total{message="(PROPOSE|EVALUATE)(\w*)"} (\d+)', text, re.M)
        return sum(int(count) for _, _, count in calls)

    def call_in(self, attempts, name, **fields):
        before = self.count_calls()
        response = self.client.call(name, **fields)
        self.assertEqual(self.count_calls() - before, attempts)
        return response

    def test_repeated_requests_take_effect_once(self):
        self.cluster.nodes[self.follower].expect_limits("request_size")
        lease = self.client.call("LeaseGrant", TTL=600).ID
        fill(self.client, b"a/", 20_000, lease=lease)
        fill(self.client, b"b/", 5000)
        self.client.call("Put", key=b"large", value=b"v" * (1 << 20))
        has_value = {"key": b"large", "target": "VALUE", "result": "NOT_EQUAL", "value": b"x"}
        rows = (1, [holds_for(b"b/")]), (2, [holds_for(b"a/")]), (3, [holds_for(b"a/")] * 20), (2, [has_value] * 20)
        for version, (attempts, compare) in enumerate(rows, 1):
            self.assertTrue(self.call_in(attempts, "Txn", compare=compare, success=[put(b"done")]).succeeded)
            self.assertEqual(self.client.call("Range", key=b"done").kvs[0].version, version)
            self.assertTrue(self.call_in(2, "Txn", compare=compare).succeeded)
        with self.assertRaisesRegex(grpc.RpcError, "compares of a transaction are limited"):
            self.client.call("Txn", compare=[holds_for(b"a/")] * 51, success=[put(b"done")])
        self.assertEqual(len(self.call_in(2, "DeleteRange", **prefix(b"b/", prev_kv=True)).prev_kvs), 5000)
        self.call_in(2, "LeaseRevoke", ID=lease)
        self.assertEqual(self.client.call("Range", **prefix(b"a/", count_only=True)).count, 0)

    def test_repeated_request_with_an_idempotency_key(self):
        fill(self.client, b"a/", 5000)
        url = f"{self.cluster.nodes[self.cluster.leader()].url}/kv?prefix=a/"
        for _ in ("first", "retry"):
            request = urllib.request.Request(url, method="DELETE", headers={"Idempotency-Key": "one"})
            with urllib.request.urlopen(request) as response:
                self.assertEqual(json.load(response)["deleted"], 5000)

    def test_burst_of_small_revokes_succeeds(self):
        for lease in range(1, 301):
            self.client.call("LeaseGrant", ID=lease, TTL=600)
            fill(self.client, b"a/%d/" % lease, 40, lease=lease)
        calls = [self.client.start("LeaseRevoke", ID=lease) for lease in range(1, 301)]
        self.assertEqual(set(map(code_of, calls)), {"OK"})
        self.assertEqual(self.client.call("Range", **prefix(b"a/", count_only=True)).count, 0)

    def test_burst_of_wide_compares_lets_others_pass(self):
        """The burst needs minutes. Those that are refused must have no effect."""
        fill(self.client, b"a/", 10_000)
        compare = [holds_for(b"a/")] * 10
        writes = [self.client.start("Txn", compare=compare, success=[put(b"done/%d" % i)]) for i in range(1000)]
        reads = [self.client.start("Txn", compare=compare) for _ in range(1000)]
        other = Grpc(self.address)
        while not all(call.done() for call in writes + reads):
            lease = other.call("LeaseGrant", TTL=600).ID
            other.call("Put", key=b"other", lease=lease)
            self.assertTrue(other.call("Txn", compare=[holds_for(b"other")]).succeeded)
            other.call("LeaseRevoke", ID=lease)
        other.call("Put", key=b"other")
        done = {kv.key for kv in other.call("Range", **prefix(b"done/")).kvs}
        for i, code in enumerate(map(code_of, writes)):
            self.assertIn((code, b"done/%d" % i in done),
                          {("OK", True), ("RESOURCE_EXHAUSTED", False), ("UNAVAILABLE", False), ("UNAVAILABLE", True)})

    def test_user_with_many_permissions_attaches_keys(self):
        root, app = (Grpc(self.address, token) for token in self.log_in_with_permissions(roles=100, each=50))
        lease = app.call("LeaseGrant", TTL=600).ID
        for first in range(0, 4 * OPERATIONS, OPERATIONS):
            app.call("Txn", success=[put(b"t/%07d" % (2 * i), lease=lease) for i in range(first, first + OPERATIONS)])
        root.call("Put", key=b"t/0008001", lease=lease)
        for name, fields in (("Put", {"key": b"t/0000000", "lease": lease}), ("LeaseRevoke", {"ID": lease})):
            with self.assertRaisesRegex(grpc.RpcError, "permission denied"):
                app.call(name, **fields)
        root.call("DeleteRange", key=b"t/0008001")
        app.call("LeaseRevoke", ID=lease)
        self.assertEqual(root.call("Range", **prefix(b"t/", count_only=True)).count, 0)


def repeat(address, token, in_flight, name, fields):
    """Returns how often each status came."""
    client, codes, slots = Grpc(address, token), collections.Counter(), threading.Semaphore(in_flight)
    method = client.channel.unary_unary(METHODS[name][0])
    request = TYPES[f"{name}Request"](**fields).SerializeToString()
    until = time.monotonic() + FLOOD_S

    def end(call):
        codes[code_of(call)] += 1
        slots.release()
    while slots.acquire() and time.monotonic() < until:
        method.future(request, **client.options).add_done_callback(end)
    for _ in range(in_flight - 1):
        slots.acquire()
    return dict(codes)


def revoke_full_lease(address, key_bytes):
    client = Grpc(address)
    lease = client.call("LeaseGrant", TTL=3600).ID
    fill(client, b"a/", LEASE_KEYS, key_bytes, lease=lease)
    return {code_of(client.start("LeaseRevoke", ID=lease)): 1}


class Floods(ThreeNodes):
    def write_during(self, function, *arguments, token=None, may_time_out=False):
        client, latencies = Grpc(self.address, token), []
        with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            flood = pool.submit(function, self.address, *arguments)
            while not flood.done():
                began = time.monotonic()
                while (call := client.start("Put", key=b"other")).exception():
                    self.assertTrue(may_time_out and "timed out" in call.details(), call.details())
                latencies.append(1000 * (time.monotonic() - began))
                time.sleep(0.01)
        latencies.sort()
        print(f"\n{self.id().split('.')[-1]}: {len(latencies)} writes, median {latencies[len(latencies) // 2]:.0f} ms, "
              f"p99 {latencies[len(latencies) * 99 // 100]:.0f} ms, longest {latencies[-1]:.0f} ms; {flood.result()}")
        self.assertTrue(may_time_out or "OK" in flood.result())

    def compare_long_keys(self, success):
        fill(self.client, b"a/", 976, key_bytes=1024)
        self.write_during(repeat, None, 100, "Txn", {"compare": [holds_for(b"a/")] * OPERATIONS, "success": success})

    def test_compares(self):
        self.compare_long_keys([put(b"done")])

    def test_read_only_compares(self):
        self.compare_long_keys([])

    def test_transactions(self):
        self.write_during(repeat, None, 500, "Txn", {"success": [put(b"a/%d" % i) for i in range(OPERATIONS)]})

    def test_permissions(self):
        root, app = self.log_in_with_permissions(roles=1000, each=100)
        client = Grpc(self.address, root)
        lease = client.call("LeaseGrant", TTL=3600).ID
        for first in range(0, 100_000, 1000):
            puts = [put(b"t/%07d" % (2 * i), lease=lease) for i in range(first, first + 1000)]
            client.call("Txn", success=puts)
        self.write_during(repeat, app, 100, "Txn", {"success": puts}, token=root)

    def test_revoke(self):
        self.write_during(revoke_full_lease, 0)

    def test_revoke_of_long_keys(self):
        """This one entry can take longer than the write timeout (deploy/docs/limits.md)."""
        self.write_during(revoke_full_lease, 1024, may_time_out=True)
        self.assertEqual(self.client.call("Range", **prefix(b"a/", count_only=True)).count, 0)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
