#!/usr/bin/python3
"""push, copy and move of the shell, against a node.

usage: CONURE_BIN=BUILD push_and_copy.py [CLASS[.TEST]]
"""
import base64
import contextlib
import http.client
import http.server
import itertools
import json
import os
import pathlib
import pty
import select
import socket
import subprocess
import sys
import tempfile
import termios
import threading
import time
import unittest
from subprocess import PIPE

from support.lib.http_client import request
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

MIB = 1 << 20
QUESTION = "Go on? [y/N] "
ODD_FILES = {b"empty": b"", b"binary": bytes(range(256)), b"a b/ c\t\n": b"no newline", b"\xff\xfe": b"\r\n",
             b"-x": b"\xef\xbb\xbf", b"%41&?#+\\\"'": b"\0", "größe".encode(): b"x\n", b"..a/.../.hidden": b"1",
             b"n" * 255: b"long"}


def field(line, name):
    return line[name].encode() if name in line else base64.b64decode(line[name + "_base64"])


def notes(done):
    """The lines on the standard error, except the command that undoes the change."""
    return [line for line in done.stderr.splitlines() if " to undo " not in line]


class Case(unittest.TestCase):
    """The tests of a class share a node, and each has its own prefix."""
    flags, has_etcd = (), True

    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(os.environ["CONURE_BIN"], "--follower-mode=forward", *cls.flags,
                                              has_etcd=cls.has_etcd))

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "conf")
        self.folder.mkdir()
        self.prefix = self._testMethodName + "/"
        self.server, self.token, self.wrapper = self.node.http, "", []

    def shell(self, *words, status=0, stdin=""):
        command = [*self.wrapper, f"{self.node.build}/conure-repl", "--server", self.server, "--timeout", "120s"]
        self.process = subprocess.Popen([*command, *words], stdin=PIPE, stdout=PIPE, stderr=PIPE, encoding="utf-8",
                                        errors="replace", env={**os.environ, "CONURE_TOKEN": self.token})
        output = self.process.communicate(stdin)
        done = subprocess.CompletedProcess(words, self.process.returncode, *output)
        self.assertEqual(done.returncode, status, done.stderr[-2000:])
        return done

    def push(self, *words, status=0):
        return self.shell("push", self.folder, self.prefix, *words, status=status)

    def put(self, name, value, *words):
        self.shell("put", self.prefix + name, value, *words)

    def write(self, files):
        for name, content in files.items():
            path = self.folder / os.fsdecode(name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)

    def get(self, path):
        return [json.loads(line) for line in request(self.node.http, f"GET {path}", self.token)[1].splitlines()]

    def records(self):
        lines = self.get(f"/kv?prefix={self.prefix}&leases=true")
        self.assertFalse(lines[-1]["more"])
        return {field(line, "key")[len(self.prefix):]: line for line in lines[:-1]}

    def values(self):
        return {name: field(line, "value") for name, line in self.records().items()}

    def revisions(self):
        return {line["revision"] for line in self.records().values()}

    def outcomes(self, done, outcome):
        start = f"{outcome}\t{self.prefix}"
        return [line[len(start):] for line in done.stdout.splitlines() if line.startswith(start)]

    @contextlib.contextmanager
    def unchanged(self):
        before = self.records()
        yield
        self.assertEqual(self.records(), before)

    def before_transaction(self, number, action):
        """Runs the action just before the node gets the transaction with this number."""
        seen = itertools.count(1)
        return self.before_each_request(lambda path: path == "/txn" and next(seen) == number and action())

    @contextlib.contextmanager
    def before_each_request(self, action):
        """Calls the action with each path. Yields the list of all responses so far."""
        address, responses = self.node.http, []

        class Proxy(http.server.BaseHTTPRequestHandler):
            def forward(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                action(self.path)
                with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
                    headers = {name: value for name, value in self.headers.items() if name != "Host"}
                    connection.request(self.command, self.path, body or None, headers)
                    response = connection.getresponse()
                    content = response.read()
                responses.append(content)
                self.send_response_only(response.status)
                self.send_header("Content-Length", len(content))
                if response.getheader("ETag"):
                    self.send_header("ETag", response.getheader("ETag"))
                with contextlib.suppress(ConnectionError):
                    self.end_headers()
                    self.wfile.write(content)
            do_GET = do_PUT = do_POST = forward

        with http.server.HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
            thread = threading.Thread(target=proxy.serve_forever, args=[0.01])
            thread.start()
            self.server = f"127.0.0.1:{proxy.server_port}"
            try:
                yield responses
            finally:
                self.server = address
                proxy.shutdown()
                thread.join()

    def on_terminal(self, line, *steps, ahead=""):
        """`ahead` is waiting when the line starts, in a session of its own as under sshd. Each step's text is typed
        after its prompt. Returns the exit code and the output."""
        terminal, inside = pty.openpty()
        settings = termios.tcgetattr(inside)
        os.write(terminal, ahead.encode())
        child = subprocess.Popen(["setsid", "--ctty", "sh", "-c", line], stdin=inside, stdout=inside, stderr=inside,
                                 env={"PATH": f"{self.node.build}:{os.defpath}", "HOME": self.folder,
                                      "CONURE_SERVER": self.server, "CONURE_TOKEN": self.token})
        os.close(inside)
        output, seen, steps = "", 0, list(steps)
        with open(terminal, "r+b", buffering=0) as file:
            with contextlib.suppress(OSError):
                while True:
                    self.assertTrue(select.select([file], [], [], PATIENCE_S)[0], f"{line} hangs: {output}")
                    output += file.read(65536).decode()
                    if steps and steps[0][0] in output[seen:]:
                        seen = len(output)
                        file.write(steps.pop(0)[1].encode())
                    self.assertNotIn(QUESTION, output[seen:])
            self.assertEqual(termios.tcgetattr(terminal), settings)
        self.assertEqual(steps, [], output)
        return child.wait(), output

    def other_client(self, name, value):
        command = [f"{self.node.build}/conure-repl", "--server", self.node.http, "--timeout", "120s"]
        return lambda: subprocess.run([*command, "put", self.prefix + name, value], capture_output=True, check=True)


def numbered(count, start=""):
    return {f"{start}{i:05}".encode(): b"%d" % i for i in range(count)}


class Push(Case):
    def test_writes_only_the_difference(self):
        self.write({"same": b"1", "conf/a": b"one\ntwo\n", "old": b"x"})
        self.shell("put", self.prefix[:-1] + "_neighbour", "stays")
        self.shell("push", f"{self.folder}/", self.prefix[:-1])
        first = self.records()
        self.assertEqual(len(self.revisions()), 1)
        (self.folder / "old").unlink()
        self.write({"conf/a": b"one\n2\n", "new": b""})
        with self.unchanged():
            dry = self.push("--delete", "--dry-run", "--diff")
        self.assertEqual([self.outcomes(dry, kind) for kind in ("create", "update", "delete")],
                         [["new"], ["conf/a"], ["old"]])
        self.assertIn(" one\n-two\n+2\n", dry.stdout)
        done = self.push()
        self.assertIn("the folder lacks: 1;", done.stderr)
        self.assertEqual(self.values(), {b"same": b"1", b"conf/a": b"one\n2\n", b"old": b"x", b"new": b""})
        self.assertIn(f"2 written, 0 deleted, 1 unchanged, at revision {max(self.revisions())}\n", done.stdout)
        lines = [json.loads(line) for line in self.push("--delete", "--json").stdout.splitlines()]
        self.assertEqual(lines[0], {"type": "delete", "key": self.prefix + "old"})
        self.assertEqual((lines[1]["written"], lines[1]["deleted"], lines[1]["unchanged"]), (0, 1, 3))
        self.assertEqual(set(self.records()), {b"same", b"conf/a", b"new"})
        self.assertEqual(self.records()[b"same"], first[b"same"])
        self.shell("get", self.prefix[:-1] + "_neighbour")

    def test_odd_files(self):
        self.write({**ODD_FILES, ".git/config": b"secret", "sub/.git": b"gitdir"})
        self.assertIn(".git: skipped", self.push().stderr)
        self.assertEqual(self.values(), ODD_FILES)
        self.assertIn(f"0 written, 0 deleted, {len(ODD_FILES)} unchanged", self.push("--delete").stdout)

    def test_what_ordinary_folders_contain(self):
        self.write({"a": b"1", "lost+found/#12": b"recovered", "sub/.snapshot/a": b"0", "a~": b"2"})
        (self.folder / ".#a").symlink_to("user@host.1")
        with socket.socket(socket.AF_UNIX) as listener, contextlib.chdir(self.folder):
            listener.bind("socket")
        self.assertEqual(self.push().stderr.count(": skipped"), 4)
        self.put("sub/.snapshot/b", "3")
        self.push("--delete")
        self.assertEqual(self.values(), {b"a": b"1", b"a~": b"2", b"sub/.snapshot/b": b"3"})

    def test_exclude(self):
        kept = {b"a": b"1", b"sub/top": b"1", b"sub/deep/x.key": b"1", b"other/sub/x.key": b"1"}
        self.write({**kept, **dict.fromkeys(["a~", "sub/.a.swp", "top", "first", "sub/x.key", "sub/tmp/a/b"], b"2")})
        os.mkfifo(self.folder / "pipe")
        (self.folder / "broken~").symlink_to("nothing")
        for name in "a~", "tmp/without_file", "extra":
            self.put(name, "stored")
        patterns = [f"--exclude={each}" for each in ("*~", "*.swp", "/top", "./first", "sub/*.key", "tmp/", "pipe")]
        self.assertIn("the folder lacks: 1;", self.push(*patterns).stderr)
        self.push(*patterns, "--delete")
        self.assertEqual(self.values(), {**kept, b"a~": b"stored", b"tmp/without_file": b"stored"})

    def test_odd_files_survive_a_pull(self):
        self.write(ODD_FILES)
        self.push()
        pulled = self.folder.parent / "pulled"
        self.shell("pull", self.prefix, pulled)
        self.assertEqual({os.fsencode(path.relative_to(pulled)): path.read_bytes()
                          for path in pulled.rglob("*") if path.is_file()}, ODD_FILES)

    def test_config_map(self):
        self.write({"..2026_01/a": b"1", "..2026_01/sub/b": b"2", "..2025_12/a": b"old"})
        for name, target in {"..data": "..2026_01", "a": "..data/a", "sub": "..data/sub"}.items():
            (self.folder / name).symlink_to(target)
        self.push()
        self.assertEqual(self.values(), {b"a": b"1", b"sub/b": b"2"})

    def test_refusals_name_every_file(self):
        self.write({"good": b"1", "closed": b"1", "shut/a": b"1"})
        self.push()
        self.write({"good": b"2", ".git/config": b"", "../conf2": b"secret", "/".join(["d" * 250] * 4): b""})
        for name, target in {"loop": ".", "self": "self", "broken": "nothing", "out": "../conf2",
                             "git": ".git/config"}.items():
            (self.folder / name).symlink_to(target)
        os.mkfifo(self.folder / "pipe")
        (self.folder / "huge").touch()
        os.truncate(self.folder / "huge", 16 * MIB + 1)
        for name in "closed", "shut":
            (self.folder / name).chmod(0)
            self.addCleanup((self.folder / name).chmod, 0o700)
        if os.geteuid() == 0:
            self.wrapper = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"]
        with self.unchanged():
            errors = self.push("--delete", status=1).stderr
        for text in ("/loop: the link forms a loop", "/self: Too many", "/broken: the link leads to nothing",
                     "/out: the link leads out", "/git: the link leads into .git", "/pipe: it is neither",
                     "/closed: Permission denied", "/shut: Permission denied", "/huge: the file is larger",
                     "ddd: the key is longer", "nothing was written"):
            self.assertIn(text, errors)

    def test_wrong_folder_deletes_nothing(self):
        self.put("a", "1")
        with self.unchanged():
            self.assertIn("the folder is empty", self.push("--delete", status=1).stderr)
            self.write({"other": b"2"})
            self.assertIn("would delete all", self.push("--delete", status=1).stderr)
            for name, reason in ("typo", "No such file"), ("other", "Not a directory"):
                self.assertIn(reason, self.shell("push", self.folder / name, self.prefix, "--delete", status=1).stderr)
            self.shell("push", self.folder, "", "--delete", status=2)
            self.shell("push", "", self.prefix, "--delete", status=2)
        self.push()
        self.push("--delete")
        self.assertEqual(self.values(), {b"other": b"2"})

    def test_file_becomes_folder(self):
        self.write({"a": b"1", "b/c": b"2", "same": b""})
        self.push()
        (self.folder / "a").rename(self.folder / "file")
        (self.folder / "b").rename(self.folder / "a")
        (self.folder / "file").rename(self.folder / "b")
        with self.unchanged():
            errors = self.push(status=1).stderr
        self.assertIn("/a: with this key", errors)
        self.assertIn("/b/c: with this key", errors)
        self.push("--delete")
        self.assertEqual(self.values(), {b"a/c": b"2", b"b": b"1", b"same": b""})

    def test_keys_that_expire_are_left_alone(self):
        self.put("a", "1", "--ttl", "1h")
        self.put("session", "1", "--ttl", "1h")
        self.write({"a": b"1"})
        with self.unchanged():
            self.assertIn("/session: not deleted", self.push("--delete").stderr)
            self.write({"a": b"2", "b": b"3"})
            self.assertIn("/a: the key has a TTL", self.push(status=1).stderr)

    def test_concurrent_edits_are_conflicts(self):
        self.write({"changed": b"1", "deleted": b"1", "other": b"1"})
        self.push()
        (self.folder / "deleted").unlink()
        self.write({"changed": b"2", "other": b"2", "created": b"2"})
        for name in "changed", "deleted", "created":
            expected = {**self.values(), name.encode(): b"theirs"}
            with self.before_transaction(1, self.other_client(name, "theirs")):
                done = self.push("--delete", status=4)
            self.assertEqual(self.outcomes(done, "conflict"), [name])
            self.assertEqual(len(self.outcomes(done, "skipped")), 3)
            self.assertEqual(self.values(), expected)

    def test_conflict_in_a_later_transaction(self):
        self.write(numbered(1026))
        with self.before_transaction(2, self.other_client("01025", "theirs")):
            done = self.push(status=4)
        self.assertIn("1024 of 1026 changes were applied", done.stderr)
        self.assertEqual(self.outcomes(done, "written"), [name.decode() for name in numbered(1024)])
        self.assertEqual((self.outcomes(done, "skipped"), self.outcomes(done, "conflict")), (["01024"], ["01025"]))
        self.assertEqual(self.values(), {**numbered(1024), b"01025": b"theirs"})

    def test_interruption_names_the_unknown_outcomes(self):
        def interrupt():
            wait_for("the exit", lambda: self.process.terminate() or self.process.returncode is not None)
        self.write(numbered(2049))
        with self.before_transaction(2, interrupt):
            done = self.push(status=5)
        self.assertEqual([len(self.outcomes(done, kind)) for kind in ("written", "unknown", "skipped")],
                         [1024, 1024, 1])
        self.push()
        self.assertEqual(self.values(), numbered(2049))

    def test_operations_of_a_transaction(self):
        self.write(numbered(1024))
        self.assertEqual(notes(self.push()), [])
        self.assertEqual(len(self.revisions()), 1)
        self.write({name: b"new" for name in numbered(1025)})
        self.assertIn("not atomic", self.push("--dry-run").stderr)
        done = self.push("--diff")
        self.assertIn("takes 2 transactions", done.stderr)
        self.assertEqual(done.stdout.count("\n+new\n"), 1025)
        self.assertEqual(len(self.revisions()), 2)


class Sizes(Case):
    flags = ("--value-bytes-max", "13MiB", "--key-bytes-max", "100")

    def test_unchanged(self):
        self.write(numbered(10000))
        self.push()
        newest, begun = max(self.revisions()), time.monotonic()
        done = self.push("--delete")
        print(f"10,000 unchanged files: {time.monotonic() - begun:.2f} s", file=sys.stderr)
        self.assertEqual(done.stdout, "0 written, 0 deleted, 10000 unchanged\n")
        self.assertEqual(max(self.revisions()), newest)
        self.assertEqual(self.values(), numbered(10000))

    def test_node_limits(self):
        self.node.expect_limits("request_size")
        longest = "k" * (100 - len(self.prefix))
        self.write({**numbered(1025), longest: b"", longest + "1": b"", longest + "22": b""})
        errors = self.push(status=1).stderr
        self.assertEqual([f"/{longest}{end}: " in errors for end in ("", "1", "22")], [False, True, True])
        for end in "1", "22":
            (self.folder / (longest + end)).unlink()
        self.write({"large": bytes(13 * MIB + 1)})
        self.assertIn("/large: ", self.push(status=1).stderr)
        self.assertEqual(self.values(), {})

    def test_transaction_bytes(self):
        files = {b"a": b"\1" * 2 * MIB, b"b": b"\1" * MIB}  # JSON needs six bytes for each
        self.write(files)
        self.assertIn("takes 2 transactions", self.push().stderr)
        self.assertTrue(self.values() == files)

    def test_value_alone(self):
        content = b"\1" * 3 * MIB
        self.write({"a": content})
        self.assertEqual(notes(self.push()), [])
        self.assertTrue(self.values() == {b"a": content})
        self.shell("put", self.prefix + "a", "-x", "--ttl", "1h", stdin=content.decode())
        self.assertIn("takes 2 transactions", self.shell("move", self.prefix + "a", self.prefix + "b").stderr)
        self.assertTrue(self.values() == {b"b": content})
        self.assertIn("lease", self.records()[b"b"])

    def test_memory(self):
        self.write({"0": b"x" * 16 * MIB})
        for i in range(1, 16):
            (self.folder / str(i)).symlink_to("0")
        self.assertIn("larger than 256 MiB", self.push(status=1).stderr)
        self.assertEqual(self.values(), {})


class Copy(Case):
    def run_on(self, command, source, target, *words, status=0):
        return self.shell(command, self.prefix + source, self.prefix + target, *words, status=status)

    def test_key(self):
        self.put("ab", "longer")
        self.put("cd", "longer")
        self.run_on("copy", "a", "c", status=3)
        self.run_on("move", "x", "y", "--prefix", status=3)
        self.put("a", "1")
        self.run_on("copy", "a", "c")
        self.put("a", "2")
        with self.unchanged():
            self.assertIn("/c: the key exists", self.run_on("move", "a", "c", status=4).stderr)
            self.run_on("move", "a", "c", "--overwrite", "--dry-run")
            self.run_on("move", "a", "a", "--overwrite", status=2)
            self.shell("move", self.prefix + "a", "", status=2)
        self.run_on("move", "a", "c", "--overwrite")
        self.run_on("move", "c", "c.old")
        self.assertEqual(self.values(), {b"ab": b"longer", b"cd": b"longer", b"c.old": b"2"})

    def test_prefix(self):
        self.write({b"a/" + name: content for name, content in ODD_FILES.items()})
        self.push()
        self.put("b/empty", "theirs")
        with self.unchanged():
            self.assertIn("/b/empty: the key exists", self.run_on("copy", "a/", "b/", "--prefix", status=4).stderr)
            for source, target in ("a/", "a/sub/"), ("a/", ""), ("a", "a2"):
                self.assertIn("overlap", self.run_on("move", source, target, "--prefix", status=2).stderr)
            self.assertIn("nnn: the key is longer", self.run_on("move", "a/", "_" * 800, "--prefix", status=1).stderr)
            for words in ("a/", "c", "--prefix"), ("a", "c/", "--prefix"), ("a/empty", "c/"):
                self.assertIn("slash", self.run_on("move", *words, status=2).stderr)
        self.run_on("copy", "a/", "b/", "--prefix", "--overwrite")
        self.run_on("move", "a/", "c/", "--prefix")
        self.assertEqual(self.values(), {top + name: ODD_FILES[name] for top in (b"b/", b"c/") for name in ODD_FILES})
        self.assertEqual(len(self.revisions()), 2)

    def test_expiry_is_kept(self):
        shared = json.loads(self.shell("lease", "create", "1h", "--json").stdout)["id"]
        self.put("a/own", "1", "--ttl", "2h")
        self.put("a/shared", "2", "--lease", str(shared))
        self.put("a/stays", "3")
        self.put("b/stays", "old", "--ttl", "1h")
        with self.unchanged():
            self.assertIn("/b/stays: the key has a TTL",
                          self.run_on("copy", "a/", "b/", "--prefix", "--overwrite", status=1).stderr)
        self.put("b/stays", "old")

        def lease_of(name):
            return self.get(f"/leases/{self.records()[name]['lease']}")[0]
        wait_for("aging", lambda: lease_of(b"a/own")["remaining_s"] < 7199)
        with self.before_transaction(0, None) as responses:
            self.run_on("copy", "a/", "b/", "--prefix", "--overwrite")
            self.run_on("move", "a/", "c/", "--prefix")
        left_s = max(json.loads(line).get("remaining_s", 0) for response in responses if b"remaining_s" in response
                     for line in response.splitlines())
        records = self.records()
        for top in b"b/", b"c/":
            self.assertTrue(3600 < lease_of(top + b"own")["ttl_s"] <= left_s)
            self.assertEqual(records[top + b"shared"]["lease"], shared)
            self.assertNotIn("lease", records[top + b"stays"])

    def test_operations_of_a_transaction(self):
        self.write(numbered(512, "a/"))
        self.push()
        self.assertEqual(notes(self.run_on("move", "a/", "b/", "--prefix")), [])
        self.assertEqual(len(self.revisions()), 1)
        self.put("b/00512", "512")
        self.assertIn("takes 2 transactions", self.run_on("move", "b/", "c/", "--prefix").stderr)
        self.assertEqual(self.values(), numbered(513, "c/"))

    def test_move_loses_no_concurrent_write(self):
        self.write(numbered(513, "a/"))
        self.push()
        with self.before_transaction(2, self.other_client("a/00512", "theirs")):
            done = self.run_on("move", "a/", "b/", "--prefix", status=4)
        self.assertEqual(self.outcomes(done, "conflict"), ["a/00512"])
        self.assertEqual(len(self.outcomes(done, "deleted")), 512)
        self.assertEqual(self.values(), {**numbered(512, "b/"), b"a/00512": b"theirs"})
        with self.before_transaction(1, self.other_client("b/00512", "target")):
            self.run_on("move", "a/", "b/", "--prefix", status=4)
        self.assertEqual(self.values(), {**numbered(512, "b/"), b"a/00512": b"theirs", b"b/00512": b"target"})


class Tokens(Case):
    def create_token(self, name, *rights):
        command = [f"{self.node.build}/conure-repl", "--data-dir", self.node.data, "--timeout", "120s", "--json"]
        self.token = json.loads(subprocess.check_output([*command, "token", "create", name, *rights]))["token"]
        wait_for("the token", lambda: "count" in self.get(f"/kv?prefix={self.prefix}&limit=1")[-1])

    def test_rights_for_a_prefix(self):
        a, b, c = (self.prefix + name for name in ("a/", "b/", "c/"))
        self.create_token("all", "--read", self.prefix, "--write", self.prefix)
        self.write({"a/1": b"1"})
        self.push()
        self.put("c/own", "2", "--ttl", "1h")
        self.shell("move", c + "own", c + "moved")
        self.assertIn("lease", self.records()[b"c/moved"])
        self.create_token("part", "--read", self.prefix, "--write", b)
        self.write({**numbered(1025, "b/"), "z": b""})
        with self.unchanged():
            self.push("--dry-run")
            self.assertIn(self.prefix + "z", self.push(status=1).stderr)
            self.assertIn(a + "1", self.shell("move", a, b, "--prefix", status=1).stderr)
            self.assertIn("/c/moved: the token may not", self.shell("copy", c, b, "--prefix", status=1).stderr)
            self.shell("copy", a, "elsewhere/", "--prefix", status=1)
        self.shell("copy", a, b, "--prefix")
        self.assertEqual(self.values(), {b"a/1": b"1", b"b/1": b"1", b"c/moved": b"2"})


if __name__ == "__main__":
    run_tests()
