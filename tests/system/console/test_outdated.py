#!/usr/bin/python3
"""The page never presents old or missing data as current."""

import shutil
import time
from datetime import datetime, timezone

from editor_test import EditorTest
from every_view import TRIED, VIEWS, EveryViewTest
from page_test import kill_daemon, leader_of
from support.lib.node import Node
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import exceeds

OUTDATED = r"may be out of date: it was last current at .*\d:\d\d"
EVENT_SOURCES = """
  const copy = new EventSource('watch?prefix=app/&initial=true');
  window.seen = [];
  window.plain = new EventSource('watch?prefix=app/');
  copy.addEventListener('reset', () => seen.push('reset'));
  copy.addEventListener('put', ({data}) => seen.push(JSON.parse(data).value));"""


def wait_until_current(browser):
    browser.wait(lambda: not browser.all("#outdated:not([hidden])"), "the banner disappears")


class SilentNodeTest(EveryViewTest):
    def assert_silent(self):
        begin = time.monotonic()
        self.assertRegex(self.browser.find("#outdated", "is not responding").text, OUTDATED)
        self.assertFalse(exceeds(time.monotonic() - begin, 5.5))
        self.browser.find("#state:has(.mark.bad)", "is not responding")
        self.assertNotIn("healthy", self.browser.find("h1").text)

    def test_frozen_node(self):
        for view in TRIED:
            with self.subTest(view):
                self.show(view, self.admin)
                with frozen(*self.node.pids()):
                    self.assert_silent()
                wait_until_current(self.browser)

    def test_killed_node(self):
        for view in TRIED:
            with self.subTest(view):
                self.show(view, self.admin)
                self.node.kill()
                self.assert_silent()
                self.node.start()
                wait_until_current(self.browser)

    def test_views_that_are_opened_during_an_outage_recover(self):
        for view in "#/keys/vault/", "#/keys/vault/password", "#/keys?show=deleted", "#/keys/vault/?at={at}":
            self.show("#/locks", self.admin)
            self.node.kill()
            self.open(view.format(at=self.at))
            self.browser.find("#outdated")
            self.node.start()
            self.browser.find(*VIEWS[view])
            self.browser.find("[role=treeitem]", "vault/")
        self.browser.find(".moment", "Showing keys as of")


class QuorumTest(EditorTest):
    nodes_count = 3

    def test_node_without_a_quorum_serves_its_keys_and_says_that_they_are_old(self):
        self.node.put("app/color", "blue")
        self.open("#/keys/app/")
        self.browser.find(".contents", "blue")
        for node in self.cluster.nodes[1:]:
            node.kill()
        self.assertRegex(self.browser.find("#outdated", "leader").text, OUTDATED)
        self.browser.driver.refresh()
        self.browser.find(".contents td", "never")
        self.browser.wait(lambda: "last current" in self.browser.find("#outdated").text, "the time of the last change")
        self.cluster.revive(1)
        self.cluster.revive(2)
        wait_until_current(self.browser)
        leader_of(self.cluster).put("app/color", "green")
        self.browser.find(".contents", "green")


class RestoredNodeTest(EditorTest):
    def test_page_of_the_former_cluster_asks_to_be_reloaded(self):
        self.node.put("saved", "")
        self.node.shell("backup", self.cluster.folder / "backup")
        self.node.put("lost", "")
        self.open("#/changes")
        self.browser.find(".lines", "lost")
        self.browser.find("#state .mark.good")
        self.node.stop()
        shutil.rmtree(self.node.data)
        self.node.restore(self.cluster.folder / "backup")
        self.node.start()
        self.assertRegex(self.browser.find("#outdated", "now belongs to another cluster").text, OUTDATED)
        self.browser.driver.refresh()
        self.node.put("new", "")
        self.assertNotIn("lost", self.browser.find(".lines", "new").text)
        wait_until_current(self.browser)

    def test_event_source_and_open_folder_notice_a_rebuilt_cluster(self):
        """The new cluster has passed the old revision before the page can reach it."""
        self.node.put("app/db", "old-host")
        self.open("#/keys/app/")
        self.browser.find(".contents", "old-host")
        self.browser.driver.execute_script(EVENT_SOURCES)
        self.browser.wait(lambda: self.browser.driver.execute_script("return seen.length == 2 && plain.readyState"),
                          "both watches are open")
        with Node(self.node.build, name=self.node.name, has_etcd=False) as new:
            new.put("app/moved", "new-host")
            while new.put("other", "") < self.node.status()["applied_index"] + 10:
                pass
            new.stop()
            self.node.stop()
            shutil.rmtree(self.node.data)
            shutil.move(new.data, self.node.data)
        self.node.start()
        self.browser.wait(lambda: self.browser.driver.execute_script(
            "return seen.join() === 'reset,old-host,reset,new-host' && plain.readyState === EventSource.CLOSED"),
            "one watch is reset, and the other one fails")
        self.browser.find(".contents", "new-host")
        self.browser.find("#outdated", "now belongs to another cluster")
        self.browser.driver.refresh()


class FreshnessTest(EditorTest):
    def test_header_warns_of_a_daemon_that_keeps_crashing(self):
        for daemon in "storaged", "raftd":  # the node's samples do not survive raftd
            self.open("#/locks")
            self.browser.find("#state .mark.good")
            for _ in range(3):
                pid = self.node.pid(daemon)
                kill_daemon(self.node, daemon)
                self.node.wait_until("a new daemon", lambda: pid not in self.node.pids() and self.node.is_ready())
            self.browser.find("#state:has(.mark.warn)", "1 warning")
            self.browser.click("#state a")
            self.browser.find(".problems li", f"{daemon} on node1 has crashed 3 times")
            self.node.stop()
            self.node.start()

    def test_folder_shows_its_values_as_of_a_time(self):
        self.node.ask("PUT", "/kv/then/session?ttl=1h", "ann")
        self.node.put("then/color", "red")
        self.open("#/keys/then/?at=" + datetime.fromtimestamp(time.time() + 1, timezone.utc).strftime("%FT%TZ"))
        self.browser.find(".contents tr", "red")
        self.assertIn("ann", self.browser.find(".contents tr", "with its lease").text)

    def test_future_revision_is_not_called_unchanged(self):
        self.open("#/keys/future/?at=99999999")
        self.browser.find("#outdated", "has not reached revision 99999999")
        self.browser.find(".panel", "Comparing with the current state")

    def test_differences_follow_a_restore_and_other_clients(self):
        at = self.node.put("back/a", "old")
        self.node.put("back/a", "new")
        self.open(f"#/keys/back/?at={at}")
        self.browser.click("button", "Restore this folder")
        self.browser.click("dialog button.primary")
        self.browser.find(".panel", "No keys in back/ have changed since then")
        self.node.put("back/b", "")
        self.browser.find(".panel", "Since then: 1 key created")

    def test_change_by_another_client_does_not_move_the_focus(self):
        at = self.node.put("focus", "first")
        self.node.put("focus", "second")
        self.open(f"#/keys/focus?at={at}")
        summary = self.browser.find("summary", "What has changed")
        self.browser.driver.execute_script("arguments[0].focus()", summary)
        self.node.put("focus", "third")
        self.browser.find(".difference .added", "third")
        self.assertEqual(self.focused(), summary)

    def test_request_that_never_ends_is_noticed_although_others_succeed(self):
        self.node.put("stuck/a", "old")
        self.open("#/keys/stuck/")
        self.browser.find(".contents", "old")
        self.browser.driver.execute_script("""const real = fetch;
            window.fetch = (target, options) => target.includes('count_only')
              ? new Promise(() => {}) : real(target, options);""")
        self.node.put("stuck/b", "")
        self.assertRegex(self.browser.find("#outdated", "taking unusually long").text, OUTDATED)

    def test_draft_survives_a_look_at_the_past(self):
        self.node.put("draft", "stored")
        self.open("#/keys/draft")
        self.browser.wait(lambda: self.value() == "stored", "the value")
        self.edit("typed")
        self.browser.click("button", "Other time")
        self.browser.wait(lambda: self.value() == "stored", "the value of that time")
        self.browser.click("button", "Back to now")
        self.browser.wait(lambda: self.value() == "typed", "the draft")
        self.save()
        self.wait_for_value("draft", "typed")

    def test_exception_is_shown(self):
        self.node.put("thrown", "")
        self.open("#/keys/thrown")
        self.browser.driver.execute_script("URL.createObjectURL = () => { throw new Error('no memory'); }")
        self.browser.click("button", "Download")
        self.browser.find(".notice.error", "no memory")
        self.assertIn("no memory", *self.browser.errors())


if __name__ == "__main__":
    run_tests()
