#!/usr/bin/env python3
"""Runs life.py with tiny sizes, and checks that it notices failures and continues after them.

usage: test_life.py BUILD
"""
import contextlib
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

import cold
import life
import processes
from support.lib.page_cache import Limits

SKIPPED = 77  # the exit code for meson


def test(build: str, folder: pathlib.Path) -> None:
    command = [str(processes.HERE / "life.py"), f"--build={build}", f"--into={folder}", "--reserve-gb=0",
               "--serve-seconds=0.2"]

    def run(options: str) -> dict[str, processes.Figures]:
        done = subprocess.run([*command, *options.split()], stdout=subprocess.PIPE, text=True)
        print(done.stdout, flush=True)
        rows = {row["step"]: row for row in map(json.loads, done.stdout.splitlines())}
        assert done.returncode == any("error" in row for row in rows.values()), done
        return rows
    rows = run("--gb 0.02")
    assert [step for step, row in rows.items() if "error" not in row] == [*life.STEPS]
    assert all(rows[step]["max_ms"] >= rows[step]["p99_ms"] > 0 for step in life.WITH_WRITER)
    assert min(rows[step]["read_mb"] for step in ("salvage", "restore")) > 10, "the page cache was cold"
    assert rows["join"]["anonymous_mib"].keys() == {"n0", "n1"} and "n1 storaged" in rows["join"]["programs"]
    assert not list(folder.glob("life-*/")), "the data is deleted"

    store = folder / "kept"
    rows = run(f"--gb 0.01 --store {store} --steps load restore backup")
    assert [step for step in rows if "error" in rows[step]] == ["restore"], "it has no backup yet"
    assert "out of disk space" in run(f"--store {store} --steps serve --reserve-gb 1e9")["serve"]["error"]
    state = json.loads((store / "state.json").read_text())
    (store / "state.json").write_text(json.dumps(state | {"objects": state["objects"] - 1}))
    rows = run(f"--store {store} --steps renew restore")
    assert "instead of" in rows["renew"]["error"] and "error" not in rows["restore"] and rows["restore"]["gb"] == 0.01

    table = subprocess.check_output([*command, "--report"], text=True)
    print(table)
    lines = {step: cells for step, *cells in (line.strip("| ").split(" | ") for line in table.splitlines())}
    assert float(lines["load"][-2]) > 0 and lines["renew"][0].startswith("failed / ")
    assert {"step, with 0.01 / 0.02 GB", "delete + shrink", "salvage, half of the objects"} <= lines.keys()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="conure-bench-") as name:
        try:
            if not (shutil.which("go") and shutil.which("zstd")
                    and pathlib.Path(processes.GO["GOPATH"], "src/go.etcd.io/etcd").exists()):
                raise unittest.SkipTest("zstd, golang-go or golang-etcd-server-dev is not installed")
            with contextlib.closing(Limits("probe")) as limits:
                limits.throttle(name, "read", cold.READS, cold.BYTES)
        except unittest.SkipTest as reason:
            print(f"skipped: {reason}")
            sys.exit(SKIPPED)
        test(sys.argv[1], pathlib.Path(name))
