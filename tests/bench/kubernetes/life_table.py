"""The results of life.py as Markdown. Of several rows for one step and size, the last one counts."""
from typing import Callable

from processes import Figures

TOTAL = "delete + shrink"  # the file begins to shrink during the deletes
COLUMNS: dict[str, Callable[[Figures], str]] = {
    "seconds": lambda row: f"{row['seconds']:,.1f}",
    "CPU seconds": lambda row: f"{row['cpu_s']:,.1f}",
    "memory, MiB": lambda row: f"{max(row['anonymous_mib'].values(), default=0):,}",
    "longest stall, ms": lambda row: f"{row['max_ms']:,.0f}" if "max_ms" in row else "–"}


def combine(delete: Figures, shrink: Figures) -> Figures:
    return (delete | shrink | {name: delete[name] + shrink[name] for name in ("seconds", "cpu_s")}
            | {"max_ms": max(delete.get("max_ms", 0), shrink.get("max_ms", 0)),
               "anonymous_mib": {"n0": max(each["anonymous_mib"].get("n0", 0) for each in (delete, shrink))}})


def line(step: str, rows: list[Figures]) -> list[str]:
    """A row is empty if the step has not run at that size."""
    is_halved = step not in ("delete", "shrink", TOTAL) and any(0 < row.get("share", 1) < 0.75 for row in rows)
    cells = [" / ".join("failed" if "error" in row else cell(row) if row else "–" for row in rows)
             for cell in COLUMNS.values()]
    has_ratio = len(rows) > 1 and all(row.get("cpu_s") and "error" not in row for row in (rows[0], rows[-1]))
    ratio = f"{rows[-1]['cpu_s'] / rows[0]['cpu_s']:.1f}" if has_ratio else "–"
    return [step + ", half of the objects" * is_halved, *cells, ratio]


def table(rows: list[Figures]) -> str:
    """The ratio is that of the largest size to the smallest."""
    steps: dict[str, dict[float, Figures]] = {}
    for row in rows:
        steps.setdefault(row["step"], {})[row["gb"]] = row
        if row["step"] == "shrink" and (delete := steps.get("delete", {}).get(row["gb"])):
            steps.setdefault(TOTAL, {})[row["gb"]] = combine(delete, row)
    sizes = sorted({row["gb"] for row in rows})
    lines = [["step, with " + " / ".join(f"{size:g}" for size in sizes) + " GB", *COLUMNS, "ratio of CPU time"],
             ["---", *["--:"] * (len(COLUMNS) + 1)],
             *(line(step, [found.get(size, {}) for size in sizes]) for step, found in steps.items())]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)
