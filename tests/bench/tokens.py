#!/usr/bin/env python3
"""Measures what access tokens cost: equal nodes, half of which have tokens, get the same load in turns.

usage: tokens.py [--build build] [--rounds 40] [--seconds 1] [--operation get]

Two nodes without tokens already differ by 1 to 2 %, so there are several of each kind. Prints the median CPU time for each
request, the median throughput, and the medians of the ratios of all rounds.
"""
import argparse
import json
import os
import shutil
import statistics
import subprocess
import tempfile

import servers

TOKENS = 10
NODES = 3  # of each kind


def create_tokens(node):
    """Returns one that may read and write the keys of bench_load only because of the last of its prefixes."""
    for number in range(TOKENS):
        rights = ["--read", "app/", "--read", "", "--write", "app/", "--write", ""]
        token = node.nodes[0].shell("token", "create", f"client{number}", *rights)
    return token


def load(node, token, operation, arguments, *more):
    """CPU microseconds of all daemons for each request, and requests per second."""
    before = sum(node.cpu_s().values())
    output = subprocess.run([os.path.join(arguments.build, "tests/bench/bench_load"), "--dialect", "conure", "--address",
                             node.address, "--operation", operation, "--seconds", str(arguments.seconds), *more],
                            env={**os.environ, "CONURE_TOKEN": token}, stdout=subprocess.PIPE, check=True, text=True).stdout
    result = json.loads(output)
    if result.get("bad"):
        raise SystemExit(f"{result['bad']} requests failed")
    return (sum(node.cpu_s().values()) - before) * 1e6 / result["good"], result["per_second"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=40)
    parser.add_argument("--seconds", type=int, default=1)
    parser.add_argument("--operation", default="get")
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    folder = tempfile.mkdtemp(prefix="tokens-", dir=arguments.build)
    nodes, tokens = [], []  # the even ones are without tokens
    try:
        for i in range(2 * NODES):
            os.mkdir(os.path.join(folder, str(i)))
            nodes.append(servers.Conure(os.path.join(folder, str(i)), 1, arguments.build))
            tokens.append(create_tokens(nodes[i]) if i % 2 else "")
            load(nodes[i], tokens[i], "put", arguments, "--fill")
        rounds = []
        for number in range(arguments.rounds):
            order = [(number + i) % len(nodes) for i in range(len(nodes))]
            results = {i: load(nodes[i], tokens[i], arguments.operation, arguments)
                       for i in (order if number % 2 else reversed(order))}
            rounds.append([[statistics.mean(results[i][figure] for i in range(kind, len(nodes), 2)) for kind in (0, 1)]
                           for figure in (0, 1)])
        for figure, name in enumerate(("us of CPU time for each request", "requests per second")):
            without, with_tokens = (statistics.median(each[figure][kind] for each in rounds) for kind in (0, 1))
            ratio = statistics.median(each[figure][1] / each[figure][0] for each in rounds)
            print(f"{arguments.operation}: {without:,.2f} {name} without tokens, {with_tokens:,.2f} with {TOKENS} "
                  f"(median of the ratios: {ratio:.3f})")
    finally:
        for node in nodes:
            node.close()
        shutil.rmtree(folder, ignore_errors=True)


main()
