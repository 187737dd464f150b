#!/usr/bin/env python3
"""The states of `conure-repl lock` and `elect` (the table in repl/commands/locks/lock.c), and the options of `lock`.

usage: lock_states.py BUILD [CLASS...]

Each client has a lock of its own, and reaches the node through a gate that can refuse requests. For the states, the
gate also changes each TTL to an hour, because a lease does not age in a real outage. So only a release frees the lock.
"""
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import select
import signal
import socket
import subprocess
import sys
import time
import unittest
from collections.abc import Callable, Iterable
from typing import Any

from support.lib.cluster import Cluster
from support.lib.node import STABLE_LEADER, Node
from support.lib.process import Process
from support.lib.relay import Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, exceeds, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
NODE = Node(os.environ.get("CONURE_PREVIOUS", BUILD))
NUMBERS = itertools.count()
# It survives signals, and exits when it reads a line.
PROGRAM = "trap 'echo term' TERM; trap 'echo hup' HUP; echo start $$ $PPID; until read line; do :; done; exit 7"
NOTHING, RENEWALS, RELEASES, EVERYTHING = b"(?!)", b"POST /leases/", b"DELETE ", b""
REMAINS = "warning: cannot release the lock"
# After 6 s without a renewal, the program gets SIGTERM, and 2 s later SIGKILL.
SHORT_TTL = "--ttl=9s"
RELEASE_AFTER_SIGNAL_S = 2

# The next state. "over": the program has ended, and what follows depends on the command and on earlier events.
# While a client waits, the program that exits is that of the owner.
STATES = {
    "waiting": {"signal": "ended", "loss": "waiting", "exit": "running", "outage": "waiting"},
    "running": {"signal": "running", "loss": "over", "exit": "over", "outage": "stopping"},
    "stopping": {"signal": "stopping", "loss": "over", "exit": "over", "outage": "over"},
    "releasing": {"signal": "over", "loss": "over", "outage": "releasing"},
}
EVENTS = list(STATES["running"])
COMMANDS = "lock", "elect"


def setUpModule() -> None:
    unittest.enterModuleContext(NODE)


class Gate(Relay):
    """Answers each request that begins with `refused` with the status `code`, or not at all if it `is_silent`."""

    def __init__(self, stops_aging: bool) -> None:
        self.stops_aging, self.is_silent, self.refused, self.refusals = stops_aging, False, NOTHING, 0
        self.code = 503
        self.has_paused = False  # a lease seems to have lost nearly all its time
        self.passed: list[bytes] = []
        self.clients: list[socket.socket] = []
        super().__init__(NODE.url)

    def forward(self, client: socket.socket, number: int) -> None:
        self.clients.append(client)
        with client, socket.create_connection(self.target) as server, contextlib.suppress(ValueError):
            while source := next(iter(select.select([client, server], [], [])[0]), None):
                data = source.recv(65536)
                if not data:
                    return
                if source is server:
                    client.sendall(re.sub(rb'(?<="remaining_s":)\d{4}', b"   1", data) if self.has_paused else data)
                elif not re.match(self.refused, data):
                    self.passed.append(data)
                    server.sendall(re.sub(rb"ttl=\d+ms", b"ttl=1h", data) if self.stops_aging else data)
                else:
                    self.refusals += 1
                    if not self.is_silent:
                        client.sendall(b"HTTP/1.1 %d No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n" % self.code)

    def disconnect(self) -> None:
        for client in self.clients:
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def wait_for_refusals(self, count: int) -> None:
        total = self.refusals + count
        wait_for("refused requests", lambda: self.refusals >= total)

    def count(self, start: bytes) -> int:
        return sum(request.startswith(start) for request in self.passed)


class Client(contextlib.ExitStack):
    def __init__(self, stops_aging: bool = True) -> None:
        super().__init__()
        self.name, self.gate = f"job{next(NUMBERS)}", self.enter_context(Gate(stops_aging))

    def start(self, command: str, *options: str, program: Iterable[str] = ("sh", "-c", PROGRAM)) -> None:
        self.shell = Process(self.name, f"{BUILD}/conure-repl", "--server", self.gate.url, command, self.name, *options,
                             "--", *program)
        self.shell.spawn(stdin=subprocess.PIPE, bufsize=0)
        self.callback(self.shell.close)
        self.callback(self.shell.child.stdin.close)
        self.callback(self.shell.kill)

    def run(self, *options: str, program: Iterable[str] = ("echo", "ran")) -> tuple[int, str]:
        self.start("lock", *options, program=program)
        return self.status(), self.shell.output()

    def status(self) -> int:
        return int(self.shell.child.wait(PATIENCE_S))

    def starts(self) -> list[tuple[int, int]]:
        """The pids of the program and the guardian."""
        return [(int(pid), int(parent)) for pid, parent in re.findall(r"start (\d+) (\d+)\n", self.shell.output())]

    def wait_for_start(self, count: int = 1) -> None:
        self.shell.wait_until(f"start {count}", lambda: len(self.starts()) == count)

    def wait_for_output(self, text: str, count: int = 1) -> None:
        wait_for(f"{self.name}: {text}", lambda: self.shell.output().count(text) >= count)

    def end_program(self) -> None:
        self.shell.child.stdin.write(b"\n")

    def lock(self) -> Any:
        return json.loads(NODE.ask("GET", f"/locks/{self.name}"))

    def occupy(self) -> int:
        return int(json.loads(NODE.ask("POST", f"/locks/{self.name}?ttl=1h"))["lease"])

    def revoke_owner(self) -> None:
        revoke(self.lock()["owner"]["lease"])

    def wait_until_free(self) -> None:
        wait_for(f"{self.name} is free", lambda: not self.lock()["owner"])


def revoke(lease: int) -> None:
    NODE.ask("DELETE", f"/leases/{lease}")


def wait_until_gone(pid: int) -> None:
    wait_for(f"the end of {pid}", lambda: not os.path.exists(f"/proc/{pid}"))


class Walk(Client):
    """Enters a state, causes events, and waits for what STATES predicts. Only `finish` ends an outage."""

    def __init__(self, command: str, state: str, events: Iterable[str]) -> None:
        super().__init__()
        self.command, self.state, self.events = command, state, list(events)
        self.other, self.runs, self.has_signal, self.is_lost, self.remains = 0, 0, False, False, False
        self.terms = 0  # how often the program had received SIGTERM before the current event
        self.event_began = time.monotonic()

    def begin(self) -> None:
        state, self.state = self.state, "waiting"
        self.other = self.occupy()
        ttl = SHORT_TTL if state == "stopping" or "outage" in self.events else "--ttl=1h"
        self.start(self.command, ttl, "--timeout=1h", *["--wait=1h"] * (self.command == "lock"))
        self.shell.wait_until("in the queue", lambda: self.lock()["queue"])
        if state != "waiting":
            self.cause("exit")
        if state == "stopping":
            self.gate.refused = RENEWALS
            self.enter("stopping")
        if state == "releasing":
            self.gate.refused = RELEASES
            self.cause("exit")

    def is_down(self) -> bool:
        return self.gate.refused == EVERYTHING

    def signal(self) -> None:
        self.has_signal = True
        self.shell.child.terminate()
        if self.state in ("running", "stopping"):
            self.wait_for_output("term", self.terms + 1)

    def loss(self) -> None:
        lock = self.lock()
        lease = lock["queue"][0] if self.state == "waiting" else lock["owner"]["lease"]
        revoke(lease)
        self.is_lost |= self.state == "running"
        if not self.is_down():
            self.gate.refused = NOTHING
        if self.state == "waiting" and not self.is_down():
            wait_for("in the queue again", lambda: self.lock()["queue"])

    def exit(self) -> None:
        if self.state == "waiting":
            revoke(self.other)
            self.other = 0
        else:
            self.end_program()

    def outage(self) -> None:
        self.gate.refused = EVERYTHING
        self.gate.disconnect()
        if self.state != "stopping":
            self.gate.wait_for_refusals(2)

    def cause(self, event: str) -> None:
        following, self.terms = STATES[self.state][event], self.shell.output().count("term")
        self.event_began = time.monotonic()
        getattr(self, event)()
        if following == "running" and self.is_down():
            following = "waiting"
        if following != self.state:
            self.enter(following)

    def enter(self, state: str) -> None:
        if state == "over":
            wait_until_gone(self.starts()[-1][0])
            state = self.state_after_program()
        if state == "running":
            self.runs, self.is_lost = self.runs + 1, False
            self.wait_for_start(self.runs)
        elif state == "stopping":
            self.is_lost = True
            self.wait_for_output("term", self.terms + 1)
        elif state == "releasing":
            self.gate.wait_for_refusals(2)
        else:
            self.status()
        self.state = state

    def state_after_program(self) -> str:
        if self.gate.refused in (RELEASES, EVERYTHING):
            self.remains = self.has_signal
            return "ended" if self.has_signal else "releasing"
        self.gate.refused = NOTHING
        return "running" if self.command == "elect" and self.is_lost and not self.has_signal else "ended"

    def finish(self) -> None:
        if self.state != "ended":  # otherwise the gate could still pass on a request of the client that has left
            self.gate.refused = NOTHING
        if self.state == "releasing":
            self.enter("over")
        if self.state == "waiting" and not self.other:
            self.enter("running")
        while self.state != "ended":
            self.cause("exit")
        if self.other:
            revoke(self.other)

    def expected_status(self) -> int:
        if not self.runs or (self.is_lost and self.command == "elect"):
            return -signal.SIGTERM
        return 5 if self.is_lost else 7


class Case(unittest.TestCase):
    def in_parallel(self, check: Callable[..., None], rows: Iterable[tuple[Any, ...]]) -> None:
        """The clients wait most of the time."""
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            for row, future in [(row, pool.submit(check, *row)) for row in rows]:
                with self.subTest(row):
                    future.result()

    def walk(self, command: str, state: str, *events: str) -> None:
        with Walk(command, state, events) as walk:
            walk.begin()
            for event in events:
                if event in STATES.get(walk.state, {}):
                    walk.cause(event)
            walk.finish()
            output = walk.shell.output()
            # On a busy machine, the response may come later than the client waits. The release must still arrive.
            is_late = walk.has_signal and time.monotonic() - walk.event_began >= RELEASE_AFTER_SIGNAL_S
            has_warned = REMAINS in output
            self.assertEqual((walk.status(), len(walk.starts()), has_warned),
                             (walk.expected_status(), walk.runs, walk.remains or (is_late and has_warned)), output)
            if not walk.remains:
                walk.wait_until_free()


class OneEvent(Case):
    def test_every_cell(self) -> None:
        cells = [(command, state, event) for command in COMMANDS for state in STATES for event in STATES[state]]
        self.in_parallel(self.walk, cells)


class TwoEvents(Case):
    def test_every_pair(self) -> None:
        self.in_parallel(self.walk, [(command, state, first, second) for command in COMMANDS for state in STATES
                                     for first in STATES[state] if STATES[state][first] != "ended"
                                     for second in EVENTS])


class Leftovers(Case):
    """Other ways in which a client has a lease, but no program."""

    def test_granted_but_not_renewed(self) -> None:
        def check(command: str, *options: str) -> None:
            with Client() as client:
                client.gate.refused = RENEWALS
                client.start(command, "--ttl=1s", *options, program=["true"])
                wait_for("a release", lambda: client.gate.count(RELEASES))
                if command == "lock" and not options:
                    self.assertEqual(client.status(), 5)
                    self.assertIn("cannot be renewed", client.shell.output())
                else:
                    client.shell.wait_until("another lease", lambda: client.gate.count(b"POST /locks/") > 1)
                    client.shell.child.terminate()
                    self.assertEqual(client.status(), -signal.SIGTERM)
                client.wait_until_free()
        self.in_parallel(check, [("lock",), ("lock", "--wait=1h"), ("elect",)])

    def test_killed_process_while_releases_fail(self) -> None:
        def check(command: str, victim: str, status: int) -> None:
            with Client() as client:
                client.start(command, "--ttl=1h", "--timeout=1h")
                client.wait_for_start()
                client.gate.refused = RELEASES
                os.kill(client.starts()[0][1] if victim == "guardian" else client.shell.child.pid, signal.SIGKILL)
                wait_for("refused releases", lambda: client.gate.refusals > 2)
                client.gate.refused = NOTHING
                if status == 7:
                    client.wait_for_start(2)
                    client.end_program()
                self.assertEqual(client.status(), status)
                client.wait_until_free()
        self.in_parallel(check, [("lock", "guardian", 5), ("elect", "guardian", 7),
                                 ("lock", "front", -signal.SIGKILL), ("elect", "front", -signal.SIGKILL)])

    def test_reload_does_not_end_elect(self) -> None:
        with Client() as client:
            client.start("elect", "--ttl=1h")
            client.wait_for_start()
            client.shell.child.send_signal(signal.SIGHUP)
            client.wait_for_output("hup")
            client.revoke_owner()
            client.wait_for_start(2)


class Slow(Case):
    def test_program_outlasts_its_first_lease(self) -> None:
        with Client(stops_aging=False) as client:
            self.assertEqual(client.run("--hold=8s", "--ttl=5s", program=["sleep", "12"]), (0, ""))
            self.assertIsNone(client.lock()["owner"])

    def test_wait_that_ends_without_a_quorum_is_no_conflict(self) -> None:
        cluster = self.enterContext(Cluster(BUILD, *STABLE_LEADER))
        leader = cluster.nodes[cluster.leader()]
        leader.ask("POST", "/locks/job?ttl=1h")
        shell = self.enterContext(Process("shell", f"{BUILD}/conure-repl", "--server", leader.url, "lock", "job",
                                          "--wait=5s", "--conflict-exit-code=0", "--", "true"))
        shell.wait_until("in the queue", lambda: json.loads(leader.ask("GET", "/locks/job"))["queue"])
        for node in cluster.nodes:
            if node is not leader:
                node.kill()
        self.assertEqual(shell.child.wait(PATIENCE_S), 5, shell.output())

    def test_release_is_given_up(self) -> None:
        def check(command: str, is_silent: bool) -> None:
            with Client() as client:
                client.start(command, "--ttl=1h")
                client.wait_for_start()
                client.gate.is_silent, client.gate.refused = is_silent, EVERYTHING
                client.end_program()
                self.assertEqual(client.status(), 7)
                self.assertIn(REMAINS, client.shell.output())
        self.in_parallel(check, itertools.product(COMMANDS, (False, True)))

    def test_elect_outlasts_the_timeout(self) -> None:
        with Client() as client:
            client.start("elect", "--ttl=3s")
            client.wait_for_start()
            client.gate.refused = EVERYTHING
            wait_until_gone(client.starts()[0][0])
            client.gate.wait_for_refusals(75)  # five in each second
            client.gate.refused = NOTHING
            client.wait_for_start(2)

    def test_signal_while_the_server_is_silent(self) -> None:
        """Without the signal, each request would wait for a quarter of the TTL."""
        def check(command: str) -> None:
            with Client() as client:
                client.start(command, "--ttl=1h", "--timeout=1h", program=["sh", "-c", "echo start $$ $PPID; exec cat"])
                client.wait_for_start()
                client.gate.is_silent, client.gate.refused = True, EVERYTHING
                wait_for("a renewal hangs", lambda: client.gate.refusals)
                began = time.monotonic()
                client.shell.child.terminate()
                self.assertEqual(client.status(), -signal.SIGTERM)
                print(f"{command} has ended {time.monotonic() - began:.1f} s after the signal")
                self.assertFalse(exceeds(time.monotonic() - began, 5))
        self.in_parallel(check, zip(COMMANDS))


class Options(Case):
    def setUp(self) -> None:
        self.client = self.enterContext(Client(stops_aging=False))

    def test_short_job_on_three_machines_runs_once(self) -> None:
        shells = []
        for _ in range(3):
            self.client.start("lock", "--hold=1h", "--conflict-exit-code=0", program=["echo", "ran"])
            shells.append(self.client.shell)
            time.sleep(0.4)  # their clocks differ
        self.assertEqual([shell.child.wait(PATIENCE_S) for shell in shells], [0, 0, 0])
        self.assertEqual("".join(shell.output() for shell in shells), "ran\n")

    def test_only_a_program_that_has_started_keeps_the_lock(self) -> None:
        def check(program: list[str], status: int, is_held: bool) -> None:
            with Client(stops_aging=False) as client:
                self.assertEqual(client.run("--hold=1h", program=program)[0], status)
                self.assertEqual((client.lock()["owner"] or {}).get("ttl_s"), 3600 if is_held else None)
        self.in_parallel(check, [(["true"], 0, True), (["sh", "-c", "exit 127"], 127, True),
                                 (["sh", "-c", "kill $$"], -signal.SIGTERM, True),
                                 (["sh", "-c", "kill -9 $PPID; sleep 100"], 5, True),
                                 (["/missing"], 127, False), (["/"], 126, False)])

    def test_hold_leaves_no_process_and_is_not_extended(self) -> None:
        client = self.client
        client.start("lock", "--hold=1h")
        wait_for("the lease is read", lambda: client.gate.count(b"GET /leases/") > 1)
        pids = client.shell.pids()
        client.end_program()
        self.assertEqual((client.status(), client.gate.count(RENEWALS), client.gate.count(RELEASES)), (7, 1, 0))
        self.assertEqual([pid for pid in pids if os.path.exists(f"/proc/{pid}")], [])

    def test_waiter_runs_when_the_hold_ends(self) -> None:
        began = time.monotonic()
        self.assertEqual(self.client.run("--hold=2s", "--ttl=1s"), (0, "ran\n"))
        self.assertEqual(self.client.run("--wait=1h"), (0, "ran\n"))
        self.assertGreaterEqual(time.monotonic() - began, 2)

    def test_program_outlasts_the_hold(self) -> None:
        self.assertEqual(self.client.run("--hold=1s", "--ttl=1h", program=["sleep", "1.1"]), (0, ""))
        self.assertIsNone(self.client.lock()["owner"])

    def test_paused_machine_renews_sooner(self) -> None:
        self.client.gate.has_paused = True
        self.client.start("lock", "--hold=1h")
        self.client.shell.wait_until("a renewal", lambda: self.client.gate.count(RENEWALS) > 1)

    def test_lost_hold_is_reported(self) -> None:
        def check(exits: bool) -> None:
            with Client(stops_aging=False) as client:
                client.start("lock", "--hold=2h", "--ttl=1h", "--timeout=1h")
                client.wait_for_start()
                if exits:  # before the client can notice the loss
                    client.gate.is_silent, client.gate.refused = True, EVERYTHING
                    wait_for("a request hangs", lambda: client.gate.refusals)
                    client.gate.refused = NOTHING
                client.revoke_owner()
                if exits:
                    client.end_program()
                self.assertEqual(client.status(), 7 if exits else 5)
                self.assertEqual(client.shell.output().count("lost before the time of --hold"), 1)
        self.in_parallel(check, [(False,), (True,)])

    def test_conflict(self) -> None:
        self.assertEqual(self.client.run("--conflict-exit-code=9", program=["false"]), (1, ""))
        self.client.occupy()
        for code, wait in itertools.product((0, 1, 255), ([], ["--wait=100ms"])):
            self.assertEqual(self.client.run(f"--conflict-exit-code={code}", *wait), (code, ""))
        status, output = self.client.run()
        self.assertEqual((status, "another client has the lock" in output), (1, True))

    def test_outage_is_no_conflict(self) -> None:
        self.client.occupy()
        self.client.gate.refused = EVERYTHING
        for wait in [], ["--wait=100ms"]:
            status, output = self.client.run("--conflict-exit-code=0", "--timeout=300ms", *wait)
            self.assertEqual((status, "HTTP 503" in output), (5, True), output)

    def test_unknown_outcome_warns_of_the_hold(self) -> None:
        self.client.gate.is_silent, self.client.gate.refused = True, b"POST /locks/"
        status, output = self.client.run("--hold=1h", "--timeout=300ms")
        self.assertEqual((status, "may stay held for --hold" in output), (5, True), output)

    def test_grant_that_has_expired_is_an_outage(self) -> None:
        self.client.gate.code, self.client.gate.refused = 410, b"POST /locks/"
        status, output = self.client.run("--conflict-exit-code=0")
        self.assertEqual((status, "expired before the response arrived" in output), (5, True), output)

    def test_release_is_not_retried_after_the_404_of_a_proxy(self) -> None:
        self.client.gate.code, self.client.gate.refused = 404, b"DELETE /locks/|GET /kv"
        status, output = self.client.run("--timeout=1h")
        self.assertEqual((status, "cannot release the lock" in output), (0, True), output)

    def test_hold_of_a_script_does_not_apply_to_elect(self) -> None:
        subprocess.run([f"{BUILD}/conure-repl", "--server", self.client.gate.url, "--hold=1h"],
                       input=f"elect {self.client.name} -- true\n", text=True, check=True)
        self.assertIsNone(self.client.lock()["owner"])

    def test_limits(self) -> None:
        for option, values, allowed in (("--hold", ("0", "999ms", "367d", "-1s", "soon", ""), "1s to 366d"),
                                        ("--conflict-exit-code", ("256", "-1", "1x", "9" * 30, ""), "0 to 255")):
            for value in values:
                self.assertEqual(self.client.run(option, value),
                                 (2, f'conure-repl: lock: {option}: invalid value "{value}": allowed: {allowed}\n'))
        self.assertEqual(self.client.gate.passed, [])
        self.assertEqual(self.client.run("--hold=366d"), (0, "ran\n"))


if __name__ == "__main__":
    run_tests()
