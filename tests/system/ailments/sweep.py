#!/usr/bin/env python3
"""Slows the syncs of one, two or three nodes, and counts what their clients lose. README.md has the method."""
import argparse
import concurrent.futures
import fnmatch
import json
import os
import pathlib
import shutil
import sys
import tempfile

from clients import Go
from run import run_isolated, skip_unless_possible
from support.lib.node import output_of
from sweep_cell import CELLS, RATE, ROLES, SLOW_S

REQUESTS = SLOW_S * RATE  # writes of a client, and as many reads
FEW = REQUESTS // 10  # failures, as during a change of the leader
MANY = REQUESTS * 6 // 10
LEGEND = f"""
- all: failed writes/reads of the client with all endpoints, of {REQUESTS} each
- one: the same for the three clients with one endpoint together, of {3 * REQUESTS} each
- L: lost leases, of 4; E: elections; s: median latency of the successful writes with all endpoints"""


def client_bounds(delays, client):
    """The most failed writes and reads, and whether the lease may end."""
    is_on_slow_node, seconds = client in delays, max(0 if delay == "stalls" else delay for delay in delays.values())
    if seconds < 2:
        return FEW, FEW, False
    reads = REQUESTS if is_on_slow_node else FEW  # a slow node can lag by more than the time limit of a read
    if len(delays) > 1:
        return MANY if seconds < 5 else REQUESTS, reads, False
    if client == "leader" and is_on_slow_node:  # it serves nothing while it saves its vote for the successor
        return MANY, reads, seconds == 5
    return 2 * FEW if "leader" in delays else FEW, reads, False


def violations(cell, result):
    delays, losses = CELLS[cell], []
    elections = 0 if "leader" not in delays else len(delays) + 1 if "stalls" in delays.values() else 2
    counts = [("elections", result["elections"], elections)]
    for name, client in result["clients"].items():
        writes, reads, may_lose_lease = client_bounds(delays, name)
        counts += [(f"failed writes of {name}", client["failed_writes"], writes),
                   (f"failed reads of {name}", client["failed_reads"], reads)]
        losses += [f"{name}: {loss}" for loss in client["losses"] if loss != "lease lost" or not may_lose_lease]
    return [f"{count} {what} (at most {bound})" for what, count, bound in counts if count > bound] + losses


def problems_of(server, cell, result):
    """What etcd does is only reported."""
    return [result["error"]] if "error" in result else [] if server == "etcd" else violations(cell, result)


def columns(result):
    if "clients" not in result:
        return ["error" if result else "", "", ""]
    clients = result["clients"]
    failed = ["/".join(str(sum(clients[name][kind] for name in names)) for kind in ("failed_writes", "failed_reads"))
              for names in (["all"], ROLES)]
    leases = sum("lease lost" in client["losses"] for client in clients.values())
    median = clients["all"]["median_write_s"]
    return [", ".join(failed), f"{leases}, {result['elections']}", "-" if median is None else f"{median:.2f}"]


def print_table(sweeps):
    print("\n| cell |", *(f"{name}: all, one | L, E | s |" for name, _ in sweeps))
    print("|---|" + "--:|" * 3 * len(sweeps))
    for cell in CELLS:
        if any(cell in sweep["cells"] for _, sweep in sweeps):
            texts = [text for _, sweep in sweeps for text in columns(sweep["cells"].get(cell, {}))]
            print(f"| {cell} |", " | ".join(texts), "|")
    print(LEGEND)
    for name, sweep in sweeps:
        print(f"- {name}: {sweep['version']}, seed {sweep['seed']}")


def print_problems(sweep):
    """Returns whether there are any."""
    lines = [f"FAILED {cell}: {'; '.join(problems)}" for cell, result in sweep["cells"].items()
             if (problems := problems_of(sweep["server"], cell, result))]
    print("", *lines, f"{len(lines)} of {len(sweep['cells'])} cells failed", sep="\n")
    return bool(lines)


def run(options):
    def run_cell(cell):
        result = run_isolated("sweep_cell.py", server, parent / cell, str(options.seed))
        print(f"{cell}: {' | '.join(columns(result))}", flush=True)
        return result
    if unknown := [pattern for pattern in options.patterns if not fnmatch.filter(CELLS, pattern)]:
        sys.exit(f"no cell matches {', '.join(unknown)}: use {', '.join(CELLS)}")
    cells = [cell for cell in CELLS if any(fnmatch.fnmatch(cell, pattern) for pattern in options.patterns)]
    is_etcd = options.server == "etcd"
    server = "etcd" if is_etcd else os.path.abspath(options.server)
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    skip_unless_possible(["go", "mkfs.ext4"] + ["etcd"] * is_etcd)
    version = output_of("etcd" if is_etcd else f"{server}/conure-launch", "--version").splitlines()[0]
    print(f"{version}, CONURE_SEED={options.seed}", flush=True)
    if options.save:
        options.save.parent.mkdir(parents=True, exist_ok=True)
    parent = pathlib.Path(tempfile.mkdtemp(prefix="conure-sweep-"))
    Go.build(parent)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        sweep = {"server": server, "version": version, "seed": options.seed,
                 "cells": dict(zip(cells, pool.map(run_cell, cells)))}
    if options.save:
        options.save.write_text(json.dumps(sweep, indent=1) + "\n")
    print_table([(os.path.basename(server), sweep)])
    has_failed = print_problems(sweep)
    if has_failed or options.keep:
        print(f"the logs are in {parent}")
    else:
        shutil.rmtree(parent)
    return int(has_failed)


def table(options):
    sweeps = [(path.stem, json.loads(path.read_text())) for path in options.files]
    print_table(sweeps)
    return int(options.check and print_problems(sweeps[0][1]))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(required=True, dest="command")
    command = commands.add_parser("run", help="measure one server, and check the bounds unless it is etcd")
    command.add_argument("server", help='a build folder, or "etcd" for the one on the PATH')
    command.add_argument("patterns", nargs="*", default=["*"], metavar="CELL",
                         help=f"with wildcards; the cells are {', '.join(CELLS)}")
    command.add_argument("--jobs", type=int, default=9, help="cells that run side by side")
    command.add_argument("--seed", type=int, default=os.environ.get("CONURE_SEED", 1), help="default: CONURE_SEED or 1")
    command.add_argument("--save", type=pathlib.Path, metavar="FILE", help="write the results as JSON")
    command.add_argument("--keep", action="store_true", help="keep the logs also after a success")
    command = commands.add_parser("table", help="print saved results side by side")
    command.add_argument("files", nargs="+", type=pathlib.Path)
    command.add_argument("--check", action="store_true", help="also check the bounds for the first file")
    options = parser.parse_args()
    return run(options) if options.command == "run" else table(options)


if __name__ == "__main__":
    sys.exit(main())
