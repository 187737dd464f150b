#!/usr/bin/python3
"""A node on a kernel with few address bits or without seccomp. RLIMIT_AS imitates the former.

usage: CONURE_BIN=BUILD small_machines.py [CLASS[.TEST]]
"""
import os
import re
import subprocess
import tempfile
import unittest

from support.lib.http_client import request
from support.lib.node import Node, new_secret
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.environ["CONURE_BIN"]
MIB = 1 << 20


def with_addresses(count):
    return ["prlimit", f"--as={count}"]


class Case(unittest.TestCase):
    def start(self, prefix):
        node = self.enterContext(Node(BUILD, prefix=prefix, has_etcd=False))
        wait_for("a write", lambda: node.put("first", b"kept"))
        return node


class Seccomp(Case):
    def test_each_daemon_warns_and_runs(self):
        node = self.start([f"{BUILD}/tests/system/integration_no_seccomp"])
        for daemon in "storaged", "raftd", "httpd":
            warning = f"{daemon}.*sandbox_incomplete missing=seccomp"
            node.wait_until(warning, lambda: re.search(warning, node.output()))

    def test_without_landlock_the_place_of_the_key_is_not_blamed(self):
        key = new_secret(BUILD, "key", self.enterContext(tempfile.TemporaryDirectory()) + "/cluster.key")
        node = self.enterContext(Node(BUILD, prefix=[f"{BUILD}/tests/system/integration_no_seccomp"],
                                      environment={"NO_LANDLOCK": "1"}, cluster_key_file=key))
        node.stop()
        self.assertRegex(node.output(), "httpd.*sandbox_incomplete missing=landlock")
        self.assertNotIn("missing=cluster_key_file", node.output())


class Addresses(Case):
    def test_39_bits(self):
        node = self.start(with_addresses(1 << 39))
        node.wait_until("the limit is logged", lambda: f"store_bytes_max={64 << 30}\n" in node.output())

    def test_the_end_of_the_map_is_a_full_disk(self):
        node = self.start(with_addresses(2048 * MIB))
        node.expect_limits("disk_space")
        value, store = b"v" * MIB, node.data / "store/conure.db"
        for count in range(512):
            status, body = request(node.http, f"PUT /kv/{count}", body=value)
            if status != 200:
                break
        self.assertIn(b"the disk is full", body)
        self.assertGreater(count, 200)
        self.assertLessEqual(store.stat().st_size, 256 * MIB)
        self.assertEqual(request(node.http, "GET /kv/first"), (200, b"kept"))
        self.assertEqual(request(node.http, "DELETE /kv/0")[0], 200)
        self.assertNotIn("restarts=1", node.output())
        node.stop()

        storaged, smaller = f"{BUILD}/conure-storaged", with_addresses(1024 * MIB)
        copy = node.folder / "copy.db"
        refused = subprocess.run([*smaller, storaged, "--check", store], capture_output=True, text=True)
        self.assertNotEqual(refused.returncode, 0)
        self.assertRegex(refused.stderr, rf"\A.*the address space allows only {128 * MIB}: .*\n\Z")
        with subprocess.Popen([storaged, "--dump", store], stdout=subprocess.PIPE) as dump:
            refused = subprocess.run([*smaller, storaged, "--load", copy], stdin=dump.stdout, capture_output=True)
        self.assertIn(b"No space left", refused.stderr)
        self.assertFalse(copy.exists())


if __name__ == "__main__":
    run_tests()
