#!/usr/bin/env python3
"""Runs the benchmark with tiny sizes and without etcd, and checks that it notices wrong responses.

usage: test.py BUILD
"""
import base64
import contextlib
import json
import math
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

import footprint
import processes
from support.lib.http_client import fetch

SKIPPED = 77  # the exit code for meson
OBJECTS = 1100  # the last page is shorter


def test_setups(build: str, folder: pathlib.Path) -> None:
    def run(options: str) -> list[dict]:
        subprocess.run([processes.HERE / "run.py", f"--build={build}", f"--into={folder}", f"--objects={OBJECTS}",
                        *f"--stores conure ceiling --rounds 1 --seconds 0.05 {options}".split()], check=True)
        return json.loads((folder / "kubernetes.json").read_text())["rows"]
    rows = run("--setups cluster --nodes 1")
    assert len(rows) == 14 and sum("ceiling" in row["stores"] for row in rows) == 13, rows
    row, = run(f"--setups small --only count --rounds 3 --previous {build}")
    assert [len(each["per_second"]) for each in row["stores"].values()] == [3, 3, 3], row
    rows = run("--setups cluster --tls off --history-mb 3")
    assert len(rows) == 16 and all(row["stores"]["conure"]["cpu_us"][0] > 0 for row in rows), rows
    rows = run("--setups large --large-rounds 1 --large-seconds 0.05")
    estimated, rows = ([row for row in rows if ("estimate" in row) == wanted] for wanted in (True, False))
    assert len(rows) == 21 * (2 if len(os.sched_getaffinity(0)) >= 8 else 1), rows
    assert len(estimated) == 36 and sum(row["tls"] for row in estimated) == 18, estimated
    for each in (row["stores"]["conure"] for row in estimated):
        (stages,), (total,) = each["stages"], each["cpu_us"]
        assert min(stages["storaged"], stages["etcdd"]) > 0 and 0.85 < sum(stages.values()) / total < 1.01, each
    for each in (row["stores"]["conure"] for row in rows):
        assert min(each["storaged_us"] + each["etcdd_us"]) > 0 and each["p50_ms"] <= each["p99_ms"], each
        assert each["thread_us"] < each["cpu_us"] and len(each["busiest"]) == 1, each
    row, = run("--setups large --large-part estimate --large-rounds 2 --only ^get$ --connections 8 --tls on "
               f"--previous {build} --cpus {min(os.sched_getaffinity(0))}")
    assert row["workload"] == "get; 8 connections, TLS", row
    assert ["etcdd #2" in stages for each in row["stores"].values() for stages in each["stages"]] == [True] * 4, row
    rows = run("--setups small large --large-part measured --large-rounds 1 --large-seconds 0.05 --connections 1 "
               "--stores conure")
    assert len(rows) >= 10 + 12, rows
    rows = run("--setups relist")
    assert len(rows) == 7 and all(row["stores"]["conure"]["p50_ms"][0] > 0 for row in rows), rows
    mixed, = run("--setups mixed --cluster 100 100 200 --step-seconds 0.5")
    assert all(step["events"] == 3 * step["writes"] > 0 for step in mixed["stores"]["conure"]["steps"]
               if "overload" not in step), mixed
    files = {row["workload"]: row["stores"] for row in run("--setups files")}
    fresh, deleted = files["20,000 bytes, fresh"], files["20,000 bytes, 90% deleted"]
    assert (fresh["short"]["data_mb"], deleted["short"]["data_mb"]) == ([22.04], [2.204]), files
    for store in "short", "conure":  # a physical compaction erases the history
        assert fresh[store]["size_mb"][0] > 22, fresh
        assert 2.2 < deleted[store]["size_mb"][0] <= deleted[store]["file_mb"][0] < 11, "the file has shrunk"
    assert 4800 < files["pods, fresh"]["conure"]["data_mb"][0] * 1e6 / OBJECTS < 5000, files


def test_disk_writes(build: str, folder: pathlib.Path) -> None:
    if os.geteuid() or not pathlib.Path("/dev/loop-control").exists():
        print("skipped: counting disk writes needs root and loop devices")
        return
    footprint.LATE_S = math.inf
    store = processes.make_store("conure", 1, None, build, parent=folder)
    with contextlib.closing(processes.Client(processes.build_go("load", folder))) as client, \
            footprint.disk(folder) as disk:
        store.nodes[0].data = disk / "data"
        with store:
            before = footprint.counters(store)
            samples = list(footprint.quiet(client, [store], OBJECTS, 2, 0.4))
            grown = footprint.counters(store) - before
    assert [workload for workload, *_ in samples] == ["idle"] * 2 + ["ten writes a second"] * 2, samples
    assert all(each["pss_mib"] > each["anonymous_mib"] > 1 for *_, each in samples), samples
    copies = grown["daily_gb"] * 1e9 / footprint.DAY_S / (OBJECTS * 5000)
    assert 2 < copies < 20 and min(grown["flushes"], grown["wakeups"]) >= 10, (copies, grown)  # the log and the tree


def test_updates_beside_lists(build: str, folder: pathlib.Path) -> None:
    with contextlib.closing(processes.Client(processes.build_go("load", folder))) as client, \
            processes.make_store("conure", 1, None, build, parent=folder) as store:
        client.run(store, "scatter", objects=OBJECTS)

        def beside(objects: int) -> processes.Figures:
            return client.run(store, "beside", objects=objects, seconds=0.05, patience=120, started=time.time() - 1000)
        figures = beside(OBJECTS)
        assert 1000 < figures["listed_s"] < 1200 and figures["max_ms"] >= figures["p99_ms"] > 0, figures
        assert "instead of" in beside(OBJECTS + 100)["error"]
        assert "another value" in client.run(store, "relist", objects=OBJECTS, operations=1, patience=120,
                                             pods=True)["error"]


def test_failures(build: str, folder: pathlib.Path) -> None:
    with contextlib.closing(processes.Client(processes.build_go("load", folder))) as client, \
            processes.make_store("conure", 1, None, build, parent=folder) as store:
        contents = {"objects": OBJECTS} | client.run(store, "fill", objects=OBJECTS)

        def error(workload: str, **changes: int) -> str:
            return client.run(store, "measure", workload=workload, patience=120, **contents | changes).get("error", "")
        assert client.run(store, "measure", workload="get", patience=120, operations=99, **contents)["operations"] == 99
        for workload in ("paged list", "keys only", "count", "first key", "unpaged list"):
            assert "instead of" in error(workload, objects=OBJECTS + 1), workload
        assert "in a read at revision" in error("paged list", old=1 << 40), "the updates seem to be lost"
        assert "another value" in error("paged list", pods=True)
        store.kill(0)
        assert error("paged list") == "", "the store is started again"
        pair = {"key": b"/registry/pods/ns-007/pod-00000007", "value": b"other"}
        body = json.dumps({name: base64.b64encode(data).decode() for name, data in pair.items()})
        fetch(f"{store.urls[0]}/v3/kv/put", body.encode())
        for workload in ("paged list", "one namespace", "unpaged list"):
            assert "another value" in error(workload), workload
        for number in range(8):
            store.nodes[0].v3("kv/put", key=b"/large/%d" % number, value=bytes(500_000))
        for workload in ("100 gets in a transaction", "get 500 KB"):
            assert "another value" in error(workload, objects=100), workload


if __name__ == "__main__":
    if not shutil.which("go") or not pathlib.Path(processes.GO["GOPATH"], "src/go.etcd.io/etcd").exists():
        print("skipped: golang-go or golang-etcd-server-dev is not installed")
        sys.exit(SKIPPED)
    for test in (test_setups, test_disk_writes, test_updates_beside_lists, test_failures):
        with tempfile.TemporaryDirectory(prefix="conure-bench-") as name:
            test(sys.argv[1], pathlib.Path(name))
