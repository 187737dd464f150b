#!/usr/bin/python3
"""Deleted keys: the user chooses which keys of a group come back."""

import json

from editor_test import EditorTest
from support.lib.testing import run_tests


class DeletedTest(EditorTest):
    def restore(self, folder):
        self.open(f"#/keys/{folder}?show=deleted")
        self.browser.click("main td button", "Restore")

    def test_keys_are_left_out_on_any_page(self):
        keys = ["app/secret", *(f"app/{number:03}" for number in range(120))]
        self.node.ask("POST", "/txn", json.dumps({"then": [{"put": {"key": key, "value": "1"}} for key in keys]}))
        self.node.ask("DELETE", "/kv/app/secret")
        self.node.ask("DELETE", "/kv?prefix=app/")
        self.restore("app/")
        self.browser.find("dialog li", "121 keys will be restored")
        self.browser.click("dialog label", "All keys")
        self.browser.find("dialog li", "121 keys will be left out")
        self.assertFalse(self.browser.find("dialog .primary").is_enabled())
        self.browser.click("dialog label", "All keys")
        self.browser.click("[aria-label='Include app/secret']")
        self.browser.click("dialog button", "Show more (100 of 121 shown)")
        self.browser.click("[aria-label='Include app/119']")
        self.browser.find("dialog li", "119 keys will be restored")
        self.browser.click("dialog .primary")
        self.browser.find(".notice", "Restored: 119 keys.")
        self.assertEqual([self.node.get(f"app/{name}") for name in ("secret", "118", "119")], [None, "1", None])

    def test_released_lock_of_etcd_is_not_taken_again(self):
        lease = self.node.grant()
        for key in f"job/{lease:x}", "job/state":
            self.node.ask("PUT", f"/kv/{key}?lease={lease}", "1")
        self.node.ask("DELETE", "/kv?prefix=job/")
        self.restore("job/")
        self.browser.click("dialog .primary")
        self.browser.find(".notice", "Skipped 1 key of etcd’s locks")
        self.browser.find(".notice", "Restored: 1 key.")
        self.assertIsNone(self.node.get(f"job/{lease:x}"))

    def test_failed_check_of_a_row_is_shown(self):
        self.node.put("row/a", "1")
        self.open("#/keys/row/?show=deleted")
        self.browser.find("main", "no matching deletions")
        self.browser.driver.execute_script("""
            const real = fetch;
            window.fetch = (target, options) => target.includes('start=row/a')
              ? Promise.resolve(new Response('{"detail":"the store is damaged"}', {status: 500}))
              : real(target, options);""")
        self.node.ask("DELETE", "/kv/row/a")
        self.browser.find("#outdated", "the store is damaged")


if __name__ == "__main__":
    run_tests()
