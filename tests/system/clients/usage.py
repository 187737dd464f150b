#!/usr/bin/python3
"""Compares GET /usage and conure-repl du with sums of complete exports.

usage: usage.py BUILD [CLASS[.TEST] ...]

TenMillion takes minutes, and prints its measurements.
"""
import base64
import collections
import itertools
import json
import os
import pty
import random
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.parse

from support.lib.node import Node
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
SEED = int(os.environ.get("CONURE_TEST_SEED", random.randrange(1 << 32)))


def bytes_of(line, name):
    return line[name].encode() if name in line else base64.b64decode(line[name + "_base64"])


def parse(text):
    return [json.loads(line) for line in text.split("\n") if line]


def name_of(row):
    """The name, and whether it is that of a folder."""
    is_folder = "folder" in row or "folder_base64" in row
    return bytes_of(row, "folder" if is_folder else "key"), is_folder


def folders_of(key, prefix, delimiter, depth):
    folders, end = [], len(prefix)
    while len(folders) < depth and (found := key.find(delimiter, end)) >= 0:
        end = found + len(delimiter)
        folders.append(key[:end])
    return folders


def sum_of(keys, now, old):
    """`now` and `old` have the size of each key."""
    result = {"keys": sum(key in now for key in keys), "bytes": sum(now.get(key, 0) for key in keys)}
    if old is not None:
        result["keys_grown"] = result["keys"] - sum(key in old for key in keys)
        result["bytes_grown"] = result["bytes"] - sum(old.get(key, 0) for key in keys)
    return result


def figures(row):
    return {name: value for name, value in row.items() if name.startswith(("keys", "bytes"))}


class Case(unittest.TestCase):
    def start(self, **settings):
        self.node = self.enterContext(Node(BUILD, has_etcd=False, **settings))

    def write(self, changes, token=None):
        """None deletes a key. Returns the last revision."""
        def text(data):
            return base64.b64encode(data).decode()
        operations = [{"delete": {"key_base64": text(key)}} if value is None else
                      {"put": {"key_base64": text(key), "value_base64": text(value)}} for key, value in changes.items()]
        for first in range(0, len(operations), 1000):
            body = json.dumps({"then": operations[first:first + 1000]})
            revision = json.loads(self.node.ask("POST", "/txn", body, token))["revision"]
        return revision

    def usage(self, token=None, **query):
        lines = parse(self.node.ask("GET", "/usage?" + urllib.parse.urlencode(query), token=token))
        *rows, last = [line for line in lines if "progress" not in line]
        return rows, last

    def refusal(self, status, token=None, **query):
        with self.assertRaises(urllib.error.HTTPError) as caught:
            self.usage(token, **query)
        self.assertEqual(caught.exception.code, status, query)
        return json.load(caught.exception)["detail"]

    def export(self, *options):
        lines = parse(self.node.shell("export", *options))[:-1]
        return {bytes_of(line, "key"): len(bytes_of(line, "key")) + len(bytes_of(line, "value")) for line in lines}

    def check(self, now, old, prefix=b"", delimiter=b"/", depth=3, limit=20, token=None, **moment):
        query = dict(prefix=prefix, delimiter=delimiter, depth=depth, limit=limit, **moment)
        why = f"CONURE_TEST_SEED={SEED} {query}"
        keys = {key for key in [*now, *(old or ())] if key.startswith(prefix)}
        members, parents = collections.defaultdict(set), {}
        for key in keys:
            folders = folders_of(key, prefix, delimiter, depth)
            parents.update(zip(folders[1:], folders))
            for name in [(folder, True) for folder in folders] or [(key, False)]:
                members[name].add(key)
        repeated = {(parent, True) for child, parent in parents.items()
                    if members[child, True] == members[parent, True]}
        order = "bytes" if old is None else "bytes_grown"
        wanted = {name: sum_of(members[name], now, old) for name in members.keys() - repeated}
        wanted = {name: row for name, row in wanted.items() if row[order] or row.get("keys_grown")}

        rows, last = self.usage(token, **query)
        self.assertEqual([row[order] for row in rows],
                         sorted((row[order] for row in wanted.values()), reverse=True)[:limit], why)
        self.assertEqual(len({name_of(row) for row in rows}), len(rows), why)
        for row in rows:
            self.assertEqual(figures(row), wanted[name_of(row)], why)
        listed = set().union(*(members[name_of(row)] for row in rows))
        self.assertEqual(figures(last["total"]), sum_of(keys, now, old), why)
        self.assertEqual(last["other"], sum_of(keys - listed, now, old), why)
        self.assertEqual(last["omitted"], len(wanted) - len(rows), why)


class Sums(Case):
    def setUp(self):
        self.start()

    def test_keys_with_colons(self):
        def rows(*words):
            return [line.split()[:2] for line in self.node.shell("du", *words).splitlines()[1:4]]
        self.write({b"cache:user:%d" % number: b"v" * 600 for number in range(2000)})
        self.write({b"config/%d" % number: b"v" * 100 for number in range(20)} | {b"a/b:c/1": b"", b"a/b:c/2": b""})
        self.assertEqual(rows(), [["cache:user:", "2000"], ["config/", "20"], ["a/b:c/", "2"]])
        self.assertEqual(rows("a/", "--depth=1")[0], ["a/b:c/", "2"])
        self.assertEqual(rows("--delimiter=/")[0], ["config/", "20"])
        self.assertEqual(self.usage()[0][0]["folder"], "config/")

    def du(self, *words):
        return parse(self.node.shell("du", "--json", "--limit=1000", *words))

    def test_one_level_keeps_folders_with_colons_apart(self):
        self.write({key: b"" for key in (b"tenant:a/x", b"tenant:a/y", b"tenant:b/x", b"cache:1", b"cache:2")})
        self.assertEqual({row["folder"]: row["keys"] for row in self.du("--depth=1")[:-1]},
                         {"tenant:a/": 2, "tenant:b/": 1, "cache:": 2})
        self.assertEqual([row["folder"] for row in self.usage(colons="true", depth=1)[0]], ["tenant:", "cache:"])

    def test_du_has_the_folders_with_colons_and_those_without(self):
        dice = random.Random(SEED)
        keys = {"".join(dice.choices("ab:/", k=dice.randint(1, 9))) for _ in range(200)} | {"c:" * 20 + "d/" * 20}
        self.write({key.encode(): b"v" * dice.randrange(99) for key in keys})
        for prefix, depth in itertools.product(["", "a", "b:", "/"], [1, 2, 3, 16]):
            query = dict(prefix=prefix, depth=depth, limit=1000)
            wanted, total = self.usage(colons="true", **query)
            if depth == 1:
                loose = [key for key in keys if "/" not in key[len(prefix):]]
                wanted = [row for row in wanted if "key" in row or any(key.startswith(row["folder"]) for key in loose)]
            wanted += [row for row in self.usage(**query)[0] if "folder" in row and row not in wanted]
            *rows, last = self.du(prefix, f"--depth={depth}")
            self.assertCountEqual(rows, wanted, f"CONURE_TEST_SEED={SEED} {query}")
            self.assertEqual((last["total"], last["other"]), (total["total"], {"keys": 0, "bytes": 0}))

    def test_random_keys_agree_with_an_export(self):
        dice = random.Random(SEED)

        def key():
            parts = [b"/", b"/", b"//", b"a", b"b", b"\0", b"\xff", "é".encode(), dice.randbytes(2)]
            return b"".join(dice.choices(parts, k=dice.randint(1, 8))) + b"x" * dice.choice([0] * 50 + [900])

        def value():
            return dice.randbytes(dice.choice([0, 1, 7, 30, 100] * 20 + [9000]))

        first = {key(): value() for _ in range(4000)}
        revision = self.write(first)
        old = self.export()
        for _ in range(2):
            changed = dice.sample(sorted(first), 600) + [key() for _ in range(600)]
            self.write({each: dice.choice([None, value()]) for each in changed})
        now = self.export()
        self.assertEqual(self.export(f"--at={revision}"), old)
        cases = [{}, {"depth": 1, "limit": 1000}, {"depth": 16, "limit": 1}, {"prefix": b"\xff"}, {"prefix": b"none"}]
        cases += [{"prefix": key()[:dice.randint(0, 2)], "delimiter": dice.choice([b"/", b"//", b"\0", b"\xff"]),
                   "depth": dice.randint(1, 5), "limit": dice.choice([3, 50, 1000])} for _ in range(6)]
        for case in cases:
            self.check(now, None, **case)
            self.check(old, None, at=revision, **case)
            self.check(now, old, since=revision, **case)

    def test_the_shell_shows_kubernetes_resources(self):
        revision = self.write({b"/registry/pods/a/1": b"x" * 3000, b"/registry/pods/b/1": b"x" * 3000,
                               b"/registry/\x1b[2J\0/a": b"", b"compact_rev_key": b"1"})
        *table, file = self.node.shell("du").split("\n")
        self.assertEqual(table, ["PREFIX                  KEYS     SIZE  SHARE",
                                 "/registry/                 3  5.9 KiB   100%",
                                 "/registry/pods/            2  5.9 KiB    99%",
                                 r"/registry/\x1b[2J\x00/     1     17 B     0%",
                                 "compact_rev_key            1     16 B     0%",
                                 "(total)                    4  5.9 KiB   100%"])
        self.assertRegex(file, r"^conure.db has .*B: .*B keys, .*B history, .*B free$")
        self.assertRegex(self.node.shell("du", "/registry/", "--limit=1"), r"\n\(other\) +1 +17 B")
        self.write({b"/registry/jobs/1": b"x" * 2032, b"compact_rev_key": None})
        self.assertRegex(self.node.shell("du", f"--since={revision}"),
                         r"GROWTH\n/registry/jobs/ +\S+ +1 +2.0 KiB +\+1 +\+2.0 KiB\n.*\n"
                         r"compact_rev_key +- +0 +0 B +-1 +-16 B\n\(total\)")
        self.assertEqual(parse(self.node.shell("du", "--json", f"--at={revision}"))[-1]["revision"], revision)

    def on_terminal(self, *arguments):
        reader, writer = pty.openpty()
        subprocess.run([f"{BUILD}/conure-repl", f"--server={self.node.url}", *arguments], stdout=writer, check=True)
        os.write(writer, b"end\n")
        with open(writer, "wb"), open(reader) as lines:
            return "".join(iter(lines.readline, "end\n"))

    def test_only_terminals_get_bidirectional_controls_escaped(self):
        key = "\u202a\u2069\x9b\u202f."
        self.write({key.encode(): key.encode()})
        for command in ["du"], ["log", key], ["scan", ""]:
            self.assertIn(r"\xe2\x80\xaa\xe2\x81\xa9\xc2\x9b" + "\u202f", self.on_terminal(*command))
            self.assertIn("\u202a\u2069\\xc2\\x9b\u202f", self.node.shell(*command))
            self.assertIn(r"\u202a\u2069\u009b" + "\u202f", self.on_terminal(*command, "--json"))
            self.assertIn(key, self.node.shell(*command, "--json"))

    def test_times_and_bad_queries(self):
        self.write({b"a/1": b"1"})
        soon = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 300))
        self.check(self.export(), None, at=soon)
        self.check(self.export(), self.export(), since=soon)
        self.assertIn("history", self.refusal(410, at="2001-01-01T00:00:00Z"))
        self.assertEqual(parse(self.node.shell("du", "--since=24h", "--json"))[-1]["total"]["keys_grown"], 1)
        for query in [{"depth": 0}, {"depth": 17}, {"limit": 1001}, {"delimiter": ""}, {"since": "x"},
                      {"since": "2999-01-01T00:00:00Z"}, {"since": 1, "at": 1}]:
            self.assertIn(f"query parameter {next(iter(query))}:", self.refusal(400, **query))

    def test_growth_names_who_has_added_most(self):
        tokens = [self.node.shell("token", "create", f"t{number}", "--all") for number in range(12)]
        revision = self.write({b"edited/a": b"", b"shrunk/a": b"x" * 99}, tokens[0])
        self.write({b"created/a": b"x" * 500, b"edited/a": b"1", b"temporary/a": b"x" * 9000}, tokens[1])
        self.write({b"created/a": b"y" * 501, b"edited/a": b"x" * 300, b"temporary/b": b""}, tokens[2])
        self.write({b"edited/a": b"y" * 300, b"temporary/a": None, b"shrunk/a": None, b"shrunk/b": b""}, tokens[3])
        for number, value in (4, b"x" * 200), (5, None), (6, b"x"):
            self.write({b"recreated/a": value}, tokens[number])
        for number, token in enumerate(tokens):
            self.write({b"crowd/%02d/%d" % (number, each): b"" for each in range(40 if number == 9 else 3)}, token)
        rows, last = self.usage(tokens[0], since=revision, depth=1)
        self.assertEqual({row["folder"]: row["author"] for row in rows},
                         {"created/": "token:t1", "edited/": "token:t2", "temporary/": "token:t2",
                          "recreated/": "token:t6", "crowd/": "token:t9", "shrunk/": None})
        self.assertEqual([row["author_bytes"] for row in rows if row["folder"] == "created/"], [510])
        self.assertEqual(last["total"]["author"], "token:t1")
        self.assertRegex(self.node.shell("du", "created/", f"--since={revision}"), r"\ncreated/a +token:t1 +1 ")

    def test_a_token_learns_nothing_about_other_keys(self):
        self.write({b"a/1": b"1", b"b/1": b"22"})
        root = self.node.shell("token", "create", "root", "--all")
        token = self.node.shell("token", "create", "app", "--read", "a/")
        rows, last = self.usage(token, prefix="a/")
        self.assertEqual((rows, last["total"], last["file"]),
                         ([{"key": "a/1", "keys": 1, "bytes": 4}], {"keys": 1, "bytes": 4}, None))
        for prefix in "b", "b/":
            self.refusal(403, token, prefix=prefix)
        file = self.usage(root)[1]["file"]
        self.assertEqual(file["keys_bytes"] + file["history_bytes"] + file["free_bytes"], file["bytes"])
        self.assertLessEqual(max(file.values()), file["bytes"])

    def test_a_token_sees_the_sum_of_its_prefixes(self):
        dice = random.Random(SEED)
        readable = ["c/a", "a/", "a/b", "bb/", "c/c/", *(f"{number}/".ljust(1024, "x") for number in range(14))]

        def changes():
            return {"".join(dice.choices("abc/", k=dice.randint(1, 7))).encode(): dice.choice([None, b"", b"12345"])
                    for _ in range(3000)}

        def own_keys():
            return {key: size for key, size in self.export().items() if key.decode().startswith(tuple(readable))}
        revision, old = self.write(changes()), own_keys()
        self.write(changes())
        now = own_keys()
        token = self.node.shell("token", "create", "app", "--write=b", *(f"--read={each}" for each in readable))
        for prefix in b"", b"a", b"b", b"c/":
            self.check(now, None, prefix, token=token)
            self.check(old, None, prefix, token=token, at=revision)
            self.check(now, old, prefix, token=token, since=revision)
        self.assertIsNone(self.usage(token)[1]["file"])


class ShortHistory(Case):
    def test_growth_needs_the_history(self):
        self.start(history=0)
        revision = self.write({b"a/1": b"1"})
        self.write({b"a/2": b"1"})
        for since in revision, "2001-01-01T00:00:00Z":
            self.assertIn("the history does not go back that far", self.refusal(410, since=since))


class OlderStoraged(Case):
    def test_figures_are_complete(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-usage-"))
        for name in "launch", "admin", "raftd", "httpd":
            shutil.copy(f"{BUILD}/conure-{name}", folder)
        shutil.copy(f"{BUILD}/tests/system/integration_older_storaged", f"{folder}/conure-storaged")
        self.node = Node(BUILD, has_etcd=False)
        self.node.release = folder
        self.enterContext(self.node)
        revision = self.write({b"a/1": b"1", b"b/1": b"1", b"c": b"1"})
        old = self.export()
        self.write({b"a/2": b"22", b"c": None})
        now = self.export()
        self.check(now, None)
        self.check(now, None, prefix=b"none")
        self.check(old, None, at=revision)
        self.check(now, old, since=revision)
        self.assertIn("a/ ", self.node.shell("du"))


class TenMillion(Case):
    KEYS = int(os.environ.get("CONURE_KEYS", 10_000_000))

    def anonymous_kib(self):
        total = 0
        for daemon in "storaged", "httpd":
            with open(f"/proc/{self.node.pid(daemon)}/status") as status:
                total += next(int(line.split()[1]) for line in status if line.startswith("RssAnon"))
        return total

    def fill(self, first, end):
        """Each key has a folder of its own."""
        for begin in range(first, end, 1000):
            puts = ",".join(f'{{"put":{{"key":"k/{number:08}/v","value":"1234"}}}}'
                            for number in range(begin, begin + 1000))
            revision = json.loads(self.node.ask("POST", "/txn", f'{{"then":[{puts}]}}'))["revision"]
        return revision

    def measure(self, name, *options):
        """Runs du, while another client reads and writes. Returns its lines."""
        memory, peak, seconds = self.anonymous_kib(), 0, {"GET": [], "PUT": []}
        command = [f"{BUILD}/conure-repl", f"--server={self.node.url}", "du", "k/", "--json", *options]
        began = time.monotonic()
        with subprocess.Popen(command if options else ["sleep", "2"], stdout=subprocess.PIPE, text=True) as du:
            while du.poll() is None:
                for method, body in ("PUT", "1"), ("GET", None):
                    before = time.monotonic()
                    self.node.ask(method, "/kv/other", body)
                    seconds[method].append(time.monotonic() - before)
                peak = max(peak, self.anonymous_kib() - memory)
            lines = parse(du.stdout.read())
        self.assertEqual(du.returncode, 0)
        print(f"{name}: {time.monotonic() - began:.1f} s, {peak} KiB more memory", *(
            f"{method} p50 {sorted(all)[len(all) // 2] * 1000:.1f} ms, "
            f"p99 {sorted(all)[len(all) * 99 // 100] * 1000:.1f} ms" for method, all in seconds.items()), sep="; ")
        self.assertLess(peak, 48 << 10)
        return lines

    def test_sums_are_exact_and_memory_is_bounded(self):
        """The new keys need several overlays."""
        self.start()
        new = 300_000
        revision = self.fill(0, self.KEYS - new)
        self.fill(self.KEYS - new, self.KEYS)
        self.measure("without du")
        last = self.measure("du", "--depth=3")[-1]
        self.assertEqual((last["total"], last["omitted"]),
                         ({"keys": self.KEYS, "bytes": 16 * self.KEYS}, self.KEYS - 20))
        self.assertEqual(self.measure("du --at", f"--at={revision}")[-1]["total"]["keys"], self.KEYS - new)
        total = self.measure("du --since", f"--since={revision}")[-1]["total"]
        self.assertEqual((total["keys"], total["keys_grown"], total["bytes_grown"]), (self.KEYS, new, 16 * new))
        self.assertIn("progress", parse(self.node.ask("GET", f"/usage?since={revision}"))[0])


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:])
