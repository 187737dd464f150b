"""One instance of a service. All instances follow the keys under shop/, and elect one of them to do the work.

usage: service.py NAME
"""
import contextlib
import signal
import sys
import time

import conuredb

db = conuredb.Client()
config: dict[str, str] = {}  # the last valid configuration


def observe(name: str) -> conuredb.Cache:
    def apply(cache: conuredb.Cache) -> None:
        global config
        float((cache.get("shop/discount") or "0").removesuffix("%"))  # raises ValueError for a typo
        config = cache.snapshot()
        print(f"{name}: discount {config.get('shop/discount')}, leader {config.get('shop/leader')}", flush=True)

    def report(error: Exception) -> None:
        print(f"{name}: ignoring an invalid configuration\n  {error}", flush=True)
    return db.cache("shop/", on_change=apply, on_error=report)


def lead(name: str) -> None:
    with db.lock("shop/election", ttl=30, owner=name) as lock:
        db.put("shop/leader", name, lease=lock.lease)
        while True:
            lock.check()
            time.sleep(1)  # do one piece of the leader's work here, and pass lock.fence along


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # so that it releases the lock
    observe(sys.argv[1])
    while True:
        with contextlib.suppress(conuredb.LockLost, conuredb.Unavailable):
            lead(sys.argv[1])
