"""Names in plain words the workloads in which a run shows etcd ahead, and with which connections."""
import collections
from typing import Callable, Iterable

import estimate
import large_tables
import method
from method import Row, Run
from report import number
from tables import median, ratio, rows_of

PLAIN_WORDS = {"one namespace": "lists of pods", "one namespace, 2 KB values": "lists of 2 KB values",
               "get": "single gets", "get 500 KB": "gets of 500 KB",
               "put with prev_kv": "single puts", "put 500 KB": "puts of 500 KB",
               "get, one client": "one client's gets", "put, one client": "one client's puts",
               "compare-and-swap, one client": "one client's compare-and-swap"}
ESTIMATE = "../../tests/bench/RESULTS.md#the-estimate-for-eight-cores"  # as a link from the manual
CONNECTIONS = {1: "one connection", 8: "eight connections"}
Losses = dict[str, dict[method.Link, float]]  # the ratios below 1, by workload and link


def listed(words: Iterable[str], comma: str = ", ", before_last: str = " and ") -> str:
    *first, last = words
    return comma.join(first) + before_last + last if first else last


def in_bold(claim: str, losses: list[str]) -> str:
    return f" **{claim} {listed(losses, '; ', '; and ')}.**" if losses else ""


def is_loss(value: float) -> bool:
    """As the tables show it, with two decimals."""
    return round(value, 2) < 1


def case(link: method.Link) -> str:
    return f"on {CONNECTIONS[link.connections]} {'with' if link.tls else 'without'} TLS"


def conditions(links: Iterable[method.Link]) -> str:
    """The shortest words for exactly these links."""
    lost = set(links)
    groups = {"in all cases": set(method.LINKS),
              **{f"on {words}": {link for link in method.LINKS if link.connections == count}
                 for count, words in CONNECTIONS.items()},
              "with TLS": {link for link in method.LINKS if link.tls},
              "without TLS": {link for link in method.LINKS if not link.tls},
              **{f"except {case(link)}": set(method.LINKS) - {link} for link in method.LINKS}}
    return next((words for words, group in groups.items() if group == lost),
                " or ".join(case(link) for link in method.LINKS if link in lost))


def by_workload(rows: list[Row], ratio_of: Callable[[Row], float]) -> Losses:
    """For rows of the setup large."""
    links = {str(link): link for link in method.LINKS}
    found: Losses = collections.defaultdict(dict)
    for row in rows:
        workload, link = row["workload"].split("; ")
        if is_loss(value := ratio_of(row)):
            found[workload][links[link]] = value
    return found


def phrases(losses: Losses) -> list[str]:
    """Workloads that lose under the same conditions share a phrase."""
    groups = collections.defaultdict(list)
    for workload, ratios in losses.items():
        groups[conditions(ratios)].append(PLAIN_WORDS.get(workload, workload))
    return [f"{listed(names)} ({words})" for words, names in groups.items()]


def speed(value: float) -> str:
    """A ratio in round words, which etcd's name must follow."""
    factor = "" if abs(value - 1) < 0.05 else "twice " if abs(value - 2) < 0.15 else f"{value:.1f} times "
    return f"about {factor}as fast as"


def estimated(run: Run) -> str:
    """The first clause of a sentence. The performance page has the details."""
    lost = by_workload(large_tables.estimated_rows(run), estimate.ratio)
    kinds = [kind for kind, names in (("reads", method.READS), ("writes", method.WRITES)) if lost.keys() & names]
    if not kinds:
        return f"On {estimate.CORES} cores, ConureDB is probably at least as fast as etcd"
    return f"**On {estimate.CORES} cores, etcd is probably faster at some {listed(kinds)}**"


def measured(run: Run) -> str:
    found = [f"{row['workload']} ({row['nodes']} node{'s' * (row['nodes'] > 1)})"
             for row in rows_of(run, "cluster", "small") if is_loss(ratio(row))]
    found += phrases(by_workload(large_tables.measured_rows(run), ratio))
    found += ["long lists beside writes" if row["workload"] == "list" else f"{row['workload']}s beside long lists"
              for row in rows_of(run, "relist")
              if is_loss(median(row, "etcd", "p50_ms") / median(row, "conure", "p50_ms"))]
    return in_bold("etcd is faster at", found)


def estimated_reads(run: Run) -> str:
    """A sentence of the performance page."""
    worst = [f"{number(min(ratios.values()))} for {PLAIN_WORDS.get(workload, workload)}" for workload, ratios
             in by_workload(large_tables.estimated_rows(run), estimate.ratio).items() if workload in method.READS]
    if not worst:
        return f"The [estimate]({ESTIMATE}) shows none of these reads to be slower in ConureDB."
    return f"In the worst case, the [estimated]({ESTIMATE}) ratio to etcd's throughput is {listed(worst)}."
