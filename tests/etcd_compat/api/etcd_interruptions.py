#!/usr/bin/python3
"""Clients stop reading a large response at various bytes, the node interrupts it, and they continue. Each must get
the complete response, or the error that it would get if etcd were killed. etcd's Go client retries a range and a watch
by itself, so these must succeed.

usage: etcd_interruptions.py BUILD [CLASS[.TEST] ...]
"""
import collections
import concurrent.futures
import contextlib
import http.client
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

import grpc

from support.lib.etcd_clients import METHODS, TIMEOUT_S, Grpc, Json, Relay, prefix
from support.lib.etcd_messages import TYPES
from support.lib.node import Node, output_of
from support.lib.testing import run_tests
from support.lib.timing import wait_for
from system.clients import parallel_lists

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
SEED = int(os.environ.get("CONURE_TEST_SEED", random.randrange(1 << 32)))
SOURCES = pathlib.Path("/usr/share/gocode/src")
MIB, VALUES = 1 << 20, 24  # more than the sockets and the front end hold
LIST = prefix(b"a/")
KINDS = "range", "txn", "range_stream", "watch", "snapshot"


def setUpModule():
    global GO_CLIENT
    if not shutil.which("go") or not (SOURCES / "go.etcd.io").exists():
        raise unittest.SkipTest("etcd's Go client is missing: sh deploy/packages.sh go")
    print(f"CONURE_TEST_SEED={SEED}", flush=True)
    folder = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="conure-interruptions-")))
    source = pathlib.Path(__file__).with_suffix(".go").read_text()
    if not (SOURCES / "go.etcd.io/etcd/client/v3").exists():  # etcd 3.4
        source = source.replace("etcd/client/v3", "etcd/clientv3").replace("etcd/api/v3", "etcd/etcdserver")
    (folder / "main.go").write_text(source)
    subprocess.run(["go", "build", "-o", "client", "main.go"], cwd=folder, check=True,
                   env=os.environ | {"GOPATH": str(SOURCES.parent), "GO111MODULE": "off"})
    GO_CLIENT = folder / "client"


def read_with_python(address, kind):
    client = Grpc(address)
    watch = TYPES["WatchRequest"](create_request=LIST | {"start_revision": 1}).SerializeToString()
    try:
        if kind == "range":
            client.call("Range", **LIST)
        elif kind == "txn":
            client.call("Txn", success=[{"request_put": {"key": f"once/{address}".encode()}}, {"request_range": LIST}])
        elif kind == "watch":
            events = client.channel.stream_stream(METHODS["Watch"][0])(iter([watch]), **client.options)
            assert any(b"a/last" in message for message in events)
        else:
            name, request = ("Snapshot", {}) if kind == "snapshot" else ("RangeStream", LIST)
            message = TYPES["RangeRequest"](**request).SerializeToString()
            collections.deque(client.channel.unary_stream(METHODS[name][0])(message, **client.options), 0)
    except grpc.RpcError as error:
        return error.code().name
    return "OK"


def read_with_json(address, kind):
    try:
        Json(address).call(kind.title(), **(LIST if kind == "range" else {"success": [{"request_range": LIST}]}))
    except (http.client.IncompleteRead, ConnectionError):
        return "UNAVAILABLE"
    return "OK"


class Interruptions(unittest.TestCase):
    def setUp(self):
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(64))
        self.node = self.enterContext(Node(BUILD, "--etcd-processes=1", "--history=1GiB"))
        self.chance = random.Random(f"{SEED} {self.id()}")
        for key in [b"a/%02d" % i for i in range(VALUES)] + [b"a/last"]:
            self.call("Put", key=key, value=bytes(self.chance.randrange(MIB // 2, MIB)))

    def call(self, name, **fields):
        return Grpc(self.node.etcd).call(name, **fields)

    def pause_go(self, kind, position):
        child = self.enterContext(subprocess.Popen([GO_CLIENT, self.node.etcd, kind, str(position)], text=True,
                                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(child.kill)
        self.children.append(child)
        self.assertEqual(child.stdout.readline(), "paused\n")
        return child.stdin.close, self.pool.submit(lambda: child.stdout.readline().strip().upper())

    def pause(self, read, kind, position):
        relay = Relay(self.node.etcd, first_bytes=position)
        self.addCleanup(relay.resume.set)
        outcome = self.pool.submit(read, relay.address, kind)
        self.assertTrue(relay.is_paused.wait(TIMEOUT_S))
        return relay.resume.set, outcome

    def check(self, interrupt, must_fail=True):
        self.children, readers = [], []
        for kind in KINDS:
            positions = [1000, self.chance.randrange(1000, MIB), self.chance.randrange(MIB, 6 * MIB)]
            for position in [self.chance.choice(positions)] if kind == "snapshot" else positions:  # two at a time
                readers.append(("go", kind, *self.pause_go(kind, position)))
                readers.append(("python", kind, *self.pause(read_with_python, kind, position)))
                if kind in ("range", "txn"):
                    readers.append(("json", kind, *self.pause(read_with_json, kind, position)))
        interrupt()
        self.node.wait_until_ready()
        for *_, resume, _ in readers:
            resume()
        outcomes = collections.Counter((client, kind, each.result(TIMEOUT_S)) for client, kind, _, each in readers)
        print("", *(f"{' '.join(outcome)}: {count}" for outcome, count in sorted(outcomes.items())), sep="\n")
        self.call("Put", key=b"end")
        self.assertEqual({child.wait(TIMEOUT_S) for child in self.children}, {0})
        for client, kind, outcome in outcomes:
            is_retried = client == "go" and kind in ("range", "watch")
            self.assertIn(outcome, ["OK"] if is_retried else ["OK", "UNAVAILABLE"], (client, kind))
        self.assertTrue(not must_fail or any(outcome == "UNAVAILABLE" for *_, outcome in outcomes))
        self.assertEqual([kv.version for kv in self.call("Range", **prefix(b"once/")).kvs], [1] * 6)

    def kill(self, daemon):
        old = self.node.pid(daemon)
        os.kill(old, signal.SIGKILL)
        wait_for(f"a new {daemon}", lambda: self.node.pid(daemon) != old)

    def restart(self, daemon):
        output_of(f"{BUILD}/conure-launch", "restart", daemon, f"--data-dir={self.node.data}")

    def test_crash_of_storaged(self):
        self.check(lambda: self.kill("storaged"))

    def test_restart_of_storaged(self):
        self.check(lambda: self.restart("storaged"))

    def test_crash_of_raftd(self):
        self.check(lambda: self.kill("raftd"), must_fail=False)

    def test_restart_of_raftd(self):
        self.check(lambda: self.restart("raftd"), must_fail=False)

    def test_crash_of_etcdd(self):
        self.check(lambda: self.kill("etcdd"))

    def test_restart_of_etcdd(self):
        self.check(lambda: self.restart("etcdd"))

    def test_stop_of_the_node(self):
        self.check(lambda: self.node.stop() or self.node.spawn())

    def test_shortage_of_memory(self):
        self.node.expect_limits("response_memory", "views")

        def stall():
            request = parallel_lists.GrpcList(self.node, "a/")
            with contextlib.ExitStack() as connections:
                for _ in range(200):
                    connections.enter_context(request.send(0))
                wait_for("aborts", lambda: self.node.figures()["conure_limit_reached_total"] >= 40)
        self.check(stall)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
