"""What the performance page promises: the setups, the least rounds and durations, and the statistics.

A run is {"about": ..., "rows": [...]}. A row has a setup, a workload and, for each store, a list for each figure, with
one value for each round. A store that has failed also has "error".
"""
import json
import pathlib
import statistics
from typing import Any, Iterator, NamedTuple

Run = Row = dict[str, Any]

SETUPS = {"cluster": {"nodes": 3, "tls": True, "objects": 50_000},
          "small": {"nodes": 1, "tls": False, "objects": 5_000},
          "large": {"nodes": 1, "tls": False, "objects": 5_000},
          "cold": {"nodes": 1, "tls": False, "objects": 200_000},
          "quiet": {"nodes": 3, "tls": True, "objects": 2_000},
          "files": {"nodes": 1, "tls": False, "objects": 50_000},
          "mixed": {"nodes": 1, "tls": False, "objects": 0}}
PUBLISHED = ["quiet", "files", "cluster", "small", "large", "cold"]
NOT_IN_SMALL = ("count", "first key", "grant, put, revoke", "contended lock")  # far ahead at any size
VALUE_BYTES = (100, 1_000, 2_100, 5_000, 20_000)  # in the setup files
DATA_BYTES = 30_000_000  # limits the number of its larger objects
SHORT_HISTORY = "64KiB"  # of its store "short", a second ConureDB
LEAST = {"rounds": 5, "seconds": 2, "cold_rounds": 3, "cold_seconds": 15, "warm_seconds": 5, "quiet_seconds": 10,
         "large_rounds": 3, "large_seconds": 1}
UNCHANGED = ("nodes", "tls", "objects", "only", "history_mb")  # options that a published run does not have


class Machine(NamedTuple):
    """The conditions of a turn in the setup large."""
    cores: int  # imitated ones; 0 is the real machine
    connections: int

    def __str__(self) -> str:
        cores = f"{self.cores} cores, " if self.cores else ""
        return f"{cores}{self.connections} connection{'s' * (self.connections > 1)}"


REAL = (Machine(0, 8), Machine(0, 1))
IMITATED = (Machine(4, 8), Machine(8, 8), Machine(8, 1))
SLOWDOWN = 16  # imitated cores in a real one; the client needs up to three times the CPU time of the store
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


def catch_up(row: Row) -> list[float]:
    """The cores with which a perfectly scaling etcd is as fast as ConureDB's busiest thread, in each round."""
    return [a / b for a, b in zip(row["stores"]["etcd"]["cpu_us"], row["stores"]["conure"]["thread_us"])]


def predicted(row: Row, cores: int) -> list[float]:
    """The ratios of throughput on so many cores. Either that thread limits ConureDB, or all cores together do."""
    return [min(even / cores, 1 / cost) for even, cost in zip(catch_up(row), ratios(row, figure="cpu_us"))]


def errors(row: Row) -> Iterator[str]:
    for store, figures in row["stores"].items():
        if "error" in figures:
            yield f"{row['setup']}, {row['workload']}: {store} has failed: {figures['error']}"


def departures(options: dict[str, Any], is_partial: bool = False) -> Iterator[str]:
    """Why a run with these options is not the one that the page describes."""
    for name, least in LEAST.items():
        if options[name] < least:
            yield f"--{name.replace('_', '-')} is below {least}"
    for name in UNCHANGED:
        if options[name]:
            yield f"--{name.replace('_', '-')} changes the setups"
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
        if "minutes" not in about:
            yield "the run has not ended"
    for row in run["rows"]:
        yield from errors(row)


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
