#!/usr/bin/env python3
"""Prints the share of basic blocks that the simulator's seeds reach in httpd/etcd and storaged/serve.

It builds the simulator with gcov's counters in BUILD_DIR. A daemon writes its counters when its
module is unloaded, so those of killed processes count, too. Exits with 1 if a seed fails.
"""

import argparse
import collections
import json
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
TARGET = "tests/search/cluster/conure-sim-cluster"
FOLDERS = ["httpd/etcd", "storaged/serve"]
# This file has only tables. Its macros inline the code for every kind of field into each message, where gcov counts
# 7,000 blocks before the compiler removes those of the other kinds. codec/protobuf.c has the same code once.
TABLES = "httpd/etcd/codec/messages.c"

Function = tuple[str, str]  # its file and its name


def run_seeds(build: pathlib.Path, seeds: int) -> int:
    if not (build / "build.ninja").exists():
        subprocess.run(["meson", "setup", "-Db_coverage=true", "-Doptimization=1", build, ROOT], check=True)
    subprocess.run(["ninja", "--quiet", "-C", build, TARGET], check=True)
    for counters in build.rglob("*.gcda"):
        counters.unlink()
    return subprocess.run([build / TARGET, "--seeds", str(seeds), "--keep-going"]).returncode


def count_blocks(build: pathlib.Path) -> dict[Function, tuple[int, int]]:
    """Returns the reached and all blocks. Of a source that is compiled twice, only one object runs."""
    blocks: dict[Function, tuple[int, int]] = collections.defaultdict(lambda: (0, 0))
    notes = [path.relative_to(build) for path in build.rglob("*.gcno")]
    reports = subprocess.run(["gcov", "--json-format", "--stdout", *notes], cwd=build, capture_output=True, check=True)
    for report in reports.stdout.splitlines():
        for source in json.loads(report)["files"]:
            path = (build / source["file"]).resolve()
            for function in source["functions"] if path.suffix == ".c" and ROOT in path.parents else []:
                key = (str(path.relative_to(ROOT)), function["name"])
                blocks[key] = max(blocks[key], (function["blocks_executed"], function["blocks"]))
    return blocks


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", metavar="BUILD_DIR", type=pathlib.Path)
    parser.add_argument("--seeds", type=int, default=40, help="the default is the 40 seeds of CI")
    parser.add_argument("--unreached", action="store_true", help="also list the functions with unreached blocks")
    options = parser.parse_args()
    status = run_seeds(options.build.resolve(), options.seeds)
    blocks = count_blocks(options.build.resolve())
    for folder in FOLDERS:
        counts = {function: count for function, count in blocks.items()
                  if function[0].startswith(folder + "/") and function[0] != TABLES}
        for (file, name), (reached, total) in sorted(counts.items()):
            if options.unreached and reached < total:
                print(f"{file}: {name} misses {total - reached} of {total}")
        reached, total = map(sum, zip(*counts.values()))
        print(f"{folder}: {reached} of {total} blocks, {reached / total:.1%}")
    return status


if __name__ == "__main__":
    sys.exit(main())
