#!/usr/bin/python3
"""A node denies a request only with tokens and users that are as new as the request (invariant 26).

usage: denials.py BUILD [CLASS[.TEST] ...]
"""
import base64
import concurrent.futures
import contextlib
import json
import re
import shutil
import sys
import tempfile
import time
import unittest
import urllib.error

import grpc

from support.lib.cluster import HOSTS, Cluster
from support.lib.etcd_clients import Grpc, Json
from support.lib.etcd_messages import TYPES
from support.lib.http_client import connect, fetch, request
from support.lib.node import STABLE_LEADER, new_secret
from support.lib.pki import Pki
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
NODE = 2  # a follower
WRONG_TOKEN = "conure_wrong_" + "w" * 43
PACE_S = 0.005  # HTTPD_REFRESH_PACE_MS


class Case(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, "--barrier-timeout=20s", has_key=True))
        self.shell, self.node = self.cluster.nodes[0].shell, self.cluster.nodes[NODE]
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(16))

    def ask(self, method, path, token=None, body=None):
        return request(self.node.http, f"{method} {path}", token, body)

    def after_lag(self, change, *requests):
        """The node's storaged misses the change until the node has the requests. Each gets the result of the change."""
        with frozen(self.node.pid("storaged")):
            result = change()
            futures = [self.pool.submit(each, result) for each in requests]
            # A wrong denial would come at once. If the machine is slower than this, the test only proves less.
            concurrent.futures.wait(futures, 0.5)
        return [future.result() for future in futures]


class Tokens(Case):
    def test_a_new_token_counts_at_once(self):
        for name in ("first", "second"):  # the node is open before the first one
            responses = self.after_lag(
                lambda: self.shell("token", "create", name, "--read", "a", "--write", "a"),
                lambda token: self.ask("GET", "/kv/absent", token),
                lambda token: self.ask("GET", "/kv/absent?stale=true", token),
                lambda token: self.ask("PUT", "/kv/a", token, b"v" * 500000),
                lambda token: self.ask("PUT", "/kv/a1", token, iter([b"in ", b"chunks"])),
                lambda token: self.ask("POST", "/txn", token, '{"then": [{"put": {"key": "a2", "value": "\\u0041"}}]}'),
                lambda token: self.ask("PUT", "/kv/b", token, b"v"),
                lambda token: self.ask("POST", "/txn", token, '{"then": [{"put": {"key": "b", "value": "v"}}]}'),
                lambda token: self.ask("GET", "/kv/a", WRONG_TOKEN))
            self.assertEqual([status for status, _ in responses], [404, 404, 200, 200, 200, 403, 403, 401], responses)
        self.assertEqual([self.shell("get", key) for key in ("a", "a1", "a2")], ["v" * 500000, "in chunks", "A"])

    def test_without_a_quorum_nothing_is_denied(self):
        token = self.shell("token", "create", "a", "--read", "a", "--write", "a")
        self.assertEqual(self.ask("PUT", "/kv/a", token, b"v")[0], 200)
        self.assertEqual(self.ask("GET", "/kv/a", token), (200, b"v"))
        self.cluster.kill(0)
        self.cluster.kill(1)
        requests = (("/kv/a?stale=true", token), ("/kv/b?stale=true", token), ("/kv/a?stale=true", WRONG_TOKEN),
                    ("/kv/a?stale=true", None), ("/whoami", None))
        responses = self.pool.map(lambda each: self.ask("GET", *each), requests)
        self.assertEqual([status for status, _ in responses], [200, 503, 503, 503, 401])

    def test_wrong_tokens_do_not_load_the_leader(self):
        def rounds():
            return int(re.search(rb'backend_calls_total{message="READ_INDEX"} (\d+)',
                                 self.ask("GET", "/metrics", token)[1])[1])

        token = self.shell("token", "create", "a", "--all")
        self.node.expect_limits("wrong_tokens")
        began, before = time.monotonic(), rounds()
        statuses = {status for status, _ in self.pool.map(lambda _: self.ask("GET", "/kv/a", WRONG_TOKEN), range(800))}
        count = rounds() - before
        self.assertEqual(statuses, {401, 429})
        front_ends = len(list(self.node.data.glob("run/httpd*.lock")))
        self.assertLessEqual(count, front_ends * ((time.monotonic() - began) / PACE_S + 2))


class Users(Case):
    def setUp(self):
        super().setUp()
        self.root = Grpc(self.cluster.addresses[0])
        for name in ("root", "app"):
            self.root.call("AuthUserAdd", name=name, password="secret")
            self.root.call("AuthRoleAdd", name=name)
            self.root.call("AuthUserGrantRole", user=name, role=name)

    def enable(self):
        self.root.call("AuthEnable")
        self.root = Grpc(self.cluster.addresses[0], self.log_in("root"))
        return self.log_in("app")

    def log_in(self, name, node=0):
        return Grpc(self.cluster.addresses[node]).call("Authenticate", name=name, password="secret").token

    def grant(self):
        self.root.call("AuthRoleGrantPermission", name="app", perm={"permType": 2, "key": b"a", "range_end": b"b"})

    def stream(self, path, token, response, *requests):
        client = Grpc(self.node.etcd, token)
        call = client.channel.stream_stream(path, None, TYPES[response].FromString)
        return call(iter([each.SerializeToString() for each in requests]), **client.options)

    def watch(self, token, *keys):
        """Returns why each watch was refused."""
        requests = [TYPES["WatchRequest"](create_request={"key": key}) for key in keys]
        responses = self.stream("/etcdserverpb.Watch/Watch", token, "WatchResponse", *requests)
        reasons = (response.cancel_reason for response in responses if response.created)  # others have events
        return [next(reasons) for _ in keys]

    def watch_with_json(self, token, key):
        with contextlib.closing(connect(self.node.etcd)) as connection:
            body = json.dumps({"create_request": {"key": base64.b64encode(key).decode()}})
            connection.request("POST", "/v3/watch", body, {"Authorization": token})
            return json.loads(connection.getresponse().readline())["result"].get("cancel_reason", "")

    def code(self, token, method, **fields):
        return Grpc(self.node.etcd, token).start(method, **fields).code().name

    def test_a_new_permission_counts_at_once(self):
        app = self.enable()
        self.root.call("Campaign", name=b"a", value=b"leader")
        self.assertEqual(self.code(app, "Range", key=b"a"), "PERMISSION_DENIED")
        observe = ("/v3electionpb.Election/Observe", app, "LeaderResponse", TYPES["LeaderRequest"](name=b"a"))
        results = self.after_lag(
            self.grant,
            lambda _: self.code(app, "Range", key=b"a"),
            lambda _: self.code(app, "Range", key=b"a", serializable=True),
            lambda _: self.code(app, "Put", key=b"a", value=b"v"),
            lambda _: self.code(app, "Txn", success=[{"request_put": {"key": b"a1"}}]),
            lambda _: self.code(app, "LeaseGrant", TTL=60),
            lambda _: self.code(app, "Campaign", name=b"a2"),
            lambda _: self.code(app, "Put", key=b"b"),
            lambda _: Json(self.node.etcd, app).call("Put", key=b"a3").header.revision > 0,
            lambda _: self.watch(app, b"a", b"b", b"a1"),
            lambda _: self.watch_with_json(app, b"a"),
            lambda _: next(self.stream(*observe)).kv.value)
        denied = "etcdserver: permission denied"
        self.assertEqual(results, [*["OK"] * 6, "PERMISSION_DENIED", True, ["", denied, ""], "", b"leader"])

    def test_an_open_stream_learns_a_new_permission(self):
        """The node's raftd lags here, because storaged takes part in creating a watch."""
        app = self.enable()
        self.assertEqual(self.watch(app, b"a"), ["etcdserver: permission denied"])
        with frozen(self.node.pid("raftd")):
            self.grant()
            futures = [self.pool.submit(self.watch, app, b"a"), self.pool.submit(self.watch_with_json, app, b"a")]
            concurrent.futures.wait(futures, 0.3)
        self.assertEqual([future.result() for future in futures], [[""], ""])

    def test_enabling_and_disabling_count_at_once(self):
        self.grant()
        self.assertEqual(self.code(None, "Range", key=b"a"), "OK")
        results = self.after_lag(self.enable,
                                 lambda app: self.code(app, "Put", key=b"a", value=b"v" * 1000000),
                                 lambda app: self.watch(app, b"a"),
                                 lambda _: self.code(self.log_in("app", NODE), "Range", key=b"a"))
        self.assertEqual(results, ["OK", [""], "OK"])
        self.assertEqual(self.after_lag(lambda: self.root.call("AuthDisable"),
                                        lambda _: self.code(None, "Range", key=b"b")), ["OK"])


class Certificates(unittest.TestCase):
    def test_an_empty_node_is_unavailable(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-denials-"))
        cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER, has_key=True, pki=Pki(folder, HOSTS),
                                            initial_token_file=new_secret(BUILD, "token", f"{folder}/token")))
        for node in range(3):
            cluster.kill(node)
        shutil.rmtree(cluster.nodes[NODE].data)
        cluster.revive(NODE)
        wait_for("the node answers", lambda: fetch(f"{cluster.urls[NODE]}/livez"))
        for path in ("kv/range", "kv/put", "watch"):
            with self.assertRaises(urllib.error.HTTPError) as raised:
                fetch(f"{cluster.urls[NODE]}/v3/{path}", b'{"key": "YQ=="}')
            self.assertEqual(json.load(raised.exception)["code"], grpc.StatusCode.UNAVAILABLE.value[0], path)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
