"""Publishes a run: the marked parts of the README, the performance page and RESULTS.md, the chart, and the data."""
import pathlib
import re
import statistics
from typing import Iterator

import chart
import method
from method import Row, Run
from report import cell, number

PAGE, CHART, README = "deploy/docs/performance.md", "deploy/docs/kubernetes.svg", "README.md"
TABLES, DATA = "tests/bench/RESULTS.md", "tests/bench/kubernetes/results.json"
STORES = ("conure", "etcd")
WARM = ("cluster", "small")
COLD = (("cold", "ready_s", "from the start until ready, s"),
        ("cold", "listed_s", "from the start to the end of a complete list, s"),
        *((phase, name, title) for phase in ("cold", "warm") for name, title in (
            ("per_second", "objects listed per second"), ("p99_ms", "p99 of updates, ms"),
            ("max_ms", "slowest update, ms"))))
QUIET = tuple((phase, name, title) for phase in ("idle", "ten writes a second") for name, title in (
    ("cpu_percent", "CPU, % of a core"), ("wakeups", "wake-ups per second"), ("pss_mib", "memory, MiB"),
    ("daily_gb", "written to disk, GB per day"), ("flushes", "disk flushes per second")))
PHASES = {"cold": COLD, "quiet": QUIET}


def rows_of(run: Run, *setups: str) -> list[Row]:
    return [row for setup in setups for row in run["rows"] if row["setup"] == setup]


def title(row: Row) -> str:
    return f"{row['nodes']} node{'s' * (row['nodes'] > 1)}{', TLS' * row['tls']}, {row['objects']:,} objects"


def median(row: Row, store: str, name: str) -> float:
    return statistics.median(row["stores"][store][name])


def ratio(row: Row) -> float:
    return statistics.median(method.ratios(row))


def cells(row: Row, name: str) -> list[str]:
    """A line break before the range keeps the columns narrow."""
    return [cell(row["stores"][store][name]).replace(" ", "<br>") for store in STORES]


def lead(row: Row) -> str:
    return "**" + cell(method.ratios(row)).replace(" ", "**<br>")


def table(caption: str, head: list[str], lines: list[list[str]]) -> str:
    first, *rest = (f"| {' | '.join(each)} |" for each in (head, *lines))
    return "\n".join([caption, "", first, "|---|" + "--:|" * (len(head) - 1), *rest])


def warm_table(rows: list[Row]) -> str:
    head = ["workload", "ConureDB, requests/s", "etcd, requests/s", "ratio", "ConureDB, p99 in ms", "etcd, p99 in ms"]
    return table(f"{title(rows[0])}:", head, [
        [row["workload"], *cells(row, "per_second"), lead(row), *cells(row, "p99_ms")] for row in rows])


def phase_figures(run: Run, setup: str) -> list[tuple[Row, str, str]]:
    phases = {row["workload"]: row for row in rows_of(run, setup)}
    return [(phases[phase], name, f"{phase}: {text}") for phase, name, text in PHASES[setup]]


def phase_table(run: Run, setup: str) -> str:
    return table(f"{title(rows_of(run, setup)[0])}:", ["figure", "ConureDB", "etcd"], [
        [text, *(cell(row["stores"][store][name]) for store in STORES)]
        for row, name, text in phase_figures(run, setup)])


def files_table(rows: list[Row]) -> str:
    def line(row: Row) -> list[str]:
        theirs, *ours = (median(row, store, "size_mb") for store in ("etcd", "conure", "short"))
        return [row["workload"], number(median(row, "etcd", "data_mb")), number(theirs),
                *(f"{number(size)} ({number(size / theirs)}×)" for size in ours)]
    head = ["values", "live keys and values", "etcd", "ConureDB", f"with `history: {method.SHORT_HISTORY}`"]
    return table("Sizes in MB, and as a multiple of etcd's:", head, [*map(line, rows)])


def large_rows(run: Run, machine: method.Machine) -> dict[str, Row]:
    return {row["workload"].split(";")[0]: row for row in rows_of(run, "large")
            if row["workload"].endswith(f"; {machine}")}


def large_tables(run: Run) -> dict[str, str]:
    rows = {machine: large_rows(run, machine) for machine in method.REAL + method.IMITATED}
    eight, one = (rows[machine] for machine in method.REAL)

    def thread(row: Row) -> str:
        return f"{number(median(row, 'conure', 'thread_us'))} {statistics.mode(row['stores']['conure']['busiest'])}"

    def limit(row: Row) -> list[str]:
        return [thread(row), number(median(row, "etcd", "cpu_us")), cell(method.catch_up(row)).replace(" ", "<br>")]

    def check(name: str, machine: method.Machine) -> list[str]:
        expected = method.predicted(rows[machine._replace(cores=0)][name], machine.cores)
        return [lead(rows[machine][name]), number(statistics.median(expected))]
    limits = ["busiest thread, µs", "etcd, µs", "cores to catch up"]
    used = [100 * median(row, "etcd", "used_cores") / machine.cores
            for machine in method.IMITATED for row in rows[machine].values()]
    return {
        "real": table("Throughput on the real machine:", ["workload", *(
            text for machine in method.REAL for text in (f"{machine}: ConureDB, requests/s", "ratio"))],
            [[name, *(text for row in (eight[name], one[name]) for text in (cells(row, "per_second")[0], lead(row)))]
             for name in eight]),
        "threads": table("CPU time per request, measured without quotas:", ["workload", *(
            text for machine in method.REAL for text in (f"{machine}: {limits[0]}", *limits[1:]))],
            [[name, *limit(eight[name]), *limit(one[name])] for name in eight]),
        "imitated": table("ConureDB's throughput divided by etcd's. Below 1, etcd is faster:", ["workload", *(
            text for machine in method.IMITATED for text in (f"{machine}: imitated", "predicted"))],
            [[name, *(text for machine in method.IMITATED for text in check(name, machine))] for name in eight])
        + (f"\n\netcd used {cell(used)} percent of its quota." if used else ""),
        "alone": table("Latency in ms and CPU time per request, measured without quotas:", [
            "request", "ConureDB, median", "etcd, median", "ConureDB, p99", "etcd, p99", *limits],
            [[name.removesuffix(method.ALONE), *cells(row, "p50_ms"), *cells(row, "p99_ms"), *limit(row)]
             for name, row in one.items() if name not in eight])}


def losses(run: Run) -> Iterator[list[str]]:
    warm = [(row, name, f"{row['workload']} ({title(row)}): {text}") for row in rows_of(run, *WARM) for name, text in (
        ("per_second", "requests per second"), ("p99_ms", "p99, ms"), ("cpu_us", "CPU time per request, µs"))]
    alone = [(row, name, f"{workload}: {text}") for workload, row in large_rows(run, method.Machine(0, 1)).items()
             if workload.endswith(method.ALONE) for name, text in (("p50_ms", "median, ms"), ("p99_ms", "p99, ms"))]
    large = [(row, "per_second", f"{row['workload']}: requests per second") for machine in method.REAL
             for workload, row in large_rows(run, machine).items() if not workload.endswith(method.ALONE)]
    for row, name, text in warm + large + alone + phase_figures(run, "cold") + phase_figures(run, "quiet"):
        pairs = list(zip(*(row["stores"][store][name] for store in STORES)))
        if lost := sum(ours < theirs if name == "per_second" else ours > theirs for ours, theirs in pairs):
            yield [text, f"{lost} of {len(pairs)}", *(number(median(row, store, name)) for store in STORES)]


def verdict(run: Run, machine: method.Machine) -> str:
    found = {name: ratio(row) for name, row in large_rows(run, machine).items()}
    lost = [name for name in found if found[name] < 1]
    won = [name for name in found if name not in lost]
    winner, names, other = ("etcd", lost, "ConureDB") if len(lost) <= len(won) else ("ConureDB", won, "etcd")
    return f"- Imitated {machine}: {number(min(found.values()))} to {number(max(found.values()))} times. " + (
        f"{winner} is faster at {', '.join(names)}; {other} at the other {len(found) - len(names)}." if names
        else f"{other} is faster at every workload.")


def imitated_summary(run: Run, cores: int) -> str:
    rows = [row for machine in method.IMITATED if machine.cores == cores for row in large_rows(run, machine).values()]
    weakest, lost = min(rows, key=ratio), sum(ratio(row) < 1 for row in rows)
    name = weakest["workload"].split(";")[0]
    return (f"- {cores} cores, imitated with CPU quotas: {number(ratio(weakest))} to {number(max(map(ratio, rows)))}."
            + (f" **etcd is faster in {lost} of {len(rows)} cases,** most at \"{name}\"." if lost else ""))


def summary(run: Run) -> str:
    """One line for each size of machine, with its weakest ratio."""
    rows = rows_of(run, *WARM) + [row for machine in method.REAL for row in large_rows(run, machine).values()]
    cluster, small = (number(statistics.median(map(ratio, rows_of(run, setup)))) for setup in WARM)
    return "\n".join([
        f"Throughput of Kubernetes' requests, as a multiple of etcd {run['about']['etcd']}'s ([method]({PAGE})):\n",
        f"- {run['about']['machine'].split(' (')[0]}, measured: median {cluster} on three nodes with TLS, "
        f"{small} on one node; weakest {number(min(map(ratio, rows)))}.",
        *(imitated_summary(run, cores) for cores in sorted({machine.cores for machine in method.IMITATED}))])


def versions(about: Row) -> str:
    return f"ConureDB {about['conure']} and etcd {about['etcd']}, on {about['machine']}.\n"


def parts(run: Run) -> dict[str, dict[str, str]]:
    """The text for each marker of each file."""
    about, options, lost = run["about"], run["about"]["options"], list(losses(run))
    later = "".join(f"The setup `{setup}` has its own run: {versions(its)}"
                    for setup, its in about.get("later", {}).items())
    return {README: {"summary": summary(run)}, PAGE: {
        "run": f"{versions(about)}{later}"
               f"Each workload has {options['rounds']} rounds of at least {options['seconds']:g} s; for large "
               f"machines, {options['large_rounds']} of {options['large_seconds']:g} s. The reboot has "
               f"{options['cold_rounds']}. `{DATA}` has every round.",
        "chart": f"![Throughput relative to etcd, on a logarithmic scale]({pathlib.Path(CHART).name})",
        "verdicts": "\n".join(verdict(run, machine) for machine in method.IMITATED),
        "files": files_table(rows_of(run, "files")),
    }, TABLES: {
        **{setup: warm_table(rows_of(run, setup)) for setup in WARM},
        **{setup: phase_table(run, setup) for setup in PHASES},
        **large_tables(run),
        "losses": table("Apart from file sizes and imitated machines, etcd won rounds of these figures:",
                        ["figure", "rounds that etcd won", "ConureDB, median", "etcd, median"], lost)
        if lost else "Apart from file sizes and imitated machines, etcd won no round."}}


def replace(text: str, name: str, part: str) -> str:
    begin, end = f"<!-- begin {name} -->\n", f"<!-- end {name} -->"
    text, count = re.subn(f"{begin}.*?{end}", lambda _: f"{begin}{part}\n{end}", text, flags=re.S)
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
            texts[file] = replace(texts[file], name, part if file == README else f"\n{part}\n")
    return texts


def publish(run: Run, root: pathlib.Path) -> list[str]:
    """Returns the objections. If there is one, it writes nothing."""
    objections = list(method.objections(run))
    if not objections:
        for file, text in render(run, root).items():
            (root / file).write_text(text, encoding="utf-8")
        method.save(run, root / DATA)
    return objections
