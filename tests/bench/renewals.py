#!/usr/bin/python3
"""Measures the highest rate of lease renewals through etcd's API, beside the etcd on the PATH.

Three nodes of each run at the same time, and are measured in turns. Each keep-alive stream has a fixed number of
renewals in flight. Several numbers of streams are tried, because etcd serves one renewal of a stream at a time.
"""
import argparse
import asyncio
import collections
import contextlib
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time

import servers

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "lib"))
from renewal_load import GrpcClient, Stream, grpc_message, slow_link  # noqa: E402

LEASES, TTL_S = 10000, 3600
MESSAGES = [grpc_message(number) for number in range(1, LEASES + 1)]


class Cluster(servers.Server):
    """`endpoints` begins with the leader."""

    def __init__(self, stack: contextlib.ExitStack, build: str, delay_s: float) -> None:
        self.endpoints = [f"127.0.0.1:{port}" for port in servers.free_ports(3)]
        self.peer_ports = servers.free_ports(3)
        self.links = [stack.enter_context(slow_link(port, delay_s)) if delay_s else port for port in self.peer_ports]
        super().__init__(stack.enter_context(tempfile.TemporaryDirectory()), 3, build)
        stack.callback(self.stop)
        leader = servers.wait_for("a leader", lambda: next(filter(self.is_leader, self.endpoints), None))
        self.endpoints.sort(key=lambda endpoint: endpoint != leader)

    @staticmethod
    def is_leader(endpoint: str) -> bool:
        status = json.loads(servers.fetch(f"http://{endpoint}/v3/maintenance/status", b"{}"))
        return status["leader"] == status["header"]["member_id"]


class Conure(Cluster):
    name = "conure"

    def start(self) -> None:
        http = [f"127.0.0.1:{port}" for port in servers.free_ports(3)]
        for i in range(3):
            self.spawn(f"{self.build}/conure-launch", "--node-id", f"n{i}", "--data-dir", f"{self.folder}/n{i}",
                       "--raft-addr", f"127.0.0.1:{self.peer_ports[i]}", "--raft-advertise-addr",
                       f"127.0.0.1:{self.links[i]}", "--http-addr", http[i], "--etcd-addr", self.endpoints[i],
                       *(["--seeds", f"http://{http[0]}"] if i else []))
            servers.wait_for("conure", lambda: servers.fetch(f"http://{http[i]}/readyz"))


class Etcd(Cluster):
    name = "etcd"

    def start(self) -> None:
        urls = [f"http://127.0.0.1:{port}" for port in self.links]
        for i in range(3):
            self.spawn("etcd", "--name", f"n{i}", "--data-dir", f"{self.folder}/n{i}", "--log-level", "error",
                       "--listen-client-urls", f"http://{self.endpoints[i]}",
                       "--advertise-client-urls", f"http://{self.endpoints[i]}",
                       "--listen-peer-urls", f"http://127.0.0.1:{self.peer_ports[i]}",
                       "--initial-advertise-peer-urls", urls[i],
                       "--initial-cluster", ",".join(f"n{n}={url}" for n, url in enumerate(urls)))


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
        clusters = [kind(stack, os.path.abspath(options.build), options.delay_ms / 1000) for kind in (Conure, Etcd)]
        for cluster in clusters:
            asyncio.run(grant_all(cluster.endpoints[0]))
        cases = [(nodes, streams, cluster) for nodes in (1, 3) for streams in options.streams for cluster in clusters]
        for nodes, streams, cluster in options.rounds * cases:
            rates[nodes, streams, cluster.name].append(asyncio.run(
                measure(cluster.endpoints[:nodes], streams, options.in_flight, options.seconds)))
    for (nodes, streams, name), each in rates.items():
        print(f"{'leader' if nodes == 1 else 'all nodes'}, {streams} streams, {name}: "
              f"median {statistics.median(each):.0f}/s of {[round(rate) for rate in each]}")
    print(f"load average {os.getloadavg()[1]:.1f}")


if __name__ == "__main__":
    main()
