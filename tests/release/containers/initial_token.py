#!/usr/bin/env python3
"""initial_token_file and `conure-launch ready`, on nodes that have all settings from the environment.

usage: initial_token.py BUILD [CLASS[.TEST] ...]
With CONURE_PREVIOUS, the folder with the programs of the previous release, it also tests the upgrade.
"""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

from support.lib.http_client import request
from support.lib.node import Node, new_secret
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)).resolve()
SECRET = "_-" + "a" * 41


def launch(node, *words):
    return subprocess.run([BUILD / "conure-launch", *words], env=node.variables(), capture_output=True, text=True,
                          timeout=PATIENCE_S)


def start(node):
    """Does not wait for a cluster."""
    node.spawn().wait_until("httpd answers", lambda: request(node.http, "GET /livez")[0] == 200)
    return node


def tokens(node, token):
    status, body = request(node.http, "GET /tokens", token)
    return [each["id"] for each in json.loads(body)["tokens"]] if status == 200 else status


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="conure-token-")
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        for name in "key", "token":
            new_secret(BUILD, name, self.folder / name)
        self.token = (self.folder / "token").read_text().strip()

    def node(self, name, **settings):
        defaults = {"cluster_key_file": self.folder / "key", "initial_token_file": self.folder / "token"}
        node = Node(BUILD, name=name, folder=self.folder, source="environment", insecure="true", **defaults | settings)
        self.addCleanup(node.close)
        return node

    def is_ready(self, node):
        """Also checks that the node is closed."""
        for line in "GET /status", "GET /kv?prefix=&stale=true":
            self.assertIn(request(node.http, line)[0], (401, 503))
        range_body = '{"key": "YQ==", "serializable": true}'
        self.assertNotEqual(request(node.etcd, "POST /v3/kv/range", body=range_body)[0], 200)
        return node.is_ready()

    def ready(self, node):
        node.wait_until("ready", lambda: self.is_ready(node))
        return node


class InitialToken(Case):
    def test_nodes_race_and_a_replaced_token_stays_deleted(self):
        nodes = [self.node(f"n{number}") for number in range(3)]
        for node in nodes:
            node.settings["seeds"] = ",".join(each.url for each in nodes)
        last = start(nodes[2])
        self.assertFalse(self.is_ready(last))
        wait_for("it refuses clients", lambda: request(last.http, "GET /status")[0] != 503)
        self.assertEqual((tokens(last, None), tokens(last, self.token)), (401, 503))
        self.assertIn(b"initial_token_file", request(last.http, "GET /readyz?verbose")[1])
        self.assertIn("not ready", launch(last, "ready").stderr)
        self.assertEqual(launch(last, "ready").returncode, 1)
        self.assertIn("not ready", launch(nodes[0], "ready", last.url).stderr)
        for node in nodes[:2]:
            start(node)
        for node in nodes:
            self.assertEqual(tokens(self.ready(node), self.token), ["initial"])
        self.assertEqual(request(last.http, "PUT /kv/a", self.token, "1")[0], 200)
        self.assertEqual(launch(last, "ready").returncode, 0)
        self.assertEqual(launch(nodes[0], "ready", last.url).returncode, 0)
        self.assertEqual(launch(nodes[0], "ready", last.url, last.url).returncode, 2)
        self.assertIn("has not changed", launch(last, "reload").stdout)

        second = last.shell("token", "create", "second", "--all")
        last.shell("token", "delete", "initial")
        last.stop()
        last.data = self.folder / "new-disk"
        self.ready(start(last))
        self.assertEqual(request(last.http, "PUT /kv/a", second, "2")[0], 200)
        self.assertEqual((tokens(last, second), tokens(last, self.token)), (["second"], 401))
        last.shell("token", "delete", "second")
        wait_for("the token returns", lambda: self.is_ready(last) and tokens(last, self.token) == ["initial"])
        for node in nodes:
            self.assertNotIn(self.token[-43:], node.output())

    def test_a_node_with_only_this_token_can_be_added(self):
        first = self.ready(start(self.node("first")))
        (self.folder / "t2").touch(0o600)
        (self.folder / "t2").write_text(f"conure_other_{SECRET}")
        other = self.ready(start(self.node("other", initial_token_file=self.folder / "t2")))
        other.stop()  # the log is read again
        self.ready(start(other))
        first.shell("join", "other", other.raft)
        wait_for("it has the cluster's token", lambda: tokens(other, self.token) == ["initial"])

        used = self.ready(start(self.node("used")))
        self.assertEqual(request(used.http, "PUT /kv/a", self.token, "1")[0], 200)
        self.assertRaises(subprocess.CalledProcessError, first.shell, "join", "used", used.raft)

    def test_restored_tokens_take_precedence(self):
        old = start(self.node("old", initial_token_file=""))
        wait_for("a write succeeds", lambda: request(old.http, "PUT /kv/a", body="1")[0] == 200)
        old.shell("backup", self.folder / "open")
        kept = old.shell("token", "create", "kept", "--all")
        old.shell("backup", self.folder / "closed")
        old.stop()
        for backup, token, name in ("open", self.token, "initial"), ("closed", kept, "kept"):
            node = self.node(f"from-{backup}", seeds=old.url)
            self.assertEqual(launch(node, "restore", self.folder / backup).returncode, 0)
            del node.settings["seeds"]
            self.assertEqual(tokens(self.ready(start(node)), token), [name])
            self.assertEqual(request(node.http, "GET /kv/a", token)[0], 200)

    def test_files(self):
        token, path = f"conure_a_b_{SECRET}", self.folder / "token"
        node = self.node("node")
        bad = ["", SECRET, f"conure_{SECRET}", f"conure__{SECRET}", token[:-1], token[:-1] + "!", f"{token}\n{token}",
               f"conure_{'a' * 65}_{SECRET}", token + "\0", token + " " * 1024]
        for content in [*map(str.encode, bad), token.encode("utf-16")]:
            path.write_bytes(content)
            result = launch(node)
            self.assertEqual((result.returncode, result.stderr.count("\n")), (2, 1), content)
            self.assertIn(f"initial_token_file {path}", result.stderr)
            self.assertNotIn(SECRET[:20], result.stderr)
        path.write_text(f"\ufeff{token}\r\n")
        path.chmod(0o644)
        self.assertIn("other users may access it", launch(node).stderr)
        path.chmod(0o600)
        self.assertIn("needs cluster_key_file", launch(self.node("x", seeds="http://a", cluster_key_file="")).stderr)
        self.assertEqual(launch(node, "ready").returncode, 1)
        self.assertFalse(node.data.exists())
        self.assertEqual(tokens(self.ready(start(node)), token), ["a_b"])
        self.assertEqual(launch(node, "new-token", path).returncode, 1)


@unittest.skipUnless("CONURE_PREVIOUS" in os.environ, "needs the previous release")
class Upgrade(Case):
    def test_leader_of_the_previous_release(self):
        old, new = self.node("old"), self.node("new", bootstrap="false")
        del old.settings["initial_token_file"]
        old.release = os.environ["CONURE_PREVIOUS"]
        start(old)
        wait_for("a write succeeds", lambda: request(old.http, "PUT /kv/a", body="1")[0] == 200)
        start(new)
        old.shell("join", "new", new.raft)
        self.assertEqual(tokens(self.ready(new), self.token), ["initial"])
        wait_for("the old node knows the token", lambda: tokens(old, self.token) == ["initial"])


run_tests(argv=[sys.argv[0], *sys.argv[2:]])
