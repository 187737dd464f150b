#!/usr/bin/env python3
"""Measures what HTTPS costs httpd for a GET on an open connection: equal nodes get the same load in turns.

usage: https.py [--build build] [--rounds 12] [--seconds 1]

Needs wrk and openssl. Two equal nodes already differ by some tenths of a microsecond, so there are several of each kind.
Prints the median CPU time of httpd for each request, and the median of the differences.
"""
import argparse
import os
import shutil
import statistics
import subprocess
import tempfile
import time

import servers
from support.lib.pki import self_signed

CONNECTIONS = 64
NODES = 3  # of each kind


def used(node):
    """CPU seconds of httpd until now, and how many requests it has answered."""
    metrics = node.nodes[0].figures()
    return node.cpu_s()["conure-httpd"], metrics["conure_http_requests_total"]


def get(node, seconds):
    """CPU microseconds of httpd for each request, without the TLS handshakes at the beginning."""
    url = f"{node.nodes[0].url}/kv/k?stale=true"
    with subprocess.Popen(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds + 1}s", url], stdout=subprocess.PIPE, text=True) as wrk:
        time.sleep(0.5)
        cpu_s, requests = used(node)
        time.sleep(seconds)
        later_cpu_s, later_requests = used(node)
        output = wrk.communicate()[0]
    if wrk.returncode or "Non-2xx" in output or "Socket errors" in output:
        raise SystemExit(output)
    return (later_cpu_s - cpu_s) * 1e6 / (later_requests - requests)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--seconds", type=int, default=1)
    arguments = parser.parse_args()
    folder = tempfile.mkdtemp(prefix="https-", dir=os.path.abspath(arguments.build))
    nodes = []  # the even ones use http
    try:
        for i in range(2 * NODES):
            tls = self_signed(folder) if i % 2 else {}
            nodes.append(servers.Conure(folder, 1, os.path.abspath(arguments.build), **tls))
            nodes[i].nodes[0].put("k", b"v" * 100)
        rounds = []
        for number in range(arguments.rounds):
            order = [(number + i) % len(nodes) for i in range(len(nodes))]
            results = {i: get(nodes[i], arguments.seconds) for i in (order if number % 2 else reversed(order))}
            rounds.append([statistics.mean(results[i] for i in range(kind, len(nodes), 2)) for kind in (0, 1)])
        http, https = (statistics.median(each[kind] for each in rounds) for kind in (0, 1))
        more = statistics.median(each[1] - each[0] for each in rounds)
        print(f"get: {http:.2f} us of CPU time with http, {https:.2f} us with https (median of the differences: {more:.2f} us)")
    finally:
        for node in nodes:
            node.close()
        shutil.rmtree(folder, ignore_errors=True)


main()
