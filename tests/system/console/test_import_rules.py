#!/usr/bin/python3
"""The console and conure-repl import the same files, and must store the same keys with the same expiry, or both refuse.

CONURE_FILES may name a folder with further files, which are compared in the same way.
"""

import base64
import gzip
import json
import os
import pathlib
import subprocess

from support.lib.testing import run_tests
from transfer_test import FilesTest

END = '{"count":2,"more":false,"next":null,"revision":9}\n'
HEADER = {"cluster_id": 1, "member_id": 2, "revision": 7}
LEASE = 0x694D77AA9E38260F  # too large for a number of JavaScript

# Goes through the dialogs as a user who agrees to everything. Returns the notes of the preview and the last message.
IMPORT = """
const [name, content, done] = arguments;
const find = selector => document.querySelector(selector);
const until = async condition => {
  while (!condition())
    await new Promise(resolve => setTimeout(resolve, 2));
  return condition();
};
const next = selector => until(() => find('.notice') ?? find(selector));
(async () => {
  document.querySelectorAll('.notice').forEach(notice => notice.remove());
  const button = await until(() => [...document.querySelectorAll('main button')].find(b => /Import/.test(b.innerText)));
  const input = await until(() => find('#import-file') ?? (find('dialog') ? null : button.click()));
  const files = new DataTransfer();
  files.items.add(new File([Uint8Array.fromBase64(content)], name));
  input.files = files.files;
  find('dialog .primary').click();
  (await next('#import-to')).form?.querySelector('.primary').click();
  const preview = (await next('dialog .summary')).closest('dialog'), notes = preview?.innerText ?? '';
  if (preview && !preview.querySelector('.primary')) {
    preview.close();
    return {notes, isRefused: false};
  }
  preview?.querySelector('.primary').click();
  const notice = await until(() => find('.notice'));
  return {notes: notes + notice.innerText, isRefused: notice.matches('.error') && !/no keys in/.test(notice.innerText)};
})().then(done);"""


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def lines(*entries):
    return "".join(json.dumps(entry) + "\n" for entry in entries)


def export(**members):
    """One key, which the members may rename."""
    return lines({"key": "a", "value": "1", "revision": 2, **members}) + END


def of_etcd(key, value, **more):
    return {"key": encoded(key), "create_revision": 2, "mod_revision": 2, "version": 1, "value": encoded(value), **more}


def etcd(*kvs, **more):
    return json.dumps({"header": HEADER, "kvs": kvs, "count": len(kvs), **more}, indent=1)


def consul(*keys, **more):
    return json.dumps([{"key": key, "flags": 0, "value": "MQ==", **more} for key in keys])


def page(key, has_more):
    return lines({"key": key, "value": "1", "revision": 2}, {"count": 1, "more": has_more, "next": key})


# The name, the content, and what the console must say.
ACCEPTED = [
    ("x.ndjson", export(key="é\n", value="\0\"") + lines({"key_base64": "/w==", "value_base64": "/\nw=="}) + END, ""),
    ("x.json", export(value="1") + export(value="2"), "Imported: 1 key"),
    ("x.json", page("a", True) + page("b", False), ""),
    ("x.json", "// saved today\n" + etcd(of_etcd("a/b", "1"), of_etcd("a/c", "")), ""),
    ("x.json", consul("a/", "a/b", flags=7), "2 keys have Consul’s flags"),
    ("x.json", '[{"key": "a", "value": "true"}, {"key": "b", "value": "a b"}]', ""),
    ("x.json", '[{"key": "a", "value": "YQ"}]', ""),
    ("x.txt", '{"key": "a", "value": "b"}\n', "selection"),
    ("x.jsonl", export(note=1), "a member that will not be imported: note"),
    ("x.csv", "\ufeffValue;Key\r\n1;a\r\n;\r\n\"2;\"\"\";a\r\n", "Imported: 1 key"),
    ("x.csv", "key,value\na, b\nc,d\n", "1 key has a space beside the separator"),
    ("x.csv", "key,value\nsame,1\n", "1 key is identical"),
    ("x.json", '{"count":0,"more":false,"next":null,"revision":9}\n', "no keys"),
    ("x.ndjson", export(lease=5, ttl=7200) + export(key="b", ttl="1h30m") + export(key="c", ttl=None), ""),
    ("x.ndjson", export(key="same", ttl=7200), "Imported: 1 key"),
    ("x.ndjson", export(key="own", ttl=7200) + export(key="shared", lease=5), "2 keys are identical"),
    ("x.ndjson", export(key="own", value="2", ttl=7200) + export(key="shared", value="2", ttl=7200, lease=5), ""),
    ("x.ndjson", export(key="shared", value="2", ttl=7200, lease="SHARED"), "Imported: 1 key"),
    ("x.csv", "key,value\nown,1\n", "identical, but it will expire"),
    ("x.json", etcd(of_etcd("a", "1", lease=5), of_etcd("own", "2", lease="5"), of_etcd("b", "1", lease="0")),
     "2 keys will be skipped: rules/a and others. The file does not say how long"),
    ("x.json", json.dumps([{"Key": "a", "Flags": 0, "Value": None, "Session": "adf4"}]), "--assume-ttl"),
    ("x.ndjson", export(key=f"lock/{LEASE:x}", lease=LEASE, ttl=7200) + export(), "etcd’s locks"),
]
REFUSED = [
    ("x.ndjson", page("a", True), "only part of a list"),
    ("x.ndjson", page("b", True) + page("a", False), "only part of a list"),
    ("x.json", etcd(of_etcd("a", "1"), more=True), "only part of a list"),
    ("x.ndjson", export()[:-len(END) - 1], "last line is incomplete"),
    ("x.ndjson", export()[:-9], "ends before the end"),
    ("x.json", etcd(of_etcd("a", "1"))[:-9], "ends before the end"),
    ("x.ndjson", END, "but none of them"),
    ("x.json", etcd({"key": "YQ==", "mod_revision": 2}), "no values"),
    ("x.ndjson", export() + '{"title":"Gone","status":410,"detail":"too old"}\n', "error response"),
    ("x.json", export(note=1), 'no member "note"'),
    ("x.json", consul("a", "b", "a"), "occurs again"),
    ("x.json", consul("a")[:-1] + ', {"key": "b", "value": "MQ=="}]', "--format consul"),
    ("x.json", consul("a", value="MQ"), "not valid base64"),
    ("x.json", '[{"key": "a", "value": "true"}]', "two ways"),
    ("x.json", '{"key": "a", "value": "b"}\n', "may contain settings"),
    ("x.properties", "key\tvalue\na\tb\n", "may contain settings"),
    ("x.ndjson", '{"key":"a","value":"1","key":"b"}\n' + END, "occurs twice"),
    ("x.ndjson", export(value="\ud800"), "valid Unicode"),
    ("x.ndjson", export() + export(key="b", ttl=0), '"ttl" must be'),
    ("x.ndjson", export(key=""), "key is empty"),
    ("x.ndjson", export() + export(key="k" * 1020), "longer than 1024"),
    ("x.csv", "key,value\na,1\nown,2\n", "rules/own has a TTL or a lease"),
    ("x.csv", "key,value\n" + "".join(f"{n},\n" for n in range(1024)) + "z," + "x" * ((1 << 20) + 1), "value"),
    ("x.csv", "a,b\n", "header key,value"),
    ("x.csv", b"key,value\na,\xf6\n", "UTF-8"),
    ("x.toml", '[db]\nhost = "db1"\n', "Convert TOML"),
    ("x.gz", gzip.compress(export().encode()), "conure-repl import x.gz"),
]
ONLY_FOR_THE_SHELL = {".env": 'A="a,b"\n', "x.yaml": "a: 1\n", "x.properties": "a=1\n",
                      "x.json": '{"count": 1, "header": "Welcome"}'}


class RulesTest(FilesTest):
    def setUp(self):
        super().setUp()
        self.lease = self.node.grant()
        self.open("#/keys/rules/")

    def reset(self):
        self.node.ask("DELETE", "/kv?prefix=rules/")
        puts = [{"key": "rules/same"}, {"key": "rules/own", "ttl": 4000}, {"key": "rules/shared", "lease": self.lease}]
        answer = self.node.ask("POST", "/txn", json.dumps({"then": [{"put": put | {"value": "1"}} for put in puts]}))
        return json.loads(answer)["revision"]

    def stored(self, before):
        """Each key with its value, whether it was written, and the TTL of its lease."""
        found = [json.loads(line) for line in self.node.ask("GET", "/kv?prefix=rules/&leases=true").splitlines()[:-1]]
        return [line | {"revision": line["revision"] > before, "lease": "lease" in line
                        and json.loads(self.node.ask("GET", f"/leases/{line['lease']}"))["ttl_s"]} for line in found]

    def by_shell(self, path):
        before = self.reset()
        is_utf16 = path.read_bytes()[:2] in (b"\xff\xfe", b"\xfe\xff")  # the console needs no option for that
        try:
            self.repl("import", path, "--prefix=rules/", "--yes", *["--encoding=UTF-16"] * is_utf16)
            return False, self.stored(before)
        except subprocess.CalledProcessError:
            return True, self.stored(before)

    def by_console(self, path):
        before = self.reset()
        result = self.browser.driver.execute_async_script(
            IMPORT, path.name, base64.b64encode(path.read_bytes()).decode())
        return (result["isRefused"], self.stored(before)), result["notes"]

    def compare(self, files, is_refused):
        for name, text, message in files:
            with self.subTest(name=name, text=text[:200]):
                text = text.replace('"SHARED"', str(self.lease)) if isinstance(text, str) else text
                path = pathlib.Path(self.write(name, text))
                outcome, notes = self.by_console(path)
                self.assertEqual(outcome, self.by_shell(path), notes)
                self.assertEqual(outcome[0], is_refused, notes)
                self.assertIn(message, notes)

    def test_both_store_the_same(self):
        self.compare([*ACCEPTED, ("x.csv", "key\tvalue\né\t1\n".encode("utf-16"), "")], False)

    def test_both_refuse(self):
        self.node.expect_limits("request_size")
        self.compare(REFUSED, True)

    def test_console_names_the_command_for_other_formats(self):
        self.repl("backup", os.path.join(self.folder, "a backup"))
        for name, text in ONLY_FOR_THE_SHELL.items():
            self.write(name, text)
        for path in pathlib.Path(self.folder).iterdir():
            with self.subTest(path.name):
                (is_refused, _), notes = self.by_console(path)
                self.assertEqual((is_refused, self.by_shell(path)[0]), (True, False))
                self.assertIn("“conure-repl import " + path.name.replace("a backup", "'./a backup'"), notes)

    if "CONURE_FILES" in os.environ:
        def test_further_files(self):
            for path in sorted(pathlib.Path(os.environ["CONURE_FILES"]).rglob("*")):
                if path.is_file():
                    with self.subTest(str(path)):
                        outcome, notes = self.by_console(path)
                        self.assertEqual(outcome, self.by_shell(path), notes)


if __name__ == "__main__":
    run_tests()
