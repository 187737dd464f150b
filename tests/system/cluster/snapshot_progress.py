#!/usr/bin/env python3
"""Every view shows how far a snapshot is, on every node, and only while it is under way.

usage: snapshot_progress.py BUILD [CLASS[.CASE]]
"""
import json
import os
import pty
import re
import select
import subprocess
import sys
import unittest
from typing import Any

from support.lib.cluster import Cluster
from support.lib.distance import HOST, Link, enter_network
from support.lib.http_client import request
from support.lib.node import STABLE_LEADER, Node, new_secret
from support.lib.testing import run_tests
from system.damage import files

BUILD = sys.argv.pop(1)
KEYS, VALUE_BYTES = 200, 100_000
SLOW_BYTES_PER_S = 200_000  # so a transfer lasts until the test lifts the limit
PROGRESS = r"\d\d?% of the keys, [\d.]+ \w+ in \w+"
TEXT = b"this text rots"


def run(program: str, node: Node, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([f"{BUILD}/conure-{program}", *words, f"--data-dir={node.data}"], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def snapshot_at(node: Node, page: str = "/status") -> dict[str, Any]:
    return dict(json.loads(node.admin_get(page)).get("snapshot", {}))


def readiness(node: Node) -> dict[str, Any]:
    return dict(json.loads(request(node.http, "GET /readyz")[1]))


class Case(unittest.TestCase):
    def setUp(self) -> None:
        """The log of a restored node lacks the keys, so each further node needs a snapshot."""
        self.cluster = Cluster(BUILD, "--insecure", *STABLE_LEADER, hosts=[HOST] * 2, has_key=True, has_etcd=False,
                               http_processes=1)
        self.addCleanup(self.cluster.close)
        self.leader, self.follower = self.cluster.nodes
        with Node(BUILD, has_etcd=False) as source:
            for number in range(KEYS - 1):
                source.put(f"k{number}", os.urandom(VALUE_BYTES))
            source.put("rotten", TEXT.ljust(5000))
            source.shell("backup", self.cluster.folder / "backup")
        self.leader.restore(self.cluster.folder / "backup", "--insecure")
        self.cluster.start()
        self.node = self.cluster.add(host=HOST)
        self.link = Link(self.node)

    def limit(self, bytes_per_s: float) -> None:
        Link.paths[self.link.number].bytes_per_s = bytes_per_s

    def wait_for_more(self, node: Node, keys: int = 0) -> dict[str, Any]:
        return dict(node.wait_until(f"more than {keys} keys",
                                    lambda: (now := snapshot_at(node)).get("keys", 0) > keys and now))

    def begin_join(self) -> None:
        self.limit(SLOW_BYTES_PER_S)
        self.node.spawn()
        self.wait_for_more(self.node)

    def check_views(self, node: Node) -> None:
        self.wait_for_more(node, self.wait_for_more(node)["keys"])
        for page in "/status", "/nodes", "/raft/config":
            found = snapshot_at(node, page)
            self.assertEqual((found["node_id"], found["phase"], found["is_stalled"]), ("n2", "keys", False))
            self.assertAlmostEqual(found["bytes"] / found["keys"], VALUE_BYTES, delta=VALUE_BYTES / 10)
            self.assertIn(f"{100 * found['keys'] // found['keys_total']}% of the keys", found["progress"])
        self.assertRegex(node.admin_get("/metrics"), r'conure_raft_snapshot_received_keys{receiver="n2"} [1-9]')
        self.assertRegex(run("repl", node, "members").stdout, rf"n2 .*snapshot: {PROGRESS}")
        sentence = f"n2 is receiving a snapshot: {PROGRESS}"
        self.assertRegex(run("repl", node, "top").stdout, sentence)
        node.wait_until("wait names it", lambda: re.search(sentence, run("repl", node, "wait", "--timeout=1s").stdout))
        doctor = run("launch", node, "doctor").stdout
        self.assertRegex(doctor, rf"\[\+\] snapshot +{sentence}\n +Keep n2 and the leader running")
        if node is self.node:
            self.assertRegex(doctor, rf"membership: .*receiving a snapshot: {PROGRESS}\n +Wait\. The node then")
            self.assertNotRegex(doctor, "(?i)salvage|restart (it|the node)")

    def check_wait_on_a_terminal(self) -> None:
        terminal, device = pty.openpty()
        command = [f"{BUILD}/conure-repl", f"--data-dir={self.leader.data}", "wait"]
        with open(terminal, "rb", 0) as screen, open(device, "wb") as errors:
            with subprocess.Popen(command, stderr=errors) as waiting:
                try:
                    self.leader.wait_until("a line", lambda: select.select([screen], [], [], 0)[0])
                    self.assertRegex(screen.read(200).decode(), f"^\rn2 is receiving a snapshot: {PROGRESS}")
                finally:
                    waiting.kill()

    def expect_none(self, *nodes: Node) -> None:
        for node in nodes:
            node.wait_until("no snapshot", lambda: not snapshot_at(node))
            self.assertIn('conure_raft_snapshot_received_bytes{receiver=""} 0\n', node.admin_get("/metrics"))
            self.assertNotIn("snapshot", node.shell("members"))

    def finish(self) -> None:
        self.limit(0)
        self.cluster.wait_until_healthy()
        self.expect_none(*self.cluster.nodes)


class Join(Case):
    def test_views_follow_a_join_that_is_interrupted(self) -> None:
        self.begin_join()
        for node in self.cluster.nodes:
            self.check_views(node)
        self.check_wait_on_a_terminal()
        self.assertEqual(snapshot_at(self.leader)["keys_total"], KEYS)
        self.assertRegex(self.leader.shell("members"),
                         rf"\nn2 +staging +connected +unknown \(snapshot: {PROGRESS}\) +\S+ +{self.node.url}$")
        self.assertEqual(readiness(self.node)["code"], "added")
        self.assertRegex(readiness(self.node)["detail"], f"membership: this node is receiving a snapshot: {PROGRESS}$")

        self.node.kill()
        self.expect_none(self.leader, self.follower)
        self.begin_join()
        self.leader.shell("transfer", "n1")
        self.follower.wait_until("it sends", lambda: "event=snapshot_begin" in self.follower.output())
        self.wait_for_more(self.leader)
        self.finish()


class Tokens(Case):
    def test_new_node_without_the_tokens_does_not_look_dead(self) -> None:
        token = self.node.settings["initial_token_file"] = new_secret(BUILD, "token", self.cluster.folder / "token")
        for node in self.leader, self.follower:
            node.stop()
            node.settings["initial_token_file"] = token
        self.leader.spawn()
        self.follower.start()
        self.begin_join()

        def shell(node: Node, command: str) -> str:
            return subprocess.run([f"{BUILD}/conure-repl", f"--server={node.url}", f"--token-file={token}", command],
                                  text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
        reason = r"this node is joining, and has no data yet \(HTTP 503\)"
        page = self.leader.wait_until("an answer", lambda: "HTTP 503" in (text := shell(self.leader, "top")) and text)
        self.assertRegex(page, rf"\nn2 +staging +not ready .*\nn2 is receiving a snapshot: {PROGRESS}\nn2: {reason}\n")
        self.assertRegex(shell(self.node, "status"), reason)
        self.node.kill()
        self.assertRegex(shell(self.leader, "top"), r"\nn2 +staging +no answer ")


class Repair(Case):
    def test_views_follow_a_repair(self) -> None:
        self.node.start()
        self.cluster.wait_until_healthy()
        self.limit(SLOW_BYTES_PER_S)
        self.assertTrue(files.flip_text(files.store_of(self.node), TEXT))
        self.node.wait_until("it notices", lambda: request(self.node.http, "GET /kv/rotten?stale=true")[0] != 200)
        for node in self.leader, self.node:
            self.check_views(node)
        self.assertEqual(readiness(self.node)["code"], "repairing")
        self.assertRegex(readiness(self.node)["detail"], f"is damaged, and is receiving a snapshot: {PROGRESS}$")
        self.finish()


class Others(Case):
    def test_doctor_tells_a_stalled_transfer(self) -> None:
        self.begin_join()
        self.link.set_round_trip(-1)
        self.follower.wait_until("it is stalled", lambda: snapshot_at(self.follower)["is_stalled"])
        self.assertRegex(run("launch", self.follower, "doctor").stdout,
                         rf"\[!\] snapshot +n2 is receiving a snapshot: {PROGRESS}, stalled for \w+\n +Check the disks")
        self.link.set_round_trip(0)
        self.finish()

    def test_second_new_node_says_that_it_waits_for_the_first(self) -> None:
        self.begin_join()
        second = self.cluster.add(host=HOST).spawn()
        second.wait_until("it knows why", lambda: "one snapshot at a time, now to n2" in readiness(second)["detail"])
        self.assertRegex(self.leader.shell("members"), r"\nn3 +staging +connected +unknown \(waits for its turn\) ")
        self.finish()

    def test_removed_new_node_joins_again_unless_it_is_stopped(self) -> None:
        self.begin_join()
        self.leader.shell("remove", "n2")
        self.node.wait_until("it gives up", lambda: "event=invitation_expired" in self.node.output())
        self.leader.wait_until("it is added again", lambda: "\nn2 " in self.leader.shell("members"))
        self.node.stop()
        self.leader.shell("remove", "n2")
        self.assertNotIn("\nn2 ", self.leader.shell("members"))
        self.expect_none(self.leader, self.follower)

    def test_views_follow_a_member_that_is_far_behind(self) -> None:
        self.node.start()
        self.cluster.wait_until_healthy()
        last = self.node.status()["last_log_index"]
        self.node.stop()

        def is_compacted() -> bool:
            for _ in range(100):
                self.leader.put("k0", os.urandom(VALUE_BYTES))
            return int(json.loads(self.leader.admin_get("/raft/stats"))["first_log_index"]) > last + 10
        self.leader.wait_until("the log lacks its entries", is_compacted)
        self.begin_join()
        for node in self.leader, self.node:
            self.check_views(node)
        self.finish()


if __name__ == "__main__":
    enter_network()
    run_tests()
