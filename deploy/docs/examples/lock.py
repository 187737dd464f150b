"""Acquires a lock, prints its fencing token, and appends the lines of standard input to a journal in KEY.

usage: lock.py NAME KEY
"""
import json
import sys

import conuredb

db = conuredb.Client()


def append(key: str, line: str, fence: int) -> None:
    """The protected resource. It stores the highest token with its data, and rejects lower ones atomically."""
    def change(old: str | None) -> str:
        journal = json.loads(old) if old else {"fence": 0, "lines": []}
        if fence < journal["fence"]:
            raise conuredb.LockLost("a later owner has written")
        return json.dumps({"fence": fence, "lines": [*journal["lines"], line]})
    db.update(key, change)


if __name__ == "__main__":
    with db.lock(sys.argv[1]) as held:
        print(held.fence, flush=True)
        for text in sys.stdin:
            held.check()
            append(sys.argv[2], text.rstrip("\n"), held.fence)
