#!/usr/bin/python3
"""Tokens that expire, and tokens whose permissions change, on real processes.

usage: token_lives.py BUILD [CLASS[.TEST] ...]; the class Upgrade needs tests/release/previous_release.sh
"""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import queue
import subprocess
import sys
import time
import unittest
from collections.abc import Iterator
from typing import Any

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import METHODS, Grpc
from support.lib.etcd_messages import TYPES
from support.lib.http_client import bearer, connect, exchange, request
from support.lib.node import STABLE_LEADER, Node, check_store
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.path.abspath(sys.argv.pop(1))


def send(node: Node, line: str, token: str | None, body: Any = None) -> tuple[int, str]:
    status, text = request(node.http, line, token, json.dumps(body) if isinstance(body, dict) else body)
    return status, text.decode()


def listed(node: Node) -> dict[str, dict[str, Any]]:
    return {token["id"]: token for token in json.loads(node.admin_get("/tokens"))["tokens"]}


def wait_for_expiry(node: Node, name: str) -> None:
    wait_for(f"{name} expires", lambda: listed(node)[name].get("expired"))


class Case(unittest.TestCase):
    node: Node

    def create(self, name: str, *options: str) -> str:
        return str(self.node.shell("token", "create", name, *options))

    def change(self, name: str, *options: str) -> None:
        self.assertEqual(self.node.shell("token", "change", name, *options), "OK")

    def expect(self, status: int, line: str, token: str | None, body: Any = None) -> str:
        response = send(self.node, line, token, body)
        self.assertEqual(response[0], status, f"{line}: {response[1]}")
        return response[1]

    def open(self, method: str, target: str, token: str) -> http.client.HTTPConnection:
        connection: http.client.HTTPConnection = self.enterContext(contextlib.closing(connect(self.node.http)))
        connection.request(method, target, headers=bearer(token))
        return connection

    def watch(self, prefix: str, token: str) -> Iterator[str]:
        """The keys of the events."""
        response = self.open("GET", f"/watch?prefix={prefix}", token).getresponse()
        self.assertEqual(response.status, 200)
        events = (json.loads(line[5:]) for line in response if line.startswith(b"data:"))
        return (event["key"] for event in events if "key" in event)


class OneNode(Case):
    def setUp(self) -> None:
        self.node = self.enterContext(Node(BUILD))


class Creation(OneNode):
    def test_a_retry_learns_that_the_token_exists(self) -> None:
        headers = bearer(self.create("admin", "--all")) | {"Idempotency-Key": "once"}
        for body in {"id": "lasting", "read": [""]}, {"id": "expiring", "read": [""], "ttl": "1h"}:
            statuses = [exchange(self.node.http, "POST", "/tokens", json.dumps(body), headers)[0] for _ in range(2)]
            self.assertEqual(statuses, [200, 409])


class Expiry(OneNode):
    def test_the_last_token_leaves_the_cluster_closed(self) -> None:
        began = time.monotonic()
        token = self.create("ci", "--all", "--ttl", "3s")
        watch = self.watch("a", token)
        self.assertEqual(list(watch), [])
        self.assertGreaterEqual(time.monotonic() - began, 3)
        self.assertEqual(self.node.shell("token", "list"), "ci (expired)")
        self.assertIn('action=expire_token id="ci"', self.node.log.read_text())
        self.node.stop()
        self.node.start()
        for credentials in token, None:
            self.expect(401, "PUT /kv/a", credentials, "v")
        self.create("other", "--all")
        self.node.shell("token", "delete", "other")
        self.expect(401, "GET /kv/a", None)
        self.assertEqual(request(self.node.admin_socket, "PUT /tokens/ci", None, "{}")[0], 404)
        self.expect(200, "PUT /kv/a", self.create("ci", "--all"), "v")
        self.assertEqual(list(listed(self.node)), ["ci"])
        self.expect(401, "GET /kv/a", token)

    def test_expired_tokens_do_not_pile_up(self) -> None:
        for number in range(5):
            self.create(f"job{number}", "--read", "a", "--ttl", "1s")
        wait_for("all expire", lambda: [each.get("expired") for each in listed(self.node).values()] == [True])
        self.node.shell("token", "delete", *listed(self.node))
        self.expect(404, "GET /kv/a", None)

    def test_times_are_shown_and_survive_a_change(self) -> None:
        token = self.create("ci", "--read", "a", "--ttl", "2h")
        self.assertNotIn("ttl_s", self.expect(200, "GET /whoami", self.create("forever", "--read", "a")))
        before = json.loads(self.expect(200, "GET /whoami", token))
        self.change("ci", "--write", "b")
        after = json.loads(self.expect(200, "GET /whoami", token))
        self.assertEqual((after["ttl_s"], after["read"], after["write"]), (7200, [], ["b"]))
        self.assertTrue(7000 < after["remaining_s"] < before["remaining_s"] <= 7200, (before, after))
        self.assertRegex(self.node.shell("token", "list"),
                         r'^ci --write "b" \(expires in 1h5\dm\)\nforever --read "a"$')

    def test_clients_see_no_lease(self) -> None:
        token = self.create("ci", "--all", "--ttl", "1h")
        self.assertEqual(json.loads(self.expect(200, "GET /leases", token))["count"], 0)
        self.assertEqual(list(Grpc(self.node.etcd, token).call("LeaseLeases").leases), [])

    def test_both_kinds_of_backups_keep_the_expiry(self) -> None:
        short, long = (self.create(name, "--all", "--ttl", ttl) for name, ttl in (("short", "8s"), ("long", "1h")))
        backup, snapshot = self.node.folder / "backup", self.node.folder / "snapshot"
        self.node.shell("backup", str(backup))
        with self.node.open_v3("maintenance/snapshot", bearer(long)) as parts:
            snapshot.write_bytes(b"".join(base64.b64decode(json.loads(part)["result"]["blob"]) for part in parts))
        copies = [Node(BUILD), Node(BUILD)]
        for copy, file in zip(copies, (backup, snapshot), strict=True):
            copy.restore(file)
            self.enterContext(copy)
        for copy in copies:
            wait_for_expiry(copy, "short")
            self.assertEqual([send(copy, "GET /kv/a", token)[0] for token in (short, long, None)], [401, 404, 401])
            self.assertEqual(listed(copy)["long"]["ttl_s"], 3600)
            copy.stop()
            check_store(BUILD, copy.data / "store/conure.db")

    def test_bad_input(self) -> None:
        root = self.create("root", "--all")
        for line, body, text in (("POST /tokens", {"id": "a", "ttl": "0s"}, "ttl must be a duration from 1s"),
                                 ("POST /tokens", {"id": "a", "ttl": True}, "ttl must be"),
                                 ("PUT /tokens/root", {"ttl": 5}, "allowed are read, write"),
                                 ("PUT /tokens/root", {"id": "a"}, "allowed are read, write"),
                                 ("PUT /tokens/root", "", "must be a JSON object"),
                                 ("PUT /tokens/root", '{"tokens":true,}', "not a JSON object")):
            self.assertIn(text, self.expect(400, line, root, body))
        self.expect(404, "PUT /tokens/absent", root, {})
        self.expect(200, "POST /tokens", root, {"id": "a", "ttl": 90.5})
        self.assertEqual(listed(self.node)["a"]["ttl_s"], 90.5)


class Changes(OneNode):
    BOTH = ("--read", "a/", "--write", "a/", "--read", "b/", "--write", "b/")

    def test_only_watches_that_lose_their_permission_end(self) -> None:
        token = self.create("app", *self.BOTH)
        kept, wide, lost = (self.watch(prefix, token) for prefix in ("a/x", "a/", "b/"))
        self.change("app", "--read", "a/x")
        for key in "b/1", "a/1", "a/x1":
            self.node.shell("put", key, "v")
        self.assertEqual((next(kept), list(wide), list(lost)), ("a/x1", [], []))
        self.assertIn('action=change_token id="app" status=200', self.node.log.read_text())

    def test_the_same_on_the_etcd_port(self) -> None:
        def watch(key: bytes) -> Any:
            requests: queue.Queue[bytes | None] = queue.Queue()
            requests.put(TYPES["WatchRequest"](create_request={"key": key}).SerializeToString())
            self.addCleanup(requests.put, None)
            method = client.channel.stream_stream(METHODS["Watch"][0], None, TYPES["WatchResponse"].FromString)
            responses = method(iter(requests.get, None), **client.options)
            self.assertFalse(next(responses).canceled)
            return responses

        client = Grpc(self.node.etcd, self.create("app", *self.BOTH))
        kept, lost = watch(b"a/1"), watch(b"b/1")
        self.change("app", *self.BOTH[:4])
        self.node.shell("put", "b/1", "v")
        client.call("Txn", compare=[{"key": b"a/1"}], success=[{"request_put": {"key": b"a/1", "prev_kv": True}}])
        self.assertEqual(next(kept).events[0].kv.key, b"a/1")
        with self.assertRaises(grpc.RpcError):
            self.assertEqual(list(next(lost).events), [])
            next(lost)
        self.assertEqual(client.start("Put", key=b"b/1").code().name, "PERMISSION_DENIED")

    def test_a_scan_ends_only_with_its_permission(self) -> None:
        token = self.create("app", *self.BOTH)
        for number in range(60):
            self.expect(200, f"PUT /kv/{'ab'[number % 2]}/{number}", token, "v" * 1_000_000)
        kept, lost = (self.open("GET", f"/kv?prefix={prefix}", token).getresponse() for prefix in ("a/", "b/"))
        self.change("app", "--read", "a/")
        self.assertEqual(json.loads(kept.read().splitlines()[-1])["count"], 30)
        with contextlib.suppress(http.client.IncompleteRead):
            self.assertNotIn("count", json.loads(lost.read().splitlines()[-1]))

    def test_a_body_that_arrives_after_the_change(self) -> None:
        token = self.create("app", *self.BOTH)
        connections = [self.enterContext(contextlib.closing(connect(self.node.http))) for _ in "ab"]
        for connection, key in zip(connections, ("a/1", "b/1"), strict=True):
            connection.request("PUT", f"/kv/{key}", headers=bearer(token) | {"Content-Length": "1"})
        self.change("app", "--write", "a/")
        for connection in connections:
            connection.send(b"v")
        self.assertEqual([connection.getresponse().status for connection in connections], [200, 403])

    def test_leases_and_locks_stay_with_their_permissions(self) -> None:
        for name, rights in ("app", self.BOTH), ("root", ("--all",)):
            token = self.create(name, *rights)
            leases, locks = [], []
            for prefix in "ab":
                leases.append(json.loads(self.expect(200, "POST /leases?ttl=1h", token))["id"])
                self.expect(200, f"PUT /kv/{prefix}/{name}?lease={leases[-1]}", token, "v")
                locks.append(json.loads(self.expect(200, f"POST /locks/{prefix}/{name}?ttl=1h", token))["lease"])
            kept, lost = (self.open("POST", f"/locks/{prefix}/{name}?ttl=1s&wait=1h", token) for prefix in "ab")
            wait_for("both wait", lambda: self.node.admin_get("/locks").count('"queue":[{') >= 2)
            self.change(name, *self.BOTH[:4])
            for held in leases, locks:
                self.expect(200, f"POST /leases/{held[0]}", token)
                self.expect(403, f"POST /leases/{held[1]}", token)
            self.expect(403, f"DELETE /leases/{leases[1]}", token)
            self.expect(403, f"POST /leases/{leases[0]}", self.create(f"like-{name}", *self.BOTH[:4]))
            self.expect(200, f"PUT /kv/a/more?lease={leases[0]}", token, "v")
            self.expect(200, f"DELETE /leases/{leases[0]}", token)
            self.assertEqual(lost.getresponse().status, 403)
            self.expect(200, f"DELETE /locks/a/{name}?lease={locks[0]}", token)
            self.assertEqual(kept.getresponse().status, 200)
            wait_for("nobody waits", lambda: '"queue":[{' not in self.node.admin_get("/locks"))

    def test_a_retry_finds_its_result(self) -> None:
        def increment() -> bytes:
            return bytes(exchange(self.node.http, "POST", "/kv/a/n?increment=1", None, headers)[2])

        headers = bearer(self.create("app", *self.BOTH)) | {"Idempotency-Key": "once"}
        self.assertEqual(increment(), b"1\n")
        self.change("app", *self.BOTH[:4])
        self.assertEqual(increment(), b"1\n")

    def test_the_last_manager_keeps_its_permission(self) -> None:
        root = self.create("root", "--all")
        self.create("app", *self.BOTH)
        self.assertIn("--data-dir", self.expect(409, "PUT /tokens/root", root, {"read": [""]}))
        self.expect(200, "PUT /tokens/app", root, {"tokens": True})
        self.expect(200, "PUT /tokens/root", root, {"read": [""]})
        self.expect(403, "PUT /tokens/root", root, {"tokens": True})
        self.change("app", "--read", "a/")


class ThreeNodes(Case):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, "--barrier-timeout=20s", has_key=True))
        self.node, self.follower = self.cluster.nodes[0], self.cluster.nodes[2]

    def test_a_lagging_node_applies_the_current_permissions(self) -> None:
        token = self.create("app", "--write", "kept", "--write", "lost", "--read", "kept", "--read", "lost",
                            "--cluster")
        self.assertEqual(send(self.follower, "PUT /kv/lost", token, "old")[0], 200)
        requests = [(f"{method} /kv/{key}", "v" if method == "PUT" else None)
                    for method in ("PUT", "GET") for key in ("kept", "lost", "gained")]
        requests += [("POST /txn", json.dumps({"then": [{"delete": {"key": "lost"}}]})),
                     ("POST /transfer", json.dumps({"id": "n1"}))]
        self.node.shell("put", "kept", "v")
        self.node.shell("put", "gained", "v")
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            with frozen(self.follower.pid("storaged")):
                self.change("app", "--write", "kept", "--write", "gained", "--read", "kept", "--read", "gained")
                futures = [pool.submit(send, self.follower, line, token, body) for line, body in requests]
                concurrent.futures.wait(futures, 0.5)  # if the machine is slower, the test only proves less
            responses = [future.result() for future in futures]
        self.assertEqual([status for status, _ in responses], [200, 403, 200, 200, 403, 200, 403, 403], responses)
        self.assertEqual(self.node.shell("get", "lost"), "old")

    def test_expiry_outlasts_a_leader(self) -> None:
        began = time.monotonic()
        token = self.create("ci", "--all", "--ttl", "6s")
        long = self.create("long", "--all", "--ttl", "1h")
        self.node.shell("transfer", "n1")
        wait_for_expiry(self.follower, "ci")
        self.assertGreaterEqual(time.monotonic() - began, 6)
        self.assertEqual([send(node, "GET /kv/a", token)[0] for node in self.cluster.nodes], [401] * 3)
        self.assertLess(listed(self.follower)["long"]["remaining_s"], 3595)
        self.cluster.kill(0)
        self.cluster.kill(1)
        own = json.loads(send(self.follower, "GET /whoami", long)[1])
        self.assertEqual((own["ttl_s"], own["remaining_s"]), (3600, None))


class Upgrade(Case):
    def test_both_features_wait_for_finish_upgrade(self) -> None:
        def expect_refusals(node: Node) -> None:
            for line, body in ("POST /tokens", {"id": "ci", "ttl": 60}), ("PUT /tokens/root", {"tokens": True}):
                status, text = send(node, line, root, body)
                self.assertEqual((status, "finish-upgrade" in text), (409, True), text)
            self.assertEqual((listed(node), node.status()["upgrade_finished"]), (before, False))

        cluster = Cluster(BUILD, *STABLE_LEADER, has_key=True, has_etcd=False)
        for node in cluster.nodes:
            node.release = os.environ["CONURE_PREVIOUS"]
        self.enterContext(cluster)
        self.node = cluster.nodes[0]
        root = self.create("root", "--all")
        before = listed(self.node)
        for node in reversed(cluster.nodes):
            node.stop()
            node.release = None
            node.start()
            node.shell("wait", "3")
            expect_refusals(node)
        self.node.shell("finish-upgrade")
        self.expect(200, "POST /tokens", root, {"id": "ci", "ttl": 60})
        self.expect(200, "PUT /tokens/root", root, {"tokens": True})

    def test_the_previous_release_admits_no_expiring_token_from_a_backup(self) -> None:
        self.node = self.enterContext(Node(BUILD))
        expiring, changed = self.create("ci", "--all", "--ttl", "1h"), self.create("app", "--all")
        self.change("app", "--read", "a")
        self.node.shell("backup", str(self.node.folder / "backup"))
        old = Node(BUILD)
        old.release = os.environ["CONURE_PREVIOUS"]
        subprocess.run([f"{old.release}/conure-launch", "restore", self.node.folder / "backup", f"--node-id={old.name}",
                        f"--data-dir={old.data}", f"--raft-addr={old.raft}"], check=True, capture_output=True)
        self.node = self.enterContext(old)
        for release in old.release, None:
            old.stop()
            old.release = release
            old.start()
            for status, key, token in (401, "a", expiring), (404, "a", changed), (403, "b", changed), (401, "a", None):
                self.expect(status, f"GET /kv/{key}", token)
        old.shell("finish-upgrade")
        self.assertEqual(json.loads(self.expect(200, "GET /whoami", expiring))["ttl_s"], 3600)


if __name__ == "__main__":
    run_tests(warnings="ignore")
