#!/usr/bin/python3
"""Locks and leases: who holds a lock, who waits, releasing, renewing and revoking."""

import json
import subprocess
from urllib.parse import quote

from support.lib.testing import run_tests
from support.lib.http_client import request
from page_test import PageTest

HOSTILE = "../leases/5<img src=x onerror=alert(1)>#%2F"


class LocksTest(PageTest):
    def lock(self, name, client, ttl="10m"):
        target = f"/locks/{quote(name, safe='')}?ttl={ttl}&client={quote(client)}"
        return json.loads(self.node.ask("POST", target))["lease"]

    def wait_in_queue(self, name, client):
        """A client that waits until the end of the test."""
        target = f"{self.node.url}/locks/{name}?ttl=10m&wait=10m&client={client}"
        process = subprocess.Popen(["curl", "-s", "-X", "POST", target], stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.browser.wait(lambda: client in self.node.ask("GET", f"/locks/{name}"), f"{client} waits")

    def owner(self, name):
        owner = json.loads(self.node.ask("GET", f"/locks/{quote(name, safe='')}"))["owner"]
        return owner and owner["client"]

    def remaining(self, lease):
        return json.loads(self.node.ask("GET", f"/leases/{lease}"))["remaining_s"]

    def row(self, text):
        return self.browser.find("main tbody tr", text)

    def test_lock_shows_its_owner_and_is_released_to_the_next(self):
        self.lock("backup", "web-1")
        self.wait_in_queue("backup", "web-2")
        self.wait_in_queue("backup", "bob")
        self.open("#/locks")
        row = self.row("backup")
        self.assertIn("web-1", row.text)
        self.assertLess(row.text.index("web-2"), row.text.index("bob"))
        time_left = row.find_element("css selector", ".left")
        before = time_left.text
        self.browser.wait(lambda: time_left.text != before, "the time counts down")
        row.find_element("css selector", "button").click()
        self.browser.find("dialog", "The next client in the queue, web-2,")
        self.assertEqual(self.owner("backup"), "web-1")
        self.browser.click("dialog .danger")
        self.browser.wait(lambda: self.owner("backup") == "web-2", "the next client has the lock")
        self.browser.wait(lambda: "web-1" not in self.row("backup").text, "the page shows the new owner")

    def test_names_are_text_and_found_by_a_part(self):
        self.lock(HOSTILE, "<b>bold</b>")
        self.lock("other", "ann")
        lease = json.loads(self.node.ask("POST", "/leases?ttl=10m"))["id"]
        self.open("#/locks")
        self.row("other")
        self.browser.find("#lock-name").send_keys("LEASES/5<img")
        self.browser.wait(lambda: len(self.browser.all("main tbody tr")) == 1, "one lock is found")
        self.assertIn("<b>bold</b>", self.row(HOSTILE).text)
        self.browser.click("main tbody button")
        self.browser.click("dialog .danger")
        self.browser.wait(lambda: self.owner(HOSTILE) is None, "the lock is free")
        self.assertEqual(self.owner("other"), "ann")
        self.node.ask("GET", f"/leases/{lease}")  # it still exists

    def test_lease_shows_its_keys_and_is_revoked(self):
        lease = json.loads(self.node.ask("POST", "/leases?ttl=10m"))["id"]
        for key in ("session/<i>", "session/b#"):
            self.node.ask("PUT", f"/kv?key={quote(key, safe='')}&lease={lease}", "x")
        self.open(f"#/leases/{lease}")
        row = self.row(str(lease))
        row.find_element("css selector", "summary").click()
        self.browser.find("main td a", "session/<i>")
        remaining = self.remaining(lease)
        self.browser.wait(lambda: self.remaining(lease) < remaining - 1, "time passes")
        row.find_element("css selector", ".bar button").click()  # Renew
        self.browser.wait(lambda: self.remaining(lease) > remaining - 0.5, "the lease is renewed")
        row.find_element("css selector", ".danger").click()
        self.browser.find("dialog li", "session/b#")
        self.assertEqual(self.node.get("session/b#"), "x")
        self.browser.click("dialog .danger", "delete 2 keys")
        self.browser.wait(lambda: self.node.get("session/b#") is None, "the keys are deleted")

    def test_many_leases_are_shown_in_pages(self):
        for lease in self.node.ask("GET", "/leases").splitlines()[:-1]:  # their ids would be among the new ones
            status, _ = request(self.node.http, f"DELETE /leases/{json.loads(lease)['id']}")
            self.assertIn(status, (200, 404))  # it may have ended since the list
        leases = sorted(json.loads(self.node.ask("POST", "/leases?ttl=10m"))["id"] for _ in range(101))
        self.open("#/leases")
        self.row(str(leases[0]))
        self.assertEqual(len(self.browser.all("main tbody tr")), 100)
        self.browser.click("main a", "Next page")
        self.row(str(leases[100]))
        self.assertEqual(len(self.browser.all("main tbody tr")), 1)


if __name__ == "__main__":
    run_tests()
