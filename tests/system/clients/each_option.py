#!/usr/bin/python3
"""Each command of the shell gets each option. It obeys the option, or refuses before it sends a request.

usage: each_option.py BUILD [CLASS[.TEST]]
"""
import itertools
import json
import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
import unittest

from support.lib.node import STABLE_LEADER, Node
from support.lib.relay import PIECE_BYTES, Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
DEFAULT = None  # the option only states what the command does anyway
JSON = {"--json": r'out: \{"'}
ENCODINGS = {"--hex": "out: .*6e6577", "--base64": "out: .*bmV3"}
FORMATS = JSON | ENCODINGS | {"--raw": r"out: .*new\x01"}
READS = {"--stale": "stale=true", "--at {first}": "at={first}"}
FILTERS = {"--keys": "keys_only=true", "--search new": "search=new", "--prefix": DEFAULT}
CONDITIONS = {"--if-exists": r"If-Match: \*", "--if-revision 1": "status 4"}
DRY_RUN = {"--dry-run": "dry run"}
# Lines that replace the value of {p}a or {p}user. plans.py tests --keys and --no-diff, which matter on a terminal.
PLANS = ("copy {p}a {p}user --overwrite", "move {p}a {p}user --overwrite", "push files {p}", "revert {p}a",
         "import a.properties --prefix {p}")
PATTERNS = {"--glob": "out: .*{p}gone", "--deleted": "out: .*{p}gone", "--author token:root": "out: .*{p}gone"}
LOCKS = {"--ttl 77s": "ttl=77", "--client me": "client=me"}

# A command line, and for each option a pattern of what happens only with that option. See `observe` for the state
# before each line. The server "old" agrees to nearly everything, runs an old release, and has no quorum.
EFFECTS = {
    "put {p}a v": JSON | CONDITIONS | {"--if-absent": "status 4", "--ttl 1h": "ttl=1h", "--lease 1": "status 3"},
    "put {p}a": {"-x": "from stdin"},
    "get {p}a": JSON | ENCODINGS | READS | {"--raw": DEFAULT},
    "get {p}": {"--prefix": "status 0"},
    "increment {p}n": JSON | {"--ttl 1h": "ttl=1h"},
    "ttl {p}a": JSON,
    "renew {p}ttl": JSON,
    "delete {p}a": JSON | CONDITIONS | {"--prefix": r"DELETE /kv\?prefix"},
    "delete {p} --prefix": {"--dry-run": r"\A(?!.*DELETE).*out: delete\t{p}a\n", "--yes": r"\A(?!.*GET /usage)"},
    **{f"{name} {{p}}a {{p}}b": JSON | DRY_RUN for name in ("copy", "move")},
    **{f"{name} {{p}}a {{p}}user": {"--overwrite": "status 0"} for name in ("copy", "move")},
    **{f"{line} --dry-run": {"--exit-code": "status 6", "--diff": r"out: .*\n\+", "--keys": DEFAULT,
                             "--no-diff": DEFAULT} for line in PLANS},
    **{f"{name} {{p}} x{{p}}": {"--prefix": "status 0"} for name in ("copy", "move")},
    "scan {p}": FORMATS | READS | FILTERS | {"--limit 1": r"out: [^\n]*\nerr", "--delimiter -": "delimiter=-"},
    "watch {p}": FORMATS | {"--at {first}": "out: .*old", "--authors": "token:root", "--prefix": DEFAULT},
    "du {p}": JSON | READS | {"--since {first}": "since={first}", "--depth 2": "depth=2", "--limit 7": "limit=7",
                              "--delimiter -": "delimiter=-", "--prefix": DEFAULT},
    "export {p}": READS | FILTERS | {"--json": DEFAULT, "--at {first}": "out: .*old"},
    "import a.env --prefix {p}": JSON | {"--dry-run": "new  +1", "--if-absent": "unchanged",
                                         "--format yaml": "status 1", "--csv": '"key":"{p}A=1"'},
    "import a.env": {"--prefix {p}": '"key":"{p}A"'},
    "import latin.env --prefix {p}": {"--encoding latin1": '"value":"ä"'},
    "import lease.ndjson --prefix {p}": {"--yes": "skipped  +1", "--assume-ttl 77s": '"ttl":"77000ms"'},
    "import a.properties --prefix {p}": {"--delete": r'"delete":{"key":"{p}user', "--only b": "written  +1"},
    "import two.yaml --prefix {p}": {"--document 2": '"key":"{p}second"'},
    "push files {p}": JSON | DRY_RUN | {"--delete": r"delete\t{p}user", "--exclude a": "0 written"},
    "push other {p} --delete": {"--yes": "status 0"},
    "pull {p} out": JSON | {"--at {first}": "at={first}", "--watch": "GET /watch",
                            "--check 'cat $CONURE_NEW/user'": "out: .*shop", "--delete": "files: a ttl user\n"},
    "pull none/ out": {"--allow-empty": "status 0"},
    "pull {p} out -- false": {"--retries 1": "retry 1 of 1"},
    "pull {p} out -- sleep 3": {"--command-timeout 1ms": "status 124"},
    "env {p} -- printenv USER": {"--allow USER": "out: shop", "--exclude user": "out: inherited"},
    "env none/ -- true": {"--allow-empty": "status 0", "--require-keys": DEFAULT},
    "env {p} --allow USER -- sh -c 'readlink /proc/$PPID/exe'": {"--watch": "out: .*conure-repl"},
    "log {p}a": FORMATS | {"--stale": "stale=true", "--limit 1": r"out: [^\n]*\nerr", "--authors": "token:root"},
    "log {p}": PATTERNS | {"--prefix": "status 0"},
    "log {p} --prefix": {"--since {first}": r"\A(?!.*{first}\t)"},
    "diff {p}a": JSON | {"--at 1": "does not exist"},
    "revert {p}a": JSON | {"--dry-run": r"\A(?!.*PUT)", "--at 1": '{"delete":',
                           "--yes": r"\A(?!.*GET /status.*POST /txn)", "--revisions {first}": "changed later"},
    "revert {p}ended": {"--assume-ttl 77s": '"ttl":"77000ms"'},
    "revert {p}gone* --at {first}": PATTERNS,
    "revert {p}g --at {first}": {"--prefix": "out: put\t{p}gone"},
    "revert {p}gone --at {first} --glob": ENCODINGS | {"--raw": r"out: .*new\x01"},
    "erase-history 1": {"--yes": "status 0"},
    "erase-history 1 --yes @old": JSON,
    "lease list": JSON | {"--limit 1": "limit=1 "},
    "lock {p} -- true": LOCKS | {"--wait 9s": "wait=[1-9]", "--hold 88s": "ttl=88"},
    "lock held -- true": {"--conflict-exit-code 9": "status 9"},
    "locks": JSON | {"--limit 1": "limit=1 ", "--prefix": DEFAULT},
    "elect {p} -- true": LOCKS,
    "token create t{first} --read r/": JSON | {"--write w/": r'"write":\["w/', "--cluster": '"cluster":true',
                                               "--tokens": '"tokens":true', "--all": r'"write":\[""',
                                               "--read s/": '"s/"'},
    "token create e{first} --read r/": {"--ttl 1h": '"ttl":"1h"'},
    "token delete salvage @old": {"--yes": "force=true"},
    "backup saved": JSON,
    "backup saved @old": {"--stale": "GET /backup"},
    **dict.fromkeys(["scrub", "status", "members", "wait", "join a b @old", "remove a @old", "transfer @old",
                     "reset-clock @old", "finish-upgrade --yes @old"], JSON),
    "finish-upgrade @old": {"--yes": "POST /finish-upgrade"},
}


def shell_help(topic):
    return subprocess.check_output([f"{BUILD}/conure-repl", "help", topic], text=True, env={})


def options_of(topic):
    """The option's name, and that of its value or ""."""
    return dict(re.findall(r"(?m)^  (-[-\w]+)(?:, [-\w]+)? ?(\S*)  ", shell_help(topic)))


class Recorder(Relay):
    sent = b""

    def read(self, source, sink, number, is_response):
        while data := source.recv(PIECE_BYTES):
            if is_response:
                self.received += data
            else:
                self.sent += data
            sink.sendall(data)
        sink.shutdown(socket.SHUT_WR)

    def refuse(self, client):
        """Answers as the server "old"."""
        request = client.recv(PIECE_BYTES)
        self.sent += request
        status = 409 if b"force=false" in request else 503 if request.startswith(b"GET /backup") else 200
        body = b'{"version":"0.1.0","revision":%d}' % (b"stale=true" in request)
        client.sendall(b"HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % (status, len(body)) + body)


class Options(unittest.TestCase):
    prefixes = (f"p{number}/" for number in itertools.count(1000))  # of one width, for the tables

    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(BUILD, *STABLE_LEADER, has_etcd=False))
        cls.token = cls.node.shell("token", "create", "root", "--all")
        cls.node.open("/locks/held?ttl=1h", method="POST", token=cls.token).close()
        cls.commands = re.findall(r"(?m)^  ([a-z][-a-z]+) ", shell_help("commands"))
        for name, text in (("a.env", b"A=1,2\n"), ("latin.env", b"A=\xe4\n"), ("files/a", b"file\n"),
                           ("other/x", b""), ("a.properties", b"a=1\nb=2\n"), ("two.yaml", b"a: 1\n---\nsecond: 2\n"),
                           ("lease.ndjson", b'{"key":"a","value":"1","lease":5}\n')):
            (cls.node.folder / name).parent.mkdir(exist_ok=True)
            (cls.node.folder / name).write_bytes(text)

    def change(self, prefix, keys, **more):
        operations = [{"delete": {"key": prefix + name}} if value is None else
                      {"put": {"key": prefix + name, "value": value, **more}} for name, value in keys.items()]
        with self.node.open("/txn", json.dumps({"then": operations}).encode(), token=self.token) as response:
            return json.load(response)["revision"]

    def run_line(self, line, relay, prefix=""):
        """Ends a command that follows changes: `watch` after it has printed one."""
        def follows():
            return re.search(rb"GET /watch(?!\S*until=)", relay.sent) and b"event-stream" in relay.received
        with subprocess.Popen([f"{BUILD}/conure-repl", *shlex.split(line)], cwd=self.node.folder, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              env={"PATH": os.defpath, "USER": "inherited", "CONURE_TOKEN": self.token,
                                   "CONURE_SERVERS": relay.url}) as process:
            first = ""
            if re.match("watch |pull .*--watch", line):
                wait_for("a watch", lambda: follows() or process.poll() is not None)
                self.change(prefix, {"a": "new\x01"})
                first = process.stdout.readline()
                process.terminate()
            output, errors = process.communicate("from stdin", PATIENCE_S)
        return process.returncode, first + output, errors

    def observe(self, line, option):
        """Runs the line below a new prefix. Returns a text with all that it does, and the values of the braces."""
        prefix, out = next(self.prefixes), self.node.folder / "out"
        self.change(prefix, {"ttl": "old", "ended": "old"}, ttl="1h")
        first = self.change(prefix, {"a": "old", "user": "shop", "gone": "new\x01"})
        self.change(prefix, {"ttl": "new"}, ttl="1h")
        self.change(prefix, {"a": "new\x01", "gone": None})
        self.change(prefix, {"ended": None})
        shutil.rmtree(out, ignore_errors=True)
        out.mkdir()
        (out / "other").touch()
        words, dashes, program = line.removesuffix(" @old").partition(" -- ")
        values = {"{p}": prefix, "{first}": str(first)}
        with Recorder(self.node.url, status=200 * line.endswith("@old")) as relay:
            status, output, errors = self.run_line(fill(f"{words} {option}{dashes}{program}", values), relay, prefix)
        return (f"status {status}\nsent: {relay.sent.decode()}\nfiles: {' '.join(sorted(os.listdir(out)))}\n"
                f"out: {output}err: {errors}"), values

    def test_accepted_options_have_an_effect(self):
        def result(text):
            return re.sub(r"(?s)sent: .*\nout:|[\d.]+\w*", "", text), text.split("\n")[0]
        for line, effects in EFFECTS.items():
            without, other_values = self.observe(line, "")
            for option, effect in effects.items():
                with self.subTest(f"{line} {option}"):
                    text, values = self.observe(line, option)
                    if effect is DEFAULT:
                        self.assertEqual(result(text), result(without))
                    else:
                        self.assertRegex(text, "(?s)" + fill(effect, values))
                        self.assertNotRegex(without, "(?s)" + fill(effect, other_values))

    def test_the_table_has_each_accepted_option(self):
        tested = {(line.split()[0], option.split()[0]) for line, effects in EFFECTS.items() for option in effects}
        self.assertEqual(tested, {(command, option) for command in self.commands for option in options_of(command)})

    def test_all_other_options_are_refused(self):
        accepted = {command: options_of(command) for command in self.commands}
        values = {option: value for options in accepted.values() for option, value in options.items()}
        operands = {line.split()[0]: fill(line.removesuffix(" @old"), {"{p}": "p", "{first}": "1"}).split()
                    for line in reversed(EFFECTS)}
        pairs = [(command, option) for command in self.commands for option in values if option not in accepted[command]]
        script = "".join(f"{command} {option} {'1' * bool(values[option])} {' '.join(operands.get(command, [])[1:])}\n"
                         for command, option in pairs)
        with Recorder(self.node.url) as relay:
            done = subprocess.run([f"{BUILD}/conure-repl", "--server", relay.url], input=script, text=True,
                                  capture_output=True, env={}, timeout=PATIENCE_S)
        self.assertEqual((done.returncode, done.stdout, relay.sent), (2, "", b""))
        self.assertEqual(re.findall(r"line \d+: (\S+): (\S+) is not possible with this command", done.stderr), pairs)

    def test_options_without_an_effect_this_time_are_refused(self):
        for line in ("get a --json --hex", "get a --raw --base64", "scan --keys --hex", "log --prefix --base64",
                     "revert a --hex", "revert a 5 --at 6", "revert a 5 --prefix --at 6", "diff a 5 --at 6",
                     "delete a --dry-run", "import a.env --prefix", "token list --all", "lease show 1 --limit 1",
                     "pull a out --retries 1", "put a b --version", "get a --server :1 --data-dir .",
                     "env a --allow-empty --require-keys -- true", "log a --since 1",
                     "log --author a --author b", "import a.env --prefix a --prefix=b",
                     "push files a --exit-code", "push files a --diff --no-diff", "import a.env --delete",
                     "revert a --revisions 5 --at 4", "revert a --revisions 5,4", "revert a --revisions 5-",
                     "revert a --assume-ttl 1ms"):
            with self.subTest(line), Recorder(self.node.url) as relay:
                self.assertEqual((*self.run_line(line, relay)[:2], relay.sent), (2, "", b""))

    def test_defaults_of_a_session(self):
        for option, line, status in (("--dry-run", "delete a", 2), ("--dry-run", "put a b", 2),
                                     ("--lease=1", "delete a --prefix", 2), ("--lease=1", "token create t --all", 2),
                                     ("--ttl=1h", "copy a b", 2), ("--at=1", "backup saved", 2),
                                     ("--ttl=1h", "token list", 0), ("--lease=1", "delete a", 0),
                                     ("--json", "help", 0), ("--dry-run", "pull a out", 2),
                                     ("--dry-run", "env a -- true", 2), ("--dry-run", "backup saved", 2),
                                     ("--exclude=a", "delete b --prefix", 2), ("--exclude=a", "pull a out", 2),
                                     ("--at=1", "env a -- true", 2), ("--only=a", "delete b --prefix", 2)):
            with self.subTest(f"{option} {line}"), Recorder(self.node.url) as relay:
                done = subprocess.run([f"{BUILD}/conure-repl", "--server", relay.url, option], input=line, text=True,
                                      capture_output=True, env={"CONURE_TOKEN": self.token})
                self.assertEqual((done.returncode, bool(status and relay.sent)), (status, False), done.stderr)
        self.change("", {"session": "A"})
        self.assertEqual(subprocess.check_output([f"{BUILD}/conure-repl", "--server", self.node.url, "--json"],
                                                 input=b"get session --hex", env={"CONURE_TOKEN": self.token}), b"41\n")


def fill(text, values):
    for name, value in values.items():
        text = text.replace(name, value)
    return text


if __name__ == "__main__":
    run_tests()
