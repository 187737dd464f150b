"""Estimates the throughput on a large machine from CPU times (stages.py), by the same rule for each store.

On CORES cores, a request takes at least as long as the busiest serial stage, and at least its share of the total.
That is a bound and no measurement: it ignores locks, the disk, the network and the client.

A row of the estimate has "estimate". Each store has "cpu_us" and "stages", in microseconds per request for each round.
"""
import collections
import statistics

from method import Row

CORES = 8


def stages(figures: Row) -> list[tuple[str, float]]:
    """The means of all rounds, the busiest stage first. One round has too few samples of etcd's profile."""
    sums: collections.Counter[str] = collections.Counter()
    for each in figures["stages"]:
        sums.update(each)
    return [(stage, us / len(figures["stages"])) for stage, us in sums.most_common()]


def total_us(figures: Row) -> float:
    return statistics.mean(figures["cpu_us"])


def bound_us(figures: Row) -> float:
    return max([total_us(figures) / CORES, *(us for _, us in stages(figures))])


def ratio(row: Row, store: str = "conure", peer: str = "etcd") -> float:
    """The store's estimated throughput divided by the peer's."""
    return bound_us(row["stores"][peer]) / bound_us(row["stores"][store])


def ratio_to_perfect(row: Row, store: str = "conure") -> float:
    """The same, if etcd had no serial stage."""
    return total_us(row["stores"]["etcd"]) / CORES / bound_us(row["stores"][store])


def ratios_of_rounds(row: Row) -> list[float]:
    """They show how much the estimate varies."""
    def only(number: int) -> Row:
        return {"stores": {store: {name: values[number:number + 1] for name, values in figures.items()}
                           for store, figures in row["stores"].items()}}
    return [ratio(only(number)) for number in range(len(row["stores"]["conure"]["stages"]))]
