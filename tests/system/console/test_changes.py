#!/usr/bin/python3
"""The feed of changes: the latest ones of the history, and new ones as they happen."""

from support.lib.testing import run_tests
from page_test import PageTest


class ChangesTest(PageTest):
    def lines(self):
        return [line.text for line in self.browser.all(".lines li")]

    def test_feed_shows_old_and_new_changes_and_restores_one(self):
        self.node.put("feed/a", "1")
        self.node.put("feed/a", "2")
        self.node.put("other", "x")
        self.open("#/changes/feed/")
        self.browser.find(".lines .changed", "1 → 2")
        self.node.ask("DELETE", "/kv?key=feed/a")
        self.browser.find(".lines .deleted", "was 2")
        self.assertEqual(len(self.lines()), 3)
        self.browser.click(".lines .deleted summary")
        self.browser.click(".lines .deleted button", "Restore the previous value")
        self.browser.click("dialog button.primary")
        self.browser.wait(lambda: self.node.get("feed/a") == "2", "the key is restored")

    def test_feed_can_be_paused(self):
        self.node.put("pause/a", "1")
        self.open("#/changes/pause/")
        self.browser.find(".lines li", "pause/a")
        self.browser.click("button", "Pause")
        self.node.put("pause/b", "1")
        self.node.put("seen", "1")
        self.browser.driver.execute_async_script("setTimeout(arguments[0], 1500)")
        self.assertEqual(len(self.lines()), 1)
        self.browser.click("button", "Resume")
        self.browser.find(".lines li", "pause/b")

    def test_feed_leaves_out_most_of_many_changes(self):
        self.open("#/changes/many/")
        self.browser.find("main p", "no matching changes")
        for start in range(0, 3000, 1000):
            puts = ",".join(f'{{"put":{{"key":"many/{number}","value":"{number}"}}}}'
                            for number in range(start, start + 1000))
            self.node.ask("POST", "/txn", f'{{"then":[{puts}]}}')
        self.browser.find(".lines li", "many/2999")
        self.browser.find("main p", "Showing the latest 200 of 3,000 changes.")
        self.assertEqual(len(self.browser.all(".lines li")), 200)


class ShortHistoryTest(PageTest):
    flags = ("--history", "64KiB")

    def test_feed_and_deleted_keys_begin_where_the_history_does(self):
        for number in range(200):
            self.node.put("short/a", f"{number} " + 1000 * "x")
        self.node.ask("DELETE", "/kv?key=short/a")
        self.assertNotIn('"oldest_revision":1,', self.node.ask("GET", "/status"))
        self.open("#/changes/short/")
        self.browser.find(".lines .deleted", "short/a")
        self.open("#/keys?show=deleted")
        self.browser.find("main td", "short/a")
        self.browser.wait(lambda: "Searching" not in self.browser.find("main").text, "the end of the search")
        self.assertEqual(self.browser.all("main .problem, #outdated:not([hidden])"), [])


if __name__ == "__main__":
    run_tests()
