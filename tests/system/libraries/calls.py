#!/usr/bin/python3
"""Each call of conuredb.py and conuredb.ts, with odd data, wrong settings and unreliable links.

usage: calls.py BUILD python|asyncio|typescript [CLASS[.TEST]]
"""
import contextlib
import json
import time

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Json
from support.lib.node import STABLE_LEADER, Node
from support.lib.ports import free_ports
from support.lib.process import frozen
from support.lib.relay import Relay
from support.lib.timing import PATIENCE_S, wait_for
from system.libraries.cases import BUILD, COMMAND, FOLDER, PKI, Case, Secure, main
from system.libraries.languages import Driver

ODD = ["", "\ufeffbom", "a b+c&d=e%2F#?/../", "ü😀\u2028\n\r\n", "nul\0", "\udcff\udcfe\0binary", "__proto__"]


class Keys(Secure):
    def test_conditions(self):
        db, key = self.db, self.key
        self.assertIsNone(db.get(key))
        first = db.put(key, "a", if_revision=0)
        second = db.put(key, "b", if_revision=first)
        for revision in 0, first:
            with self.raises("Conflict"):
                db.put(key, "c", if_revision=revision)
            with self.raises("Conflict"):
                db.delete(key, if_revision=revision)
        self.assertEqual(db.get(key), {"key": key, "value": "b", "revision": second})
        db.delete(key, if_revision=second)
        self.assertIsNone(db.get(key))

    def test_condition_from_get(self):
        db, key = self.db, self.key
        for _ in "missing", "present":
            db.remember(key)
            db.put(key, "mine", if_unchanged=True)
            with self.raises("Conflict"):
                db.put(key, "late", if_unchanged=True)
            with self.raises("Conflict"):
                db.delete(key, if_unchanged=True)
        self.assertEqual(db.remember(key)["value"], "mine")
        for other, options in (key + "2", {}), (key, {"if_revision": 1}):
            with self.raises("ValueError|TypeError", "nchanged"):
                db.put(other, "wrong", if_unchanged=True, **options)
        db.delete(key, if_unchanged=True)
        self.assertIsNone(db.get(key))

    def test_delete_prefix(self):
        self.db.txn([], [{"put": {"key": self.key + end, "value": ""}} for end in ("/a", "/\udcff", "0")], [])
        self.assertEqual([self.db.delete_prefix(self.key + "/") for _ in "12"], [2, 0])
        with self.raises("Error", "400|403"):
            self.db.delete_prefix("")
        self.assertEqual(len(self.db.scan(self.key)), 1)

    def test_any_bytes_survive_each_call(self):
        db, values = self.db, {self.key + text: text for text in ODD} | {self.key.ljust(1024, "%"): "longest"}
        for key, value in values.items():
            entry = {"key": key, "value": value, "revision": db.put(key, value)}
            self.assertEqual([db.get(key), *db.scan(key, limit=1)], [entry, entry])
            self.assertEqual(db.update(key, "keep"), value)
            result = db.txn([{"key": key, "value": value}],
                            [{"put": {"key": key, "value": value}}, {"get": {"key": key}}], [])
            self.assertEqual(result["entries"], [entry | {"revision": result["revision"]}])
            db.lock(key[:255], wait=0)
            db.unlock()
        self.assertEqual(db.cache(self.key), values)
        stored = self.admin(f"/kv?prefix={self.key}%FF")
        self.assertEqual(stored["value_base64"], "//4AYmluYXJ5")

    def test_scan_in_pages(self):
        keys = [f"{self.key}/{i}" for i in range(5)]
        self.db.txn([], [{"put": {"key": key, "value": ""}} for key in keys], [])
        for options, expected in ({}, keys), ({"after": keys[1], "limit": 2}, keys[2:4]), ({"after": keys[4]}, []):
            self.assertEqual([entry["key"] for entry in self.db.scan(self.key, **options)], expected)

    def test_pages_at_one_revision(self):
        keys = [f"{self.key}/{i}" for i in range(3)]
        self.db.txn([], [{"put": {"key": key, "value": "old"}} for key in keys], [])
        first = self.db.page(self.key, limit=2, stale=True)
        self.db.txn([], [{"put": {"key": key, "value": "new"}} for key in (keys[2], self.key + "/3")], [])
        second = self.db.page(self.key, limit=2, stale=True, after=keys[1], at=first["revision"])
        self.assertEqual((first["more"], first["values"]), (True, ["old", "old"]))
        self.assertEqual(second, {"revision": first["revision"], "more": False, "values": ["old"]})

    def test_other_branch_of_a_transaction(self):
        result = self.db.txn([{"key": self.key, "exists": True}], [{"delete": {"key": self.key}}],
                             [{"get": {"key": self.key}}, {"put": {"key": self.key, "value": "", "ttl": 500}}])
        self.assertEqual((result["succeeded"], result["entries"]), (False, [None]))
        self.assertEqual(self.lease_of(self.key)["ttl_s"], 500)

    def test_largest_value(self):
        self.node.expect_limits("request_size")
        value = "x" * 2**20
        self.db.put(self.key, value)
        self.assertEqual(self.db.txn([], [{"get": {"key": self.key}}], [])["entries"][0]["value"], value)
        self.assertEqual(self.db.cache(self.key), {self.key: value})
        for size in 2**20 + 1, 2**24:
            with self.raises("Error", "413"):
                self.db.put(self.key, "x" * size)

    def test_other_types_are_no_values(self):
        for value in 42, None, {}:
            with self.raises("TypeError|AttributeError"):
                self.db.put(self.key, value)
            with self.raises("TypeError|AttributeError"):
                self.db.txn([], [{"put": {"key": self.key, "value": value}}], [])
        self.assertIsNone(self.db.get(self.key))

    def test_update_from_many_threads(self):
        self.assertEqual(sorted(map(int, self.db.count(self.key, 16, 3))), [*range(1, 49)])
        self.assertIsNone(self.db.update(self.key, "remove"))
        self.assertIsNone(self.db.update(self.key, "keep", ttl=5))
        self.assertIsNone(self.db.get(self.key))

    def test_updates_of_one_key_do_not_conflict(self):
        """Each update then needs one read and one write."""
        def respond(request):
            if request.command == "PUT":
                return 200, {"X-Conure-Revision": 1}
            time.sleep(0.01)  # in which other callers would read
            return 200, {}, b'{"count":0,"more":false,"revision":1}\n'
        server = self.server(respond)
        self.driver(server, timeout=PATIENCE_S).count("key", 10, 2)
        self.assertEqual([method for method, _ in server.requests], ["GET", "PUT"] * 20)

    def test_update_gives_up_in_a_queue_that_is_too_long(self):
        def respond(request):
            if request.command == "PUT":
                return 200, {"X-Conure-Revision": 1}
            time.sleep(0.2)
            return 200, {}, b'{"count":0,"more":false,"revision":1}\n'
        server = self.server(respond)
        with self.raises("Conflict", "earlier updates"):
            self.driver(server, timeout=PATIENCE_S, deadline=4).count("key", 40, 1)

    def test_update_keeps_or_replaces_a_ttl(self):
        self.node.shell("put", self.key, "1", "--ttl", "5000s")
        self.assertEqual(self.db.update(self.key, "increment"), "2")
        self.assertEqual(self.lease_of(self.key)["ttl_s"], 5000)
        self.db.update(self.key, "keep", ttl=9000.5)
        self.assertEqual(self.lease_of(self.key)["ttl_s"], 9000.5)

    def test_frequent_updates_do_not_keep_a_key_alive(self):
        self.db.put(self.key, "1", ttl=1.5)
        wait_for("the counter begins again", lambda: self.db.update(self.key, "increment") == "1")

    def test_counter_with_a_fixed_window(self):
        def count():
            return self.db.update(self.key, "increment_existing")
        for ttl in 1.5, 5000:
            wait_for("no window is open", lambda: count() is None)
            self.db.put(self.key, "1", ttl=ttl, if_revision=0)
        self.assertEqual([count(), count()], ["2", "3"])
        self.assertLessEqual(self.lease_of(self.key)["ttl_s"], 5000)

    def test_update_keeps_a_lease(self):
        lease = self.db.lock(self.key)["lease"]
        self.db.put(self.key, "1", lease=lease)
        self.db.update(self.key, "increment")
        self.assertEqual(self.lease_of(self.key)["id"], lease)
        self.db.unlock()
        self.assertIsNone(self.db.get(self.key))
        with self.raises("LockLost"):
            self.db.put(self.key, "1", lease=lease)


class Counters(Secure):
    def test_increment(self):
        db, key = self.db, self.key + "\udcff &"
        self.assertEqual([db.increment(key), db.increment(key, by=41), db.increment(key, by=-50)], [1, 42, -8])
        self.assertEqual(db.increment(key, by=2**63 - 1), 2**63 - 9)
        with self.raises("Conflict", "409"):
            db.increment(key, by=9)
        with self.raises("Error|TypeError|RangeError"):
            db.increment(key, by=0.5)
        self.assertEqual(db.get(key)["value"], str(2**63 - 9))
        db.put(key, "text")
        with self.raises("Conflict", "409"):
            db.increment(key)

    def test_fixed_window(self):
        self.assertEqual([self.db.increment(self.key, ttl=ttl) for ttl in (5000, 9000)], [1, 2])
        self.assertEqual(self.db.ttl(self.key)["ttl"], 5000)
        self.assertEqual(self.db.update(self.key, "increment"), "3")
        self.assertLessEqual(self.db.ttl(self.key)["ttl"], 5000)

    def test_in_a_transaction(self):
        key, other = self.key, self.key + "\udcff"
        steps = [{"increment": {"key": key, "by": 2**60}}, {"put": {"key": key + "/", "value": "text"}},
                 {"get": {"key": other}}, {"increment": {"key": other, "ttl": 5000}}]
        result = self.db.txn([{"key": key, "exists": True}], [{"get": {"key": key}}], steps)
        first, second = ({"key": name, "value": str(value), "revision": result["revision"]}
                         for name, value in ((key, 2**60), (other, 1)))
        self.assertEqual((result["entries"], self.db.ttl(other)["ttl"]), ([first, None, second], 5000))
        with self.raises("Conflict", "409"):
            self.db.txn([], [{"increment": {"key": other}}, {"increment": {"key": key + "/"}}], [])
        self.assertEqual(self.db.get(other), second)


class Expiry(Secure):
    def test_own_ttl(self):
        db, key = self.db, self.key + "\udcff &"
        self.assertEqual([db.ttl(key), db.renew(key)], [None, None])
        revision = db.put(key, "ann", ttl=5000)
        wait_for("it ages", lambda: db.ttl(key)["remaining"] < 4999.9)
        renewed = db.renew(key)
        self.assertGreater(renewed.pop("remaining"), 4999.9)
        self.assertEqual(renewed, {"revision": revision, "ttl": 5000, "lease": None})
        self.assertEqual(db.get(key)["revision"], revision)

    def test_key_without_a_ttl_of_its_own(self):
        for lease, ttl in (None, None), (self.db.lease(ttl=5000), 5000):
            self.db.put(self.key, "", **{"lease": lease} if lease else {})
            expiry = self.db.ttl(self.key)
            self.assertEqual((expiry["ttl"], expiry["lease"]), (ttl, lease))
            with self.raises("Conflict", "409"):
                self.db.renew(self.key)

    def test_unknown_path_is_no_missing_key(self):
        db = self.client(self.node.url + "/v1")
        for call in db.ttl, db.renew:
            with self.raises("Error", "404"):
                call(self.key)


class Tokens(Secure):
    def test_life_of_a_token(self):
        def listed():
            return {token.pop("id"): token for token in admin.tokens()}

        admin = self.client(token=self.node.shell("token", "create", "admin", "--all"))
        user = self.client(token=admin.create_token("job", read=["app/"], ttl=5000))
        self.assertIsNone(user.get(self.key))
        with self.raises("Error", "403"):
            user.put(self.key, "1")
        admin.change_token("job", write=["app/", "ü/"], cluster=True)
        user.put(self.key, "1")
        job = listed()["job"]
        self.assertTrue(5000 - PATIENCE_S < job.pop("remaining") <= 5000)
        self.assertEqual(job, {"read": [], "write": ["app/", "ü/"], "cluster": True, "tokens": False, "ttl": 5000,
                               "expired": False})
        self.assertEqual((listed()["app"]["ttl"], listed()["app"]["remaining"]), (None, None))
        with self.raises("Conflict"):
            admin.create_token("job", read=["app/"])
        with self.raises("TypeError|Error"):
            admin.change_token("job", read="app/")
        admin.create_token("brief", read=["app/"], ttl=1)
        wait_for("it has expired", lambda: listed()["brief"]["expired"])
        admin.delete_token("job")
        self.assertNotIn("job", listed())
        for call in admin.delete_token, lambda name: admin.change_token(name, read=["app/"]):
            with self.raises("Error", "404"):
                call("job")


class ForeignData(Case):
    def test_leases_of_etcd_clients(self):
        node = self.enterContext(Node(BUILD))
        db, etcd = self.driver(node, retry_for=5), Json(node.etcd)
        for lease in 7, 2**53 + 1, 2**63 - 1, -2:
            key = f"leased/{lease}"
            etcd.call("LeaseGrant", ID=lease, TTL=5000)
            etcd.call("Put", key=key.encode(), value=b"1", lease=lease)
            self.assertEqual(db.update(key, "increment"), "2")
            self.assertEqual(node.lease_of(key)["id"], lease % 2**64)

    def test_revision_above_53_bits(self):
        """As after a migration from an etcd whose revision was raised."""
        revision, seen = 2**60 + 1, []
        entry = {"key": "k", "value": f'"revision":{revision}', "revision": revision}

        def respond(request):
            seen.append(f"{request.path} {request.headers['If-Match']} {request.body}")
            lines = {"GET": [entry, {"count": 1, "more": False, "revision": revision}], "PUT": [],
                     "POST": [{"succeeded": True, "revision": revision, "results": []}]}[request.command]
            body = "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines)
            return 200, {"X-Conure-Revision": revision}, body.encode()

        db = self.driver(self.server(respond))
        self.assertEqual(db.remember("k"), entry)
        self.assertEqual(db.put("k", "v", if_unchanged=True), revision)
        self.assertEqual(db.txn([{"key": "k", "revision": revision}], [], [])["revision"], revision)
        self.assertEqual(db.page("k", at=revision)["revision"], revision)
        for request, text in zip(seen[1:], [f'"{revision}"', f'"revision": ?{revision}}}', f"at={revision}"]):
            self.assertRegex(request, text)


class Watches(Secure):
    def test_lost_history(self):
        kept, removed, added = (f"{self.key}/{name}" for name in "abc")
        self.db.txn([], [{"put": {"key": key, "value": "1"}} for key in (kept, removed)], [])
        relay = self.enterContext(Relay(self.node.url))
        watcher, cacher = self.client(relay), self.client(relay)
        watcher.watch(self.key)
        self.assertEqual([watcher.change(), cacher.cache(self.key), cacher.change()], [{kept: "1", removed: "1"}] * 3)
        with frozen(watcher.process.pid, cacher.process.pid):
            relay.forget()
            self.db.delete(removed)
            revision = self.db.put(added, "2")
            wait_for("the history is trimmed", lambda: self.db.put("app/filler", "x" * 100_000) and self.db.request(
                "GET", f"/watch?prefix={self.key}&from={revision}&until=now") == 410)
        self.assertEqual(watcher.change(), {kept: "1", removed: None, added: "2"})
        self.assertEqual(cacher.change(), {kept: "1", added: "2"})

    def test_rebuilt_cluster(self):
        """The new cluster has passed the old one's revision when the watches resume."""
        old, new = (self.enterContext(Node(BUILD, has_etcd=False)) for _ in "12")
        for node, names in (old, ["app/host", "app/removed"]), (new, ["app/host", *"abcdefgh"]):
            for name in names:
                node.shell("put", name, node.url)
        watcher, cacher = self.driver(old, new), self.driver(old, new)
        watcher.watch("app/")
        before = {"app/host": old.url, "app/removed": old.url}
        self.assertEqual([watcher.change(), cacher.cache("app/"), cacher.change()], [before] * 3)
        old.stop()
        self.assertEqual(watcher.change(), {"app/host": new.url, "app/removed": None})
        self.assertEqual(cacher.change(), {"app/host": new.url})

    def test_cache_with_a_deleted_token_says_so(self):
        db = self.client(token=self.node.shell("token", "create", "short", "--read", "app/"))
        self.assertEqual(db.cache(self.key), {})
        self.node.shell("token", "delete", "short")
        with self.raises("Error", "the cache has stopped.*401"):
            wait_for("the cache stops", lambda: db.cached(self.key))

    def test_failed_callback_is_logged_and_lets_the_program_end(self):
        self.db.failing_cache(self.key)
        with self.raises("Error", "the cache has stopped.*callback"):
            wait_for("the cache stops", lambda: self.db.cached("app/none"))
        self.assertRegex(self.db.end(), "(?s)the cache has stopped.*callback")

    def test_cache_resumes_with_the_correction(self):
        self.db.put(self.key, "1")
        self.db.checking_cache(self.key)
        self.db.put(self.key, "typo")
        with self.raises("Error", "the cache has stopped.*typo"):
            wait_for("the cache stops", lambda: not self.db.cached(self.key))
        self.db.put(self.key, "2")
        self.assertEqual([self.db.change(), self.db.change(), self.db.cached(self.key)], [1, 2, "2"])

    def test_cache_with_on_error_keeps_serving(self):
        self.db.put(self.key, "typo")
        db = self.client(token=self.node.shell("token", "create", "handled", "--read", "app/"))
        db.checking_cache(self.key, has_on_error=True)
        self.assertIn("typo", db.change()["detail"])
        self.assertEqual(db.cached(self.key), "typo")
        self.db.put(self.key, "2")
        self.assertEqual(db.change(), 2)
        self.node.shell("token", "delete", "handled")
        self.assertEqual(db.change()["status"], 401)
        with self.raises("Error", "the cache has stopped.*401"):
            db.cached(self.key)
        self.assertNotIn("stopped", db.end())

    def test_one_cache_or_watch_ends(self):
        self.wait_for_watches(0)
        self.db.watch(self.key)
        self.assertEqual([self.db.change(), self.db.cache(self.key + "/"), self.db.change()], [{}] * 3)
        self.db.close_cache()
        self.wait_for_watches(1)
        with self.raises("Error", "it is closed"):
            self.db.cached(self.key)
        self.db.put(self.key, "1")
        self.assertEqual(self.db.change(), {self.key: "1"})
        self.db.close_watch()
        self.assertEqual(self.db.change(), "end")
        self.wait_for_watches(0)
        self.assertEqual(self.db.end(), "")

    def test_close_ends_a_watch(self):
        self.db.watch(self.key)
        self.assertEqual(self.db.change(), {})
        self.db.close()
        self.assertEqual(self.db.change()["detail"], "the client is closed")
        self.assertEqual(self.db.end(), "")


class Locks(Secure):
    def state(self):
        return self.admin(f"/locks/{self.key}")

    def test_limited_wait(self):
        self.db.lock(self.key)
        for wait in 0, 0.3:
            began = time.monotonic()
            with self.raises("Conflict"):
                self.client().lock(self.key, wait=wait)
            self.assertGreaterEqual(time.monotonic() - began, wait)
            wait_for("it has left the queue", lambda: not self.state()["queue"])

    def test_names(self):
        for options, owner in ({"owner": "wéb 1"}, "wéb 1"), ({}, f" pid {self.db.process.pid}"):
            self.db.lock(self.key, **options)
            self.assertRegex(self.state()["owner"]["client"], f"{owner}$")
            self.db.unlock()
        db = self.client(token=self.node.shell("token", "create", "dots", "--all"))
        for name in ".", "..", "a/../b":
            db.lock(name)
            self.assertIn(f'"name":"{name}"', self.node.admin_get("/locks?prefix="))
            db.unlock()

    def test_deadline_ends_the_wait(self):
        self.db.lock(self.key)
        with self.raises("Conflict|Unavailable"):
            self.client().lock(self.key, deadline=1)
        wait_for("it has left the queue", lambda: not self.state()["queue"])

    def test_loss_is_reported_once(self):
        for tell in None, lambda: wait_for("it notices", self.db.check), lambda: self.db.put(self.key, "", lease=lease):
            lease = self.db.lock(self.key, ttl=5)["lease"]
            self.db.request("DELETE", f"/leases/{lease}")
            with self.raises("LockLost"):
                (tell or self.db.unlock)()
            if tell:
                self.db.unlock()

    def test_release_decides_after_missed_renewals(self):
        """Only a node can tell whether the lock has lasted."""
        def respond(request):
            if request.command == "DELETE":
                return release
            return None if is_held else (200, {}, b'{"fence":1,"lease":2,"ttl_s":1}')

        db = self.driver(self.server(respond), retry_for=0.01, timeout=PATIENCE_S)
        for release, ttl, is_lost in ((200, {}), 1, False), ((404, {}), 1, True), (None, 1, True), (None, 5000, False):
            is_held = False
            db.lock(self.key, ttl=ttl)
            is_held, began = True, time.monotonic()
            wait_for("a short TTL has passed", lambda: ttl > 1 or time.monotonic() > began + 1.1)
            with self.raises("LockLost") if is_lost else contextlib.nullcontext():
                db.unlock()

    def test_waiter_keeps_its_place_and_leaves_a_failed_node(self):
        self.db.lock(self.key)
        relay, spare = self.stalling_relay(), self.enterContext(Relay(self.node.url))
        first = self.client(relay, spare)
        first.send("lock", self.key, ttl=5000)
        lease, = wait_for("it waits", lambda: self.state()["queue"])
        relay.vanish()
        wait_for("it waits at the other node", lambda: self.node.figures()["conure_http_lock_waits"] == 2)
        self.db.unlock()
        self.assertEqual(first.result()["lease"], lease)

    def test_lock_is_released_after_close(self):
        self.db.lock(self.key, ttl=5000)
        self.db.close()
        self.db.unlock()
        self.assertIsNone(self.state()["owner"])

    def test_renewals_go_on_after_an_outage(self):
        relay = self.enterContext(Relay(self.node.url))
        owner = self.client(relay, retry_for=0.01, timeout=PATIENCE_S)
        owner.lock(self.key, ttl=30)
        relay.status, connections = 503, relay.connections
        relay.forget()
        wait_for("a renewal is refused", lambda: relay.connections > connections)
        relay.status, seen = 0, [0, self.state()["owner"]["remaining_s"]]
        wait_for("it is renewed", lambda: seen.append(self.state()["owner"]["remaining_s"]) or seen[-1] > seen[-2])
        owner.check()

    def test_check_fails_without_renewals(self):
        relay = self.stalling_relay()
        owner = self.client(relay)
        fence = owner.lock(self.key, ttl=2)["fence"]
        relay.stall()
        self.assertGreater(self.db.lock(self.key)["fence"], fence)
        with self.raises("LockLost"):
            owner.check()
        relay.resume()
        owner.unlock()
        self.db.check()
        self.db.unlock()
        with self.raises("LockLost"):
            self.db.check()


class Leases(Secure):
    def register(self, **options):
        lease = self.db.lease(**options)
        self.db.put(self.key, "10.0.0.5", lease=lease)
        return lease

    def test_renewal_and_loss(self):
        lease, seen = self.register(ttl=5), [float("inf")]
        wait_for("it is renewed", lambda: seen.append(self.lease_of(self.key)["remaining_s"]) or seen[-1] > seen[-2])
        self.db.check()
        self.client().request("DELETE", f"/leases/{lease}")
        self.db.wait_for_lease()
        with self.raises("LockLost"):
            self.db.check()
        self.db.close_lease()

    def test_close_deletes_the_keys(self):
        for close in self.db.close_lease, self.db.close:
            self.register(ttl=5000)
            close()
            self.db.wait_for_lease()
            wait_for("the key is gone", lambda: self.db.get(self.key) is None)
        self.assertEqual(self.db.end(), "")


class Connections(Secure):
    def test_reuse(self):
        relay = self.enterContext(Relay(self.node.url))
        db = self.client(relay, timeout=PATIENCE_S)
        for _ in range(20):
            db.delete(self.key, if_revision=db.put(self.key, "1"))
            self.assertIsNone(db.update(self.key, "keep"))
        self.assertLessEqual(relay.connections, 2)  # fetch may ask for a connection just before it has freed one

    def test_slow_link_gets_a_longer_timeout(self):
        db = self.client(self.enterContext(Relay(self.node.url, delay_s=0.05)), timeout=0.05)
        self.assertEqual(db.update(self.key, "increment"), "1")
        self.assertEqual(self.db.get(self.key)["value"], "1")

    def test_settings_from_the_environment(self):
        netrc = f"{FOLDER.name}/netrc"
        with open(netrc, "w") as file:
            file.write("default login ann password secret\n")
        db = self.enterContext(Driver(COMMAND("driver"), {
            "CONURE_SERVERS": f"https://127.0.0.1:{free_ports(1)[0]}, {self.node.url}/", "NETRC": netrc,
            "CONURE_TOKEN": f"{self.token}\r\n", "REQUESTS_CA_BUNDLE": PKI.ca, "NODE_EXTRA_CA_CERTS": PKI.ca}))
        db.connect()
        self.assertIsNone(db.get(self.key))

    def test_settings_of_the_shell(self):
        def get(**environment):
            db = self.enterContext(Driver(COMMAND("driver"), environment))
            db.connect(token=self.token)
            return db.get(self.key)

        self.assertIsNone(get(CONURE_SERVER=self.node.url, CONURE_CACERT=PKI.ca))
        self.assertIsNone(get(CONURE_SERVERS=self.node.url, CONURE_SERVER="wrong:1", CONURE_CACERT="missing.pem",
                              REQUESTS_CA_BUNDLE=PKI.ca, NODE_EXTRA_CA_CERTS=PKI.ca))
        plain = self.server(lambda _: (418, {}))
        with self.raises("Error", "418"):
            get(CONURE_SERVER=f"127.0.0.1:{free_ports(1)[0]}, :{plain.server_port}", CONURE_CACERT="missing.pem")

    def test_token_needs_tls_at_a_remote_address_without_a_scheme(self):
        """The clients take 0.0.0.0 for a remote address, but Linux connects it to 127.0.0.1."""
        def get(server, token):
            db = self.enterContext(Driver(COMMAND("driver"), {"CONURE_SERVER": server, "CONURE_TOKEN": token}))
            db.connect()
            db.get(self.key)

        plain = self.server(lambda _: (418, {}))
        remote = f"0.0.0.0:{plain.server_port}"
        with self.raises("Error", f"https://{remote}: TLS has failed"):
            get(remote, "secret")
        for server, token in (remote, ""), (f"http://{remote}", "named"), (f"127.0.0.1:{plain.server_port}", "local"):
            with self.raises("Error", "418"):
                get(server, token)
        self.assertEqual(plain.requests, [("GET", None), ("GET", "Bearer named"), ("GET", "Bearer local")])

    def test_mistakes_fail_at_once(self):
        other_ca = PKI.issue("other")[0]
        mistakes = [("Error", "name their CA", [self.node], {"ca": other_ca}),
                    ("Error", "name their CA", [self.node.url.replace("127.0.0.1", "localhost")], {}),
                    ("Error", "name their CA", [self.server(lambda _: (200, {})).url.replace("http", "https")], {}),
                    ("Error", "400.*(TLS|https)", [self.node.url.replace("https", "http")], {}),
                    ("Error", "401", [self.node], {"token": "wrong"}),
                    ("Error", "404", [self.node.url + "/v1"], {}),
                    ("ValueError|TypeError", "must be a URL", [self.node.http], {}),
                    ("ValueError|RangeError", "at most 300", [self.node], {"retry_for": 601})]
        for kind, text, servers, options in mistakes:
            with self.subTest(text, servers=servers), self.raises(kind, text):
                self.client(*servers, **{"retry_for": 300} | options).get(self.key)
        with self.raises("Error", "403"):
            self.db.cache("other/")

    def test_no_node(self):
        db = self.client(f"https://127.0.0.1:{free_ports(1)[0]}", retry_for=0.2)
        for call in db.get, db.cache, db.lock:
            with self.raises("Unavailable"):
                call(self.key)

    def test_client_certificate(self):
        node = self.enterContext(Node(BUILD, has_etcd=False, pki=PKI))
        options = {"ca": PKI.ca, "token": node.shell("token", "create", "all", "--all")}
        self.assertIsNone(self.driver(node, cert=PKI.cert, key=PKI.key, **options).get("a"))
        with self.raises("Error", "certificate"):
            self.driver(node, **options).get("a")


class Followers(Case):
    """Followers that are set not to forward."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD, *STABLE_LEADER, has_etcd=False)
        cls.cluster.nodes[1].settings["follower_mode"] = "redirect"
        cls.cluster.nodes[2].settings["follower_mode"] = "conflict"
        cls.nodes = cls.enterClassContext(cls.cluster).nodes

    def test_leader_is_found_once(self):
        for follower in self.nodes[1:]:
            relay = self.enterContext(Relay(follower.url))
            db = self.driver(relay, timeout=PATIENCE_S)
            db.put("found", "1")
            sent = relay.request_bytes
            self.assertEqual((db.get("found")["value"], relay.request_bytes), ("1", sent))

    def test_redirect_to_a_stranger_is_not_followed(self):
        stranger = self.server(lambda _: (200, {}))
        for status in 307, 302, 308:
            proxy = self.server(lambda request: (status, {"Location": stranger.url + request.path}))
            with self.raises("Error", "not a member|302|308"):
                self.driver(proxy, token="secret").put("a", "1")
        self.assertEqual(stranger.requests, [])

    def test_token_goes_to_a_listed_leader(self):
        leader = self.server(lambda _: (200, {"X-Conure-Revision": 7}))
        follower = self.server(lambda request: (307, {"Location": leader.url + request.path}))
        self.assertEqual(self.driver(follower, self.nodes[0], leader, token="secret").put("a", "1"), 7)
        self.assertEqual(leader.requests, [("PUT", "Bearer secret")])

    def losing_responses(self):
        def forward(request):
            with contextlib.suppress(OSError):
                self.nodes[0].urlopen(self.nodes[0].url + request.path, request.body, dict(request.headers),
                                      request.command)
        return self.server(forward)

    def test_lost_response_repeats_no_write(self):
        def db():
            return self.driver(self.losing_responses(), self.nodes[0])
        revision = db().put("once", "1", if_revision=0)
        self.assertTrue(db().txn([{"key": "once", "revision": revision}], [{"put": {"key": "once", "value": "2"}}], [])
                        ["succeeded"])
        db().delete("once", if_revision=self.driver(self.nodes[0]).get("once")["revision"])
        db().lock("once", wait=0)

    def test_lost_response_repeats_no_increment(self):
        def db():
            return self.driver(self.losing_responses(), self.nodes[0])
        self.assertEqual(db().increment("counted", ttl=5000), 1)
        self.assertEqual(db().txn([], [{"increment": {"key": "counted"}}], [])["entries"][0]["value"], "2")
        self.assertEqual(db().renew("counted")["ttl"], 5000)

    def test_refused_retry_leaves_the_outcome_unknown(self):
        refusing = self.server(lambda _: (401, {}))
        with self.raises("Unavailable", "unknown"):
            self.driver(self.losing_responses(), self.server(lambda _: (503, {})), refusing).put("refused", "1")
        with self.raises("Error", "401"):
            self.driver(self.server(lambda _: None), refusing).get("refused")

    def test_write_without_idempotency_is_repeated_only_if_it_was_not_sent(self):
        spare = self.server(lambda _: (200, {}))
        for first in self.server(lambda _: None), self.server(lambda _: (504, {})):
            with self.raises("Unavailable"):
                self.driver(first, spare).request("POST", "/transfer")
        self.assertEqual(spare.requests, [])
        for first in f"http://127.0.0.1:{free_ports(1)[0]}", self.server(lambda _: (503, {})):
            self.assertEqual(self.driver(first, spare).request("POST", "/transfer"), 200)


if __name__ == "__main__":
    main()
