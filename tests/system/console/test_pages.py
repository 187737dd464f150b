#!/usr/bin/python3
"""Every list can be paged to its end, and its total is right or absent."""

import json

from page_test import PageTest
from support.lib.testing import run_tests


class PagesTest(PageTest):
    def put_all(self, keys, **more):
        puts = [{"put": {"key": key, "value": "v", **more}} for key in keys]
        self.node.ask("POST", "/txn", json.dumps({"then": puts}))

    def texts(self, selector):
        return self.browser.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map(element => element.textContent)", selector)

    def read_to_the_end(self, selector, button=".show-more"):
        """Returns the texts of all pages."""
        self.browser.find(button)
        while self.browser.all(f"{button}:not([hidden])"):
            count = len(self.texts(selector))
            self.browser.click(button)
            self.browser.wait(lambda: len(self.texts(selector)) > count and not any(
                "Searching" in text for text in self.texts("[role=status]")), "a further page")
        return self.texts(selector)

    def test_changes(self):
        keys = [f"feed/{number:03}" for number in range(600)]
        for key in keys[:150]:
            self.node.put(key, "v")
        self.put_all(keys[150:])  # a page ends inside this revision
        self.open("#/changes/feed/")
        self.browser.find("main p", "Showing the latest 200 changes.")
        self.assertEqual(self.read_to_the_end(".lines a"), keys[::-1])

    def test_versions(self):
        revisions = [self.node.put("versions", str(number)) for number in range(250)]
        self.open("#/keys/versions")
        self.browser.click("summary", "Earlier versions")
        self.browser.find(".show-more", "100 of 250")
        self.assertEqual(self.read_to_the_end(".versions td:nth-child(3)"), [str(each) for each in revisions[::-1]])
        self.node.put("versions", "last")
        self.browser.find(".show-more", "250 of 251")

    def test_differences_sizes_and_matches(self):
        at, keys = self.node.put("before", ""), [f"long/{number:03}" for number in range(450)]
        self.put_all(keys)
        self.open(f"#/keys/long/?at={at}")
        self.assertEqual(self.read_to_the_end(".panel li a"), keys)
        self.open("#/keys/long/?order=size")
        self.browser.find(".shares")
        self.assertEqual(sorted(self.read_to_the_end(".shares tbody a")), [key[5:] for key in keys])
        self.open("#/keys/before?search=long/")
        self.browser.find(".tree", "Showing the first 200 matches")
        self.assertEqual(self.read_to_the_end(".result"), keys)
        self.browser.find(".tree", "Matches: 450")

    def test_keys_of_a_lease(self):
        lease = json.loads(self.node.ask("POST", "/leases?ttl=10m"))["id"]
        keys = [f"own/{number:04}" for number in range(1100)]
        for part in keys[:1000], keys[1000:]:
            self.put_all(part, lease=lease)
        self.open(f"#/leases/{lease}")
        self.browser.click("main summary", "1,100 keys")
        self.assertEqual(self.read_to_the_end(".keys-of-lease a"), keys)

    def test_locks(self):
        for number in range(1001):
            self.node.ask("POST", f"/locks/lock-{number:04}?ttl=10m")
        self.open("#/locks")
        self.browser.click("main > .bar a", "Next page")
        self.browser.wait(lambda: self.texts("main tbody th") == ["lock-1000"], "the last lock")


if __name__ == "__main__":
    run_tests()
