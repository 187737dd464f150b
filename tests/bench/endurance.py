#!/usr/bin/env python3
"""Measures a node over a long time (`soak`: half an hour of mixed load), with many keys (`growth`: 10,000,000 keys beside
10,000), its memory and the time after a crash until it answers again (`memory`: --keys, beside etcd), and three nodes
with slow disks (`slow`: each disk writes at most 100 times per second, which needs root and cgroups of version 1).
"""
import argparse
import os
import shutil
import statistics
import sys
import tempfile
import time

import compare
import servers

SLICE_S, RESPONDER_S = 15, 3
PARTS = 6  # the soak's table
GROWTH_ROUNDS, GROWTH_S = 5, 5
FEW, MANY, MEMORY = 10_000, 10_000_000, 1_000_000
SAYS_S = 60
SLOW_WRITES = 100  # per second and node


def say(text):
    print(text, file=sys.stderr)


def run_load(server, build, operation, seconds, keys=FEW):
    result = compare.load(server, build, "--operation", operation, "--connections", "64", "--seconds", str(seconds),
                          "--keys", str(keys))
    if result["bad"] or result["unanswered"]:
        raise RuntimeError(f"{server.name}: {result['bad']} failed, {result['unanswered']} unanswered")
    return result["per_second"]


def soak(folder, arguments):
    """Ratios to the responder in the same minute: because the speed of the machine changes."""
    node, responder = (kind(folder, 1, arguments.build) for kind in (servers.Conure, servers.Responder))
    rows, begun, said = [], time.monotonic(), 0
    try:
        compare.load(node, arguments.build, "--fill")
        while time.monotonic() - begun < arguments.minutes * 60:
            rate = run_load(node, arguments.build, "mixed", SLICE_S)
            ceiling = run_load(responder, arguments.build, "mixed", RESPONDER_S)
            rows.append((rate, rate / ceiling, *node.memory_kib(), node.descriptors()))
            if time.monotonic() - said > SAYS_S:
                said = time.monotonic()
                say(f"{(said - begun) / 60:.0f} min: {rate:,.0f}/s, {rate / ceiling:.3f} of the responder, "
                    f"{rows[-1][2] / 1024:.0f} MiB, {rows[-1][4]} descriptors")
    finally:
        node.close(), responder.close()
    print("| part | per second | of the responder | resident MiB | without mapped files | descriptors |\n|---|---|---|---|---|---|")
    parts = [rows[len(rows) * i // PARTS:len(rows) * (i + 1) // PARTS] for i in range(PARTS)]
    for number, part in enumerate(part for part in parts if part):
        middle = [statistics.median(column) for column in zip(*part)]
        print(f"| {number + 1} of {PARTS} | {middle[0]:,.0f} | {middle[1]:.3f} | {middle[2] / 1024:.1f} | "
              f"{middle[3] / 1024:.1f} | {middle[4]:.0f} |")


def growth(folder, arguments):
    few, many = (servers.Conure(os.path.join(folder, name), 1, arguments.build) for name in ("few", "many"))
    rates = []
    try:
        for server, keys in ((few, FEW), (many, MANY)):
            say(f"{keys:,} keys")
            compare.load(server, arguments.build, "--fill", "--keys", str(keys))
        for number in range(GROWTH_ROUNDS):
            say(f"round {number + 1}")
            for operation in ("put", "get"):
                pair = [run_load(server, arguments.build, operation, GROWTH_S, keys)
                        for server, keys in ((few, FEW), (many, MANY))]
                rates.append((operation, *pair))
    finally:
        few.close(), many.close()
    for operation in ("put", "get"):
        pairs = [(a, b) for name, a, b in rates if name == operation]
        ratios = [b / a for a, b in pairs]
        print(f"{operation}: {statistics.median(a for a, _ in pairs):,.0f}/s with {FEW:,} keys, "
              f"{statistics.median(b for _, b in pairs):,.0f}/s with {MANY:,}: {statistics.median(ratios):.2f}x "
              f"({min(ratios):.2f}..{max(ratios):.2f})")


def memory(folder, arguments):
    for kind in (servers.Conure, servers.Etcd3):
        if kind.program and not shutil.which(kind.program):
            say(f"{kind.program} is not installed; left out")
            continue
        server = kind(folder, 1, arguments.build)
        try:
            compare.load(server, arguments.build, "--fill", "--keys", str(arguments.keys))
            run_load(server, arguments.build, "mixed", GROWTH_S, arguments.keys)
            resident, own = server.memory_kib()
            restart_s = server.restart_s()
            print(f"{server.name}: {arguments.keys:,} keys, {resident / 1024:.0f} MiB resident, {own / 1024:.0f} "
                  f"without mapped files; after a crash, it answers again after {restart_s:.1f} s", flush=True)
        finally:
            server.close()


def slow_disks(server):
    """Limits the writes of each node, and returns the groups, which must be removed."""
    device = os.stat(server.folder).st_dev
    groups = []
    for node in server.nodes:
        groups.append(f"/sys/fs/cgroup/blkio/bench-{node.child.pid}")
        os.mkdir(groups[-1])
        with open(f"{groups[-1]}/blkio.throttle.write_iops_device", "w") as limit:
            limit.write(f"{os.major(device)}:{os.minor(device)} {SLOW_WRITES}")
        for pid in node.pids():
            with open(f"{groups[-1]}/cgroup.procs", "w") as processes:
                processes.write(str(pid))
    return groups


def slow(folder, arguments):
    """Half of the requests are PUTs."""
    node, groups, begun, refused = servers.Conure(folder, 3, arguments.build), [], time.monotonic(), 0
    try:
        compare.load(node, arguments.build, "--fill")
        groups, term = slow_disks(node), node.nodes[0].figures()["conure_raft_term"]
        print("| minute | per second | p50 ms | p99 ms | slowest ms | elections | refused |\n|---|---|---|---|---|---|---|")
        while time.monotonic() - begun < arguments.minutes * 60:
            result = compare.load(node, arguments.build, "--operation", "mixed", "--connections", "64", "--seconds", "60")
            refused += result["bad"] + result["unanswered"]
            print(f"| {(time.monotonic() - begun) / 60:.0f} | {result['per_second']:,.0f} | {result['p50_us'] / 1000:.0f} | "
                  f"{result['p99_us'] / 1000:.0f} | {result['most_us'] / 1000:.0f} | "
                  f"{node.nodes[0].figures()['conure_raft_term'] - term:.0f} | {refused} |", flush=True)
    finally:
        node.close()
        for group in groups:
            os.rmdir(group)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("what", choices=["soak", "growth", "memory", "slow"])
    parser.add_argument("--minutes", type=float, default=30, help="of soak and slow (30)")
    parser.add_argument("--keys", type=int, default=MEMORY, help=f"of memory ({MEMORY:,})")
    parser.add_argument("--build", default="build", help="the build folder (build)")
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    folder = tempfile.mkdtemp(prefix="endurance-", dir=arguments.build)
    try:
        {"soak": soak, "growth": growth, "memory": memory, "slow": slow}[arguments.what](folder, arguments)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
