#!/usr/bin/python3
"""The frame of the console: it opens, shows the state of the node, and asks for a token."""

import json
import subprocess

from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from support.lib.testing import run_tests
from page_test import PageTest


class FrameTest(PageTest):
    def test_page_opens_and_shows_the_state(self):
        self.open("")
        self.browser.find("#state", "node1 (leader)")
        self.browser.find("#views a[aria-current]", "Keys")
        self.node.stop()
        self.browser.find("#state", "is not responding")
        self.node.start()
        self.browser.find("#state", "node1 (leader)")

    def test_all_tabs_fit_on_a_narrow_screen(self):
        self.browser.resize(320, 640)
        self.addCleanup(self.browser.resize, 1280, 800)
        self.open("#/tokens")
        first, last = self.browser.find("#views a").rect, self.browser.find("#views a", "Tokens").rect
        bar = self.browser.find("#views").rect
        self.assertLessEqual(last["x"] + last["width"], bar["x"] + bar["width"] + 1)
        self.assertEqual(first["y"], last["y"])

    def test_skip_link_leads_to_the_content_of_the_same_view(self):
        self.open("#/locks")
        self.browser.find("main h1", "Locks")
        ActionChains(self.browser.driver).send_keys(Keys.TAB).perform()
        self.browser.find(".skip:focus")
        ActionChains(self.browser.driver).send_keys(Keys.ENTER).perform()
        self.assertEqual(self.browser.driver.switch_to.active_element.get_attribute("id"), "view")
        self.assertTrue(self.browser.driver.current_url.endswith("#/locks"))

    def test_page_asks_for_a_token_and_uses_it(self):
        answer = subprocess.run(["curl", "-sf", "--unix-socket", f"{self.node.data}/run/admin.sock", "localhost/tokens",
                                 "-d", json.dumps({"id": "page", "read": [""]})], capture_output=True, check=True)
        self.open()
        self.browser.click("dialog button", "Cancel")
        self.browser.find("#state a", "requires a token")
        self.browser.find("main button", "Enter a token")
        self.assertEqual(self.browser.all("dialog"), [])  # it does not ask a second time
        self.browser.click("#token")
        self.browser.find("#token-text").send_keys(json.loads(answer.stdout)["token"])
        self.browser.click("dialog button.primary")
        self.browser.find("#state", "node1 (leader)")
        self.assertNotIn("conure_", self.browser.driver.current_url)


if __name__ == "__main__":
    run_tests()
