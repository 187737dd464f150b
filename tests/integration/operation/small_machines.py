#!/usr/bin/python3
"""A node on a kernel with few address bits or without seccomp. RLIMIT_AS imitates the former.

usage: CONURE_BIN=BUILD small_machines.py [CLASS[.TEST]]
"""
import http.client
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "bench"))
import servers  # noqa: E402

BUILD = os.environ["CONURE_BIN"]
MIB = 1 << 20


def with_addresses(count):
    return ["prlimit", f"--as={count}"]


class Node(servers.Server):
    name, health = "node", "/readyz"

    def __init__(self, folder, before):
        self.address, self.raft = (f"127.0.0.1:{port}" for port in servers.free_ports(2))
        self.before, self.store = before, pathlib.Path(folder, "data/store/conure.db")
        super().__init__(folder, 1, BUILD)

    def start(self):
        self.spawn(*self.before, f"{BUILD}/conure-launch", "--data-dir", self.store.parents[1],
                   "--http-addr", self.address, "--raft-addr", self.raft)

    def request(self, method, path, body=None):
        connection = http.client.HTTPConnection(self.address, timeout=120)
        connection.request(method, path, body)
        with connection.getresponse() as response:
            result = response.status, response.read()
        connection.close()
        return result

    def log(self):
        return pathlib.Path(self.folder, "log0").read_text()


class Case(unittest.TestCase):
    def start(self, before):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        node = Node(folder.name, before)
        self.addCleanup(node.stop)
        servers.wait_for(node.name, lambda: node.request("PUT", "/kv/first", b"kept")[0] == 200)
        return node


class Seccomp(Case):
    def test_each_daemon_warns_and_runs(self):
        node = self.start([f"{BUILD}/tests/integration/integration_no_seccomp"])
        for daemon in "storaged", "raftd", "httpd":
            self.assertRegex(node.log(), f"{daemon}.*sandbox_incomplete missing=seccomp")


class Addresses(Case):
    def test_39_bits(self):
        self.assertIn(f"store_bytes_max={64 << 30}\n", self.start(with_addresses(1 << 39)).log())

    def test_the_end_of_the_map_is_a_full_disk(self):
        node = self.start(with_addresses(2048 * MIB))
        value = b"v" * MIB
        for count in range(512):
            status, body = node.request("PUT", f"/kv/{count}", value)
            if status != 200:
                break
        self.assertIn(b"the disk is full", body)
        self.assertGreater(count, 200)
        self.assertLessEqual(node.store.stat().st_size, 256 * MIB)
        self.assertEqual(node.request("GET", "/kv/first"), (200, b"kept"))
        self.assertEqual(node.request("DELETE", "/kv/0")[0], 200)
        self.assertNotIn("restarts=1", node.log())
        node.stop()

        storaged, smaller = f"{BUILD}/conure-storaged", with_addresses(1024 * MIB)
        copy = node.store.parents[2] / "copy.db"
        refused = subprocess.run([*smaller, storaged, "--check", node.store], capture_output=True, text=True)
        self.assertNotEqual(refused.returncode, 0)
        self.assertRegex(refused.stderr, rf"\A.*the address space allows only {128 * MIB}: .*\n\Z")
        with subprocess.Popen([storaged, "--dump", node.store], stdout=subprocess.PIPE) as dump:
            refused = subprocess.run([*smaller, storaged, "--load", copy], stdin=dump.stdout, capture_output=True)
        self.assertIn(b"No space left", refused.stderr)
        self.assertFalse(copy.exists())


if __name__ == "__main__":
    unittest.main()
