"""Publishes a run: the marked parts of the README, the performance page and RESULTS.md, the chart, and the data."""
import pathlib
import re
import statistics
from typing import Callable, Iterator

import chart
import large_tables
import method
import verdict
from method import Row, Run
from report import cell, number
from tables import CPU_TITLE, STORES, cells, cpu, lead, median, ratio, rows_of, table

PAGE, CHART, README = "deploy/docs/performance.md", "deploy/docs/kubernetes.svg", "README.md"
TABLES, DATA = "tests/bench/RESULTS.md", "tests/bench/kubernetes/results.json"
WARM = ("cluster", "small")
COLD = (("cold", "ready_s", "from the start until ready, s"),
        ("cold", "listed_s", "from the start to the end of a complete list, s"),
        *((phase, name, title) for phase in ("cold", "warm") for name, title in (
            ("per_second", "objects listed per second"), ("p99_ms", "p99 of updates, ms"),
            ("max_ms", "slowest update, ms"))))
QUIET = tuple((phase, name, title) for phase in ("idle", "ten writes a second") for name, title in (
    ("cpu_percent", "CPU, % of a core"), ("wakeups", "wake-ups per second"), ("pss_mib", "memory, MiB"),
    ("daily_gb", "written to disk, GB per day"), ("flushes", "disk flushes per second")))
LATENCIES = (("p50_ms", "median, ms"), ("p99_ms", "p99, ms"))
INLINE = ("reads",)  # parts within a line
PHASES = {"cold": COLD, "quiet": QUIET}


def title(row: Row) -> str:
    return f"{row['nodes']} node{'s' * (row['nodes'] > 1)}{', TLS' * row['tls']}, {row['objects']:,} objects"


def warm_table(rows: list[Row]) -> str:
    head = ["workload", "ConureDB, requests/s", "etcd, requests/s", "ratio", CPU_TITLE, "ConureDB, p99 in ms",
            "etcd, p99 in ms"]
    return table(f"{title(rows[0])}:", head, [
        [row["workload"], *cells(row, "per_second"), lead(row), cpu(row), *cells(row, "p99_ms")] for row in rows])


def phase_figures(run: Run, setup: str) -> list[tuple[Row, str, str]]:
    phases = {row["workload"]: row for row in rows_of(run, setup)}
    return [(phases[phase], name, f"{phase}: {text}") for phase, name, text in PHASES[setup]]


def phase_table(run: Run, setup: str) -> str:
    return table(f"{title(rows_of(run, setup)[0])}:", ["figure", "ConureDB", "etcd"], [
        [text, *(cell(row["stores"][store][name]) for store in STORES)]
        for row, name, text in phase_figures(run, setup)])


def relist_table(rows: list[Row]) -> str:
    def line(row: Row) -> list[str]:
        names = ["p50_ms"] if row["workload"] == "list" else ["p50_ms", "p99_ms"]
        return [row["workload"], *(" / ".join(number(median(row, store, name)) for name in names) for store in STORES)]
    return table(f"Latency in ms, as median / p99 ({title(rows[0])}). Each figure is the median of the rounds:",
                 ["request", "ConureDB", "etcd"], [*map(line, rows)])


def files_table(rows: list[Row]) -> str:
    def line(row: Row) -> list[str]:
        theirs, *ours = (median(row, store, "size_mb") for store in ("etcd", "conure", "short"))
        return [row["workload"], number(median(row, "etcd", "data_mb")), number(theirs),
                *(f"{number(size)} ({number(size / theirs)}×)" for size in ours)]
    head = ["values", "live keys and values", "etcd", "ConureDB", f"with `history: {method.SHORT_HISTORY}`"]
    return table("Sizes in MB, and as a multiple of etcd's:", head, [*map(line, rows)])


def losses(run: Run) -> Iterator[list[str]]:
    warm = [(row, name, f"{row['workload']} ({title(row)}): {text}") for row in rows_of(run, *WARM) for name, text in (
        ("per_second", "requests per second"), ("p99_ms", "p99, ms"), ("cpu_us", "CPU time per request, µs"))]
    measured = large_tables.measured_rows(run)
    alone = [(row, name, f"{row['workload']}: {text}") for row in measured if method.ALONE in row["workload"]
             for name, text in LATENCIES]
    large = [(row, "per_second", f"{row['workload']}: requests per second") for row in measured
             if method.ALONE not in row["workload"]]
    relist = [(row, name, f"long lists, {row['workload']}: {text}") for row in rows_of(run, "relist")
              for name, text in LATENCIES]
    phases = phase_figures(run, "cold") + phase_figures(run, "quiet")
    for row, name, text in warm + relist + large + alone + phases:
        pairs = list(zip(*(row["stores"][store][name] for store in STORES)))
        if lost := sum(ours < theirs if name == "per_second" else ours > theirs for ours, theirs in pairs):
            yield [text, f"{lost} of {len(pairs)}", *(number(median(row, store, name)) for store in STORES)]


def typical(run: Run, ratio_of: Callable[[Row], float]) -> list[float]:
    """For each setup of WARM, the median of its workloads."""
    return [statistics.median(map(ratio_of, rows_of(run, setup))) for setup in WARM]


def medians(run: Run) -> str:
    cluster, small = map(number, typical(run, ratio))
    cluster_cpu, small_cpu = map(number, typical(run, method.cpu_ratio))
    rows = rows_of(run, *WARM) + large_tables.measured_rows(run)
    return (f"With three nodes, ConureDB reaches {cluster} times etcd's throughput in the median workload, and its "
            f"servers need {cluster_cpu} of etcd's CPU time per request.\nWith one node, the ratios are {small} and "
            f"{small_cpu}. Among all measured workloads, including those with large requests, the lowest ratio of "
            f"throughput is {number(min(map(ratio, rows)))}, and the highest ratio of CPU time is "
            f"{number(max(map(method.cpu_ratio, rows)))}.")


def summary(run: Run) -> str:
    """The setup large may have its own run, with another etcd."""
    about = run["about"]
    large = about.get("later", {}).get("large", about)
    against = f" against etcd {large['etcd']}" * (large["etcd"] != about["etcd"])
    speed = verdict.speed(statistics.geometric_mean(typical(run, ratio)))
    share = statistics.geometric_mean(typical(run, method.cpu_ratio))
    return (f"In [benchmarks with Kubernetes' requests]({PAGE}) on {about['machine'].split(' (')[0]}, ConureDB is "
            f"{speed} etcd {about['etcd']}, and needs {share:.0%} of its CPU time per request."
            f"{verdict.measured(run)}\n"
            f"{verdict.estimated(run)}, according to an "
            f"[estimate from CPU time]({PAGE}#where-etcd-is-better){against}.")


def versions(about: Row) -> str:
    return f"ConureDB {about['conure']} and etcd {about['etcd']}, on {about['machine']}.\n"


def parts(run: Run) -> dict[str, dict[str, str]]:
    """The text for each marker of each file."""
    about, options, lost = run["about"], run["about"]["options"], list(losses(run))
    later = "".join(f"The setup `{setup}` has its own run: {versions(its)}"
                    for setup, its in about.get("later", {}).items())
    return {README: {"summary": summary(run)}, PAGE: {
        "run": f"The run compares {versions(about)}{later}"
               f"Each figure is the median of {options['rounds']} rounds of at least {options['seconds']:g} s.",
        "chart": f"![Throughput and CPU time relative to etcd]({pathlib.Path(CHART).name})",
        "medians": medians(run),
        "reads": verdict.estimated_reads(run),
    }, TABLES: {
        "rounds": f"The workloads for large machines run for {options['large_rounds']} rounds of "
                  f"{options['large_seconds']:g} s, and the reboot for {options['cold_rounds']} rounds.\n"
                  f"`{DATA}` records every round.",
        "relist": relist_table(rows_of(run, "relist")),
        "estimate": large_tables.ratios(run),
        "files": files_table(rows_of(run, "files")),
        **{setup: warm_table(rows_of(run, setup)) for setup in WARM},
        **{setup: phase_table(run, setup) for setup in PHASES},
        "real": large_tables.throughput(run),
        "stages": large_tables.stages(run),
        "alone": large_tables.single_client(run),
        "losses": table("Apart from file sizes and estimates, etcd won rounds of these figures:",
                        ["figure", "rounds that etcd won", "ConureDB, median", "etcd, median"], lost)
        if lost else "Apart from file sizes and estimates, etcd won no round."}}


def replace(text: str, name: str, part: str) -> str:
    begin, end = f"<!-- begin {name} -->", f"<!-- end {name} -->"
    text, count = re.subn(f"{begin}.*?{end}", lambda _: f"{begin}{part}{end}", text, flags=re.S)
    if count != 1:
        raise ValueError(f"{count} parts are marked as {name!r}")
    return text


def render(run: Run, root: pathlib.Path) -> dict[str, str]:
    """The new text of each file."""
    panels = {title(rows[0]): rows for rows in (rows_of(run, setup) for setup in WARM)}
    texts = {CHART: "\n".join(chart.draw(panels)) + "\n"}
    for file, marked in parts(run).items():
        texts[file] = (root / file).read_text(encoding="utf-8")
        for name, part in marked.items():
            margin = "" if name in INLINE else "\n" if file == README else "\n\n"
            texts[file] = replace(texts[file], name, f"{margin}{part}{margin}")
    return texts


def publish(run: Run, root: pathlib.Path) -> list[str]:
    """Returns the objections. If there is one, it writes nothing."""
    objections = list(method.objections(run))
    if not objections:
        for file, text in render(run, root).items():
            (root / file).write_text(text, encoding="utf-8")
        method.save(run, root / DATA)
    return objections
