#!/usr/bin/python3
"""The latency of another client's GET and PUT without a scrub, and during a scheduled and a requested one.

usage: scrub.py BUILD [MEGABYTES]

One node has values of 1,000 bytes. The client alternates between GET and PUT of random keys on one connection.
The three cases take turns, so that other load on the machine affects them alike.
"""
import json
import os
import pathlib
import random
import re
import sys
import time

from support.lib.http_client import connect
from support.lib.node import Node
from support.lib.page_cache import cached_pages, evict
from support.lib.timing import wait_for

ROUNDS, SECONDS, BATCH, VALUE = 5, 6, 100, "v" * 1000


def fill(node: Node, keys: int) -> None:
    for first in range(0, keys, BATCH):
        puts = [{"put": {"key": f"{key:08}", "value": VALUE}} for key in range(first, first + BATCH)]
        node.ask("POST", "/txn", json.dumps({"then": puts}))
    wait_for_checkpoint(node)


def wait_for_checkpoint(node: Node) -> None:
    wait_for("a checkpoint", lambda: (status := node.status())["durable_index"] == status["applied_index"])


def measure(node: Node, keys: int, is_requested: bool) -> dict[str, list[float]]:
    times: dict[str, list[float]] = {"GET": [], "PUT": []}
    connection, until = connect(node.http), time.monotonic() + SECONDS
    while time.monotonic() < until:
        if is_requested and len(times["GET"]) % 100 == 0 and "running" not in node.admin_get("/scrub"):
            node.ask("POST", "/scrub")
        for method, body in ("GET", None), ("PUT", VALUE):
            began = time.monotonic()
            connection.request(method, f"/kv/{random.randrange(keys):08}", body)
            response = connection.getresponse()
            response.read()
            assert response.status == 200
            times[method].append((time.monotonic() - began) * 1000)
    connection.close()
    return times


def restart(node: Node, interval: str) -> None:
    node.stop()
    node.settings["scrub_interval"] = interval
    node.start()


def show_cache(node: Node) -> None:
    """The kernel may drop pages by itself, so there is also a pause of the same length."""
    store = node.data / "store/conure.db"
    restart(node, "0")
    for prepare in evict, pathlib.Path.read_bytes, evict, pathlib.Path.read_bytes:
        prepare(store)
        before, began = cached_pages(store), time.monotonic()
        node.shell("scrub")
        after, seconds = cached_pages(store), time.monotonic() - began
        time.sleep(seconds)
        print(f"{prepare.__name__}: {before} cached pages; {after} after a requested scrub of {seconds:.1f} s; "
              f"{cached_pages(store)} after a pause")


def main(build: str, megabytes: str = "300") -> None:
    keys, rounds = int(megabytes) * 1000, []
    with Node(build, has_etcd=False, scrub_interval=0) as node:
        fill(node, keys)
        print(f"conure.db has {node.status()['file_bytes'] / 1e6:.0f} MB")
        for _ in range(ROUNDS):
            for name, interval in ("none", "0"), ("scheduled", "1ms"), ("requested", "0"):
                restart(node, interval)
                rounds.append((name, measure(node, keys, name == "requested")))
        for name in "none", "scheduled", "requested":
            for method in "GET", "PUT":
                each = [sorted(times[method]) for case, times in rounds if case == name]
                p50, p99 = (sorted(times[int(len(times) * share)] for times in each) for share in (0.5, 0.99))
                print(f"{name:10} {method} p50 {p50[ROUNDS // 2]:.2f} ms, p99 {p99[ROUNDS // 2]:.2f} ms "
                      f"(rounds: {p99[0]:.2f} to {p99[-1]:.2f}), {sum(map(len, each))} requests")
        print(f"load average: {os.getloadavg()[1]:.1f} on {os.cpu_count()} cores")
        show_cache(node)
        done = node.output().count("scrub_ended")
        restart(node, "1ms")
        while len(ended := re.findall(r"scrub_ended ms=(\d+)", node.output())) <= done:
            time.sleep(1)
        print(f"a scheduled scrub took {int(ended[done]) / 1000:.0f} s")


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) > 1 else sys.exit(__doc__)
