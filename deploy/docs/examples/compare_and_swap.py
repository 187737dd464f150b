"""Increments a counter COUNT times, and prints each new value.

usage: compare_and_swap.py KEY COUNT
"""
import sys
from collections.abc import Callable

from cluster import call, db  # noqa: F401
from conuredb import to_bytes
from former_names import http_errors


def update(key: str, change: Callable[[bytes | None], bytes], ttl: float | None = None) -> bytes:
    """Like db.update, for bytes."""
    def change_text(old: str | None) -> str:
        return to_bytes(change(None if old is None else to_bytes(old))).decode(errors="surrogateescape")
    with http_errors():
        return to_bytes(db.update(key, change_text, ttl=ttl) or "")


if __name__ == "__main__":
    for _ in range(int(sys.argv[2])):
        print(update(sys.argv[1], lambda old: b"%d" % (int(old or 0) + 1)).decode(), flush=True)
