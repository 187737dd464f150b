#!/usr/bin/python3
"""What revert and delete --prefix say or ask before they write.

usage: CONURE_BIN=BUILD undo_warnings.py [CLASS[.TEST]]
"""
import os
import re
import shlex

from support.lib.node import output_of
from support.lib.testing import run_tests
from support.lib.timing import wait_for
from system.clients import undo
from system.clients.push_and_copy import QUESTION, notes

MIB = 1 << 20


class Notes(undo.Case):
    def test_moment(self):
        at = self.change("alice", {"k": "old"})
        self.change("alice", {"k": "new"})
        time = self.shell("log", self.prefix + "k").stdout.split("\t")[1]
        for options in [], ["--prefix"], ["--glob", "--json"], ["--author=token:alice"]:
            done = self.revert("k", at, "--dry-run", *options)
            self.assertRegex(done.stderr, rf'"{at}" means revision {at} of \d+: the state until {time}, \w+ ago\n')
            self.assertNotIn("warning", done.stderr)
            self.assertNotIn("means", done.stdout)
        self.assertEqual(notes(self.shell("revert", self.prefix + "k")), [])

    def test_time_from_the_log(self):
        def write(value):
            return self.change("alice", {"k": value}), self.shell("log", self.prefix + "k").stdout.split("\t")[1]

        def logged_time_is_earlier():
            """Rarely, a change is dated with a full second."""
            nonlocal good, time
            good, time = write("good")
            return time > first and self.get(f"/kv?prefix={self.prefix}&at={time}")[0]["revision"] < good
        good, time, first = 0, "", write("outdated")[1]
        wait_for("a later second", logged_time_is_earlier)
        wait_for("another one", lambda: self.change("bob", {"clock": ""}) and
                 self.shell("log", self.prefix + "clock").stdout.split("\t")[1] > time)
        write("bad")
        for options in [], ["--prefix"], ["--glob"]:
            self.assertRegex(self.revert("k", time, "--dry-run", *options).stderr,
                             rf"the state at {time},.*\n.*warning: that is before the changes.* --at {good}\n")
            self.assertNotIn("warning", self.revert("k", time.replace("Z", ".999Z"), "--dry-run", *options).stderr)

    def test_older_values_and_their_commands(self):
        rotated = ["password", "it's $x *\\", "a\n'\\\0", "folder/", "'" * 900]
        at = self.change("alice", dict.fromkeys([*rotated, "same"], "first"))
        self.lose(dict.fromkeys(rotated, "last") | {"same": "first"})
        commands = re.findall("older value than its last.* run: (.*)", self.revert("*", at, "--deleted").stderr)
        self.assertEqual((len(commands), set(self.texts().values())), (len(rotated), {"first"}))
        for command in commands:
            self.shell(*shlex.split(command)[1:])
        self.assertEqual(self.texts(), dict.fromkeys(rotated, "last") | {"same": "first"})

    def test_deleters(self):
        at = self.change("root", dict.fromkeys("abc", "v"))
        first, last = self.change("alice", {"c": None}), self.change("alice", {"a": None})
        self.assertIn(f"revert: token:alice has deleted 2 of these keys, at revision {first} to {last}\n",
                      self.revert("*", at, "--deleted", "--dry-run").stderr)
        self.change("bob", {"b": None})
        found = re.findall(r"warning: (\S+) has deleted (\d).* with (.*)",
                           self.revert("*", at, "--deleted", "--dry-run").stderr)
        self.assertEqual([each[:2] for each in found], [("token:alice", "2"), ("token:bob", "1")])
        self.revert("*", at, "--deleted", *shlex.split(found[0][2]))
        self.assertEqual(list(self.texts()), ["a", "c"])

    def test_only_what_a_compaction_leaves_counts(self):
        for i in range(65):
            self.change("alice", {str(i): "x" * MIB})
        self.assertRegex(self.shell("delete", self.prefix, "--prefix", status=1).stderr,
                         "probably cannot.* keeps 64.0 MiB")


class SmallHistory(undo.Case):
    flags = ("--history=1MiB",)

    def fill(self, count=3, size=MIB - 1):
        """Returns the revision before."""
        return self.change("alice", {f"{i:05}": os.urandom(size).hex()[:size] for i in range(count)}) - 1

    def test_question(self):
        at = self.fill()
        delete = f"delete {self.prefix} --prefix"
        with self.unchanged():
            for command, answer in ((delete, "n\n"), (f"revert {self.prefix} --glob --at {at}", "\n"),
                                    (f"revert {self.prefix} --prefix --at {at}", "\x04"),
                                    (f"revert {self.prefix}00000 --json", "yes, but not now\n")):
                status, output = self.on_terminal(f"set -m; conure-repl {command} || exit", (QUESTION, answer))
                self.assertEqual(status, 1)
                self.assertRegex(output, "(?s)this probably cannot be undone.* keeps 1.0 MiB.*\nGo on.*cancelled")
            output = self.on_terminal("conure-repl", ("> ", delete + "\n"), (QUESTION, "n\n"), ("> ", "exit\n"))[1]
            self.assertIn("first\r\n" + QUESTION, output)
            self.assertIn("cannot be undone",
                          self.on_terminal(f"conure-repl revert {self.prefix} --glob --at {at} --dry-run")[1])
        self.assertEqual(self.on_terminal(f"conure-repl {delete}", (QUESTION, "y\n"))[0], 0)
        self.assertEqual(self.records(), {})

    def test_nothing_but_a_yes_is_consent(self):
        self.fill()
        delete = f"delete {self.prefix} --prefix"
        with self.unchanged():
            for line in ("conure-repl {} </dev/null", "x=$(conure-repl {} 2>&1); s=$?; echo $x; exit $s",
                         "echo {} | conure-repl", "set -m; conure-repl {} & wait $!"):
                status, output = self.on_terminal(line.format(delete))
                self.assertEqual((status, "cannot be undone" in output, "add --yes" in output), (1, True, True), line)
            for typed in "y", "the next command":
                output = self.on_terminal(f'conure-repl {delete}; echo "$?<$(head -1)>"', ahead=typed + "\n")[1]
                self.assertIn(f"1<{typed}>", output)
            self.assertEqual(self.on_terminal(f"exec conure-repl {delete}", (QUESTION, "\x03"))[0], -2)
            self.on_terminal("conure-repl", ("> ", delete + "\n"), (QUESTION, "\x03"), ("cancelled", "exit\n"))
            for answer in "n", "n" * 3000:
                output = self.on_terminal(f'conure-repl {delete}; echo "$?<$(head -1)>"',
                                          (QUESTION, answer + "\nnext\n"))[1]
                self.assertIn("1<next>", output)
        self.assertEqual((self.on_terminal(f"conure-repl {delete} --yes </dev/null")[0], self.records()), (0, {}))

    def test_dry_run_of_a_deletion(self):
        self.fill(2500, 500)
        with self.unchanged():
            done = self.shell("delete", self.prefix, "--prefix", "--dry-run")
        self.assertEqual(done.stdout, "".join(f"delete\t{self.prefix}{i:05}\n" for i in range(2500)))
        self.assertRegex(done.stderr, "cannot be undone.*\n.*dry run: 2500 changes")

    def test_node_without_storaged(self):
        launch = f"{self.node.build}/conure-launch", f"--data-dir={self.node.data}"
        self.addCleanup(self.node.wait_until, "ready", self.node.is_ready)
        self.addCleanup(output_of, launch[0], "start", "storaged", launch[1])
        output_of(launch[0], "stop", "storaged", launch[1])
        status, output = self.on_terminal(f"conure-repl {launch[1]} delete {self.prefix} --prefix")
        self.assertEqual((status, "nothing was changed" in output), (5, True), output)

    def test_both_sides_of_the_limit(self):
        """The largest change without a warning can be undone, even if its values waste half of their pages."""
        for size, longer in (0, 0), (2000, 0), (4097, 0), (41_000, 0), (1030, 970):
            self.prefix += "k" * longer
            length = len(self.prefix) + 5 + size
            count = int(0.9 * MIB / (length + min(1.5 * length, 4096) + 32))
            for command in "delete {} --prefix", "revert {} --prefix --at {}":
                words = command.format(self.prefix, self.change("alice", {"00000": None})).split()
                self.fill(count + 1, size)
                self.assertIn("possibly cannot", self.shell(*words, status=1).stderr)
                self.shell(*words, "--yes")
                words = command.format(self.prefix, self.change("alice", {"00000": None})).split()
                at = self.fill(count, size) + 1
                before = self.shell("scan", self.prefix).stdout
                self.assertNotIn("warning", self.shell(*words).stderr)
                wait_for("the history is trimmed", lambda: self.get("/status")[0]["history_bytes"] <= MIB)
                self.revert("*", at, "--deleted")
                self.assertEqual(self.shell("scan", self.prefix).stdout, before)
                self.shell("delete", self.prefix, "--prefix")

    def test_empty_prefix_is_refused_without_a_warning(self):
        self.fill()
        with self.unchanged():
            status, output = self.on_terminal("conure-repl delete '' --prefix")
        self.assertEqual((status != 0, output.count("\n"), "empty" in output), (True, 1, True), output)

    def test_rights(self):
        self.fill()
        self.token = self.node.shell("token", "create", "other", "--write", "other/")
        self.assertEqual(self.shell("delete", self.prefix, "--prefix", status=1).stderr.count("\n"), 1)
        self.token = self.node.shell("token", "create", "own", "--read", self.prefix, "--write", self.prefix)
        self.assertIn("cannot be undone", self.shell("delete", self.prefix, "--prefix", status=1).stderr)


if __name__ == "__main__":
    run_tests()
