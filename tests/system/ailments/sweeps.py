"""Runs the cells of a sweep, checks their bounds, and prints the table, for sweep.py and network_sweep.py."""
import argparse
import concurrent.futures
import dataclasses
import fnmatch
import json
import os
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable, Collection

from clients import Go
from run import SKIPPED, run_isolated, skip_unless_possible
from support.lib.node import output_of
from sweep_cell import RATE, ROLES, SLOW_S

REQUESTS = SLOW_S * RATE  # writes of a client, and as many reads
LEGEND = f"""
- all: failed writes/reads of the client with all endpoints, of {REQUESTS} each
- one: the same for the three clients with one endpoint together, of {3 * REQUESTS} each
- L: lost leases, of 4; E: elections; s: median latency of the successful writes with all endpoints"""


@dataclasses.dataclass
class Sweep:
    description: str
    script: str  # which runs one cell
    cells: Collection[str]
    bounds: Callable  # for a cell, the most of each figure in its result
    client_bounds: Callable  # for a cell and a client, the most failed writes and reads, and whether the lease may end
    more_columns: dict = dataclasses.field(default_factory=dict)  # for a heading, its meaning and its function
    devices: Collection[str] = ()  # without which the sweep is skipped


def violations(kind, cell, result):
    counts, losses = [(figure, result[figure], bound) for figure, bound in kind.bounds(cell).items()], []
    for name, client in result["clients"].items():
        writes, reads, may_lose_lease = kind.client_bounds(cell, name)
        counts += [(f"failed writes of {name}", client["failed_writes"], writes),
                   (f"failed reads of {name}", client["failed_reads"], reads)]
        losses += [f"{name}: {loss}" for loss in client["losses"] if loss != "lease lost" or not may_lose_lease]
    return [f"{count} {what} (at most {bound})" for what, count, bound in counts if count > bound] + losses


def problems_of(kind, server, cell, result):
    """What etcd does is only reported."""
    return [result["error"]] if "error" in result else [] if server == "etcd" else violations(kind, cell, result)


def columns(kind, result):
    if "clients" not in result:
        return ["error" if result else "", "", "", *[""] * len(kind.more_columns)]
    clients = result["clients"]
    failed = ["/".join(str(sum(clients[name][kind] for name in names)) for kind in ("failed_writes", "failed_reads"))
              for names in (["all"], ROLES)]
    leases = sum("lease lost" in client["losses"] for client in clients.values())
    median = clients["all"]["median_write_s"]
    return [", ".join(failed), f"{leases}, {result['elections']}", "-" if median is None else f"{median:.2f}",
            *(text_of(result) for _, text_of in kind.more_columns.values())]


def print_table(kind, sweeps):
    headings = ["all, one", "L, E", "s", *kind.more_columns]
    print("\n| cell |", *(f"{name}: {' | '.join(headings)} |" for name, _ in sweeps))
    print("|---|" + "--:|" * len(headings) * len(sweeps))
    for cell in kind.cells:
        if any(cell in sweep["cells"] for _, sweep in sweeps):
            texts = [text for _, sweep in sweeps for text in columns(kind, sweep["cells"].get(cell, {}))]
            print(f"| {cell} |", " | ".join(texts), "|")
    print(LEGEND, *(f"- {heading}: {meaning}" for heading, (meaning, _) in kind.more_columns.items()), sep="\n")
    for name, sweep in sweeps:
        print(f"- {name}: {sweep['version']}, seed {sweep['seed']}")


def print_problems(kind, sweep):
    """Returns whether there are any."""
    lines = [f"FAILED {cell}: {'; '.join(problems)}" for cell, result in sweep["cells"].items()
             if (problems := problems_of(kind, sweep["server"], cell, result))]
    print("", *lines, f"{len(lines)} of {len(sweep['cells'])} cells failed", sep="\n")
    return bool(lines)


def run(kind, options):
    def run_cell(cell):
        result = run_isolated(kind.script, server, parent / cell, str(options.seed))
        print(f"{cell}: {' | '.join(columns(kind, result))}", flush=True)
        return result
    if unknown := [pattern for pattern in options.patterns if not fnmatch.filter(kind.cells, pattern)]:
        sys.exit(f"no cell matches {', '.join(unknown)}: use {', '.join(kind.cells)}")
    cells = [cell for cell in kind.cells if any(fnmatch.fnmatch(cell, pattern) for pattern in options.patterns)]
    is_etcd = options.server == "etcd"
    server = "etcd" if is_etcd else os.path.abspath(options.server)
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    skip_unless_possible(["go", "mkfs.ext4"] + ["etcd"] * is_etcd)
    if missing := [device for device in kind.devices if not os.path.exists(device)]:
        print(f"skipped: no {', '.join(missing)}")
        return SKIPPED
    version = output_of("etcd" if is_etcd else f"{server}/conure-launch", "--version").splitlines()[0]
    print(f"{version}, CONURE_TEST_SEED={options.seed}", flush=True)
    if options.save:
        options.save.parent.mkdir(parents=True, exist_ok=True)
    parent = pathlib.Path(tempfile.mkdtemp(prefix="conure-sweep-"))
    Go.build(parent)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        sweep = {"server": server, "version": version, "seed": options.seed,
                 "cells": dict(zip(cells, pool.map(run_cell, cells)))}
    if options.save:
        options.save.write_text(json.dumps(sweep, indent=1) + "\n")
    print_table(kind, [(os.path.basename(server), sweep)])
    has_failed = print_problems(kind, sweep)
    if has_failed or options.keep:
        print(f"the logs are in {parent}")
    else:
        shutil.rmtree(parent)
    return int(has_failed)


def table(kind, options):
    sweeps = [(path.stem, json.loads(path.read_text())) for path in options.files]
    print_table(kind, sweeps)
    return int(options.check and print_problems(kind, sweeps[0][1]))


def main(kind):
    parser = argparse.ArgumentParser(description=kind.description)
    commands = parser.add_subparsers(required=True, dest="command")
    command = commands.add_parser("run", help="measure one server, and check the bounds unless it is etcd")
    command.add_argument("server", help='a build folder, or "etcd" for the one on the PATH')
    command.add_argument("patterns", nargs="*", default=["*"], metavar="CELL",
                         help=f"with wildcards; the cells are {', '.join(kind.cells)}")
    command.add_argument("--jobs", type=int, default=9, help="cells that run side by side")
    command.add_argument("--seed", type=int, default=os.environ.get("CONURE_TEST_SEED", 1),
                         help="default: CONURE_TEST_SEED or 1")
    command.add_argument("--save", type=pathlib.Path, metavar="FILE", help="write the results as JSON")
    command.add_argument("--keep", action="store_true", help="keep the logs also after a success")
    command = commands.add_parser("table", help="print saved results side by side")
    command.add_argument("files", nargs="+", type=pathlib.Path)
    command.add_argument("--check", action="store_true", help="also check the bounds for the first file")
    options = parser.parse_args()
    return run(kind, options) if options.command == "run" else table(kind, options)
