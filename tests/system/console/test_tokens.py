#!/usr/bin/python3
"""Access tokens: the first one, others with fewer rights, and deleting them. What a token may not read is not shown."""

import json
import urllib.error
from urllib.parse import quote

from support.lib.testing import run_tests
from page_test import PageTest, make_cluster

# A poll without a token reaches the node only after the tab has its first token.
LATE_POLL = """
    const real = fetch;
    window.fetch = async (target, options) => {
      if (target.startsWith('./nodes')) {
        window.poll = options.headers.Authorization ? 'with token' : 'held';
        while (!sessionStorage.getItem('token'))
          await new Promise(resolve => setTimeout(resolve, 50));
      }
      return real(target, options);
    };"""


class TokensTest(PageTest):
    def status(self, target, token=None):
        try:
            self.node.ask("GET", target, token=token)
            return 200
        except urllib.error.HTTPError as error:
            return error.code

    def test_a_token_that_may_not_list_is_asked_for_a_folder(self):
        with make_cluster(1) as cluster:
            node = cluster.nodes[0]
            node.shell("token", "create", "admin", "--all")
            token = node.shell("token", "create", "writer", "--write", "app/")
            self.browser.open(f"{node.url}/console/icon.svg")
            self.browser.driver.execute_script("sessionStorage.setItem('token', arguments[0])", token)
            self.open("#/keys", node)
            self.browser.find("form input[aria-label=Folder]")
            self.browser.open("about:blank")

    def test_expiry_is_shown_and_changed_permissions_are_noticed(self):
        with make_cluster(1) as cluster:
            node = cluster.nodes[0]
            for key in "one/a", "two/b":
                node.put(key, "v")
            token = node.shell("token", "create", "app", "--read", "one/", "--tokens", "--ttl", "2h")
            node.shell("token", "create", "brief", "--read", "one/", "--ttl", "1s")
            self.browser.open(f"{node.url}/console/icon.svg")
            self.browser.driver.execute_script("sessionStorage.setItem('token', arguments[0])", token)
            self.open("#/tokens", node)
            self.browser.find("main tr", "in 1 h 5")
            self.browser.find("main tr", "has expired")
            self.browser.click("#views a", "Keys")
            self.browser.find("[role=treeitem]", "one/")
            node.shell("token", "change", "app", "--read", "one/", "--read", "two/")
            self.browser.find("[role=treeitem]", "two/")
            node.shell("token", "change", "app", "--read", "two/")
            self.browser.wait(lambda: "one/" not in self.browser.find("[role=tree]").text, "the lost prefix is gone")
            self.browser.open("about:blank")

    def test_first_token_is_not_asked_for_because_of_an_earlier_request(self):
        with make_cluster(1) as cluster:
            script = self.browser.driver.execute_script
            self.open("#/tokens", cluster.nodes[0])
            script(LATE_POLL)
            self.browser.wait(lambda: script("return window.poll") == "held", "a poll")
            self.browser.click("button", "Create the token")
            self.browser.wait(lambda: script("return poll") == "with token" or self.browser.all("dialog"), "its end")
            self.assertEqual([dialog.text for dialog in self.browser.all("dialog")], [])
            self.browser.open("about:blank")

    def test_tokens_from_the_first_to_the_last(self):
        self.node.put("app/color", "blue")
        self.node.ask("POST", f"/locks/{quote('app/<b>x', safe='')}?ttl=10m&client=ann")
        self.node.ask("POST", "/locks/secret?ttl=10m&client=eve")
        self.open("#/tokens")
        self.browser.find("main", "every client must authenticate")
        self.browser.click("button", "Create the token")
        admin = self.browser.find("#secret").get_attribute("value")
        self.assertEqual(self.status("/kv?key=app/color"), 401)
        self.assertEqual(self.status("/kv?key=app/color", admin), 200)
        self.browser.find("main tr", "used in this tab")

        self.browser.click("summary", "New token")
        self.browser.find("#token-id").send_keys("a b")
        self.browser.click("button", "Create the token")
        self.browser.find(".problem", "letters")
        self.browser.find("#token-id").send_keys("\ue003\ue003-part")
        self.browser.click("button", "Create the token")
        self.browser.find(".problem", "Choose at least one permission")
        self.browser.find("#token-read").send_keys("app")
        self.browser.find(".hint", "app also matches")
        self.browser.find("#token-read").send_keys("/\napp2/<i>")
        self.browser.click("button", "Create the token")
        self.browser.find("h2", "a-part")
        part = self.browser.find("#secret").get_attribute("value")
        self.browser.find("main tr", "read keys that start with app2/<i>")
        tokens = json.loads(self.node.ask("GET", "/tokens", token=admin))["tokens"]
        self.assertEqual(tokens[0], {"id": "a-part", "read": ["app/", "app2/<i>"], "write": [], "cluster": False,
                                     "tokens": False})

        self.open_with(part, "#/locks")
        self.browser.find(".problem", "permission to list all locks")
        self.browser.find("#lock-name").send_keys("app/")
        self.browser.find("main tr", "app/<b>x")
        self.assertNotIn("secret", self.browser.find("main").text)
        self.browser.wait(lambda: not self.browser.all("main tr button")[0].is_displayed(), "no Release")

        self.open_with(part, "#/changes")
        self.browser.find("main li", "app/color")

        self.node.ask("PUT", "/kv/app/session?ttl=600s", "ann", token=admin)
        self.open_with(part, "#/keys")
        self.browser.click("[role=treeitem]", "app/")
        self.browser.click("[role=treeitem]", "session")
        self.browser.find(".panel [role=status]", "expires in")

        self.open_with(admin, "#/tokens")
        self.browser.find("main tr button[aria-label='Delete a-part']").click()
        self.browser.click("dialog .danger")
        self.browser.wait(lambda: self.status("/kv?key=app/color", part) == 401, "the token is deleted")
        self.browser.wait(lambda: len(self.browser.all("main tbody tr")) == 1, "the list is shorter")
        self.browser.click("main tr button")
        self.browser.find("dialog", "This is the last token")
        self.assertEqual(self.browser.all("dialog .danger"), [])


if __name__ == "__main__":
    run_tests()
