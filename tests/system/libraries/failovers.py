#!/usr/bin/python3
"""conuredb.py and conuredb.ts on three nodes with TLS and tokens, whose leader is killed, frozen and partitioned.

usage: failovers.py BUILD python|asyncio|typescript [TEST]

Each client begins at the leader. During the fault, each must make progress, and at the end:

- the increments of a counter have returned each number once;
- a watch has seen each of them, in order, and a cache the last one;
- a session that is visited still exists, and one that has ended does not;
- a lock that is held throughout has kept its owner;
- the owners of another lock never overlap, and their fencing tokens increase.

A further case kills leaders while many atomic increments are in flight, and counts them.
"""
import concurrent.futures
import contextlib
import os
import sys
import tempfile
import threading
import time
import unittest

from support.lib.cluster import Cluster
from support.lib.pki import Pki
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for
from system.libraries.languages import LANGUAGES, Driver, with_transport
from system.robustness.network import make_hosts

HOSTS = make_hosts(3, use_loopback=False)
STEPS = 50 if os.environ.get("CONURE_NIGHTLY") else 3  # of each client before, during and after the fault
CRASHES, CALLERS = 20 if os.environ.get("CONURE_NIGHTLY") else 2, 16
TTL_S = 300  # the machine may be slow


class Failover(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        build = os.path.abspath(sys.argv[1])
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="conure-"))
        cls.command = LANGUAGES[sys.argv[2]](folder)("driver")
        cls.pki = pki = Pki(folder, [host.address for host in HOSTS])
        cls.cluster = Cluster(build, hosts=[], has_key=True, has_etcd=False, tls_cert=pki.server_cert,
                              tls_key=pki.server_key, tls_ca=pki.ca)
        for host in HOSTS:
            cls.cluster.add(host=host.address, prefix=host.prefix)
        cls.enterClassContext(cls.cluster)
        cls.token = cls.cluster.nodes[0].shell("token", "create", "app", "--read", "app/", "--write", "app/")
        for node in cls.cluster.nodes:
            wait_for("the token works", lambda: node.ask("GET", "/whoami", token=cls.token))

    def client(self, leader):
        urls = [node.url for node in self.cluster.nodes]
        options, environment = with_transport({"ca": self.pki.ca}, {}, self.pki.ca)
        db = self.enterContext(Driver(self.command, environment))
        db.connect(servers=urls[leader:] + urls[:leader], token=self.token, **options)
        return db

    def scenario(self, fault):
        self.cluster.wait_until_healthy()
        leader, prefix = self.cluster.leader(), f"app/{self._testMethodName}/"
        counter, session, ended = prefix + "counter", prefix + "session", prefix + "ended"
        numbers, turns, has_ended = [], [], threading.Event()

        def increment(db):
            numbers.append(int(db.update(counter, "increment")))

        def visit(db):
            self.assertEqual(db.update(session, "keep", ttl=TTL_S), "ann")
            db.put(ended, "bob", ttl=TTL_S)
            db.delete(ended)
            self.assertIsNone(db.update(ended, "keep", ttl=TTL_S))

        def take_turn(db):
            fence, began = db.lock(prefix + "turns", ttl=TTL_S)["fence"], time.monotonic()
            db.put(prefix + "owner", str(fence))
            db.check()
            turns.append((began, time.monotonic(), fence))
            db.unlock()

        def repeat(index, db):
            while not has_ended.wait(0.05):
                works[index](db)
                steps[index] += 1

        def wait_for_progress(when):
            goals = [count + STEPS for count in steps]
            wait_for(f"each client works {when} the fault", lambda: [job.result() for job in jobs if job.done()] or all(
                count >= goal for count, goal in zip(steps, goals)))
            wait_for("the watch follows", lambda last=len(numbers): observer.changes.qsize() >= last)

        observer, holder = self.client(leader), self.client(leader)
        observer.watch(counter)
        self.assertEqual((observer.change(), holder.cache(counter)), ({}, {}))
        holder.put(session, "ann", ttl=TTL_S)
        holder.put(prefix + "held", "yes", lease=holder.lock(prefix + "held", ttl=30)["lease"])
        works = [increment, increment, visit, take_turn, take_turn]
        steps = [0] * len(works)
        with concurrent.futures.ThreadPoolExecutor(len(works)) as pool, contextlib.ExitStack() as at_end:
            at_end.callback(has_ended.set)
            jobs = [pool.submit(repeat, index, self.client(leader)) for index in range(len(works))]
            wait_for_progress("before")
            with fault(leader):
                began = time.monotonic()
                wait_for_progress("during")
                print(f"all clients went on within {time.monotonic() - began:.1f} s", flush=True)
            self.cluster.wait_until_healthy()
            wait_for_progress("after")
        for job in jobs:
            job.result()

        self.assertEqual(sorted(numbers), [*range(1, len(numbers) + 1)])
        self.assertEqual(holder.get(counter)["value"], str(len(numbers)))
        for number in sorted(numbers):
            self.assertEqual(observer.change(), {counter: str(number)})
        wait_for("the cache has the last number", lambda: holder.cached(counter) == str(len(numbers)))
        self.assertEqual([holder.get(key)["value"] for key in (session, prefix + "held")], ["ann", "yes"])
        holder.check()
        turns.sort()
        for (_, end, fence), (begin, _, next_fence) in zip(turns, turns[1:]):
            self.assertTrue(end < begin and fence < next_fence, turns)

    def test_killed(self):
        @contextlib.contextmanager
        def killed(index):
            self.cluster.kill(index)
            yield
            self.cluster.revive(index)
        self.scenario(killed)

    def test_counter_stays_exact(self):
        """Each caller begins its next increment at once, so each crash interrupts some that are already committed."""
        def count(db):
            db.many(CALLERS, "increment", key)
            running = CALLERS
            while running:
                outcomes.append(db.change())
                if has_ended.is_set():
                    running -= 1
                else:
                    db.many(1, "increment", key)

        def wait_for_progress():
            wait_for("the counter grows", lambda goal=len(outcomes) + 4 * CALLERS: len(outcomes) > goal)

        self.cluster.wait_until_healthy()
        key, outcomes, has_ended = "app/exact", [], threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as at_end:
            at_end.callback(has_ended.set)
            jobs = [pool.submit(count, self.client(index)) for index in range(3)]
            for _ in range(CRASHES):
                wait_for_progress()
                self.cluster.kill(leader := self.cluster.leader())
                wait_for_progress()
                self.cluster.revive(leader)
                self.cluster.wait_until_healthy()
        for job in jobs:
            job.result()
        self.assertEqual([outcome for outcome in outcomes if outcome != "ok"], [])
        self.assertEqual(self.client(0).get(key)["value"], str(len(outcomes)))

    def test_frozen(self):
        self.scenario(lambda index: frozen(*self.cluster.nodes[index].pids()))

    @unittest.skipUnless(HOSTS[0].can_partition, "partitions need network namespaces")
    def test_partitioned(self):
        """The clients still reach it."""
        @contextlib.contextmanager
        def partitioned(index):
            with contextlib.ExitStack() as at_end:
                for other in set(HOSTS) - {HOSTS[index]}:
                    for source, target in (HOSTS[index], other), (other, HOSTS[index]):
                        source.cut(target)
                        at_end.callback(source.heal, target)
                yield
        self.scenario(partitioned)


if __name__ == "__main__":
    run_tests(argv=[sys.argv[0], *(f"Failover.{name}" for name in sys.argv[3:])])
