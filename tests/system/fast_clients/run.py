#!/usr/bin/python3
"""Runs real clients as fast as they can. No call may fail, and no limit may be reached. README.md has the method."""
import argparse
import itertools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from support.lib.process import Process
from support.lib.timing import PATIENCE_S
from system.fast_clients.cells import CLIENTS, WORKS, all_cells
from system.fast_clients.store import Store

HERE = pathlib.Path(__file__).resolve().parent
GOPATH = pathlib.Path("/usr/share/gocode")
ETCD_3_4 = {"etcd/client/v3": "etcd/clientv3", "etcd/api/v3": "etcd/etcdserver"}  # the paths of its packages
CELL_S = 5 * PATIENCE_S  # only a hang exceeds it
SKIPPED = 77


def build_go(folder):
    sources = sorted(HERE.glob("*.go"))
    for path in sources:
        source = path.read_text()
        if not (GOPATH / "src/go.etcd.io/etcd/client/v3").exists():
            for new, old in ETCD_3_4.items():
                source = source.replace(new, old)
        (folder / path.name).write_text(source)
    subprocess.run(["go", "build", "-o", "client", *(path.name for path in sources)], cwd=folder, check=True,
                   env=os.environ | {"GOPATH": str(GOPATH), "GO111MODULE": "off"})
    return folder / "client"


def failures_of(cell, store, go, options):
    client, work, before = CLIENTS[cell.client], WORKS[cell.work], store.limits()
    numbers = options.callers or work.callers, options.calls or cell.calls(), work.size
    program, url = go if client.program == "go" else HERE / client.program, store.url(cell.path, client.port)
    process = Process(".".join(cell), program, cell.client, url, store.pki.ca, cell.work, *map(str, numbers),
                      folder=store.folder)
    try:
        if status := process.spawn().child.wait(CELL_S):
            yield (process.output().strip() or f"exit status {status}").splitlines()[-1]
    except subprocess.TimeoutExpired:
        process.kill()
        yield f"no end within {CELL_S} s"
    process.close()
    for limit, count in store.limits().items():
        if count > before[limit]:
            store.node.expect_limits(limit)  # this cell fails; an exception at the node's end would skip other cells
            yield f"the node has reached the limit {limit}"


def run(cells, folder, options):
    """Returns the cells that have failed."""
    go, failed = build_go(folder), []
    for security, group in itertools.groupby(cells, lambda cell: cell.security):
        with Store(None if options.etcd else options.build, folder / security, security == "tls") as store:
            store.start()
            for cell in group:
                begun = time.monotonic()
                failures = "; ".join(failures_of(cell, store, go, options))
                result = f"FAILED {failures}" if failures else "ok"
                print(f"{cell}: {time.monotonic() - begun:.1f} s {result}", flush=True)
                failed += [cell] * bool(failures)
    return failed


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("patterns", nargs="*", default=["*"], metavar="CLIENT/PATH/SECURITY/WORK",
                        help="the cells to run, with wildcards; by default all")
    parser.add_argument("--etcd", action="store_true", help="run the etcd on the PATH instead of the build")
    parser.add_argument("--callers", type=int, help="concurrent calls in each cell")
    parser.add_argument("--calls", type=int, help="calls in each cell")
    options = parser.parse_intermixed_args()
    cells = [cell for cell in all_cells() if cell.matches(options.patterns)
             and (CLIENTS[cell.client].port == "etcd" or not options.etcd)]
    if not cells:
        parser.error("no cell matches; cells.py has the names")
    if not all(map(shutil.which, ["go", "curl", "haproxy", "nginx", *["etcd"] * options.etcd])):
        print("skipped: a program is missing; run: sh deploy/packages.sh quick etcd go balancers")
        return SKIPPED
    folder = pathlib.Path(tempfile.mkdtemp(prefix="conure-fast-clients-"))
    if failed := run(cells, folder, options):
        return f"{len(failed)} of {len(cells)} cells have failed; the logs are in {folder}"
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
