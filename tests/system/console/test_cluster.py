#!/usr/bin/python3
"""The view of the cluster: the leader fails, httpd restarts, and a node leaves and joins, while the page is open.

The page comes from a node that is not the leader, and whose follower_mode is `redirect`."""

import os
import re
import subprocess
import unittest

from selenium.webdriver.common.keys import Keys

from browser import Browser
from support.lib.node import Node
from support.lib.ports import free_port
from support.lib.relay import Relay
from support.lib.testing import run_tests
from page_test import BUILD, kill_daemon, leader_of, make_cluster

PLOT = ".plot svg[aria-label='Requests per second']"
ONE_MAY_FAIL = "Writes require 2 of the 3 nodes, so the cluster tolerates 1 failure."


class ClusterTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(make_cluster(3))
        self.browser = self.enterContext(Browser())
        self.leader = leader_of(self.cluster)
        self.node, self.other = [node for node in self.cluster.nodes if node is not self.leader]
        self.browser.open(f"{self.node.url}/#/cluster")
        self.browser.find("h1", "All 3 nodes are healthy")

    def sample_with_writes(self):
        """Writes a key, and returns what a screen reader says about the newest sample, if this contains writes."""
        self.leader.put("key", "value")
        plot = self.browser.find(PLOT)
        plot.send_keys(Keys.END)
        text = plot.get_attribute("aria-valuetext")
        return text if re.search(r"writes: [\d.]*[1-9]", text) else None

    def find_sample(self, text):
        """Goes back in the plot with the keyboard until it shows this sample."""
        plot = self.browser.find(PLOT)
        self.browser.wait(lambda: plot.send_keys(Keys.LEFT) or plot.get_attribute("aria-valuetext") == text, text)

    def test_leader_fails_and_httpd_restarts(self):
        browser = self.browser
        browser.find("main", f"{self.leader.name} is the leader. {ONE_MAY_FAIL}")
        for label in "Lag", "Uptime", "Raft address", "URL":
            browser.find(".node dt", label)
        sample = browser.wait(self.sample_with_writes, "the writes are in the plot")

        self.leader.stop()
        browser.find(".problems li", f"{self.leader.name} is unreachable")
        browser.find("main", "2 are reachable, so the cluster tolerates no further failure.")
        leader = leader_of(self.cluster)
        browser.find(f".node[aria-label={leader.name}] .role", "leader")
        browser.find(".event text", f"new leader: {leader.name}")
        browser.find("#state", "1 warning")

        kill_daemon(self.node, "httpd")
        self.node.wait_until_ready()
        browser.driver.refresh()
        browser.find(".event text", f"new leader: {leader.name}")
        self.find_sample(sample)

    def test_node_leaves_and_joins(self):
        browser = self.browser
        self.other.stop()
        browser.find(".problems li", f"{self.other.name} is unreachable")
        browser.click(f"[aria-label='Remove: {self.leader.name}']")
        browser.find("dialog .problem", "would lose its quorum")
        browser.click("dialog button.danger")
        browser.find(".notice", f"{self.other.name} is down")
        browser.click(f"[aria-label='Remove: {self.other.name}']")
        browser.find("dialog", "After this change: Writes require both nodes, so the cluster tolerates no failure.")
        browser.click("dialog button.danger")
        browser.find(".notice", f"{self.other.name} was removed")
        browser.wait(lambda: len(browser.all(".node")) == 2, "two nodes are left")

        browser.click("button", "Add a node")
        browser.find("dialog", f"After this change: {ONE_MAY_FAIL}")
        command = browser.find("#new-command pre").text
        name = re.search(r"--node-id (\S+)", command).group(1)
        command = re.sub(r"(-addr 127.0.0.1):\d+", lambda match: f"{match.group(1)}:{free_port()}", command)
        with open(os.path.join(self.cluster.folder, "new.log"), "wb") as log:
            launcher = subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=self.cluster.folder, stderr=log,
                                        env={**os.environ, "PATH": f"{os.path.abspath(BUILD)}:{os.environ['PATH']}"})
        try:
            browser.find(".notice", f"{name} has joined the cluster. {ONE_MAY_FAIL}")
            browser.find("h1", "All 3 nodes are healthy")
            browser.click(f"[aria-label='Make leader: {name}']")
            browser.click("dialog button.primary")
            browser.find(f".node[aria-label={name}] .role", "leader")
        finally:
            launcher.terminate()
            launcher.wait()


class RemovalTest(unittest.TestCase):
    def test_removed_node_says_so(self):
        """The heading's mark must change, although the number of problems does not."""
        cluster, browser = self.enterContext(make_cluster(2)), self.enterContext(Browser())
        leader = leader_of(cluster)
        [follower] = [node for node in cluster.nodes if node is not leader]
        browser.open(f"{follower.url}/#/cluster")
        browser.find(".problems li", "Add a node to make the number odd")
        browser.find("h1:has(.mark.warn)", "1 problem needs attention")
        leader.shell("remove", follower.name)
        browser.find(".problems li", "is not a member of the cluster")
        browser.find("h1:has(.mark.bad)", "1 problem needs attention")
        browser.find("#state", f"{follower.name} is not a member")


class QuotaTest(unittest.TestCase):
    def test_cluster_at_its_quota_is_not_called_healthy(self):
        node, browser = self.enterContext(Node(BUILD, quota="1MiB")), self.enterContext(Browser())
        browser.open(f"{node.url}/#/cluster")
        browser.find("h1", "The node is healthy")
        browser.find("main", "A single node tolerates no failure.")
        node.put("large", bytes(1 << 20))
        browser.find(".problems li", "n0: the quota is reached")
        browser.find(".node", "the quota is reached")
        node.shell("delete", "large")
        browser.find("h1", "The node is healthy")


class ThinUplink(Relay):
    """Limits the requests instead of the responses."""

    def read(self, source, sink, number, is_response):
        super().read(source, sink, number, not is_response)


class SnapshotTest(unittest.TestCase):
    def test_leader_and_new_node_show_the_progress(self):
        cluster, browser = make_cluster(2), self.enterContext(Browser())
        self.addCleanup(cluster.close)
        leader, new = cluster.nodes
        with Node(BUILD, has_etcd=False) as source:
            for number in range(200):
                source.put(f"k{number}", os.urandom(100_000))
            source.shell("backup", cluster.folder / "backup")
        leader.restore(cluster.folder / "backup")  # so its log lacks the keys
        link = self.enterContext(ThinUplink(f"tcp://{new.raft}", bytes_per_s=200_000))
        new.settings["raft_advertise_addr"] = link.address
        leader.start()
        new.spawn().wait_until("a snapshot", lambda: "snapshot" in new.status())
        for node in new, leader:
            browser.open(f"{node.url}/#/cluster")
            browser.find(".problems li", "node2 is receiving a snapshot: ")
        browser.find(".node[aria-label=node2]", "% of the keys")
        link.bytes_per_s = 0
        browser.find(".node[aria-label=node2]", "healthy")


if __name__ == "__main__":
    run_tests()
