#!/usr/bin/python3
"""Leases that are renewed in time do not expire under load, and a stream of gRPC keeps the order of its renewals.

usage: CONURE_BIN=BUILD renewals.py [CLASS[.TEST]]

With CONURE_NIGHTLY=1, the class Distant renews 10,000 leases for five minutes through each API.
"""
import asyncio
import collections
import contextlib
import json
import os
import statistics
import sys
import time
import unittest
from typing import Coroutine

from support.lib.cluster import Cluster, one_host
from support.lib.node import Node
from support.lib.ports import port_of
from support.lib.renewal_load import GrpcClient, HttpClient, Stream, grpc_message, slow_link
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, exceeds

IS_NIGHTLY = os.environ.get("CONURE_NIGHTLY") == "1"
LEASES, SECONDS = (10000, 300) if IS_NIGHTLY else (1500, 9)
TTL_S, PERIOD_S, STEPS = 6, 3, 30  # in each step of a period, a part of the leases is renewed
DELAY_S = 0.1  # between two nodes, in each direction


def leases_of(node: Node) -> set[int]:
    return {int(each["ID"]) for each in node.v3("lease/leases").get("leases", [])}


def distant_nodes(test: unittest.TestCase) -> list[Node]:
    """Their syncs are slow, too."""
    build = os.environ["CONURE_BIN"]
    slow_sync = {"LD_PRELOAD": f"{build}/tests/support/harness/slow_sync_preload.so",
                 "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    cluster = Cluster(build, "--follower-mode=forward", hosts=one_host(3), environment=slow_sync)
    for node in cluster.nodes:
        node.settings["raft_advertise_addr"] = f"127.0.0.1:{test.enterContext(slow_link(port_of(node.raft), DELAY_S))}"
    return test.enterContext(cluster).nodes


class Load:
    """Renews each lease at one node, with one keep-alive stream for each node like etcd's client."""

    def __init__(self, nodes: list[Node], apis: list[str]) -> None:
        self.nodes, self.http = nodes, []
        self.etcd = [GrpcClient(node.etcd) for node in nodes]
        self.apis, self.counts, self.late_s = apis, collections.Counter(), []
        self.streams: dict[int, Stream] = {}
        self.sent_at: dict[int, float] = {}  # of each lease that was granted
        self.neglected: set[int] = set()  # by this process, because the machine was slow
        self.tasks: set[asyncio.Task] = set()

    def start(self, work: Coroutine) -> None:
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.on_done)

    def on_done(self, task: asyncio.Task) -> None:
        self.tasks.remove(task)
        if not task.cancelled():
            self.counts["exceptions"] += bool(task.exception())
            task.result()  # prints it

    async def write(self, client: HttpClient) -> None:
        while True:
            self.counts.update(writes=int(await client.call("PUT", "/kv/a", "1") == b"OK\n"))

    async def abandon(self) -> None:
        """Shows that time passes, and makes the leader expire leases all the time."""
        granted = json.loads(await self.http[0].call("POST", f"/leases?ttl={TTL_S}s") or "{}")
        due_at = time.monotonic() + TTL_S
        await asyncio.sleep(TTL_S)
        if "id" not in granted:
            return
        while b'"status":404' not in await self.http[0].call("GET", f"/leases/{granted['id']}"):
            await asyncio.sleep(0.1)
        self.late_s.append(time.monotonic() - due_at)

    async def grant(self, number: int) -> None:
        began = time.monotonic()
        if await self.etcd[number % 3].grant(number, TTL_S):
            self.sent_at[number] = began
            if time.monotonic() - began > PERIOD_S - 0.5:  # it may have missed its step
                await self.renew(number)

    def on_http_response(self, body: bytes) -> None:
        self.counts["http"] += b'"ttl_s"' in body

    async def renew(self, number: int) -> None:
        if time.monotonic() - self.sent_at[number] > TTL_S - 1:
            self.neglected.add(number)
        self.sent_at[number] = time.monotonic()
        self.counts["sent"] += 1
        node = number % 3
        if self.apis[number % len(self.apis)] == "http":
            self.http[node].send("POST", f"/leases/{number}", "", self.on_http_response)
            return
        if node not in self.streams or self.streams[node].has_ended:
            self.streams[node] = await self.etcd[node].keep_alive(
                TTL_S, lambda _, renewed, lost: self.counts.update(etcd=renewed))
        self.streams[node].send(grpc_message(number))

    async def keep_renewing(self) -> None:
        began = time.monotonic()
        for step in range(sys.maxsize):
            await asyncio.sleep(began + step * PERIOD_S / STEPS - time.monotonic())
            for number in range(1 + step % STEPS, LEASES + 1, STEPS):
                if step < STEPS:
                    self.start(self.grant(number))
                elif number in self.sent_at:
                    await self.renew(number)
            if step % 10 == 0:
                self.start(self.abandon())

    async def run(self) -> set[int]:
        """Returns the leases that exist at the end."""
        self.http = [HttpClient(node.http) for node in self.nodes]
        for client in 2 * self.http:
            self.start(self.write(client))
        self.start(self.keep_renewing())
        await asyncio.sleep(SECONDS)
        while len(self.late_s) < PERIOD_S + 1:  # then the last lease would have expired without renewals
            await asyncio.sleep(0.1)
        found = await asyncio.to_thread(leases_of, self.nodes[0])
        for task in self.tasks:
            task.cancel()
        for client in self.http + self.etcd:
            client.close()
        return found


class Distant(unittest.TestCase):
    """Three nodes, 100 ms apart, whose syncs take 20 ms, with six writers."""

    def check(self, *apis: str) -> None:
        load = Load(distant_nodes(self), list(apis))
        found = asyncio.run(asyncio.wait_for(load.run(), SECONDS + PATIENCE_S))
        renewed = set(load.sent_at) - (set() if IS_NIGHTLY else load.neglected)
        print(f"{len(renewed - found)} of {len(renewed)} leases expired; renewals and writes: {dict(load.counts)}; "
              f"{len(load.late_s)} leases without renewals were {statistics.median(load.late_s):.1f} s late, "
              f"at most {max(load.late_s):.1f} s; load average {os.getloadavg()[1]:.1f}")
        self.assertEqual((len(renewed - found), load.counts["exceptions"]), (0, 0))
        self.assertGreaterEqual(len(renewed), LEASES if IS_NIGHTLY else 1)
        self.assertTrue(all(load.counts[name] for name in (*apis, "writes")))
        if IS_NIGHTLY:  # some are still in flight
            self.assertGreaterEqual(sum(load.counts[api] for api in apis), 0.99 * load.counts["sent"])
        self.assertFalse(exceeds(statistics.median(load.late_s), PERIOD_S), "time passed too slowly for this test")

    @unittest.skipIf(IS_NIGHTLY, "the others take its place")
    def test_both(self) -> None:
        self.check("http", "etcd")

    @unittest.skipUnless(IS_NIGHTLY, "it takes five minutes")
    def test_http(self) -> None:
        self.check("http")

    @unittest.skipUnless(IS_NIGHTLY, "it takes five minutes")
    def test_etcd(self) -> None:
        self.check("etcd")


class Streams(unittest.TestCase):
    def test_responses_of_one_stream_have_the_order_of_its_messages(self) -> None:
        node, = self.enterContext(Cluster(os.environ["CONURE_BIN"], hosts=one_host(1))).nodes
        numbers = [1 + i % 3 for i in range(40000)]  # more than a stream may have in flight

        async def renew() -> bytes:
            with contextlib.closing(GrpcClient(node.etcd)) as client:
                self.assertTrue(await client.grant(1, 100) and await client.grant(3, 120))
                return await client.call("LeaseKeepAlive", b"".join(map(grpc_message, numbers)))
        data, at = asyncio.run(asyncio.wait_for(renew(), PATIENCE_S)), 0
        for number in numbers:
            at += 5 + data[at + 4]
            self.assertTrue(data.endswith({1: b"\x10\x01\x18d", 2: b"\x10\x02", 3: b"\x10\x03\x18x"}[number], 0, at))
        self.assertEqual(at, len(data))


if __name__ == "__main__":
    run_tests()
