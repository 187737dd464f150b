#!/usr/bin/env python3
"""Measures puts and linearizable gets of one client if the nodes are far apart, beside etcd.

usage: distance.py [--round-trip-ms 150] [--requests 20] BUILD [BUILD ...]

The client is next to its node, and uses etcd's JSON API. The timeouts follow the manual's advice for this distance.
"""
import argparse
import random
import statistics
import time
from typing import Callable

from support.lib.cluster import Cluster, EtcdCluster
from support.lib.distance import HOST, Link, enter_network


def seconds_of(request: Callable[[], object], round_trip_s: float) -> float:
    time.sleep(random.uniform(0, round_trip_s))  # so that requests do not keep step with heartbeats
    began = time.monotonic()
    request()
    return time.monotonic() - began


def measure(name: str, cluster: Cluster, round_trip_s: float, count: int) -> None:
    for node in cluster.nodes:
        Link(node, round_trip_s)
    with cluster:
        leader = cluster.leader()
        for role, node in ("leader", cluster.nodes[leader]), ("follower", cluster.nodes[leader - 1]):
            for method in "put", "range":
                times = [seconds_of(lambda: node.v3(f"kv/{method}", key=b"k"), round_trip_s) for _ in range(count)]
                median = statistics.median(times)
                print(f"{name}: {method} at the {role}: median {median:.3f} s ({min(times):.3f} to {max(times):.3f}), "
                      f"{median / round_trip_s:.1f} round trips", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("builds", nargs="+")
    parser.add_argument("--round-trip-ms", type=int, default=150)
    parser.add_argument("--requests", type=int, default=20)
    options = parser.parse_args()
    enter_network()
    heartbeat_ms = max(100, options.round_trip_ms)
    flags = f"--heartbeat-interval={heartbeat_ms}", f"--election-timeout={10 * heartbeat_ms}"
    clusters = {build: Cluster(build, "--insecure", *(f"{flag}ms" for flag in flags), hosts=[HOST] * 3, has_key=True)
                for build in options.builds}
    for name, cluster in (clusters | {"etcd": EtcdCluster(None, *flags, hosts=[HOST] * 3)}).items():
        measure(name, cluster, options.round_trip_ms / 1000, options.requests)


if __name__ == "__main__":
    main()
