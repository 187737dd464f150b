#!/usr/bin/python3
"""The editor: changing, saving and undoing, errors, and changes of others."""

import json

from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from support.lib.testing import run_tests


class ValueTest(EditorTest):
    def undo(self, text, count=1):
        """Undoes the last of so many changes with this notice. The node has a change before the page says so."""
        def notices():
            return [notice for notice in self.browser.all(".notice") if text in notice.text][count - 1:]
        self.browser.wait(notices, text)[0].find_element(By.TAG_NAME, "button").click()

    def test_saving_shows_the_difference_and_can_be_undone(self):
        self.node.put("edit/color", "red\n")
        self.open("#/keys/edit/color")
        self.browser.wait(lambda: self.value() == "red\n", "the value")
        self.edit("blue\n")
        self.save()
        self.wait_for_value("edit/color", "blue\n")
        self.browser.find(".notice", "Saved")
        self.focus_editor()
        self.type("green")  # editing continues
        self.save()
        self.wait_for_value("edit/color", "blue\ngreen")
        self.undo("Saved", count=2)
        self.wait_for_value("edit/color", "blue\n")
        self.browser.wait(lambda: self.value() == "blue\n", "the page shows the old value")

    def test_focus_stays_near_what_disappears(self):
        self.node.put("focus/a", "a")
        self.open("#/keys/focus/a")
        self.browser.find(".panel .danger", "Delete").send_keys(Keys.ENTER)
        self.browser.find(".notice", "Deleted")
        self.browser.wait(lambda: self.focused().get_attribute("aria-label") == "Format", "the focus moves")
        self.focus_editor()
        self.type(Keys.TAB)
        self.assertEqual(self.focused().tag_name, "summary")
        self.type(Keys.TAB)
        self.assertEqual(self.focused().text, "Undo")
        self.type(Keys.ENTER)
        self.wait_for_value("focus/a", "a")
        self.assertEqual(self.focused().tag_name, "summary")

    def test_errors_are_marked(self):
        for name, value, message in (("a.yaml", "a: 1\n b: 2\n", "✗ Line 2: bad indentation"),
                                     ("a.json", '{"a": 1,\n}', "✗ Line 2: a name in double quotes")):
            self.node.put(f"errors/{name}", value)
            self.open(f"#/keys/errors/{name}")
            self.browser.find(".panel .problem", message)
            self.browser.find(".editor .wrong", "✗ 2")

    def test_syntax_has_colours(self):
        for name, value, token in (("a.json", '{"a": 12}', ".cm-number"), ("a.yaml", "a: b # 12", ".cm-comment"),
                                   ("a.toml", 'a = "12"', ".cm-string")):
            self.node.put(f"colours/{name}", value)
            self.open(f"#/keys/colours/{name}")
            colour = self.browser.wait(lambda: self.browser.find(token, "12").value_of_css_property("color"))
            self.assertNotEqual(colour, self.browser.find(".CodeMirror").value_of_css_property("color"))

    def test_text_area_stands_in_for_codemirror(self):
        self.browser.command("Network.enable")
        self.browser.command("Network.setBlockedURLs", urls=["*/codemirror.js"])
        self.addCleanup(self.browser.command, "Network.setBlockedURLs", urls=[])
        self.node.put("plain", "a\r\nb")
        self.open("#/keys/plain")
        self.browser.find(".editor > textarea").send_keys(Keys.CONTROL + Keys.END)
        self.type("c")
        self.save()
        self.wait_for_value("plain", "a\r\nbc")

    def test_large_json_is_laid_out_as_a_whole(self):
        value = {f"name {number}": [number] for number in range(5000)}
        self.node.put("large.json", json.dumps(value).replace("], ", "],\n"))
        self.open("#/keys/large.json")
        self.browser.click("button[aria-label='Next part']")
        self.browser.click("button", "Pretty-print")
        self.browser.find(".panel [role=status]", "not saved")
        self.save()
        self.wait_for_value("large.json", json.dumps(value, indent=2))

    def test_changed_keys_still_expire(self):
        lease = json.loads(self.node.ask("POST", "/leases?ttl=600s"))["id"]
        self.node.ask("PUT", "/kv/lease/own?ttl=500s", "a")
        self.node.ask("PUT", f"/kv/lease/shared?lease={lease}", "a")
        for name in "shared", "own":
            self.open(f"#/keys/lease/{name}")
            self.browser.find(".panel [role=status]", "expires in")
            self.edit("b")
            self.save()
            self.wait_for_value(f"lease/{name}", "b")
            self.browser.click(".panel .danger", "Delete")
            self.wait_for_value(f"lease/{name}", None)
            self.undo(f"Deleted lease/{name}")
            self.wait_for_value(f"lease/{name}", "b")
        leased = self.node.ask("GET", "/kv?prefix=lease/&leases=true&keys_only=true")
        self.assertEqual(leased.count('"lease":'), 2)

    def test_changes_of_others_are_merged(self):
        self.node.put("merge/list", "1\n2\n3\n4\n5\n")
        self.open("#/keys/merge/list")
        self.browser.wait(lambda: self.value() == "1\n2\n3\n4\n5\n", "the value")
        self.edit("one\n2\n3\n4\nfive\n")
        self.node.put("merge/list", "1\n2\nthree\n4\nFIVE\n")
        button = self.browser.find(".notice button", "Compare")
        polls = "return performance.getEntriesByType('resource').filter(({name}) => name.includes('leases=')).length"
        self.browser.driver.execute_script("performance.clearResourceTimings()")
        self.browser.wait(lambda: self.browser.driver.execute_script(polls) >= 2, "further polls")
        button.click()  # they have not replaced it
        self.browser.click("dialog fieldset label", "Their lines")
        self.browser.click("dialog button", "Merge both")
        self.browser.wait(lambda: self.value() == "one\n2\nthree\n4\nFIVE\n", "the merged text")
        self.save()
        self.wait_for_value("merge/list", "one\n2\nthree\n4\nFIVE\n")

    def test_text_that_is_not_saved_is_kept(self):
        self.node.put("kept/a", "a")
        self.node.put("kept/b", "b")
        self.open("#/keys/kept/a")
        self.browser.wait(lambda: self.value() == "a", "the value")
        self.edit("unsaved")
        self.browser.click("[aria-level='2']", "b")
        self.browser.wait(lambda: self.value() == "b", "the other value")
        self.browser.driver.back()
        self.browser.wait(lambda: self.value() == "unsaved", "the text")
        self.save()
        self.wait_for_value("kept/a", "unsaved")

    def test_bytes_stay_as_they_are(self):
        values = {"crlf": b"a\r\nb\r\n", "mixed": b"a\r\nb\nc\rd", "mark": b"\xef\xbb\xbfa\nb",
                  "spaces": "a\u00a0\u200b\u2028\t b ".encode(), "nul": b"a\0b", "bad": b"a\xffb"}
        for name, value in values.items():
            self.node.ask("PUT", f"/kv/bytes/{name}", value)
            self.open(f"#/keys/bytes/{name}")
            is_hex = name in ("nul", "bad")
            self.browser.wait(lambda: "a" in self.value() or is_hex and "61" in self.value(), name)
            self.focus_editor()
            self.type(Keys.CONTROL + Keys.HOME)
            self.type("78 " if is_hex else "x")
            self.save()
            expected = b"x" + value if name != "mark" else b"\xef\xbb\xbfxa\nb"
            self.wait_for_value(f"bytes/{name}", expected.decode(errors="surrogateescape"))


if __name__ == "__main__":
    run_tests()
