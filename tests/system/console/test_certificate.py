#!/usr/bin/python3
"""The console of a cluster from init works with an exception for the node's certificate, as production.md advises, and
with the browser certificate of security.md."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from browser import Browser
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.common.keys import Keys
from support.lib.ports import free_ports
from support.lib.process import Process
from support.lib.testing import run_tests

BUILD = pathlib.Path(os.environ["CONURE_BIN"]).resolve()
PAGE = pathlib.Path(__file__).resolve().parents[3] / "deploy/docs/security.md"


def commands_of_the_manual() -> list[str]:
    section = PAGE.read_text().split("\n### Browser certificates\n")[1].split("\n#")[0]
    return re.findall(r"^\$ (.*)", section.replace("\\\n", ""), re.M)


class CertificateTest(unittest.TestCase):
    def run_commands(self, *lines: str) -> str:
        return subprocess.check_output(["sh", "-ec", "\n".join(lines)], cwd=self.folder, text=True,
                                       env=os.environ | {"PATH": f"{BUILD}:{os.environ['PATH']}"})

    def start(self, flags: str = "") -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-")))
        http, raft, etcd = free_ports(3)
        self.url = f"https://127.0.0.1:{http}"
        self.advice = self.run_commands(f"conure-launch init k8s n1=127.0.0.1:{http}:{raft}:{etcd} {flags}")
        node = Process("n1", BUILD / "conure-launch", "--config", self.folder / "k8s/n1/conuredb.yaml")
        self.addCleanup(node.spawn().close)
        node.wait_until("ready", lambda: "daemon=launch event=ready" in node.output())

    def open_console(self, certificate: str = "") -> Browser:
        if certificate:
            self.run_commands("mkdir -p .pki/nssdb", "certutil -d sql:.pki/nssdb -N --empty-password",
                              f"pk12util -d sql:.pki/nssdb -i {certificate}.p12 -w {certificate}.password")
        browser = self.enterContext(Browser(home=certificate and self.folder))
        try:
            browser.open(f"{self.url}/#/cluster")
        except WebDriverException as error:  # some versions of the driver report the warning like this
            self.assertIn("ERR_CERT_AUTHORITY_INVALID", str(error))
        browser.click("#details-button")
        browser.click("#proceed-link")
        return browser

    def log_in(self, browser: Browser) -> None:
        token = (self.folder / "k8s/admin/admin.token").read_text().strip()
        browser.find("input[type=password]").send_keys(token, Keys.ENTER)

    def test_exception_instead_of_the_ca(self) -> None:
        self.start()
        browser = self.open_console()
        self.log_in(browser)
        browser.find("h1", "healthy")

    def test_certificate_of_the_administrator_beside_kubernetes(self) -> None:
        self.start("--client kube")
        self.assertIn("security.md#browser-certificates", self.advice)
        self.run_commands(*commands_of_the_manual())
        browser = self.open_console("admin")
        self.log_in(browser)
        browser.find("h1", "healthy")


if __name__ == "__main__":
    run_tests()
