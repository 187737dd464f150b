#!/usr/bin/python3
"""Checks four documented differences from etcd: revisions, watch responses, defrag and leader changes.

usage: etcd_differences.py BUILD|--etcd [CLASS[.TEST] ...]

--etcd checks what deploy/docs/etcd.md and tests/etcd_compat/README.md say about etcd.
"""
import sys
import unittest

from support.lib.cluster import Cluster, EtcdCluster
from support.lib.etcd_clients import Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.node import STABLE_LEADER
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
IS_ETCD = BUILD == "--etcd"


class Differences(unittest.TestCase):
    def start(self, *flags: str) -> Cluster:
        return self.enterContext(EtcdCluster(BUILD) if IS_ETCD else Cluster(BUILD, *flags))

    def test_revisions_and_watch_responses(self) -> None:
        client = Grpc(self.start(*STABLE_LEADER).addresses[0])
        revision = client.call("Put", key=b"a").header.revision
        for name, request in [
            ("Compaction", {"revision": revision}),
            ("DeleteRange", {"key": b"none"}),
            ("Txn", {"compare": [{"key": b"none", "version": 1}], "success": [{"request_put": {"key": b"a"}}]}),
            ("LeaseGrant", {"ID": 5, "TTL": 3600}),
            ("LeaseRevoke", {"ID": 5}),
        ]:
            before, revision = revision, client.call(name, **request).header.revision
            self.assertEqual(revision > before, not IS_ETCD, name)
        for number in range(3):
            client.call("Put", key=b"large/%d" % number, value=bytes(256 << 10))
        watch = client.channel.stream_stream("/etcdserverpb.Watch/Watch", None, TYPES["WatchResponse"].FromString)
        create = TYPES["WatchRequest"](create_request=prefix(b"large/", start_revision=revision + 1))
        responses, counts = watch(iter([create.SerializeToString()]), **client.options), []
        self.assertTrue(next(responses).created)
        while sum(counts) < 3:
            counts.append(len(next(responses).events))
        responses.cancel()
        self.assertEqual(counts, [3] if IS_ETCD else [1, 1, 1])

    def test_defrag_keeps_the_history(self) -> None:
        """Cron jobs that were written for etcd compact and defragment. Undo must survive them."""
        cluster = self.start(*STABLE_LEADER)
        client = Grpc(cluster.addresses[0])
        old = client.call("Put", key=b"a", value=b"old").header.revision
        deleted = client.call("DeleteRange", key=b"a").header.revision
        client.call("Defragment")
        self.assertEqual(client.call("Range", key=b"a", revision=old).kvs[0].value, b"old")
        client.call("Compaction", revision=deleted)
        client.call("Defragment")
        if not IS_ETCD:
            self.assertIn("old", cluster.nodes[0].ask("GET", f"/kv/a?at={old}"))

    def test_read_during_a_leader_change(self) -> None:
        cluster = self.start("--election-timeout=5s")
        leader = cluster.leader()
        client = Grpc(cluster.addresses[leader - 1])
        client.call("Put", key=b"a")
        cluster.kill(leader)
        read = client.start("Range", key=b"a")
        if IS_ETCD:
            self.assertEqual(read.exception().details(), "etcdserver: leader changed")
        else:
            self.assertEqual(read.result().count, 1)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
