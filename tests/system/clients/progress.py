#!/usr/bin/env python3
"""The progress line of long commands, on a real terminal. A preloaded clock makes the work seem long or short.

usage: progress.py BUILD [unittest arguments]
"""
import contextlib
import fcntl
import itertools
import json
import os
import pathlib
import pty
import re
import shutil
import struct
import subprocess
import sys
import termios
import unittest

from support.lib.node import Node, output_of
from support.lib.testing import run_tests
from system.damage import files

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
LAUNCH, STORAGED = BUILD / "conure-launch", BUILD / "conure-storaged"
KEYS = 3500
LONG, SHORT = 1000, 0  # ms between two readings of the clock


def environment(step_ms):
    return os.environ | {"LD_PRELOAD": f"{BUILD}/tests/support/harness/coarse_clock_preload.so",
                         "COARSE_STEP_MS": str(step_ms), "ASAN_OPTIONS": "verify_asan_link_order=0", "NO_COLOR": "1"}


def on_terminal(words, step_ms=LONG, columns=80, status=0, **streams):
    """All bytes that the terminal gets. It is the controlling one, as in a login."""
    reader, writer = pty.openpty()
    fcntl.ioctl(writer, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
    streams = {"stdin": subprocess.DEVNULL, "stdout": writer} | streams
    with subprocess.Popen(words, stderr=writer, env=environment(step_ms), start_new_session=True,
                          preexec_fn=lambda: fcntl.ioctl(2, termios.TIOCSCTTY, 0), **streams) as child:
        os.close(writer)
        output = b""
        with contextlib.suppress(OSError):  # EIO is the end
            while part := os.read(reader, 1 << 16):
                output += part
    os.close(reader)
    assert child.returncode == status, output[-2000:]
    return output.decode()


def screen(output):
    """What remains visible."""
    lines = []
    for line in output.split("\r\n"):
        visible = ""
        for part in line.split("\r"):
            visible = part + visible[len(part):]
        lines.append(visible.rstrip())
    return "\n".join(lines)


def without_progress(output):
    return re.sub(r"(\r[^\r\n]+)+\r(?!\n)", "", output)


class Progress(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(BUILD, has_etcd=True, http_processes=1, etcd_processes=1))
        cls.folder, cls.numbers = cls.node.folder, itertools.count()
        cls.repl = [BUILD / "conure-repl", f"--data-dir={cls.node.data}"]
        cls.lines, cls.backup = cls.folder / "keys.ndjson", cls.folder / "backup"
        cls.lines.write_text("".join(json.dumps({"key": f"a/{i:05}", "value": os.urandom(750).hex()}) + "\n"
                                     for i in range(KEYS)))
        cls.node.shell("import", cls.lines)
        cls.node.shell("backup", cls.backup)
        cls.stopped = cls.new_path()
        output_of(LAUNCH, "restore", cls.backup, f"--data-dir={cls.stopped}")
        cls.store = cls.stopped / "store/conure.db"

    @classmethod
    def new_path(cls):
        return cls.folder / f"new{next(cls.numbers)}"

    def check(self, words, phases, result, **options):
        """The phases appear, and each line is erased before any other output."""
        output = on_terminal(words, **options)
        for phase in phases:
            self.assertTrue(re.search(rf"\r{phase} *\r", output), f"{phase}: {output[-500:]!r}")
        self.assertEqual(screen(output), screen(without_progress(output)))
        self.assertTrue(re.fullmatch(result, screen(output)), screen(output)[-1000:])

    def test_shell(self):
        self.check([*self.repl, "backup", self.new_path()],
                   [r"\d+ of \d+ keys, [\d.]+ MB", r"\d+ of \d+ keys read from the backup"], r"/.* keys as of .*\n")
        self.check([*self.repl, "import", self.lines], [r"\d+ keys read from the file"],
                   r"(.*(selection|written|unchanged).*\n)+")
        self.check([*self.repl, "export"], [r"\d+ keys read"], "", stdout=subprocess.DEVNULL)
        self.check([*self.repl, "scan", "a/0000", "--keys"], [r"\d+ keys read"], r"(a/0000\d\n){10}")
        before = self.node.status()["applied_index"]
        self.check([*self.repl, "copy", "a/", "b/", "--prefix"], [rf"\d+ of {KEYS} changes applied"],
                   r"(create\tb/\d+\n){100}(.*\n)*")
        self.check([*self.repl, "revert", "b/", "--prefix", f"--at={before}", "--yes"],
                   [r"\d+ changes read", rf"\d+ of {KEYS} changes applied"], r"(?s:.*)")

    def test_scrub(self):
        """The clock of the shell cannot slow the node down, so a poll may miss the figure."""
        self.node.wait_until("a checkpoint", lambda: self.node.status()["file_bytes"] > KEYS * 1500)
        self.node.wait_until("a figure", lambda: re.search(r"\rn0: \d+% checked", on_terminal([*self.repl, "scrub"])))
        self.check([*self.repl, "scrub", "--json"], [], r'{"node_id":"n0","state":"clean".*\n')
        self.assertNotIn("scrub_percent", self.node.status())

    def test_restore_and_recover(self):
        done = r"Restored \d+ keys .*\nStart this node.*\n"
        self.check([LAUNCH, "restore", self.store, f"--data-dir={self.new_path()}"],
                   [r"\d+ of \d+ keys restored"], done)
        with subprocess.Popen(["gzip", "-c", self.backup], stdout=subprocess.PIPE) as source:
            self.check([LAUNCH, "restore", "-", f"--data-dir={self.new_path()}"],
                       [r"\d+ MB received", r"\d+ of \d+ keys read from the backup"], done, stdin=source.stdout)
        self.check([LAUNCH, "restore", "--salvage", self.stopped, f"--data-dir={self.new_path()}"],
                   [r"\d+ of \d+ keys checked", r"\d+ of \d+ keys copied"], r"(?s:.*)The whole report.*\n" + done)
        copy = shutil.copytree(self.stopped, self.new_path(), symlinks=True)
        self.check([LAUNCH, "recover", f"--data-dir={copy}"], [r"\d+ of \d+ pages checked"], r"(?s:.*)", status=1)

    def test_each_pass_of_salvage_has_its_own_label(self):
        with Node(BUILD, has_etcd=False, http_processes=1) as node:
            for key, value in ("rotten", "this text rots".ljust(5000)), ("a", "1"), ("b", "2"):
                node.put(key, value)
                node.stop()  # a commit
                node.start()
            node.stop()
            self.assertTrue(files.flip_text(files.store_of(node), b"this text rots"))
            output = on_terminal([LAUNCH, "restore", "--salvage", node.data, f"--data-dir={self.new_path()}"])
        counts = {}
        for count, label in re.findall(r"\r(\d+) of \d+ (keys [a-z ]*[a-z])", output):
            counts.setdefault(label, []).append(int(count))
        self.assertEqual(list(counts)[:3], ["keys checked", "keys copied", "keys checked in the previous commit"])
        for label, each in counts.items():
            self.assertEqual(each, sorted(each), label)

    def test_etcd_snapshot(self):
        snapshot = self.new_path()
        output_of(LAUNCH, "stop", "etcdd", f"--data-dir={self.node.data}")
        self.check([LAUNCH, "to-etcd", snapshot, f"--data-dir={self.node.data}"], [r"\d+ MB saved"], r"Saved (?s:.*)")
        self.check([LAUNCH, "restore", snapshot, f"--data-dir={self.new_path()}"],
                   [r"\d+ of \d+ MiB verified", r"\d+ changes read", r"\d+ of \d+ changes restored"],
                   r"The etcd snapshot (?s:.*)")

    def test_file_tools(self):
        dump = self.new_path()
        self.check([STORAGED, "--check", self.store], [r"\d+ of \d+ pages checked"], r"/.*: clean .*\n")
        self.check([STORAGED, "--stat", self.store], [r"\d+ leaves counted"], r"format_version (?s:.*)")
        with dump.open("w") as file:
            self.check([STORAGED, "--dump", self.store], [r"\d+ of \d+ records written"], "", stdout=file)
        with dump.open() as file:
            self.check([STORAGED, "--load", self.new_path()], [r"\d+ records read"], "", stdin=file)

    def test_continuous_backup(self):
        backups = self.new_path()
        backups.mkdir()
        with Node(BUILD, has_etcd=False, http_processes=1, backup_dir=backups) as node:
            node.wait_until("a base copy", lambda: "revision" in output_of(LAUNCH, "restore", "--list", backups))
            for i in range(5):
                node.shell("put", str(i), "value")
            node.stop()
            self.check([LAUNCH, "restore", backups, f"--data-dir={self.new_path()}"],
                       [r"applying the log at revision \d+"], r"Restored 5 keys .*\nStart this node.*\n")
            self.check([LAUNCH, "restore", "--list", backups], [], r"/.*:\n  .*\n")

    def test_errors_get_a_clean_line(self):
        cut, lines = self.new_path(), self.new_path()
        cut.write_bytes(self.backup.read_bytes()[:-100])
        self.check([STORAGED, "--check", cut], [r"\d+ of \d+ keys read from the backup"],
                   r"conure-storaged: cannot check .*\n", status=1)
        lines.write_text(self.lines.read_text() + "{broken\n")
        self.check([*self.repl, "import", lines], [r"\d+ keys read from the file"], r"(conure-repl: import: .*\n)+",
                   status=1)

    def test_scripts_and_short_runs_get_none(self):
        for words in [STORAGED, "--check", self.backup], [*self.repl, "import", self.lines, "--dry-run"]:
            script = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment(LONG),
                                    check=True).stdout.decode()
            self.assertNotIn("\r", script)
            self.assertEqual(on_terminal(words, SHORT).replace("\r\n", "\n"), script)

    def test_background_job_gets_none(self):
        output = on_terminal(["bash", "-mc", '"$@" & wait $!', "-", STORAGED, "--check", self.backup])
        self.assertIn("clean", output)
        self.assertNotIn("keys read", output)

    def test_narrow_terminal(self):
        for columns in 1, 2, 12:
            output = on_terminal([STORAGED, "--dump", self.store], columns=columns, stdout=subprocess.DEVNULL)
            self.assertEqual(max(map(len, output.split("\r"))), columns - 1)
            self.assertEqual(screen(output), "")


if __name__ == "__main__":
    run_tests()
