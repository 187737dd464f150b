#!/usr/bin/python3
"""The tree of keys: finding, deleting and restoring them, whatever their names are."""

import json
import urllib.parse

from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from support.lib.testing import run_tests

HOSTILE = [b"#%2F, ?b=c&d+e\"'`\\" + b"\n", b"<script>alert(1)</script>", b"..", b"../x", b"//", b"a/", b"a/b",
           b"\0\xff\xfe", "ключ/値".encode(), b"x" * 1012]

RECORD_PROGRESS = """
window.progress = [];
new MutationObserver(() => progress.push(document.querySelector('dialog progress + p')?.textContent))
  .observe(document.body, {childList: true, subtree: true});"""


class KeysTest(EditorTest):
    def test_tree_is_used_with_the_keyboard(self):
        for key in "tree/a/1", "tree/a/2", "tree/b", "tree/cc":
            self.node.put(key, f"value of {key}")
        self.open("#/keys/tree/")
        self.browser.find("[role=treeitem][aria-selected=true]", "tree/").send_keys(Keys.ARROW_RIGHT)
        self.type("a", Keys.ARROW_RIGHT)
        self.browser.find("[role=treeitem][aria-level='3']", "2")
        self.type(Keys.ARROW_RIGHT, Keys.ARROW_DOWN, Keys.ENTER)
        self.browser.wait(lambda: self.value() == "value of tree/a/2", "the value")
        self.assertTrue(self.browser.driver.current_url.endswith("#/keys/tree/a/2"))

    def test_search_finds_keys_and_values(self):
        self.node.put("search/Needle", "")
        self.node.put("search/x", "a needle in the value")
        self.open()
        self.browser.find("input[type=search]").send_keys("needle")
        self.browser.find("[role=status]", "Matches: 2")
        self.browser.click("ul.rows a", "search/x")
        self.browser.wait(lambda: self.value() == "a needle in the value", "the value")
        self.browser.driver.refresh()  # the address contains the search
        self.browser.find("ul.rows a", "search/Needle")

    def test_value_with_many_comments_opens(self):
        self.node.put("x.conf", "# comment\n\n\n" * 40 + "listen 80;\n")
        self.open("#/keys/x.conf")
        self.browser.find("select option:checked", "Text")

    def test_phone_shows_the_key_in_place_of_the_tree(self):
        self.node.put("phone/a", "short")
        self.browser.resize(390, 800)
        self.addCleanup(self.browser.resize, 1280, 800)
        self.open("#/keys/phone/")
        self.browser.click("[role=treeitem]", "a")
        self.browser.wait(lambda: self.value() == "short", "the value")
        self.assertFalse(self.browser.find("main").find_element("css selector", ".tree").is_displayed())
        self.assertLess(self.browser.find("header").rect["height"], 90)  # two lines
        self.browser.click(".path a", "phone/")
        self.browser.find("[role=treeitem][aria-level='2']", "a")

    def test_tree_shows_changes_of_this_page_at_once(self):
        # The page's pauses of a second or more never end, so it does not poll.
        script = self.browser.command("Page.addScriptToEvaluateOnNewDocument", source="""
            const realTimeout = setTimeout;
            window.setTimeout = (fn, ms, ...rest) => ms >= 1000 ? 0 : realTimeout(fn, ms, ...rest);""")
        self.addCleanup(self.browser.command, "Page.removeScriptToEvaluateOnNewDocument", **script)
        self.node.put("slow/mine", "")
        self.open("#/keys/slow/mine")
        # Two folders are read, and then both again.
        count = "return performance.getEntriesByType('resource').filter(({name}) => name.includes('delimiter')).length"
        self.browser.wait(lambda: self.browser.driver.execute_script(count) >= 4, "the tree is read again")
        self.browser.click(".panel .danger", "Delete")
        self.browser.wait(lambda: all(row.text != "mine" for row in self.browser.all("[role=treeitem]")),
                          "the tree without the key")

    def count(self, prefix):
        answer = self.node.ask("GET", f"/kv?prefix={prefix}&count_only=true")
        return json.loads(answer)["count"]

    def test_deleted_folder_is_restored(self):
        for first in range(0, 20000, 1000):  # more than one request can delete
            self.node.ask("POST", "/txn", json.dumps({"then": [
                {"put": {"key": f"full/{number}", "value": str(number)}} for number in range(first, first + 1000)]}))
        self.open("#/keys/full/")
        self.browser.find("[role=status]", "20,000 keys")
        self.browser.click(".panel button", "Delete")
        button = self.browser.find("dialog .danger", "Delete 20,000 keys")
        self.assertFalse(button.is_enabled())
        self.type("full/", Keys.ENTER)
        self.browser.find(".notice", "Deleted 20,000 keys in full/")
        self.assertEqual(self.count("full/"), 0)
        self.node.put("full/7", "newer")
        self.browser.driver.execute_script(RECORD_PROGRESS)
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 19,999 keys. Skipped 1 key")
        self.assertIn("10,240 of 20,000 keys", self.browser.driver.execute_script("return progress"))
        self.browser.find(".panel [role=status]", "20,000 keys")
        self.assertEqual(self.count("full/"), 20000)
        self.assertEqual((self.node.get("full/7"), self.node.get("full/17999")), ("newer", "17999"))

    def test_step_of_a_folder_delete_ends_on_a_longest_key(self):
        for first in range(0, 16383, 381):
            self.node.ask("POST", "/txn", json.dumps({"then": [
                {"put": {"key": f"long/{number:05}", "value": ""}} for number in range(first, first + 381) if number]}))
        # The 1,024th and the 16,384th key, and the last one.
        for key in ("long/01023" + "k" * 1014, "long/a" + "%FF" * 1018, "long/b" + "k" * 1018, "long0"):
            self.node.ask("PUT", f"/kv?key={key}", "v")
        self.open("#/keys/long/")
        self.browser.find("[role=status]", "16,385 keys")
        self.browser.click(".panel button", "Delete")
        self.browser.find("dialog .danger", "Delete 16,385 keys")
        self.type("long/", Keys.ENTER)
        self.browser.find(".notice", "Deleted 16,385 keys in long/")
        self.assertEqual(self.count("long"), 1)
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 16,385 keys")
        self.assertEqual(self.count("long"), 16386)

    def test_hostile_keys_are_like_others(self):
        keys = {b"h/" + name: urllib.parse.quote(b"h/" + name, safe="") for name in HOSTILE}
        for key in keys.values():
            self.node.ask("PUT", f"/kv?key={key}", "old")
        for key, quoted in keys.items():
            with self.subTest(key):
                self.open(f"#/keys/{quoted.replace('%2F', '/')}?key={'1' if key.endswith(b'/') else ''}")
                self.browser.find("[role=treeitem][aria-selected=true]:not([aria-expanded])")
                self.browser.wait(lambda: self.value() == "old", "the value")
                self.edit("new")
                self.save()
                self.browser.wait(lambda: self.node.ask("GET", f"/kv?key={quoted}") == "new", "the key is saved")
                self.browser.find(".notice:last-child", "Saved")
                # The notices of a long key cover the button.
                self.browser.find(".panel .danger", "Delete").send_keys(Keys.ENTER)
                self.browser.wait(lambda: self.value() == "", "the key is deleted")
        self.assertEqual(self.count("h/"), 0)


if __name__ == "__main__":
    run_tests()
