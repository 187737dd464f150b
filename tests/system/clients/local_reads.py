#!/usr/bin/python3
"""What a node shows without asking the leader: invariants 20 to 22, through both APIs and several processes.

usage: CONURE_BIN=BUILD local_reads.py [CLASS[.TEST]]
"""
import concurrent.futures
import contextlib
import json
import os
import signal
import struct
import unittest

from support.lib.cluster import Cluster, one_host
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

KEY = b"k"


def put_etcd(node):
    return revision_of(node.v3("kv/put", key=KEY, value=b"v"))


def put_http(node):
    return node.put("k", "v")


def index_of(node, path):
    with node.open(path) as response:
        return int(response.headers["X-Conure-Applied-Index"])


def modified(node, **more):
    return int(node.v3("kv/range", key=KEY, serializable=True, **more).get("kvs", [{}])[0].get("mod_revision", 0))


def revision_of(message):
    return int(message["header"].get("revision", 0))


READS = {
    "stale key": lambda node: index_of(node, "/kv/k?stale=true"),
    "stale list": lambda node: index_of(node, "/kv?prefix=k&stale=true"),
    "watch": lambda node: index_of(node, "/watch?prefix=k"),
    "serializable key": lambda node: modified(node),
    "serializable range": lambda node: modified(node, range_end=b"\0"),
    "etcd watch": lambda node: revision_of(node.v3("watch", create_request={"key": KEY})),
    "etcd status": lambda node: revision_of(node.v3("maintenance/status")),
    "etcd members": lambda node: revision_of(node.v3("cluster/member/list")),
}


class LocalReads(unittest.TestCase):
    def nodes(self, count):
        cluster = Cluster(os.environ["CONURE_BIN"], "--follower-mode=forward", hosts=one_host(count))
        return self.enterContext(cluster).nodes

    @contextlib.contextmanager
    def reading(self, node, revision):
        """Begins all kinds of reads. The first success of each must show the revision."""
        with concurrent.futures.ThreadPoolExecutor(len(READS)) as pool:
            reads = {name: pool.submit(wait_for, name, lambda read=read: [read(node)])
                     for name, read in READS.items()}
            yield reads.values()
            self.assertEqual([name for name, read in reads.items() if read.result()[0] < revision], [])

    def check(self, node, revision):
        with self.reading(node, revision):
            pass

    def write_elsewhere(self, leader, follower):
        revision = max(put_etcd(leader) for _ in range(20))
        wait_for("applied", lambda: modified(follower) == revision)
        return revision

    def test_storaged_is_killed(self):
        leader, follower = self.nodes(2)
        revision = self.write_elsewhere(leader, follower)
        raftd, storaged = follower.pid("raftd"), follower.pid("storaged")
        with frozen(raftd):
            os.kill(storaged, signal.SIGKILL)
            wait_for("restart", lambda: follower.pid("storaged") != storaged)
            with self.reading(follower, revision) as reads:
                concurrent.futures.wait(reads, 1)
                os.kill(raftd, signal.SIGCONT)

    def test_restart_without_quorum(self):
        leader, follower = self.nodes(2)
        revision = self.write_elsewhere(leader, follower)
        leader.kill()
        follower.kill()
        follower.spawn()
        self.check(follower, revision)

    def test_applied_file_of_other_data(self):
        node, = self.nodes(1)
        for content in b"", b"\xff" * 40, struct.pack("2Q", 1000, 1):
            revision = put_etcd(node)
            node.kill()
            (node.data / "run/applied").write_bytes(content)
            node.spawn()
            self.assertGreater(wait_for("read", lambda: revision_of(node.v3("kv/range", key=KEY))), revision)

    def test_acknowledged_write_after_a_restart_without_quorum(self):
        leader, follower = self.nodes(2)
        os.kill(follower.pid("storaged"), signal.SIGSTOP)
        revision = max(put_etcd(follower) for _ in range(20))
        leader.kill()
        follower.kill()
        follower.spawn()
        self.check(follower, revision)

    def test_term(self):
        nodes = self.nodes(2)
        for node in nodes[::-1] * 2:
            node.open("/transfer", json.dumps({"ID": node.name}).encode()).close()
            terms = [int(one.v3("kv/range", key=KEY)["header"]["raft_term"]) for one in nodes]
            self.assertEqual(terms, [node.status()["term"]] * 2)

    def test_keep_alive(self):
        node, = self.nodes(1)
        self.assertGreater(revision_of(node.v3("lease/keepalive", ID=1)), 0)
        for _ in range(5):
            revision = put_http(node)
            self.assertEqual(revision_of(node.v3("lease/keepalive", ID=1)), revision)


if __name__ == "__main__":
    run_tests(warnings="ignore")
