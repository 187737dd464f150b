"""One instance of a service. All instances follow the keys under shop/, and elect one of them to do the work.

usage: service.py NAME
"""
import contextlib
import signal
import sys
import threading
import time

from cached_config import Config, follow
from cluster import Unavailable, call
from lock import LockLost, locked

config: Config = {}


def observe(name: str) -> None:
    global config
    for config in follow("shop/"):
        print(f"{name}: discount {config.get('shop/discount')}, leader {config.get('shop/leader')}", flush=True)


def lead(name: str) -> None:
    with locked("shop/election") as lock:
        announced = call("PUT", "/kv/shop/leader", params={"lease": lock.lease}, data=name.encode())
        if announced.status_code == 404:
            raise LockLost("the lease has expired")
        announced.raise_for_status()
        while True:
            lock.check()
            time.sleep(1)  # do one piece of the leader's work here, and pass lock.fence along


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # so that it releases the lock
    threading.Thread(target=observe, args=[sys.argv[1]], daemon=True).start()
    while True:
        with contextlib.suppress(LockLost, Unavailable):
            lead(sys.argv[1])
