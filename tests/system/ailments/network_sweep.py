#!/usr/bin/env python3
"""Disturbs the links between three nodes, and counts what their clients lose. README.md has the method."""
import sys

from network_cell import CELLS
from sweeps import REQUESTS, Sweep, main

STRAY = 2  # failures of a client where the goal is none
FEW = REQUESTS // 10
FAILURES = {"stalled-cpus": FEW, "thin-leader": FEW, "firewall": FEW}
BOUNDS = {"spikes": {"drains": 0}, "sudden-spikes": {"drains": 0, "ended sessions": 0},
          "stalled-cpus": {"elections": 1}, "firewall": {"elections": 6},
          "thin-follower": {"megabytes": 24, "failed large writes": 0}, "thin-leader": {"megabytes": 26}}


def bounds(cell):
    return {"elections": 0} | BOUNDS.get(cell, {})


def client_bounds(cell, client):
    failures = FAILURES.get(cell, STRAY)
    if cell == "thin-follower":  # it lags by more than a request may take, and gets a third of those of "all"
        failures = {"follower1": REQUESTS, "all": REQUESTS // 3}.get(client, STRAY)
    return failures, failures, False


COLUMNS = {"MB, F": ("megabytes that the members sent to each other, and failed writes of large values",
                     lambda result: f"{result['megabytes']}, {result['failed large writes']}"),
           "D": ("how often a node has drained its connections", lambda result: str(result["drains"])),
           "S": ("leases of 5 s that a client has given up", lambda result: str(result["ended sessions"]))}

if __name__ == "__main__":
    sys.exit(main(Sweep(__doc__, "network_cell.py", CELLS, bounds, client_bounds, COLUMNS, ["/dev/net/tun"])))
