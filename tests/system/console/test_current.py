#!/usr/bin/python3
"""The page shows the present state: changes of other clients, and its own."""

import json
import time

from editor_test import EditorTest
from support.lib.testing import run_tests
from support.lib.timing import exceeds

# Records the requests. Pauses of more than a second never end, so nothing that the tests see can depend on them.
SPY = """
const [realFetch, realTimeout] = [fetch, setTimeout];
window.requests = [];
window.fetch = (target, options) => {
  requests.push(target);
  return realFetch(target, options);
};
window.setTimeout = (fn, ms, ...rest) => ms > 1000 ? 0 : realTimeout(fn, ms, ...rest);"""

# How often the tree asks for changes from now on until it has the row.
POLLS_UNTIL_ROW = """
const [name, done] = arguments, tree = document.querySelector('[role=tree]');
const look = () => tree.textContent.includes(name) &&
  done(requests.filter(target => target.includes('watch?prefix=&')).length);
requests.length = 0;
new MutationObserver(look).observe(tree, {childList: true});
look();"""


class CurrentTest(EditorTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser.command("Page.addScriptToEvaluateOnNewDocument", source=SPY)
        cls.browser.driver.set_script_timeout(120)

    def script(self, text):
        return self.browser.driver.execute_script(text)

    def requests(self, part):
        return [target for target in self.script("return requests") if part in target]

    def fill(self, prefix, count):
        for first in range(0, count, 1000):
            self.node.ask("POST", "/txn", json.dumps({"then": [
                {"put": {"key": f"{prefix}{number:05}", "value": "v"}} for number in range(first, first + 1000)]}))

    def wait_until_current(self, folder):
        """The tree and the folder's panel have each made a complete poll."""
        for part in "watch?prefix=&", f"watch?prefix={folder}&":
            goal = len(self.requests(part)) + 2
            self.browser.wait(lambda: len(self.requests(part)) >= goal, part)

    def test_key_of_another_client_appears_with_the_next_poll(self):
        self.fill("large/", 2000)
        self.open("#/keys/large/")
        self.browser.find("[role=treeitem]", "00000")
        for name in "0-first", "0-second":
            self.node.put(f"large/{name}", "")
            begin = time.monotonic()
            self.assertLessEqual(self.browser.driver.execute_async_script(POLLS_UNTIL_ROW, name), 1)
            self.assertFalse(exceeds(time.monotonic() - begin, 2))

        self.node.put("large/0-third", "")
        self.browser.wait(lambda: self.requests("prefix=large/&delimiter"), "the folder is read again")
        self.wait_until_current("large/")
        self.script("requests.length = 0")
        self.node.put("elsewhere/a", "")
        self.browser.find("[role=treeitem]", "elsewhere/")
        self.wait_until_current("large/")
        self.assertEqual(self.requests("prefix=large/&delimiter"), [])

        self.fill("burst/", 1000)  # more changes than the page reads
        self.node.put("large/0-after", "")
        self.browser.find("[role=treeitem]", "0-after")

    def test_hidden_tab_sends_nothing_and_catches_up(self):
        self.node.put("hidden/a", "")
        self.open("#/keys/hidden/")
        self.browser.find("[role=treeitem][aria-level='2']", "a")
        self.wait_until_current("hidden/")
        self.script("Object.defineProperty(document, 'hidden', {value: true, configurable: true}); requests.length = 0")
        # The timers of the page are due before this one.
        self.browser.driver.execute_async_script("setTimeout(setTimeout, 1000, arguments[0], 1000)")
        self.assertEqual(self.requests("watch?prefix"), [])
        self.node.put("hidden/meanwhile", "")
        self.script("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))")
        self.browser.find("[role=treeitem]", "meanwhile")

    def test_new_version_is_the_current_one(self):
        self.node.put("color", "red")
        self.open("#/keys/color")
        self.browser.click("summary", "Earlier versions")
        self.browser.find(".versions tbody tr:first-child", "red")
        self.edit("green")
        self.save()
        self.assertIn("current", self.browser.find(".versions tbody tr:first-child", "green").text)
        self.node.put("color", "blue")
        self.browser.find(".versions tbody tr:first-child", "blue")


if __name__ == "__main__":
    run_tests()
