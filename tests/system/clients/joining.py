#!/usr/bin/python3
"""A node that replays the log after it has lost its data shows nothing to a client without credentials (invariant 26).

usage: joining.py BUILD [CLASS[.TEST] ...]
"""
import concurrent.futures
import contextlib
import http.client
import shutil
import sys
import threading
import unittest
import urllib.request

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Grpc, prefix
from support.lib.node import STABLE_LEADER
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
NODE = 2
SECRET = "c2VjcmV0"  # the key "secret"


class Joining(unittest.TestCase):
    def setUp(self):
        self.cluster = cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, has_key=True))
        self.client = Grpc(cluster.addresses[0])
        cluster.kill(NODE)
        shutil.rmtree(cluster.nodes[NODE].data)
        self.client.call("Put", key=b"secret", value=b"value")
        # Small entries that take long to apply, so the node has the whole log long before it has applied it.
        self.client.call("Txn", success=[{"request_put": {"key": b"a/%d" % i}} for i in range(1000)])
        wait_for("eight slow entries are applied", lambda: self.write_slowly() >= 8)

    def write_slowly(self):
        """Returns how many such writes have been applied. On a busy machine, one can time out or be refused."""
        with contextlib.suppress(grpc.RpcError):
            self.client.call("Txn", compare=[prefix(b"a/", target="VERSION", result="GREATER")] * 1000,
                             success=[{"request_put": {"key": b"done"}}])
        with contextlib.suppress(grpc.RpcError):
            return sum(kv.version for kv in self.client.call("Range", key=b"done").kvs)
        return 0

    def ask_until(self, done, url, body):
        """Returns the responses with the status 200 that contain data."""
        leaks = []
        while not done.wait(0.005):
            with contextlib.suppress(OSError, http.client.HTTPException), \
                    urllib.request.urlopen(url, body and body.encode(), 5) as response:
                leaks += [(url, line) for line in response if b"value" in line][:1]
        return leaks

    def join(self, token):
        web, etcd = self.cluster.nodes[NODE].url, self.cluster.urls[NODE]
        requests = ((f"{web}/kv/secret?stale=true", None), (f"{web}/kv?prefix=s&stale=true", None),
                    (f"{web}/watch?key=secret&from=1", None),
                    (f"{etcd}/v3/kv/range", f'{{"key": "{SECRET}", "serializable": true}}'),
                    (f"{etcd}/v3/watch", f'{{"create_request": {{"key": "{SECRET}", "start_revision": 1}}}}'))
        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            clients = [pool.submit(self.ask_until, done, *request) for request in requests]
            try:
                self.cluster.nodes[NODE].start()
            finally:
                done.set()
        self.assertEqual([leak for client in clients for leak in client.result()], [])
        self.check_stale_read_without_a_quorum(token)

    def check_stale_read_without_a_quorum(self, token):
        def read():
            with contextlib.suppress(grpc.RpcError):
                return Grpc(self.cluster.addresses[NODE], token).call("Range", key=b"secret", serializable=True).kvs
        for node in range(3):
            self.cluster.kill(node)
        self.cluster.revive(NODE)
        self.assertEqual(wait_for("a stale read", read)[0].value, b"value")

    def test_users(self):
        self.client.call("AuthUserAdd", name="root", password="secret")
        self.client.call("AuthUserGrantRole", user="root", role="root")
        self.client.call("AuthEnable")
        self.join(self.client.call("Authenticate", name="root", password="secret").token)

    def test_tokens(self):
        self.join(self.cluster.nodes[0].shell("token", "create", "a", "--all"))


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
