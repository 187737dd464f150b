#!/usr/bin/python3
"""Presses Tab in a real bash and zsh, with a real node. Usage: BUILD [TEST]"""
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from support.lib.node import Node
from support.lib.testing import run_tests

BUILD = os.path.abspath(sys.argv.pop(1))
DEPLOY = pathlib.Path(__file__).resolve().parents[3] / "deploy"
SECONDS_MAX = 60
# What is typed before Tab, and the last word afterwards.
CASES = [
    ("conure-repl fin", "finish-upgrade"),
    ("conure-repl --server URL sta", "status"),
    ("conure-repl --server URL get --s", "--s"),
    ("conure-repl --server URL get --st", "--stale"),
    ("conure-repl --server URL put --st", "--st"),
    ("conure-repl put a b --tt", "--ttl"),
    ("conure-repl --limit sta", "sta"),
    ("conure-repl --json lease cr", "create"),
    ("conure-repl help wat", "watch"),
    ("conure-repl import only-", "only-file"),
    ("conure-repl --token-file only-", "only-file"),
    ("conure-repl --server URL get --stale ap", "app/a b"),
    ("conure-repl --server URL del user:4", "user:42"),
    ("conure-repl --server URL get man", "many/"),
    ("conure-launch restart raf", "raftd"),
    ("conure-launch ini", "init"),
    ("conure-launch --election-t", "--election-timeout"),
    ("conure-launch init cluster --ren", "--renew"),
]


class Completion(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-completion-")))
        self.url = self.enterContext(Node(BUILD)).url
        keys = ["app/a b", "user:42", "many/b", *(f"many/a{number}" for number in range(101))]
        rows = "".join(f"{key},1\n" for key in keys)
        subprocess.run([f"{BUILD}/conure-repl", "--server", self.url, "import", "--csv", "--timeout", "60s"],
                       input=rows, text=True, stdout=subprocess.DEVNULL, check=True)
        (self.folder / "only-file").touch()
        for source, path in (("bash", "bash-completion/completions/conure-repl"), ("zsh", "zsh/functions/_conure")):
            (self.folder / path).parent.mkdir(parents=True)
            shutil.copy(DEPLOY / f"completion.{source}", self.folder / path)

    def start(self, *command):
        pid, self.terminal = pty.fork()
        if not pid:
            os.chdir(self.folder)
            os.execvpe(command[0], command,
                       {"PATH": f"{BUILD}:{os.environ['PATH']}", "TERM": "vt100", "PS1": "ready% "})
        self.addCleanup(os.close, self.terminal)
        self.addCleanup(os.waitpid, pid, 0)
        self.addCleanup(os.kill, pid, signal.SIGKILL)
        self.type("", "ready")

    def type(self, keys, pattern):
        os.write(self.terminal, keys.encode())
        text = ""
        while not (found := re.search(pattern, text, re.S)):
            self.assertTrue(select.select([self.terminal], [], [], SECONDS_MAX)[0], text)
            text += os.read(self.terminal, 4096).decode(errors="replace")
        return found

    def complete(self, line):
        """Presses Tab, and then makes the shell print the words of the line."""
        return self.type(line + "\t\x01printf '<%s>' \x05 END\r", r"<([^<>]*)><END>.*ready")[1]

    def check(self):
        for line, expected in CASES:
            line, until = line.replace("URL", self.url), time.monotonic() + SECONDS_MAX
            # Completion does not wait for a node that is slow.
            while (word := self.complete(line)) != expected and self.url in line and time.monotonic() < until:
                pass
            self.assertEqual(word, expected, line)

    def test_bash(self):
        self.start("bash", "--norc", "--noprofile")
        self.type("source bash-completion/completions/conure-repl; echo $((6 * 7))\r", "42.*ready")
        self.check()

    @unittest.skipUnless(shutil.which("zsh"), "zsh is not installed")
    def test_zsh(self):
        self.start("zsh", "-f")
        self.type("bindkey -e; fpath+=$PWD/zsh/functions; autoload compinit; compinit -uD; echo $((6 * 7))\r",
                  "42.*ready")
        self.check()


if __name__ == "__main__":
    run_tests()
