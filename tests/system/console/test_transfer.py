#!/usr/bin/python3
"""Export and import of a folder: files are exchanged with conure-repl, and nothing is written without a summary."""

import json
import os
import subprocess
import tempfile

from editor_test import EditorTest
from support.lib.testing import run_tests
from page_test import BUILD

NAMES = ("a", "c#,%2F?", "<img src=x>", "folder/", "ü\n\"")


class TransferTest(EditorTest):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="conure-transfer-")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=self.folder)

    def repl(self, *words):
        """The output of the shell, which has all rights."""
        program = [os.path.join(BUILD, "conure-repl"), "--data-dir", self.node.data]
        return subprocess.run([*program, *words], capture_output=True, check=True, text=True).stdout

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8", newline="") as file:
            file.write(text)
        return path

    def choose(self, folder, path):
        self.open(f"#/keys/{folder}")
        self.browser.click("main button", "Import")
        self.browser.find("#import-file").send_keys(path)
        self.browser.click("dialog .primary")

    def test_keys_with_and_without_a_leading_slash_are_imported(self):
        self.choose("", self.write("mixed.csv", "key,value\n/a,1\nb,2\n"))
        self.browser.find("dialog", "2 keys will be created")

    def test_export_is_read_by_the_shell_and_the_page(self):
        for name in NAMES:
            self.node.put(f"exported/{name}", f"value of {name}")
        self.node.ask("PUT", "/kv?key=exported/bytes%FF", b"\x00\xff")
        self.node.put("exported", "not in the folder")
        self.open("#/keys/exported/")
        self.browser.click("main button", "Export")
        path = os.path.join(self.folder, "exported.ndjson")
        self.browser.wait(lambda: os.path.exists(path), "the file")
        before = self.repl("export", "exported/")
        with open(path, encoding="utf-8") as file:
            lines = [json.loads(line) for line in file]
        self.assertEqual(lines[:-1], [json.loads(line) for line in before.splitlines()][:-1])
        self.assertEqual(lines[-1]["count"], len(NAMES) + 1)
        self.assertIn("unchanged        6", self.repl("import", "--dry-run", path))

        self.node.ask("DELETE", "/kv?key=exported/a")
        self.node.ask("PUT", "/kv?key=exported/c%23%2C%252F%3F&ttl=1h", "changed")
        self.choose("exported/", path)
        for text in ("1 key will be created", "1 key will be overwritten", "4 keys will be skipped"):
            self.browser.find("dialog", text)
        self.assertIsNone(self.node.get("exported/a"))
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find(".notice", "Imported: 2 keys")
        self.assertEqual([json.loads(line).get("value") for line in self.repl("export", "exported/").splitlines()],
                         [json.loads(line).get("value") for line in before.splitlines()])
        self.assertIn('"lease":', self.node.ask("GET", "/kv?prefix=exported/c&leases=true"))  # it still expires
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 2 keys")
        self.assertIsNone(self.node.get("exported/a"))
        self.assertEqual(self.node.get("exported/c#,%2F?"), "changed")

    def test_file_of_another_folder_can_be_put_here(self):
        path = self.write("table.csv", "\ufeffKey;Value\r\nstaging/list;\"a;\"\"b\"\"\"\r\n\r\nstaging/x/y;1\r\n")
        self.choose("prod/", path)
        self.browser.click("dialog button", "prod/list")
        self.browser.find("dialog", "2 keys will be created")
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.wait(lambda: self.node.get("prod/x/y") == "1", "the keys are here")
        self.assertEqual(self.node.get("prod/list"), 'a;"b"')
        self.assertIsNone(self.node.get("staging/list"))

    def test_spaces_and_columns_of_csv(self):
        self.choose("", self.write("noted.csv", "key,value,note\nspaced/a,1,\n"))
        self.browser.find(".notice.error", "more than two columns: keep only")
        self.choose("spaced/", self.write("spaced.csv", 'key, value\nspaced/a , blue\nspaced/b, " 1, " \n'))
        self.browser.click("dialog .primary", "Import 2 keys")
        self.browser.find(".notice", "Imported: 2 keys")
        self.assertEqual([self.node.get("spaced/a"), self.node.get("spaced/b")], ["blue", " 1, "])

    def test_wrong_and_incomplete_files_are_explained(self):
        self.choose("", self.write("wrong.json", '{"key":"wrong/a","value":"1"}\n{"key":"wrong/b"}\n'))
        self.browser.find(".notice.error", "Line 2: the value is missing")
        part = '{"key":"part/a","value":"1"}\n{"count":1,"more":true,"next":"part/a"}\n'
        self.choose("", self.write("part.json", part))
        self.browser.find("dialog .problem", "only part of a list: the keys after part/a are missing")
        self.assertIsNone(self.node.get("part/a"))

    def test_many_keys_are_written_and_an_interruption_is_continued(self):
        count = 5000
        lines = (f'{{"key":"many/{number}","value":"{number}"}}\n' for number in range(count))
        path = self.write("many.json", "".join(lines))
        self.choose("many/", path)
        self.browser.find("dialog", "5,000 keys will be created")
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

    def test_token_of_one_folder_exports_and_imports_only_this(self):
        self.node.put("own/a", "1")
        self.node.put("foreign/a", "1")
        token = self.repl("token", "create", "own", "--read", "own/", "--write", "own/").strip()
        self.addCleanup(self.repl, "token", "delete", "own")
        self.open_with(token, "#/keys/foreign/")
        self.browser.click("main button", "Export")
        self.browser.find(".notice.error", "lacks the permission 'read'")
        self.open_with(token, "#/keys/own/")
        self.browser.click("main button", "Export")
        self.browser.find(".notice", "Exported: 1 key")
        self.choose("own/", self.write("both.csv", "key,value\nown/a,2\nforeign/a,2\n"))
        self.browser.click("dialog button", "Keep the names")
        self.browser.find(".notice.error", "lacks the permission 'read' for foreign/a")
        self.assertEqual(self.repl("get", "own/a", "--raw"), "1")


if __name__ == "__main__":
    run_tests()
