#!/usr/bin/env python3
"""A follower tells a connection that a firewall has forgotten from one that is only late.

usage: forgotten_connections.py BUILD
"""
import sys
import time
import unittest
from concurrent.futures import Future, ThreadPoolExecutor

from support.lib.cluster import Cluster
from support.lib.distance import Mesh
from support.lib.http_client import request
from support.lib.testing import run_tests
from system.robustness.network import make_hosts

ROUND_TRIP_S = 0.1  # so far away that a write is forwarded without a PING before it
WRITE_TIMEOUT_S = 5


class Forwarding(unittest.TestCase):
    def setUp(self) -> None:
        MESH.shape(ROUND_TRIP_S)
        cluster = Cluster(BUILD, "--insecure", hosts=[], has_key=True, has_etcd=False, follower_mode="forward")
        self.addCleanup(cluster.close)
        for host in HOSTS:
            cluster.add(host=host.address, prefix=host.prefix)
        cluster.start()
        number = cluster.leader() - 1
        self.follower, self.host = cluster.nodes[number], HOSTS[number]
        time.sleep(3)  # for the PINGs that show the distance

    def begin_write(self) -> Future:
        return self.enterContext(ThreadPoolExecutor(1)).submit(request, self.follower.http, "PUT /kv/k")

    def test_write_outlasts_an_outage(self) -> None:
        MESH.shape(-1, host=self.host)
        write = self.begin_write()
        self.follower.wait_until("silence", lambda: "event=member_silent" in self.follower.output())
        MESH.shape(ROUND_TRIP_S)
        self.assertEqual(write.result()[0], 200)

    def test_write_on_a_forgotten_connection_does_not_wait_for_its_timeout(self) -> None:
        began = time.monotonic()
        for path in MESH.paths_of(self.host):
            path.forgotten_at = began
        self.assertEqual(self.begin_write().result()[0], 504)
        self.assertLess(time.monotonic() - began, WRITE_TIMEOUT_S)
        self.follower.put("k", "v")


if __name__ == "__main__":
    HOSTS = make_hosts(3, False)
    if not HOSTS[0].can_partition:
        sys.exit(77)
    BUILD, MESH = sys.argv.pop(1), Mesh(HOSTS)
    run_tests()
