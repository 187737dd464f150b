#!/usr/bin/python3
"""Requests wait while the launcher restarts a daemon on purpose. daemon_outages.py has the other causes.

usage: planned_restart.py BUILD [unittest arguments]
The class Previous needs the programs of the previous release in $CONURE_PREVIOUS.
"""
import collections
import concurrent.futures
import contextlib
import fcntl
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import METHODS, Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.http_client import bearer, connect, request
from support.lib.node import STABLE_LEADER, Node
from support.lib.pki import self_signed
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
ROUNDS = int(os.environ.get("CONURE_ROUNDS", "1"))
DAEMONS = "storaged", "raftd", "httpd", "etcdd"
BODIES_BYTES_MAX = 128 << 20  # HTTPD_BODIES_BYTES_MAX
# With this limit, a read that waits when it should be refused outlasts the test's patience.
PATIENT_READS = "--barrier-timeout=600s"


def launch(node: Node, *words: str) -> subprocess.Popen:
    return subprocess.Popen([BUILD / "conure-launch", *words, f"--data-dir={node.data}"], stdout=subprocess.DEVNULL)


class Refused(Exception):
    pass


class Channel(Grpc):
    """Has gRPC's default of repeating a call that the server has not seen, for example after a GOAWAY."""
    OPTIONS = [option for option in Grpc.OPTIONS if option[0] != "grpc.enable_retries"]

    def first(self, name, /, **fields):
        """The first response of a stream."""
        method = self.channel.stream_stream(METHODS[name][0], None, TYPES[f"{name}Response"].FromString)
        responses = method(iter([TYPES[f"{name}Request"](**fields).SerializeToString()]), **self.options)
        try:
            return next(responses)
        finally:
            responses.cancel()


class Load:
    """A thread for each kind of request, which never retries. Each put has a key of its own."""

    def __init__(self, node: Node, token: str | None = None, has_user: bool = False):
        self.node, self.token, self.numbers = node, token, itertools.count()
        self.grpc = Channel(node.etcd, token)
        self.lease = json.loads(self.http("POST /leases?ttl=5000s"))["id"]
        self.http("PUT /kv/fixed", "v")
        self.written, self.failures, self.counts = [], [], collections.Counter()
        self.is_over, self.etcdd_restarts = threading.Event(), False
        self.kinds = self.http_kinds() | self.grpc_kinds()
        if has_user:
            self.kinds["grpc login"] = lambda: self.grpc.call("Authenticate", name="root", password="secret")

    def http(self, line, body=None, expected=200):
        status, text = request(self.node.http, line, self.token, body)
        if status != expected:
            raise Refused(status, text)
        return text

    def put(self, send):
        key = f"once/{self.node.name}/{next(self.numbers)}"
        send(key)
        self.written.append(key)

    def http_lock(self):
        name = f"{self.node.name}-{next(self.numbers)}"
        lease = json.loads(self.http(f"POST /locks/{name}?ttl=60s&wait=60s"))["lease"]
        self.http(f"GET /locks/{name}")
        self.http(f"DELETE /locks/{name}?lease={lease}")

    def http_watch(self):
        with contextlib.closing(connect(self.node.http)) as connection:
            connection.request("GET", "/watch?key=fixed", headers=bearer(self.token))
            if (response := connection.getresponse()).status != 200:
                raise Refused(response.status, response.read())

    def http_kinds(self):
        lines = ["GET /kv/fixed", "GET /kv/fixed?stale=true", "GET /kv?prefix=fix", "GET /leases?limit=1",
                 f"GET /leases/{self.lease}", f"POST /leases/{self.lease}", "GET /raft/config"]
        txn = json.dumps({"then": [{"put": {"key": "txn", "value": "v"}}]})
        return {line: lambda line=line: self.http(line) for line in lines} | {
            "put": lambda: self.put(lambda key: self.http(f"PUT /kv/{key}", "v")),
            "large put": lambda: self.http("PUT /kv/large", "v" * 100_000),
            "txn": lambda: self.http("POST /txn", txn), "lock": self.http_lock, "watch": self.http_watch}

    def grpc_lock(self):
        lease = self.grpc.call("LeaseGrant", TTL=60).ID
        self.grpc.call("Unlock", key=self.grpc.call("Lock", name=b"lock%d" % lease, lease=lease).key)

    def stream(self, name, /, **fields):
        """A watch ends with its etcdd. etcd's clients then open it again."""
        while True:
            may_end = self.etcdd_restarts
            try:
                return self.grpc.first(name, **fields)
            except grpc.RpcError as error:
                if error.details() != "etcdserver: server stopped" or not (may_end or self.etcdd_restarts):
                    raise

    def grpc_kinds(self):
        call = self.grpc.call
        return {f"grpc {name}": kind for name, kind in {
            "put": lambda: self.put(lambda key: call("Put", key=key.encode(), value=b"v")),
            "get": lambda: call("Range", key=b"fixed"),
            "stale get": lambda: call("Range", key=b"fixed", serializable=True),
            "range": lambda: call("Range", **prefix(b"fix")),
            "txn": lambda: call("Txn", success=[{"request_put": {"key": b"txn"}}]),
            "reading txn": lambda: call("Txn", success=[{"request_range": {"key": b"fixed"}}] * 2),
            "lease": lambda: call("LeaseTimeToLive", ID=self.lease),
            "renewal": lambda: self.grpc.first("LeaseKeepAlive", ID=self.lease),
            "watch": lambda: self.stream("Watch", create_request={"key": b"fixed"}),
            "members": lambda: call("MemberList"),
            "lock": self.grpc_lock}.items()}

    def repeat(self, name):
        while not self.is_over.wait(0.001):
            try:
                self.kinds[name]()
            except grpc.RpcError as error:
                self.failures.append((name, error.code().name, error.details()))
            except Exception as error:
                self.failures.append((name, *error.args))
            self.counts[name] += 1

    def advance(self):
        """Returns when each kind has begun and ended a request."""
        before = self.counts.copy()
        wait_for("requests of all kinds", lambda: all(self.counts[name] > before[name] + 1 for name in self.kinds))

    def __enter__(self):
        self.threads = [threading.Thread(target=self.repeat, args=[name]) for name in self.kinds]
        for thread in self.threads:
            thread.start()
        self.advance()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()


class Case(unittest.TestCase):
    maxDiff = None

    def restart_under(self, loads, node, daemons):
        for daemon in daemons * ROUNDS:
            for load in loads:
                load.etcdd_restarts = daemon == "etcdd"
            self.assertEqual(launch(node, "restart", daemon).wait(PATIENCE_S), 0)
            for load in loads:
                load.advance()

    def check_written_once(self, load):
        kvs = load.grpc.call("Range", **prefix(b"once/")).kvs
        self.assertEqual([kv for kv in kvs if kv.version != 1], [])
        self.assertLessEqual(set(load.written), {kv.key.decode() for kv in kvs})

    def programs(self, sources):
        """A folder with the programs of BUILD, except those in `sources`. The launcher runs its neighbours."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-programs-")))
        for name in "launch", "admin", *DAEMONS:
            place = shutil.copy if name in ("launch", "admin") else os.symlink
            place(f"{sources.get(name, BUILD)}/conure-{name}", folder / f"conure-{name}")
        return folder


class Single(Case):
    def test_no_request_fails(self):
        node = self.enterContext(Node(BUILD, PATIENT_READS))
        token = node.shell("token", "create", "app", "--all")
        admin = Grpc(node.etcd, token)
        admin.call("AuthUserAdd", name="root", password="secret")
        admin.call("AuthUserGrantRole", user="root", role="root")
        admin.call("AuthEnable")
        with Load(node, token, has_user=True) as load:
            self.restart_under([load], node, DAEMONS)
        self.assertEqual(load.failures, [])
        self.check_written_once(load)

    def test_pausing_client_is_told_to_close(self):
        """Its connection is not closed while it is idle, and new connections do not wait for it."""
        def put(connection):
            connection.request(*line.split(), '{"key": "aw=="}')
            response = connection.getresponse()
            response.read()
            self.assertEqual(response.status, 200)
            return response.will_close

        node = self.enterContext(Node(BUILD, http_processes=1, etcd_processes=1))
        for daemon, address, line in ("httpd", node.http, "PUT /kv/k"), ("etcdd", node.etcd, "POST /v3/kv/put"):
            for attempt in itertools.count(1):  # a slow machine can miss HTTPD_RETIRE_MS_MAX
                self.assertLess(attempt, 10)
                with contextlib.ExitStack() as stack:
                    pausing, silent, new = (stack.enter_context(contextlib.closing(connect(address))) for _ in range(3))
                    began, drains = time.monotonic(), node.output().count("event=draining")
                    self.assertFalse(put(pausing) or put(silent))
                    stack.callback(launch(node, "restart", daemon).wait, PATIENCE_S)
                    wait_for("SIGTERM", lambda: node.output().count("event=draining") > drains)
                    time.sleep(0.3)  # longer than HTTPD_DRAIN_IDLE_MS_MAX
                    try:
                        self.assertEqual([put(new), put(pausing)], [True, True])
                    except (AssertionError, ConnectionError):
                        if time.monotonic() - began < 1:
                            raise
                        continue
                    self.assertEqual(silent.sock.recv(1), b"")
                    break

    def test_slow_handshake_is_not_idle_time(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-tls-")))
        node = self.enterContext(Node(BUILD, http_processes=1, **self_signed(folder)))
        host, port = node.http.rsplit(":", 1)
        plain = self.enterContext(socket.create_connection((host, int(port)), PATIENCE_S))
        node.wait_until_ready()  # so httpd has accepted the earlier connection
        time.sleep(0.8)
        began, command = time.monotonic(), launch(node, "restart", "httpd")
        self.addCleanup(command.wait)
        wait_for("SIGTERM", lambda: "event=draining" in node.output())
        time.sleep(0.2)  # together HTTPD_DRAIN_FRESH_MS_MAX
        try:
            with node.context.wrap_socket(plain, server_hostname=host) as secure:
                time.sleep(0.1)  # longer than HTTPD_DRAIN_POLL_MS
                secure.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                self.assertEqual(secure.recv(8), b"HTTP/1.1")
        except (AssertionError, OSError):
            if time.monotonic() - began < 1.2:
                raise
            self.skipTest("this machine was too slow for the drain")

    def test_no_client_keeps_a_daemon_from_stopping(self):
        node = self.enterContext(Node(BUILD))
        for number in range(20):
            node.put(f"long/{number}", "v" * 1_000_000)
        with node.open("/kv?prefix=long/"):  # nobody reads it
            self.assertEqual(launch(node, "restart", "storaged").wait(), 0)
        with frozen(node.pid("etcdd")):
            self.assertEqual(launch(node, "restart", "raftd").wait(), 0)
        self.assertNotIn("did not stop on SIGTERM", node.output())


class Large(Case):
    def test_long_responses_hide_no_result(self):
        """Scans have several chunks, and the results of writes are queued behind large values."""
        node = self.enterContext(Node(BUILD, PATIENT_READS))
        for number in range(3):
            node.put(f"long/{number}", "v" * 1_000_000)
        load = Load(node)
        load.kinds = {f"put {number}": load.kinds["put"] for number in range(8)}
        load.kinds |= {f"get {number}": lambda: load.http("GET /kv/long/0?stale=true") for number in range(6)}
        load.kinds["scan"] = lambda: load.http("GET /kv?prefix=long/")
        with load:
            self.restart_under([load], node, ["storaged"] * 4 + ["raftd"])
        self.assertEqual([str(each)[:200] for each in load.failures], [])
        self.check_written_once(load)


class Gate(Case):
    """A script takes the place of raftd and storaged. It waits while the file `closed` exists, and fails while
    `broken` does."""
    environment = {}
    gated = "storaged", "raftd"

    def setUp(self):
        folder = self.programs({})
        self.closed, self.broken, self.waiting = folder / "closed", folder / "broken", folder / "waiting"
        for daemon in self.gated:
            script = folder / f"conure-{daemon}"
            script.unlink()
            script.write_text(f"#!/bin/sh\nwhile [ -e {self.closed} ]; do : > {self.waiting}; sleep 0.02; done\n"
                              f'[ -e {self.broken} ] && exit 1\nexec {BUILD}/conure-{daemon} "$@"\n')
            script.chmod(0o755)
        self.start(folder)
        self.node.put("key", "v")
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(210))
        self.addCleanup(self.closed.unlink, missing_ok=True)

    def start(self, programs):
        self.node = Node(BUILD, PATIENT_READS, http_processes=1, environment=self.environment)
        self.node.release = programs
        self.enterContext(self.node)

    def begin_restart(self, daemon):
        self.closed.touch()
        self.waiting.unlink(missing_ok=True)
        command = launch(self.node, "restart", daemon)
        self.addCleanup(command.wait)
        self.addCleanup(command.kill)
        wait_for("the new process waits", self.waiting.exists)
        return command

    def is_marked(self):
        """Whether the launcher has locked INHERIT_RESTART_RAFTD. The lock would also lapse by itself."""
        with open(f"/proc/{self.node.pid('httpd')}/fd/4", "rb") as shared:
            try:
                fcntl.lockf(shared, fcntl.LOCK_SH | fcntl.LOCK_NB, 1, 1025)
            except BlockingIOError:
                return True
        return False

    def send(self, line, body=None):
        """Returns a future of the status, after the request was sent."""
        connection = connect(self.node.http)
        self.addCleanup(connection.close)
        connection.request(*line.split(), body)
        return self.pool.submit(lambda: connection.getresponse().status)


class Gated(Gate):
    def test_probes_do_not_wait(self):
        probes = (self.node.http, "/readyz"), (self.node.etcd, "/readyz"), (self.node.etcd, "/health")
        for daemon in "raftd", "storaged":
            command = self.begin_restart(daemon)
            requests = [self.send("GET /kv/key"), self.send("PUT /kv/key", "w")]
            for address, target in probes:
                self.assertEqual(request(address, f"GET {target}")[0], 503)
            self.assertEqual(request(self.node.http, "GET /metrics")[0], 200)
            self.assertFalse(any(each.done() for each in requests))
            self.closed.unlink()
            self.assertEqual([each.result() for each in requests], [200, 200])
            self.assertEqual(command.wait(), 0)

    def test_write_that_follows_sigterm_goes_to_the_next_raftd(self):
        with frozen(self.node.pid("raftd")):
            command = launch(self.node, "restart", "raftd")
            wait_for("SIGTERM", lambda: "event=child_stopping child=raftd" in self.node.output())
            write = self.send("PUT /kv/once", "w" * 100_000)
            for _ in range(3):  # httpd passes the write on meanwhile
                self.assertEqual(self.send("GET /kv/key?stale=true").result(), 200)
        self.assertEqual((write.result(), command.wait()), (200, 0))
        stored = Grpc(self.node.etcd).call("Range", key=b"once").kvs[0]
        self.assertEqual((stored.version, stored.value), (1, b"w" * 100_000))

    def test_restart_that_fails_ends_the_wait(self):
        command = self.begin_restart("raftd")
        self.assertTrue(self.is_marked())
        requests = [self.send("GET /kv/key"), self.send("PUT /kv/key", "w")]
        self.broken.touch()
        self.closed.unlink()
        self.assertEqual(command.wait(), 1)
        self.assertFalse(self.is_marked())
        self.assertEqual([each.result() for each in requests], [503, 503])
        self.assertEqual(self.send("GET /kv/key").result(), 503)  # it now crashes in a loop
        self.broken.unlink()
        self.assertEqual(launch(self.node, "start", "raftd").wait(), 0)
        self.assertEqual(self.node.wait_until_ready().get("key"), "v")

    def test_stop_ends_the_wait(self):
        self.begin_restart("raftd")
        read = self.send("GET /kv/key")
        self.assertEqual(launch(self.node, "stop", "raftd").wait(), 0)
        self.assertFalse(self.is_marked())
        self.assertEqual([read.result(), self.send("GET /kv/key").result()], [503, 503])

    def test_crash_after_a_restart_is_not_planned(self):
        self.assertEqual(launch(self.node, "restart", "raftd").wait(), 0)
        self.closed.touch()
        os.kill(self.node.pid("raftd"), signal.SIGKILL)
        wait_for("the new process waits", self.waiting.exists)
        self.assertFalse(self.is_marked())
        self.assertEqual(self.send("GET /kv/key").result(), 503)


class Hanging(Gate):
    environment = {"MALLOC_PERTURB_": "0"}  # meson sets it, which makes the unused part of each buffer resident

    def test_start_that_hangs(self):
        """Writes end at their time limit, and hold no more memory than usual. Then the launcher gives up."""
        def put():
            with contextlib.suppress(ConnectionError):
                return request(self.node.http, "PUT /kv/key", body=value)[1]
            return b"closed"

        self.node.expect_limits("request_memory")
        self.begin_restart("raftd")
        read, value = self.send("GET /kv/key"), b"w" * (1 << 20)
        texts = [each.result() for each in [self.pool.submit(put) for _ in range(200)]]
        self.assertTrue(all(text == b"closed" or b"nothing was done" in text for text in texts), set(texts))
        self.assertTrue(any(text == b"closed" or b"overloaded" in text for text in texts))
        self.assertTrue(any(b"raftd is not running" in text for text in texts))
        peak_kib = pathlib.Path(f"/proc/{self.node.pid('httpd')}/status").read_text().split("VmHWM:")[1].split()[0]
        self.assertLess(int(peak_kib) << 10, BODIES_BYTES_MAX * 1.25)
        self.assertEqual([read.result(), self.send("GET /kv/key").result()], [503, 503])
        self.closed.unlink()
        self.assertEqual(self.node.wait_until_ready().get("key"), "v")


class GatedThree(Gate):
    """`node` is the leader."""

    def start(self, programs):
        cluster = Cluster(BUILD, PATIENT_READS, follower_mode="forward")
        for node in cluster.nodes:
            node.release = programs
        self.node = self.enterContext(cluster).nodes[cluster.leader()]
        self.others = [node for node in cluster.nodes if node is not self.node]

    def test_forwarded_writes_outlast_a_slow_start_of_storaged(self):
        loads = [Load(node) for node in self.others]
        for load in loads:
            load.kinds = {name: load.kinds[name] for name in ("put", "grpc put", "txn", "lock")}
        with loads[0], loads[1]:
            command = self.begin_restart("storaged")
            wait_for("another leader", lambda: any(node.is_leader() for node in self.others))
            self.closed.unlink()  # only this storaged can report the results of the first second
            self.assertEqual(command.wait(), 0)
            for load in loads:
                load.advance()
        self.assertEqual([failure for load in loads for failure in load.failures], [])
        self.check_written_once(loads[0])

    def test_read_keeps_its_time_if_no_other_member_serves(self):
        """While raftd is away, the front end cannot know that."""
        for node in self.others:
            self.assertEqual(launch(node, "stop", "raftd").wait(), 0)
        self.begin_restart("raftd")
        with contextlib.closing(connect(self.node.http)) as connection:
            connection.request("GET", "/kv/key")
            self.closed.unlink()
            response = connection.getresponse()
            self.assertEqual(response.status, 503)
            self.assertNotIn(b"took too long", response.read())


class Three(Case):
    def start(self, *flags):
        cluster = Cluster(BUILD, *flags, source="file", follower_mode="forward")
        for node in cluster.nodes[1:]:
            node.settings["seeds"] = f'["{cluster.nodes[0].url}"]'
        self.enterContext(cluster)
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        return cluster, [self.stack.enter_context(Load(node)) for node in cluster.nodes]

    def test_restart_on_the_leader(self):
        cluster, loads = self.start(*STABLE_LEADER)
        for daemon in "storaged", "raftd":
            self.restart_under(loads, cluster.nodes[cluster.leader()], [daemon])
        self.stack.close()
        self.assertEqual([failure for load in loads for failure in load.failures], [])
        self.check_written_once(loads[0])

    def test_reload_everywhere_at_once(self):
        cluster, loads = self.start()
        for load in loads:
            load.etcdd_restarts = True
        for number in range(ROUNDS):
            before = cluster.pids()
            for node in cluster.nodes:
                node.settings |= {"election_timeout": f"{1001 + number}ms", "quota": f"{9 + number}GiB",
                                  "barrier_timeout": f"{3001 + number}ms"}
                node.command()  # writes the file
            self.assertEqual([each.wait() for each in [launch(node, "reload") for node in cluster.nodes]], [0] * 3)
            self.assertEqual({before[pid] for pid in before.keys() & cluster.pids().keys()}, {"conure-launch"})
            for load in loads:
                load.advance()
        self.stack.close()
        failures = [failure for load in loads for failure in load.failures]
        count = sum(load.counts.total() for load in loads)
        print(f"{len(failures)} of {count} requests have failed", *failures, sep="\n")
        self.assertEqual([each for each in failures if each[1] != 504 and "request timed out" not in str(each)], [])
        for load in loads:
            self.check_written_once(load)


class Previous(Case):
    """Beside a program of the previous release, a restart fails no request either."""

    def test_each_program(self):
        for name in "launch", *DAEMONS:
            with self.subTest(name), contextlib.ExitStack() as stack:
                older = ["launch", "admin"] if name == "launch" else [name]
                node = Node(BUILD)
                node.release = os.environ["CONURE_PREVIOUS"]  # a cluster that it creates admits its programs
                stack.enter_context(node).stop()
                node.release = self.programs(dict.fromkeys(older, node.release))
                with Load(node.start()) as load:
                    self.restart_under([load], node, ["storaged", "raftd"])
                self.assertEqual(load.failures, [])
                self.check_written_once(load)


if __name__ == "__main__":
    run_tests()
