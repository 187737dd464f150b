#!/usr/bin/python3
"""Three nodes whose stores are four times as large as their memory, on throttled disks. Four clients list and one
takes a backup while random objects are updated. Prints the rate of the lists and the latency of the updates."""
import collections
import concurrent.futures
import multiprocessing
import os
import random
import re
import sys
import time
import unittest

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Grpc, prefix
from support.lib.page_cache import Limits, major_faults
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

MEMORY_BYTES = 256 << 20
OBJECTS = 140_000
VALUE = random.Random(1).randbytes(5000)
LISTS = 4
PREFIX = b"/registry/pods/"


def key_of(number):
    return PREFIX + b"ns%03d/pod-%08d" % (number % 500, number)


def list_objects(address, until):
    """In pages of one revision, as Kubernetes does, from a random object on. Returns the objects and the failures."""
    client, listed, failed = Grpc(address, timeout=PATIENCE_S), 0, []
    wanted = prefix(PREFIX, limit=500) | {"key": key_of(random.randrange(OBJECTS))}
    while time.monotonic() < until:
        try:
            page = client.call("Range", **wanted)
        except grpc.RpcError as error:
            failed.append(error.details())
            continue
        assert all(kv.value == VALUE for kv in page.kvs)
        listed += len(page.kvs) if time.monotonic() < until else 0
        wanted |= {"key": page.kvs[-1].key + b"\0", "revision": wanted.get("revision") or page.header.revision}
        wanted = wanted if page.more else prefix(PREFIX, limit=500)
    return listed, failed


def update_objects(clients, rate, goes_on):
    """Returns the latency of each update from the time at which it was due, and the failures."""
    began, latencies, calls = time.monotonic(), [], []
    while goes_on():
        due = began + len(calls) / rate
        time.sleep(max(0, due - time.monotonic()))
        calls.append(random.choice(clients).start("Put", key=key_of(random.randrange(OBJECTS)), value=VALUE))
        calls[-1].add_done_callback(lambda _, due=due: latencies.append(time.monotonic() - due))
    failed = [call.details() for call in calls if call.exception()]
    return sorted(latencies), failed


def take_backup(node, until):
    """Returns its bytes and seconds. The response of an incomplete backup has no end, which raises an exception."""
    began, size = time.monotonic(), 0
    with node.open("/backup") as response:
        while time.monotonic() < until and (part := response.read1(1 << 20)):
            size += len(part)
    return size, time.monotonic() - began


class BeyondMemory(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster, cls.limits = Cluster(BUILD), []
        for node in cls.cluster.nodes:
            cls.limits.append(Limits(node.name))
            cls.addClassCleanup(cls.limits[-1].close)
            cls.limits[-1].cap_memory(MEMORY_BYTES)
            node.prefix = cls.limits[-1].prefix
        cls.enterClassContext(cls.cluster)
        cls.clients = [Grpc(address, timeout=PATIENCE_S) for address in cls.cluster.addresses]
        order = random.sample(range(OBJECTS), OBJECTS)
        for at in range(0, OBJECTS, 100):
            cls.clients[0].call("Txn", success=[{"request_put": {"key": key_of(number), "value": VALUE}}
                                                for number in order[at:at + 100]])
        for node in cls.cluster.nodes:
            node.wait_until("the store is written", lambda: (node.data / "store/conure.db").stat().st_size >=
                            4 * MEMORY_BYTES)

    def state(self):
        return self.cluster.pids(), [client.call("Status").raftTerm for client in self.clients]

    def faults(self):
        return sum(major_faults(node.pid("storaged")) for node in self.cluster.nodes)

    def run_load(self, read_iops, rate, seconds, backup_seconds):
        """Updates go on until the lists and the backup have ended, and none may fail.
        Returns the bytes of the backup, and the failures of the lists."""
        for limits in self.limits:
            limits.throttle(self.cluster.folder, "read", read_iops, 125_000_000)
            limits.throttle(self.cluster.folder, "write", 3000, 125_000_000)
        state, faults, began = self.state(), self.faults(), time.monotonic()
        with concurrent.futures.ProcessPoolExecutor(LISTS, multiprocessing.get_context("spawn")) as processes, \
                concurrent.futures.ThreadPoolExecutor() as threads:
            lists = [processes.submit(list_objects, self.cluster.addresses[number % 3], began + seconds)
                     for number in range(LISTS)]
            backup = threads.submit(take_backup, self.cluster.nodes[2], began + backup_seconds)
            latencies, failed = update_objects(self.clients, rate,
                                               lambda: not all(job.done() for job in [backup, *lists]))
        p50, p99, most = (latencies[int((len(latencies) - 1) * share)] * 1000 for share in (0.5, 0.99, 1))
        failed_pages = [reason for job in lists for reason in job.result()[1]]
        print(f"{read_iops} reads a second: {sum(job.result()[0] for job in lists) / seconds:.0f} objects listed a "
              f"second, {len(failed_pages)} pages failed; {len(latencies)} updates, {len(failed)} failed, "
              f"p50 {p50:.0f} ms, p99 {p99:.0f} ms, at most {most:.0f} ms; {self.faults() - faults} page faults in "
              f"the loops; load average {os.getloadavg()[0]:.1f}", flush=True)
        self.assertEqual(self.state(), state, "no restart and no election")
        for node in self.cluster.nodes:
            print(node.name, collections.Counter(re.findall(r"level=(?:warning|error) .*?event=(\w+)", node.output())))
        size, took = backup.result()
        print(f"{size / 1e6:.0f} MB of the backup in {took:.0f} s", flush=True)
        self.assertEqual(failed, [], "failed updates")
        return size, failed_pages

    def test_cloud_disk(self):
        size, failed = self.run_load(3000, rate=100, seconds=60, backup_seconds=900)
        self.assertEqual(failed, [])
        self.assertGreater(size, OBJECTS * len(VALUE))

    def test_slow_disk(self):
        """Pages of lists may time out, but waiting must not look like a hang."""
        _, failed = self.run_load(100, rate=5, seconds=40, backup_seconds=40)
        self.assertLessEqual(set(failed), {"etcdserver: request timed out"})


if __name__ == "__main__":
    BUILD = sys.argv.pop(1)
    run_tests()
