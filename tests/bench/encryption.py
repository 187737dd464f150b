#!/usr/bin/env python3
"""Measures what encryption between nodes costs, and how strangers on the Raft port disturb a cluster.

usage: encryption.py [--build build] [--rounds 11] [--seconds 2]

Starts two clusters of three nodes, one of them with a cluster_key_file, and sends PUT requests to their leaders in turns.
In a third case, the encrypted cluster is loaded while a stranger opens 1,000 connections per second to the leader's Raft
port. Prints medians of all rounds; the ratio is the median of the ratios of the rounds.
"""
import argparse
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

import servers
from support.lib.ports import port_of

CONNECTIONS = (1, 64)
STRANGERS_PER_SECOND = 1000


class Plain(servers.Conure):
    name = "plain"


class Encrypted(servers.Conure):
    name = "encrypted"


def open_connections(port):
    """Runs until it is killed. Each connection sends a few bytes and remains open for 0.2 s."""
    held, begun, count = [], time.monotonic(), 0
    while True:
        while count < (time.monotonic() - begun) * STRANGERS_PER_SECOND:
            one = socket.socket()
            one.setblocking(False)
            one.connect_ex(("127.0.0.1", port))
            held.append(one)
            count += 1
            if len(held) > STRANGERS_PER_SECOND // 5:
                held.pop(0).close()
        time.sleep(0.002)


def load(cluster, connections, arguments):
    done = subprocess.run([os.path.join(arguments.build, "tests/bench/bench_load"), "--dialect", "conure", "--address",
                           cluster.address, "--operation", "put", "--connections", str(connections), "--seconds",
                           str(arguments.seconds), "--keys", "10000"], stdout=subprocess.PIPE, text=True, check=True)
    result = json.loads(done.stdout)
    if result["bad"]:
        print(f"{cluster.name}: {result['bad']} requests failed")
    return result["p50_us"], result["p99_us"], result["per_second"]


def load_with_strangers(cluster, connections, arguments):
    port = port_of(cluster.nodes[cluster.leader()].raft)
    strangers = subprocess.Popen([sys.executable, __file__, "--strangers", str(port)])
    try:
        return load(cluster, connections, arguments)
    finally:
        strangers.kill()
        strangers.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=11)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--strangers", type=int, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.strangers:
        open_connections(arguments.strangers)
    arguments.build = os.path.abspath(arguments.build)
    folder = tempfile.mkdtemp(prefix="encryption-", dir=arguments.build)
    clusters = []
    try:
        clusters.append(Plain(folder, 3, arguments.build))
        clusters.append(Encrypted(folder, 3, arguments.build, has_key=True))
        cases = {"plain": (load, clusters[0]), "encrypted": (load, clusters[1]),
                 "with strangers": (load_with_strangers, clusters[1])}
        print("connections  case            p50 us  of plain  p99 us  per second")
        for connections in CONNECTIONS:
            rounds = []
            for i in range(arguments.rounds):  # in another order each time, because a case disturbs the next one
                order = list(cases) if i % 2 else list(reversed(cases))
                rounds.append({name: cases[name][0](cases[name][1], connections, arguments) for name in order})
            for name in cases:
                p50_us, p99_us, rate = (statistics.median(column) for column in zip(*(each[name] for each in rounds)))
                ratio = statistics.median(each[name][0] / each["plain"][0] for each in rounds)
                print(f"{connections:11}  {name:14} {p50_us:7,.0f} {ratio:9.2f} {p99_us:7,.0f} {rate:11,.0f}", flush=True)
    finally:
        for cluster in clusters:
            cluster.close()
        shutil.rmtree(folder, ignore_errors=True)


main()
