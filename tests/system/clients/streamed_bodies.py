#!/usr/bin/python3
"""Even a follower that redirects forwards a streamed body, because clients cannot send it again.

usage: CONURE_BIN=BUILD streamed_bodies.py [CLASS[.TEST]]
"""
import concurrent.futures
import io
import os
import subprocess
import unittest

import requests

from support.lib.cluster import Cluster
from support.lib.node import STABLE_LEADER
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for


def send(method, url, make_body=lambda: None, **options):
    """A request may time out on a busy machine. All requests of this file can be repeated."""
    while True:
        response = requests.request(method, url, data=make_body(), timeout=PATIENCE_S, **options)
        is_slow = response.status_code == 503 and any(text in response.text for text in ("overloaded", "too long"))
        if response.status_code != 504 and not is_slow:
            return response


def pipe_with(content):
    reader, writer = os.pipe()
    os.write(writer, content)
    os.close(writer)
    return os.fdopen(reader, "rb")


class Streamed(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(os.environ["CONURE_BIN"], *STABLE_LEADER, follower_mode="redirect"))

    def setUp(self):
        self.leading = self.cluster.leader()
        self.leader, self.follower = (self.cluster.nodes[self.leading - i].url for i in (0, 1))

    def expect(self, response, key, value, redirects=0):
        self.assertEqual((response.status_code, len(response.history)), (200, redirects), response.text)
        self.assertEqual(send("GET", f"{self.leader}/kv/{key}").content, value)

    def test_generators(self):
        for parts in ([b"one", b"two"], [b"x" * 50_000] * 8, []):
            self.expect(send("PUT", f"{self.follower}/kv/g", lambda: iter(parts)), "g", b"".join(parts))

    def test_files(self):
        self.expect(send("PUT", f"{self.follower}/kv/f", lambda: self.enterContext(pipe_with(b"pipe"))), "f", b"pipe")
        self.expect(send("PUT", f"{self.follower}/kv/f", lambda: io.BytesIO(b"file")), "f", b"file", redirects=1)

    def test_curl(self):
        command = ["curl", "-sSfL", "--retry", "5", "-T", "-", f"{self.follower}/kv/c"]
        subprocess.run(command, input=b"curl", check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE_S)
        self.assertEqual(send("GET", f"{self.leader}/kv/c").content, b"curl")

    def test_transaction(self):
        parts = [b'{"then":[{"put":', b'{"key":"t","value":"txn"}}]}']
        self.expect(send("POST", f"{self.follower}/txn", lambda: iter(parts)), "t", b"txn")

    def test_membership(self):
        """Only the leader says that the member is unknown. Without its body, a transfer would take place."""
        for path in ("remove", "transfer"):
            response = send("POST", f"{self.follower}/{path}", lambda: iter([b'{"ID":"nobody"}']))
            self.assertEqual((response.status_code, response.history), (404, []), response.text)

    def test_mixed_with_ordinary_writes(self):
        def put(i):
            value = b"%d" % i
            return send("PUT", f"{self.follower}/kv/m{i}", lambda: iter([value]) if i % 2 else value)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            responses = list(pool.map(put, range(120)))
        for i, response in enumerate(responses):
            self.expect(response, f"m{i}", b"%d" % i, 0 if i % 2 else len(response.history))
        wait_for("the follower redirects again",
                 lambda: send("PUT", f"{self.follower}/kv/m", lambda: b"v").history)

    def test_streams_name_their_charset(self):
        revision = send("PUT", f"{self.leader}/kv/u", "ü".encode).headers["X-Conure-Revision"]
        for target in (f"watch?key=u&from={revision}&until={revision}", "kv?prefix=u", "kv/u?versions=true"):
            response = send("GET", f"{self.leader}/{target}")
            self.assertEqual(response.encoding, "utf-8", target)
            self.assertIn('"value":"ü"', response.text)
        for target in ("leases", "locks"):
            self.assertEqual(send("GET", f"{self.leader}/{target}").encoding, "utf-8", target)

    def test_without_a_leader(self):
        """The name makes it the last test."""
        self.cluster.kill(self.leading - 2)
        self.cluster.kill(self.leading)
        response = send("PUT", f"{self.follower}/kv/n", lambda: iter([b"v"]))
        self.assertEqual((response.status_code, response.history), (503, []), response.text)


if __name__ == "__main__":
    run_tests(warnings="ignore")
