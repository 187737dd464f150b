#!/usr/bin/python3
"""Three nodes with so many keys that storaged collects changes in a memtable (storaged/tree/memtable.h), while their
processes are killed. At the end, no acknowledged write is lost, a new node gets everything, and all files are intact.
"""
import os
import signal
import subprocess
import time
import unittest

from support.lib.cluster import Cluster, one_host
from support.lib.node import output_of
from support.lib.process import stop_all
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.environ["CONURE_BIN"]
KEYS = 1_200_000
KILLS = 10
KILL_PAUSE_S = 4


class LargeStoreTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(BUILD, hosts=one_host(3), has_etcd=False))
        self.nodes = self.cluster.nodes

    def load(self, *more):
        return subprocess.Popen([f"{BUILD}/tests/bench/bench_load", "--dialect", "conure", "--address",
                                 self.nodes[0].http, "--keys", str(KEYS), *more], stdout=subprocess.DEVNULL)

    def put(self, number):
        """Repeats the write until it is acknowledged."""
        wait_for("a write is acknowledged", lambda: not subprocess.run(
            ["curl", "-sfL", "-m", "5", "-X", "PUT", "-d", f"value {number}",
             f"{self.nodes[number % 3].url}/kv/mark-{number}"], stdout=subprocess.DEVNULL).returncode)

    def states(self):
        """The applied entry and the state hash of each node."""
        statuses = [node.status() for node in self.nodes]
        return {(status["commit_index"], status["state_hash"]) for status in statuses}

    def check_files(self):
        stop_all(self.nodes)
        for number, node in enumerate(self.nodes):
            file = node.data / "store/conure.db"
            output_of(f"{BUILD}/conure-storaged", "--check", file)
            if number < 3:
                # Without leases, only the log of a memtable makes the system tree so large.
                self.assertRegex(output_of(f"{BUILD}/conure-storaged", "--stat", file), r"pages_system +\d{3,}\n")

    def test_no_write_is_lost(self):
        self.assertEqual(self.load("--fill").wait(), 0)
        load = self.load("--operation", "put", "--seconds", str(KILLS * KILL_PAUSE_S))
        for number in range(KILLS):
            os.kill(self.nodes[number % 3].pid("storaged" if number % 4 else "raftd"), signal.SIGKILL)
            self.put(number)
            time.sleep(KILL_PAUSE_S)
        load.wait()
        self.cluster.add().start()
        wait_for("all nodes have the same state", lambda: len(self.states()) == 1)
        for number in range(KILLS):
            url = f"{self.nodes[0].url}/kv/mark-{number}"
            self.assertEqual(output_of("curl", "-sfL", url), f"value {number}")
        self.check_files()


if __name__ == "__main__":
    run_tests()
