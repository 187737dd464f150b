"""The results of life.py as Markdown. Of several rows for one step and size, the last one counts."""
from typing import Callable

from processes import Figures

TOTAL = "delete + shrink"  # the file begins to shrink during the deletes
Parts = list[Figures]  # the rows that one cell covers


def cpu_s(parts: Parts) -> float:
    return sum(row["cpu_s"] for row in parts)


def storage_cpu_s(parts: Parts) -> float:
    """The writer costs these programs little. A tool's name has no node."""
    return sum(sum(seconds) for row in parts for name, seconds in row["programs"].items()
               if name.endswith(" storaged") or " " not in name)


def longest_stall(parts: Parts) -> str:
    stalls = [row["max_ms"] for row in parts if "max_ms" in row]
    return f"{max(stalls):,.0f}" if stalls else "–"


COLUMNS: dict[str, Callable[[Parts], str]] = {
    "seconds": lambda parts: f"{sum(row['seconds'] for row in parts):,.1f}",
    "CPU seconds": lambda parts: f"{cpu_s(parts):,.1f}",
    "memory, MiB": lambda parts: f"{max([0, *(mib for row in parts for mib in row['anonymous_mib'].values())]):,}",
    "longest stall, ms": longest_stall}
RATIOS = {"ratio of CPU time": cpu_s, "of storaged and tools": storage_cpu_s}


def absence(parts: Parts) -> str:
    """Empty if there are figures."""
    return "failed" if any("error" in row for row in parts) else "" if parts else "–"


def line(step: str, sizes: list[Parts]) -> list[str]:
    is_halved = step not in ("delete", "shrink", TOTAL) and any(0 < row["share"] < 0.6 for row in sum(sizes, []))
    smallest, largest = sizes[0], sizes[-1]
    has_ratio = len(sizes) > 1 and not absence(smallest) and not absence(largest)
    return [step + ", half of the objects" * is_halved,
            *(" / ".join(absence(parts) or cell(parts) for parts in sizes) for cell in COLUMNS.values()),
            *(f"{cost(largest) / cost(smallest):.1f}" if has_ratio and cost(smallest) else "–"
              for cost in RATIOS.values())]


def table(rows: list[Figures]) -> str:
    """A ratio is that of the largest size to the smallest."""
    steps: dict[str, dict[float, Parts]] = {}
    for row in rows:
        steps.setdefault(row["step"], {})[row["gb"]] = [row]
        if row["step"] == "shrink" and (delete := steps.get("delete", {}).get(row["gb"])):
            steps.setdefault(TOTAL, {})[row["gb"]] = [*delete, row]
    sizes = sorted({row["gb"] for row in rows})
    lines = [["step, with " + " / ".join(f"{size:g}" for size in sizes) + " GB", *COLUMNS, *RATIOS],
             ["---", *["--:"] * len(COLUMNS | RATIOS)],
             *(line(step, [found.get(size, []) for size in sizes]) for step, found in steps.items())]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)
