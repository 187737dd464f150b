#!/usr/bin/python3
"""The shell with a real node: conditions, lease list, and Tab, help and status on a terminal. Usage: BUILD [TEST]"""
import contextlib
import json
import math
import os
import pty
import re
import select
import socket
import subprocess
import sys
import termios
import unittest
from concurrent.futures import ThreadPoolExecutor

from support.lib.cluster import Cluster
from support.lib.node import STABLE_LEADER, Node
from support.lib.relay import Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
PROMPT = "conure> "


class LosesFirstResponse(Relay):
    def read(self, source, sink, number, is_response):
        if not is_response or self.received:
            return super().read(source, sink, number, is_response)
        self.received = source.recv(65536)
        return sink.shutdown(socket.SHUT_RDWR)


class Shell(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Node(BUILD, *STABLE_LEADER))
        self.command = [f"{BUILD}/conure-repl", f"--server={self.node.url}", f"--timeout={PATIENCE_S}s"]
        self.environment = os.environ | {"HOME": str(self.node.folder), "XDG_STATE_HOME": str(self.node.folder),
                                         "TERM": "vt100", "LC_ALL": "C.UTF-8"}

    def shell(self, line, code=0, stdin="", error=None):
        done = subprocess.run(self.command + line.split(), input=stdin, capture_output=True, text=True,
                              env=self.environment)
        self.assertEqual(done.returncode, code, done)
        if error:
            self.assertRegex(done.stderr, error)
        return done.stdout

    @contextlib.contextmanager
    def terminal(self, line, columns, rows=24):
        ours, theirs = pty.openpty()
        termios.tcsetwinsize(ours, (rows, columns))
        with subprocess.Popen(self.command + line.split(), stdin=theirs, stdout=theirs, stderr=theirs,
                              env=self.environment) as process:
            os.close(theirs)
            try:
                yield ours
            finally:
                process.kill()
                os.close(ours)

    def read(self, terminal, until=None):
        """Reads up to a pattern, or until the shell exits."""
        text = b""
        with contextlib.suppress(OSError):
            while not (until and re.search(until.encode(), text)):
                self.assertTrue(select.select([terminal], [], [], PATIENCE_S)[0], text)
                text += os.read(terminal, 65536)
        return text.decode().replace("\r\n", "\n")

    def shown(self, line, columns=80):
        with self.terminal(line, columns) as terminal:
            return self.read(terminal)

    def screen(self, line, columns=80, rows=24):
        """What a line prints at the prompt. It must fit between the line and the next prompt."""
        with self.terminal("", columns, rows) as terminal:
            self.read(terminal, PROMPT)
            wait_for("the line editor", lambda: not termios.tcgetattr(terminal)[3] & termios.ICANON)
            os.write(terminal, f"{line}\n".encode())
            lines = self.read(terminal, f"\n{PROMPT}").splitlines()
        self.assertLessEqual(sum(max(1, math.ceil(len(each) / columns)) for each in lines), rows, lines)
        return "\n".join(lines[1:-1])

    def tab(self, line, columns=80, rows=24):
        """What Tab lists. It only rings the bell if the node is slow."""
        with self.terminal("", columns, rows) as terminal:
            self.read(terminal, PROMPT)
            wait_for("the line editor", lambda: not termios.tcgetattr(terminal)[3] & termios.ICANON)
            os.write(terminal, line.encode())
            for _ in range(60):
                os.write(terminal, b"\t")
                text = self.read(terminal, f"\a|{PROMPT}{line}")
                if PROMPT + line in text:
                    return text[text.index("\n") + 1:text.rindex("\n")]
            self.fail(f"Tab lists nothing after '{line}'")

    def test_conditions(self):
        self.shell("put a 1 --if-exists", 4)
        self.shell("delete a --if-exists", 4)
        first = json.loads(self.shell("put a 1 --if-absent --json"))["revision"]
        self.shell(f"put a -x --if-revision {first}", stdin="2")
        for line in "put a 3 --if-absent", f"put a 3 --if-revision={first}", f"del a --if-revision {first}":
            self.assertEqual(self.shell(line, 4), "")
        for line in ("put a 3 --if-absent --if-exists", "put a 3 --if-revision 0", "put a 3 --if-revision=",
                     "delete a --prefix --if-exists", "delete a --prefix --if-revision 1", "delete a --if-absent"):
            self.shell(line, 2)
        self.assertEqual(self.node.get("a"), "2")
        self.shell("put a 4 --if-exists")
        self.shell(f"delete a --if-revision {json.loads(self.shell('get a --json'))['revision']}")
        self.assertIsNone(self.node.get("a"))

    def test_a_failed_condition_says_why(self):
        old, new = self.node.put("a", "1"), self.node.put("a", "2")
        self.shell("put a 3 --if-absent", 4, error="the key already exists")
        for line in "put a 3", "delete a":
            self.shell(f"{line} --if-revision {old}", 4, error=f"the key has revision {new}, not {old}$")
        for line in "put b 3 --if-exists", f"put b 3 --if-revision {old}", f"delete b --if-revision {old}":
            self.shell(line, 4, error="the key does not exist")

    def test_hints_for_words_of_other_tools(self):
        for line, hint in (("restore", "revert.*conure-launch restore"), ("recover", "revert.*conure-launch recover"),
                           ("undo", "revert"), ("undelete a", "revert.*--deleted"), ("rollback", "revert"),
                           ("snapshot save a", "backup FILE"), ("doctor", "conure-launch doctor"),
                           ("endpoint health", "status.*wait"), ("health", "status.*wait"),
                           ("get a --rev=12", "mean --at"), ("get a --revision 12", "mean --at"),
                           ("scan --limt=1000", "mean --limit"), ("put a 1 --if-revision 0", "--if-absent")):
            self.assertEqual(self.shell(line, 2, error=hint), "")

    def test_hints_after_a_deletion(self):
        before = self.node.put("a/b", "1")
        deletion = json.loads(self.shell("delete a/ --prefix --json"))["revision"]
        for line, hint in (("revert a/", "--deleted --at"), ("log a/", "--glob"), ("revert b", "the history$"),
                           ("log a --deleted", "ends with /"), (f"revert a --deleted --at {before}", "ends with /"),
                           ("log a/ --deleted --author alice", r"\d; an author .* token:ID"),
                           (f"revert a/ --author alice --at {before}", "token:ID.*NAME$"),
                           ("log a/ --author token:alice", r"\d$"), ("log a* --author admin", r"\d$"),
                           (f"revert a/ --deleted --at {deletion}", "before the first deletion")):
            self.assertEqual(self.shell(line, 3, error=hint), "")
        self.shell(f"revert a/ --deleted --at {before}")
        self.assertEqual(self.node.get("a/b"), "1")

    def test_conditions_with_expiry(self):
        lease = self.node.grant()
        self.node.put("old", "1")
        for key, option, ttl in ("a", "--ttl 1h", 3600), ("b", f"--lease {lease}", 5000):
            self.shell(f"put old 2 --if-absent {option}", 4)
            self.shell(f"put {key} 2 --if-absent {option}")
            self.assertEqual(self.node.lease_of(key)["ttl_s"], ttl)
        self.assertIsNone(self.node.lease_of("old"))

    def test_conditions_in_scripts(self):
        script = "put a 1 --if-absent\nput a 2 --if-absent\nget a\nput a '--if-exists'\nput b -- --if-revision\nscan\n"
        self.assertEqual(self.shell("", 4, script), "OK\n1\nOK\nOK\na\t--if-exists\nb\t--if-revision\n")
        for option in "--if-exists", "--if-revision 1":
            self.assertEqual(self.shell(option, 2, "move a c\ndelete a --prefix\nscan --keys\n"), "a\nb\n")

    def test_a_retry_does_not_conflict_with_its_first_attempt(self):
        revision = self.node.put("b", "1")
        for line in "put a 1 --if-absent", f"put b 2 --if-revision {revision}", "delete b --if-exists":
            with LosesFirstResponse(self.node.url) as relay:
                self.assertEqual(self.shell(f"{line} --server {relay.url}"), "OK\n")
                self.assertGreater(relay.connections, 1)
        self.assertEqual(self.shell("scan"), "a\t1\n")

    def test_lease_list(self):
        self.assertEqual(self.shell("lease list"), "LEASE  TTL  SECONDS LEFT  KEYS\n")
        ids = [self.node.grant(), *range(2**62 + 1, 2**62 + 1003)]  # two pages, and too large for a double
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda number: self.node.v3("lease/grant", ID=str(number), TTL=5000), ids[1:]))
        self.shell(f"put a 1 --lease {ids[0]}")
        self.assertEqual([int(line.split()[0]) for line in self.shell("lease list").splitlines()[1:]], ids)
        self.assertEqual([json.loads(line)["id"] for line in self.shell("lease list --json").splitlines()], ids)
        self.assertRegex(self.shell("lease list --limit 1"), rf"KEYS\n{ids[0]} +5000s +\d+ +1\n$")
        for line in "lease", "lease list 1", "lease delete", "lease create":
            self.shell(line, 2)

    def test_status(self):
        def names(text):
            return [line.partition(" ")[0] for line in text.splitlines()]

        def sample():
            """A node that has just started may gain or lose a field between two requests."""
            before = list(json.loads(self.shown("status --json")))
            found = before, names(self.shell("status")), names(self.shown("status"))
            return "conditions" not in before and list(self.node.status()) == before and found

        last = "node_id state leader_id leader_url members version keys file_bytes applied_index undo_reach".split()
        fields, piped, shown = wait_for("the same fields twice", sample)
        self.assertEqual(piped, fields)
        self.assertEqual(shown, [*(name for name in fields if name not in last), "", *last])
        subprocess.run([f"{BUILD}/conure-launch", "stop", "storaged", f"--data-dir={self.node.data}"], check=True)
        wait_for("the problem in the summary", lambda: "conditions" in names(self.shown("status").split("\n\n")[1]))

    def test_summary_of_a_lost_quorum_fits(self):
        with Cluster(BUILD) as cluster:
            cluster.kill(1)
            cluster.kill(2)
            pattern = r"\n\n(unavailable_reason .{62,}\nconditions .*no_leader(?s:.*))"
            found = wait_for("the lost quorum",
                             lambda: re.search(pattern, self.shown(f"status --server {cluster.nodes[0].url}")))
        self.assertLess(sum(math.ceil(len(line) / 80) for line in found[1].splitlines()), 24)

    def test_help_fits(self):
        text, everything = self.screen("help"), self.shell("help")
        self.assertRegex(text, r"(?s)put +KEY VALUE.*get +KEY.*help commands")
        self.assertLessEqual(set(re.findall(r"(?m)^  (\S+)", everything)), set(re.findall(r"[\w-]+", text)))
        self.assertEqual(self.shown("help commands").split(), everything.split())

    def test_too_many_words_mention_quotes(self):
        for line in ("put note hello world", "set note hello world", "put my note -x", "get my note", "delete my note",
                     "copy my note b", "scan my note", "import my file", "revert my old note", "put a" + " b" * 70):
            self.shell(line, 2, error="in quotes")
            self.shell("", 2, line, error="in quotes")
            self.assertIn("in quotes", self.screen(line))
        for line in "put", "put note", "copy a", "status now":
            self.shell(line, 2, error=r"^(?!.*quotes)")
        self.assertEqual(self.shell("scan"), "")

    def test_help_wraps_between_words(self):
        for line in "--help", "help commands", "help options", "help variables", "help pull", "revert --help":
            for columns in 1, 30, 60, 80, 200:
                text = self.shown(line, columns)
                self.assertEqual(text.split(), self.shell(line).split())
                self.assertEqual([row for row in text.splitlines() if len(row) > columns and " " in row], [])
        self.assertGreater(max(map(len, self.shown("help commands", 200).splitlines())), 100)

    def test_tab_lists_names(self):
        self.assertEqual(self.tab("lock").split(), ["lock", "locks"])
        self.assertEqual(self.tab("lease ").split(), ["create", "list", "renew", "show", "delete"])
        self.assertEqual(self.tab("delete a --if-").split(), ["--if-exists", "--if-revision"])

    def test_tab_lists_keys(self):
        keys = [*(f"m/{number:04}" for number in range(5000)), "c/\0\n", "c/\x1b[2J", "c/a b", "c/\u202e",
                "w/" + "語" * 60, "w/" + "x" * 200]
        self.shell("import", stdin="".join(json.dumps({"key": key, "value": ""}) + "\n" for key in keys))
        self.assertEqual(self.tab("get ").split(), ["c/", "m/", "w/"])
        self.assertEqual(self.tab("get m/").split(), [*keys[:100], "(and", "more)"])
        self.assertEqual(self.tab("get m/", 15, 8).splitlines(), [*keys[:5], "(and more)"])
        self.assertEqual(re.split("  +", self.tab("get c/").strip()),
                         [r"c/\x00\x0a", r"c/\x1b[2J", r"c/a\ b", r"c/\xe2\x80\xae"])
        self.assertEqual(self.tab("get w/", 20).splitlines(), ["w/xxx..." + "x" * 12, "w/語..." + "語" * 6])


if __name__ == "__main__":
    run_tests()
