#!/usr/bin/env python3
"""Measures what storaged needs for reads in a store of 200 MB that is in the page cache. It needs valgrind.

usage: read_cost.py BUILD [BUILD ...]

One client sends one request at a time. The instructions are those of handling the requests, without the event loop
and the sockets. They come from a run under valgrind, from which a run without requests is subtracted. The CPU time is
that of the whole loop with the kernel, and comes from a run without valgrind. Later builds are compared with the
first.
"""
import base64
import json
import pathlib
import random
import re
import subprocess
import sys
import tempfile

from support.lib.http_client import connect
from support.lib.node import STABLE_LEADER, Node

PREFIXES = {"small": (1_000_000, 100), "large": (20_000, 4096)}  # keys, and bytes of a value
LISTED = 500


def key(prefix, number):
    return f"{prefix}/{number:09}".encode()


def encoded(**fields):
    return json.dumps(fields, default=lambda data: base64.b64encode(data).decode())


def listing(prefix, keys, is_spread, **options):
    def request(numbers):
        first = numbers.randrange(PREFIXES[prefix][0] - keys) if is_spread else 0
        return "POST", "/v3/kv/range", encoded(key=key(prefix, first), range_end=key(prefix, first + keys), **options)
    return request


def spread_get(prefix):
    return lambda numbers: ("GET", f"/kv/{key(prefix, numbers.randrange(PREFIXES[prefix][0])).decode()}", None)


WORKLOADS = {  # requests under valgrind, and how they are made
    "the same 500 small values": (100, listing("small", LISTED, False)),
    "any 500 small values": (100, listing("small", LISTED, True)),
    "the same 500 values of 4 KB": (20, listing("large", LISTED, False)),
    "any 500 values of 4 KB": (20, listing("large", LISTED, True)),
    "count of any 100,000 small values": (20, listing("small", 100_000, True, count_only=True)),
    "GET of any small value": (3000, spread_get("small")),
    "GET of any value of 4 KB": (3000, spread_get("large")),
}


def fill(node):
    for prefix, (keys, size) in PREFIXES.items():
        for first in range(0, keys, 100):
            node.v3("kv/txn", success=[{"request_put": {"key": key(prefix, number), "value": b"v" * size}}
                                       for number in range(first, first + 100)])


def send(node, request, count):
    numbers, connections = random.Random(count), {"GET": connect(node.http), "POST": connect(node.etcd)}
    for _ in range(count):
        method, target, body = request(numbers)
        connections[method].request(method, target, body)
        response = connections[method].getresponse()
        assert response.read() and response.status == 200


def cpu_us(node, request, count):
    def used():
        return int(pathlib.Path(f"/proc/{node.pid('storaged')}/schedstat").read_text().split()[0]) / 1000
    send(node, request, 5 * count)
    before = used()
    send(node, request, 10 * count)
    return (used() - before) / (10 * count)


def instructions(node, folder, request, count):
    with node:
        pid = node.pid("storaged")
        send(node, request, count)
    return int(re.findall(r"(?m)^summary: (\d+)", (folder / f"counts.{pid}").read_text())[0])


def measure(build, folder):
    def new_node(prefix=()):
        return Node(build, "--http-processes=1", "--etcd-processes=1", *STABLE_LEADER, folder=folder, prefix=prefix)
    with new_node() as node:
        fill(node)
    with new_node() as node:
        times = {name: cpu_us(node, request, count) for name, (count, request) in WORKLOADS.items()}
    # The daemons' seccomp filter would also apply to valgrind, which then cannot write its counts.
    subprocess.run(["cc", "-shared", "-x", "c", "-o", folder / "no_seccomp.so", "-"], check=True,
                   input=b"int seccomp_load(void) { return 0; }")
    valgrind = ["env", f"LD_PRELOAD={folder}/no_seccomp.so", "valgrind", "--tool=callgrind", "--trace-children=yes",
                "--trace-children-skip=*raftd,*httpd,*etcdd", "--quiet", "--vgdb=no",
                "--toggle-collect=storaged_on_request", "--toggle-collect=do_steps",
                f"--callgrind-out-file={folder}/counts.%p"]
    idle = instructions(new_node(valgrind), folder, None, 0)
    return {name: ((instructions(new_node(valgrind), folder, request, count) - idle) / count, times[name])
            for name, (count, request) in WORKLOADS.items()}


def main():
    first = None
    for build in sys.argv[1:] or sys.exit(__doc__):
        with tempfile.TemporaryDirectory(prefix="conure-read-cost-") as folder:
            costs = measure(pathlib.Path(build).resolve(), pathlib.Path(folder))
        first = first or costs
        print(build)
        for name, (count, time_us) in costs.items():
            print(f"  {name}: {count:,.0f} instructions ({count / first[name][0] - 1:+.0%}), "
                  f"{time_us:,.1f} us ({time_us / first[name][1] - 1:+.0%})", flush=True)


main()
