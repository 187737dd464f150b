#!/usr/bin/env python3
"""Measures how much a backup delays writes: 64 clients write random keys, without and with a backup in turns.

usage: backup.py [--build build] [--keys 1000000] [--rounds 3] [--seconds 8] [--nodes 1]

Prints the 99th percentile of the latency, the duration and size of a backup, and the memory of the daemons.
"""
import argparse
import json
import os
import shutil
import statistics
import subprocess
import tempfile
import threading
import time

import servers


def load(node, arguments, *more):
    output = subprocess.run([os.path.join(arguments.build, "tests/bench/bench_load"), "--dialect", "conure", "--address",
                             node.address, "--keys", str(arguments.keys), *more],
                            stdout=subprocess.PIPE, check=True, text=True).stdout
    result = json.loads(output)
    if result.get("bad"):
        raise SystemExit(f"{result['bad']} requests failed")
    return result


def back_up(node, arguments, folder, ends, durations):
    """One backup after the other, until the load has ended. Checks the last one."""
    file = os.path.join(folder, "backup")
    while not ends.is_set():
        began = time.monotonic()
        subprocess.run([os.path.join(arguments.build, "conure-repl"), "--server", f"http://{node.address}", "backup", file],
                       stdout=subprocess.DEVNULL, check=True)
        durations.append(time.monotonic() - began)


def measure(node, arguments, folder, durations):
    """Returns the latency without and with backups, in milliseconds."""
    times = []
    for has_backup in False, True:
        ends = threading.Event()
        thread = threading.Thread(target=back_up, args=(node, arguments, folder, ends, durations))
        if has_backup:
            thread.start()
        result = load(node, arguments, "--operation", "put", "--seconds", str(arguments.seconds))
        ends.set()
        if has_backup:
            thread.join()
        times.append(result["p99_us"] / 1000)
        print(f"  {'with' if has_backup else 'without'} a backup: {result['good'] / arguments.seconds:.0f} writes/s, "
              f"p99 {times[-1]:.1f} ms", flush=True)
    return times


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--keys", type=int, default=1000000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--nodes", type=int, default=1)
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    folder = tempfile.mkdtemp(prefix="backup-", dir=arguments.build)
    node = None
    durations = []
    try:
        node = servers.Conure(folder, arguments.nodes, arguments.build)
        load(node, arguments, "--fill")
        before = node.memory_kib()[1]
        rounds = [measure(node, arguments, folder, durations) for _ in range(arguments.rounds)]
        without, with_backup = (statistics.median(each[i] for each in rounds) for i in (0, 1))
        size = os.path.getsize(os.path.join(folder, "backup"))
        subprocess.run([os.path.join(arguments.build, "conure-storaged"), "--check", os.path.join(folder, "backup")],
                       stdout=subprocess.DEVNULL, check=True)
        print(f"p99 {without:.1f} ms without, {with_backup:.1f} ms with a backup (ratio {with_backup / without:.2f}); a backup of "
              f"{size / 1e6:.0f} MB takes {statistics.median(durations):.1f} s; memory without files {before / 1024:.0f} MiB "
              f"before, {node.memory_kib()[1] / 1024:.0f} MiB after")
    finally:
        if node:
            node.close()
        shutil.rmtree(folder, ignore_errors=True)


main()
