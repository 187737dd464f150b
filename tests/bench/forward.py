#!/usr/bin/env python3
"""Compares requests that are sent to the leader with requests that are sent to a follower, which forwards them.

usage: forward.py [--build build] [--operation get|put] [--clusters 1] [--rounds 5] [--seconds 1]

Starts three nodes with `follower_mode: forward` and loads them with 64 connections: all to the leader, all to one
follower, or spread over all nodes. Prints the median throughput, the mean ratio to the leader's in the same round with
its standard error, and the CPU time that the leader's daemons used for each request. A single cluster can differ from
the mean by 10 %, so compare with the leader in many: `--clusters 30` takes about 10 minutes for each operation.
"""
import argparse
import json
import os
import shutil
import statistics
import subprocess
import tempfile

import servers
from support.lib.process import cpu_s_of

CONNECTIONS = 64
PROGRAMS = ("conure-httpd", "conure-raftd", "conure-storaged")


class Forwarding(servers.Conure):
    flags = ["--follower-mode", "forward"]

    def cpu_us_of(self, node):
        """CPU time of the daemons of one node."""
        return sum(cpu_s_of(pid) for pid, name in self.nodes[node].pids().items() if name in PROGRAMS) * 1e6


def load(cluster, operation, nodes, arguments, *more):
    """Requests per second, the leader's CPU time for each, and that of all processes, by program."""
    leader = cluster.leader()
    before_us, before_s = cluster.cpu_us_of(leader), cluster.cpu_s()
    addresses = [argument for node in nodes for argument in ("--address", cluster.nodes[node].http)]
    output = subprocess.run([os.path.join(arguments.build, "tests/bench/bench_load"), "--dialect", "conure", *addresses,
                             "--operation", operation, "--connections", str(CONNECTIONS), "--seconds",
                             str(arguments.seconds), "--keys", "10000", *more], stdout=subprocess.PIPE, text=True).stdout
    result = json.loads(output)
    if result["bad"]:
        print(f"{operation}: {result['bad']} requests failed")
    after_s = cluster.cpu_s()
    each_us = [(after_s[name] - before_s[name]) * 1e6 / result["good"] for name in PROGRAMS]
    return (result["per_second"], (cluster.cpu_us_of(leader) - before_us) / result["good"], *each_us,
            result["own_cpu_s"] * 1e6 / result["good"])


def measure(arguments, operations, rounds):
    """Adds the results of a new cluster to `rounds`."""
    folder = tempfile.mkdtemp(prefix="forward-", dir=arguments.build)
    cluster = Forwarding(folder, 3, arguments.build)
    try:
        leader = cluster.leader()
        places = {"leader": [leader], "follower": [(leader + 1) % 3], "all nodes": [0, 1, 2]}
        load(cluster, "put", [leader], arguments, "--fill")
        for operation in operations:
            for _ in range(arguments.rounds):
                for place, nodes in places.items():
                    rounds.setdefault((operation, place), []).append(load(cluster, operation, nodes, arguments))
    finally:
        cluster.close()
        shutil.rmtree(folder, ignore_errors=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--operation", choices=("get", "put"))
    parser.add_argument("--clusters", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=1)
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    rounds = {}
    for _ in range(arguments.clusters):
        measure(arguments, [arguments.operation] if arguments.operation else ["get", "put"], rounds)
    print("request  sent to     per second    of leader's  CPU us: leader  httpd  raftd  storaged  bench_load")
    for (operation, place), results in rounds.items():
        ratios = [own[0] / leaders[0] for own, leaders in zip(results, rounds[operation, "leader"])]
        error = statistics.stdev(ratios) / len(ratios) ** 0.5 if len(ratios) > 1 else 0
        rate, *cpu_us = [statistics.median(column) for column in zip(*results)]
        print(f"{operation:8} {place:10} {rate:11,.0f}  {statistics.mean(ratios):.3f} +- {error:.3f} " +
              " ".join(f"{us:{width}.1f}" for us, width in zip(cpu_us, (14, 6, 6, 9, 11))))


main()
