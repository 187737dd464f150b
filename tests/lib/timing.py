"""Time bounds are enforced only with CONURE_BENCH=1, as in timing.h."""
import os

PATIENCE_S = 120  # the deadline of every wait; only a hang exceeds it


def exceeds(measured: float, bound: float) -> bool:
    return os.environ.get("CONURE_BENCH") == "1" and measured > bound
