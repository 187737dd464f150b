#!/usr/bin/python3
"""Leases keep their elapsed time across leaders and restarts, and lose none while a daemon hangs.

usage: CONURE_BIN=BUILD lease_times.py [CLASS[.TEST]]
"""
import json
import os
import subprocess
import time
import unittest
import urllib.error

from support.lib.cluster import Cluster, one_host
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for


def lease(node, path, method="GET"):
    """None if there is no such lease."""
    try:
        return json.load(node.open("/leases" + path, method=method))
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise
        return None


def grant(node, ttl):
    return f"/{lease(node, '?ttl=' + ttl, 'POST')['id']}"


def remaining(node, path):
    return wait_for("the lease", lambda: [lease(node, path)])[0]["remaining_s"]


class Case(unittest.TestCase):
    def nodes(self, count):
        """The first one is the leader."""
        cluster = self.enterContext(Cluster(os.environ["CONURE_BIN"], "--follower-mode=forward", hosts=one_host(count)))
        leader = cluster.nodes[cluster.leader()]
        return sorted(cluster.nodes, key=lambda node: node is not leader)


class Elapsed(Case):
    def test_time_is_carried_across_leaders_and_restarts(self):
        nodes = self.nodes(3)
        node, began = nodes[1], time.monotonic()
        idle, renewed, short = grant(node, "300s"), grant(node, "300s"), grant(node, "13s")
        wait_for("two saves of the clock", lambda: remaining(node, idle) <= 288)
        renewed_at = time.monotonic()
        self.assertGreaterEqual(lease(node, renewed, "POST")["remaining_s"], 299 - (time.monotonic() - renewed_at))

        def check():
            self.assertLessEqual(remaining(node, idle), 292)
            self.assertGreaterEqual(remaining(node, idle), 299 - (time.monotonic() - began))
            self.assertGreaterEqual(remaining(node, renewed), 299 - (time.monotonic() - renewed_at))

        subprocess.run([f"{node.build}/conure-repl", "--server", node.url, "transfer"], check=True)
        check()
        for each in nodes:
            each.kill()
        for each in nodes:
            each.spawn()
        check()
        wait_for("expiry", lambda: not lease(node, short))


class Stalls(Case):
    def test_time_in_which_a_daemon_hangs_does_not_count(self):
        node, = self.nodes(1)
        for daemon in "storaged", "raftd":
            for _ in range(5):  # again only if the machine was slow outside the fault
                began = time.monotonic()
                path = grant(node, "3s")
                with frozen(node.pid(daemon)):
                    time.sleep(3.5)  # the length of the fault
                renewed = lease(node, path, "POST")
                if renewed or time.monotonic() - began - 3.5 < 1:
                    break
            self.assertTrue(renewed, daemon)
        wait_for("expiry", lambda: not lease(node, path))

    def test_a_renewal_alone_replaces_a_leader_whose_storaged_hangs(self):
        nodes = self.nodes(3)
        for through in 0, 1:
            nodes.sort(key=lambda node: not node.is_leader())
            path = grant(nodes[through], "60s")
            with frozen(nodes[0].pid("storaged")):
                self.assertTrue(lease(nodes[through], path, "POST"))
                self.assertTrue(any(node.is_leader() for node in nodes[1:]))


if __name__ == "__main__":
    run_tests()
