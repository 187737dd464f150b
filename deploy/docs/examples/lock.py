"""Acquires a lock, prints its fencing token, and appends the lines of standard input to a journal in KEY.

usage: lock.py NAME KEY
"""
import contextlib
import json
import sys
import threading
import time
import urllib.parse
from collections.abc import Iterator

from cluster import Unavailable, call
from compare_and_swap import update

TTL_S, RENEW_S, WAIT_S = 30, 2, 60


class LockLost(Exception):
    pass


class Lock:
    def __init__(self, fence: int, lease: int) -> None:
        self.fence, self.lease, self.valid_until = fence, lease, 0.0

    def renew(self) -> bool:
        """The TTL counts from before the request, because the response may be late."""
        sent = time.monotonic()
        response = call("POST", f"/leases/{self.lease}", timeout=TTL_S / 5)
        self.valid_until = sent + TTL_S if response.ok else 0.0
        return response.ok

    def check(self) -> None:
        """The process may still be paused after this check. Only the fencing token protects against that."""
        if time.monotonic() >= self.valid_until:
            raise LockLost("the lease may have expired")


def acquire(path: str) -> Lock:
    while True:
        response = call("POST", path, timeout=WAIT_S + 10, params={"ttl": f"{TTL_S}s", "wait": f"{WAIT_S}s"})
        if response.status_code not in (409, 410):  # the wait is over, or its lease has expired
            response.raise_for_status()
            lock = Lock(response.json()["fence"], response.json()["lease"])
            if lock.renew():  # an unknown part of the TTL has passed while waiting
                return lock


@contextlib.contextmanager
def locked(name: str) -> Iterator[Lock]:
    path = "/locks/" + urllib.parse.quote(name, safe="")
    lock, released = acquire(path), threading.Event()

    def keep_alive() -> None:
        with contextlib.suppress(Unavailable):
            while not released.wait(RENEW_S) and lock.renew():
                pass

    threading.Thread(target=keep_alive, daemon=True).start()
    try:
        yield lock
    finally:
        released.set()
        with contextlib.suppress(Unavailable):  # then the lease expires
            call("DELETE", path, params={"lease": lock.lease})


def append(key: str, line: str, fence: int) -> None:
    """The protected resource. It stores the highest token with its data, and rejects lower ones atomically."""
    def change(old: bytes | None) -> bytes:
        journal = json.loads(old) if old else {"fence": 0, "lines": []}
        if fence < journal["fence"]:
            raise LockLost("a later owner has written")
        return json.dumps({"fence": fence, "lines": [*journal["lines"], line]}).encode()
    update(key, change)


if __name__ == "__main__":
    with locked(sys.argv[1]) as held:
        print(held.fence, flush=True)
        for text in sys.stdin:
            held.check()
            append(sys.argv[2], text.rstrip("\n"), held.fence)
