#!/usr/bin/python3
"""Leases keep their elapsed time across leaders and restarts, and lose none while a daemon hangs.

usage: CONURE_BIN=BUILD lease_times.py [CLASS[.TEST]]
"""
import json
import subprocess
import tempfile
import time
import unittest
import urllib.error

from local_reads import Node, frozen, servers


def lease(node, path, method="GET"):
    """None if there is no such lease."""
    try:
        return json.load(node.http("/leases" + path, method=method))
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise
        return None


def grant(node, ttl):
    return f"/{lease(node, '?ttl=' + ttl, 'POST')['id']}"


def remaining(node, path):
    return servers.wait_for("the lease", lambda: [lease(node, path)])[0]["remaining_s"]


class Cluster(unittest.TestCase):
    def nodes(self, count):
        nodes = []
        for _ in range(count):
            seeds = ["--seeds", f"http://{nodes[0].address}"] if nodes else []
            nodes.append(Node(self.enterContext(tempfile.TemporaryDirectory()), *seeds))
            self.addCleanup(nodes[-1].stop)
            servers.wait_for("ready", lambda: nodes[-1].http("/readyz").read() or True)
        return sorted(nodes, key=lambda node: not node.status()["is_leader"])


class Elapsed(Cluster):
    def test_time_is_carried_across_leaders_and_restarts(self):
        nodes = self.nodes(3)
        node, began = nodes[1], time.monotonic()
        idle, renewed, short = grant(node, "300s"), grant(node, "300s"), grant(node, "13s")
        servers.wait_for("two saves of the clock", lambda: remaining(node, idle) <= 288)
        renewed_at = time.monotonic()
        self.assertGreaterEqual(lease(node, renewed, "POST")["remaining_s"], 299 - (time.monotonic() - renewed_at))

        def check():
            self.assertLessEqual(remaining(node, idle), 292)
            self.assertGreaterEqual(remaining(node, idle), 299 - (time.monotonic() - began))
            self.assertGreaterEqual(remaining(node, renewed), 299 - (time.monotonic() - renewed_at))

        subprocess.run([f"{node.build}/conure-repl", "--server", f"http://{node.address}", "transfer"], check=True)
        check()
        for each in nodes:
            each.kill()
        for each in nodes:
            each.start()
        check()
        servers.wait_for("expiry", lambda: not lease(node, short))


class Stalls(Cluster):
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
        servers.wait_for("expiry", lambda: not lease(node, path))

    def test_a_renewal_alone_replaces_a_leader_whose_storaged_hangs(self):
        nodes = self.nodes(3)
        for through in 0, 1:
            nodes.sort(key=lambda node: not node.status()["is_leader"])
            path = grant(nodes[through], "60s")
            with frozen(nodes[0].pid("storaged")):
                self.assertTrue(lease(nodes[through], path, "POST"))
                self.assertTrue(any(node.status()["is_leader"] for node in nodes[1:]))


if __name__ == "__main__":
    unittest.main()
