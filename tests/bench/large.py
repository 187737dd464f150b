#!/usr/bin/env python3
"""Measures how much large writes delay the small requests of other clients.

usage: large.py [--builds build...] [--etcd] [--value-bytes 65536] [--nodes 1] [--rounds 3] [--seconds 2] [--warm-up 8]

16 clients send small PUTs, then small GETs, first alone, and then beside 16 clients that write large values as fast as
possible. With several build folders, their nodes are measured in turns, and with --etcd also those of etcd (v2 HTTP).
The first build folder provides bench_load and the space for the data.
"""
import argparse
import json
import os
import shutil
import statistics
import subprocess
import tempfile

import servers

CLIENTS = 16


def start(build, node, operation, value_bytes, seconds, *more):
    """Values of each size have keys of their own."""
    return subprocess.Popen([os.path.join(build, "tests/bench/bench_load"), "--dialect", node.dialect, "--address",
                             node.address, "--operation", operation, "--connections", str(CLIENTS), "--seconds",
                             str(seconds), "--value-bytes", str(value_bytes), "--keys", "1000", "--first-key",
                             str(value_bytes * 1000), *more], stdout=subprocess.PIPE, text=True)


def result_of(load):
    result = json.loads(load.communicate()[0])
    if result["bad"] or result["unanswered"]:
        raise SystemExit(f"requests failed: {result}")
    return result


def measure(node, arguments):
    """The result of each load, by its name."""
    results, seconds, build = {}, arguments.seconds, arguments.builds[0]
    result_of(start(build, node, "put", 100, seconds, "--fill"))
    for operation in "put", "get":
        results[f"small {operation}, alone"] = result_of(start(build, node, operation, 100, seconds))
    results["large put, alone"] = result_of(start(build, node, "put", arguments.value_bytes, arguments.warm_up))
    for operation in "put", "get":
        large = start(build, node, "put", arguments.value_bytes, seconds)
        results[f"small {operation}, beside"] = result_of(start(build, node, operation, 100, seconds))
        results[f"large put, beside {operation}"] = result_of(large)
    return results


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--builds", nargs="+", default=["build"])
    parser.add_argument("--etcd", action="store_true", help="measure etcd as well")
    parser.add_argument("--value-bytes", type=int, default=65536)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2, help="of each small load (2)")
    parser.add_argument("--warm-up", type=int, default=8, help="seconds of large writes before the small requests (8)")
    arguments = parser.parse_args()
    made = [(servers.Conure, build) for build in arguments.builds]
    made += [(servers.Etcd2, arguments.builds[0])] if arguments.etcd else []
    rounds = {one: [] for one in made}
    for _ in range(arguments.rounds):
        for kind, build in made:
            folder, node = tempfile.mkdtemp(prefix="large-", dir=arguments.builds[0]), None
            try:
                node = kind(folder, arguments.nodes, os.path.abspath(build))
                rounds[kind, build].append(measure(node, arguments))
            finally:
                if node:
                    node.close()
                shutil.rmtree(folder, ignore_errors=True)
    for (kind, build), results in rounds.items():
        print(f"{kind.name} ({build}): {arguments.value_bytes} bytes, medians of {arguments.rounds} rounds")
        for name in results[0]:
            rate, half, most = (statistics.median(each[name][figure] for each in results)
                                for figure in ("per_second", "p50_us", "p99_us"))
            print(f"  {name:21} {rate:7.0f}/s  50 % {half / 1000:6.1f} ms  99 % {most / 1000:6.1f} ms")


main()
