"""Waiting for a condition, and time bounds. These are enforced only with CONURE_BENCH=1, as in timing.h."""
import http.client
import os
import time

PATIENCE_S = 120  # the deadline of every wait; only a hang exceeds it
POLL_S = 0.02


def wait_for(what, condition):
    """Returns the first true result. A failed request, or a response that lacks something, counts as false."""
    until, error = time.monotonic() + PATIENCE_S, None
    while time.monotonic() < until:
        try:
            if found := condition():
                return found
            error = None
        except (OSError, ValueError, KeyError, http.client.HTTPException) as caught:
            error = caught
        time.sleep(POLL_S)
    raise RuntimeError(f"{what}: not within {PATIENCE_S} s") from error


def enforces_bounds() -> bool:
    return os.environ.get("CONURE_BENCH") == "1"


def exceeds(measured: float, bound: float) -> bool:
    return enforces_bounds() and measured > bound
