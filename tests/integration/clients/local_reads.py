#!/usr/bin/python3
"""What a node shows without asking the leader: invariants 20 to 22, through both APIs and several processes.

usage: CONURE_BIN=BUILD local_reads.py [CLASS[.TEST]]
"""
import base64
import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import struct
import tempfile
import unittest
import urllib.request

from parallel_lists import servers

KEY = "aw=="  # k


class Node(servers.Server):
    name, health = "node", "/healthz"

    def __init__(self, folder, *flags):
        self.address, self.raft, self.etcd = (f"127.0.0.1:{port}" for port in servers.free_ports(3))
        self.flags, self.data, self.id = flags, pathlib.Path(folder, "data"), "n" + self.raft.split(":")[1]
        super().__init__(folder, 1, os.environ["CONURE_BIN"])

    def start(self):
        self.spawn(f"{self.build}/conure-launch", "--node-id", self.id, "--data-dir", self.data, "--http-addr",
                   self.address, "--raft-addr", self.raft, "--etcd-addr", self.etcd, "--follower-mode", "forward",
                   *self.flags)

    def kill(self):
        for pid in self.pids():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.children.pop().wait()

    def pid(self, daemon):
        return int((self.data / f"run/{daemon}.lock").read_text())

    def http(self, path, body=None, method=None):
        return urllib.request.urlopen(urllib.request.Request(f"http://{self.address}{path}", body, method=method),
                                      timeout=10)

    def v3(self, path, **body):
        """The first message of the response."""
        with urllib.request.urlopen(f"http://{self.etcd}/v3/{path}", json.dumps(body).encode(), 10) as response:
            message = json.loads(response.readline())
        return message.get("result", message)

    def status(self):
        return json.load(self.http("/status"))

    def put(self):
        return revision_of(self.v3("kv/put", key=KEY, value=base64.b64encode(b"v").decode()))

    def put_http(self):
        with self.http("/kv/k", b"v", "PUT") as response:
            return int(response.headers["ETag"].strip('"'))

    def index_of(self, path):
        with self.http(path) as response:
            return int(response.headers["X-Conure-Applied-Index"])

    def modified(self, **more):
        return int(self.v3("kv/range", key=KEY, serializable=True, **more).get("kvs", [{}])[0].get("mod_revision", 0))


def revision_of(message):
    return int(message["header"].get("revision", 0))


READS = {
    "stale key": lambda node: node.index_of("/kv/k?stale=true"),
    "stale list": lambda node: node.index_of("/kv?prefix=k&stale=true"),
    "watch": lambda node: node.index_of("/watch?prefix=k"),
    "serializable key": lambda node: node.modified(),
    "serializable range": lambda node: node.modified(range_end="AA=="),
    "etcd watch": lambda node: revision_of(node.v3("watch", create_request={"key": KEY})),
    "etcd status": lambda node: revision_of(node.v3("maintenance/status")),
    "etcd members": lambda node: revision_of(node.v3("cluster/member/list")),
}


@contextlib.contextmanager
def frozen(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


class LocalReads(unittest.TestCase):
    def node(self, *flags):
        node = Node(self.enterContext(tempfile.TemporaryDirectory()), *flags)
        self.addCleanup(node.stop)
        servers.wait_for("ready", lambda: node.http("/readyz").read() or True)
        servers.wait_for("etcd's API", lambda: revision_of(node.v3("kv/range", key=KEY)))  # /readyz is httpd's
        return node

    def pair(self):
        leader = self.node()
        return leader, self.node("--seeds", f"http://{leader.address}")

    @contextlib.contextmanager
    def reading(self, node, revision):
        """Begins all kinds of reads. The first success of each must show the revision."""
        with concurrent.futures.ThreadPoolExecutor(len(READS)) as pool:
            reads = {name: pool.submit(servers.wait_for, name, lambda read=read: [read(node)])
                     for name, read in READS.items()}
            yield reads.values()
            self.assertEqual([name for name, read in reads.items() if read.result()[0] < revision], [])

    def check(self, node, revision):
        with self.reading(node, revision):
            pass

    def write_elsewhere(self, leader, follower):
        revision = max(leader.put() for _ in range(20))
        servers.wait_for("applied", lambda: follower.modified() == revision)
        return revision

    def test_storaged_is_killed(self):
        leader, follower = self.pair()
        revision = self.write_elsewhere(leader, follower)
        raftd, storaged = follower.pid("raftd"), follower.pid("storaged")
        with frozen(raftd):
            os.kill(storaged, signal.SIGKILL)
            servers.wait_for("restart", lambda: follower.pid("storaged") != storaged)
            with self.reading(follower, revision) as reads:
                concurrent.futures.wait(reads, 1)
                os.kill(raftd, signal.SIGCONT)

    def test_restart_without_quorum(self):
        leader, follower = self.pair()
        revision = self.write_elsewhere(leader, follower)
        leader.kill()
        follower.kill()
        follower.start()
        self.check(follower, revision)

    def test_applied_file_of_other_data(self):
        node = self.node()
        for content in b"", b"\xff" * 40, struct.pack("2Q", 1000, 1):
            revision = node.put()
            node.kill()
            (node.data / "run/applied").write_bytes(content)
            node.start()
            self.assertGreater(servers.wait_for("read", lambda: revision_of(node.v3("kv/range", key=KEY))), revision)

    def test_acknowledged_write(self):
        _, follower = self.pair()
        storaged = follower.pid("storaged")
        for put in follower.put, follower.put_http:
            with frozen(storaged):
                revision = max(put() for _ in range(20))
                with self.reading(follower, revision) as reads:
                    concurrent.futures.wait(reads, 0.3)
                    os.kill(storaged, signal.SIGCONT)

    def test_acknowledged_write_after_a_restart_without_quorum(self):
        leader, follower = self.pair()
        servers.wait_for("two voters", lambda: follower.http("/raft/config").read().count(b'"voter"') == 2)
        os.kill(follower.pid("storaged"), signal.SIGSTOP)
        revision = max(follower.put() for _ in range(20))
        leader.kill()
        follower.kill()
        follower.start()
        self.check(follower, revision)

    def test_leader_fails_after_acknowledging(self):
        leader, follower = self.pair()
        raftd = leader.pid("raftd")
        for _ in range(100):
            revision = follower.put_http()
            with frozen(raftd):
                self.assertEqual(follower.modified(), revision)

    def test_term(self):
        nodes = self.pair()
        for node in nodes[::-1] * 2:
            node.http("/transfer", json.dumps({"ID": node.id}).encode()).close()
            terms = [int(one.v3("kv/range", key=KEY)["header"]["raft_term"]) for one in nodes]
            self.assertEqual(terms, [node.status()["term"]] * 2)

    def test_keep_alive(self):
        node = self.node()
        self.assertGreater(revision_of(node.v3("lease/keepalive", ID=1)), 0)
        for _ in range(5):
            revision = node.put_http()
            self.assertEqual(revision_of(node.v3("lease/keepalive", ID=1)), revision)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
