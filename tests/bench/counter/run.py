#!/usr/bin/python3
"""Increments of one key by 50 callers, in turns with puts, a compare-and-swap loop on etcd, and Redis."""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import tempfile

from bench import servers

CALLERS = "50"
OPERATIONS = "put", "increment", "put-once", "increment-once"


def count(build, server, operation, seconds):
    """The requests that have succeeded."""
    if operation == "compare-and-swap":
        return int(subprocess.check_output([f"{build}/tests/bench/counter-loop", server.address, CALLERS, seconds]))
    result = json.loads(subprocess.check_output([
        f"{build}/tests/bench/bench_load", "--dialect", server.dialect, "--address", server.address, "--keys", "1",
        "--first-key", str(OPERATIONS.index(operation)), "--operation", operation, "--connections", CALLERS,
        "--seconds", seconds, "--value-bytes", "7"]))
    assert not result["bad"], result
    return result["good"]


def compare(build, nodes, folder, arguments):
    with contextlib.ExitStack() as stack:
        def start(kind):
            return stack.enter_context(contextlib.closing(kind(folder, nodes, build)))

        conure = start(servers.Conure)
        cases = [(conure, each) for each in OPERATIONS] + [(start(servers.Etcd3), "compare-and-swap")]
        cases += [(start(servers.Redis), "increment")] if nodes == 1 else []
        rounds = {case: [] for case in cases}
        for _ in range(arguments.rounds):
            for (server, operation), results in rounds.items():
                cpu_s = sum(server.cpu_s().values())
                good = count(build, server, operation, str(arguments.seconds))
                results.append((good / arguments.seconds, (sum(server.cpu_s().values()) - cpu_s) * 1e6 / good))
    for (server, operation), results in rounds.items():
        ratio = statistics.median(own[0] / other[0] for own, other in zip(rounds[conure, "increment"], results))
        rate, cpu_us = map(statistics.median, zip(*results))
        print(f"| {nodes} | {server.dialect}, {operation} | {rate:,.0f} | {cpu_us:,.1f} | {ratio:,.2f} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    arguments = parser.parse_args()
    subprocess.run(["go", "build", "-o", f"{arguments.build}/tests/bench/counter-loop", "."], check=True,
                   cwd=pathlib.Path(__file__).parent,
                   env=os.environ | {"GOPATH": "/usr/share/gocode", "GO111MODULE": "off"})
    print("| nodes | requests | per second | CPU µs each | increments are × |\n|--:|---|--:|--:|--:|")
    for nodes in 1, 3:
        with tempfile.TemporaryDirectory(dir=arguments.build) as folder:
            compare(arguments.build, nodes, folder, arguments)


if __name__ == "__main__":
    main()
