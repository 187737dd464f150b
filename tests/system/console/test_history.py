#!/usr/bin/python3
"""Earlier moments: the past of a key and of a folder, versions, and restoring what was deleted."""

import time
from datetime import datetime, timezone

from editor_test import EditorTest
from support.lib.testing import run_tests


class HistoryTest(EditorTest):
    def revision(self):
        """The present one."""
        return self.node.ask("GET", "/kv?prefix=&count_only=true").split('"revision":')[1].split("}")[0]

    def test_deleted_folder_is_found_and_restored(self):
        for name in ("a", "b", "c#,%2F"):
            self.node.put(f"lost/{name}", f"value of {name}")
        self.node.ask("DELETE", "/kv?prefix=lost/")
        self.node.put("lost/b", "new")
        self.open()
        self.browser.click("a", "Restore deleted keys")
        self.browser.find("main td", "lost/")
        self.browser.click("main td button", "Restore")
        self.browser.find("dialog li", "2 keys will be restored")
        self.browser.click("dialog button.primary")
        self.browser.find(".notice", "Restored: 2 keys")
        self.assertEqual(self.node.get("lost/a"), "value of a")
        self.assertEqual(self.node.get("lost/c#,%2F"), "value of c#,%2F")
        self.assertEqual(self.node.get("lost/b"), "new")
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 2 keys")
        self.assertIsNone(self.node.get("lost/a"))
        self.assertEqual(self.node.get("lost/b"), "new")

    def test_keys_with_and_without_a_leading_slash_are_listed_together(self):
        for key in "/a", "b":
            self.node.put(key, "")
        self.node.ask("POST", "/txn", '{"then": [{"delete": {"key": "b"}}, {"delete": {"key": "/a"}}]}')
        self.open("#/keys?show=deleted")
        self.browser.find("main td", "several folders")

    def test_folder_is_restored_as_of_a_time(self):
        for key in ("changed", "deleted", "same"):
            self.node.put(f"config/{key}", "old")
        time.sleep(1.1)  # the address has whole seconds
        moment = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        time.sleep(1.1)
        self.node.put("config/changed", "new")
        self.node.put("config/created", "new")
        self.node.ask("DELETE", "/kv?key=config/deleted")
        self.open(f"#/keys/config/?at={moment}")
        self.browser.find(".moment", "Showing keys as of")
        self.browser.find("main", "1 key deleted, 1 key changed, 1 key created")
        self.browser.click("button", "Restore this folder")
        for text in ("1 key will be restored", "1 key will be overwritten", "1 key will be deleted"):
            self.browser.find("dialog li", text)
        self.assertRegex(self.browser.find("dialog p").text, r"restored to revision \d+, as they were at .*\d:\d\d")
        self.node.put("config/changed", "newer")  # somebody else does not wait
        self.browser.click("dialog button.primary")
        self.browser.find(".notice", "Skipped 1 key that another client changed")
        self.assertEqual(self.node.get("config/changed"), "newer")
        self.assertEqual(self.node.get("config/deleted"), "old")
        self.assertIsNone(self.node.get("config/created"))

    def test_moment_is_chosen_by_keyboard_and_part_of_the_address(self):
        self.node.put("clock", "then")
        then = self.revision()
        self.node.put("clock", "now")
        self.open(f"#/keys/clock?at={then}")
        self.browser.wait(lambda: self.value() == "then", "the value of that moment")
        self.browser.find(".difference .added", "now")
        slider = self.browser.find(".moment input[type=range]")
        slider.send_keys("\ue010")  # End: the present
        self.browser.wait(lambda: f"at={then}" not in self.browser.driver.current_url, "another moment")
        self.browser.find("main", "has not changed since then")
        self.browser.click("button", "Back to now")
        self.browser.wait(lambda: "at=" not in self.browser.driver.current_url, "now")

    def test_tree_waits_for_the_keys_of_another_moment(self):
        """A slow network, so that the tree is refreshed before it has them."""
        self.node.put("clock", "then")
        then = self.revision()
        self.node.put("later", "now")
        self.open(f"#/keys/clock?at={then}")
        self.browser.find("[role=treeitem]", "clock")
        self.browser.driver.execute_script("""
            const now = fetch;
            window.fetch = async (...request) => {
              await new Promise(resolve => setTimeout(resolve, 3000));
              return now(...request);
            };""")
        self.browser.click("button", "Back to now")
        self.browser.find("[role=treeitem]", "later")

    def test_versions_are_compared_and_restored(self):
        for value in ("red\n", "green\n", "blue\n"):
            self.node.put("color", value)
        self.open("#/keys/color")
        self.browser.click("summary", "Earlier versions")
        self.browser.find(".difference .removed", "green")
        self.browser.find(".difference .added", "blue")
        self.browser.all(".versions input[name=old]")[2].click()
        self.browser.find(".difference .removed", "red")
        self.browser.all(".versions button")[1].click()
        self.wait_for_value("color", "red\n")

    def test_versions_show_their_revisions(self):
        first, second = (self.node.put("shape", value) for value in ("round", "square"))
        self.open("#/keys/shape")
        self.browser.click("summary", "Earlier versions")
        self.browser.find(".versions tbody tr", "round")
        self.assertEqual(self.browser.all(".versions th")[2].text, "Revision")
        cells = self.browser.all(".versions td:nth-child(3)")
        self.assertEqual([cell.text for cell in cells], [str(second), str(first)])
        self.browser.find("h2", f"from revision {first} to revision {second}")


class SmallHistoryTest(EditorTest):
    flags = ("--history=1MiB",)

    def test_changes_that_cannot_be_undone(self):
        at = self.node.put("large/small", "v")
        for name in "ab":
            self.node.put(f"large/{name}", "line\n" * 200_000)
        for address, button, text in (("", "Delete this folder", "will probably not be able to undo"),
                                      (f"a?at={at}", "Delete this key", "may not be able to undo"),
                                      (f"?at={at}", "Restore this folder", "will probably not be able to undo")):
            self.browser.open("about:blank")
            self.open(f"#/keys/large/{address}")
            self.browser.click("button", button)
            self.browser.find("dialog .problem", text)
            self.assertTrue(self.node.get("large/a"))
        self.browser.find("dialog p", f"restored to revision {at}, as they were until")
        self.assertEqual(self.focused().text, "Cancel")
        self.browser.click("dialog button.danger", "Restore anyway")
        self.wait_for_value("large/a", None)

    def test_deleters_and_later_values_are_named(self):
        for value in "first", "rotated":
            for key in "db/password", "unrelated":
                self.node.put(key, value)
                self.node.ask("DELETE", f"/kv/{key}")
        self.open("#/keys/?show=deleted")
        self.browser.wait(lambda: len(self.browser.all("main td button")) >= 4)
        self.browser.all("main td button")[3].click()
        self.browser.find("dialog p", "Deleted by anonymous (1 key)")
        self.browser.find("dialog p", "1 key was later recreated and deleted again, including db/password (deleted by")


if __name__ == "__main__":
    run_tests()
