#!/usr/bin/env python3
"""Measures the speed of a backup under writes, and how much it delays them.

The builds take turns, each without and with a backup, and every round counts. The backup is
discarded, so that it does not compete for the disk.
"""
import argparse
import contextlib
import json
import os
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import servers


def slow_syncs(folder, ms):
    """The environment of a program whose syncs take so much longer, as on a network volume."""
    source = f"""#include <sys/syscall.h>
                 #include <unistd.h>
                 int fdatasync(int fd) {{ usleep({ms} * 1000); return syscall(SYS_fdatasync, fd); }}"""
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", f"{folder}/slow.so", "-"], input=source, text=True,
                   check=True)
    return {"LD_PRELOAD": f"{folder}/slow.so"} if ms else None


def load(node, options, *more):
    command = [os.path.join(options.builds[0], "tests/bench/bench_load"), "--dialect", "conure", "--address",
               node.address, "--keys", str(options.keys), "--value-bytes", str(options.value_bytes), *more]
    result = json.loads(subprocess.check_output(command))
    if result.get("bad"):
        raise SystemExit(f"{result['bad']} requests failed")
    return result


def write(node, options):
    result = load(node, options, "--operation", "put", "--seconds", str(options.seconds), "--rate", str(options.rate))
    return {"writes/s": result["good"] / options.seconds, "p99 ms": result["p99_us"] / 1000}


def download(node, seconds):
    """One backup after the other. Returns MB/s."""
    end, size = time.monotonic() + seconds, 0
    while (left := end - time.monotonic()) > 0.01:
        curl = subprocess.run(["curl", "--silent", "--fail", "--output", os.devnull, "--max-time", f"{left:.2f}",
                               "--write-out", "%{size_download}", f"http://{node.address}/backup"],
                              stdout=subprocess.PIPE)
        if curl.returncode not in (0, 28):  # 28: the time is over
            raise SystemExit(f"the backup has failed: curl's exit code is {curl.returncode}")
        size += int(curl.stdout)
    return size / seconds / 1e6


def measure(node, options):
    alone = write(node, options)
    with ThreadPoolExecutor() as thread:
        speed = thread.submit(download, node, options.seconds)
        beside = write(node, options)
    return {"backup MB/s": speed.result()} | beside | {f"{name} without": value for name, value in alone.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("builds", nargs="+", type=os.path.abspath)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--keys", type=int, default=50000)
    parser.add_argument("--value-bytes", type=int, default=2000)
    parser.add_argument("--rate", type=int, default=0, help="of writes; 0: as fast as 64 clients can")
    parser.add_argument("--sync-ms", type=int, default=0, help="added to each sync")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="backup-", dir=options.builds[0]))
        nodes, rounds = {}, {build: [] for build in options.builds}
        environment = slow_syncs(folder, options.sync_ms)
        for build in options.builds:
            nodes[build] = servers.Conure(folder, options.nodes, build, environment=environment)
            stack.callback(nodes[build].close)
            load(nodes[build], options, "--fill")
        for number in range(options.rounds):
            for build in options.builds[::(-1) ** number]:
                rounds[build].append(measure(nodes[build], options))
    for build, rows in rounds.items():
        print(build)
        for name in rows[0]:
            values = [row[name] for row in rows]
            print(f"  {name}: {statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})")


main()
