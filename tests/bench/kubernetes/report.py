"""Shows figures as text: cells for the page, and lines for the terminal."""
import math
import statistics
from typing import Iterator

import estimate
import method
from method import Row, Run

COLUMNS = {"ready_s": "ready after {} s", "listed_s": "listed after {} s", "per_second": "{}/s", "p99_ms": "p99 {} ms",
           "p50_ms": "median {} ms", "max_ms": "longest {} ms"}
COSTS = {"cpu_us": "CPU {} µs", "anonymous_mib": "anonymous {} MiB", "read_mb": "read {} MB",
         "cpu_percent": "CPU {}%", "wakeups": "{} wake-ups/s", "pss_mib": "PSS {} MiB", "daily_gb": "writes {} GB/day",
         "flushes": "{} flushes/s", "data_mb": "data {} MB", "size_mb": "file {} MB",
         "file_mb": "with preallocation {} MB", "storaged_us": "storaged {} µs", "etcdd_us": "etcdd {} µs",
         "samples": "{} samples", "thread_us": "busiest thread {} µs"}
COMPARED = {"cpu_us": "CPU", "storaged_us": "storaged", "etcdd_us": "etcdd", "p99_ms": "p99", "anonymous_mib": "memory"}
SHOWN_STAGES = 5


def number(value: float) -> str:
    """With three significant digits, and at most two decimals."""
    decimals = min(2, 2 - math.floor(math.log10(float(f"{value:.3g}")))) if value > 0 else 0
    return f"{round(value, decimals):,.{max(0, decimals)}f}"


def cell(values: list[float]) -> str:
    return "{} ({}–{})".format(*map(number, method.spread(values)))


def step_line(store: str, step: Row) -> str:
    return (f"{store:8}{step['size']:7} nodes: p99 of writes {step['write_p99_ms']:.0f} ms, of watches "
            f"{step['watch_p99_ms']:.0f} ms; client {step['client_share']:.0%} of the CPU time; "
            f"{step.get('overload', 'carried' if step['carried'] else 'too slow')}")


def stages_line(figures: Row) -> str:
    busiest = ", ".join(f"{stage} {number(us)}" for stage, us in estimate.stages(figures)[:SHOWN_STAGES])
    samples = f" ({sum(figures['samples']):.0f} samples)" if "samples" in figures else ""
    return (f"bound {number(estimate.bound_us(figures))} µs; total {number(estimate.total_us(figures))}; "
            f"{busiest}{samples}")


def outcome(figures: Row) -> str:
    if "error" in figures:
        return f"FAILED: {figures['error']}"
    if "stages" in figures:
        return stages_line(figures)
    if "steps" in figures:
        share = figures["steps"][-1]["client_share"]
        return f"{figures['size']} nodes" + "; the client used more CPU time than the store" * (share > 0.5)
    return ", ".join([text.format(cell(figures[name])) for name, text in COLUMNS.items() if name in figures] + [
        text.format(number(statistics.median(figures[name]))) for name, text in COSTS.items() if name in figures] + [
        f"in {name}" for name in statistics.multimode(figures.get("busiest", []))])


def lines(row: Row) -> str:
    kind = f": estimate for {estimate.CORES} cores" * ("estimate" in row)
    return "\n".join([f"{row['setup']}, {row['workload']}{kind}",
                      *(f"    {store:9}{outcome(figures)}" for store, figures in row["stores"].items())])


def comparison(run: Run, peer: str) -> Iterator[str]:
    """The ratios to one peer. A workload is slower if it lost every round, and may be so if it lost most.
    Requests at a fixed rate have no throughput, so their median latency stands in its place."""
    for row in run["rows"]:
        ours, theirs = (row["stores"].get(store, {}) for store in ("conure", peer))
        if "per_second" in ours and "per_second" in theirs:
            median, _, high = method.spread(ratios := method.ratios(row, peer))
            verdict = "SLOWER in every round" if high < 1 else "slower in most rounds" if median < 1 else ""
            first = cell(ratios)
        elif "p50_ms" in ours and "p50_ms" in theirs:
            first, verdict = f"median {cell(method.ratios(row, peer, 'p50_ms'))} ", ""
        else:
            continue
        costs = "".join(f"{text} {cell(method.ratios(row, peer, name)):18}" for name, text in COMPARED.items()
                        if all(theirs.get(name, [0])))
        yield f"    {row['setup']:9}{row['workload']:51}{first:18}{costs}{verdict}".rstrip()
