#!/usr/bin/python3
"""Measures the highest rate of lease renewals through etcd's API, beside the etcd on the PATH.

Three nodes of each run at the same time, and are measured in turns. Each keep-alive stream has a fixed number of
renewals in flight. Several numbers of streams are tried, because etcd serves one renewal of a stream at a time.
"""
import argparse
import asyncio
import collections
import contextlib
import os
import statistics
import time

from support.lib.cluster import Cluster, EtcdCluster, one_host
from support.lib.ports import port_of
from support.lib.renewal_load import GrpcClient, Stream, grpc_message, slow_link

LEASES, TTL_S = 10000, 3600
MESSAGES = [grpc_message(number) for number in range(1, LEASES + 1)]


def start(stack: contextlib.ExitStack, cluster: Cluster, delay_s: float) -> list[str]:
    """Returns the addresses of etcd's API, beginning with the leader."""
    for node in cluster.nodes if delay_s else []:
        port = stack.enter_context(slow_link(port_of(node.raft), delay_s))
        node.settings["raft_advertise_addr"] = f"127.0.0.1:{port}"
    leader = stack.enter_context(cluster).leader()
    return cluster.addresses[leader:] + cluster.addresses[:leader]


async def grant_all(endpoint: str) -> None:
    async def grant(first: int) -> None:
        for number in range(first, LEASES + 1, 1000):
            assert await client.grant(number, TTL_S)
    with contextlib.closing(GrpcClient(endpoint)) as client:
        await asyncio.gather(*map(grant, range(1, 1001)))


async def measure(endpoints: list[str], streams: int, in_flight: int, seconds: float) -> float:
    """Renewals per second, after one second of warm-up."""
    clients, counts = [GrpcClient(endpoint) for endpoint in endpoints], collections.Counter()

    def send(stream: Stream, count: int) -> None:
        first = counts["sent"] % LEASES
        counts["sent"] += count
        stream.send(b"".join(MESSAGES[(first + i) % LEASES] for i in range(count)))

    def on_responses(stream: Stream, renewed: int, lost: int) -> None:
        counts["renewed"] += renewed
        if not stream.has_ended:
            send(stream, renewed + lost)
    opened = [await clients[i % len(clients)].keep_alive(TTL_S, on_responses) for i in range(streams)]
    for stream in opened:
        send(stream, max(in_flight // streams, 1))
    await asyncio.sleep(1)
    before, began = counts["renewed"], time.monotonic()
    await asyncio.sleep(seconds)
    for client in clients:
        client.close()
    return (counts["renewed"] - before) / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--delay-ms", type=float, default=0, help="between nodes, in each direction")
    parser.add_argument("--streams", type=int, nargs="+", default=[3, 90, 3000])
    parser.add_argument("--in-flight", type=int, default=30000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    options = parser.parse_args()
    rates = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        build, delay_s = os.path.abspath(options.build), options.delay_ms / 1000
        endpoints = {"conure": start(stack, Cluster(build, hosts=one_host(3)), delay_s),
                     "etcd": start(stack, EtcdCluster(None, "--log-level=error", hosts=one_host(3)), delay_s)}
        for addresses in endpoints.values():
            asyncio.run(grant_all(addresses[0]))
        cases = [(nodes, streams, name) for nodes in (1, 3) for streams in options.streams for name in endpoints]
        for nodes, streams, name in options.rounds * cases:
            rates[nodes, streams, name].append(asyncio.run(
                measure(endpoints[name][:nodes], streams, options.in_flight, options.seconds)))
    for (nodes, streams, name), each in rates.items():
        print(f"{'leader' if nodes == 1 else 'all nodes'}, {streams} streams, {name}: "
              f"median {statistics.median(each):.0f}/s of {[round(rate) for rate in each]}")
    print(f"load average {os.getloadavg()[1]:.1f}")


if __name__ == "__main__":
    main()
