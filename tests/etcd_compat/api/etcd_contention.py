#!/usr/bin/python3
"""Concurrent writes and compactions must not make a transaction fail, at the leader or at a follower.

usage: etcd_contention.py BUILD|--etcd
"""
import concurrent.futures
import sys
import unittest

import grpc

from support.lib.cluster import Cluster, EtcdCluster
from support.lib.etcd_clients import Grpc
from support.lib.node import STABLE_LEADER
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
CLIENTS, ROUNDS, BURST = 100, 10, 20


def setUpModule():
    cluster = EtcdCluster(None) if BUILD == "--etcd" else Cluster(BUILD, *STABLE_LEADER)
    Leader.cluster = unittest.enterModuleContext(cluster)


class Leader(unittest.TestCase):
    OFFSET = 0  # of the node from the leader

    def setUp(self):
        self.client = Grpc(self.cluster.addresses[self.cluster.leader() - self.OFFSET])
        self.key = self.id().encode()
        self.created = self.put().header.revision

    def put(self, **fields):
        return self.client.call("Put", key=self.key, **fields)

    def read(self):
        return self.client.call("Range", key=self.key).kvs[0]

    def race(self, work):
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            return list(pool.map(work, range(CLIENTS * ROUNDS)))

    def race_with_compactions(self, method, **request):
        """Each call is directly followed by a put and a compaction, which guesses the newest revision."""
        for _ in range(ROUNDS):
            revision, calls, others = self.client.call("Put", key=b"other").header.revision, [], []
            for number in range(BURST):
                calls.append(self.client.start(method, **request))
                others += [self.client.start("Put", key=b"other"),
                           self.client.start("Compaction", revision=revision + 2 * number + 1)]
            self.assertLessEqual({call.code() for call in others}, {grpc.StatusCode.OK, grpc.StatusCode.OUT_OF_RANGE})
            yield from (call.result() for call in calls)

    def test_true_compares_of_one_key(self):
        request = {"compare": [{"key": self.key, "target": "CREATE", "create_revision": self.created}],
                   "success": [{"request_put": {"key": self.key}}]}
        self.assertTrue(all(self.race(lambda _: self.client.call("Txn", **request).succeeded)))
        self.assertEqual(self.read().version, 1 + CLIENTS * ROUNDS)

    def test_ignore_lease_and_ignore_value_among_plain_puts(self):
        lease = self.client.call("LeaseGrant", TTL=3600).ID
        kinds = [{"value": b"v", "lease": lease}, {"value": b"v", "ignore_lease": True},
                 {"ignore_value": True, "lease": lease}]
        self.put(**kinds[0])
        previous = self.race(lambda number: self.put(prev_kv=True, **kinds[number % len(kinds)]).prev_kv)
        self.assertEqual({(kv.value, kv.lease) for kv in previous}, {(b"v", lease)})

    def test_prev_kv_during_compactions(self):
        responses = self.race_with_compactions("Put", key=self.key, prev_kv=True)
        self.assertEqual(sorted(each.prev_kv.version for each in responses), list(range(1, 1 + BURST * ROUNDS)))

    def test_read_only_transactions_during_compactions(self):
        get, record = {"request_range": {"key": self.key}}, self.read()
        for response in self.race_with_compactions("Txn", success=[get]):
            self.assertEqual(list(response.responses[0].response_range.kvs), [record])

    def test_large_results_during_compactions(self):
        value = bytes(140_000)
        self.client.call("Put", key=b"large", value=value)
        operations = [{"request_range": {"key": b"large"}}, {"request_put": {"key": self.key}}]
        for response in self.race_with_compactions("Txn", success=operations):
            self.assertEqual(response.responses[0].response_range.kvs[0].value, value)


class Follower(Leader):
    OFFSET = 1


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
