#!/usr/bin/python3
"""The console of one node shows the load of all nodes."""

import json

from support.lib.node import STABLE_LEADER
from support.lib.process import frozen
from support.lib.testing import run_tests
from page_test import PageTest


class BusiestTest(PageTest):
    nodes_count = 3
    flags = STABLE_LEADER

    def create(self, name, *rights):
        return self.node.shell("token", "create", name, *rights)

    def texts(self, selector):
        return [" ".join(element.text.split()) for element in self.browser.all(selector)]

    def members(self, token):
        return json.loads(self.node.ask("GET", "/load", token=token))["members"]

    def test_load_of_other_nodes(self):
        _, second, third = self.cluster.nodes
        admin, team = self.create("admin", "--all"), self.create("team", "--read", "team/")
        self.open_with(admin, "#/cluster")

        def shows(*users):
            """Each user reads on its node. These are then the only rows."""
            for node, token, key in users:
                node.ask("GET", f"/kv?prefix={key}&stale=true", token=token)
            return sorted(self.texts("[aria-label='Busiest prefixes'] tbody th")) == [key for _, _, key in users]

        users = (second, admin, "secret/pods/"), (third, team, "team/a/")
        self.browser.wait(lambda: shows(*users) and "token:team 127.0.0.1 team/a/" in self.texts(".load tbody th")
                          and not self.texts(".load .hint strong"), "the load of both other nodes")
        self.assertEqual(self.members(team), [])

        with frozen(third.child.pid, third.pid("raftd")):  # or else the launcher would replace raftd after 10 seconds
            self.browser.wait(lambda: shows(users[0]) and self.texts(".load .hint strong") == ["Not included: node3."],
                              "the load without the node that hangs")

        self.open_with(team, "#/cluster")
        self.browser.find(".node")
        self.assertEqual(self.texts(".load:not([hidden]), .load tr"), [])


if __name__ == "__main__":
    run_tests()
