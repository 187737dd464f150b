#!/usr/bin/python3
"""support.lib fails a test whose node has reached a limit that the test does not expect.

usage: unexpected_limits.py BUILD [CLASS[.TEST]]
"""
import os
import signal
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

from support.lib.cluster import Cluster, one_host
from support.lib.http_client import request
from support.lib.node import Node
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv.pop(1)
LONG_GET = "GET /kv/" + "k" * 1025
NEVER_CLOSED = f"""
import sys
from support.lib.http_client import request
from support.lib.node import Node
node = Node(sys.argv[1], folder=sys.argv[2]).start()
node.expect_limits(*sys.argv[3:])
request(node.http, "{LONG_GET}")
"""


class Limits(unittest.TestCase):
    def reach_request_size(self, node):
        self.assertEqual(request(node.http, LONG_GET)[0], 413)

    def fails_at(self, limit, name="n0"):
        return self.assertRaisesRegex(AssertionError, rf"^{name} has reached the limit {limit},.*\n"
                                      rf".*{name}\.log: .*event=limit_reached limit={limit} .*\n"
                                      rf'.*expect_limits\("{limit}"\)[^\n]*$')

    def test_expected_limit_passes(self):
        with Node(BUILD) as node:
            node.expect_limits("request_size")
            self.reach_request_size(node)

    def test_other_limit_fails(self):
        with self.fails_at("request_size"), Node(BUILD) as node:
            node.expect_limits("header_size")
            self.reach_request_size(node)

    def test_limit_outlasts_a_kill_a_restart_and_the_log(self):
        """The launcher is frozen, so the lines are still in the pipes of the front ends when the kill begins."""
        for port, line, limit in ("http", LONG_GET, "request_size"), ("etcd", "GET /" + "a" * 11000, "header_size"):
            with self.subTest(port), self.fails_at(limit), Node(BUILD) as node:
                node.child.send_signal(signal.SIGSTOP)
                request(getattr(node, port), line)
                node.kill()
                node.log.unlink()
                node.start()

    def test_timeout_counts_only_where_time_bounds_do(self):
        def time_out(bench):
            with unittest.mock.patch.dict(os.environ, CONURE_BENCH=bench), Node(BUILD, barrier_timeout="200ms") as node:
                with frozen(node.pid("raftd")):
                    wait_for("a timeout", lambda: request(node.http, "GET /kv/a") and "=read_time" in node.output())

        time_out("0")
        with self.fails_at("read_time"):
            time_out("1")

    def test_expectation_of_a_node_excuses_no_other_node(self):
        with self.fails_at("request_size", "n1"), Cluster(BUILD, hosts=one_host(2)) as cluster:
            cluster.nodes[0].expect_limits("request_size")
            for node in cluster.nodes:
                self.reach_request_size(node)
        self.assertFalse(cluster.folder.exists())

    def test_cluster_expects_limits_of_present_and_later_nodes(self):
        with Cluster(BUILD, hosts=one_host(1)) as cluster:
            cluster.expect_limits("request_size")
            cluster.add().start()
            for node in cluster.nodes:
                self.reach_request_size(node)

    def test_node_that_is_never_closed_fails_the_script(self):
        for expected, code in ([], 1), (["request_size"], 0):
            folder = self.enterContext(tempfile.TemporaryDirectory())
            done = subprocess.run([sys.executable, "-c", NEVER_CLOSED, BUILD, folder, *expected], text=True,
                                  capture_output=True)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertEqual("n0 has reached the limit request_size" in done.stderr, bool(code))


if __name__ == "__main__":
    run_tests()
