#!/usr/bin/env python3
"""initial_token_file and `conure-launch ready`, on nodes that have all settings from the environment.

usage: initial_token.py BUILD [CLASS[.TEST] ...]
With CONURE_PREVIOUS, the folder with the programs of the previous release, it also tests the upgrade.
"""
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest

from probing import request, wait_for

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "lib"))
import ports  # noqa: E402

BUILD = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)).resolve()
SECRET = "_-" + "a" * 41


class Node:
    def __init__(self, test, name, **settings):
        self.test, self.process, self.log = test, None, test.folder / f"{name}.log"
        self.http, self.etcd, self.raft = (f"127.0.0.1:{ports.free_port()}" for _ in range(3))
        self.settings = dict(node_id=name, data_dir=test.folder / name, http_addr=self.http, etcd_addr=self.etcd,
                             raft_addr=self.raft, cluster_key_file=test.folder / "key", insecure="true",
                             initial_token_file=test.folder / "token") | settings
        test.addCleanup(self.stop)

    def environment(self):
        return os.environ | {f"CONURE_{key.upper()}": str(value) for key, value in self.settings.items()}

    def start(self, *flags, build=BUILD):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen([build / "conure-launch", *flags], env=self.environment(), stderr=log)
        wait_for("httpd answers", lambda: self.process.poll() or request(self.http, "GET /livez")[0] == 200)
        self.test.assertIsNone(self.process.poll(), self.log.read_text())
        return self

    def stop(self):
        if self.process:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait()

    def launch(self, *words):
        return subprocess.run([BUILD / "conure-launch", *words], env=self.environment(), capture_output=True, text=True,
                              timeout=120)

    def admin(self, *words):
        command = [BUILD / "conure-repl", "--data-dir", self.settings["data_dir"], *words]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()

    def is_ready(self):
        """Also checks that the node is closed."""
        for line in "GET /status", "GET /kv?prefix=&stale=true":
            self.test.assertIn(request(self.http, line)[0], (401, 503))
        range_body = '{"key": "YQ==", "serializable": true}'
        self.test.assertNotEqual(request(self.etcd, "POST /v3/kv/range", body=range_body)[0], 200)
        return request(self.http, "GET /readyz")[0] == 200

    def tokens(self, token):
        status, body = request(self.http, "GET /tokens", token)
        return [each["id"] for each in json.loads(body)["tokens"]] if status == 200 else status


class InitialToken(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="conure-token-")
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        for name in "key", "token":
            subprocess.run([BUILD / "conure-launch", f"new-{name}", self.folder / name], check=True)
        self.token = (self.folder / "token").read_text().strip()

    def ready(self, node):
        wait_for("the node is ready", node.is_ready)
        return node

    def test_nodes_race_and_a_replaced_token_stays_deleted(self):
        nodes = [Node(self, f"n{number}") for number in range(3)]
        for node in nodes:
            node.settings["seeds"] = ",".join(f"http://{each.http}" for each in nodes)
        last = nodes[2].start()
        self.assertFalse(last.is_ready())
        wait_for("it refuses clients", lambda: request(last.http, "GET /status")[0] != 503)
        self.assertEqual((last.tokens(None), last.tokens(self.token)), (401, 503))
        self.assertIn(b"initial_token_file", request(last.http, "GET /readyz?verbose")[1])
        self.assertIn("not ready", last.launch("ready").stderr)
        self.assertEqual(last.launch("ready").returncode, 1)
        for node in nodes[:2]:
            node.start()
        for node in nodes:
            self.assertEqual(self.ready(node).tokens(self.token), ["initial"])
        self.assertEqual(request(last.http, "PUT /kv/a", self.token, "1")[0], 200)
        self.assertEqual(last.launch("ready").returncode, 0)
        self.assertIn("has not changed", last.launch("reload").stdout)

        second = last.admin("token", "create", "second", "--all")
        last.admin("token", "delete", "initial")
        last.stop()
        last.settings["data_dir"] = self.folder / "new-disk"
        self.ready(last.start())
        self.assertEqual(request(last.http, "PUT /kv/a", second, "2")[0], 200)
        self.assertEqual((last.tokens(second), last.tokens(self.token)), (["second"], 401))
        last.admin("token", "delete", "second")
        wait_for("the token returns", lambda: last.is_ready() and last.tokens(self.token) == ["initial"])
        for node in nodes:
            self.assertNotIn(self.token[-43:], node.log.read_text())

    def test_a_node_with_only_this_token_can_be_added(self):
        first = self.ready(Node(self, "first").start())
        (self.folder / "t2").touch(0o600)
        (self.folder / "t2").write_text(f"conure_other_{SECRET}")
        other = self.ready(Node(self, "other", initial_token_file=self.folder / "t2").start())
        other.stop()  # the log is read again
        self.ready(other.start())
        first.admin("join", "other", other.raft)
        wait_for("it has the cluster's token", lambda: other.tokens(self.token) == ["initial"])

        used = self.ready(Node(self, "used").start())
        self.assertEqual(request(used.http, "PUT /kv/a", self.token, "1")[0], 200)
        self.assertRaises(subprocess.CalledProcessError, first.admin, "join", "used", used.raft)

    def test_restored_tokens_take_precedence(self):
        old = Node(self, "old", initial_token_file="").start()
        wait_for("a write succeeds", lambda: request(old.http, "PUT /kv/a", body="1")[0] == 200)
        old.admin("backup", self.folder / "open")
        kept = old.admin("token", "create", "kept", "--all")
        old.admin("backup", self.folder / "closed")
        for backup, token, name in ("open", self.token, "initial"), ("closed", kept, "kept"):
            node = Node(self, f"from-{backup}", seeds=f"http://{old.http}")
            self.assertEqual(node.launch("restore", self.folder / backup).returncode, 0)
            del node.settings["seeds"]
            self.assertEqual(self.ready(node.start()).tokens(token), [name])
            self.assertEqual(request(node.http, "GET /kv/a", token)[0], 200)

    def test_files(self):
        token, path = f"conure_a_b_{SECRET}", self.folder / "token"
        node = Node(self, "node")
        bad = ["", SECRET, f"conure_{SECRET}", f"conure__{SECRET}", token[:-1], token[:-1] + "!", f"{token}\n{token}",
               f"conure_{'a' * 65}_{SECRET}", token + "\0", token + " " * 1024]
        for content in [*map(str.encode, bad), token.encode("utf-16")]:
            path.write_bytes(content)
            result = node.launch()
            self.assertEqual((result.returncode, result.stderr.count("\n")), (2, 1), content)
            self.assertIn(f"initial_token_file {path}", result.stderr)
            self.assertNotIn(SECRET[:20], result.stderr)
        path.write_text(f"\ufeff{token}\r\n")
        path.chmod(0o644)
        self.assertIn("other users may access it", node.launch().stderr)
        path.chmod(0o600)
        self.assertIn("needs cluster_key_file", Node(self, "x", seeds="http://a", cluster_key_file="").launch().stderr)
        self.assertEqual(node.launch("ready").returncode, 1)
        self.assertFalse(node.settings["data_dir"].exists())
        self.assertEqual(self.ready(node.start()).tokens(token), ["a_b"])
        self.assertEqual(node.launch("new-token", path).returncode, 1)

    @unittest.skipUnless("CONURE_PREVIOUS" in os.environ, "needs the previous release")
    def test_leader_of_the_previous_release(self):
        old, new = Node(self, "old"), Node(self, "new", bootstrap="false")
        del old.settings["initial_token_file"]
        old.start(build=pathlib.Path(os.environ["CONURE_PREVIOUS"]))
        wait_for("a write succeeds", lambda: request(old.http, "PUT /kv/a", body="1")[0] == 200)
        new.start()
        old.admin("join", "new", new.raft)
        self.assertEqual(self.ready(new).tokens(self.token), ["initial"])
        wait_for("the old node knows the token", lambda: old.tokens(self.token) == ["initial"])


unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
