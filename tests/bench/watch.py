#!/usr/bin/env python3
"""Measures how long a change takes to all clients that watch it, and how many messages storaged gets for it.

usage: watch.py [--build build ...] [--watchers 1000] [--changes 200] [--others] [--etcd]

With several builds, they take turns. --others: the clients watch other keys, one each, so that nobody gets an event.
Then only the messages and the CPU time are measured. --etcd: the watches use etcd's API, on 100 streams of JSON.
"""
import argparse
import base64
import json
import os
import re
import selectors
import shutil
import socket
import statistics
import tempfile
import time
import urllib.request

import servers
from support.lib.http_client import fetch

ROUNDS = 5
ETCD_STREAMS = 100


def messages(node):
    """How often the front ends have asked storaged for changes."""
    text = fetch(f"http://{node.address}/metrics")
    counts = re.findall(r'^conure_http_backend_calls_total{message="(?:WATCH|EVENTS|FOLLOW)"} (\d+)', text, re.M)
    return sum(map(int, counts))


class Watchers:
    """Clients that have begun to watch."""
    event = b"event: put"

    def __init__(self, node, count, has_others):
        host, port = node.address.split(":")
        self.selector = selectors.DefaultSelector()
        self.count = count
        for number in range(count):
            client = socket.create_connection((host, int(port)))
            key = f"other/{number}" if has_others else "watched"
            client.sendall(f"GET /watch?key={key} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
            self.selector.register(client, selectors.EVENT_READ)
        self.wait(b"id: ")

    def wait(self, text):
        """Until each client has received something with this text."""
        missing = self.count
        while missing:
            for key, _ in self.selector.select(10):
                missing -= text in key.fileobj.recv(65536)


class EtcdWatchers:
    """The same with several watches on each stream. Each message is a line."""
    event = b"}\n"

    def __init__(self, node, count, has_others):
        self.selector = selectors.DefaultSelector()
        self.count = count
        for first in range(ETCD_STREAMS):
            keys = (f"other/{number}" if has_others else "watched" for number in range(first, count, ETCD_STREAMS))
            body = "".join(json.dumps({"create_request": {"key": base64.b64encode(key.encode()).decode()}})
                           for key in keys)
            client = socket.create_connection(node.addresses[0].split(":"))
            client.sendall(f"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            self.selector.register(client, selectors.EVENT_READ)
        self.wait(self.event)

    def wait(self, text):
        missing = self.count
        while missing:
            for key, _ in self.selector.select(10):
                missing -= key.fileobj.recv(1 << 20).count(text)


def put(node, key, value):
    urllib.request.urlopen(urllib.request.Request(f"http://{node.address}/kv/{key}", value, method="PUT")).read()


def measure(node, watchers, arguments):
    """For each change: milliseconds until the last client has it, messages, and CPU time in us."""
    before, cpu_s, times = messages(node), sum(node.cpu_s().values()), []
    for number in range(arguments.changes // ROUNDS):
        began = time.monotonic()
        put(node, "watched", str(number).encode())
        if not arguments.others:
            watchers.wait(watchers.event)
        times.append((time.monotonic() - began) * 1000)
        time.sleep(0.002)  # each change is one of its own
    return (statistics.median(times), (messages(node) - before) / len(times),
            (sum(node.cpu_s().values()) - cpu_s) * 1e6 / len(times))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", nargs="+", default=["build"])
    parser.add_argument("--watchers", type=int, default=1000)
    parser.add_argument("--changes", type=int, default=200)
    parser.add_argument("--others", action="store_true")
    parser.add_argument("--etcd", action="store_true")
    arguments = parser.parse_args()
    folder = tempfile.mkdtemp(prefix="watch-")
    nodes, results = [], []
    try:
        for build in arguments.build:
            nodes.append(servers.Conure(folder, 1, os.path.abspath(build), has_etcd=arguments.etcd))
        kind = EtcdWatchers if arguments.etcd else Watchers
        watchers = [kind(node, arguments.watchers, arguments.others) for node in nodes]
        for _ in range(ROUNDS):
            results.append([measure(node, watchers[i], arguments) for i, node in enumerate(nodes)])
        for i, build in enumerate(arguments.build):
            ms, calls, cpu_us = (statistics.median(each[i][figure] for each in results) for figure in range(3))
            print(f"{build}: {ms:.1f} ms, {calls:.1f} messages and {cpu_us:,.0f} us of CPU time for each change; "
                  f"{nodes[i].memory_kib()[1]:,} KiB of memory")
    finally:
        for node in nodes:
            node.close()
        shutil.rmtree(folder, ignore_errors=True)


main()
