"""Increments a counter COUNT times, and prints each new value.

usage: compare_and_swap.py KEY COUNT
"""
import sys
from collections.abc import Callable

from cluster import call


def update(key: str, change: Callable[[bytes | None], bytes]) -> bytes:
    """Stores change(value) exactly once. `change` runs again after a conflict, and gets None for a missing key."""
    while True:
        old = call("GET", "/kv", params={"key": key})
        if old.status_code == 404:
            value, condition = change(None), {"If-None-Match": "*"}
        else:
            old.raise_for_status()
            value, condition = change(old.content), {"If-Match": old.headers["ETag"]}
        written = call("PUT", "/kv", condition, params={"key": key}, data=value)
        if written.status_code != 412:
            written.raise_for_status()
            return value


if __name__ == "__main__":
    for _ in range(int(sys.argv[2])):
        print(update(sys.argv[1], lambda old: b"%d" % (int(old or 0) + 1)).decode(), flush=True)
