#!/usr/bin/python3
"""A value is saved while the leader or an httpd is killed: the change is made once, and the page recovers by itself."""

import json
import re

from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from support.lib.testing import run_tests
from page_test import kill_daemon, leader_of


class FaultsTest(EditorTest):
    nodes_count = 3

    def versions(self, key):
        lines = leader_of(self.cluster).ask("GET", f"/kv?key={key}&versions=true").splitlines()
        return [json.loads(line)["value"] for line in lines[:-1]]

    def save_while(self, key, node, fault):
        leader_of(self.cluster).put(key, "old")
        self.open(f"#/keys/{key}", node)
        self.browser.wait(lambda: self.value() == "old", "the value")
        self.focus_editor()
        self.type(Keys.END, "er")
        self.type(Keys.CONTROL + "s")
        self.browser.find("dialog[open] .difference")
        fault()
        self.type(Keys.ENTER)
        self.browser.find(".notice", "Saved")
        self.assertEqual(self.versions(key), ["old", "older"])
        self.browser.wait(lambda: re.search(r"\(leader|follows", self.browser.find("#state").text), "a leader")

    def test_leader_is_killed(self):
        leader = leader_of(self.cluster)
        follower = next(node for node in self.cluster.nodes if node is not leader)
        self.save_while("leader", follower, lambda: kill_daemon(leader, "raftd"))

    def test_httpd_of_the_page_is_killed(self):
        self.save_while("httpd", self.node, lambda: kill_daemon(self.node, "httpd"))


if __name__ == "__main__":
    run_tests()
