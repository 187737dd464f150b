#!/usr/bin/python3
"""revert with patterns, log --prefix, and moments such as 10m, against a node.

usage: CONURE_BIN=BUILD undo.py [CLASS[.TEST]]
"""
import contextlib
import datetime
import http.server
import json
import shutil
import subprocess
import threading

from support.lib.etcd_clients import Grpc
from support.lib.http_client import bearer, exchange, request
from support.lib.testing import run_tests
from support.lib.timing import wait_for
from system.clients import push_and_copy

WITH_TTL = "; --assume-ttl restores it with a new TTL"


class Case(push_and_copy.Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.tokens = {name: cls.node.shell("token", "create", name, "--all") for name in ("root", "alice", "bob")}

    def setUp(self):
        super().setUp()
        self.token = self.tokens["root"]

    def change(self, author, keys, **more):
        """None deletes a key. Returns the revision."""
        operations = [{"delete": {"key": self.prefix + name}} if value is None else
                      {"put": {"key": self.prefix + name, "value": value, **more}} for name, value in keys.items()]
        for i in range(0, len(operations), 1000):
            status, body = request(self.node.http, "POST /txn", self.tokens[author],
                                   json.dumps({"then": operations[i:i + 1000]}).encode())[:2]
            self.assertEqual(status, 200, body)
        return json.loads(body)["revision"]

    def lose(self, keys, **more):
        """Returns the last revision with these keys."""
        revision = self.change("alice", keys, **more)
        self.change("alice", dict.fromkeys(keys))
        return revision

    def revert(self, patterns, at, *words, status=0):
        return self.shell("revert", *(self.prefix + each for each in patterns.split()), f"--at={at}", *words,
                          status=status)

    def texts(self):
        return {name.decode(): value.decode() for name, value in self.values().items()}

    def ttls(self):
        return {name.decode(): self.get(f"/leases/{line['lease']}")[0]["ttl_s"]
                for name, line in self.records().items() if "lease" in line}

    def log(self, pattern, *words):
        lines = self.shell("log", self.prefix + pattern, *words).stdout.replace(self.prefix, "").splitlines()
        return [" ".join(line.split("\t")[2:]) for line in lines]


class Revert(Case):
    def test_patterns(self):
        at = self.lose(dict.fromkeys("a*b aab ab abab ns/shop ns/shop2 p/shop/1 p/shop2/1 s/t/shop/1".split(), "v"))
        for patterns, options, keys in (("*/shop/ ns/shop", [], "p/shop/1 s/t/shop/1 ns/shop"),
                                        ("s/ */shop/ p/shop/1", [], "s/t/shop/1 p/shop/1"),
                                        ("ns/shop", ["--prefix"], "ns/shop ns/shop2"),
                                        ("*ab", [], "aab ab abab"), ("a**b*b", [], "abab"), (r"a\*b", [], "a*b")):
            with self.subTest(patterns), self.unchanged():
                done = self.revert(patterns, at, "--glob", "--dry-run", *options)
                self.assertEqual(self.outcomes(done, "put"), keys.split())
                self.assertRegex(done.stderr, "1 change;|changes in one transaction")
        self.assertIn("* is a wildcard only", self.revert("ab*", at, "--prefix", status=3).stderr)
        self.revert("a*", at, "--prefix")
        self.assertEqual(self.texts(), {"a*b": "v"})

    def test_deleted(self):
        at = self.change("alice", {"gone": "old", "empty": "", "marked": "old", "again": "old", "edited": "old"})
        self.change("alice", {"marked": "terminating", "brief": "1"})
        self.change("alice", dict.fromkeys(["gone", "empty", "marked", "again", "brief"]))
        last = self.change("bob", {"again": "new", "edited": "new", "created": "new"})
        Grpc(self.node.etcd, self.token).call("Compaction", revision=last)
        done = self.revert("*", at, "--deleted", status=4)
        self.assertEqual(self.outcomes(done, "skip"), ["again\tchanged later by token:bob",
                                                       "brief\tcreated after the moment, and deleted by token:alice",
                                                       "edited\tnot deleted, but changed by token:bob"])
        self.assertEqual(self.texts(), {"gone": "old", "empty": "", "marked": "old", "again": "new", "edited": "new",
                                        "created": "new"})
        self.assertEqual(len(self.revisions() - {last}), 1)
        self.change("bob", {"gone": "used again"})
        with self.unchanged():
            self.assertIn("have been restored", self.revert("gone marked", at, "--deleted").stderr)

    def test_author(self):
        at = self.change("root", dict.fromkeys("abcdef", "old"))
        self.change("bob", {"a": "bob"})
        self.change("alice", {"a": "1", "b": "1", "c": None, "d": "1", "e": "1", "new": "1"})
        self.change("bob", {"b": "bob", "d": "bob", "e": None, "f": "bob"})
        self.change("alice", {"a": "2", "d": "2"})
        for author in "alice", "root":  # the second run finds nothing to do
            self.token = self.tokens[author]
            done = self.revert("*", at, "--author=token:alice", "--json", status=4)
            lines = map(json.loads, done.stdout.splitlines())
            self.assertEqual([line["key"][-1] for line in lines if line.get("type") == "skip"], ["b", "e"])
            self.assertEqual(self.texts(), {"a": "bob", "b": "bob", "c": "old", "d": "bob", "f": "bob"})

    def test_edit_before_the_deletion(self):
        at = self.change("root", {"a": "old", "b": "old"})
        self.change("bob", {"a": "bob", "b": None})
        self.change("alice", {"a": None})
        self.assertIn("other clients changed 1 of", self.revert("*", at, "--deleted", "--dry-run").stderr)
        self.revert("*", at, "--deleted", "--author=token:alice")
        self.assertEqual(self.texts(), {"a": "bob"})
        self.change("bob", {"a": None})
        self.assertIn("changed later", self.revert("*", at, "--author=token:alice", status=4).stdout)

    def test_leases(self):
        kept, revoked = (int(self.shell("lease", "create", "1h").stdout) for _ in range(2))
        self.change("root", {"kept": "v"}, lease=kept)
        self.change("root", {"revoked": "v"}, lease=revoked)
        self.change("root", {"own": "v"}, ttl="1h")
        at = self.change("root", {"expired": "v"}, ttl="1s")
        self.shell("lease", "delete", str(revoked))
        self.change("root", {"kept": None, "own": None})
        wait_for("the key has expired", lambda: not self.records())
        for restarts in False, True:  # recent changes are in memory
            if restarts:
                Grpc(self.node.etcd, self.token).call("Compaction", revision=self.change("root", {"kept": None}))
                self.node.stop()
                self.node.start()
            self.assertEqual(self.outcomes(self.revert("*e*", at, "--deleted"), "skip"),
                             ["expired\tit has expired", "revoked\tits lease has ended" + WITH_TTL])
            self.assertEqual({name: line["lease"] for name, line in self.records().items()}, {b"kept": kept})
        self.assertIn("it had a TTL", self.revert("own", at, "--deleted", status=4).stdout)
        with self.unchanged():
            for options in [], ["--prefix"]:
                done = self.revert("own", at, "--yes", *options, status=4)
                self.assertIn("it had a TTL" + WITH_TTL, done.stdout + done.stderr)
            self.assertIn(WITH_TTL, self.revert("expired", at, status=4).stderr)
        self.revert("*", at, "--deleted", "--assume-ttl=2h")
        self.assertNotIn(b"expired", self.records())
        self.revert("expired", at, "--assume-ttl=2h")
        self.assertEqual(self.ttls(), {"kept": 3600, "own": 7200, "revoked": 7200, "expired": 7200})
        with self.unchanged():
            self.revert("*", at, "--glob", "--assume-ttl=2h")

    def test_a_version_returns_with_its_expiry(self):
        lease = int(self.shell("lease", "create", "1h").stdout)
        for options in [], ["--prefix"], ["--glob"]:
            self.change("root", {"both": "old", "gone": "old", "same": "old"}, lease=lease)
            self.change("root", {"ttl": "old"}, ttl="3h")
            at = self.change("root", {"now": "old", "kept": "old"})
            self.change("root", {"both": "new", "now": "new", "gone": None, "created": "new", "same": "old"},
                        lease=lease)
            self.change("root", {"ttl": "new", "kept": "old"}, ttl="2h")
            for key in "both created gone kept now same ttl".split():
                self.assertEqual("nothing to do" in self.revert(key, at, *options).stderr, key == "same")
            self.assertEqual(self.texts(), dict.fromkeys("both gone kept now same ttl".split(), "old"))
            self.assertEqual({name for name, line in self.records().items() if line.get("lease") == lease},
                             {b"both", b"gone", b"same"})
            ttls = self.ttls()
            self.assertTrue(3600 < ttls.pop("ttl") <= 7200)
            self.assertEqual(set(ttls), {"both", "gone", "same"})

    def test_locks_of_etcd_are_left_alone(self):
        first, second = (int(self.shell("lease", "create", "1h").stdout) for _ in range(2))
        self.change("root", {f"lock/{first:x}": ""}, lease=first)
        at = self.change("root", {"color": "good"})
        self.change("root", {f"lock/{first:x}": None, f"lock/{second:x}": ""}, lease=second)
        self.change("root", {"color": "bad"})
        done = self.revert("*", at, "--glob", "--assume-ttl=1h")
        self.assertEqual(done.stdout.count("a lock or an election"), 2)
        self.assertEqual(self.texts(), {"color": "good", f"lock/{second:x}": ""})

    def test_keys_that_are_written_all_the_time(self):
        at = self.change("alice", dict.fromkeys("abc", "old"))
        self.change("alice", dict.fromkeys("abc", "new"))
        busy = iter("ab")
        with self.before_each_request(lambda path: path == "/txn" and self.change("bob", {next(busy, "b"): "bob"})):
            self.assertEqual(len(self.outcomes(self.revert("*", at, "--glob", status=4), "skip")), 2)
            self.assertEqual(self.texts(), {"a": "bob", "b": "bob", "c": "old"})
            self.assertEqual(len(self.outcomes(self.revert("b", at, "--prefix", status=4), "skip")), 1)
        self.assertEqual(self.texts(), {"a": "bob", "b": "bob", "c": "old"})

    def test_a_key_that_exists_only_during_each_transaction(self):
        at = self.lose({"a": "old"})
        with self.before_each_request(lambda path: self.change("bob", {"a": "bob" if path == "/txn" else None})):
            self.assertIn("0 of 1 changes", self.revert("a", at, "--prefix", status=4).stderr)

    def test_key(self):
        key = self.prefix + "k"
        self.shell("revert", key, status=3)
        good = self.change("alice", {"k": "good", "k2": "other"})
        self.change("alice", {"k": "bad", "k2": "newer"})
        done = self.shell("revert", key)
        self.assertEqual((done.stdout, self.texts()), ("OK\n", {"k": "good", "k2": "newer"}))
        self.change("alice", {"k": None})
        result = json.loads(self.shell("revert", key, "--json").stdout)
        self.assertEqual((result["ok"], result["revision"]), (True, self.records()[b"k"]["revision"]))
        with self.unchanged():
            self.assertIn("the value is the same", self.shell("revert", key, str(good)).stderr)
            self.assertIn("use either", self.shell("revert", key, str(good), "--at=1", status=2).stderr)
        with self.before_transaction(1, lambda: self.change("bob", {"k": "bob"})):
            self.shell("revert", key, str(good - 1), status=4)
        self.assertEqual(self.texts()["k"], "bob")
        self.shell("revert", key, str(good - 1))
        self.assertEqual(self.texts(), {"k2": "newer"})

    def test_changed_expiry(self):
        lease = int(self.shell("lease", "create", "1h").stdout)
        self.change("root", {"leased": "v"}, lease=lease)
        at = self.change("root", {"limited": "v", "expired": "v"})
        self.change("alice", {"leased": "wrong"})
        self.change("alice", {"limited": "v"}, ttl="1h")
        self.change("alice", {"expired": "v"}, ttl="1s")
        self.shell("lease", "delete", str(lease))
        self.revert("limited", at, "--author=token:alice")
        self.assertNotIn("lease", self.records()[b"limited"])
        wait_for("the key has expired", lambda: b"expired" not in self.records())
        with self.unchanged():
            for key, status in ("limited", 0), ("leased", 4), ("expired", 4):
                self.revert(key, at, "--glob", status=status)

    def test_interruption_and_race(self):
        keys = {f"{folder}/{i:04}": "old" for folder in "za" for i in range(1100)}
        at = self.lose(keys)
        with self.before_transaction(1, lambda: self.process.kill()):
            done = self.revert("z/ a/", at, "--deleted", status=-9)
        self.assertRegex(done.stderr, f"3 transactions.* --at {at}\n")
        self.assertEqual(list(self.texts()), list(keys)[:1024])
        with self.before_transaction(1, lambda: self.change("bob", {"z/1099": "bob", "a/1099": "bob"})):
            done = self.revert("z/ a/", at, "--deleted", status=4)
        self.assertEqual(self.outcomes(done, "skip"), [f"{each}/1099\tchanged while this command ran" for each in "za"])
        self.assertIn("written          1174\ndeleted          0\nskipped          2\n", done.stdout)
        self.assertEqual(self.texts(), keys | {"z/1099": "bob", "a/1099": "bob"})

    def test_mistakes_change_nothing(self):
        at = self.lose({f"a/{i}": "v" for i in range(1024)} | {"b/1": "v"})
        later = self.change("bob", {"c": "v"})
        with self.unchanged():
            for patterns, moment, options, status, text in (
                    ("a/ b", at, "--deleted", 3, 'b" matches no key'), ("a/", later, "--deleted", 3, "matches no key"),
                    ("a/", 1, "--deleted", 3, "existed at revision 1 "), ("a/", at, "--author=alice", 3, "by alice"),
                    ("a/", at, "--author=", 3, "matches no key"), ("a/ b/", at, "--prefix", 2, "several patterns"),
                    ("a/", at, "", 3, "for many keys"), ("a/", later + 1000, "--prefix", 5, "in the future"),
                    ("a/", at, "--delete", 2, "--deleted?"), ("a/", at, "--glob --limit=1", 2, "--limit")):
                self.assertIn(text, self.revert(patterns, moment, *options.split(), status=status).stderr)
            self.shell("revert", self.prefix, "--deleted", status=2)
            self.token = self.node.shell("token", "create", "a", "--read", self.prefix, "--write", self.prefix + "a/")
            self.assertIn("b/1: the token may not", self.revert("a/ b/", at, "--deleted", status=1).stderr)

    def test_a_broken_stream_continues_on_another_server(self):
        at = self.lose(dict.fromkeys("abc", "v"))
        changes = self.log("", "--prefix")
        for end in b'/b"', b"}\n", b"}\n\n":  # within a line, within an event, and within a transaction
            proxy = self.first_server_edits_watches(lambda body, end=end: b"".join(body.partition(end)[:2]))
            with self.subTest(end), proxy:
                self.assertEqual(self.log("", "--prefix"), changes)
                self.assertEqual(self.outcomes(self.revert("*", at, "--deleted", "--dry-run"), "put"), list("abc"))

    @contextlib.contextmanager
    def first_server_edits_watches(self, edit):
        address, token, watches = self.node.http, self.token, []

        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                headers = {name: value for name, value in self.headers.items() if name == "Last-Event-ID"}
                status, body = exchange(address, "GET", self.path, None, bearer(token) | headers)[::2]
                length = len(body)
                if self.path.startswith("/watch"):
                    watches.append(self.path)
                    body = edit(body)
                self.send_response_only(status)
                self.send_header("Content-Length", length)
                self.end_headers()
                with contextlib.suppress(ConnectionError):  # the shell has read enough
                    self.wfile.write(body)

        with http.server.HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
            threading.Thread(target=proxy.serve_forever, args=[0.01]).start()
            self.server = f"127.0.0.1:{proxy.server_port},{address}"
            try:
                yield watches
            finally:
                proxy.shutdown()
        self.assertTrue(watches)

    def test_log_reads_only_the_end_of_a_mass_change(self):
        def spoil_the_rest(body):
            events = body.split(b"data: {", 2500)
            return b"data: {".join(events[:-1]) + b"data: !" + events[-1] if len(events) > 2500 else body

        names = [f"{i:05}" for i in range(12_000)]
        self.change("alice", dict.fromkeys(names, "v"))
        for kind in "put", "delete":
            if kind == "delete":
                self.shell("delete", self.prefix, "--prefix", "--yes")
            self.shell(stdin="put elsewhere 1\n" * 70)
            with self.subTest(kind), self.first_server_edits_watches(spoil_the_rest) as watches:
                found = [(line.split()[0], line[-5:]) for line in self.log("", "--prefix")]
                self.assertEqual(found, [(kind, name) for name in names[:-41:-1]])
                self.assertLess(len(watches), 25)
            self.server = self.node.http
        self.assertEqual([line[-5:] for line in self.log("03*", "--glob", "--limit=1500")],
                         (2 * names[3999:2999:-1])[:1500])

    def test_the_longest_log(self):
        self.change("alice", {f"{i:05}": "v" for i in range(10_001)})
        for option in "--since=1", "--limit=10001":
            done = self.shell("log", self.prefix, "--prefix", option, status=1)
            self.assertEqual((done.stdout, "more than 10000 changes" in done.stderr), ("", True))
        done = self.shell("log", self.prefix, "--prefix", "--limit=10000")
        self.assertEqual([int(line[-5:]) for line in done.stdout.splitlines()], list(range(10_000, 0, -1)))


class Restored(Case):
    def test_the_history_of_the_backup_is_reached(self):
        first, last = self.change("alice", {"a": "1"}), self.change("alice", {"a": "2"})
        self.shell("backup", self.folder / "backup")
        self.node.stop()
        shutil.rmtree(self.node.data)
        subprocess.run([f"{self.node.build}/conure-launch", "restore", self.folder / "backup", "--node-id=n0",
                        "--data-dir", self.node.data], check=True, capture_output=True)
        self.node.start()
        self.change("bob", {"a": None})
        changes = ["delete token:bob a", "put token:alice a", "put token:alice a"]
        self.assertEqual(self.log("", "--prefix"), changes)
        self.assertEqual(self.log("", "--prefix", f"--since={first}"), changes[:2])
        for at, option, value in (last, "--deleted", "2"), (first, "--glob", "1"), (last, "--prefix", "2"):
            self.revert("a", at, option)
            self.assertEqual(self.texts(), {"a": value})


class Moments(Case):
    flags = ("--history=1MiB",)

    def test_log(self):
        first = self.change("alice", {"a/1": "secret"})
        self.change("bob", {"b/1": "v"})
        self.change("bob", {"a/1": None})
        changes = ["delete token:bob a/1", "put token:bob b/1", "put token:alice a/1"]
        self.shell(stdin="put elsewhere 1\n" * 100)  # beyond the revisions that are read first
        self.assertEqual(self.log("", "--prefix"), changes)
        self.assertEqual(self.log("", "--prefix", "--since=1d"), changes)
        self.assertEqual(self.log("", "--prefix", f"--since={first}"), changes[:2])
        self.assertEqual(self.log("", "--prefix", "--limit=2"), changes[:2])
        self.assertEqual(self.log("*/1", "--author=token:alice"), changes[2:])
        version = json.loads(self.shell("log", self.prefix + "a/1", "--json", "--limit=1").stdout)
        self.assertEqual(json.loads(self.shell("log", self.prefix, "--deleted", "--json").stdout), version)
        self.assertIn(f"after revision {first}",
                      self.shell("log", "nothing/", "--prefix", f"--since={first}", status=3).stderr)

    def test_trimmed_history(self):
        at = self.lose({"lost": "v"})
        wait_for("the history is trimmed", lambda: self.change("bob", {"large": "x" * 200_000}) and
                 self.get("/status")[0]["oldest_revision"] > at + 1)
        self.assertIn("does not go back", self.revert("*", at, "--deleted", status=1).stderr)
        self.change("bob", {f"n/{i}": "v" for i in range(41)})
        self.assertIn("use --limit", self.shell("log", self.prefix + "n/", "--prefix", "--since=1h", status=1).stderr)
        self.assertEqual(len(self.log("n/", "--prefix", "--limit=100")), 41)
        self.assertIn("older changes than these 40", self.shell("log", self.prefix + "n/", "--prefix").stderr)
        wait_for("the list of changes is trimmed, too", lambda: self.change("bob", {"large": "x" * 200_000}) and
                 "delete token:alice lost" not in self.log("", "--prefix", "--limit=10000"))
        self.assertIn("use --limit", self.shell("log", self.prefix, "--prefix", f"--since={at}", status=1).stderr)

    def test_age(self):
        key = self.prefix + "k"
        self.change("alice", {"k": "v"})
        self.assertIn("does not go back", self.shell("get", key, "--at=1h", status=1).stderr)
        wait_for("it is a second old", lambda: request(self.node.http, f"GET /kv/{key}?at=1s", self.token)[0] == 200)
        self.assertEqual(self.shell("get", key, "--at=1s").stdout, "v")
        time = (datetime.datetime.now(datetime.UTC) - datetime.timedelta(seconds=0.5)).isoformat()
        self.change("alice", {"k": "new"})
        command = f"{self.node.build}/conure-repl", "--server", self.server, "watch", key, "--at", time
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env={"CONURE_TOKEN": self.token}) as watch:
            line = watch.stdout.readline()
            watch.terminate()
        self.assertEqual(line, f"put\t{key}\tnew\n")
        self.revert("k", time, "--author=token:alice")
        self.assertEqual(self.texts(), {"k": "v"})


if __name__ == "__main__":
    run_tests()
