#!/usr/bin/python3
"""Any node of a cluster without tokens serves a request, also while its leader stops. Usage: BUILD [CLASS[.TEST]]"""
import concurrent.futures
import http.server
import json
import os
import subprocess
import sys
import tempfile
import threading
import unittest

from support.lib.cluster import Cluster
from support.lib.http_client import exchange, request
from support.lib.node import STABLE_LEADER, Node, output_of
from support.lib.ports import free_port
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from system.libraries.languages import LANGUAGES, Driver

BUILD = os.path.abspath(sys.argv.pop(1))
STEPS = 5  # of each client, before and after a stop


def shell(servers, *words):
    return output_of(f"{BUILD}/conure-repl", "--server", ",".join(servers), f"--timeout={PATIENCE_S}s", *words)


class Default(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(BUILD, *STABLE_LEADER, has_etcd=False))
        cls.leader, cls.follower = cluster.nodes[cluster.leader()], cluster.nodes[cluster.leader() - 1]
        cls.leader.put("color", "blue")

    def curl(self, target, *options):
        return output_of("curl", "--fail", "-sS", self.follower.url + target, *options)

    def test_plain_curl(self):
        for number, target in enumerate(("/kv/greeting", "/kv?key=greeting")):
            self.assertEqual(self.curl(target, "-X", "PUT", "-d", f"hello {number}"), "OK")
            self.assertEqual(self.leader.get("greeting"), f"hello {number}")
            self.assertEqual(self.curl("/kv/greeting"), f"hello {number}")
            self.assertEqual(self.curl(target, "-X", "DELETE"), "OK")
            self.assertIsNone(self.leader.get("greeting"))

    def test_other_requests_are_served(self):
        txn = json.dumps({"then": [{"put": {"key": "t", "value": "1"}}]})
        for line, body in (("HEAD /kv?key=color", None), ("GET /kv?key=color&stale=true", None),
                           ("GET /kv?key=color&versions=true", None), ("GET /kv?prefix=c", None), ("GET /usage", None),
                           ("DELETE /kv?prefix=none", None), ("POST /txn", txn), ("POST /leases?ttl=1m", None),
                           ("GET /leases", None), ("POST /locks/job?ttl=1m", None), ("POST /finish-upgrade", None)):
            with self.subTest(line):
                wait_for(line, lambda: request(self.follower.http, "GET /kv/color?stale=true")[0] == 200)
                self.assertEqual(request(self.follower.http, line, body=body)[0], 200)

    def test_one_request_is_redirected(self):
        for target in "/kv?key=color", "/kv?key=absent", "/kv?key=color":
            status, headers, _ = exchange(self.follower.http, "GET", target)
            self.assertEqual((status, headers["Location"]), (307, self.leader.url + target))
        self.assertEqual(self.curl("/kv?key=color", "-L"), "blue")
        self.assertEqual(request(self.leader.http, "GET /kv?key=color"), (200, b"blue"))

    def test_client_that_cannot_follow_is_served(self):
        for address, headers in ((self.follower.http, {"Authorization": "Basic YTpi"}),
                                 (self.follower.http, {"Origin": self.follower.url}), (self.follower.admin_socket, {})):
            status, _, body = exchange(address, "GET", "/kv?key=color", headers=headers)
            self.assertEqual((status, body), (200, b"blue"), headers)

    def test_both_kinds_of_reads_at_once(self):
        """They share a round of the leader, and a message to storaged."""
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            statuses = pool.map(lambda target: request(self.follower.http, f"GET {target}")[0],
                                ["/kv?key=color", "/kv/color"] * 100)
        self.assertEqual(list(statuses), [307, 200] * 100)


class PlannedStop(unittest.TestCase):
    def serve(self, *answers):
        """The URL of a server that gives each status and location once, and then repeats the last."""
        left = list(answers)

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, location = left.pop(0) if left[1:] else left[0]
                self.send_response(status)
                self.send_header("Location", location + self.path)
                self.send_header("Content-Length", "0")
                self.end_headers()
            do_PUT = do_GET

            def log_message(self, *_):
                pass

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def test_shell_outlasts_redirects_to_the_former_leader(self):
        node = self.enterContext(Node(BUILD))
        for former in f"http://127.0.0.1:{free_port()}", self.serve((503, "")):
            for words, expected in (("put", "key", "value"), "OK"), (("get", "key"), "value"):
                follower = self.serve((307, former), (307, former), (307, node.url))
                self.assertEqual(shell([follower], *words), expected)

    def stop_leader(self, cluster, works):
        steps, has_ended = [0] * len(works), threading.Event()

        def repeat(index):
            while not has_ended.is_set():
                works[index]()
                steps[index] += 1

        def wait_for_progress():
            goals = [count + STEPS for count in steps]
            wait_for("each client works", lambda: [job.result() for job in jobs if job.done()] or all(
                count >= goal for count, goal in zip(steps, goals)))

        with concurrent.futures.ThreadPoolExecutor(len(works)) as pool:
            jobs = [pool.submit(repeat, index) for index in range(len(works))]
            try:
                wait_for_progress()
                cluster.nodes[cluster.leader()].stop()
                wait_for_progress()
            finally:
                has_ended.set()
        for job in jobs:
            job.result()

    def test_each_mode(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        clients = [self.enterContext(Driver(prepare(folder)("driver"))) for prepare in LANGUAGES.values()]
        for mode in None, "redirect", "conflict", "forward":
            with self.subTest(mode), Cluster(BUILD, has_etcd=False, follower_mode=mode) as cluster:
                servers = [node.url for node in cluster.nodes]
                shell(servers, "put", "key", "value")
                works = [lambda words=words: shell(servers, *words)
                         for words in (("put", "key", "value"), ("get", "key"), ("lock", "job", "--", "true"))]
                for number, db in enumerate(clients):
                    db.connect(servers=servers)
                    works.append(lambda db=db, key=f"counter{number}": db.update(key, "increment"))
                try:
                    self.stop_leader(cluster, works)
                except subprocess.CalledProcessError as error:
                    self.fail(error.stderr)


if __name__ == "__main__":
    run_tests()
