"""Shows the rows of results: as lines of text, as Markdown tables, and as a chart."""
import math
import pathlib
from typing import Any, Callable, Iterator, Optional

Row = dict[str, Any]
Cell = Callable[[Row], str]
IDENTITY = ("nodes", "tls", "objects", "history_mb", "workload")
COLUMNS = {"per_second": "per second", "p99_ms": "p99 ms", "cpu_us": "CPU µs", "anonymous_mib": "anon MiB",
           "rss_mib": "RSS MiB", "object_us": "µs/object"}
COLOURS = ("#3b8eea", "#d9822b", "#2da44e", "#bf5af2")  # these and GREY are legible on white and on black
GREY = "#7d8590"


def number(value: float, digits: int = 2) -> str:
    return f"{value:.{max(0, digits - 1 - math.floor(math.log10(value)))}f}" if value > 0 else "0"


def setup(row: Row) -> str:
    return f"{row['nodes']} node{'s' * (row['nodes'] > 1)}{', TLS' * row['tls']}"


def ratio(row: Row, peer: str = "etcd", name: str = "per_second") -> Optional[float]:
    return row["ratios"].get(peer, {}).get(name)


def least_ratio(row: Row) -> float:
    """For a list, which has one client, that etcd did not finish in time."""
    return row["stores"]["conure"]["per_second"] * row["stores"]["etcd"]["longer_than_s"]


# ---- text ----

def heading(row: Row) -> str:
    if row["workload"] == "mixed":
        return f"\n{setup(row)}, mixed workload"
    title = f"{setup(row)}, {row['objects']:,} objects" + f", {row['history_mb']} MiB history" * bool(row["history_mb"])
    return f"\n{title}\n{'':36}" + "".join(f"{each:>11}" for each in COLUMNS.values()) + "  conure's ratios"


def step_line(store: str, step: Row) -> str:
    return (f"{store:8}{step['size']:7} nodes: p99 of writes {step['write_p99_ms']:.0f} ms, of watches "
            f"{step['watch_p99_ms']:.0f} ms; client {step['client_share']:.0%} of the CPU time; "
            f"{step.get('overload', 'carried' if step['carried'] else 'too slow')}")


def outcome(row: Row, store: str) -> str:
    figures = row["stores"][store]
    if "error" in figures:
        return f" FAILED: {figures['error']}"
    if row["workload"] == "mixed":
        share = figures["steps"][-1]["client_share"]
        return f" {figures['size']} nodes" + "; the client used more CPU time than the store" * (share > 0.5)
    text = "".join(f"{number(figures[name], 3) if name in figures else '':>11}" for name in COLUMNS)
    if speed := ratio(row, store):
        text += f"  {speed:.2f}x"
    if speed and store == "etcd":
        text += f", CPU {ratio(row, store, 'cpu_us'):.2f}, anon {ratio(row, store, 'anonymous_mib'):.2f}"
    return text.rstrip()


def lines(row: Row) -> str:
    return "\n".join(f"{'' if i else row['workload']:28}{store:8}{outcome(row, store)}"
                     for i, store in enumerate(row["stores"]))


# ---- Markdown ----

def distinct(rows: list[Row], name: str) -> list[Any]:
    return list(dict.fromkeys(row[name] for row in rows))


def by_setup(rows: list[Row]) -> dict[str, list[Row]]:
    ordered = sorted(rows, key=lambda row: (row["nodes"], row["tls"]))
    return {name: [row for row in rows if setup(row) == name] for name in map(setup, ordered)}


def ratio_cell(peer: str, name: str = "per_second") -> Cell:
    def cell(row: Row) -> str:
        if "error" in row["stores"].get("conure", {}):
            return "fails"
        if peer == "etcd" and "longer_than_s" in row["stores"].get(peer, {}) and "object_us" in row["stores"]["conure"]:
            return f">{number(least_ratio(row))}" if name == "per_second" else "–"
        if "error" in row["stores"].get(peer, {}):
            return f"{peer}-fails"
        value = ratio(row, peer, name)
        return number(value) if value else "–"
    return cell


def figure_cell(store: str, name: str) -> Cell:
    def cell(row: Row) -> str:
        figures = row["stores"].get(store, {})
        return "fails" if "error" in figures else number(figures[name]) if name in figures else "–"
    return cell


def markdown(lines: list[list[str]]) -> str:
    return "\n".join(f"|{'|'.join(cells)}|" for cells in [lines[0], ["-"] * len(lines[0]), *lines[1:]])


def table(rows: list[Row], columns: list[tuple[str, list[Row], Cell]]) -> str:
    """A line for each workload. A cell has a figure for each number of objects."""
    sizes = sorted(distinct(rows, "objects"))

    def joined(workload: str, source: list[Row], cell: Cell) -> str:
        found = {row["objects"]: cell(row) for row in source if row["workload"] == workload}
        return "/".join(found.get(size, "–") for size in sizes) if set(found.values()) - {"–"} else ""
    return markdown([["workload", *(title for title, _, _ in columns)]] + [
        [workload, *(joined(workload, source, cell) for _, source, cell in columns)]
        for workload in distinct(rows, "workload")])


def sizes_of(rows: list[Row]) -> str:
    return "/".join(f"{size:,}" for size in sorted(distinct(rows, "objects"))) + " objects"


def mixed_cell(figures: Row) -> str:
    if "steps" not in figures:
        return "fails" if figures else ""
    return f"{figures['size']:,} ({figures['steps'][-1]['client_share']:.0%})"


def sections(plain: list[Row], history: list[Row], mixed: list[Row]) -> Iterator[str]:
    if plain:
        setups = by_setup(plain)
        name, first = next(iter(setups.items()))
        yield f"Throughput relative to etcd {', '.join(distinct([r for r in plain if 'etcd' in r], 'etcd'))}, " \
              f"with {sizes_of(plain)}:"
        yield table(plain, [(title, rows, ratio_cell("etcd")) for title, rows in setups.items()])
        yield f"With {name}; p99, CPU time and anonymous memory are relative to etcd:"
        yield table(plain, [("per second", first, figure_cell("conure", "per_second")),
                            ("of ceiling", first, ratio_cell("ceiling")), ("p99", first, ratio_cell("etcd", "p99_ms")),
                            ("CPU", first, ratio_cell("etcd", "cpu_us")),
                            ("memory", first, ratio_cell("etcd", "anonymous_mib"))])
    if lists := [row for row in history if "list" in row["workload"]]:
        name, lists = next(iter(by_setup(lists).items()))
        both = lists + [row for row in plain if setup(row) == name and row["objects"] in distinct(lists, "objects")]
        yield f"Microseconds per object by size of the history, with {name} and {sizes_of(lists)}:"
        yield table(lists, [(f"{title}, {size} MiB", [row for row in both if row["history_mb"] == size],
                             figure_cell(store, "object_us"))
                            for store, title in (("conure", "ConureDB"), ("etcd", "etcd"))
                            for size in sorted(distinct(both, "history_mb"))])
    if mixed:
        yield "Simulated nodes in the mixed workload, and the client's share of the CPU time:"
        yield markdown([["store", "ConureDB", "etcd"]] + [
            [name, *(mixed_cell(row["stores"].get(store, {})) for store in ("conure", "etcd"))]
            for name, (row,) in by_setup(mixed).items()])


# ---- the chart ----

def chart(rows: list[Row]) -> Iterator[str]:
    """A panel for each setup, a line for each workload, and a dot for each number of objects."""
    left, top, line, gap, width = 150, 66, 22, 22, 880
    workloads, sizes, panels = distinct(rows, "workload"), sorted(distinct(rows, "objects")), by_setup(rows)
    values = [value for value in map(ratio, rows) if value]
    low, high = math.log(min([0.6, *values]) / 1.25), math.log(max([4, *values]) * 1.25)
    panel, bottom = (width - left) // len(panels) - gap, top + line * len(workloads)

    def x(index: int, value: float) -> int:
        return left + index * (panel + gap) + round(panel * (math.log(value) - low) / (high - low))

    def y(workload: str) -> int:
        return top + line * workloads.index(workload) + line // 2
    yield (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {bottom + 24}" font-family="sans-serif" '
           f'font-size="12" fill="{GREY}" text-anchor="middle">')
    yield '<text x="4" y="20" font-size="15" text-anchor="start">Throughput relative to etcd (▶: at least)</text>'
    for i, workload in enumerate(workloads):
        yield f'<text x="{left - 8}" y="{y(workload) + 4}" text-anchor="end">{workload}</text>'
        if i % 2 == 0:
            yield f'<rect y="{top + i * line}" width="{width}" height="{line}" opacity=".1"/>'
    steps = (1, 2, 5) if panel / (high - low) > 40 else (1, 3)  # as many labels as fit
    ticks = [step * 10.0 ** power for power in range(-3, 5) for step in steps]
    for i, name in enumerate(panels):
        yield f'<text x="{left + i * (panel + gap) + panel // 2}" y="{top - 10}" font-weight="bold">{name}</text>'
        for tick in (tick for tick in ticks if low <= math.log(tick) <= high):
            style = 'stroke-width="2"' if tick == 1 else 'opacity=".3"'
            yield f'<path d="M{x(i, tick)} {top}V{bottom}" stroke="{GREY}" {style}/>'
            yield f'<text x="{x(i, tick)}" y="{bottom + 16}">{tick:g}×</text>'
    for rank, size in enumerate(sizes):
        yield f'<g fill="{COLOURS[rank % len(COLOURS)]}">'
        yield f'<text x="{width - 130 * (len(sizes) - rank) + 60}" y="20">● {size:,} objects</text>'
        for i, panel_rows in enumerate(panels.values()):
            for row in (row for row in panel_rows if row["objects"] == size):
                level = y(row["workload"]) + 5 * rank - 5 * (len(sizes) - 1) // 2
                if value := ratio(row):
                    yield f'<circle cx="{x(i, value)}" cy="{level}" r="4"/>'
                elif (text := ratio_cell("etcd")(row)).startswith(">"):
                    yield f'<path d="M{x(i, least_ratio(row))} {level - 4}l9 4l-9 4z"/>'
                elif "fails" in text:
                    edge = math.exp(low if text == "fails" else high)
                    yield (f'<text x="{x(i, edge)}" y="{level + 3}" font-size="9" '
                           f'text-anchor="{"start" if text == "fails" else "end"}">{text.replace("-", " ")}</text>')
        yield "</g>"
    yield "</svg>"


def write(rows: list[Row], into: pathlib.Path) -> None:
    mixed = [row for row in rows if row["workload"] == "mixed"]
    history = [row for row in rows if row["history_mb"]]
    plain = [row for row in rows if row not in mixed + history]
    text = "\n\n".join(sections(plain, history, mixed))
    (into / "kubernetes.md").write_text(text + "\n")
    if plain:
        (into / "kubernetes.svg").write_text("\n".join(chart(plain)) + "\n")
    print(text)
