#!/usr/bin/python3
"""Data belong to the token that has read them, and a token is offered only what it may do."""

import json

from selenium.webdriver.common.keys import Keys

from every_view import SECRET, TRIED, VIEWS, EveryViewTest
from support.lib.testing import run_tests

COUNT_REQUESTS = """
const real = fetch;
window.sent = [];
window.fetch = (target, options) => {
  sent.push(options.headers.Authorization);
  return real(target, options);
};"""
CHANGES = ("New key", "Import", "Copy …", "Rename", "Delete", "Save", "Upload", "TTL", "Restore", "Release", "Renew",
           "Revoke", "Add a node", "Replace", "Remove")


class AccessTest(EveryViewTest):
    def create(self, name, **rights):
        answer = self.node.ask("POST", "/tokens", json.dumps({"id": name, **rights}), token=self.admin)
        return json.loads(answer)["token"]

    def delete(self, name):
        self.node.ask("DELETE", f"/tokens/{name}", token=self.admin)

    def enter(self, token):
        self.browser.find("#token-text").send_keys(Keys.CONTROL, "a", Keys.NULL, token, Keys.ENTER)

    def assert_cleared(self):
        self.assertEqual(self.browser.find("main").text, "The cluster rejected your token.\nEnter a token")
        for text in SECRET, "vault":
            self.assertNotIn(text, self.page_text())

    def test_deleted_token_clears_every_view(self):
        for view in TRIED:
            with self.subTest(view):
                self.show(view, self.create("brief", read=[""], write=[""], tokens=True))
                self.delete("brief")
                self.browser.find("dialog", "The cluster rejected your token")
                self.browser.click("dialog button", "Cancel")
                self.assert_cleared()

    def test_rejected_token_takes_drafts_and_dialogs_along_and_is_not_sent_again(self):
        token = self.create("editor", read=[""], write=[""])
        self.show("#/keys/vault/password", token)
        self.edit("draft")
        self.type(Keys.CONTROL + "s")
        self.browser.find("dialog .difference", SECRET)
        self.delete("editor")
        self.browser.find("#token-text")
        self.assert_cleared()
        self.browser.driver.execute_script(COUNT_REQUESTS)
        self.browser.click("dialog button", "Cancel")
        self.browser.click("#views a", "Locks")
        self.enter(self.admin)
        self.browser.find(*VIEWS["#/locks"])
        self.browser.driver.back()
        self.browser.wait(lambda: self.value() == SECRET, "the stored value")
        self.assertEqual(set(self.browser.driver.execute_script("return sent")), {f"Bearer {self.admin}"})

    def test_another_token_does_not_see_what_the_former_one_has_read(self):
        self.show("#/keys/vault/password", self.admin)
        self.edit("draft")
        self.browser.click("#token")
        self.enter(self.create("shop", read=["shop/"], write=["shop/"]))
        self.browser.find(".panel .problem", "lacks the permission")
        for text in SECRET, "draft":
            self.assertNotIn(text, self.page_text())

    def test_token_that_was_pasted_with_other_characters_is_called_invalid(self):
        self.show("#/locks", self.admin)
        self.browser.click("#token")
        for text in f"{self.admin}\u200b", f"“{self.admin}”", f"Bearer {self.admin}":
            self.enter(text)
            self.browser.find("dialog[open] .problem", "This token is invalid")
        self.enter(f" {self.admin} ")
        self.browser.find(".notice", "now uses the token")
        self.browser.find(*VIEWS["#/locks"])

    def test_list_of_tokens_follows_other_clients(self):
        self.show("#/tokens", self.admin)
        self.browser.click("summary", "New token")
        self.browser.find("#token-id").send_keys("typed")
        self.create("elsewhere", read=[""])
        self.browser.find("main tr", "elsewhere")
        self.assertEqual(self.browser.find("#token-id").get_attribute("value"), "typed")
        self.delete("elsewhere")
        self.browser.wait(lambda: "elsewhere" not in self.page_text(), "the token disappears")

    def test_restore_leaves_out_the_keys_that_the_token_may_not_change(self):
        self.node.ask("PUT", "/kv/vault/open/new", "", token=self.admin)
        self.open_with(self.create("partial", read=["vault/"], write=["vault/open/"]), f"#/keys/vault/?at={self.at}")
        self.browser.click("button", "Restore this folder")
        self.browser.find("dialog", "Your token may not change 1 key")
        self.browser.click("dialog .primary")
        self.browser.find(".notice", "Restored: 1 key.")

    def test_read_only_token_is_offered_no_changes(self):
        token = self.create("reader", read=[""])
        views = VIEWS | {"#/leases": (".owners", " of 1 h"), "#/tokens": (".problem", "permission")}
        for view, shown in views.items():
            with self.subTest(view):
                self.open_with(token, view.format(at=self.at))
                self.browser.find(*shown)
                self.browser.wait(lambda: not [button for button in self.browser.all("main button")
                                               if button.text.startswith(CHANGES)], "no button for a change")


if __name__ == "__main__":
    run_tests()
