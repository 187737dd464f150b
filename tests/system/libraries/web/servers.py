#!/usr/bin/python3
"""The shop under real web servers, on three nodes with TLS and a token. README.md lists the checks.

usage: servers.py BUILD Gunicorn|GunicornPreload|Uwsgi|Node|NodeFetch[.TEST]
"""
import collections
import json
import os
import pathlib
import resource
import shutil
import signal
import sys
import tempfile
import time
import unittest

from etcd_compat.programs import install
from support.lib.cluster import HOSTS, Cluster
from support.lib.http_client import request
from support.lib.pki import Pki
from support.lib.ports import free_address, port_of
from support.lib.process import Process, frozen, send
from support.lib.testing import run_tests
from support.lib.timing import exceeds, wait_for
from system.libraries import languages
from system.libraries.web.load import Load, memory_mib

BUILD = os.path.abspath(sys.argv[1])
PRICES = "shop/settings/prices"
OUTAGE_S, RECOVERY_S = 20, 5
WORKERS = 2


class Shop(Process):
    def __init__(self, command, workers, environment):
        """`command` is a function of the address."""
        self.address, self.workers = free_address(), workers
        super().__init__("shop", *command(self.address), environment=environment)

    def is_ready(self):
        return request(self.address, "GET /state")[0] == 200

    def stop(self):
        self.kill()  # without a master, SIGTERM would end only one worker

    def wait_for_workers(self, **expected):
        """Returns the first state of each worker that has the expected fields."""
        def check():
            state = json.loads(request(self.address, "GET /state")[1])
            if expected.items() <= state.items():
                states.setdefault(state["pid"], state)
            return len(states) == self.workers
        states = {}
        self.wait_until(f"each worker has {expected}", check)
        return states


class Scenario:
    """A subclass has `command`. The connections are those of all workers, and the memory is that of one."""
    rate, workers = 20, WORKERS
    open_max, connects_max, growth_mib_max = 20, 400, 16

    def setUp(self):
        self.folder = folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-"))
        for path in pathlib.Path(__file__).parent.glob("shop.*"):
            shutil.copy(path, folder)
        languages.python(folder)
        pki = Pki(folder, HOSTS)
        self.cluster = self.enterContext(Cluster(BUILD, has_key=True, has_etcd=False, tls_cert=pki.server_cert,
                                                 tls_key=pki.server_key, tls_ca=pki.ca))
        self.nodes = self.cluster.nodes
        token = self.shell("token", "create", "shop", "--read", "shop/", "--write", "shop/")
        self.shell("put", "shop/stock", "7")
        self.set_discount(10)
        for node in self.nodes:
            wait_for("the token works", lambda: node.ask("GET", "/whoami", token=token))
        self.environment = {"CONURE_SERVERS": ",".join(node.url for node in self.nodes), "CONURE_TOKEN": token,
                            "CONURE_CACERT": pki.ca, "no_proxy": "*"}

    def shell(self, *words):
        return self.nodes[self.cluster.leader()].shell(*words)

    def set_discount(self, percent):
        self.shell("put", PRICES, json.dumps({"discount": percent}))

    def shop(self, *flags):
        return Shop(lambda address: [*self.command(address), *flags], self.workers, self.environment)

    def without_quorum(self, spared):
        return frozen(*(pid for node in self.nodes if node is not spared for pid in node.pids()))

    def fail_over(self, load):
        self.cluster.kill(leader := self.cluster.leader())
        self.cluster.leader()
        seconds = load.seconds_until_normal(time.monotonic())
        self.cluster.revive(leader)
        self.cluster.wait_until_healthy()
        return seconds

    def lose_quorum(self, load):
        """The result includes the election after the nodes have been continued."""
        with self.without_quorum(spared=self.nodes[self.cluster.leader() - 1]):
            time.sleep(OUTAGE_S)
        return load.seconds_until_normal(time.monotonic())

    def revert_bad_value(self, shop, load):
        self.set_discount(20)
        shop.wait_for_workers(discount=20)
        first = len(load.visits)
        self.shell("put", PRICES, '{"discount": 30,}')
        shop.wait_for_workers(discount=20, error=True)
        load.seconds_until_normal(time.monotonic())
        self.assertEqual({visit.discount for visit in load.visits[first:] if visit.ended}, {20})
        self.shell("revert", PRICES)
        shop.wait_for_workers(discount=20, error=False)
        self.set_discount(40)

    def test_under_load(self):
        shop = self.enterContext(self.shop())
        shop.wait_for_workers(discount=10)
        pids = shop.pids()
        with Load(shop, self.rate, {port_of(node.http) for node in self.nodes}) as load:
            load.seconds_until_normal(time.monotonic())
            first_mib = max(map(memory_mib, pids))
            recoveries = self.fail_over(load), self.lose_quorum(load)
            print("normal latency {:.1f} s after the failover, {:.1f} s after the quorum loss".format(*recoveries))
            self.assertEqual(shop.pids(), pids)
            self.revert_bad_value(shop, load)
            connects = sum(state["connects"] for state in shop.wait_for_workers(discount=40).values())
        statuses = collections.Counter(visit.status for visit in load.visits)
        print(f"statuses: {dict(statuses)}; connections: {load.peak_connections} at a time, {connects} begun; "
              f"largest process: from {first_mib} to {load.peak_mib} MiB", flush=True)

        self.assertEqual(shop.pids(), pids)
        self.assertEqual(set(statuses), {200, 503})
        self.assertIn(load.peak_connections, range(1, self.open_max + 1))
        self.assertIn(connects, range(1, self.connects_max + 1))
        self.assertLessEqual(load.peak_mib - first_mib, self.growth_mib_max)
        orders = {f"shop{visit.line[4:]}" for visit in load.visits if visit.line[:3] == "PUT" and visit.status == 200}
        self.assertTrue(orders)
        self.assertEqual(orders - set(self.shell("scan", "shop/orders/").split()), set())
        self.assertFalse(exceeds(max(recoveries), RECOVERY_S))


class Gunicorn(Scenario, unittest.TestCase):
    def command(self, address):
        return ["gunicorn", f"--bind={address}", f"--workers={WORKERS}", f"--chdir={self.folder}", "shop"]


class GunicornPreload(Gunicorn):
    def command(self, address):
        return [*super().command(address), "--preload"]


class Node(Scenario, unittest.TestCase):
    rate, workers = 200, 1
    open_max, connects_max, growth_mib_max = 400, 2000, 200  # 128 reads for each of three nodes, and a few writes

    def command(self, address):
        return ["env", "NODE_EXTRA_CA_CERTS=", *languages.typescript(self.folder)("shop"), address]


class NodeFetch(Node):
    """If Node.js itself trusts the CA, the client uses fetch instead of node:https."""

    def command(self, address):
        env, trust, *command = super().command(address)
        return [env, trust + self.environment["CONURE_CACERT"], *command]


class Uwsgi(Scenario, unittest.TestCase):
    """The cases without load only ask for /state, so the shop depends on on_change alone."""
    flags = "--master", "--enable-threads", "--harakiri=30"

    def command(self, address):
        """The queue of the socket must hold the requests of the outage, as gunicorn's does by default."""
        return ["uwsgi_python3", f"--http-socket={address}", f"--workers={WORKERS}", f"--chdir={self.folder}",
                "--module=shop", "--need-app", "--listen=1024", "--disable-logging", *self.flags]

    def start_and_change(self, *flags):
        shop = self.enterContext(self.shop(*flags))
        shop.wait_for_workers(discount=10)
        self.set_discount(20)
        shop.wait_for_workers(discount=20)
        return shop

    def respawn(self, shop):
        """Returns the discount in the first response of each new worker."""
        old = shop.wait_for_workers()
        send(old, signal.SIGKILL)
        wait_for("the workers have ended", lambda: not old.keys() & shop.pids())
        return [state["discount"] for state in shop.wait_for_workers().values()]

    def test_respawned_worker(self):
        shop = self.start_and_change()
        self.assertEqual(self.respawn(shop), [20] * WORKERS)
        self.set_discount(30)
        shop.wait_for_workers(discount=30)

    def test_respawned_worker_without_quorum(self):
        """Only the last of the client's servers responds."""
        shop, spared = self.start_and_change(), self.nodes[-1]
        wait_for("the node has the change", lambda: "20" in spared.admin_get(f"/kv?key={PRICES}&stale=true"))
        with self.without_quorum(spared):
            self.assertEqual(self.respawn(shop), [20] * WORKERS)
        self.set_discount(30)
        shop.wait_for_workers(discount=30)

    def test_lazy_apps(self):
        self.start_and_change("--lazy-apps")

    def test_without_master(self):
        self.flags = ["--enable-threads"]
        self.start_and_change()

    def test_without_threads(self):
        self.flags = ["--master"]
        shop = self.shop().spawn()
        self.addCleanup(shop.close)
        wait_for("uWSGI serves or ends", lambda: not shop.is_running() or shop.is_ready())
        if "python threads support enabled" in shop.output():
            self.skipTest("this uWSGI enables threads by default")
        self.assertFalse(shop.is_running())
        self.assertIn("a cache needs a thread: start uWSGI with --enable-threads", shop.output())


if __name__ == "__main__":
    install.provide(BUILD, [lambda folder: install.debian(folder, "quick web")])
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))  # each waiting request has a socket
    run_tests(argv=[sys.argv[0], *sys.argv[2:]])
