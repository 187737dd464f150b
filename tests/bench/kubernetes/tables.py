"""What all Markdown tables of a run have in common."""
import statistics

import method
from method import Row, Run
from report import cell, number

STORES = ("conure", "etcd")
CPU_TITLE = "CPU ratio<br>µs per request"


def rows_of(run: Run, *setups: str) -> list[Row]:
    return [row for setup in setups for row in run["rows"] if row["setup"] == setup]


def median(row: Row, store: str, name: str) -> float:
    return statistics.median(row["stores"][store][name])


def ratio(row: Row) -> float:
    return statistics.median(method.ratios(row))


def cells(row: Row, name: str) -> list[str]:
    """A line break before the range keeps the columns narrow."""
    return [cell(row["stores"][store][name]).replace(" ", "<br>") for store in STORES]


def lead(row: Row) -> str:
    return "**" + cell(method.ratios(row)).replace(" ", "**<br>")


def cpu(row: Row) -> str:
    return f"**{number(method.cpu_ratio(row))}**<br>" + " / ".join(number(median(row, store, "cpu_us"))
                                                                   for store in STORES)


def table(caption: str, head: list[str], lines: list[list[str]]) -> str:
    first, *rest = (f"| {' | '.join(each)} |" for each in (head, *lines))
    return "\n".join([caption, "", first, "|---|" + "--:|" * (len(head) - 1), *rest])
