#!/usr/bin/python3
"""The console of a cluster from init works with an exception for the node's certificate, as production.md advises."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from browser import Browser
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.common.keys import Keys
from support.lib.ports import free_ports
from support.lib.process import Process
from support.lib.testing import run_tests

LAUNCH = pathlib.Path(os.environ["CONURE_BIN"]).resolve() / "conure-launch"


class CertificateTest(unittest.TestCase):
    def test_exception_instead_of_the_ca(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-")))
        http, raft = free_ports(2)
        subprocess.run([LAUNCH, "init", folder, f"n1=127.0.0.1:{http}:{raft}"], check=True, capture_output=True)
        node = Process("n1", LAUNCH, "--config", folder / "n1/conuredb.yaml")
        self.addCleanup(node.spawn().close)
        node.wait_until("ready", lambda: "daemon=launch event=ready" in node.output())
        browser = self.enterContext(Browser())
        try:
            browser.open(f"https://127.0.0.1:{http}/#/cluster")
        except WebDriverException as error:  # some versions of the driver report the warning like this
            self.assertIn("ERR_CERT_AUTHORITY_INVALID", str(error))
        browser.click("#details-button")
        browser.click("#proceed-link")
        browser.find("input[type=password]").send_keys((folder / "admin/admin.token").read_text().strip(), Keys.ENTER)
        browser.find("h1", "healthy")


if __name__ == "__main__":
    run_tests()
