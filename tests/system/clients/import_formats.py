#!/usr/bin/python3
"""How conure-repl import tells the format of a file, and what it reads from exports, dumps and backups.

usage: import_formats.py BUILD [CLASS[.TEST] ...]
"""
import base64
import bz2
import gzip
import json
import lzma
import os
import subprocess
import sys
import tarfile
import threading
from pathlib import Path

from support.lib.node import STABLE_LEADER, Node, output_of
from support.lib.testing import run_tests
from system.clients.import_files import BUILD, Case, flatten

RELEASES = Path(__file__).parents[2] / "release/names/files"
END = '{"count":2,"more":false,"next":null,"revision":9}\n'
HEADER = {"revision": 7, "cluster_id": 1, "member_id": 2}


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def lines(*entries: object) -> str:
    return "".join(json.dumps(entry) + "\n" for entry in entries)


def listed(*values: str) -> str:
    return json.dumps([{"key": str(i), "value": value} for i, value in enumerate(values)])


def of_etcd(key: str, value: str, **more: object) -> dict[str, object]:
    return {"key": encoded(key), "create_revision": 2, "mod_revision": 2, "version": 1, "value": encoded(value), **more}


def ttls_of(node: Node, *keys: str) -> list[object]:
    return [(node.lease_of(key) or {}).get("ttl_s") for key in keys]


class Detection(Case):
    def test_doubts_and_losses_need_consent(self) -> None:
        for words, text, keys, message in (
                (["--format=export"], '{"key": "a", "value": "b", "db": {}}\n' + END, {"a": "b"},
                 '1 key has a member that cannot be kept ("db" in line 1)'),
                ([], '[{"key": "a", "value": "Yg==", "flags": 7}]', {"a": "b"}, "1 key has Consul's flags"),
                ([], "key,value\na, b\nc,d\ne ,f\n", {"a": " b", "c": "d", "e ": "f"},
                 '2 keys have a space beside the separator, which is stored (first "a" in line 2)')):
            self.check(words, {}, text, message, 1)
            self.check([*words, "--dry-run"], {}, text, message)
            self.assertEqual(self.shell("import", *words, "--yes", text=text)[2].count("warning"), 1)
            self.assertEqual(self.take_keys(), keys)
        for empty in self.shell("export", "none/")[1], "[]", json.dumps({"header": HEADER}):
            self.check([self.write("empty.json", empty)], {})

    def test_a_name_counts_only_if_the_content_has_no_other_meaning(self) -> None:
        for name, text in (
                (".env", "A=a,b"), (".env.local", "A=a,b"), ("x.env", 'A="a,b"'), ("x.properties", "A a,b"),
                ("x.YML", "\ufeff  A: a,b"), ("x.yaml", "{A: 'a,b'}"), (".env.json", '{"A": "a,b"}'),
                ("x.env", 'key,value\nA,"a,b"'), ("x.json", '{"key": "A", "value": "a,b"}\n' + END),
                ("x.json", '[{"key": "A", "value": "a,b"}]'), ("x.json", '// settings\n{"A": "a,b"}'),
                ("x.json", '[{"key": "A", "value": "YSxi", "flags": null}]'),
                ("x.json", "// saved today\n" + json.dumps({"kvs": [of_etcd("A", "a,b")], "header": HEADER})),
                ("x.json", json.dumps({"header": HEADER, "kvs": [of_etcd("A", "a,b")], "count": 1}, indent=2))):
            self.check([self.write(name, text)], {"A": "a,b"})
        self.check([self.write("x.json", '{"key": "A", "value": "a", "revision": 2}\n')], {"A": "a"}, "", "selection")
        self.check([self.write("x.env", "A=a,b"), "--csv"], {"A=a": "b"})
        self.check([self.write("x.json", '{"a": 1,\n"b": NaN}')], {}, message="line 2: invalid JSON", code=1)
        self.check([self.write("x.json", '[{"a": 2}]')], {}, message="the key is missing", code=1)

    def test_settings_may_have_the_members_of_an_export(self) -> None:
        for settings in (
                {"count": 1, "a": 2}, {"count": 1}, {"count": 0, "more": "less"}, {"header": "Welcome"},
                {"header": {"title": "Shop"}}, {"header": {"revision": 3}, "count": 1}, {"key": "a"},
                {"key": "a", "value": 2}, {"key": "a", "value": "b", "host": "c"},
                {"key": "a", "value": "b", "revision": 1, "host": "c"}, {"key": "a", "value": "b", "ttl": "never"},
                {"header": {"cluster_id": 1, "title": "Shop"}},
                {"error": "x"}, {"detail": "x"}, {"code": "DE", "message": "x"},
                {"title": "a", "status": "draft", "detail": "x"}, {"title": "a", "status": 1, "detail": "x", "b": 2},
                {"kvs": [{"key": "a", "value": "b"}]}):
            self.check([self.write("x.json", json.dumps(settings, indent=2))], flatten(settings))
            self.check([], {}, json.dumps(settings), "add --format json", 1)
        commented = self.write("x.json", '{"key": "a", "value": "b"} /* the entry so far does not count */\n')
        self.check([commented], {"key": "a", "value": "b"})

    def test_two_readings_need_a_format(self) -> None:
        entry = self.write("x.json", '{"key": "a", "value": "b"}\n')
        self.check([entry, "--yes"], {}, "", "add --format json if it has settings, or --format export", 1)
        self.check([entry, "--format=json"], {"key": "a", "value": "b"})
        self.check([entry, "--format=export"], {"a": "b"}, "", "selection")
        self.check([self.write("x.json", '{"count": 0, "more": false}')], {}, "", "two ways", 1)
        table = self.write("x.properties", "key\tvalue\na\tb\n")
        self.check([table], {}, "", "add --format properties if it has settings, or --format csv", 1)

    def test_base64_without_flags(self) -> None:
        greeting, long = encoded("Good morning"), "x" * 100
        for values in [greeting, ""], ["true", "8080"], [base64.encodebytes(long.encode()).decode()]:
            self.check(["--yes"], {}, listed(*values), "add --format consul to decode them, or --format export", 1)
        self.check([self.write("x.ndjson", listed(greeting))], {}, "", "two ways", 1)
        self.check(["--format=export"], {"0": greeting}, listed(greeting))
        self.check(["--format=consul"], {"0": "Good morning", "1": long},
                   listed(greeting, base64.encodebytes(long.encode()).decode()))
        self.check([], {"0": greeting, "1": "a b"}, listed(greeting, "a b"))
        self.check(["--only=0"], {"0": greeting}, listed(greeting, "a b"))
        self.check([], {"0": ""}, listed(""))
        self.check([], {"a": greeting}, lines({"key": "a", "value": greeting}) + END)
        self.check([], {"a": greeting}, json.dumps([{"key": "a", "value": greeting, "revision": 1}]))
        mixed = [{"key": "a", "value": "MQ==", "flags": 0}, {"key": "b", "value": "MQ=="}]
        for entries in mixed, mixed[::-1]:
            self.check(["--yes"], {}, json.dumps(entries), "only some entries", 1)
            self.check(["--format=consul"], {"a": "1", "b": "1"}, json.dumps(entries))

    def test_an_unknown_member_is_no_export(self) -> None:
        for text in (lines({"key": "a", "value": "b", "note": 1}) + END, '[{"key": "a", "value": "b", "note": 1}]',
                     json.dumps({"header": HEADER, "kvs": [of_etcd("a", "b", note=1)]})):
            self.check(["--yes"], {}, text, 'line 1: an export has no member "note"', 1)
            self.check([self.write("x.jsonl", text), "--yes"], {"a": "b"}, "", '"note" in line 1')
        self.check([self.write("x.json", text)], {}, "", 'an export has no member "note"', 1)

    def test_a_saved_error_response_is_no_configuration(self) -> None:
        ours = output_of("curl", "-s", self.node.url + "/kv?limit=x&prefix=")
        for text in (ours, '{"error":"x","code":3,"message":"x"}', '{"code":3,"message":"x","details":[]}',
                     '{"title":"Temporary Redirect","status":307,"detail":"x","code":"c","leader":null}',
                     lines({"key": "a", "value": "b", "revision": 1}) + ours):
            self.check([self.write("backup.json", text), "--yes"], {}, message="this is an error response", code=1)

    def test_the_error_names_the_format(self) -> None:
        for text in "HOSTS=a,b,c\n", 'title = "Shop"\n', "[db]\nhost = db1\n", "a: b, c", "a,b", "?":
            for words in [], [self.write("x.toml", text)]:
                self.check(words, {}, text, "csv, export or consul; TOML and INI are not supported\n", 1)
        self.check(["--format", "toml"], {}, "a = 1", "TOML and INI are not supported", 2)
        self.check(["--format", "env", "--csv"], {}, "A=a,b", "either", 2)
        self.check([self.write("x.csv", "a,b\n")], {}, "", "add --format csv\n", 1)
        self.check(["--csv"], {}, "Settings,\n\nkey,value\na,b\n", "line 3: the header must be the first line", 1)

    def test_a_named_pipe(self) -> None:
        path = Path(self.node.folder, "pipe.json")
        os.mkfifo(path)
        for text, keys, message in (listed("a"), {"0": "a"}, ""), ('{"a": 1}', {}, "add --format json"):
            threading.Thread(target=path.write_text, args=[text]).start()
            self.check([path.name], keys, "", message, 1 if message else 0)


class Entries(Case):
    def test_duplicates(self) -> None:
        self.check([], {"a": "2"}, "key,value\na,1\na,2\n")
        self.check([], {"a": "2"}, lines({"key": "a", "value": "1"}, {"key": "a", "value": "2"}) + END)
        twice = "[" + ",\n".join(json.dumps({"key": key, "flags": 0, "value": ""}) for key in "aba") + "]"
        for words in [], ["--format=consul"]:
            self.check(words, {}, twice, 'line 3: the key of line 1 occurs again: "a"', 1)

    def test_only_selects_in_every_format(self) -> None:
        for name, text in (("csv", "ab,1\nb, 2\n"), ("yaml", "ab: 1\nb: 2"), ("env", "b=2\nAB=1"),
                           ("export", lines({"key": "ab", "value": "1"}, {"key": "b", "value": "", "x": 1}) + END),
                           ("consul", '[{"key": "ab", "value": "MQ=="}, {"key": "b", "flags": 1}]')):
            key = "AB" if name == "env" else "ab"
            self.check(["--format", name, "--only", key[0], "--prefix=p"], {"p/" + key: "1"}, text)
            self.check(["--format", name, "--only", "p/", "--prefix=p"], {}, text, 'begins with "p/"', 3)
        self.check(["--only=a"], {}, "[]")
        self.check(["--only=a"], {}, "key,value\na,1\nb\n", "line 3: the value is missing", 1)

    def test_document_needs_a_format_with_documents(self) -> None:
        self.check([self.write("x.yaml", "a: 1\n---\na: 2\n"), "--document=2"], {"a": "2"})
        for words in [], ["--csv"], ["--format=json"], [self.write("x.env", "A=1")]:
            self.check([*words, "--document=1"], {}, "key,value\na,1\n", "--document: only", 2)

    def test_delete_needs_the_end_of_an_export(self) -> None:
        line = lines({"key": "a", "value": "1", "revision": 2})
        for text in line, lines(of_etcd("a", "1")), line + END + line:
            self.check(["--delete", "--prefix=p", "--yes"], {}, text, "it may be truncated", 1)
        self.check(["--delete", "--prefix=p", "--yes", "--format=export"], {}, "// none\n", "there is nothing in it", 1)
        self.check(["--delete", "--prefix=p", "--yes"], {"p/a": "1"}, line + END)
        for text in END, json.dumps({"header": HEADER, "count": 2}):
            self.check(["--delete", "--prefix=p", "--yes"], {}, text, "the number of the keys, but none", 1)

    def test_escapes_and_line_ends_at_the_end_of_a_block(self) -> None:
        """The file is read in blocks of 64 KiB."""
        tail = '\\"}{,\r\n"'
        for padding in range(65500, 65525):
            value = "x" * padding + tail
            self.check([], {"a": value}, lines({"key": "a", "value": value}) + END)
            self.check([], {"a": value}, 'key,value\r\na,"' + value.replace('"', '""') + '"\r\n')
            self.check([], {}, "key,value\r\na," + "x" * padding + "\r\nb\r\n", "line 3: ", 1)

    def test_ttl(self) -> None:
        for ttl, seconds in (300, 300), ("300s", 300), ("8784h", 8784 * 3600), (None, None):
            self.assertEqual(self.shell("import", text=lines({"key": "a", "value": "", "ttl": ttl}) + END)[0], 0)
            self.assertEqual((ttls_of(self.node, "a"), self.take_keys()), ([seconds], {"a": ""}))
        for invalid in 0, -5, "999ms", "8785h", "soon", "", True, [], "30s\0", "9" * 40:
            text = lines({"key": "a", "value": ""}, {"key": "b", "value": "", "ttl": invalid}) + END
            self.check(["--yes"], {}, text, 'line 2: "ttl" must be a duration', 1)

    def test_a_lease_without_a_ttl_does_not_become_permanent(self) -> None:
        for text in (lines({"key": "a", "value": "", "lease": 5}, {"key": "b", "value": "", "lease": 0}) + END,
                     json.dumps({"header": HEADER, "kvs": [of_etcd("a", "", lease="5"), of_etcd("b", "", lease="0")]}),
                     json.dumps([{"Key": key, "Flags": 0, "Value": None, "Session": session}
                                 for key, session in (("a", "adf4"), ("b", ""))])):
            self.assertEqual((self.shell("import", text=text)[0], self.take_keys()), (1, {}))
            self.assertEqual((self.shell("import", "--yes", text=text)[0], self.take_keys()), (0, {"b": ""}))


class Backups(Case):
    KEYS = {"a/own": "1", "a/plain": "2", "a/shared": "3", "a/twice": "4", "b/shared": "5"}
    TTLS = [601, None, 5000, None, 5000]
    backup: Path
    store: Path

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        source = cls.enterClassContext(Node(BUILD, *STABLE_LEADER))
        lease = source.grant()
        source.v3("kv/put", key=encoded("a/twice"), value=encoded("old"))  # from now on, versions are counted
        for key, value in cls.KEYS.items():
            expiry = "?ttl=601s" if "own" in key else f"?lease={lease}" if "shared" in key else ""
            source.ask("PUT", f"/kv/{key}{expiry}", value)
        source.ask("POST", "/locks/a?ttl=1h")
        cls.backup, cls.store = source.folder / "keys.json", source.data / "store/conure.db"
        source.shell("backup", str(cls.backup))
        output_of("etcdctl", f"--endpoints={source.etcd}", "snapshot", "save", source.folder / "etcd.db")
        source.stop()

    def test_keys_keep_their_ttl(self) -> None:
        dump = output_of(f"{BUILD}/conure-storaged", "--dump", self.store)
        self.assertIn('"version":2', dump)
        for words, text in ([self.backup], b""), ([], self.backup.read_bytes()), ([], dump):
            self.assertEqual(self.shell("import", *words, text=text)[0], 0)
            self.assertEqual((ttls_of(self.node, *self.KEYS), self.take_keys()), (self.TTLS, self.KEYS))

    def test_restore_of_a_dump_leaves_out_keys_that_expire(self) -> None:
        dump = Path(self.node.folder, self.write("dump", output_of(f"{BUILD}/conure-storaged", "--dump", self.store)))
        node = Node(BUILD, *STABLE_LEADER, has_etcd=False)
        self.assertIn("left out 3 keys with a lease or a TTL", node.restore(dump))
        with node:
            self.assertEqual(node.shell("scan", "--keys").split(), ["a/plain", "a/twice"])
            node.shell("import", "--if-absent", dump)
            self.assertEqual(ttls_of(node, *self.KEYS), self.TTLS)

    def test_only(self) -> None:
        self.assertEqual(self.shell("import", self.backup, "--only=b/", "--prefix=old")[0], 0)
        self.assertEqual((ttls_of(self.node, "old/b/shared"), self.take_keys()), ([5000], {"old/b/shared": "5"}))
        self.check([self.backup, "--only=c"], {}, "", "no key of the file", 3)

    def test_the_whole_file_is_verified(self) -> None:
        intact = self.backup.read_bytes()
        for text, message in ((intact[:-1], "truncated"), (intact[:10], "truncated"),
                              (intact[:-1] + bytes([intact[-1] ^ 1]), "damaged"), (intact * 2, "continues")):
            self.check(["--only=a/plain"], {}, text, message, 1)
        for option in "--format=json", "--encoding=latin1":
            self.check([self.backup, option], {}, "", "is a backup", 2)

    def test_other_files_get_advice(self) -> None:
        intact = self.backup.read_bytes()
        for text, message in ((gzip.compress(intact), "gzip -dc FILE |"), (lzma.compress(intact), "xz -dc FILE |"),
                              (bz2.compress(intact), "bzip2 -dc FILE |"), (self.store.read_bytes(), "data file"),
                              (self.backup.with_name("etcd.db").read_bytes(), "snapshot of etcd")):
            for words in [], ["--csv"], ["--encoding=latin1"]:
                self.check(words, {}, text, message, 1)
        self.check([self.store.parent], {}, "", "this is a folder", 1)
        self.check([], {"a": "x" * 20 + "CONUREDB"}, "key,value\na," + "x" * 20 + "CONUREDB")

    def test_backups_of_each_release(self) -> None:
        """They yield the same keys as a restore."""
        for archive in sorted(RELEASES.glob("*.tar.xz"))[1:]:  # 0.1 had no backups
            folder = Path(self.node.folder, archive.name)
            with self.subTest(archive.name), tarfile.open(archive) as files:
                files.extractall(folder, [file for file in files if file.name.startswith(("backup", "continuous"))])
                subprocess.run([BUILD / "conure-launch", "restore", folder / "backup", f"--data-dir={folder}/data"],
                               check=True, capture_output=True)
                dump = output_of(f"{BUILD}/conure-storaged", "--dump", folder / "data/store/conure.db")
                expected = [json.loads(line) for line in dump.splitlines()[:-1]]
                self.assertEqual(self.shell("import", folder / "backup")[0], 0)
                stored = [json.loads(line) for line in self.shell("export")[1].splitlines()[:-1]]
                self.assertEqual(*([(entry["key"], entry.get("value"), entry.get("value_base64"), "lease" in entry)
                                    for entry in entries] for entries in (stored, expected)))
                self.assertTrue(any("lease" in entry for entry in stored))
                self.node.ask("DELETE", "/kv?start=&end=")
                self.check([next(folder.glob("continuous/*/log-*"))], {}, "", "log file of a continuous backup", 1)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:])
