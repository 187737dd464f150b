#!/usr/bin/env python3
"""Slows the syncs of one, two or three nodes, and counts what their clients lose. README.md has the method."""
import sys

from sweep_cell import CELLS
from sweeps import REQUESTS, Sweep, main

FEW = REQUESTS // 10  # failures, as during a change of the leader
MANY = REQUESTS * 6 // 10


def client_bounds(cell, client):
    delays = CELLS[cell]
    is_on_slow_node, seconds = client in delays, max(0 if delay == "stalls" else delay for delay in delays.values())
    if seconds < 2:
        return FEW, FEW, False
    reads = REQUESTS if is_on_slow_node else FEW  # a slow node can lag by more than the time limit of a read
    if len(delays) > 1:
        return MANY if seconds < 5 else REQUESTS, reads, False
    if client == "leader" and is_on_slow_node:  # it serves nothing while it saves its vote for the successor
        return MANY, reads, seconds == 5
    return 2 * FEW if "leader" in delays else FEW, reads, False


def bounds(cell):
    delays = CELLS[cell]
    return {"elections": 0 if "leader" not in delays else len(delays) + 1 if "stalls" in delays.values() else 2}


if __name__ == "__main__":
    sys.exit(main(Sweep(__doc__, "sweep_cell.py", CELLS, bounds, client_bounds)))
