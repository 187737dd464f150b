#!/usr/bin/python3
"""What import, push, copy, move and revert have in common, against a node.

usage: CONURE_BIN=BUILD plans.py [CLASS[.TEST]]

CONURE_ROUNDS is the number of random stores and files.
"""
import base64
import json
import os
import random
import re
import subprocess

from support.lib.testing import run_tests
from system.clients import undo
from system.clients.push_and_copy import MIB, notes

COMMANDS = "import", "push", "copy", "move", "revert"


def csv_of(keys):
    return "key,value\n" + "".join(f"{name},{value}\n" for name, value in keys.items())


class Case(undo.Case):
    def put_file(self, text, *words, status=0):
        return self.shell("import", "--prefix", self.prefix, *words, stdin=text, status=status)

    def prepare(self, command, stored, wanted):
        """Stores keys below a new prefix. Returns the words with which the command makes them the wanted ones."""
        self.prefix = f"{self._testMethodName}/{command}{os.urandom(4).hex()}/"
        folder = self.folder / os.urandom(4).hex()
        if command == "revert":
            at = self.change("root", wanted)
            self.change("root", dict.fromkeys(wanted.keys() - stored.keys()) | stored)
            return ["revert", self.prefix, "--prefix", f"--at={at}"]
        self.change("root", stored)
        if command == "import":
            folder.with_suffix(".csv").write_text(csv_of(wanted))
            return ["import", str(folder.with_suffix(".csv")), "--prefix", self.prefix]
        if command == "push":
            self.write({f"{folder.name}/{name}": value.encode() for name, value in wanted.items()})
            return ["push", str(folder), self.prefix]
        self.shell("import", "--prefix", "source/" + self.prefix, stdin=csv_of(wanted))
        return [command, "source/" + self.prefix, self.prefix, "--prefix", "--overwrite"]

    def undo(self, done, status=0):
        """Runs the printed command as it is, with no server in the environment."""
        command = re.search(r" to undo .*, run: (.*)", done.stderr)[1]
        result = subprocess.run(["sh", "-c", command], capture_output=True, text=True,
                                env={"PATH": f"{self.node.build}:{os.defpath}", "CONURE_TOKEN": self.token})
        self.assertEqual(result.returncode, status, f"{command}: {result.stderr}")
        return result


class Alike(Case):
    STORED = {"same": "1", "changed": "old-secret"}
    WANTED = {"same": "1", "changed": "new-secret", "created": "new-secret"}

    def test_review_apply_repeat_and_undo(self):
        for command in COMMANDS:
            with self.subTest(command):
                words = self.prepare(command, self.STORED, self.WANTED)
                before = self.records()
                with self.unchanged():
                    self.shell(*words, "--dry-run")
                    dry = self.shell(*words, "--dry-run", "--exit-code", status=6)
                names = re.findall(rf"(?m)^(?:create|update|put)\t{self.prefix}(.*)", dry.stdout)
                self.assertEqual(names, ["changed", "created"] + ["same"] * (command == "move"))
                done = self.shell(*words)
                self.assertEqual(self.texts(), self.WANTED)
                revision = int(re.search(r"the revision before was (\d+)", done.stderr)[1])
                self.assertEqual(self.get(f"/kv?prefix={self.prefix}&at={revision}")[:-1], list(before.values()))
                if command != "move":
                    self.assertEqual(self.records()[b"same"], before[b"same"])
                    with self.unchanged():
                        self.assertNotIn("to undo", self.shell(*words).stderr)
                        self.shell(*words, "--dry-run", "--exit-code")
                self.change("bob", {"theirs": "1"})
                again = self.undo(done)
                self.assertEqual(self.texts(), self.STORED | {"theirs": "1"})
                self.undo(again)
                self.assertEqual(self.texts(), self.WANTED | {"theirs": "1"})

    def test_values_need_a_terminal_or_diff(self):
        for command in COMMANDS:
            with self.subTest(command):
                words = self.prepare(command, self.STORED, self.WANTED)
                line = f"conure-repl {' '.join(words)} --dry-run"
                output = self.on_terminal(line)[1]
                self.assertIn("/changed\r\n-old-secret\r\n+new-secret\r\n", output)
                self.assertEqual(output.count("secret"), 2)
                for hidden in line + " --no-diff", line + " | cat", line + " --json | cat":
                    self.assertNotIn("secret", self.on_terminal(hidden)[1])
                self.assertIn("/created\n+new-secret\n", self.shell(*words, "--dry-run", "--diff").stdout)
                self.assertIn('"value":"new-secret"', self.shell(*words, "--dry-run", "--diff", "--json").stdout)
                done = self.shell(*words)
                self.assertNotIn("secret", done.stdout + done.stderr + self.undo(done).stdout)

    def test_a_concurrent_change_stops_the_whole_transaction(self):
        for command in COMMANDS[:-1]:  # undo.py tests that revert goes on without that key
            for name in "changed", "created":
                with self.subTest(f"{command} {name}"):
                    words = self.prepare(command, self.STORED, self.WANTED)
                    with self.before_transaction(1, lambda: self.change("bob", {name: "theirs"})):
                        done = self.shell(*words, status=4)
                    self.assertEqual(self.outcomes(done, "conflict"), [name])
                    self.assertEqual(self.texts(), self.STORED | {name: "theirs"})

    def test_a_long_plan(self):
        wanted = {f"{i:04}": "new" for i in range(1100)}
        for command in COMMANDS:
            with self.subTest(command):
                words = self.prepare(command, {"0000": "old"}, wanted)
                line = f"conure-repl {' '.join(words)} --dry-run"
                output = self.on_terminal(line)[1]
                self.assertRegex(output, "(?s)only 100 of 1099 lines .* --keys .*not atomic")
                self.assertEqual(output.count("\t" + self.prefix), 101)
                self.assertEqual(self.on_terminal(line + " --keys")[1].count("\t" + self.prefix), 1100)
                self.assertEqual(self.shell(*words, "--dry-run").stdout.count("\t" + self.prefix),
                                 101 if command == "import" else 1100)
                with self.before_transaction(2, lambda: self.change("bob", {"1099": "theirs"})):
                    done = self.shell(*words, status=4)
                self.assertRegex(done.stdout + done.stderr, "written +1099|(1024|2048) of \\d+ changes were applied")
                self.shell(*re.search(r" (revert --revisions .*)", done.stderr)[1].split())
                self.assertEqual(self.texts(), {"0000": "old", "1099": "theirs"})
                self.shell(*words)
                self.assertEqual(self.texts(), wanted)

    def test_a_signal_lets_the_transaction_finish(self):
        for command in COMMANDS:
            with self.subTest(command):
                words = self.prepare(command, {"0000": "old"}, {f"{i:04}": "new" for i in range(2100)})
                with self.before_transaction(2, lambda: [self.process.terminate() for _ in range(2)]):
                    done = self.shell(*words, status=1)
                self.assertRegex(done.stderr, r"(?s)interrupted.* 2048 of \d+ changes were applied\n")
                self.shell(*re.search(r" (revert --revisions .*)", done.stderr)[1].split())
                self.assertEqual(self.texts(), {"0000": "old"})

    def test_a_signal_ends_a_script(self):
        words = self.prepare("import", self.STORED, self.WANTED)
        with self.before_transaction(1, lambda: self.process.terminate()):
            self.shell(stdin=f"{' '.join(words)}\nput {self.prefix}later 1\n", status=1)
        self.assertEqual(self.texts(), self.WANTED)

    def test_locks_of_etcd_are_left_alone(self):
        lease = int(self.shell("lease", "create", "1h").stdout)
        self.change("root", {f"a/{lease:x}": ""}, lease=lease)
        self.shell("backup", self.folder / "backup")
        export = self.shell("export", self.prefix).stdout
        with self.unchanged():
            for command in "copy", "move":
                self.assertIn("a lock", self.shell(command, self.prefix + "a/", self.prefix + "b/", "--prefix").stdout)
                self.shell(command, f"{self.prefix}a/{lease:x}", self.prefix + "b", status=4)
        self.change("root", {f"a/{lease:x}": None})
        for words in [], [self.folder / "backup", "--only", self.prefix]:
            self.assertIn("skipped          1", self.shell("import", *words, stdin=export).stdout)
        self.assertEqual(self.texts(), {})

    def test_a_copy_can_be_repeated_without_overwrite(self):
        self.shell(*self.prepare("copy", {"same": "1"}, self.WANTED)[:-1])
        self.assertEqual(self.texts(), self.WANTED)


class Undo(Case):
    def test_deployments_are_undone_in_reverse(self):
        states = [{"a": "0", "b": "0"}, {"a": "1", "c": "1"}, {"a": "2", "b": "2"}]
        runs = [self.put_file(csv_of(state), "--delete") for state in states]
        with self.unchanged():
            self.assertIn("changed later by token:root", self.undo(runs[1], status=4).stdout)
        for run, state in zip(reversed(runs), [states[1], states[0], {}]):
            self.undo(run)
            self.assertEqual(self.texts(), state)

    def test_later_changes_are_kept(self):
        done = self.put_file("key,value\na,1\nb,1\n")
        self.change("bob", {"a": "theirs"})
        self.assertIn("a\tchanged later by token:bob", self.undo(done, status=4).stdout)
        self.assertEqual(self.texts(), {"a": "theirs"})
        self.shell("revert", self.prefix, "--prefix", "--revisions=1", status=3)

    def test_a_key_that_revert_must_skip_is_a_difference(self):
        revisions = re.search(r"--revisions[ =]\S+", self.put_file("key,value\na,1\n").stderr)[0].split()
        self.change("bob", {"a": "theirs"})
        self.shell("revert", self.prefix, "--prefix", *revisions, "--dry-run", "--exit-code", status=6)

    def test_a_moved_key_returns_with_a_ttl(self):
        self.put("one", "v", "--ttl", "1h")
        self.undo(self.shell("move", self.prefix + "one", self.prefix + "two"))
        self.assertEqual(self.texts(), {"one": "v"})
        self.assertTrue(3000 < self.ttls()["one"] <= 3600)

    def test_any_prefix_can_be_pasted(self):
        for prefix in "-x/", "it's $HOME *\\\\/", "new\\nline\\xff\\x00/", "größe/":
            self.put("source/k", "v")
            self.undo(self.shell("move", "-e", "--prefix", "--", self.prefix + "source/", prefix))
            self.assertEqual(self.shell("scan", "-e", "--", prefix).stdout, "")
            self.assertEqual(self.texts(), {"source/k": "v"})

    def test_json_and_the_prompt(self):
        result = json.loads(self.put_file("key,value\na,1\n", "--json").stdout)
        self.assertEqual((result["written"], result["revision"]), (1, self.records()[b"a"]["revision"]))
        self.assertLess(result["revision_before"], result["revision"])
        self.assertEqual(result["undo"],
                         f"conure-repl --server {self.server} revert --revisions {result['revision']} "
                         f"--prefix {self.prefix}")
        output = self.on_terminal("conure-repl", ("> ", f"copy {self.prefix}a 'a b'\n"), ("written", "exit\n"))[1]
        self.assertRegex(output, r"run: revert --revisions \d+ --prefix 'a b'")


class Import(Case):
    def test_counts(self):
        self.change("root", {"same": "1", "changed": "old", "extra": "1"})
        text = csv_of({"same": "1", "changed": "new", "created": "new"})
        result = json.loads(self.put_file(text, "--dry-run", "--delete", "--json").stdout)
        self.assertEqual([result[name] for name in ("new", "changed", "deleted", "unchanged")], [1, 1, 1, 1])
        self.assertEqual([(each["type"], each["key"][len(self.prefix):]) for each in result["changes"]],
                         [("update", "changed"), ("create", "created"), ("delete", "extra")])
        done = self.put_file(text, "--if-absent")
        self.assertEqual((done.stdout, notes(done)), ("written          1\nunchanged        2\n", []))
        self.assertEqual(self.texts()["changed"], "old")
        self.assertIn("the file lacks: 1; --delete", self.put_file(text).stderr)

    def test_a_shorter_list(self):
        self.put_file("hosts: [db1, db2, db3]", "--format=yaml")
        self.put_file("hosts: [db2, db3]", "--format=yaml", "--delete")
        self.assertEqual(self.texts(), {"hosts/0": "db2", "hosts/1": "db3"})

    def test_a_wrong_file_deletes_nothing(self):
        self.put("a", "1")
        with self.unchanged():
            self.assertIn("the file is empty",
                          self.put_file("{}", "--format=json", "--delete", "--yes", status=1).stderr)
            self.assertIn("would delete all", self.put_file("key,value\nb,1\n", "--delete", status=1).stderr)
            self.shell("import", "--delete", "--prefix=", stdin="key,value\nb,1\n", status=2)
            self.assertIn("end --only", self.put_file("key,value\nb,1\n", "--delete", "--only=b", status=2).stderr)

    def test_a_late_error_writes_nothing(self):
        self.node.expect_limits("request_size")
        text = csv_of({str(i): "v" for i in range(3000)})
        for end, error in ("z\n", "line 3002: the value is missing"), ("z," + "x" * 2 * MIB, "line 3002: "):
            self.assertIn(error, self.put_file(text + end, status=1).stderr)
        self.assertIn("line 3002: ", self.put_file(text + end, "--dry-run", status=1).stderr)
        self.assertEqual(self.texts(), {})

    def test_keys_that_expire(self):
        lease = int(self.shell("lease", "create", "2h").stdout)
        self.change("root", {"a/own": "v"}, ttl="1h")
        self.change("root", {"a/shared": "v"}, lease=lease)
        at = self.change("root", {"a/stays": "v"})
        reader = self.node.shell("token", "create", "reader", "--read", "")
        for token, options in (reader, []), (self.token, [f"--at={at}"]), (self.token, ["--search=v"]):
            self.token = token
            export = self.shell("export", self.prefix + "a/", *options).stdout.replace("/a/", "/b/")
            self.token = self.tokens["root"]
            self.shell("delete", self.prefix + "b/", "--prefix")
            self.shell("import", stdin=export)
            ttls = self.ttls()
            self.assertTrue(3000 < ttls["b/own"] <= 3600 < ttls["b/shared"] <= 7200 and "b/stays" not in ttls, ttls)
        with self.unchanged():
            self.shell("import", "--dry-run", "--exit-code", stdin=export)
            self.assertIn("has a TTL", self.put_file("key,value\nb/own,new\n", "--yes", status=1).stderr)
            done = self.shell("import", "--prefix", self.prefix + "b", "--delete", stdin="key,value\nstays,v\n")
            self.assertEqual(done.stderr.count("not deleted"), 2)

    def test_a_stored_key_with_a_lease(self):
        lease = int(self.shell("lease", "create", "1h").stdout)
        self.change("root", {"k": "old"}, lease=lease)
        export = self.shell("export", self.prefix).stdout
        self.assertIn("will expire", self.put_file("key,value\nk,old\n", "--dry-run", "--exit-code", status=6).stderr)
        self.change("root", {"k": "new"}, lease=lease)
        self.shell("import", stdin=export)
        self.assertEqual((self.texts(), self.records()[b"k"]["lease"]), ({"k": "old"}, lease))

    def test_an_unknown_ttl(self):
        text = '{"key":"session","value":"v","lease":7}\n{"key":"stays","value":"v"}\n{"count":2,"more":false}\n'
        self.assertIn("--assume-ttl", self.put_file(text, status=1).stderr)
        self.assertEqual(self.texts(), {})
        self.assertIn("skipped          1", self.put_file(text, "--yes").stdout)
        self.assertEqual(list(self.texts()), ["stays"])
        self.put_file(text, "--dry-run", "--exit-code", status=6)
        self.put_file(text, "--assume-ttl=1h")
        self.assertEqual(self.ttls(), {"session": 3600})
        self.put_file(text, "--dry-run", "--exit-code")

    def test_a_stale_export_of_several_pages(self):
        self.change("root", {f"{i:04}": "v" for i in range(1500)}, ttl="1h")
        for options in [], ["--search=v"]:
            self.assertEqual(self.shell("export", self.prefix, "--stale", *options).stdout.count('"lease":'), 1500)
        with self.before_each_request(lambda _: self.change("bob", {"new" + os.urandom(4).hex(): "v"})):
            *lines, end = map(json.loads, self.shell("export", self.prefix, "--stale").stdout.splitlines())
        self.assertEqual((len(lines), max(line["revision"] for line in lines)), (1501, end["revision"]))

    def test_many_leases_take_few_requests(self):
        self.change("root", {f"{i * 7919 % 2500}": "v" for i in range(2500)}, ttl="1h")
        with self.before_transaction(0, None) as responses:
            lines = self.shell("export", self.prefix).stdout.splitlines()[:-1]
        self.assertEqual([3000 < json.loads(line)["ttl"] <= 3600 for line in lines], [True] * 2500)
        self.assertLess(len(responses), 20)

    def test_few_keys_in_a_large_store_read_little(self):
        self.change("root", {f"{i:05}": "v" for i in range(40_000)})
        wanted = {f"{self.prefix}{i:05}": "v" if i % 3 else "new" for i in range(0, 40_000, 5000)}
        with self.before_transaction(0, None) as responses:
            self.assertEqual(self.shell("import", stdin=csv_of(wanted)).stdout,
                             "written          3\nunchanged        5\n")
        self.assertLess(sum(response.count(b"\n") for response in responses), 5000)
        self.assertIn("lacks: at least 1000;", self.put_file("key,value\n39999,v\n").stderr)

    def test_tokens(self):
        a, b = self.prefix + "a/", self.prefix + "b/"
        text = csv_of({f"{top}/{i}": "v" for top in "ab" for i in range(600)})
        root, self.token = self.token, self.node.shell("token", "create", "part", "--read", self.prefix, "--write", a)
        self.assertIn("b/0: the token may not write", self.put_file(text, status=1).stderr)
        self.put_file(text, "--dry-run", "--exit-code", status=6)
        self.assertEqual(self.texts(), {})
        self.token = self.node.shell("token", "create", "two", "--read", a, "--read", b, "--write", a, "--write", b)
        done = self.put_file(text)
        self.put_file(text, "--dry-run", "--exit-code")
        self.undo(done)
        self.put_file(text, "--delete", status=1)
        self.token = self.node.shell("token", "create", "blind", "--read", a, "--write", self.prefix)
        for option in "--dry-run", "--if-absent":
            self.assertIn("403", self.put_file(text, option, status=1).stderr)
        done = self.put_file(text)
        self.assertIn("may not read 600 of the keys", done.stderr)
        self.token = root
        self.assertEqual(len(self.texts()), 1200)
        self.undo(done)
        self.assertEqual(self.texts(), {})

    def test_a_large_file_needs_little_memory(self):
        """The keys take 100 MB, in no order, and the last line replaces the first."""
        count, limit = 10_000, 64 * MIB
        text = csv_of({f"{i * 7919 % count:05}": f"{i:010000}" for i in range(count)}) + "00000,last\n"
        if b"__asan_init" not in open(f"{self.node.build}/conure-repl", "rb").read():
            self.wrapper = ["prlimit", f"--data={limit}"]
        self.assertEqual(self.put_file(text).stdout, f"written          {count}\n")
        self.assertEqual(self.shell("get", self.prefix + "00000").stdout, "last")
        self.put_file(text, "--dry-run", "--exit-code")
        self.wrapper = ["env", f"TMPDIR={self.folder}/none"]
        self.assertIn("/none: No such file or directory; TMPDIR", self.put_file(text, status=1).stderr)
        self.put_file("key,value\nsmall,v\n")


class NoHistory(Case):
    flags, has_etcd = ("--history=0",), False

    def test_other_writers_do_not_stop_a_long_comparison(self):
        keys = {f"{i:05}": "v" for i in range(20_000)}
        self.assertIn("if the history can hold it", self.put_file(csv_of(keys)).stderr)
        with self.before_each_request(lambda _: self.change("bob", {"busy": "v"})):
            self.assertIn("unchanged        20000", self.put_file(csv_of(keys)).stdout)
        with self.unchanged():
            self.assertIn("cannot be undone", self.put_file("key,value\n00000,v\n", "--delete", status=1).stderr)


class Random(Case):
    PIECES = [b"a", b"b", b"/", b"\0", b"\xff", b"\x01", "é".encode(), b" "]

    def keys(self, count):
        def text(shortest):
            length = self.random.randint(shortest, 1 + count.bit_length() // 2)
            return b"".join(self.random.choices(self.PIECES, k=length))
        return {text(1): self.random.choice([b"", b"v", text(0)]) for _ in range(count)}

    def export_of(self, keys):
        lines = [{"key_base64": base64.b64encode(key).decode(), "value_base64": base64.b64encode(value).decode()}
                 for key, value in keys.items()]
        self.random.shuffle(lines)
        return "".join(json.dumps(line) + "\n" for line in [*lines, {"count": len(lines), "more": False}])

    def test_the_prefix_becomes_the_file_and_returns(self):
        seed = int(os.environ.get("CONURE_TEST_SEED", "1"))
        print(f"CONURE_TEST_SEED={seed}")
        self.random = random.Random(seed)
        for number in range(int(os.environ.get("CONURE_ROUNDS", "40"))):
            self.prefix = f"random{number}/"
            neighbours = {f"random{number}{end}": "v" for end in ("", ".", "0")}
            stored, wanted = (self.keys(self.random.choice([1, 3, 20, 300, 4000])) for _ in range(2))
            self.shell("import", "--if-absent", stdin=csv_of(neighbours))
            self.put_file(self.export_of(stored))
            self.assertEqual(self.values(), stored)
            before, text = self.records(), self.export_of(wanted)
            done = self.put_file(text, "--delete", "--yes")
            self.assertEqual(self.values(), wanted)
            self.assertEqual({key for key, line in self.records().items() if line == before.get(key)},
                             {key for key in wanted if stored.get(key) == wanted[key]})
            with self.unchanged():
                self.assertIn("written          0\ndeleted          0\n", self.put_file(text, "--delete").stdout)
            if stored != wanted:
                self.undo(done)
            self.assertEqual(self.values(), stored)
            self.shell("import", "--dry-run", "--exit-code", stdin=csv_of(neighbours))


if __name__ == "__main__":
    run_tests()
