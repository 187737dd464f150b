#!/usr/bin/python3
"""What the page costs a node and the browser. The limits are CPU time."""

import json
import os
import time

from support.lib.testing import run_tests
from page_test import PageTest

VIEWS = "keys", "keys/app/", "keys/app/1", "changes", "cluster", "locks", "leases", "tokens"
MEASURED_S = 30
PART_MAX = 0.005  # of a core
ROWS = 3000
FRAMES = 60
FRAME_MS_MAX = 16  # longer frames would be seen
READ_MS_MAX = 100  # a longer pause would be felt

SCROLL = """
const [frames, done] = arguments, tree = document.querySelector('section.tree');
let frame = 0;
requestAnimationFrame(function next() {
  tree.scrollTop = frame * 397 % tree.scrollHeight;
  if (++frame < frames)
    requestAnimationFrame(next);
  else
    done();
});"""

READ_MORE = """
const [done] = arguments, count = () => document.querySelectorAll('[role=treeitem]').length, before = count();
[...document.querySelectorAll('.more')].at(-1).click();
new MutationObserver((_, observer) => {
  if (count() <= before + 100)
    return;
  observer.disconnect();
  requestAnimationFrame(() => setTimeout(() => done(count())));
}).observe(document.querySelector('[role=tree]'), {childList: true});"""

TABLE_IS_READ = """
const rows = [...document.querySelectorAll('.contents tbody tr')];
return rows.length > 0 && rows.every(row => row.cells[3].textContent);"""


class LoadTest(PageTest):
    def node_ms(self):
        """The CPU time of the daemons until now."""
        total = 0
        for daemon in "httpd", "raftd", "storaged":
            threads = f"/proc/{self.node.pid(daemon)}/task"
            for thread in os.listdir(threads):
                with open(f"{threads}/{thread}/schedstat") as stat:
                    total += int(stat.read().split()[0]) / 1e6
        return total

    def page_ms(self):
        """The CPU time of the page's main thread until now."""
        metrics = self.browser.command("Performance.getMetrics")["metrics"]
        return next(1000 * metric["value"] for metric in metrics if metric["name"] == "TaskDuration")

    def part_of_core(self):
        begin, before = time.monotonic(), self.node_ms()
        time.sleep(MEASURED_S)
        return (self.node_ms() - before) / 1000 / (time.monotonic() - begin)

    def test_open_page_costs_a_node_little(self):
        for number in range(300):
            self.node.put(f"app/{number}", "value")
        self.browser.open("about:blank")
        idle = self.part_of_core()
        for view in VIEWS:
            with self.subTest(view):
                self.open(f"#/{view}")
                self.browser.find("main h1")
                time.sleep(5)  # opening it is not measured
                self.assertLess(self.part_of_core() - idle, PART_MAX)
                self.browser.open("about:blank")

    def test_folder_with_100000_keys(self):
        for first in range(0, 100000, 1000):
            self.node.ask("POST", "/txn", json.dumps({"then": [
                {"put": {"key": f"flat/{number:06}", "value": "value"}} for number in range(first, first + 1000)]}))
        self.browser.command("Performance.enable", timeDomain="threadTicks")
        self.open("#/keys/flat/")
        self.browser.find("[aria-level='2']", "000000")
        # Until then, each response for the folder's table causes a frame, which is not a cost of the tree.
        self.browser.wait(lambda: self.browser.driver.execute_script(TABLE_IS_READ), "the details of the table")
        before, count, pages = self.page_ms(), 0, 0
        while count < ROWS:
            count = self.browser.driver.execute_async_script(READ_MORE)
            pages += 1
        read = self.page_ms()
        self.assertLess((read - before) / pages, READ_MS_MAX)
        self.browser.driver.execute_async_script(SCROLL, FRAMES)
        self.assertLess((self.page_ms() - read) / FRAMES, FRAME_MS_MAX)


if __name__ == "__main__":
    run_tests()
