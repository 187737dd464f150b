"""The figures of a case, the rule about their growth, and the table."""
import dataclasses
import statistics
from typing import Optional

FACTOR = 10  # between the two sizes
GROWTH_MAX = 15
HEADER = """\
| case | size | ms | ms at 10 times the size | of these, client | growth | peer | peer's ms | peer's growth | ratio |
|---|--:|--:|--:|--:|--:|---|--:|--:|--:|"""


@dataclasses.dataclass
class Cost:
    client_s: float = 0
    server_s: float = 0
    wall_s: float = 0


@dataclasses.dataclass
class Samples:
    """The costs of one store in each round. A figure is their median."""
    is_wall: bool = False  # instead of CPU time
    usual: list[Cost] = dataclasses.field(default_factory=list)
    tenfold: list[Cost] = dataclasses.field(default_factory=list)

    def ms(self, costs: list[Cost]) -> float:
        seconds = [cost.wall_s if self.is_wall else cost.client_s + cost.server_s for cost in costs]
        return 1000 * statistics.median(seconds)

    def growth(self) -> float:
        return self.ms(self.tenfold) / self.ms(self.usual)


@dataclasses.dataclass
class Row:
    name: str
    size: int
    ours: Samples
    peer_name: str = ""
    peer: Optional[Samples] = None
    error: str = ""
    known_growth: str = ""  # why the cost grows too fast

    def grows_too_fast(self) -> bool:
        return not self.error and self.ours.growth() > GROWTH_MAX

    def problem(self) -> str:
        if self.grows_too_fast():
            return (f"{FACTOR} times the work costs {self.ours.growth():.1f} times as much; "
                    + (self.known_growth or f"the limit is {GROWTH_MAX}"))
        return self.error

    def line(self) -> str:
        ours, peer = self.ours, self.peer
        cells = [self.name, f"{self.size:,}"]
        if self.error:
            cells += ["**failed**"]
        else:
            client_ms = 1000 * statistics.median(cost.client_s for cost in ours.tenfold)
            cells += [number(ours.ms(ours.usual)), number(ours.ms(ours.tenfold)),
                      number(client_ms) if client_ms else "", bold_if(self.grows_too_fast(), f"{ours.growth():.1f}")]
        if peer and not self.error:
            ratio = ours.ms(ours.tenfold) / peer.ms(peer.tenfold)
            cells += [self.peer_name, number(peer.ms(peer.tenfold)), f"{peer.growth():.1f}",
                      bold_if(ratio > 1, f"{ratio:.2f}")]
        return "| " + " | ".join(cells + [""] * (10 - len(cells))) + " |"


def number(value: float) -> str:
    return f"{value:.1f}" if value < 100 else f"{value:,.0f}"


def bold_if(condition: bool, text: str) -> str:
    return f"**{text}**" if condition else text


def problems(rows: list[Row]) -> list[str]:
    return [f"{row.name}: {row.problem()}" for row in rows if row.problem()]


def has_failed(rows: list[Row]) -> bool:
    """Neither a faster peer nor a known growth fails the run."""
    return any(row.error or (row.grows_too_fast() and not row.known_growth) for row in rows)
