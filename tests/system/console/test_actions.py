#!/usr/bin/python3
"""An action happens once and now, and is reported truthfully."""

import json
import os
import re
import subprocess
import unittest

from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from browser import Browser
from editor_test import EditorTest
from page_test import BUILD, make_cluster
from support.lib.node import Node
from support.lib.ports import free_port
from support.lib.process import frozen
from support.lib.testing import run_tests

# Records the changes that the page sends.
SPY = """{
  const real = fetch;
  window.changes = [];
  window.fetch = (target, options) => {
    if (!['GET', 'HEAD'].includes(options.method) && !String(options.body).startsWith('{"then":[{"get"'))
      changes.push(`${options.method} ${target}`);
    return real(target, options);
  };
}"""

# The response to the next change arrives only after release().
HOLD_NEXT_CHANGE = """
const real = fetch;
window.release = null;
window.fetch = async (target, options) => {
  const response = await real(target, options);
  if (options.headers['Idempotency-Key']) {
    window.fetch = real;
    await new Promise(resolve => { window.release = resolve; });
  }
  return response;
};"""

# A poll gets 401 because the first token exists. The page then receives that token before the body of the 401.
OVERTAKE_POLL = """
const real = fetch, read = Response.prototype.arrayBuffer, refused = Promise.withResolvers();
const adopted = new Promise(resolve => setInterval(() => sessionStorage.getItem('token') && resolve(), 10));
Response.prototype.arrayBuffer = async function() {
  if (this.status === 401) {
    refused.resolve();
    await adopted;
  }
  return read.call(this);
};
window.fetch = async (target, options) => {
  const response = await real(target, options);
  if (options.method === 'POST')
    await refused.promise;
  return response;
};"""


class ActionTest(EditorTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser.command("Page.addScriptToEvaluateOnNewDocument", source=SPY)

    def changes(self):
        return self.browser.driver.execute_script("return changes")


class ClickTest(ActionTest):
    def click_twice(self, selector, text, pause_s):
        """With a pause, the first click has had its effect before the second."""
        box = self.browser.find(selector, text).rect
        place = {"x": box["x"] + box["width"] / 2, "y": box["y"] + box["height"] / 2, "button": "left"}
        for count in 1, 2:
            for kind in "mousePressed", "mouseReleased":
                self.browser.command("Input.dispatchMouseEvent", type=kind, clickCount=count, **place)
            ActionChains(self.browser.driver).pause(pause_s).perform()

    def assert_done_once(self, notice):
        self.browser.find(".notice", notice)
        self.assertEqual(len(self.changes()), 1)
        self.assertEqual(self.browser.all(".notice.error, dialog"), [])
        self.browser.open("about:blank")

    def test_double_clicks(self):
        for pause_s in 0, 0.15:
            self.node.put("twice", "old")
            self.node.put("twice", "new")
            self.open("#/keys/twice")
            self.browser.click("summary", "Earlier versions")
            self.click_twice(".versions button", "Restore", pause_s)
            self.assert_done_once("Restored: 1 key")

            self.open("#/keys/twice")
            self.click_twice(".panel .danger", "Delete", pause_s)
            self.assert_done_once("Deleted twice")

            self.open("#/keys/twice")
            self.click_twice(".panel .primary", "Create", pause_s)
            self.assertEqual(len(self.browser.all("dialog")), 1)
            self.click_twice("dialog .primary", "Save", pause_s)
            self.assert_done_once("Saved twice")

            self.node.ask("POST", "/locks/twice?ttl=10m")
            self.open("#/locks/twice")
            self.click_twice("main .danger", "Release", pause_s)
            self.browser.find("dialog", "Release the lock")
            self.assertEqual(self.focused().text, "Cancel")
            self.click_twice("dialog .danger", "Release", pause_s)
            self.assert_done_once("no longer holds")

    def test_first_token_is_created_once(self):
        with make_cluster(1) as cluster:
            self.browser.resize(1280, 1200)
            self.addCleanup(self.browser.resize, 1280, 800)
            self.open("#/tokens", cluster.nodes[0])
            self.browser.driver.execute_script(OVERTAKE_POLL)
            self.click_twice("button", "Create the token", 0)
            self.browser.find("main tr", "used in this tab")
            self.browser.find("#secret")
            self.assertEqual((self.changes(), self.browser.all(".notice.error, dialog")), (["POST ./tokens"], []))
            self.browser.open("about:blank")

    def test_cancel_of_a_change_that_is_under_way_says_that_it_may_happen(self):
        self.node.put("late", "value")
        self.open("#/keys/late")
        button = self.browser.find(".panel .danger", "Delete")
        with frozen(*self.node.pids()):
            button.click()
            self.browser.click("dialog.progress button", "Cancel")
            self.browser.click("dialog.progress button", "Stop waiting")
            self.browser.find(".notice.error", "may still take effect")
        self.assertEqual(len(self.changes()), 1)

    def test_cancel_before_the_change_prevents_it(self):
        for value in "old", "new":
            self.node.put("never", value)
        self.open("#/keys/never")
        self.browser.click("summary", "Earlier versions")
        button = self.browser.find(".versions button", "Restore")
        with frozen(*self.node.pids()):
            button.click()
            self.browser.find("#outdated")
            self.browser.click("dialog.progress button", "Cancel")
            self.browser.wait(lambda: not self.browser.all("dialog"), "the action ends")
            self.assertTrue(self.browser.all("#outdated:not([hidden])"))
        self.node.put("never", "newest")
        self.browser.find(".versions", "newest")
        self.assertEqual(self.changes(), [])

    def test_typing_continues_while_a_save_waits(self):
        self.node.put("slow", "a")
        self.open("#/keys/slow")
        self.browser.wait(lambda: self.value() == "a", "the value")
        self.edit("b")
        with frozen(*self.node.pids()):
            self.save()
            self.browser.find("dialog.progress")
            self.type(" and c")
            self.browser.find("dialog.progress button", "Cancel")
        self.browser.find(".notice", "Saved slow")
        self.assertEqual((self.node.get("slow"), self.value()), ("b", "b and c"))
        self.save()
        self.wait_for_value("slow", "b and c")

    def test_stop_awaits_the_batch_that_is_under_way_and_undo_can_be_continued(self):
        at = self.node.put("before", "")
        for first in 0, 1000, 2000:
            puts = [{"put": {"key": f"many/{number}", "value": ""}} for number in range(first, first + 1000)]
            self.node.ask("POST", "/txn", json.dumps({"then": puts}))
        self.open(f"#/keys/many/?at={at}")
        self.browser.click("button", "Restore this folder")
        self.browser.find("dialog li", "3,000 keys will be deleted")
        self.stop_first_batch("dialog .primary", "Restore")
        self.browser.find(".notice", "Restored: only 1,024 of 3,000 keys.")
        self.browser.click("button", "Restore this folder")
        self.browser.click("dialog .primary", "Restore")
        self.browser.find(".notice", "Restored: 1,976 keys.")
        self.stop_first_batch(".notice:last-child button", "Undo")
        self.browser.find(".notice:last-child", "Undone so far: 1,024 keys.")
        self.browser.click(".notice:last-child button", "Undo")
        self.assertNotIn("Skipped", self.browser.find(".notice", "Undone: 1,976 keys.").text)

    def stop_first_batch(self, *button):
        self.browser.driver.execute_script(HOLD_NEXT_CHANGE)
        self.browser.click(*button)
        self.browser.wait(lambda: self.browser.driver.execute_script("return Boolean(window.release)"), "a batch")
        self.browser.click("dialog.progress button", "Stop")
        self.browser.find("dialog.progress", "waiting for its result")
        self.browser.driver.execute_script("release()")

    def test_restore_that_has_been_done_is_not_offered_again(self):
        for value in "old", "new":
            self.node.put("again", value)
        self.open("#/changes/again")
        self.browser.click(".lines .changed summary")
        button = self.browser.find(".lines button", "Restore the previous value")
        button.click()
        self.browser.click("dialog .primary")
        self.browser.find(".notice", "Restored: 1 key")
        button.click()
        self.browser.find(".notice", "There is nothing to restore")

    def test_revoke_deletes_no_keys_that_the_dialog_has_not_counted(self):
        lease = json.loads(self.node.ask("POST", "/leases?ttl=10m"))["id"]
        self.open(f"#/leases/{lease}")
        self.browser.click("main .danger", "Revoke")
        self.browser.find("dialog", "No keys are attached")
        self.node.ask("PUT", f"/kv/attached?lease={lease}", "kept")
        self.browser.click("dialog .danger")
        self.browser.find(".notice.error", "further keys were attached")
        self.assertEqual(self.node.get("attached"), "kept")

    def test_name_of_a_new_key_is_typed_after_its_folder(self):
        self.open("#/keys/app/")
        self.browser.click("button", "New key")
        self.browser.find("#new-key")
        ActionChains(self.browser.driver).send_keys("color ", Keys.ENTER).perform()
        self.browser.wait(lambda: self.browser.driver.current_url.endswith("#/keys/app/color"), "the new key")

    def test_link_to_a_lease_shows_only_that_lease_and_revoke_names_its_lock(self):
        grants = {name: self.node.ask("POST", f"/locks/job-{name}?ttl=10m&client={name}") for name in ("ann", "bob")}
        (ended, _), (held, client) = sorted((json.loads(grant)["lease"], name) for name, grant in grants.items())
        self.node.ask("DELETE", f"/leases/{ended}")
        self.open(f"#/leases/{ended}")
        self.browser.find("main", f"Lease {ended} has ended")
        self.assertEqual(self.browser.all("main tbody tr"), [])
        self.open(f"#/leases/{held}")
        self.browser.click("main .danger", "Revoke")
        self.browser.find("dialog", f"{client} loses the lock job-{client}.")
        self.type(Keys.ENTER)  # Cancel
        self.browser.wait(lambda: not self.browser.all("dialog"), "the dialog closes")
        self.assertEqual(self.changes(), [])


class NoQuorumTest(ActionTest):
    nodes_count = 3

    def test_nothing_happens_after_the_quorum_has_returned(self):
        self.node.put("kept", "value")
        self.open("#/cluster")
        self.browser.find("h1", "All 3 nodes are healthy")
        for node in self.cluster.nodes[1:]:
            node.kill()
        self.browser.find(".problems li", "Start it, or read its log to learn why it has stopped. Replace it only if")
        self.browser.find(".problems li", "has no leader")
        self.browser.click("[aria-label='Remove: node2']")
        self.browser.click("dialog .danger")
        self.browser.find(".notice.error", "nothing was done")

        self.browser.click("#views a", "Keys")
        self.browser.click("[role=treeitem]", "kept")
        self.browser.click(".panel .danger", "Delete")
        self.browser.find("dialog.progress", "reaches no leader")
        self.browser.click("dialog.progress button", "Cancel")
        self.browser.wait(lambda: not self.browser.all("dialog"), "the action ends")
        sent = self.changes()

        self.cluster.revive(1)
        self.cluster.revive(2)
        self.browser.click("#views a", "Cluster")
        self.browser.find("h1", "All 3 nodes are healthy")
        self.assertEqual((self.changes(), sent.count("POST ./remove"), self.node.get("kept")), (sent, 1, "value"))


class AddTest(unittest.TestCase):
    def setUp(self):
        self.node, self.browser = self.enterContext(Node(BUILD, name="node1")), self.enterContext(Browser())

    def open_dialog(self):
        self.browser.open(f"{self.node.url}/#/cluster")
        self.browser.find(".node")
        self.browser.click("button", "Add a node")
        self.browser.find("dialog", "Waiting for node2")

    def test_id_of_a_member_is_refused_also_beside_a_member_that_has_not_started(self):
        self.node.v3("cluster/member/add", peerURLs=[f"http://127.0.0.1:{free_port()}"], isLearner=True)
        self.open_dialog()
        self.browser.find(".node", "not started yet")
        self.browser.find("#new-id").send_keys(Keys.CONTROL, "a", Keys.NULL, "node1", Keys.TAB)
        self.browser.find("dialog .problem", "node1 is already a member")
        self.assertEqual(self.browser.all("#new-command pre, .notice"), [])

    def test_node_joins_a_cluster_with_tokens_and_no_key(self):
        token = self.node.shell("token", "create", "admin", "--all")
        self.browser.command("Page.addScriptToEvaluateOnNewDocument", source=f"sessionStorage.token = '{token}'")
        self.open_dialog()
        address = self.browser.find("#raft-address")
        command, raft = self.browser.find("#new-command pre").text, f"127.0.0.1:{free_port()}"
        self.assertIn(f"--raft-addr {address.get_attribute('value')} ", command)
        addresses = f"--raft-addr {raft} --http-addr 127.0.0.1:{free_port()}"
        command = os.path.abspath(BUILD) + "/" + re.sub(r"--raft-addr \S+ --http-addr \S+", addresses, command)
        log = self.enterContext(open(self.node.folder / "new.log", "wb"))
        launcher = subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=self.node.folder, stderr=log)
        self.addCleanup(launcher.wait)
        self.addCleanup(launcher.terminate)
        self.browser.wait(lambda: "seeds_wrong" in (self.node.folder / "new.log").read_text(), "the node is refused")
        address.send_keys(Keys.CONTROL, "a", Keys.NULL, raft)
        self.browser.click("dialog button", "Add this node")
        self.browser.find(".notice", "node2 has joined the cluster")


if __name__ == "__main__":
    run_tests()
