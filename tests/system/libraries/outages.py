#!/usr/bin/python3
"""The limits of conuredb.py and conuredb.ts on time, connections and waiting calls, while nodes are silent or refuse.

usage: outages.py BUILD python|asyncio|typescript [CLASS[.TEST]]
"""
import collections
import ctypes
import os
import shutil
import subprocess
import tempfile
import threading
import time

from support.lib.node import Node
from support.lib.relay import Relay
from support.lib.timing import PATIENCE_S, exceeds, wait_for
from system.libraries.cases import BUILD, Case, Secure, main

CLONE_NEWNS = 0x20000
EMPTY = 200, {}, b'{"count":0,"more":false,"revision":1}\n'


def outcomes(db, count):
    """Of the calls of `many`."""
    changes = [db.change() for _ in range(count)]
    return collections.Counter(change if change == "ok" else change["kind"] for change in changes)


class Deadlines(Secure):
    def test_each_call(self):
        """Without its deadline, a call would outlast the test's patience."""
        relay = self.stalling_relay()
        relay.stall()
        key = self.key
        calls = [("get", key), ("put", key, ""), ("delete", key), ("delete_prefix", key), ("scan", key),
                 ("txn", [], [], []), ("update", key, "keep"), ("cache", key), ("lease",), ("lock", key),
                 ("increment", key), ("ttl", key), ("renew", key), ("create_token", "id"), ("change_token", "id"),
                 ("delete_token", "id"), ("tokens",)]
        for of_client, of_call in ({}, {"deadline": 0.1}), ({"deadline": 0.1}, {}):
            db = self.client(relay, timeout=2 * PATIENCE_S, retry_for=300, **of_client)
            for name, *arguments in calls:
                began, options = time.monotonic(), {"wait": 0} if name == "lock" and of_client else {}
                with self.subTest(name, of_call=of_call), self.raises("Unavailable"):
                    getattr(db, name)(*arguments, **of_call, **options)
                self.assertFalse(exceeds(time.monotonic() - began, 0.2), name)

    def test_slow_body(self):
        self.db.put(self.key, "x" * 2**20)
        relay = self.enterContext(Relay(self.node.url, bytes_per_s=2**20))
        db = self.client(relay, timeout=PATIENCE_S)
        for call in db.get, db.cache:
            with self.raises("Unavailable"):
                call(self.key, deadline=0.5)

    def test_it_does_not_end_a_cache(self):
        relay = self.enterContext(Relay(self.node.url))
        db, began = self.client(relay, deadline=1.5), time.monotonic()
        self.assertEqual([db.cache(self.key), db.change()], [{}, {}])
        wait_for("the deadline and a heartbeat have passed", lambda: time.monotonic() > began + 2.5)
        self.db.put(self.key, "1")
        self.assertEqual((db.change(), relay.connections), ({self.key: "1"}, 1))

    def test_calls_that_are_shorter_than_the_timeout_leave_a_silent_node(self):
        silent = self.stalling_relay()
        silent.stall()
        db = self.client(silent, self.node, timeout=1, deadline=0.5)
        wait_for("a call succeeds", lambda: db.many(1, "get", self.key) or db.change() == "ok")

    def test_release_goes_on_afterwards(self):
        relay = self.stalling_relay()
        db = self.client(relay, timeout=1)
        db.lock(self.key, ttl=5000, deadline=2)
        relay.stall()
        db.unlock()
        relay.forget()
        relay.resume()
        self.db.lock(self.key)

    def test_lock_that_is_granted_afterwards_is_released(self):
        relay = self.stalling_relay()
        db = self.client(relay, timeout=PATIENCE_S)
        for wait in 0, 10:
            db.get(self.key)
            relay.stall()
            with self.raises("Unavailable"):
                db.lock(self.key, ttl=5000, wait=wait, deadline=0.3)
            revision = self.node.status()["applied_index"]
            relay.resume()
            wait_for("it arrives", lambda: self.node.status()["applied_index"] > revision)
            wait_for("the lock is free", lambda: not self.admin(f"/locks/{self.key}")["owner"])

    def test_point_in_time_is_rejected(self):
        with self.raises("ValueError|RangeError", "from now"):
            self.db.get(self.key, deadline=time.time() + 5)


class Bounds(Case):
    def setUp(self):
        self.has_recovered = threading.Event()
        self.addCleanup(self.has_recovered.set)

    def hanging(self, hangs=lambda request: True):
        def respond(request):
            if hangs(request):
                self.has_recovered.wait()
            return EMPTY if request.command == "GET" else (200, {"X-Conure-Revision": 1})
        return self.server(respond)

    def test_connections_and_waiting_calls(self):
        server = self.hanging()
        db = self.driver(server, max_connections=3, max_waiting=5, timeout=PATIENCE_S)
        db.many(20, "get", "key")  # a burst may exceed the limit

        def is_refused():
            db.many(1, "get", "key", deadline=0.1)
            return "too many calls" in db.change()["detail"]
        wait_for("a further call is refused", is_refused)
        self.assertEqual(len(server.requests), 3)
        self.has_recovered.set()
        self.assertEqual((outcomes(db, 20), len(server.requests)), ({"ok": 20}, 20))

    def test_other_kinds_do_not_wait_behind_hanging_calls(self):
        server = self.hanging(lambda request: "hangs" in request.path)
        db = self.driver(server, max_connections=1, timeout=2 * PATIENCE_S)
        db.many(2, "put", "hangs", "")
        wait_for("a write hangs", lambda: server.requests)
        self.assertIsNone(db.get("key"))
        db.many(2, "get", "hangs")
        wait_for("a read hangs", lambda: len(server.requests) == 3)
        self.assertIsNone(db.get("key", stale=True))
        self.assertEqual(db.request("POST", "/leases/1"), 200)
        db.delete("key")
        db.many(2, "delete", "hangs")
        wait_for("a delete hangs", lambda: len(server.requests) == 7)
        self.assertEqual(db.request("DELETE", "/kv?prefix=key"), 200)
        db.many(2, "request", "POST", "/leases/hangs")
        wait_for("a renewal hangs", lambda: len(server.requests) == 9)
        self.assertEqual(db.request("DELETE", "/leases/1"), 200)

    def test_only_probes_go_out_in_an_outage(self):
        servers = [self.server(lambda _: EMPTY if self.has_recovered.is_set() else (503, {})) for _ in range(3)]
        db, began = self.driver(*servers, max_connections=4), time.monotonic()
        with self.raises("Unavailable", "503"):
            db.get("key", deadline=1)
        wait_for("each node has failed", lambda: db.many(1, "get", "key", deadline=1) or db.change() and all(
            server.requests for server in servers))
        db.many(100, "get", "key")
        wait_for("the probes go on", lambda: sum(len(server.requests) for server in servers) > 20)
        self.assertLessEqual(sum(len(server.requests) for server in servers), 5 + 5 * (time.monotonic() - began))
        self.has_recovered.set()
        self.assertEqual(outcomes(db, 100), {"ok": 100})

    def test_few_connections_open_after_an_outage(self):
        """The first request after the outage succeeds, and the others hang."""
        statuses = [503]

        def respond(_):
            if statuses == [503]:
                return 503, {}
            if statuses and statuses.pop():
                return EMPTY
            hanging.append(time.monotonic())
            self.has_recovered.wait()
            return EMPTY

        hanging = []
        db = self.driver(self.server(respond), timeout=PATIENCE_S)
        with self.raises("Unavailable"):
            db.get("key", deadline=1)
        db.many(100, "get", "key")
        statuses[:] = [200]
        wait_for("the lane widens", lambda: len(hanging) > 22)
        self.assertGreater(hanging[22] - hanging[0], 0.5)
        self.has_recovered.set()
        self.assertEqual(outcomes(db, 100), {"ok": 100})

    def test_retry_for_limits_the_wait_only_in_an_outage(self):
        server = self.server(lambda _: EMPTY if self.has_recovered.is_set() else (503, {}))
        db = self.driver(server, max_connections=1, retry_for=0.001, timeout=PATIENCE_S)
        db.many(50, "get", "key")
        self.assertEqual(outcomes(db, 50), {"Unavailable": 50})
        self.assertLess(len(server.requests), 50)
        self.has_recovered.set()
        wait_for("a call succeeds", lambda: db.many(1, "get", "key") or db.change() == "ok")
        db.many(50, "get", "key")
        self.assertEqual(outcomes(db, 50), {"ok": 50})

    def test_call_that_is_about_to_expire_gives_way(self):
        server = self.hanging()
        db = self.driver(server, max_connections=1, timeout=PATIENCE_S)
        db.many(1, "get", "first")
        wait_for("a read hangs", lambda: server.requests)
        db.many(1, "get", "late", deadline=2)
        threading.Timer(1.7, self.has_recovered.set).start()  # in the last quarter of that deadline
        self.assertEqual((outcomes(db, 2), len(server.requests)), ({"ok": 1, "Unavailable": 1}, 1))

    def test_close_ends_waiting_calls(self):
        server = self.hanging()
        db = self.driver(server, max_connections=1, timeout=2 * PATIENCE_S)
        db.many(5, "get", "key")
        wait_for("a read hangs", lambda: server.requests)
        db.close()
        self.assertEqual(outcomes(db, 1), {"Unavailable": 1})


class FullDisk(Case):
    def test_retried_puts_do_not_delay_what_frees_the_disk(self):
        """In one queue with the puts, of which five a second are tried, each call would miss its deadline."""
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) or subprocess.call(["mount", "--make-rprivate", "/"]):
            self.skipTest("no right to mount")
        disk = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.check_call(["mount", "-t", "tmpfs", "-o", "mode=0700,size=300m", "tmpfs", disk])
        self.addCleanup(subprocess.check_call, ["umount", "--lazy", disk])
        node = self.enterContext(Node(BUILD, has_etcd=False, folder=disk))
        node.expect_limits("disk_space")
        db = self.driver(node)
        for name in "abcd":
            db.put(f"old/{name}", "x" * 10_000)
        with open(f"{disk}/filler", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk).free - 2**20)
        wait_for("a put is refused", lambda: db.many(1, "put", f"new/{time.time()}", "x" * 100_000, deadline=1)
                 or db.change() != "ok")
        db.many(300, "put", "refused", "x")
        self.assertEqual(len(db.txn([], [{"get": {"key": "old/a"}}], [], deadline=10)["entries"]), 1)
        db.delete("old/a", deadline=10)
        db.txn([], [{"delete": {"key": "old/b"}}], [], deadline=10)
        self.assertEqual(db.delete_prefix("old/", deadline=10), 2)
        self.assertTrue(db.changes.empty(), "the puts are still being retried")


class Sharing(Secure):
    def test_calls_do_not_return_to_a_failed_node(self):
        """Neither the end of a watch nor the silence of a wait for a lock is a failure."""
        self.db.lock(self.key)
        relay, failed = self.enterContext(Relay(self.node.url)), self.enterContext(Relay(self.node.url, status=503))
        db = self.client(relay, failed, timeout=PATIENCE_S)
        db.cache(self.key)
        db.close_cache()
        db.send("lock", self.key)
        wait_for("it asks again", lambda: relay.connections >= 3 and self.node.figures()["conure_http_lock_waits"])
        self.db.unlock()
        db.result()
        self.assertEqual(failed.connections, 0)

    def test_waiter_leaves_the_queue_at_close(self):
        self.db.lock(self.key)
        db = self.client()
        db.many(1, "lock", self.key, ttl=5000)
        wait_for("it waits", lambda: self.admin(f"/locks/{self.key}")["queue"])
        db.close()
        wait_for("it has left", lambda: not self.admin(f"/locks/{self.key}")["queue"])

    def test_stale_reads_stay_at_a_node_without_a_quorum(self):
        alone = self.server(lambda request: EMPTY if "stale=" in request.path else (503, {}))
        failed = self.server(lambda _: None)
        db = self.driver(alone, failed, retry_for=0.001)
        with self.raises("Unavailable", "503"):
            db.get("key")
        self.assertEqual((db.get("key", stale=True), db.scan("key", stale=True)), (None, []))

    def test_cache_outlasts_a_full_node(self):
        relay = self.enterContext(Relay(self.node.url))
        front = self.server(lambda _: (429, {}))
        db = self.client(relay, front)
        self.assertEqual([db.cache(self.key), db.change()], [{}, {}])
        relay.forget()
        wait_for("it is refused", lambda: front.requests)
        self.db.put(self.key, "1")
        self.assertEqual(db.change(), {self.key: "1"})


if __name__ == "__main__":
    main()
