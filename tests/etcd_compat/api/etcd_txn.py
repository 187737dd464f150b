#!/usr/bin/python3
"""Transactions of etcd's API at the leader and at a follower, on nodes that keep almost no history.

usage: etcd_txn.py BUILD|--etcd [CLASS[.TEST] ...]
"""
import json
import re
import sys
import unittest

import grpc

from support.lib.cluster import Cluster, EtcdCluster
from support.lib.etcd_clients import Grpc, Json, prefix
from support.lib.http_client import fetch
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
IS_ETCD = BUILD == "--etcd"
not_on_etcd = unittest.skipIf(IS_ETCD, "specific to ConureDB")


def setUpModule():
    global CLUSTER
    flags = "--history=1KiB", "--election-timeout=5s", "--etcd-processes=1"
    CLUSTER = unittest.enterModuleContext(EtcdCluster(BUILD) if IS_ETCD else Cluster(BUILD, *flags))


def put(key, value=b"", **options):
    return {"request_put": {"key": key, "value": value, **options}}


def delete(**request):
    return {"request_delete_range": request}


def get(**request):
    return {"request_range": request}


def values_of(kvs):
    return {kv.key: kv.value for kv in kvs}


class AtLeader(unittest.TestCase):
    distance = 0

    def setUp(self):
        self.node = CLUSTER.leader() - self.distance
        self.client = Grpc(CLUSTER.addresses[self.node])
        self.client.call("DeleteRange", **prefix(b"a/"))

    def txn(self, *success, **fields):
        return self.client.call("Txn", success=success, **fields)

    def fill(self, count, size):
        values = {b"a/%03d" % i: bytes([i]) * size for i in range(count)}
        for key, value in values.items():
            self.revision = self.client.call("Put", key=key, value=value).header.revision
        return values

    def assert_refused(self, text, *operations):
        before = self.client.call("Range", **prefix(b"a/")).kvs
        with self.assertRaisesRegex(grpc.RpcError, text):
            self.txn(delete(key=b"a/000"), *operations)
        self.assertEqual(self.client.call("Range", **prefix(b"a/")).kvs, before)

    def count_calls(self):
        """Without the messages that the node sends by itself."""
        text = fetch(f"{CLUSTER.nodes[self.node].url}/metrics")
        calls = re.findall(r'^conure_http_backend_calls_total{message="(\w+)"} (\d+)', text, re.M)
        return {name: int(count) for name, count in calls if not re.search("STATUS|PROCESS|TOKENS|AVAILABILITY", name)}

    def test_ranges_between_writes(self):
        for size in (1, 20_000, 300_000):
            old = self.fill(10, size)
            responses = self.txn(get(**prefix(b"a/")), put(b"a/000", b"new", prev_kv=True), get(**prefix(b"a/")),
                                 delete(key=b"a/001"), delete(key=b"a/001", range_end=b"a0", prev_kv=True),
                                 get(**prefix(b"a/"))).responses
            self.assertTrue(values_of(responses[0].response_range.kvs) == old)
            self.assertTrue(responses[1].response_put.prev_kv.value == old[b"a/000"])
            self.assertTrue(values_of(responses[2].response_range.kvs) == old | {b"a/000": b"new"})
            self.assertTrue(values_of(responses[4].response_delete_range.prev_kvs) == dict(list(old.items())[2:]))
            self.assertEqual(values_of(responses[5].response_range.kvs), {b"a/000": b"new"})
            self.assertLess(responses[0].response_range.header.revision, responses[2].response_range.header.revision)

    def test_small_ranges_are_those_of_the_method_range(self):
        """The result of the transaction has their records. Those at a named revision are read afterwards."""
        self.fill(8, 3)
        middle = self.client.call("Put", key=b"a/002", value=b"z").header.revision - 4
        revision = self.client.call("Put", key=b"large", value=b"v" * 100_000).header.revision
        orders = [{"sort_target": target, "sort_order": order} for target in (0, 3, 4) for order in (1, 2)]
        options = {}, {"keys_only": True}, {"count_only": True}, {"min_mod_revision": middle}
        ranges = [prefix(b"a/", limit=limit, **order, **option)
                  for limit in (0, 3, 8) for order in orders for option in options]
        expected = [self.client.call("Range", **each) for each in ranges]
        for client in self.client, Json(CLUSTER.addresses[self.node]):
            for more in [], [get(key=b"large", revision=revision)]:
                found = client.call("Txn", success=more + [get(**each) for each in ranges] + more).responses
                for request, one, other in zip(ranges, expected, (each.response_range for each in found[len(more):])):
                    self.assertEqual((other.kvs, other.more, other.count), (one.kvs, one.more, one.count), request)

    def test_concurrent_large_previous_values(self):
        self.fill(1, 100_000)
        calls = [self.client.start("Put", key=b"a/000", ignore_value=True, prev_kv=True) for _ in range(100)]
        self.assertEqual(sorted((call.result().prev_kv.version, len(call.result().prev_kv.value)) for call in calls),
                         [(version, 100_000) for version in range(1, 101)])

    def test_range_compares(self):
        self.fill(3, 1)
        for writes in ([], [put(b"other")]):
            for revision, holds in ((self.revision, False), (self.revision + 1, True)):
                compare = prefix(b"a/", target="MOD", result="LESS", mod_revision=revision)
                self.assertEqual(self.txn(*writes, compare=[compare]).succeeded, holds)

    def test_deep_nesting(self):
        def nest(levels, operation):
            return nest(levels - 1, {"request_txn": {"success": [operation]}}) if levels else operation
        old = self.fill(1, 200_000)[b"a/000"]
        response = self.txn(nest(40, put(b"a/000", b"new", prev_kv=True))).responses[0]
        for _ in range(40):
            response = response.response_txn.responses[0]
        self.assertTrue(response.response_put.prev_kv.value == old)
        # By default, etcd accepts 128 levels. Python's protobuf parses fewer.
        request = json.dumps({"success": [nest(127, delete(key="YS8wMDA=", prev_kv=True))]})
        response = json.loads(fetch(f"{CLUSTER.urls[self.node]}/v3/kv/txn", request.encode()))
        for _ in range(127):
            response = response["responses"][0]["response_txn"]
        self.assertEqual(response["responses"][0]["response_delete_range"]["prev_kvs"][0]["value"], "bmV3")

    @not_on_etcd
    def test_the_limit_of_kept_values_is_named(self):
        CLUSTER.nodes[self.node].expect_limits("request_size")
        puts = [put(key, ignore_value=True) for key in self.fill(18, 1 << 20)][1:]
        self.assert_refused("at most 16 MiB with ignore_value", *puts)
        self.assertTrue(self.txn(*puts[1:]).succeeded)

    def test_refusals_change_nothing(self):
        self.fill(2, 1)
        self.client.call("Compaction", revision=self.revision)
        self.assert_refused("compacted", get(key=b"a/000", revision=self.revision - 1))
        self.assert_refused("future", get(key=b"a/000", revision=self.revision + 1000))
        self.assert_refused("lease not found", put(b"a/new", lease=5))
        self.assert_refused("key not found", put(b"a/new", ignore_lease=True))

    @not_on_etcd
    def test_a_revision_that_only_this_node_lacks(self):
        self.fill(1, 100_000)
        old = {"key": b"a/000", "revision": self.revision}
        wait_for("the revision is dropped",
                 lambda: self.fill(1, 100_000) and self.client.start("Range", **old).exception())
        self.assert_refused("compacted", get(**old))

    @not_on_etcd
    def test_ignore_lease_keeps_a_native_ttl(self):
        request = json.dumps({"then": [{"put": {"key": "a/ttl", "value": "1", "ttl": "1h"}}]})
        fetch(f"{CLUSTER.nodes[CLUSTER.leader()].url}/txn", request.encode())
        old, new = self.txn(put(b"a/ttl", b"2", ignore_lease=True, prev_kv=True), get(key=b"a/ttl")).responses
        self.assertNotEqual(old.response_put.prev_kv.lease, 0)
        self.assertEqual(new.response_range.kvs[0].lease, old.response_put.prev_kv.lease)

    @not_on_etcd
    def test_one_proposal_and_no_further_message(self):
        self.fill(5, 2000)
        compares = [prefix(b"a/", target=target, result="GREATER") for target in ("VERSION", "CREATE", "MOD", "VALUE")]
        inner = {"compare": [{"key": b"a/000", "target": "LEASE"}], "success": [get(**prefix(b"a/"))]}
        before = self.count_calls()
        for _ in range(20):
            response = self.txn(put(b"a/000", ignore_value=True, prev_kv=True), {"request_txn": inner},
                                delete(**prefix(b"b/", prev_kv=True)), compare=compares)
            self.assertEqual(len(response.responses[1].response_txn.responses[0].response_range.kvs), 5)
        self.assertEqual(self.count_calls(), before | {"PROPOSE_SINCE": before["PROPOSE_SINCE"] + 20})


class AtFollower(AtLeader):
    distance = 1

    def test_delete_returns_more_than_views_may_usually_hold(self):
        old = self.fill(80, 1 << 20)
        self.assertTrue(values_of(self.client.call("DeleteRange", **prefix(b"a/", prev_kv=True)).prev_kvs) == old)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
