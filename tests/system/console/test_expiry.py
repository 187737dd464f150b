#!/usr/bin/python3
"""Each write of the console keeps the expiry of a key, unless the user changes it."""

import json
import time

from selenium.webdriver.common.keys import Keys

from editor_test import EditorTest
from support.lib.testing import run_tests

# The worst moment: the page has just listed the key, and is about to read its lease.
DELETE_BEFORE_LEASE_IS_READ = """
  const send = fetch;
  window.fetch = async (address, options) => {
    if (String(address).includes('ttl?')) {
      window.fetch = send;
      await send('kv/late', {method: 'DELETE'});
    }
    return send(address, options);
  };"""

# What a node responds until finish-upgrade.
REFUSE_TTL = """
  const send = fetch;
  window.fetch = async (address, options) =>
    String(address).includes('ttl?') ? new Response('{}', {status: 409}) : send(address, options);"""


class ExpiryTest(EditorTest):
    def test_key_in_a_typed_address_is_saved(self):
        self.node.ask("PUT", "/kv/user:42+%C3%A4?ttl=5000s", "a")
        key = json.loads(self.node.ask("GET", "/kv?prefix=user:").splitlines()[0])["key"]
        for value, address in (("b", key), ("c", key.replace(":", "%3a"))):
            self.open("#/locks")
            self.open(f"#/keys/{address}")
            self.browser.find(".panel [role=status]", "expires in")
            before = self.node.lease_of(key)
            self.edit(value)
            self.save()
            self.wait_for_value(key, value)
            after = self.node.lease_of(key)
            self.assertEqual((after["id"], after["ttl_s"]), (before["id"], before["ttl_s"]))
            self.assertLess(after["remaining_s"], before["remaining_s"])  # the time does not begin again

    def remaining(self, key):
        return json.loads(self.node.ask("GET", f"/ttl/{key}"))["remaining_s"]

    def offers_renewal(self):
        return any(button.text == "Renew" for button in self.browser.all(".panel button"))

    def test_only_a_ttl_of_its_own_can_be_renewed(self):
        self.node.put("renew/never", "a")
        self.node.ask("PUT", f"/kv/renew/shared?lease={self.node.grant()}", "a")
        for _ in range(2):
            self.node.ask("POST", "/kv/renew/counter?increment=1&ttl=5000s")
        for name, text in ("never", "revision"), ("shared", "is not renewed"), ("counter", "expires in"):
            self.open("#/locks")
            self.open(f"#/keys/renew/{name}")
            self.browser.find(".panel [role=status]", text)
            self.assertEqual(self.offers_renewal(), name == "counter")
        stored = self.node.ask("GET", "/kv/renew/counter?versions=true").splitlines()[:-1]
        self.edit("typed")
        self.browser.wait(lambda: self.remaining("renew/counter") < 4999, "the key ages")
        before, begin = self.remaining("renew/counter"), time.monotonic()
        self.browser.click(".panel button", "Renew")
        self.browser.find(".notice", "expires in")
        self.assertGreater(self.remaining("renew/counter") + time.monotonic() - begin, before + 0.9)
        self.assertEqual(self.node.ask("GET", "/kv/renew/counter?versions=true").splitlines()[:-1], stored)
        self.assertEqual(self.value(), "typed")
        self.save()
        self.wait_for_value("renew/counter", "typed")

    def test_expiry_is_shown_during_an_upgrade(self):
        self.node.ask("PUT", "/kv/upgrading?ttl=5000s", "a")
        self.open("#/locks")
        self.browser.driver.execute_script(REFUSE_TTL)
        self.open("#/keys/upgrading")
        self.browser.find(".panel [role=status]", "is not renewed")
        self.assertFalse(self.offers_renewal())
        self.browser.driver.refresh()

    def test_copy_tells_the_ttl_of_a_counter_from_a_lease(self):
        lease = self.node.grant()
        self.node.ask("PUT", f"/kv/counted/shared?lease={lease}", "a")
        for _ in range(2):
            self.node.ask("POST", "/kv/counted/own?increment=1&ttl=5000s")
        self.open("#/keys/counted/")
        self.browser.click(".panel button", "Copy")
        self.browser.find("#new-name").send_keys(Keys.CONTROL + "a")
        self.type("copied", Keys.ENTER)
        self.wait_for_value("copied/own", "2")
        self.assertEqual(self.node.lease_of("copied/shared")["id"], lease)
        self.assertEqual(self.node.lease_of("copied/own")["keys"], [{"key": "copied/own"}])

    def test_restored_version_keeps_the_expiry(self):
        lease = self.node.grant()
        for key, expiry in (("version/own", "ttl=5000s"), ("version/shared", f"lease={lease}")):
            self.node.put(key, "old")
            self.node.ask("PUT", f"/kv/{key}?{expiry}", "new")
            self.open(f"#/keys/{key}")
            self.browser.click("summary", "Earlier versions")
            self.browser.click(".versions button")
            self.wait_for_value(key, "old")
        self.assertIsNotNone(self.node.lease_of("version/own"))
        self.assertEqual(self.node.lease_of("version/shared")["id"], lease)

    def test_restored_folder_and_its_undo_keep_the_expiry(self):
        lease = self.node.grant()
        self.node.ask("PUT", f"/kv/past/deleted?lease={lease}", "old")
        self.node.ask("PUT", "/kv/past/ended?ttl=5000s", "old")
        self.node.put("past/changed", "old")
        self.node.put("past/lasting", "old")
        then = json.loads(self.node.ask("GET", "/kv?prefix=&count_only=true"))["revision"]
        self.node.ask("DELETE", "/kv?prefix=past/")
        for name in "changed", "created":
            self.node.ask("PUT", f"/kv/past/{name}?lease={lease}", "new")
        self.open(f"#/keys/past/?at={then}")
        self.browser.click("button", "Restore this folder")
        self.browser.click("dialog .primary")
        self.browser.find("#ttl").send_keys("2h", Keys.ENTER)
        self.browser.find(".notice", "Restored: 5 keys")
        self.assertEqual([self.node.lease_of(f"past/{name}")["id"] for name in ("changed", "deleted")], [lease] * 2)
        self.assertEqual(self.node.lease_of("past/ended")["ttl_s"], 7200)
        self.assertIsNone(self.node.lease_of("past/lasting"))
        self.browser.click(".notice button", "Undo")
        self.browser.find(".notice", "Undone: 5 keys")
        self.assertEqual([self.node.lease_of(f"past/{name}")["id"] for name in ("changed", "created")], [lease] * 2)

    def test_undo_of_a_folder_asks_for_a_lost_ttl(self):
        self.node.ask("PUT", "/kv/undo/a?ttl=5000s", "a")
        self.open("#/keys/undo/")
        self.browser.click(".panel button", "Delete")
        self.browser.find("#folder-name").send_keys("undo/", Keys.ENTER)
        self.browser.click(".notice button", "Undo")
        self.browser.find("#ttl").send_keys("1d", Keys.ENTER)
        self.wait_for_value("undo/a", "a")
        self.assertEqual(self.node.lease_of("undo/a")["ttl_s"], 86400)

    def test_key_that_ends_while_it_is_edited_expires_again(self):
        self.node.ask("PUT", "/kv/late?ttl=5000s", "a")
        self.open("#/keys/late")
        self.browser.find(".panel [role=status]", "expires in")
        self.edit("b")
        self.browser.driver.execute_script(DELETE_BEFORE_LEASE_IS_READ)
        self.browser.click(".notice button", "Compare")
        self.browser.click("dialog button", "Keep mine")
        self.browser.click(".panel button", "Create")
        self.browser.click("dialog .primary")
        self.wait_for_value("late", "b")
        self.assertEqual(self.node.lease_of("late")["ttl_s"], 5000)


if __name__ == "__main__":
    run_tests()
