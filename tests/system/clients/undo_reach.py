#!/usr/bin/python3
"""/status says how far back undo reaches, and reads reach exactly that far.

usage: undo_reach.py BUILD [CLASS[.TEST] ...]
"""
import datetime
import sys
import time
import unittest

from support.lib.http_client import request
from support.lib.node import Node
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)


class Reach(unittest.TestCase):
    def start(self, **settings):
        self.node = self.enterContext(Node(BUILD, **settings))
        return self.node

    def oldest(self):
        """Checks that it is the first second that can be read."""
        def read():
            text = self.node.status()["oldest_time"]
            moment = datetime.datetime.fromisoformat(text)
            before = f"{moment - datetime.timedelta(seconds=1):%FT%TZ}"
            statuses = [request(self.node.http, f"GET /kv?prefix=k&at={at}")[0] for at in (before, text)]
            return self.node.status()["oldest_time"] == text and (moment.timestamp(), statuses)
        seconds, statuses = self.node.wait_until("the history is not being trimmed", read)
        self.assertEqual(statuses, [410, 200])
        return seconds

    def assert_none(self):
        status = self.node.status()
        self.assertEqual((status["undo_reach"], status.get("oldest_time")), ("none", None))

    def test_restart_trim_and_no_history(self):
        node = self.start(has_etcd=False, history="1MiB")
        self.assert_none()
        node.put("k", "first")
        first = self.oldest()
        node.wait_until("a later second", lambda: time.time() > first + 1)
        node.put("k", "second")
        self.assertRegex(node.shell("status"), r"\noldest_time +20\S+Z\nundo_reach +(\d+m)?\d+s\n")
        for end in node.kill, node.stop:
            end()
            node.start()
            self.assertEqual(self.oldest(), first)

        for letter in "abcdefghijkl":
            node.put("k", letter * 200_000)
        node.wait_until("the first changes are dropped", lambda: self.oldest() > first)

        node.stop()
        node.settings["history"] = 0
        node.start()
        node.put("k", "last")
        self.assert_none()

    def test_compaction_hides_changes_only_from_etcd(self):
        node = self.start()
        lease = node.grant()
        node.ask("PUT", f"/kv/k?lease={lease}", "first")
        revision, first = node.put("other", ""), self.oldest()
        node.v3("kv/compaction", revision=node.put("k", "second"))
        self.assertEqual(self.oldest(), first)
        self.assertRegex(node.ask("GET", f"/kv?prefix=k&leases=true&at={revision}"), f'"first".*"lease":{lease}')
        with self.assertRaisesRegex(OSError, "400"):
            node.v3("kv/range", key=b"k", range_end=b"l", revision=revision)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:])
