"""What the tests of the console have in common: a cluster and a browser for all tests of a class."""

import os
import signal
import unittest

from browser import Browser
from support.lib.cluster import Cluster
from support.lib.ports import port_of

BUILD = os.environ.get("CONURE_BIN", "build")


def make_cluster(count, *flags):
    cluster = Cluster(BUILD, *flags, hosts=[], has_etcd=False)
    for number in range(1, count + 1):
        node = cluster.add(name=f"node{number}")
        node.url = f"http://localhost:{port_of(node.http)}"
    return cluster


def leader_of(cluster):
    return cluster.nodes[cluster.leader()]


def kill_daemon(node, daemon):
    """The launcher starts it again."""
    os.kill(node.pid(daemon), signal.SIGKILL)


class PageTest(unittest.TestCase):
    """Each test begins with an empty page. It fails if the page has hidden a failure (Browser.check)."""

    nodes_count = 1
    flags = ()
    browser_flags = ()

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(make_cluster(cls.nodes_count, *cls.flags))
        cls.browser = cls.enterClassContext(Browser(flags=cls.browser_flags))
        cls.node = cls.cluster.nodes[0]

    def tearDown(self):
        self.browser.open("about:blank")

    def open(self, address="#/keys", node=None):
        """Opens the page of the first node, or of another one."""
        self.browser.open(f"{(node or self.node).url}/{address}")

    def use_token(self, token):
        self.browser.open(f"{self.node.url}/console/icon.svg")
        self.browser.driver.execute_script("sessionStorage.setItem('token', arguments[0])", token)

    def open_with(self, token, address):
        """The same in a tab that uses this token until the end of the test."""
        self.addCleanup(self.use_token, "")
        self.use_token(token)
        self.open(address)
