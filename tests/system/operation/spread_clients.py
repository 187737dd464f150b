#!/usr/bin/python3
"""The processes of a front end share the clients that wait while they start, because streams never move later.

usage: spread_clients.py BUILD
"""
import contextlib
import pathlib
import signal
import socket
import sys
import unittest

from support.lib.node import Node, output_of
from support.lib.process import frozen, send
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv.pop(1)
PROCESSES, CLIENTS = 4, 96
ATTEMPTS = 3  # on a busy machine, a process may start later than the others wait for it


def sockets_of(pid: int) -> set[str]:
    found = set()
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found.add(str(link.readlink()))
    return found


def has_ended(pid: int) -> bool:
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("Z")


class Spread(unittest.TestCase):
    def setUp(self) -> None:
        self.node = self.enterContext(Node(BUILD, source="file", http_processes=PROCESSES, etcd_processes=PROCESSES))
        self.addresses = {"httpd": self.node.http, "etcdd": self.node.etcd}

    def spread_after(self, number: signal.Signals, daemon: str) -> list[int]:
        """Ends all processes of the daemon. Returns how many of the waiting clients each new one has got."""
        host, port = self.addresses[daemon].split(":")
        with contextlib.ExitStack() as stack:
            with frozen(self.node.child.pid):
                old = self.node.pids(daemon)
                send(old, number)
                wait_for("the end of the old processes", lambda: all(map(has_ended, old)))
                clients = [stack.enter_context(socket.create_connection((host, int(port)), PATIENCE_S))
                           for _ in range(CLIENTS)]
            for client in clients:
                client.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
            for client in clients:
                self.assertEqual(client.recv(12), b"HTTP/1.1 200")
            rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
            accepted = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{int(port):04X}") and row[3] == "01"}
            return [len(accepted & sockets_of(pid)) for pid in self.node.pids(daemon)]

    def check(self, number: signal.Signals, daemon: str, processes: int) -> None:
        spreads = []
        for _ in range(ATTEMPTS):
            spreads.append(spread := self.spread_after(number, daemon))
            if len(spread) == processes and min(spread) > 0 and max(spread) <= CLIENTS // 2:
                return
        self.fail(f"connections of each process: {spreads}")

    def test_crash_of_all_httpds(self) -> None:
        self.check(signal.SIGKILL, "httpd", PROCESSES)

    def test_end_of_all_etcdds_after_a_reload_has_added_some(self) -> None:
        self.node.settings["etcd_processes"] = PROCESSES + 1
        output_of(*self.node.command(), "reload")
        self.check(signal.SIGTERM, "etcdd", PROCESSES + 1)


if __name__ == "__main__":
    run_tests()
