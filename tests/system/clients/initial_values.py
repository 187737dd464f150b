#!/usr/bin/python3
"""GET /watch with initial=true.

usage: initial_values.py BUILD [CLASS[.TEST] ...]
"""
import concurrent.futures
import http.client
import json
import os
import shutil
import signal
import socket
import sys
import threading
import unittest

from support.lib.cluster import Cluster
from support.lib.http_client import bearer, connect, exchange, request, untagged
from support.lib.node import STABLE_LEADER, Node
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
LARGE = {f"k/{number:03}": "v" * 100_000 for number in range(200)}  # much more than the sockets hold


def events_of(response):
    """The id, the type and the data of each complete event."""
    fields = {}
    for line in response:
        name, _, value = line.decode().rstrip("\n").partition(": ")
        fields[name] = value
        if line == b"\n":
            if "event" in fields:
                yield fields.get("id") and untagged(fields["id"]), fields["event"], json.loads(fields["data"])
            fields = {}


class Initial(unittest.TestCase):
    def start(self, values, **settings):
        self.node = self.enterContext(Node(BUILD, has_etcd=False, **settings))
        puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
        for first in range(0, len(puts), 10):
            self.node.ask("POST", "/txn", json.dumps({"then": puts[first:first + 10]}))
        return self.node

    def watch(self, query, last_id=None, token=None):
        connection = connect(self.node.http)
        self.addCleanup(connection.close)
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        headers = bearer(token) | ({} if last_id is None else {"Last-Event-ID": last_id})
        connection.request("GET", f"/watch?initial=true&{query}", headers=headers)
        response = connection.getresponse()
        self.assertEqual(response.status, 200)
        return events_of(response)

    def begin(self, events):
        last_id, kind, data = next(events)
        self.assertEqual((last_id, kind), ("0", "reset"))
        return data["revision"]

    def values(self, events, revision=None):
        """Reads until `synced`. `revision` is the result of `begin`, if that was called."""
        revision, values = revision or self.begin(events), {}
        while (event := next(events))[:2] == (None, "put"):
            self.assertNotIn(event[2]["key"], values)
            values[event[2]["key"]] = event[2].get("value")
        self.assertEqual(event, (str(revision), "synced", {"revision": revision}))
        return values

    def assert_breaks(self, events):
        try:
            for event in events:
                self.assertEqual(event[:2], (None, "put"))
        except (http.client.IncompleteRead, ConnectionError):
            pass

    def test_selections_and_refusals(self):
        node = self.start({"a": "1", "ab": "\n\n", "b": ""})
        for query, expected in {"prefix=a": {"a": "1", "ab": "\n\n"}, "key=a&event=put": {"a": "1"}, "key=c": {},
                                "keys_only=True": dict.fromkeys(["a", "ab", "b"])}.items():
            events = self.watch(query + "&until=now")
            self.assertEqual((self.values(events), list(events)), (expected, []))
        self.assertEqual(self.values(self.watch("key=a", "0")), {"a": "1"})  # although the history is complete
        self.assertEqual(request(node.http, "HEAD /watch?initial=true"), (200, b""))
        self.assertNotIn("reset", node.ask("GET", "/watch?initial=false&from=1&until=now"))
        for other in "from=1", "until=5", "event=delete":
            status, body = request(node.http, f"GET /watch?initial=true&{other}")
            self.assertEqual(status, 400)
            self.assertIn(b"initial: cannot be combined with", body)

    def test_concurrent_writes_arrive_once(self):
        node, done = self.start({"n": "0"}), threading.Event()

        def count():
            number = 0
            while not done.is_set():
                node.put("n", str(number := number + 1))

        writer = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(count)
        self.addCleanup(done.set)
        for _ in range(30):
            events = self.watch("key=n")
            first = int(self.values(events)["n"])
            self.assertEqual([int(next(events)[2]["value"]) for _ in range(2)], [first + 1, first + 2])
        done.set()
        writer.result()

    def test_slow_reader_gets_one_state_and_then_the_changes(self):
        node = self.start(LARGE)
        events = self.watch("prefix=k/")
        revision = self.begin(events)
        changed = ["k/000", "k/199", "k/new"]
        revisions = [str(node.put(key, "new")) for key in changed]
        self.assertLess(node.figures()["conure_http_response_bytes"], 4 << 20)
        self.assertTrue(self.values(events, revision) == LARGE)
        self.assertEqual([next(events)[0] for _ in changed], revisions)

    def test_interrupted_values_are_sent_again(self):
        node = self.start(LARGE)
        events = self.watch("prefix=k/")
        self.begin(events)
        os.kill(node.pid("storaged"), signal.SIGKILL)
        self.assert_breaks(events)
        node.wait_until("a write", lambda: node.ask("DELETE", "/kv/k/000"))
        node.wait_until("watches are served", lambda: request(node.http, "HEAD /watch")[0] == 200)
        self.assertEqual(self.values(self.watch("prefix=k/&keys_only=true", "0")).keys(), LARGE.keys() - {"k/000"})

    def test_id_resumes_while_the_history_has_it(self):
        node = self.start({"a": "1"}, history=0)
        revision = self.begin(self.watch("prefix="))
        later = node.put("b", "2")
        self.assertEqual(next(self.watch("prefix=", revision))[:2], (str(later), "put"))
        node.stop()
        node.start()
        self.assertEqual(request(node.http, f"HEAD /watch?from={later}")[0], 410)
        self.assertEqual(self.values(self.watch("prefix=", f"{later}.1")), {"a": "1", "b": "2"})

    def test_rebuilt_or_restored_cluster_resets_the_copy(self):
        node = self.start({"a": "saved"}, barrier_timeout="1m")
        node.shell("backup", node.folder / "backup")
        last_id = max(node.put("a", "lost") for _ in range(60))
        for expected in {}, {"a": "saved"}:
            node.stop()
            shutil.rmtree(node.data)
            if expected:
                node.restore(node.folder / "backup")
            node.start()
            for query in "prefix=&until=now", "prefix=":
                self.assertEqual(self.values(self.watch(query, last_id)), expected)
            self.assertEqual(exchange(node.http, "HEAD", "/watch", headers={"Last-Event-ID": last_id})[0], 410)
            self.assertEqual(request(node.http, f"HEAD /watch?from={1 << 60}")[0], 200)

    def test_only_the_leader_can_tell_that_an_id_is_unknown(self):
        cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER))
        leader, other, self.node = (cluster.nodes[cluster.leader() - i] for i in range(3))
        self.node.wait_until("a reset", lambda: list(self.watch("prefix=&until=now", 1 << 40)))
        self.node.stop()
        last_id = max(leader.put("a", "1") for _ in range(20))
        later = leader.put("a", "2")
        leader.kill()
        other.kill()
        self.node.spawn().wait_until("polls", lambda: request(self.node.http, "HEAD /watch?until=now")[0] == 200)
        headers = {"Last-Event-ID": last_id, "Accept": "text/event-stream"}
        self.assertRegex(exchange(self.node.http, "GET", "/watch?initial=true", headers=headers)[-1],
                         b"^: unavailable: .*\n\n$")
        self.assertEqual(list(self.watch("prefix=&until=now", last_id)), [])
        leader.flags.clear()  # for a quick election
        leader.spawn()
        events = self.node.wait_until("an event", lambda: list(self.watch("prefix=&until=now", last_id)))
        self.assertEqual([event[:2] for event in events], [(str(later), "put")])

    def test_rights(self):
        node = self.start(LARGE)
        node.shell("token", "create", "admin", "--all")
        token = node.shell("token", "create", "app", "--read", "k/")
        node.wait_until("a refusal", lambda: request(node.http, "HEAD /watch?initial=true&prefix=k", token)[0] == 403)
        events, synced = self.watch("prefix=k/", token=token), self.watch("key=k/000", token=token)
        self.begin(events)
        self.values(synced)
        node.shell("token", "delete", "app")
        self.assertEqual(list(synced), [])
        self.assert_breaks(events)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:])
