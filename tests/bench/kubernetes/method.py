"""What the performance page promises: the setups, the least rounds and durations, and the statistics.

A run is {"about": ..., "rows": [...]}. A row has a setup, a workload and, for each store, a list for each figure, with
one value for each round. A store that has failed also has "error". "about" lists the setups that are "unfinished".
"""
import json
import pathlib
import statistics
from typing import Any, Iterator, NamedTuple

Run = Row = dict[str, Any]

SETUPS = {"cluster": {"nodes": 3, "tls": True, "objects": 20_000},
          "small": {"nodes": 1, "tls": False, "objects": 5_000},
          "large": {"nodes": 1, "tls": False, "objects": 5_000},
          "relist": {"nodes": 1, "tls": True, "objects": 30_000},
          "cold": {"nodes": 1, "tls": False, "objects": 200_000},
          "quiet": {"nodes": 3, "tls": True, "objects": 2_000},
          "files": {"nodes": 1, "tls": False, "objects": 50_000},
          "mixed": {"nodes": 1, "tls": False, "objects": 0}}
PUBLISHED = ["quiet", "files", "cluster", "small", "relist", "large", "cold"]
NOT_IN_SMALL = ("count", "first key", "grant, put, revoke", "contended lock")  # far ahead at any size
# The values of the setup files: random bytes, and pods with about that size on average.
VALUES = [*({"bytes": size, "pods": False} for size in (100, 1_000, 2_100, 5_000, 20_000)),
          {"bytes": 4_900, "pods": True}]
DATA_BYTES = 30_000_000  # limits the number of its larger objects
SHORT_HISTORY = "64KiB"  # of its store "short", a second ConureDB
RELISTS = 3  # in each round of the setup relist
LEAST = {"rounds": 5, "seconds": 1, "cold_rounds": 3, "cold_seconds": 15, "warm_seconds": 5, "quiet_seconds": 10,
         "large_rounds": 3, "large_seconds": 1}
# The options that a published run does not have.
UNCHANGED = ("nodes", "tls", "objects", "only", "history_mb", "connections", "large_part", "cpus")


class Link(NamedTuple):
    """How the clients reach the node in the setup large."""
    connections: int
    tls: bool

    def __str__(self) -> str:
        return f"{self.connections} connection{'s' * (self.connections > 1)}{', TLS' * self.tls}"


LINKS = (Link(8, False), Link(1, False), Link(8, True), Link(1, True))
# The workloads of the estimate, and the requests in one of their bursts.
READS = {"one namespace": 600, "one namespace, 2 KB values": 600, "get": 4000, "100 gets in a transaction": 200,
         "get 500 KB": 300}
WRITES = {"compare-and-swap": 1500, "put with prev_kv": 2000, "100 puts in a transaction": 64, "put 500 KB": 48}
ALONE = ", one client"  # ends the name of a workload that more cores or connections cannot help


class Spread(NamedTuple):
    median: float
    low: float
    high: float


def spread(values: list[float]) -> Spread:
    return Spread(statistics.median(values), min(values), max(values))


def order(stores: list[Any], number: int) -> list[Any]:
    """Each round begins with another store. The direction alternates, so that none always follows the same one."""
    return [stores[(number + turn * (-1) ** number) % len(stores)] for turn in range(len(stores))]


def ratios(row: Row, peer: str = "etcd", figure: str = "per_second") -> list[float]:
    """ConureDB's figure divided by the peer's, in each round."""
    ours, theirs = (row["stores"][store][figure] for store in ("conure", peer))
    return [a / b for a, b in zip(ours, theirs)]


def cpu_ratio(row: Row) -> float:
    """The servers' CPU time per request, divided by etcd's. Unlike the throughput, it leaves out the client."""
    return statistics.median(ratios(row, figure="cpu_us"))


def failures(run: Run) -> Iterator[str]:
    about = run["about"]
    for setup in about["options"]["setups"]:
        if setup in about.get("later", {}).get(setup, about).get("unfinished", []):
            yield f"the setup {setup} has not ended"
    for row in run["rows"]:
        for store, figures in row["stores"].items():
            if "error" in figures:
                yield f"{row['setup']}, {row['workload']}: {store} has failed: {figures['error']}"


def departures(options: dict[str, Any], is_partial: bool = False) -> Iterator[str]:
    """Why a run with these options is not the one that the page describes."""
    for name, least in LEAST.items():
        if options[name] < least:
            yield f"--{name.replace('_', '-')} is below {least}"
    for name in UNCHANGED:
        if options.get(name):
            yield f"--{name.replace('_', '-')} changes the setups"
    if not options["pods"]:
        yield "the values are not pods"
    if {*options["setups"], *PUBLISHED * is_partial} != {*PUBLISHED}:
        yield f"--setups is not {' '.join(PUBLISHED)}"
    if not {"conure", "etcd"} <= set(options["stores"]):
        yield "--stores lacks conure or etcd"


def objections(run: Run) -> Iterator[str]:
    """Why the run may not be published."""
    first = run["about"]
    for about in first, *first.get("later", {}).values():
        yield from departures(about["options"], about is not first)
        if any(about["options"][name] != first["options"][name] for name in LEAST):
            yield "the rounds or durations differ from those of the published run"
    yield from failures(run)


def merge(published: Run, partial: Run) -> Run:
    """Replaces the rows of some setups. "later" describes the run of each of these."""
    setups = partial["about"]["options"]["setups"]
    later = published["about"].get("later", {}) | dict.fromkeys(setups, partial["about"])
    return {"about": published["about"] | {"later": later},
            "rows": [row for row in published["rows"] if row["setup"] not in setups] + partial["rows"]}


def save(run: Run, path: pathlib.Path) -> None:
    """JSON with one line for each row."""
    about, *rows = (json.dumps(each, separators=(",", ":")) for each in (run["about"], *run["rows"]))
    path.with_suffix(".new").write_text(f'{{"about":{about},"rows":[\n' + ",\n".join(rows) + "\n]}\n")
    path.with_suffix(".new").replace(path)
