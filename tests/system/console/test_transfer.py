#!/usr/bin/python3
"""Export and import of a folder: files are exchanged with conure-repl, and nothing is written without a summary."""

import json
import os
from datetime import datetime, timezone

from selenium.webdriver.common.keys import Keys

from support.lib.testing import run_tests
from transfer_test import FilesTest

NAMES = ("a", "c#,%2F?", "<img src=x>", "folder/", "ü\n\"")


class TransferTest(FilesTest):
    def keys(self, prefix):
        return self.repl("scan", prefix, "--keys").split()

    def proposal(self):
        return [self.browser.find(f"#import-{name}").get_property("value") for name in ("from", "to")]

    def test_keys_with_and_without_a_leading_slash_are_imported(self):
        self.preview("", self.write("mixed.csv", "key,value\n/a,1\nb,2\n"))
        self.browser.find("dialog", "2 keys will be created")

    def test_export_is_read_by_the_shell_and_the_page(self):
        for name in NAMES:
            self.node.put(f"exported/{name}", f"value of {name}")
        self.node.ask("PUT", "/kv?key=exported/bytes%FF", b"\x00\xff")
        self.node.put("exported", "not in the folder")
        path = self.export("exported/", "exported.ndjson")
        before = self.repl("export", "exported/")
        with open(path, encoding="utf-8") as file:
            lines = [json.loads(line) for line in file]
        self.assertEqual(lines[:-1], [json.loads(line) for line in before.splitlines()][:-1])
        self.assertEqual(lines[-1]["count"], len(NAMES) + 1)
        self.assertIn("unchanged        6", self.repl("import", "--dry-run", path))

        self.node.ask("DELETE", "/kv?key=exported/a")
        self.node.ask("PUT", "/kv?key=exported/c%23%2C%252F%3F", "changed")
        self.preview("exported/", path)
        for text in ("1 key will be created", "1 key will be overwritten", "4 keys are identical"):
            self.browser.find("dialog", text)
        self.assertIsNone(self.node.get("exported/a"))
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find(".notice", "Imported: 2 keys")
        self.assertEqual([json.loads(line).get("value") for line in self.repl("export", "exported/").splitlines()],
                         [json.loads(line).get("value") for line in before.splitlines()])
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 2 keys")
        self.assertIsNone(self.node.get("exported/a"))
        self.assertEqual(self.node.get("exported/c#,%2F?"), "changed")

    def test_export_has_the_expiry_as_in_the_shell(self):
        lease = self.node.grant()
        self.node.ask("PUT", "/kv/timed/own?ttl=7200s", "1")
        self.node.ask("PUT", f"/kv/timed/shared?lease={lease}", "1")
        self.node.put("timed/lasting", "1")
        with open(self.export("timed/", "timed.ndjson"), encoding="utf-8") as file:
            ours, theirs = ([json.loads(line) for line in text.splitlines()[:-1]]
                            for text in (file.read(), self.repl("export", "timed/")))
        for line, other in zip(ours, theirs, strict=True):
            self.assertAlmostEqual(line.pop("ttl", 0), other.pop("ttl", 0), delta=600)
            self.assertEqual(line, other)
        moment = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        os.remove(file.name)
        with open(self.export(f"timed/?at={moment}", "timed.ndjson"), encoding="utf-8") as file:
            self.assertIn(f'"lease":{lease},"ttl":', file.read())

        self.node.put("later/own", "permanent")
        self.preview("later/", file.name)
        self.browser.click("dialog .primary", "Import 3 keys")
        self.browser.find(".notice", "Imported: 3 keys")
        self.assertEqual([bool(self.node.lease_of(key)) for key in self.keys("later/")], [False, True, True])
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 3 keys")
        self.assertEqual((self.keys("later/"), self.node.lease_of("later/own")), (["later/own"], None))

    def test_exported_folder_keeps_its_structure(self):
        for key in "stage/shop/db/host", "stage/shop/theme":
            self.node.put(key, "1")
        path = self.export("stage/", "stage.ndjson")
        self.choose("live/", path)
        self.browser.find("dialog p", "stage/shop/db/host becomes live/shop/db/host")
        self.type(Keys.ENTER)
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find(".notice", "Imported: 2 keys")
        self.assertEqual(self.keys("live/"), ["live/shop/db/host", "live/shop/theme"])

        text = self.repl("export", "stage/")
        for folder, name, proposal in (("live/", "stage (1).ndjson", ["stage/", "live/"]),
                                       ("live/", "saved.ndjson", ["", "live/"]),
                                       ("stage/", "saved.ndjson", ["stage/", "stage/"]),
                                       ("", "stage.ndjson", ["stage/", "stage/"])):
            self.browser.open("about:blank")
            self.choose(folder, self.write(name, text))
            self.assertEqual(self.proposal(), proposal)
        self.replace("#import-from", "stage/shop/db")
        self.browser.find("dialog .problem", "stage/shop/theme is not in stage/shop/db/")
        self.assertFalse(self.browser.find("dialog .primary").is_enabled())
        self.replace("#import-from", "stage/shop")
        self.replace("#import-to", " new/one " + Keys.ENTER)
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find(".notice", "Imported: 2 keys")
        self.assertEqual(self.keys("new/"), ["new/one/db/host", "new/one/theme"])

    def test_values_and_keys_that_grow_in_json(self):
        values = {f"grown/a/{name}": letter * 1_000_000 for name, letter in zip("abcde", '\0\0\0\1"')}
        for key, value in values.items():
            self.node.put(key, value)

        def check(prefix, notice):
            self.browser.find(".notice", notice)
            self.assertTrue(all(self.node.get(prefix + key[-1]) == value for key, value in values.items()))

        for verb, done, name in ("Copy", "Copied", "grown/b/"), ("Rename", "Renamed", "grown/c/"):
            self.open("#/keys/grown/a/")
            self.browser.find("h1", "a/")
            self.browser.click(".panel button", verb)
            self.replace("#new-name", name + Keys.ENTER)
            check(name, done)
        self.browser.all(".notice button:not(.quiet)")[-1].click()
        check("grown/a/", "Undone: 10 keys")
        self.node.ask("DELETE", "/kv?prefix=grown/b/")
        self.open("#/keys/grown/b/?show=deleted")
        self.browser.click("main td button", "Restore")
        self.browser.click("dialog .primary")
        check("grown/b/", "Restored: 5 keys")
        long = "".join(json.dumps({"key": "\1" * 1000 + str(n), "value": "\1" * 1000}) + "\n" for n in range(1024))
        self.preview("grown/d/", self.write("a.ndjson", long + "".join(
            json.dumps({"key": key[-1], "value": value}) + "\n" for key, value in values.items())))
        self.browser.click("dialog .primary", "Import 1,029 keys")
        check("grown/d/", "Imported: 1,029 keys")
        self.node.ask("DELETE", "/kv?prefix=grown/")

    def test_file_of_another_folder_can_be_put_here(self):
        path = self.write("table.csv", "\ufeffKey;Value\r\nstaging/list;\"a;\"\"b\"\"\"\r\n\r\nstaging/x/y;1\r\n")
        self.choose("prod/", path)
        self.replace("#import-from", "staging/" + Keys.ENTER)
        self.browser.find("dialog", "2 keys will be created")
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.wait(lambda: self.node.get("prod/x/y") == "1", "the keys are here")
        self.assertEqual(self.node.get("prod/list"), 'a;"b"')
        self.assertIsNone(self.node.get("staging/list"))

    def test_spaces_and_columns_of_csv(self):
        self.choose("", self.write("noted.csv", "key,value,note\nspaced/a,1,\n"))
        self.browser.find(".notice.error", "more than two columns: keep only")
        self.preview("spaced/", self.write("spaced.csv", 'key, value\nspaced/a , blue\nspaced/b, " 1, " \n'))
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find(".notice", "Imported: 2 keys")
        self.assertEqual([self.node.get("spaced/a"), self.node.get("spaced/b")], ["blue", " 1, "])

    def test_wrong_and_incomplete_files_are_explained(self):
        self.choose("", self.write("wrong.json", '{"key":"wrong/a","value":"1"}\n{"key":"wrong/b"}\n'))
        self.browser.find(".notice.error", "Line 2: the value is missing")
        part = '{"key":"part/a","value":"1"}\n{"count":1,"more":true,"next":"part/a"}\n'
        self.choose("", self.write("part.json", part))
        self.browser.find(".notice.error", "only part of a list: the keys after part/a are missing")
        self.assertIsNone(self.node.get("part/a"))

    def test_many_keys_are_written_and_an_interruption_is_continued(self):
        count = 5000
        lines = (f'{{"key":"many/{number}","value":"{number}"}}\n' for number in range(count))
        path = self.write("many.json", "".join(lines))
        self.preview("many/", path)
        self.browser.find("dialog", "5,000 keys will be created")
        self.browser.click("dialog button", "Show more (100 of 5,000 shown)")
        self.browser.wait(lambda: len(self.browser.all("dialog summary")) == 200, "the second page")
        self.node.put("many/7", "of somebody else")
        # The page stops after the first request.
        self.browser.driver.execute_script("""
            const real = fetch;
            let left = 1;
            window.fetch = (target, options) => target === './txn' && left-- <= 0
              ? Promise.resolve(new Response('{"detail":"the disk is full"}', {status: 507})) : real(target, options);
            window.repair = () => { window.fetch = real; };""")
        self.browser.click("dialog .primary", "Import 5,000 keys")
        self.browser.find("dialog .problem", "the disk is full")
        self.browser.driver.execute_script("repair()")
        self.browser.click("dialog .primary", "Continue")
        self.browser.find(".notice", "Skipped 1 key that another client changed")
        self.assertEqual(self.node.get("many/7"), "of somebody else")
        self.assertIn(f'"count":{count}', self.node.ask("GET", "/kv?prefix=many/&count_only=true"))
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 4,999 keys")
        self.assertIn('"count":1', self.node.ask("GET", "/kv?prefix=many/&count_only=true"))

    def test_import_whose_response_was_lost_is_counted_and_undone(self):
        self.preview("lost/", self.write("lost.csv", "key,value\na,1\nb,2\n"))
        self.browser.find("dialog", "2 keys will be created")
        self.browser.driver.execute_script("""
            const real = fetch;
            window.fetch = async (target, options) => {
              const response = await real(target, options);
              if (target !== './txn')
                return response;
              window.fetch = real;
              return new Response('{"detail":"the proxy has failed"}', {status: 500});
            };""")
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find("dialog .problem", "the proxy has failed")
        self.browser.click("dialog .primary", "Continue")
        self.assertNotIn("Skipped", self.browser.find(".notice", "Imported: 2 keys").text)
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 2 keys")

    def test_token_of_one_folder_exports_and_imports_only_this(self):
        self.node.put("own/a", "1")
        self.node.put("foreign/a", "1")
        token = self.repl("token", "create", "own", "--read", "own/", "--write", "own/").strip()
        self.addCleanup(self.repl, "token", "delete", "own")
        self.open_with(token, "#/keys/foreign/")
        self.browser.find(".summary-bar .problem", "lacks the permission 'read'")
        self.assertEqual(self.browser.all(".summary-bar button"), [])
        self.open_with(token, "#/keys/own/")
        self.browser.click("main button", "Export")
        self.browser.find(".notice", "Exported: 1 key")
        self.choose("own/", self.write("both.csv", "key,value\nown/a,2\nforeign/a,2\n"))
        self.replace("#import-to", Keys.ENTER)
        self.browser.find(".notice.error", "lacks the permission 'read' for foreign/a")
        self.assertEqual(self.repl("get", "own/a", "--raw"), "1")

    def test_nothing_is_imported_if_the_token_may_not_write_a_key(self):
        token = self.repl("token", "create", "half", "--read", "half/", "--write", "half/a").strip()
        self.addCleanup(self.repl, "token", "delete", "half")
        self.open_with(token, "#/keys/half/")
        self.preview("half/", self.write("half.csv", "key,value\na,1\nb,2\n"))
        self.browser.find(".notice.error", "your token may not write half/b")


if __name__ == "__main__":
    run_tests()
