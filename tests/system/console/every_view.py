"""Each view of the console, with data that only a token can read."""

import os

from editor_test import EditorTest

SECRET = "hunter2"
# The address of a view, and what it shows once it is complete.
VIEWS = {
    "#/keys": ("[role=treeitem]", "vault/"),
    "#/keys/vault/": (".contents", SECRET),
    "#/keys/vault/password": (".editor", SECRET),
    "#/keys/vault/?at={at}": (".panel", "1 key changed"),
    "#/keys/vault/?order=size": (".shares", "password"),
    "#/keys?search=hunter": (".result", "password"),
    "#/keys?show=deleted": (".deletions", "vault/gone"),
    "#/changes": (".lines", SECRET),
    "#/cluster": ("h1", "healthy"),
    "#/locks": (".owners", "vault/lock"),
    "#/leases": (".owners", "Renew"),
    "#/tokens": (".owners", "admin"),
}
# A fault takes seconds to be noticed, so by day it is tried with only some views.
TRIED = list(VIEWS) if os.environ.get("CONURE_NIGHTLY") else ["#/keys/vault/password", "#/cluster", "#/tokens"]


class EveryViewTest(EditorTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node.put("vault/gone", "")
        cls.node.ask("DELETE", "/kv/vault/gone")
        cls.at = cls.node.put("vault/password", "former")
        cls.node.put("vault/password", SECRET)
        cls.node.ask("POST", "/locks/vault%2Flock?ttl=1h")
        cls.admin = cls.node.shell("token", "create", "admin", "--all")

    def show(self, view, token):
        self.open_with(token, view.format(at=self.at))
        self.browser.find(*VIEWS[view])
        self.browser.find("#state .mark.good")

    def page_text(self):
        return self.browser.driver.execute_script("return document.body.textContent")
