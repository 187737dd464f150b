#!/usr/bin/env python3
"""Nodes and commands that know only a load balancer, which passes each request to the next node.

usage: behind_balancer.py BUILD [CLASS[.CASE]]
"""
import http.client
import http.server
import itertools
import shutil
import socketserver
import subprocess
import sys
import threading
import unittest

from support.lib.cluster import Cluster, one_host
from support.lib.http_client import request
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = sys.argv.pop(1)


class Balancer(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, nodes):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.use(nodes)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def use(self, nodes):
        """Each program has its own turns, so the requests of the nodes do not change where those of a command go."""
        self.nodes, self.turns = nodes, {}

    def choices(self, agent):
        nodes = self.nodes
        turn = next(self.turns.setdefault(agent, itertools.count()))
        return [nodes[(turn + i) % len(nodes)] for i in range(len(nodes))]


class Forwarder(http.server.BaseHTTPRequestHandler):
    """Closes the connection if no node responds."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        for node in self.server.choices(self.headers["User-Agent"]):
            connection = http.client.HTTPConnection(node.http, timeout=PATIENCE_S)
            try:
                connection.request(self.command, self.path, body or None, dict(self.headers))
                response = connection.getresponse()
                content = response.read()
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    if name.lower() not in ("transfer-encoding", "connection"):
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(content)
                return
            except (OSError, http.client.HTTPException):
                continue
            finally:
                connection.close()

    do_GET = do_PUT = do_POST = forward


class Group(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD, hosts=one_host(3), has_etcd=False, http_processes=1, source="file",
                               bootstrap="false")
        self.addCleanup(self.cluster.close)
        self.nodes = self.cluster.nodes
        self.balancer = self.enterContext(Balancer(self.nodes))
        self.addCleanup(self.balancer.shutdown)
        for node in self.nodes:
            node.settings["seeds"] = [self.balancer.url]
            node.command()

    def execute(self, program, *words, code=0):
        done = subprocess.run([f"{BUILD}/conure-{program}", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def launch(self, node, *words, code=0):
        return self.execute("launch", *words, f"--config={node.config}", code=code)

    def shell(self, *words, code=0):
        return self.execute("repl", f"--server={self.balancer.url}", *words, code=code)

    def start_waiting(self, *nodes):
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_until("it finds no cluster", lambda: b"no_cluster_found" in request(node.http, "GET /readyz")[1])

    def test_cluster_is_created_once(self):
        a, b, c = self.nodes
        self.start_waiting(a, b, c)
        self.assertIn("running", self.launch(a, "bootstrap", code=1))
        self.balancer.use([])
        report = self.launch(b, "doctor", code=1)
        self.assertIn("as a load balancer does", report)
        self.assertNotIn("orrect seeds", report)
        self.assertNotIn("seeds_wrong", a.output() + b.output() + c.output())

        a.stop()
        self.assertIn("cannot check the seed", self.launch(a, "bootstrap"))
        self.assertIn("already contains the data", self.launch(a, "bootstrap", code=1))
        a.start()
        b.stop()
        c.stop()
        c.settings["seeds"] = None  # it stays empty
        c.spawn().wait_until("it responds", lambda: b"no_bootstrap" in request(c.http, "GET /readyz")[1])
        self.balancer.use([c, c, c, c, a])
        self.assertIn("would create a second one", self.launch(b, "bootstrap", code=1))
        self.balancer.use([a])
        a.put("key", "value")
        b.start()
        self.assertEqual(b.get("key"), "value")

        backup = a.folder / "backup"
        a.shell("backup", backup)
        for node in self.nodes:
            node.stop()
        shutil.rmtree(a.data / "raft")
        store = (a.data / "store/conure.db").read_bytes()
        self.assertIn("already contains the data", self.launch(a, "restore", backup, code=1))
        self.assertEqual((a.data / "store/conure.db").read_bytes(), store)
        b.data.rename(f"{b.data}.old")
        self.assertIn("the former data of this node", self.launch(b, "bootstrap", code=1))
        self.launch(c, "restore", backup)
        c.start()
        self.assertEqual(c.get("key"), "value")

    def test_founder_yields_to_a_cluster_that_was_hidden(self):
        a, b, founder = self.nodes
        self.launch(a, "bootstrap")
        a.start()
        b.start()
        a.put("key", "value")
        seeds, founder.settings["seeds"] = founder.settings["seeds"], ["http://127.0.0.1:1"]
        founder.command()
        self.assertIn("cannot check the seed", self.launch(founder, "bootstrap"))
        founder.settings["seeds"] = seeds
        self.balancer.use([founder])
        founder.start()
        founder.put("other", "value")
        self.balancer.use([founder, a])
        founder.wait_until("it yields", lambda: b"seed_is_rival" in request(founder.http, "GET /readyz")[1])
        self.assertEqual(b.get("key"), "value")

    def test_shell_tells_the_nodes_apart(self):
        self.launch(self.nodes[0], "bootstrap")
        for node in self.nodes:
            node.settings["election_timeout"] = "10s"
            node.start()
        self.shell("put", "key", "value")
        self.assertIn("healthy: 3 voters", self.shell("wait", "3"))
        leader = self.nodes[self.cluster.leader()]
        others = [node for node in self.nodes if node is not leader]
        for order in [leader, *others], [others[0], leader]:
            for command in "top", "members":
                self.balancer.use(order)
                rows = [line.split()[:2] for line in self.shell(command, f"--timeout={PATIENCE_S}s").splitlines()]
                self.assertEqual([row[0] for row in rows if row[1:] == ["leader"]], [leader.name])
            self.balancer.use(order)
            self.assertEqual(self.shell("scrub"), f"{order[0].name}: clean\n")
        self.assertIn("1 keys", self.shell("backup", leader.folder / "backup"))


if __name__ == "__main__":
    run_tests()
