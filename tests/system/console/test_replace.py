#!/usr/bin/python3
"""A dead node of a cluster with TLS is replaced in both ways that the dialog shows.

CONURE_PICTURE names a file for a screenshot of the dialog."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from selenium.webdriver.common.keys import Keys

from browser import Browser
from support.lib.ports import free_ports
from support.lib.process import Process
from support.lib.testing import run_tests
from page_test import BUILD

PROGRAMS = os.path.abspath(BUILD)


class ReplaceTest(unittest.TestCase):
    def shell(self, command):
        return subprocess.run(["sh", "-c", command], cwd=self.folder, stdout=subprocess.DEVNULL, timeout=120,
                              env={**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}"}).returncode == 0

    def start(self, name):
        node = Process(name, f"{PROGRAMS}/conure-launch", "--config", self.folder / "DIR" / name / "conuredb.yaml")
        self.addCleanup(node.spawn().close)
        return node

    def open_dialog(self, dead, host):
        """Returns the lines of each way."""
        dead.kill()
        shutil.rmtree(self.folder / "DIR" / dead.name)
        self.browser.find(".problems li", "n3 is unreachable")
        self.browser.click("[aria-label='Replace: n3']")
        self.browser.find("#new-host").send_keys(Keys.CONTROL, "a", Keys.NULL, host)
        self.browser.find("#new-command pre", f"n3={host}")
        self.browser.find("dialog", "Waiting for n3")
        self.assertNotIn("insecure", self.browser.find("dialog").text)
        return [block.text for block in self.browser.all("#new-command pre")]

    def wait_until_replaced(self):
        self.browser.wait(lambda: not self.browser.all("dialog[open]"), "the dialog closes")
        self.browser.find("h1", "All 3 nodes are healthy")

    def test_both_ways(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-")))
        ports = {name: free_ports(2) for name in ("n1", "n2", "n3")}
        self.assertTrue(self.shell("conure-launch init DIR " + " ".join(
            f"{name}=127.0.0.1:{http}:{raft}" for name, (http, raft) in ports.items())))
        nodes = [self.start(name) for name in ports]
        for node in nodes:
            ready = f"conure-launch ready --config DIR/{node.name}/conuredb.yaml 2> /dev/null"
            node.wait_until("ready", lambda: self.shell(ready))
        browser = self.browser = self.enterContext(Browser(flags=["--ignore-certificate-errors"]))
        token = (self.folder / "DIR/admin/admin.token").read_text().strip()
        browser.command("Page.addScriptToEvaluateOnNewDocument", source=f"sessionStorage.token = '{token}'")
        browser.open(f"https://127.0.0.1:{ports['n1'][0]}/#/cluster")
        browser.find("h1", "All 3 nodes are healthy")

        command, _ = self.open_dialog(nodes[2], "127.0.0.2")
        if "CONURE_PICTURE" in os.environ:
            browser.save_picture(os.environ["CONURE_PICTURE"])
        self.assertEqual(command, "conure-launch init DIR --replace n3=127.0.0.2")
        self.assertTrue(self.shell(command))
        second = self.start("n3")
        self.wait_until_replaced()

        _, lines = self.open_dialog(second, "127.0.0.1")  # which the certificate of n2 covers
        shutil.copytree(self.folder / "DIR/n2", self.folder / "DIR/n3", ignore=shutil.ignore_patterns("data"))
        config = self.folder / "DIR/n3/conuredb.yaml"
        keys = tuple(line.split()[0] for line in lines.splitlines())
        config.write_text("".join(line for line in config.read_text().splitlines(True) if not line.startswith(keys))
                          + lines)
        self.start("n3")
        self.wait_until_replaced()


if __name__ == "__main__":
    run_tests()
