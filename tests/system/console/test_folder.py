#!/usr/bin/python3
"""The table of a folder; copying and renaming; the TTL; a value as a file."""

import json
import pathlib
import tempfile

from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from support.lib.testing import run_tests

# Runs the statement before each request for the value of a key.
BEFORE_READS = """
const send = window.send ??= fetch;
window.fetch = async (url, options) => {
  if (url.includes('/kv?key=')) { %s; }
  return send(url, options);
};"""


class FolderTest(EditorTest):
    def put_all(self, keys):
        self.node.ask("POST", "/txn", json.dumps({"then": [{"put": {"key": key, "value": key}} for key in keys]}))

    def rows(self):
        return self.browser.driver.execute_script(
            "return [...document.querySelectorAll('.contents tbody tr')].map(row => row.innerText)")

    def wait_for_row(self, *parts):
        self.browser.wait(lambda: any(all(part in row for part in parts) for row in self.rows()), f"the row {parts}")

    def copy(self, verb, name):
        self.browser.click(".panel button", verb)
        self.browser.find("#new-name").send_keys(Keys.CONTROL + "a")
        self.type(name, Keys.ENTER)

    def test_table_shows_details_and_changes(self):
        self.node.put("table/text", "a:\n  <b>")
        self.node.put("table/binary", b"\0\xffa")
        self.node.put("table/limit", "y" * (64 << 10))
        self.node.put("table/large", "x" * (1 << 20))
        self.node.put("table/sub/a", "")
        self.node.ask("PUT", "/kv/table/session?ttl=60h", "ann")
        self.open("#/keys/table/")
        self.wait_for_row("text", "a: <b>", "8 bytes", "never")
        self.wait_for_row("binary", "00 ff 61", "3 bytes")
        self.wait_for_row("limit", "yyy", "64 KiB")
        self.wait_for_row("large", "too large", "1 MiB")
        self.wait_for_row("session", "ann", "in 2 d")
        self.wait_for_row("sub/", "folder")
        self.browser.wait(lambda: len(self.browser.all(".contents td[title*=', revision']")) == 5, "the times")
        self.assertLess(self.browser.driver.execute_script(
            "return Math.max(...performance.getEntriesByType('resource')"
            ".filter(({name}) => name.includes('/kv?')).map(({transferSize}) => transferSize))"), 70000)
        self.node.put("table/text", "other")
        self.node.ask("DELETE", "/kv/table/binary")
        self.wait_for_row("text", "other")
        self.browser.wait(lambda: len(self.rows()) == 5, "the table without the deleted key")

    def test_table_shows_a_key_that_changes_all_the_time(self):
        self.node.put("busy/a", "first")
        self.open("#/keys/busy/")
        self.wait_for_row("first")
        self.browser.driver.execute_script(BEFORE_READS % "await send('kv/busy/a', {method: 'PUT', body: 'latest'})")
        self.node.put("busy/a", "second")
        self.wait_for_row("latest", "6 bytes")
        self.browser.driver.execute_script(BEFORE_READS % "await new Promise(() => {})")
        self.put_all(["busy/a", "busy/new"])
        self.wait_for_row("new")
        self.assertIn("bytes", self.rows()[0])  # not blank until the new value arrives

    def test_undo_of_a_rename_shows_the_old_name(self):
        self.node.put("name/before", "kept")
        self.open("#/keys/name/before")
        self.copy("Rename", "name/after")
        self.browser.find("h1", "after")
        self.browser.click(".notice button", "Undo")
        self.browser.find("h1", "before")
        self.browser.wait(lambda: self.value() == "kept", "the value")

    def test_undo_of_a_rename_keeps_a_value_whose_old_name_is_taken(self):
        self.put_all(["from/free", "from/taken"])
        self.open("#/keys/from/")
        self.copy("Rename", "to")
        self.browser.find("h1", "to/")
        self.node.put("from/taken", "other")
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "another client")
        self.assertEqual([self.node.get(key) for key in ("from/free", "from/taken", "to/free", "to/taken")],
                         ["from/free", "other", None, "from/taken"])

    def test_rename_names_the_keys_that_stay_behind(self):
        self.put_all(["left/a", "left/b", "right/a"])
        self.open("#/keys/left/")
        self.copy("Rename", " right ")
        self.browser.find("dialog", "Overwrite 1 key in right/?")
        self.node.put("left/late", "")
        self.browser.click("dialog .danger")
        notice = self.browser.find(".notice", "Moved 2 keys from left/ to right/. left/ still has 1 key")
        self.assertNotIn("Renamed", notice.text)
        self.assertEqual([self.node.get(key) for key in ("right/b", "left/late")], ["left/b", ""])

    def test_copy_shows_and_writes_only_what_differs(self):
        for folder in "one", "two":
            puts = [{"put": {"key": f"{folder}/{number:03}", "value": ""}} for number in range(150)]
            revision = json.loads(self.node.ask("POST", "/txn", json.dumps({"then": puts})))["revision"]
        self.node.put("one/149", "differs")
        self.open("#/keys/one/")
        self.copy("Copy", "two")
        self.browser.find("dialog", "149 keys are identical")
        self.assertEqual([line.text for line in self.browser.all("dialog summary")], ["~ two/149"])
        self.browser.click("dialog .danger")
        self.wait_for_value("two/149", "differs")
        self.assertEqual(self.node.ask("GET", "/kv?prefix=two/").count(f'"revision":{revision}}}'), 149)

    def test_copy_leaves_locks_and_expiring_targets_alone(self):
        lease = self.node.grant()
        for key in f"held/{lease:x}", "timed/a":
            self.node.ask("PUT", f"/kv/{key}?lease={lease}", "")
        self.node.put("held/a", "permanent")
        self.open("#/keys/held/")
        self.copy("Copy", "timed")
        self.browser.find(".notice.error", "timed/a has a TTL or a lease")
        self.copy("Rename", "free")
        self.browser.find(".notice", "Skipped 1 key of etcd’s locks")
        self.browser.find(".notice", "Moved 1 key")
        self.assertEqual([self.node.get(key) for key in (f"held/{lease:x}", f"free/{lease:x}", "timed/a")],
                         ["", None, ""])

    def test_cancelled_upload_keeps_what_was_typed(self):
        self.node.put("draft", "stored")
        self.open("#/keys/draft")
        self.edit("typed")
        self.browser.all("input[type=file]")[0].send_keys(str(pathlib.Path(__file__).resolve()))
        self.browser.click("dialog button", "Cancel")
        self.browser.wait(lambda: self.value() == "typed", "the typed text")
        self.focus_editor()
        self.save()
        self.wait_for_value("draft", "typed")

    def test_large_folder_has_pages(self):
        for first in range(0, 100000, 1000):
            self.put_all(f"many/{number:05}" for number in range(first, first + 1000))
        self.open("#/keys/many/")
        self.browser.find(".panel [role=status]", "100,000 keys")
        self.browser.click(".pages button", "Next")
        self.wait_for_row("many/00050")
        self.assertEqual(len(self.rows()), 50)
        self.browser.click(".pages button", "Previous")
        self.wait_for_row("many/00000")

    def test_copy_keeps_the_expiry_and_asks_before_it_overwrites(self):
        self.node.ask("PUT", "/kv/copy/a?ttl=5000s", b"\xff")
        self.node.put("copy/b", "b")
        self.open("#/keys/copy/a")
        self.copy("Copy", "copy/b")
        self.browser.find("dialog", "will be overwritten")
        self.node.put("copy/b", "newer")
        self.browser.click("dialog .danger")
        self.browser.find(".notice.error", "Nothing was written")
        self.assertEqual(self.node.get("copy/b"), "newer")
        self.copy("Copy", "copy/b")
        self.browser.click("dialog .danger")
        self.wait_for_value("copy/b", "\udcff")
        self.assertLess(self.node.lease_of("copy/b")["ttl_s"], self.node.lease_of("copy/a")["ttl_s"])
        self.browser.click(".notice button", "Undo")
        self.wait_for_value("copy/b", "newer")
        self.assertIsNone(self.node.lease_of("copy/b"))

    def test_folder_is_renamed_in_one_revision(self):
        lease = self.node.grant()
        self.node.ask("PUT", f"/kv/old/shared?lease={lease}", '"lease":"1"')
        self.node.ask("PUT", "/kv/old/sub/own?ttl=5000s", "own")
        self.put_all(f"old/{number}" for number in range(511))
        self.open("#/keys/old/")
        self.copy("Rename", "new")
        self.browser.find(".notice.error", "at most 512 keys")
        self.node.ask("DELETE", "/kv/old/0")
        self.copy("Rename", "new")
        self.browser.find("h1", "new/")
        lines = [json.loads(line) for line in self.node.ask("GET", "/kv?start=new/&end=old0").splitlines()[:-1]]
        self.assertEqual([line["key"][:4] for line in lines], ["new/"] * 512)
        self.assertEqual(len({line["revision"] for line in lines}), 1)
        self.assertEqual(self.node.get("new/shared"), '"lease":"1"')
        self.assertEqual(self.node.lease_of("new/shared")["id"], lease)
        self.assertIsNotNone(self.node.lease_of("new/sub/own"))
        self.assertIsNone(self.node.lease_of("new/1"))

    def test_copy_takes_at_most_11_mib(self):
        for number in range(11):
            self.node.put(f"heavy/{number}", b"\xff" * (1 << 20))
        self.node.put("heavy/more", "x")
        self.open("#/keys/heavy/")
        self.copy("Copy", "twin")
        self.browser.find(".notice.error", "11 MiB. Use conure-repl")
        self.assertIsNone(self.node.get("twin/0"))
        self.node.ask("DELETE", "/kv/heavy/more")
        self.copy("Copy", "twin")
        self.browser.find("h1", "twin/")
        self.assertTrue(all(self.node.get(f"twin/{number}") == "\udcff" * (1 << 20) for number in range(11)))

    def test_ttl_is_set_and_removed(self):
        self.node.put("ttl", "stored")
        self.open("#/keys/ttl")
        self.edit("typed")
        self.browser.click(".panel button", "TTL")
        self.browser.find("#ttl").send_keys("367d")
        self.assertFalse(self.browser.find("dialog .primary").is_enabled())
        self.type(Keys.BACKSPACE * 4, "7d", Keys.ENTER)
        self.browser.find(".notice", "expires in")
        self.assertEqual(self.node.lease_of("ttl")["ttl_s"], 7 * 86400)
        self.browser.click(".panel button", "TTL")
        self.browser.click("dialog button", "Never expire")
        self.browser.find(".notice", "does not expire")
        self.assertEqual((self.node.lease_of("ttl"), self.node.get("ttl"), self.value()), (None, "stored", "typed"))
        self.focus_editor()
        self.save()
        self.wait_for_value("ttl", "typed")

    def test_value_is_uploaded_and_downloaded_byte_for_byte(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.browser.command("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
        for name, data in (("a.bin", bytes(range(256)) * 3), ("a.txt", b"\xef\xbb\xbfa\r\nb\nc\r")):
            self.node.ask("PUT", f"/kv/file/{name}?ttl=5000s", "old")
            self.open(f"#/keys/file/{name}")
            self.browser.wait(lambda: self.value() == "old", "the value")
            (folder / f"upload-{name}").write_bytes(data)
            self.browser.all("input[type=file]")[0].send_keys(str(folder / f"upload-{name}"))
            self.browser.click("dialog .primary")
            self.browser.find(".notice", f"Saved file/{name}")
            self.assertEqual(self.node.get(f"file/{name}").encode(errors="surrogateescape"), data)
            self.assertIsNotNone(self.node.lease_of(f"file/{name}"))
            self.browser.click(".panel button", "Download")
            self.browser.wait(lambda: (folder / name).exists() and (folder / name).read_bytes() == data, "the file")
        (folder / "large").write_bytes(bytes((16 << 20) + 1))
        self.browser.all("input[type=file]")[0].send_keys(str(folder / "large"))
        self.browser.find(".notice.error", "at most 16 MiB")


if __name__ == "__main__":
    run_tests()
