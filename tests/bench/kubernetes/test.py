#!/usr/bin/env python3
"""Runs the benchmark with tiny sizes and without etcd, and checks that it notices wrong responses.

usage: test.py BUILD
"""
import base64
import contextlib
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import xml.etree.ElementTree

import processes
from lib.http_client import fetch

SKIPPED = 77  # the exit code for meson
OBJECTS = 1100  # the last page is shorter


def test_runs_add_up(build: str, folder: pathlib.Path) -> None:
    def run(options: str) -> None:
        subprocess.run([processes.HERE / "run.py", f"--build={build}", f"--into={folder}", f"--objects={OBJECTS}",
                        *f"--stores conure ceiling --rounds 1 --seconds 0.05 {options}".split()], check=True)
    run("--tls on")
    run("--tls on --only count")
    run("--nodes 3 --history-mb 3")
    run("--mixed --cluster 100 100 200 --step-seconds 0.5")
    run("--report")
    *rows, mixed = json.loads((folder / "kubernetes.json").read_text())
    assert len(rows) == 14 + 16 and all(row["stores"]["conure"]["cpu_us"] > 0 for row in rows), rows
    assert sum("ceiling" in row["ratios"] for row in rows) == 13, rows
    assert all(step["events"] == 3 * step["writes"] > 0 for step in mixed["stores"]["conure"]["steps"]
               if "overload" not in step), mixed
    tables = (folder / "kubernetes.md").read_text()
    assert all(f"|{row['workload']}|" in tables for row in rows if row["workload"] != "get, before history"), tables
    xml.etree.ElementTree.parse(folder / "kubernetes.svg")


def test_failures(build: str, folder: pathlib.Path) -> None:
    with contextlib.closing(processes.Client(processes.build_go("load", folder))) as client, \
            processes.make_store("conure", 1, None, build, parent=folder) as store:
        contents = {"objects": OBJECTS} | client.run(store, "fill", objects=OBJECTS)

        def error(workload: str, **changes: int) -> str:
            return client.run(store, "measure", workload=workload, patience=120, **contents | changes).get("error", "")
        for workload in ("paged list", "keys only", "count", "first key", "unpaged list"):
            assert "instead of" in error(workload, objects=OBJECTS + 1), workload
        assert "in a read at revision" in error("paged list", old=1 << 40), "the updates seem to be lost"
        store.kill(0)
        assert error("paged list") == "", "the store is started again"
        pair = {"key": b"/registry/pods/ns-007/pod-00000007", "value": b"other"}
        body = json.dumps({name: base64.b64encode(data).decode() for name, data in pair.items()})
        fetch(f"{store.urls[0]}/v3/kv/put", body.encode())
        for workload in ("paged list", "one namespace", "unpaged list"):
            assert "another value" in error(workload), workload


if __name__ == "__main__":
    if not shutil.which("go") or not pathlib.Path(processes.GO["GOPATH"], "src/go.etcd.io/etcd").exists():
        print("skipped: golang-go or golang-etcd-server-dev is not installed")
        sys.exit(SKIPPED)
    for test in (test_runs_add_up, test_failures):
        with tempfile.TemporaryDirectory(prefix="conure-bench-") as name:
            test(sys.argv[1], pathlib.Path(name))
