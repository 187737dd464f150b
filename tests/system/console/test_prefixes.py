#!/usr/bin/python3
"""Tokens that may read only some prefixes."""

import json

from editor_test import EditorTest
from support.lib.testing import run_tests


class PrefixesTest(EditorTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for key in "team/a/color team/a/gone team/b/secret team/c/color team/c/gone web1 web2/x zone".split():
            cls.node.put(key, "needle")
        cls.admin = None
        cls.admin = cls.create(id="admin", read=[""], write=[""], tokens=True)

    @classmethod
    def create(cls, **token):
        return json.loads(cls.node.ask("POST", "/tokens", json.dumps(token), token=cls.admin))["token"]

    def names(self, level):
        return [name.text for name in self.browser.all(f"[aria-level='{level}'] .name")]

    def test_token_for_one_folder_begins_there(self):
        token = self.create(id="one", read=["team/a/"])
        self.assertEqual(json.loads(self.node.ask("GET", "/whoami", token=token)),
                         {"id": "one", "read": ["team/a/"], "write": [], "cluster": False, "tokens": False})
        self.open_with(token, "#/keys")
        self.browser.find("[role=treeitem][aria-level='3']", "color")
        self.browser.find(".panel h1", "team/a/")
        self.node.ask("PUT", "/kv/team/a/new", "", token=self.admin)
        self.browser.find("[role=treeitem]", "new")

    def test_tree_search_and_restore_cover_all_prefixes(self):
        prefixes = ["web", "team/c/", "team/a/", "team/a/color"]
        self.open_with(self.create(id="several", read=prefixes, write=prefixes), "#/keys/team/")
        self.browser.find("[role=treeitem]", "c/")
        self.assertEqual((self.names(1), self.names(2)), (["team/", "web1", "web2/"], ["a/", "c/"]))
        self.browser.find("input[type=search]").send_keys("needle")
        self.browser.find("[role=status]", "Matches: 6")

        self.browser.click("a", "Restore deleted keys")
        self.browser.find("[role=status]", "no matching deletions")
        keys = "team/a/gone", "team/b/secret", "team/c/gone"
        deletes = [{"delete": {"key": key}} for key in keys]
        self.node.ask("POST", "/txn", json.dumps({"then": deletes}), token=self.admin)
        self.browser.find("main td", "2 keys")
        self.browser.click("main td button", "Restore")
        self.browser.click("dialog button.primary")
        self.browser.find(".notice", "Restored: 2 keys")
        self.assertEqual(self.node.ask("GET", "/kv/team/c/gone", token=self.admin), "needle")


if __name__ == "__main__":
    run_tests()
