#!/usr/bin/python3
"""What new requests do on both ports of a single node while one daemon cannot serve.

usage: daemon_outages.py BUILD [unittest arguments]
"""
import concurrent.futures
import contextlib
import http.client
import os
import signal
import time

import grpc

from support.lib.node import Node
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from system.operation.planned_restart import BUILD, DAEMONS, PATIENT_READS, Channel, Gate, Load, Refused, launch

SERVED, WAITS, REFUSED, REFUSED_LATE = "served", "waits", "refused", "refused late"
KINDS = "write", "renewal", "lease", "read", "list", "stale read", "watch"
# A request that does not need the daemon is served.
NEEDS = {"raftd": [(port, kind) for port in ("http", "etcd") for kind in KINDS[:5]],
         "storaged": [(port, kind) for port in ("http", "etcd") for kind in KINDS],
         "httpd": [("http", kind) for kind in KINDS],
         "etcdd": [("etcd", kind) for kind in KINDS]}
ACTIONS = {"crash": WAITS, "restart": WAITS, "hang": WAITS, "stop": REFUSED, "crash loop": REFUSED}
EXCEPTIONS = {("raftd", "hang", "renewal"): REFUSED}
QUICK_S = 1.5  # shorter than any wait for a daemon
STABLE_S = 3  # TIMEOUTS_STABLE_MS


class Outages(Gate):
    gated = DAEMONS
    flags = ()
    maxDiff = None

    def start(self, programs):
        self.node = Node(BUILD, PATIENT_READS, *self.flags, http_processes=1, etcd_processes=1)
        self.node.release = programs
        self.enterContext(self.node)

    def requests(self):
        """They use new connections."""
        load = Load(self.node)
        load.grpc = Channel(self.node.etcd)
        self.addCleanup(load.grpc.channel.close)
        names = {"http": ["put", f"POST /leases/{load.lease}", f"GET /leases/{load.lease}", "GET /kv/fixed",
                          "GET /kv?prefix=fix", "GET /kv/fixed?stale=true", "watch"],
                 "etcd": [f"grpc {name}" for name in ("put", "renewal", "lease", "get", "range", "stale get", "watch")]}
        sends = load.http_kinds() | load.grpc_kinds()
        return {(port, kind): sends[name] for port in names for kind, name in zip(KINDS, names[port])}

    @staticmethod
    def outcome(send):
        began = time.monotonic()
        try:
            send()
            return SERVED
        except (Refused, grpc.RpcError, OSError, http.client.HTTPException) as error:
            code = error.code().name if isinstance(error, grpc.RpcError) else error.args[0]
            if code not in (503, "UNAVAILABLE"):
                return repr(error)
        return REFUSED if time.monotonic() < began + QUICK_S else REFUSED_LATE

    def outcomes(self, outage, requests, expected):
        with outage:
            futures = {each: self.pool.submit(self.outcome, send) for each, send in requests.items()}
            concurrent.futures.wait([futures[each] for each in futures if expected[each] != WAITS], PATIENCE_S)
            _, waiting = concurrent.futures.wait(futures.values(), 0.3)  # the length of the fault
        found = {each: WAITS if future in waiting and future.result() == SERVED else future.result()
                 for each, future in futures.items()}
        self.node.wait_until_ready()
        return found

    def check(self, name, outage):
        """A busy machine may delay a refusal. Then the whole outage is repeated, because later refusals are quicker."""
        for daemon in DAEMONS:
            expected = {each: EXCEPTIONS.get((daemon, name, each[1]), ACTIONS[name]) if each in NEEDS[daemon]
                        else SERVED for each in self.requests()}
            with self.subTest(daemon):
                for _ in range(3):
                    found = self.outcomes(outage(daemon), self.requests(), expected)
                    if {found[each] for each in found if found[each] != expected[each]} != {REFUSED_LATE}:
                        break
                    time.sleep(STABLE_S + 1)  # or the next outage would continue this one
                self.assertEqual(found, expected)

    def kill(self, daemon):
        pid = self.node.pid(daemon)
        os.kill(pid, signal.SIGKILL)
        wait_for("its end", lambda: not os.path.exists(f"/proc/{pid}"))

    @contextlib.contextmanager
    def crash(self, daemon):
        self.closed.touch()
        self.kill(daemon)
        yield
        self.closed.unlink()


class LongGrace(Outages):
    """The grace period grows with the election timeout, so here it does not end."""
    flags = ("--election-timeout=60s",)

    def test_crash(self):
        self.check("crash", self.crash)

    def test_restart(self):
        @contextlib.contextmanager
        def restart(daemon):
            command = self.begin_restart(daemon)
            yield
            self.closed.unlink()
            self.assertEqual(command.wait(), 0)
        self.check("restart", restart)

    def test_stop(self):
        @contextlib.contextmanager
        def stop(daemon):
            self.assertEqual(launch(self.node, "stop", daemon).wait(), 0)
            yield
            self.assertEqual(launch(self.node, "start", daemon).wait(), 0)
        self.check("stop", stop)

    def test_hang(self):
        @contextlib.contextmanager
        def hang(daemon):
            requests = self.requests()
            with frozen(self.node.pid(daemon)):
                if daemon == "raftd":
                    for port in "http", "etcd":  # a front end notices it only during a call
                        self.pool.submit(requests[port, "read"])
                    wait_for("both notice", lambda: self.node.output().count("event=raftd_not_responding") >= 2)
                yield
        self.check("hang", hang)


class DefaultGrace(Outages):
    def test_crash_loop(self):
        @contextlib.contextmanager
        def crash_loop(daemon):
            requests = self.requests()
            self.broken.touch()
            self.kill(daemon)
            for port in {port for port, _ in NEEDS[daemon]}:
                self.assertIn(self.outcome(requests[port, "read"]), (REFUSED, REFUSED_LATE))  # the grace period
            yield
            self.broken.unlink()
            self.assertEqual(launch(self.node, "start", daemon).wait(), 0)
        self.check("crash loop", crash_loop)

    def test_short_lives_share_a_grace_period_but_a_single_crash_may_exceed_it(self):
        def is_refused_after_a_crash():
            self.kill("raftd")
            return self.send("GET /kv/key").result() == 503

        wait_for("a refusal", is_refused_after_a_crash)
        self.node.wait_until_ready()
        time.sleep(STABLE_S + 1)
        with self.crash("raftd"):
            read = self.send("GET /kv/key")
            time.sleep(3)  # the length of the fault
        self.assertEqual(read.result(), 200)

    def test_lasting_hang(self):
        with frozen(self.node.pid("raftd")):
            first = self.send("GET /kv/key")
            wait_for("httpd notices", lambda: "event=raftd_not_responding" in self.node.output())
            self.assertEqual(self.send("GET /kv/key").result(), 503)
        self.assertEqual(first.result(), 200)


if __name__ == "__main__":
    run_tests()
