"""One sequence on one server.

Revisions are compared by meaning, so a server may skip numbers. In results, "r0" is the empty store at the start, "r1"
the state after the first change, and so on. In requests, "now-2" is the state two changes ago.
"""
import bisect
import contextlib

import gateway
import users
from fields import mapped
from generator import EVERYTHING
from watches import Watch

WRITES = {"Put", "DeleteRange", "Txn", "LeaseRevoke"}
AHEAD = {"next": 1, "future": 1_000_000}


class Replay:
    def __init__(self, clients, is_etcd):
        """Gives the server the same state and history, whatever has run before. `clients` are by user."""
        self.clients, self.client, self.is_etcd = clients, clients["root"], is_etcd
        if len(clients) > 1:
            users.reset(self.require)
        self.results, self.watches = [], {}  # by the number of the step
        self.store, self.changes, self.has_unsynced = [], [], False
        for lease in self.require("LeaseLeases").get("leases", []):
            self.require("LeaseRevoke", **lease)
        self.require("DeleteRange", **EVERYTHING)
        self.compacted = self.require("Put", key=b"a")["header"]["revision"]
        self.require("Compaction", revision=self.compacted)
        self.revisions = [self.compacted, self.require("DeleteRange", **EVERYTHING)["header"]["revision"]]
        self.changes.append((self.revisions[-1], b"a", "NODELETE"))

    def close(self):
        for watch in self.watches.values():
            watch.close()

    def require(self, method, /, **request):
        response = self.client.call(method, **request)
        if self.is_etcd:
            gateway.check(response)
        assert "error" not in response, f"{method} on {'etcd' if self.is_etcd else 'ConureDB'}: {response}"
        return response

    def resolve(self, name, value):
        if not (name.endswith("revision") and isinstance(value, str)):
            return value
        if value in AHEAD:
            return self.revisions[-1] + AHEAD[value]
        return self.revisions[max(1, len(self.revisions) - 1 - int(value.removeprefix("now-")))]

    def named(self, item):
        """A header may have any revision below the next change; a key must have that of its change."""
        def change(name, value):
            if name.endswith("_revision") and value not in self.revisions:
                return f"{value}, which is no change"
            if name.endswith("revision"):
                return f"r{bisect.bisect_right(self.revisions, value) - 2}"
            return "set" if name in ("cluster_id", "member_id", "raft_term") else value
        return mapped(change, item)

    def read_store(self, response):
        everything = self.require("Range", **EVERYTHING)
        before, self.store = self.store, everything.get("kvs", [])
        if before != self.store:
            revision = response.get("header", everything["header"])["revision"]
            keys = {kv["key"] for kv in self.store}
            self.revisions.append(revision)
            self.changes += [(revision, kv["key"], "NOPUT") for kv in self.store if kv not in before]
            self.changes += [(revision, kv["key"], "NODELETE") for kv in before if kv["key"] not in keys]
        return self.store

    def watch(self, client, request):
        is_past = self.compacted <= request.get("start_revision", 0) <= self.revisions[-1]
        self.has_unsynced |= is_past and self.is_etcd
        watch = Watch(client, request, self.compacted, asks_for_progress=is_past and not self.is_etcd)
        self.watches[len(self.results)] = watch
        return watch.result

    def collect_events(self):
        for watch in self.watches.values():
            watch.catch_up(self.changes)

    def synchronize_watches(self):
        """A compaction cancels watches that are behind, also if no event is due.

        The progress responses of etcd 3.4 prove nothing. But one periodic pass serves all its watches of the past, so
        it has served them when it cancels a further one.
        """
        if self.has_unsynced:
            with contextlib.closing(Watch(self.client, {"key": b"a", "start_revision": 1}, self.compacted)) as watch:
                watch.catch_up([])
        self.has_unsynced = False
        self.collect_events()

    def end_watches_of_users(self):
        """When a user loses a permission, ConureDB ends the user's watches. etcd lets them continue."""
        for watch in self.watches.values():
            if watch.client is not self.client:
                watch.catch_up(self.changes)
                watch.has_ended = True

    def step(self, method, request, refusal=None):
        """With a `refusal`, that is the result, and the request is not sent."""
        request = mapped(self.resolve, request)
        client = self.clients[request.pop("as", "root")]
        if method in users.REVOKING:
            self.end_watches_of_users()
        if method == "Compaction":
            self.synchronize_watches()
        result = refusal or (self.watch(client, request) if method == "Watch" else client.call(method, **request))
        if method in WRITES:
            result["store"] = self.read_store(result)
        if method == "Compaction" and "error" not in result:
            self.compacted = request.get("revision", 0)
        if result.get("grantedTTL", 0) / 2 < result.get("TTL", 0) <= result.get("grantedTTL", 0):
            result["TTL"] = "most of grantedTTL"
        for unordered in ("keys", "leases"):
            result.get(unordered, []).sort(key=str)
        result.get("perm", []).sort(key=lambda one: (one["key"], str(one.get("range_end"))))
        self.results.append(result)
