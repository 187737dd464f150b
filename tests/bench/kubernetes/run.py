#!/usr/bin/env python3
"""Compares ConureDB with etcd, and with a server that sends prepared responses, under Kubernetes' requests.

Each run adds its rows to kubernetes.json, or replaces them. --report turns that file into tables and a chart.
The exit code is 1 if a store other than etcd fails. Needs golang-go and golang-etcd-server-dev.
"""
import argparse
import contextlib
import itertools
import json
import math
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Any, Iterator

import debian_etcd
import processes
import report
from lib.cluster import Cluster
from processes import Figures

LIMIT_MS = 100  # for the p99 of writes and of watch delivery in the mixed workload
RESOLUTION = 1.15
WORKLOAD_S_MAX = 60  # then no further round begins
ETCD_QUOTA = 16 << 30
COMPARED = ("per_second", "p99_ms", "cpu_us", "anonymous_mib", "rss_mib")


def summarize(rounds: list[Figures]) -> Figures:
    """Medians, but the peak for memory."""
    if "error" in rounds[-1]:
        return rounds[-1]
    return {name: (max if name.endswith("_mib") else statistics.median)([each[name] for each in rounds])
            for name in (*COMPARED, "object_us") if name in rounds[0]}


def ratios(ours: list[Figures], theirs: list[Figures]) -> Figures:
    if "error" in ours[-1] or "error" in theirs[-1]:
        return {}
    return {name: statistics.median(a[name] / b[name] for a, b in zip(ours, theirs)) for name in COMPARED}


class Benchmark:
    def __init__(self, options: argparse.Namespace, folder: pathlib.Path) -> None:
        self.options, self.folder = options, folder
        self.programs = {"conure": None, "etcd": options.etcd}
        if "ceiling" in options.stores:
            self.programs["ceiling"] = processes.build_go("ceiling", folder)
        self.pki = processes.make_pki(folder)
        self.client = processes.Client(processes.build_go("load", folder))
        self.client.send({"do": "workloads"})
        offer = self.client.receive()
        self.overwrites = (options.history_mb << 20) // offer["value_bytes"]
        self.workloads = [each for each in offer["workloads"]
                          if options.only in each["name"] and (self.overwrites or "history" not in each["tags"])]

    def running(self, name: str, nodes: int, tls: bool, objects: int = 0) -> Any:
        """The flags only let the stores hold the data."""
        history = [f"--history={2 * self.options.history_mb + 2048}MiB"] if self.overwrites else []
        flags = {"conure": history, "etcd": [f"--quota-backend-bytes={ETCD_QUOTA}"], "ceiling": [str(objects)]}
        return processes.make_store(name, nodes, self.programs[name], self.options.build, *flags[name],
                                    parent=self.folder, pki=self.pki if tls else None)

    def measure(self, store: Cluster, contents: Figures, workload: Figures) -> Figures:
        if "error" in contents:
            return {"error": f"filling: {contents['error']}"}
        processes.warm(store)
        figures = self.client.run(store, "measure", workload=workload["name"], seconds=self.options.seconds,
                                  patience=self.options.patience, **contents)
        if figures.get("error") == "timed out":
            figures["longer_than_s"] = self.options.patience
        if "error" not in figures:
            figures["cpu_us"] = figures["cpu_s"] * 1e6 / figures["operations"]
            if "list" in workload["tags"]:
                figures["object_us"] = 1e6 / figures["per_second"] / contents["objects"]
        return figures

    def compare(self, filled: dict[Cluster, Figures], workload: Figures) -> Figures:
        """Each round begins with another store. A store that has failed takes no further turn."""
        order = [store for store in filled if store.name != "ceiling" or "contended" not in workload["tags"]]
        rounds: dict[str, list[Figures]] = {store.name: [] for store in order}
        until = time.monotonic() + WORKLOAD_S_MAX
        for _ in range(self.options.rounds):
            if time.monotonic() > until:
                break
            for store in order:
                if not any("error" in each for each in rounds[store.name]):
                    rounds[store.name].append(self.measure(store, filled[store], workload))
            order = order[1:] + order[:1]
        return {"workload": workload["name"], "stores": {name: summarize(each) for name, each in rounds.items()},
                "ratios": {name: ratios(rounds["conure"], each) for name, each in rounds.items()
                           if name != "conure" and "conure" in rounds}}

    def closed_loop(self, nodes: int, tls: bool) -> Iterator[Figures]:
        for objects in self.options.objects:
            with contextlib.ExitStack() as stack:
                filled, sizes = {}, {"objects": objects, "overwrites": self.overwrites}
                for name in self.options.stores:
                    if name != "ceiling" or (nodes == 1 and not self.overwrites):
                        store = stack.enter_context(self.running(name, nodes, tls, objects))
                        revisions = store.REVISIONS if name == "ceiling" else self.client.run(store, "fill", **sizes)
                        filled[store] = sizes | revisions
                for workload in self.workloads:
                    yield {"objects": objects, "history_mb": self.options.history_mb} | self.compare(filled, workload)

    def step(self, store: Cluster, size: int) -> Figures:
        figures = self.client.run(store, "mixed", nodes=size, seconds=0)
        if "error" not in figures:
            figures = self.client.run(store, "mixed", nodes=size, seconds=self.options.step_seconds)
        if "error" not in figures:
            slowest = max(figures["write_p99_ms"], figures["watch_p99_ms"])
            figures |= {"size": size, "carried": slowest < LIMIT_MS and "overload" not in figures,
                        "client_share": figures["client_cpu_s"] / (figures["client_cpu_s"] + figures["cpu_s"])}
            print(report.step_line(store.name, figures), flush=True)
        return figures

    def search(self, store: Cluster) -> Figures:
        """Doubles or halves the simulated cluster until the result changes, and then bisects."""
        least, size, most = self.options.cluster
        best: Figures = {"size": 0}
        steps, too_large = [], math.inf
        while least <= size and best["size"] < most and too_large > best["size"] * RESOLUTION + 1:
            steps.append(self.step(store, size))
            if "error" in steps[-1]:
                return steps[-1]
            if steps[-1]["carried"]:
                best = steps[-1]
            else:
                too_large = size
            if too_large == math.inf:
                size = min(2 * size, most)
            else:
                size = round(math.sqrt(best["size"] * too_large)) or size // 2
        return best | {"steps": steps}

    def mixed(self, nodes: int, tls: bool) -> Iterator[Figures]:
        """One store after the other, because an overloaded one stays busy after its step."""
        found = {}
        for name in self.options.stores:
            if name != "ceiling":
                with self.running(name, nodes, tls) as store:
                    found[name] = self.search(store)
        yield {"workload": "mixed", "objects": 0, "history_mb": 0, "stores": found}

    def rows(self) -> Iterator[Figures]:
        for nodes, tls in itertools.product(self.options.nodes, self.options.tls):
            for row in (self.mixed if self.options.mixed else self.closed_loop)(nodes, tls == "on"):
                yield {"nodes": nodes, "tls": tls == "on"} | row


def read(path: pathlib.Path) -> list[Figures]:
    return json.loads(path.read_text()) if path.exists() else []


def merge(path: pathlib.Path, row: Figures) -> None:
    rows = {tuple(each[name] for name in report.IDENTITY): each for each in [*read(path), row]}
    path.with_suffix(".new").write_text("[" + ",\n".join(map(json.dumps, rows.values())) + "]\n")
    path.with_suffix(".new").replace(path)


def parse() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).absolute()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--build", type=path, default="build")
    add("--into", type=path, help="for the results and the stores' data (BUILD/bench)")
    add("--etcd", type=path, help="the program (that of Debian unstable, unpacked into BUILD/installed)")
    add("--stores", nargs="+", choices=processes.KINDS, default=list(processes.KINDS))
    add("--nodes", nargs="+", type=int, choices=(1, 3), default=[1])
    add("--tls", nargs="+", choices=("off", "on"), default=["off"], help="mTLS for clients (off)")
    add("--objects", nargs="+", type=int, default=[50000])
    add("--history-mb", type=int, default=0, help="MiB of overwrites between the first revision and the old one")
    add("--only", default="", help="the workloads whose names contain this text")
    add("--rounds", type=int, default=3)
    add("--seconds", type=float, default=0.7, help="for each workload, store and round (0.7)")
    add("--patience", type=float, default=20, help="seconds after which an operation has failed (20)")
    add("--mixed", action="store_true", help="instead, search for the largest cluster that each store carries")
    add("--cluster", nargs=3, type=int, default=[250, 4000, 256000], metavar=("LEAST", "FIRST", "MOST"),
        help="simulated nodes in that search (250 4000 256000)")
    add("--step-seconds", type=float, default=8, help="for each size in that search (8)")
    add("--report", action="store_true", help="measure nothing, and write kubernetes.md and kubernetes.svg")
    options = parser.parse_args()
    if min(options.objects) < 10 or min(options.rounds, options.step_seconds, *options.cluster) <= 0:
        parser.error("--objects must be at least 10, and --rounds, --step-seconds and --cluster positive")
    return options


def main() -> int:
    options = parse()
    into = options.into or options.build / "bench"
    results = into / "kubernetes.json"
    if options.report:
        report.write(read(results) or sys.exit(f"{results} has no results"), into)
        return 0
    into.mkdir(parents=True, exist_ok=True)
    peer = {}
    if "etcd" in options.stores:
        options.etcd = options.etcd or debian_etcd.install(options.build)
        peer = {"etcd": debian_etcd.version(options.etcd)}
        print("etcd", peer["etcd"])
    failed, configuration = False, ""
    with tempfile.TemporaryDirectory(prefix="kubernetes-", dir=into) as folder:
        benchmark = Benchmark(options, pathlib.Path(folder))
        with contextlib.closing(benchmark.client), contextlib.closing(benchmark.rows()) as rows:
            if not benchmark.workloads:
                sys.exit(f"no workload has {options.only!r} in its name")
            for row in rows:
                merge(results, row | peer)
                if configuration != report.heading(row):
                    print(configuration := report.heading(row))
                print(report.lines(row), flush=True)
                failed |= any("error" in each for name, each in row["stores"].items() if name != "etcd")
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
