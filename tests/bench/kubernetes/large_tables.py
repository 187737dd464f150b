"""The tables of the setup large: the estimate, and the throughput that was measured."""
from typing import Callable, Iterator

import estimate
import method
from method import Row, Run
from report import number
from tables import CPU_TITLE, cells, cpu, lead, rows_of, table


def estimated_rows(run: Run) -> list[Row]:
    return [row for row in rows_of(run, "large") if "estimate" in row]


def measured_rows(run: Run) -> list[Row]:
    return [row for row in rows_of(run, "large") if "estimate" not in row]


def by_link(caption: str, rows: list[Row], titles: list[str], columns: Callable[[Row], list[str]]) -> str:
    """A line for each workload, with the same columns for each link."""
    found = {tuple(row["workload"].split("; ")): row for row in rows}
    workloads, links = (dict.fromkeys(key[part] for key in found) for part in (0, 1))
    head = [text for link in links for text in (f"{link}: {titles[0]}", *titles[1:])]
    return table(caption, ["workload", *head],
                 [[name, *(text for link in links for text in columns(found[name, link]))] for name in workloads])


def ratios(run: Run) -> str:
    return by_link(f"ConureDB's estimated throughput on {estimate.CORES} cores, divided by etcd's. "
                   "Below 1, etcd is ahead:", estimated_rows(run), ["estimate", "if etcd scaled perfectly"],
                   lambda row: [f"**{number(estimate.ratio(row))}**", number(estimate.ratio_to_perfect(row))])


def before_and_after(run: Run) -> str:
    def columns(row: Row) -> list[str]:
        return [" → ".join(number(ratio(row, store)) for store in ("previous", "conure"))
                for ratio in (estimate.ratio, estimate.ratio_to_perfect)]
    return by_link("The same estimate for the previous build → this one:", estimated_rows(run),
                   ["estimate", "if etcd scaled perfectly"], columns)


def against_previous(run: Run) -> str:
    def columns(row: Row) -> list[str]:
        return [" → ".join(number(estimate.bound_us(row["stores"][store])) for store in ("previous", "conure")),
                number(estimate.ratio(row, peer="previous"))]
    return by_link(f"The estimated time per request on {estimate.CORES} cores, for the previous build → this one:",
                   estimated_rows(run), ["µs", "gain"], columns)


def stages(run: Run) -> str:
    def times(figures: Row) -> list[str]:
        stage, us = estimate.stages(figures)[0]
        return [number(estimate.total_us(figures)), f"{number(us)} {stage}"]

    def line(row: Row) -> list[str]:
        _, low, high = method.spread(estimate.ratios_of_rounds(row))
        return [row["workload"], *times(row["stores"]["conure"]), *times(row["stores"]["etcd"]),
                f"**{number(estimate.ratio(row))}**", f"{number(low)}–{number(high)}"]
    head = ["workload", "ConureDB, total", "busiest stage", "etcd, total", "busiest stage", "estimate", "single rounds"]
    return table("CPU time per request in µs, and the estimated ratio:", head, [*map(line, estimated_rows(run))])


def throughput(run: Run) -> str:
    return by_link("Measured throughput:", [row for row in measured_rows(run) if method.ALONE not in row["workload"]],
                   ["ConureDB, requests/s", "ratio", CPU_TITLE],
                   lambda row: [cells(row, "per_second")[0], lead(row), cpu(row)])


def single_client(run: Run) -> str:
    head = ["request", "ConureDB, median", "etcd, median", "ConureDB, p99", "etcd, p99"]
    return table("Measured latency in ms:", head, [
        [row["workload"].split(method.ALONE)[0] + ", TLS" * row["tls"], *cells(row, "p50_ms"), *cells(row, "p99_ms")]
        for row in measured_rows(run) if method.ALONE in row["workload"]])


def for_terminal(run: Run) -> Iterator[str]:
    """The tables for which the run has the rows and the stores."""
    estimated, measured = estimated_rows(run), measured_rows(run)
    for draw, rows, peers in ((throughput, [row for row in measured if method.ALONE not in row["workload"]], {"etcd"}),
                              (single_client, [row for row in measured if method.ALONE in row["workload"]], {"etcd"}),
                              (ratios, estimated, {"etcd"}),
                              (before_and_after, estimated, {"etcd", "previous"}),
                              (against_previous, estimated, {"previous"})):
        if rows and all({"conure", *peers} <= row["stores"].keys() for row in rows):
            yield draw(run)
