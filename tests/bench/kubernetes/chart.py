"""The ratios of the warm workloads as SVG: a panel for each setup, and a line for each workload."""
import math
from typing import Iterator

import method
from method import Row
from report import number

GREY, AHEAD, BEHIND = "#7d8590", "#3b8eea", "#e5534b"  # legible on white and on black
WIDTH, LEFT, TOP, LINE, GAP = 960, 160, 76, 22, 64  # a gap has the CPU ratios of the panel before it
TICKS = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500]


def draw(panels: dict[str, list[Row]]) -> Iterator[str]:
    """The panels have the same scale. It reaches from below 0.5, so a loss is as visible as a lead."""
    rows = [row for each in panels.values() for row in each]
    workloads = list(dict.fromkeys(row["workload"] for row in rows))
    values = [value for row in rows for value in method.ratios(row)]
    low, high = min(0.5, *values) / 1.25, max(2, *values) * 1.8  # a label follows the highest value
    width, bottom = (WIDTH - LEFT) // len(panels) - GAP, TOP + LINE * len(workloads)

    def x(value: float) -> int:
        return round(width * math.log(value / low) / math.log(high / low))
    yield (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + 24}" font-family="sans-serif" '
           f'font-size="12" fill="{GREY}">')
    yield '<text x="4" y="18" font-size="15">Throughput of ConureDB divided by that of etcd, logarithmic scale</text>'
    yield ('<text x="4" y="38">Dot: median. Line: range of all rounds. In the red area, etcd is faster. '
           "CPU: the servers' CPU time per request, divided by etcd's.</text>")
    for i, workload in enumerate(workloads):
        yield f'<text x="{LEFT - 8}" y="{TOP + i * LINE + 15}" text-anchor="end">{workload}</text>'
        if i % 2 == 0:
            yield f'<rect y="{TOP + i * LINE}" width="{WIDTH}" height="{LINE}" opacity=".1"/>'
    for i, (title, panel) in enumerate(panels.items()):
        yield f'<g transform="translate({LEFT + i * (width + GAP)})">'
        yield f'<text y="{TOP - 10}" font-weight="bold">{title}</text>'
        yield f'<text x="{width + 12}" y="{TOP - 10}" font-weight="bold">CPU</text>'
        yield f'<rect y="{TOP}" width="{x(1)}" height="{bottom - TOP}" fill="{BEHIND}" opacity=".15"/>'
        for tick in (tick for tick in TICKS if low <= tick <= high):
            yield f'<path d="M{x(tick)} {TOP}V{bottom}" stroke="{GREY}" opacity="{1 if tick == 1 else .25}"/>'
            yield f'<text x="{x(tick)}" y="{bottom + 16}" text-anchor="middle">{tick:g}×</text>'
        for row in panel:
            median, least, most = method.spread(method.ratios(row))
            y, colour = TOP + LINE * workloads.index(row["workload"]) + LINE // 2, BEHIND if median < 1 else AHEAD
            yield f'<path d="M{x(least)} {y}H{x(most)}" stroke="{colour}" stroke-width="2"/>'
            yield f'<circle cx="{x(median)}" cy="{y}" r="4" fill="{colour}"/>'
            yield f'<text x="{x(most) + 8}" y="{y + 4}">{number(median)}</text>'
            yield f'<text x="{width + 12}" y="{y + 4}" font-weight="bold">{number(method.cpu_ratio(row))}</text>'
        yield "</g>"
    yield "</svg>"
