#!/usr/bin/env python3
"""conure-repl wait, conure-launch ready --wait, and --timeout for a node that has not started.

usage: waiting.py BUILD
"""
import http.server
import itertools
import json
import socket
import subprocess
import sys
import tempfile
import unittest

from support.lib.cluster import HOSTS, Cluster
from support.lib.node import Node, new_secret
from support.lib.pki import Pki
from support.lib.process import frozen
from support.lib.relay import in_background
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv.pop(1)
PATIENT = f"--timeout={PATIENCE_S}s"


class Case(unittest.TestCase):
    def begin(self, program, *words, **options):
        child = self.enterContext(subprocess.Popen([f"{BUILD}/conure-{program}", *words], text=True,
                                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options))
        self.addCleanup(child.kill)
        return child

    def ends(self, child, status, pattern):
        output = child.communicate()[0]
        self.assertRegex(output, rf"\A{pattern}\n\Z")
        self.assertEqual(child.returncode, status, output)

    def times_out(self, problem, *words):
        """It must never succeed, but on a slow machine, the time may end before it has found the problem."""
        seconds = (0.5 * 2 ** i for i in itertools.count())

        def names_it():
            child = self.begin("repl", "wait", f"--timeout={next(seconds) * 1000:.0f}ms", *words)
            output = child.communicate()[0]
            return output if child.returncode != 5 or problem in output else None
        self.assertRegex(wait_for(problem, names_it), r"\Aconure-repl: wait: timed out: .*\n\Z")


class RealNodes(Case):
    def test_commands_begin_before_their_node(self):
        node = Node(BUILD)
        self.addCleanup(node.close)
        local, remote = f"--data-dir={node.data}", f"--server={node.url}"
        early = [(self.begin("launch", "ready", "--wait", place), 0, "ready") for place in (local, node.url)]
        early.append((self.begin("repl", local, PATIENT, "backup", node.folder / "backup"), 0, ".*"))
        for i, place in enumerate((local, remote, f"{remote},{node.url}")):
            early += [(self.begin("repl", place, "wait"), 0, "healthy: 1 voter"),
                      (self.begin("repl", place, PATIENT, "put", "a", "1"), 0, "OK"),
                      (self.begin("repl", place, PATIENT, "get", "b"), 3, ".*404.*"),
                      (self.begin("repl", place, PATIENT, "lock", f"{i}", "--ttl=1h", "--", "echo", "in"), 0, "in")]
        self.ends(self.begin("repl", local, "get", "a"), 2, ".*--data-dir.*No such file or directory")
        self.ends(self.begin("repl", remote, "get", "a"), 5, ".*unavailable.*")
        self.ends(self.begin("repl", remote, "put", "a", "2", "--timeout=500ms"), 5, ".*unavailable.*")
        self.ends(self.begin("launch", "ready", local), 1, "conure-launch: cannot use data directory.*")
        self.ends(self.begin("launch", "ready", local, "--timeout=200ms"), 1, ".*timed out: cannot use data.*")
        self.ends(self.begin("launch", "ready", local, "--timeout=soon"), 2, ".*--timeout: invalid value.*")
        self.times_out("no node is running there", local)
        for count in "0", "three", "-1":
            self.ends(self.begin("repl", remote, "wait", count), 2, ".*invalid number of voters.*")
        node.spawn()
        for expected in early:
            self.ends(*expected)
        self.ends(self.begin("repl", local, "wait", "1", "--json"), 0, '{"healthy":true,"voters":1,"learners":0}')
        self.times_out("the number of voters is 1", local, "3")

    def test_stopped_etcdd(self):
        for count in 1, 2:
            with Cluster(BUILD, hosts=HOSTS[:count]) as cluster:
                first, last = (f"--data-dir={cluster.nodes[i].data}" for i in (0, -1))
                self.assertEqual(self.begin("launch", last, "stop", "etcdd").wait(), 0)
                self.times_out(f"n{count - 1}: etcdd does not run", first)
                wait_for("top shows it", lambda: f"n{count - 1}: etcdd does not run" in cluster.nodes[0].shell("top"))
                self.assertEqual(self.begin("launch", last, "start", "etcdd").wait(), 0)
                self.ends(self.begin("repl", first, "wait"), 0, "healthy: .*")

    def test_quota_is_only_a_warning(self):
        node = self.enterContext(Node(BUILD, quota="1MiB"))
        node.put("a", bytes(1 << 20))
        self.assertIn("n0: the quota is reached", node.shell("top"))
        wait_for("raftd knows", lambda: "quota_reached" in node.admin_get("/nodes"))
        wait = "repl", f"--data-dir={node.data}", "wait"
        self.ends(self.begin(*wait), 0, ".*warning: the quota is reached.*\nhealthy: 1 voter")
        node.shell("delete", "a")
        self.ends(self.begin(*wait), 0, "healthy: 1 voter")

    def test_cluster_with_mtls_and_initial_token(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pki, token = Pki(folder, HOSTS), new_secret(BUILD, "token", f"{folder}/token")
        cluster = Cluster(BUILD, has_key=True, pki=pki, initial_token_file=token)
        self.addCleanup(cluster.close)
        local = f"--data-dir={cluster.nodes[0].data}"
        remote = ["--server", ",".join(node.url for node in reversed(cluster.nodes)),
                  "--cacert", pki.ca, "--cert", pki.cert, "--key", pki.key]
        early = [self.begin("repl", "wait", "3", *place) for place in ([local], [*remote, "--token-file", token])]
        for node in cluster.nodes:
            node.spawn()
        for child in early:
            self.ends(child, 0, "healthy: 3 voters")
        self.ends(self.begin("repl", "wait", *remote), 1, ".*requires a token.*")
        self.ends(self.begin("repl", "wait", "--server", cluster.nodes[0].url, "--cacert", pki.ca), 1, ".*use --cert.*")
        self.times_out("certificate", local, "--cacert", pki.issue("stranger")[0])
        self.times_out("certificate", "--server", cluster.nodes[0].url, "--token-file", token)
        with frozen(cluster.nodes[2].child.pid, cluster.nodes[2].pid("httpd")):  # the launcher would replace it
            self.times_out("n2: ", local)
        cluster.kill(2)
        self.times_out("n2 is unreachable", local)

    def test_learner(self):
        cluster = self.enterContext(Cluster(BUILD, hosts=HOSTS[:1]))
        first, learner = cluster.nodes[0], cluster.add(host=HOSTS[1])
        first.v3("cluster/member/add", peerURLs=[f"http://{learner.raft}"], isLearner=True)
        self.times_out(f"the member at {learner.raft} has not started", "--server", first.url)
        learner.spawn()
        self.assertEqual(first.shell("wait", "1"), "healthy: 1 voter, 1 learner")


class TwoMembers(http.server.BaseHTTPRequestHandler):
    """States that real nodes have only for a moment. `server.sample` overrides the sample of the second member."""

    def do_GET(self):
        server = self.server
        sample = {"time_ms": next(server.clock), "applied_index": 7, "lag_entries": 0}
        members = [{"id": name, "http_url": server.url, "suffrage": "voter", "reachable": True,
                    "samples": [sample | own]} for name, own in (("a", {}), ("b", server.sample))]
        pages = {"/status": {"leader_id": "a", "membership": "member", "commit_index": 7},
                 "/nodes": {"members": members}, "/readyz": {"detail": "sick"}}
        if "Authorization" in self.headers:
            server.with_token.add(self.path)
        self.send_response(next(server.statuses.get(self.path, iter(())), 200))
        self.end_headers()
        self.wfile.write(json.dumps(pages[self.path]).encode())

    def log_message(self, *_):
        pass


class BriefStates(Case):
    def serve(self, statuses=None, **sample):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), TwoMembers))
        server.url, server.clock = f"http://127.0.0.1:{server.server_port}", itertools.count(1)
        server.sample, server.statuses, server.with_token = sample, statuses or {}, set()
        in_background(server.serve_forever, 0.02)
        self.addCleanup(server.shutdown)
        return server

    def test_member_that_only_seems_well(self):
        self.times_out("b has not caught up", "--server", self.serve(applied_index=6).url)
        self.times_out("b has not caught up", "--server", self.serve(lag_entries=1).url)
        self.times_out("b has not reported", "--server", self.serve(time_ms=1).url)
        self.times_out("a: sick", "--server", self.serve({"/readyz": itertools.repeat(503)}).url)

    def test_absent_server_does_not_hide_the_reason_of_another(self):
        server, unused = self.serve({"/status": itertools.repeat(503)}), self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        absent = f"http://127.0.0.1:{unused.getsockname()[1]}"
        for servers in f"{server.url},{absent}", f"{absent},{server.url}":
            self.times_out("(HTTP 503)", "--server", servers)

    def test_token_is_refused_at_first_and_not_sent_to_members(self):
        server = self.serve({"/status": iter((503, 401))})
        child = self.begin("repl", "wait", "--server", server.url, env={"CONURE_TOKEN": "conure_a_b"})
        self.ends(child, 0, "healthy: 2 voters")
        self.assertEqual(server.with_token, {"/status", "/nodes"})


run_tests()
