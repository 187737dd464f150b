"""Acquires a lock, prints its fencing token, and appends the lines of standard input to a journal in KEY.

usage: lock.py NAME KEY
"""
import json
import sys

from cluster import db
from conuredb import LockLost
from former_names import RENEW_S, TTL_S, WAIT_S, Lock, acquire, http_errors, locked

__all__ = ["RENEW_S", "TTL_S", "WAIT_S", "Lock", "LockLost", "acquire", "append", "locked"]


def append(key: str, line: str, fence: int) -> None:
    """The protected resource. It stores the highest token with its data, and rejects lower ones atomically."""
    def change(old: str | None) -> str:
        journal = json.loads(old) if old else {"fence": 0, "lines": []}
        if fence < journal["fence"]:
            raise LockLost("a later owner has written")
        return json.dumps({"fence": fence, "lines": [*journal["lines"], line]})
    with http_errors():
        db.update(key, change)


if __name__ == "__main__":
    with db.lock(sys.argv[1]) as held:
        print(held.fence, flush=True)
        for text in sys.stdin:
            held.check()
            append(sys.argv[2], text.rstrip("\n"), held.fence)
