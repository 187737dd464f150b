#!/usr/bin/python3
"""Moves three members of etcd, and prints the longest time for which a client of each member could not write.

usage: move_pause.py [--megabytes 1000] [--runs 5] BUILD

Each member has two clients that know no other. One opens a connection for each request. The other is a gRPC client
whose calls wait for a connection, as in etcd's Go client. After a refusal, it connects again in about a second.
"""
import argparse
import concurrent.futures
import contextlib
import functools
import os
import shutil
import threading
import time
from typing import Callable

import grpc

from etcd_compat.move.command import MOVED
from etcd_compat.move.stores import Stores
from support.lib.etcd_clients import Grpc
from support.lib.timing import wait_for

VALUE_BYTES, KEYS_PER_TXN = 10_000, 100
PERIOD_S = 0.02


def fill(stores: Stores, megabytes: int) -> None:
    for first in range(0, megabytes * 10**6 // VALUE_BYTES, KEYS_PER_TXN):
        puts = [{"request_put": {"key": b"data/%08d" % number, "value": os.urandom(VALUE_BYTES)}}
                for number in range(first, first + KEYS_PER_TXN)]
        stores.call(stores.etcd, "Txn", success=puts)


def write(put: Callable[[], object], moments: list[float], has_ended: threading.Event) -> None:
    while not has_ended.wait(PERIOD_S):
        with contextlib.suppress(OSError, ValueError, grpc.RpcError):
            put()
            moments.append(time.monotonic())


def grpc_put(address: str) -> Callable[[], object]:
    """Without wait_for_ready, Python's gRPC advances a new connection only every few seconds, also to etcd."""
    client = Grpc(address)
    client.options["wait_for_ready"] = True
    return functools.partial(client.call, "Put", key=b"probe")


def longest_gap(moments: list[float], since: float) -> float:
    return max(later - earlier for earlier, later in zip(moments, moments[1:]) if later > since)


def move(stores: Stores) -> None:
    members, has_ended = stores.etcd.nodes, threading.Event()
    puts = [functools.partial(each.v3, "kv/put", key=b"probe") for each in members]
    puts += [grpc_put(each.etcd) for each in members]
    moments: list[list[float]] = [[] for _ in puts]
    with concurrent.futures.ThreadPoolExecutor(len(puts)) as pool, contextlib.ExitStack() as stack:
        stack.callback(has_ended.set)
        writers = [pool.submit(write, put, own, has_ended) for put, own in zip(puts, moments)]
        began, command = time.monotonic(), stores.move("--yes")
        command.hold_at("hint")
        fenced = time.monotonic()
        assert command.finish() == MOVED, command.output()
        ended = time.monotonic()
        wait_for("each client writes", lambda: all(own and own[-1] > ended for own in moments))
    for writer in writers:
        writer.result()
    gaps = " | ".join(f"{longest_gap(own, fenced):.2f}" for own in moments)
    print(f"| {fenced - began:.0f} | {gaps} | {command.last('^(Moved .*)$')} |", flush=True)


def return_to_etcd(stores: Stores) -> None:
    """The next run needs the same etcd, and not the writes that it has missed."""
    for node in stores.conure.nodes:
        node.kill()
        shutil.rmtree(node.data)
    stores.start_etcd()
    for alarm in stores.call(stores.etcd, "Alarm", action="GET").alarms:
        stores.call(stores.etcd, "Alarm", action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)
    os.sync()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("--megabytes", type=int, default=1000)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    etcd_flags = "--quota-backend-bytes=8000000000", "--snapshot-count=100"
    with Stores(options.build, *etcd_flags) as stores:
        fill(stores, options.megabytes)
        os.sync()
        print("In seconds.\n\n| copy | n0 | n1 | n2 | gRPC n0 | gRPC n1 | gRPC n2 | the command's last line |")
        print("|---" * 8 + "|")
        for run in range(options.runs):
            if run:
                return_to_etcd(stores)
            move(stores)


main()
