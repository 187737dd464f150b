#!/usr/bin/env python3
"""Compares ConureDB with etcd under Kubernetes' requests. See ../README.md.

Each run replaces INTO/kubernetes.json, which has every round. With --publish, it also writes the performance page.
The exit code is 1 if a round has failed.
Needs golang-go and golang-etcd-server-dev, and root for the setups "cold" and "quiet".
"""
import argparse
import contextlib
import json
import math
import os
import pathlib
import re
import sys
import tempfile
import time
import traceback
from typing import Any, Callable, Iterable, Iterator, Optional

import bursts
import cold
import estimate
import footprint
import large_tables
import method
import page
import processes
import report
from support.lib.cluster import Cluster
from support.lib.node import output_of
from method import Link, Row, Run
from processes import Figures
from etcd_compat.programs import debian_etcd

ROOT = processes.HERE.parents[2]
LIMIT_MS = 100  # for the p99 of writes and of watch delivery in the mixed workload
RESOLUTION = 1.15
ETCD_FLAGS = [f"--quota-backend-bytes={16 << 30}", "--log-level=error"]  # or it would log each slow request
# In a small store, etcd's heap is so small that it collects garbage very often. With a larger one, this slows it down.
SMALL_HEAP = {"GOGC": "400"}
# The objects arrive in transactions of 50. As with kubeadm, etcd then takes a snapshot after 10,000 of them.
FILLING = {"etcd": ["--snapshot-count=200"]}
# For the estimate, ConureDB runs as on a large machine. Older builds know only the flag, which is their default there.
ESTIMATE_FLAGS = {"etcd": ["--enable-pprof"], "conure": ["--etcd-processes=4"], "previous": ["--etcd-processes=4"]}
ESTIMATE_VARIABLES = {"CONURE_TEST_CORES": str(estimate.CORES)}
START = time.monotonic()


def say(text: str) -> None:
    print("[{:2}:{:02}]".format(*divmod(round(time.monotonic() - START), 60)), text, flush=True)


class Rounds:
    """Collects the figures of all rounds. It knows stores by name, so each round can have new ones."""

    def __init__(self, samples: Iterable[footprint.Sample] = ()) -> None:
        self.workloads: dict[str, dict[str, Figures]] = {}
        self.failed: set[str] = set()
        for sample in samples:
            self.add(*sample)

    def add(self, workload: str, store: str, figures: Figures) -> None:
        columns = self.workloads.setdefault(workload, {}).setdefault(store, {})
        if "error" in figures:
            columns["error"] = figures["error"]
            self.failed.add(store)
            say(f"{workload}: {store} has failed: {figures['error']}")
        for name in filter(figures.__contains__, report.COLUMNS | report.COSTS):
            columns.setdefault(name, []).append(float(f"{figures[name]:.4g}"))
        for name in filter(figures.__contains__, ("busiest", "stages")):
            columns.setdefault(name, []).append(figures[name])

    def take_turns(self, stores: list[Cluster], measure: Callable[[Cluster], dict[str, Figures]]) -> None:
        """`measure` returns the figures of one or more workloads. A store that has failed gets no further turn."""
        for store in (each for each in stores if each.name not in self.failed):
            for workload, figures in measure(store).items():
                self.add(workload, store.name, figures)

    def rows(self) -> list[Row]:
        return [{"workload": workload, "stores": stores} for workload, stores in self.workloads.items()]


class Benchmark:
    def __init__(self, options: argparse.Namespace, folder: pathlib.Path, throttled: list[str]) -> None:
        self.options, self.folder, self.throttled = options, folder, throttled
        self.databases = [name for name in options.stores if name != "ceiling"]
        self.operations: dict[tuple[str, Optional[Link]], int] = {}  # of the first turn in this round
        self.programs = {"etcd": options.etcd}
        if "ceiling" in options.stores:
            self.programs["ceiling"] = processes.build_go("ceiling", folder)
        self.pki = processes.make_pki(folder)
        self.client = processes.Client(processes.build_go("load", folder), options.pods)
        self.client.send({"do": "workloads"})
        offer = self.client.receive()
        self.overwrites = (options.history_mb << 20) // offer["value_bytes"]
        self.workloads = [each for each in offer["workloads"] if re.search(options.only, each["name"])
                          and (self.overwrites or "history" not in each["tags"])]

    @contextlib.contextmanager
    def running(self, name: str, setup: Figures, *more: str) -> Iterator[Cluster]:
        """Except for the estimate, ConureDB's flags only let it hold the data."""
        history = [f"--history={2 * self.options.history_mb + 2048}MiB"] if self.overwrites else []
        flags = {"etcd": ETCD_FLAGS, "ceiling": [str(setup["objects"])]}.get(name, history)
        variables = SMALL_HEAP if name == "etcd" and setup["setup"] in ("small", "large") else {}
        if "estimate" in setup:
            flags, variables = flags + ESTIMATE_FLAGS[name], variables | ESTIMATE_VARIABLES
        build = self.options.previous if name == "previous" else self.options.build
        store = processes.make_store(name, setup["nodes"], self.programs.get(name), build, *flags, *more,
                                     parent=self.folder, pki=self.pki if setup["tls"] else None, environment=variables,
                                     prefix=["taskset", "-c", self.options.cpus] if self.options.cpus else [])
        with contextlib.ExitStack() as stack:
            if setup["setup"] == "quiet":
                for node in store.nodes:
                    node.data = stack.enter_context(footprint.disk(self.folder)) / node.name
            yield stack.enter_context(store)
            self.client.close()  # or it would try to reconnect during later setups
            for node in store.nodes:
                node.kill()  # after SIGTERM, etcd's leader would look for a successor

    def measure(self, store: Cluster, contents: Figures, workload: str, link: Optional[Link] = None) -> Figures:
        if "error" in contents:
            return {"error": f"filling: {contents['error']}"}
        processes.warm(store)
        duration = self.options.large_seconds if link else self.options.seconds
        warm_up = 0, 0  # one request of each client
        for seconds, operations in warm_up, (duration, self.operations.get((workload, link), 0)):
            figures = self.client.run(store, "measure", workload=workload, seconds=seconds, operations=operations,
                                      connections=link.connections if link else 1, patience=self.options.patience,
                                      **contents)
            if "error" in figures:
                return figures
        if self.options.stores == ["conure"]:  # in equal time, the faster build would fill its store further
            self.operations[workload, link] = figures["operations"]
        return figures | {"cpu_us": figures["cpu_s"] * 1e6 / figures["operations"]}

    @contextlib.contextmanager
    def filled(self, names: list[str], setup: Figures, fill: str = "fill",
               **more: Any) -> Iterator[dict[Cluster, Figures]]:
        """New stores, and what each contains."""
        self.operations.clear()
        with contextlib.ExitStack() as stack:
            contents, sizes = {}, {"objects": setup["objects"], "overwrites": self.overwrites, **more}
            for name in names:
                store = stack.enter_context(self.running(name, setup))
                revisions = store.REVISIONS if name == "ceiling" else self.client.run(store, fill, **sizes)
                contents[store] = sizes | revisions
            for store in (each for each in contents if "error" not in contents[each]):
                processes.wait_until_written(store)
            yield contents

    def closed_loop(self, setup: Figures) -> Iterator[Row]:
        """Each round has new processes and files, because their speed differs from one start to the next."""
        names = [name for name in self.options.stores + ["previous"] * bool(self.options.previous)
                 if name != "ceiling" or (setup["nodes"] == 1 and not self.overwrites)]
        left_out = method.NOT_IN_SMALL if setup["setup"] == "small" and not self.options.only else ()
        workloads = [(each["name"], each["tags"], Rounds()) for each in self.workloads
                     if each["name"] not in left_out and each["tags"] != "large"]
        for number in range(self.options.rounds):
            with self.filled(method.order(names, number), setup) as contents:
                say(f"round {number + 1}")
                for name, tags, rounds in workloads:
                    rounds.take_turns([each for each in contents if each.name != "ceiling" or "contended" not in tags],
                                      lambda store: {name: self.measure(store, contents[store], name)})
        for *_, rounds in workloads:
            yield from rounds.rows()

    def measured_turns(self, contents: dict[Cluster, Figures], workload: str, link: Link) -> dict[str, Figures]:
        found = {}
        for store in contents:
            found[store.name] = figures = self.measure(store, contents[store], workload, link)
            if "error" not in figures:
                processes.wait_until_written(store)
        return found

    def estimate_turns(self, contents: dict[Cluster, Figures], workload: str, link: Link) -> dict[str, Figures]:
        unfilled = {store.name: {"error": f"filling: {each['error']}"} for store, each in contents.items()
                    if "error" in each}
        return unfilled or bursts.count(self.client, contents, workload, link.connections, self.options.large_seconds,
                                        self.options.patience)

    def large_part(self, setup: Figures, links: list[Link], turns: Callable[..., dict[str, Figures]]) -> Iterator[Row]:
        """The links all have TLS, or none has. A store that has failed gets no further turn in that case."""
        names = self.databases + ["previous"] * bool(self.options.previous)
        cases = {(each["name"], link): Rounds() for each in self.workloads if "large" in each["tags"] for link in links
                 if not each["name"].endswith(method.ALONE) or (link.connections == 1 and "estimate" not in setup)}
        for number in range(self.options.large_rounds if cases else 0):
            with self.filled(method.order(names, number), setup, "fill large") as contents:
                say(f"{'estimate' if 'estimate' in setup else 'measured'}{', TLS' * setup['tls']}: round {number + 1}")
                for (workload, link), rounds in cases.items():
                    if working := {store: each for store, each in contents.items() if store.name not in rounds.failed}:
                        for name, figures in turns(working, workload, link).items():
                            rounds.add(f"{workload}; {link}", name, figures)
        for rounds in cases.values():
            yield from (setup | row for row in rounds.rows())

    def large(self, setup: Figures) -> Iterator[Row]:
        """A machine that is too small to check the estimate measures with TLS only on request, which saves time."""
        options = self.options
        can_check = len(os.sched_getaffinity(0)) >= estimate.CORES
        for tls in [setup["tls"]] if options.tls else [False, True]:
            links = [link for link in method.LINKS
                     if link.tls == tls and options.connections in (None, link.connections)]
            if options.large_part != "measured":
                yield from self.large_part(setup | {"tls": tls, "estimate": True}, links, self.estimate_turns)
            if options.large_part != "estimate" and (not tls or options.tls or can_check):
                yield from self.large_part(setup | {"tls": tls}, links, self.measured_turns)

    def beside_lists(self, store: Cluster, contents: Figures) -> dict[str, Figures]:
        """The lists, and each kind of small request. The CPU time of a list includes the requests beside it."""
        if "error" in contents:
            return {"list": {"error": f"filling: {contents['error']}"}}
        processes.warm(store)
        for lists in 1, method.RELISTS:  # the first opens the connections, and lets the heaps grow
            figures = self.client.run(store, "relist", operations=lists, patience=self.options.patience, **contents)
            if "error" in figures:
                return {"list": figures}
        processes.wait_until_written(store)
        return {"list": figures | {"cpu_us": figures["cpu_s"] * 1e6 / lists}, **figures["small"]}

    def relist(self, setup: Figures) -> Iterator[Row]:
        names, rounds = self.databases + ["previous"] * bool(self.options.previous), Rounds()
        for number in range(self.options.rounds):
            with self.filled(method.order(names, number), setup, "scatter", pods=True) as contents:
                say(f"round {number + 1}")
                rounds.take_turns([*contents], lambda store: self.beside_lists(store, contents[store]))
        yield from rounds.rows()

    def after_reboot(self, store: Cluster, objects: int) -> dict[str, Figures]:
        """One cold start, and then the same load with a warm page cache."""
        load = {"objects": objects, "patience": self.options.patience}
        start = cold.start(store, self.throttled)
        first = self.client.run(store, "beside", seconds=self.options.cold_seconds, started=start["started"], **load)
        phases = {"cold": first}
        if "error" not in first:
            first |= start | {"read_mb": cold.read_mb(store)}
            if first["read_mb"] < objects / 1000:  # a fifth of the values
                first["error"] = f"the page cache was not cold: it read only {first['read_mb']:.0f} MB"
            say(f"{store.name}: ready after {first['ready_s']:.1f} s, listed after {first['listed_s']:.1f} s, "
                f"p99 {first['p99_ms']:.0f} ms")
            processes.warm(store)
            phases["warm"] = self.client.run(store, "beside", seconds=self.options.warm_seconds, **load)
        store.nodes[0].stop()
        return phases

    def reboots(self, setup: Figures) -> Iterator[Row]:
        """Only the store that has its turn runs."""
        with contextlib.ExitStack() as stack:
            stores = []
            for name in self.databases:
                stores.append(store := stack.enter_context(self.running(name, setup, *FILLING.get(name, []))))
                sizes = {"objects": setup["objects"], "nodes": cold.NODES,
                         "to": cold.renewals(setup["objects"] * cold.OBJECT_BYTES)}
                for do in "scatter", "renew", "compact":  # each start replays the renewals from the memtable's log
                    if error := self.client.run(store, do, **sizes).get("error"):
                        raise RuntimeError(f"filling {name}: {error}")
                self.client.close()
                node, = store.nodes
                node.stop()
                node.flags = [flag for flag in node.flags if flag not in FILLING.get(name, [])]
                node.start().stop()  # etcd deletes its old log when it starts
                say(f"{name} is filled")
            rounds = Rounds()
            for number in range(self.options.cold_rounds):
                rounds.take_turns(method.order(stores, number),
                                  lambda store: self.after_reboot(store, setup["objects"]))
            yield from rounds.rows()

    def quiet(self, setup: Figures) -> Iterator[Row]:
        with contextlib.ExitStack() as stack:
            stores = [stack.enter_context(self.running(name, setup)) for name in self.databases]
            yield from Rounds(footprint.quiet(self.client, stores, setup["objects"], self.options.rounds,
                                              self.options.quiet_seconds)).rows()

    def files(self, setup: Figures) -> Iterator[Row]:
        """etcd is last, so that ConureDB's files shrink meanwhile."""
        flags = {"short": [f"--history={method.SHORT_HISTORY}"]} if "conure" in self.databases else {}
        with contextlib.ExitStack() as stack:
            contents = {}
            for name in *flags, *sorted(self.databases):
                for values in method.VALUES:
                    store = stack.enter_context(self.running(name, setup, *flags.get(name, [])))
                    contents[store] = values | {"objects": min(setup["objects"], method.DATA_BYTES // values["bytes"])}
            yield from Rounds(footprint.files(self.client, contents)).rows()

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

    def mixed(self, setup: Figures) -> Iterator[Row]:
        """One store after the other, because an overloaded one stays busy after its step."""
        found = {}
        for name in self.databases:
            with self.running(name, setup) as store:
                found[name] = self.search(store)
        yield {"workload": "mixed", "stores": found}

    def rows(self, name: str) -> Iterator[Row]:
        options = self.options
        changes = {"nodes": options.nodes, "objects": options.objects, "tls": options.tls and options.tls == "on"}
        setup = {"setup": name} | method.SETUPS[name] | {key: to for key, to in changes.items() if to is not None}
        say(f"{name}: {page.title(setup)}")
        special = {"cold": self.reboots, "quiet": self.quiet, "files": self.files, "mixed": self.mixed,
                   "large": self.large, "relist": self.relist}
        with contextlib.closing(special.get(name, self.closed_loop)(setup)) as rows:
            yield from (setup | row for row in rows)


def parse() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).absolute()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--build", type=path, default="build")
    add("--into", type=path, help="for the results and the stores' data (BUILD/bench)")
    add("--etcd", type=path, help="the program (that of Debian unstable, unpacked into BUILD/installed)")
    add("--previous", type=path, metavar="BUILD", help="another build, which also takes turns in the warm setups")
    add("--publish", action="store_true", help="write the performance page, its chart and the README's figures")
    add("--partial", type=path, nargs="?", const=ROOT / page.DATA, metavar="FILE",
        help="keep the rows of all other setups from this earlier run (the published one)")
    add("--results", type=path, metavar="FILE", help="measure nothing, and use this earlier run")
    add("--stores", nargs="+", choices=("conure", "etcd", "ceiling"), default=["conure", "etcd"])
    add("--setups", nargs="+", choices=method.SETUPS, default=method.PUBLISHED)
    add("--nodes", type=int, choices=(1, 3), help="instead of the setup's")
    add("--tls", choices=("off", "on"), help="mTLS for clients, instead of the setup's")
    add("--objects", type=int, help="instead of the setup's")
    add("--pods", action=argparse.BooleanOptionalAction,
        help="realistic values, or repeated letters and random bytes (pods, unless a store is the ceiling)")
    add("--history-mb", type=int, default=0, help="MiB of overwrites between the first revision and the old one")
    add("--only", default="", metavar="REGEX", help="the workloads whose names contain a match")
    add("--cpus", metavar="LIST", help="the cores of the stores, such as 0-7 (all); the client may use all")
    add("--large-part", choices=("estimate", "measured"), help="only this part of the setup large")
    add("--connections", type=int, choices=(1, 8), help="in the setup large, instead of both")
    add("--rounds", type=int, help="(%(default)s)")
    add("--seconds", type=float, help="for each workload, store and round (%(default)s)")
    add("--large-rounds", type=int, help="instead of --rounds in the setup large (%(default)s)")
    add("--large-seconds", type=float, help="instead of --seconds there; the estimate has "
        f"{bursts.READS_PER_SECOND} bursts of reads or {bursts.WRITES_PER_SECOND} of writes for each (%(default)s)")
    add("--cold-rounds", type=int, help="instead of --rounds in the setup cold (%(default)s)")
    add("--cold-seconds", type=float, help="the least time under load after a cold start (%(default)s)")
    add("--warm-seconds", type=float, help="for the same load with a warm page cache (%(default)s)")
    add("--quiet-seconds", type=float, help="for each round of slow writes; idle, half (%(default)s)")
    add("--patience", type=float, default=300, help="further seconds after which a round has failed (300)")
    add("--cluster", nargs=3, type=int, default=[250, 4000, 256000], metavar=("LEAST", "FIRST", "MOST"),
        help="simulated nodes in the search of the setup mixed (250 4000 256000)")
    add("--step-seconds", type=float, default=8, help="for each size in that search (8)")
    parser.set_defaults(**method.LEAST)
    options = parser.parse_args()
    if min(options.rounds, options.step_seconds, options.cold_seconds, options.warm_seconds, options.quiet_seconds,
           options.cold_rounds, options.large_rounds, options.large_seconds, *options.cluster) <= 0:
        parser.error("rounds, durations and --cluster must be positive")
    try:
        re.compile(options.only)
    except re.error as error:
        parser.error(f"--only needs a regular expression: {error}")
    if options.objects is not None and options.objects < 10:
        parser.error("--objects must be at least 10")
    if {"cold", "files", "large"} & set(options.setups) and options.nodes == 3:
        parser.error("the setups cold, files and large have one node: choose other --setups")
    if options.pods is None:
        options.pods = "ceiling" not in options.stores
    if options.pods and "ceiling" in options.stores:
        parser.error("--pods does not work with the store ceiling, whose values all have one size")
    if options.publish and (departures := list(method.departures(vars(options), bool(options.partial)))):
        parser.error(f"--publish needs the method of the page, but {', and '.join(departures)}")
    return options


def describe(options: argparse.Namespace) -> dict[str, Any]:
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2 ** 30
    builds = {"conure": options.build, "previous": options.previous}
    versions = {name: output_of(build / "conure-launch", "--version").split()[-1]
                for name, build in builds.items() if build}
    if "etcd" in options.stores:
        versions["etcd"] = debian_etcd.version(options.etcd)
    return versions | {
        "machine": f"{os.cpu_count()} cores ({model[1] if model else os.uname().machine}) with {memory:.0f} GiB",
        "load_before": round(os.getloadavg()[0], 2),
        "options": {name: vars(options)[name]
                    for name in (*method.LEAST, *method.UNCHANGED, "pods", "setups", "stores")}}


def measure(options: argparse.Namespace, earlier: Optional[Run]) -> Run:
    """Saves each row at once, together with those of the earlier run. After a setup has failed, the next follows."""
    into = options.into or options.build / "bench"
    into.mkdir(parents=True, exist_ok=True)
    if "etcd" in options.stores:
        options.etcd = options.etcd or debian_etcd.install(options.build)
    run: Run = {"about": describe(options), "rows": []}
    say(json.dumps(run["about"]))
    unfinished = run["about"]["unfinished"] = [*options.setups]

    def save() -> None:
        run["about"]["minutes"] = round((time.monotonic() - START) / 60, 1)
        method.save(method.merge(earlier, run) if earlier else run, into / "kubernetes.json")
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kubernetes-", dir=into)))
        throttled = stack.enter_context(cold.throttle(folder)) if "cold" in options.setups else []
        benchmark = Benchmark(options, folder, throttled)
        stack.callback(benchmark.client.close)
        if not benchmark.workloads:
            sys.exit(f"no workload has {options.only!r} in its name")
        for setup in options.setups:
            try:
                with contextlib.closing(benchmark.rows(setup)) as rows:
                    for row in rows:
                        run["rows"].append(row)
                        save()
                        say(report.lines(row))
                unfinished.remove(setup)
            except Exception:
                traceback.print_exc()
                benchmark.client.close()
            save()
    return run


def main() -> int:
    options = parse()
    earlier = json.loads(options.partial.read_text()) if options.partial else None
    run = json.loads(options.results.read_text()) if options.results else measure(options, earlier)
    for peer in ("etcd", "ceiling", "previous"):
        if lines := list(report.comparison(run, peer)):
            print(f"\nThroughput, CPU time per request, p99 and peak anonymous memory, divided by those of {peer} "
                  + run["about"].get(peer, ""), *lines, sep="\n")
    problems = [*method.failures(run)]
    if not problems:
        for text in large_tables.for_terminal(run):
            print("", text.replace("<br>", " "), sep="\n")
    if options.publish:
        problems = page.publish(method.merge(earlier, run) if earlier else run, ROOT)
        written = " ".join((page.PAGE, page.CHART, page.README, page.TABLES, page.DATA))
        print("\nThe page is unchanged:" if problems else f"\nWrote {written}")
    for problem in problems:
        print(problem)
    return int(bool(problems))


if __name__ == "__main__":
    sys.exit(main())
