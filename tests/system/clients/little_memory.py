#!/usr/bin/python3
"""A node with little memory refuses an overload, on any number of cores. The kernel kills nothing, and the node serves
again afterwards. Each case prints the peak of the memory that the kernel cannot reclaim.

usage: CONURE_BIN=BUILD [MIB=256] [CORES=64] little_memory.py [CLASS[.TEST]]
"""
import asyncio
import collections
import concurrent.futures
import contextlib
import itertools
import os
import re
import resource
import socket
import subprocess
import tempfile
import threading
import unittest

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.node import STABLE_LEADER, Node
from support.lib.page_cache import Limits
from support.lib.pki import Pki
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from limits import DATA, RANGE, Http2, head, post
from parallel_lists import b64, fill

BUILD = os.environ["CONURE_BIN"]
MIB, CORES = int(os.environ.get("MIB", 256)), os.environ.get("CORES", "64")
SOURCES = [f"127.0.1.{number}" for number in range(1, 5)]  # together they get more than one client (fair shares)
WATCH = "/etcdserverpb.Watch/Watch"
VALUE = b"v" * 1_000_000
OVERLOAD = "request_memory", "response_memory", "connections", "address_connections", "streams", "watches"


def put(key, value=VALUE):
    return head(f"PUT /kv/{key}", f"Content-Length: {len(value)}"), value


def split(address):
    host, port = address.split(":")
    return host, int(port)


def burst(address, clients, rounds, request_of):
    """Each client sends its requests in turn. Counts the statuses, also if the node has not read the whole body."""
    async def ask(number):
        loop = asyncio.get_running_loop()
        with socket.socket() as connection:
            connection.setblocking(False)
            connection.bind((SOURCES[number % len(SOURCES)], 0))
            await loop.sock_connect(connection, split(address))
            with contextlib.suppress(ConnectionError):
                for part in request_of(number):
                    await loop.sock_sendall(connection, part)
            return (await loop.sock_recv(connection, 12))[9:].decode()

    async def client(number):
        return [await asyncio.wait_for(ask(number), PATIENCE_S) for _ in range(rounds)]

    async def run():
        return await asyncio.gather(*map(client, range(clients)))
    return collections.Counter(status for statuses in asyncio.run(run()) for status in statuses)


def grpc_burst(address, channels, calls, name, fields_of):
    clients = [Grpc(address) for _ in range(channels)]
    started = [clients[number % channels].start(name, **fields_of(number)) for number in range(calls)]
    found = collections.Counter(call.code().name for call in started)
    for client in clients:
        client.channel.close()
    return found


def together(*loads):
    with concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
        return sum(pool.map(lambda load: load(), loads), collections.Counter())


def grpc_message(name, **fields):
    body = TYPES[f"{name}Request"](**fields).SerializeToString()
    return b"\0" + len(body).to_bytes(4) + body


class Overload(unittest.TestCase):
    def confine(self, node):
        group = Limits(node.name)
        self.addCleanup(group.close)
        group.cap_memory(MIB << 20)
        node.prefix, node.environment = group.prefix, {"CONURE_TEST_CORES": CORES}
        node.memory = group.groups["memory"]
        node.expect_limits(*OVERLOAD)
        return node

    def start(self, **settings):
        self.node = self.enterContext(self.confine(Node(BUILD, **settings)))
        self.observe(self.node)

    def observe(self, *nodes):
        """The checks run at the end of the case."""
        done, peaks = threading.Event(), collections.Counter()

        def sample():
            while not done.wait(0.02):
                for node in nodes:
                    sizes = re.findall(r"^(?:rss|shmem) (\d+)", (node.memory / "memory.stat").read_text(), re.M)
                    peaks[node.name] = max(peaks[node.name], sum(map(int, sizes)) >> 20)

        def check():
            done.set()
            sampler.join()
            print(f"peak of {MIB} MiB on {CORES} cores: {dict(peaks)}", flush=True)
            for node in nodes:
                self.assertIn("oom_kill 0\n", (node.memory / "memory.oom_control").read_text())
                self.assertNotIn("child_restart", node.output())
                wait_for("a large put", lambda: node.put("afterwards", VALUE))
        sampler = threading.Thread(target=sample, daemon=True)
        sampler.start()
        self.addCleanup(check)

    def expect(self, outcomes, *more):
        """Some requests succeed, and the others are refused. A write may time out on a busy machine."""
        print(dict(outcomes), end=" ")
        self.assertLessEqual(set(outcomes), {"200", "503", "504", "OK", "UNAVAILABLE", "RESOURCE_EXHAUSTED", *more})
        self.assertTrue(outcomes["200"] + outcomes["OK"], outcomes)

    def connect(self, address, number, request=b""):
        connection = self.enterContext(socket.socket())
        connection.settimeout(PATIENCE_S)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.bind((SOURCES[number % len(SOURCES)], 0))
        connection.connect(split(address))
        connection.sendall(request)
        return connection

    def http_puts(self, rounds=3):
        return burst(self.node.http, 600, rounds, lambda number: put(f"large/{number}"))

    def grpc_puts(self):
        return grpc_burst(self.node.etcd, 32, 800, "Put", lambda number: {"key": b"large/%d" % number, "value": VALUE})

    def json_puts(self):
        request = post("/v3/kv/put", {"key": b64("large"), "value": b64(VALUE.decode())})
        return burst(self.node.etcd, 300, 3, lambda _: [request])

    def all_puts(self):
        return together(self.http_puts, self.grpc_puts)

    def transactions(self):
        """Each is nearly as large as its port allows."""
        text = post("/txn", {"then": [{"put": {"key": f"t{i}", "value": VALUE.decode()}} for i in range(16)]})
        puts = [{"request_put": {"key": b"t%d" % i, "value": VALUE}} for i in range(16)]
        return together(lambda: burst(self.node.http, 8, 8, lambda _: [text]),
                        lambda: sum((grpc_burst(self.node.etcd, 4, 8, "Txn", lambda _: {"success": puts})
                                     for _ in range(6)), collections.Counter()))


class Writes(Overload):
    def setUp(self):
        self.start()

    def test_short_burst(self):
        self.expect(self.http_puts(rounds=1))

    def test_http(self):
        self.expect(self.http_puts())

    def test_grpc(self):
        self.expect(self.grpc_puts())

    def test_json(self):
        self.expect(self.json_puts())

    def test_both_ports(self):
        self.expect(self.all_puts())

    def test_medium_values(self):
        value = VALUE[:60_000]
        self.expect(together(
            lambda: burst(self.node.http, 700, 8, lambda number: put(f"medium/{number}", value)),
            lambda: grpc_burst(self.node.etcd, 16, 6000, "Put", lambda n: {"key": b"%d" % n, "value": value})))

    def test_transactions(self):
        self.expect(self.transactions())


class MostProcesses(Writes):
    """As many front ends as the memory allows."""

    def setUp(self):
        self.start(http_processes=MIB // 128, etcd_processes=MIB // 128)


class Processes(Overload):
    def test_default_follows_the_memory(self):
        self.start()
        self.assertEqual([len(self.node.pids(name)) for name in ("httpd", "etcdd")], [1, 1])

    def test_setting_that_does_not_fit_is_refused(self):
        node = self.confine(Node(BUILD, http_processes=MIB // 64))
        self.addCleanup(node.close)
        done = subprocess.run([*node.prefix, *node.command()], capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"{MIB // 64} httpd and 1 etcdd processes do not fit in the node's memory of {MIB} MiB",
                      done.stderr)

    def test_reload_with_such_a_setting_changes_nothing(self):
        self.start(source="file")
        self.node.config.write_text(self.node.config.read_text() + "etcd_processes: 16\n")
        done = subprocess.run([f"{BUILD}/conure-launch", "reload", "--config", self.node.config], capture_output=True,
                              text=True)
        self.assertRegex(done.stdout + done.stderr, "nothing was changed: 1 httpd and 16 etcdd processes do not fit")


class Readers(Overload):
    def stall(self, count):
        """Clients that request large responses of each kind, and read nothing."""
        listed = {"key": b64("r/"), "range_end": b64("r0")}
        requests = [(self.node.http, head("GET /kv/r/000000001")), (self.node.http, head("GET /kv?prefix=r/")),
                    (self.node.http, head("GET /watch?prefix=r/&from=2")),
                    (self.node.etcd, post("/v3/kv/range", listed)),
                    (self.node.etcd, post("/v3/kv/range", listed | {"sort_target": "MOD", "sort_order": "DESCEND"})),
                    (self.node.etcd, post("/v3/watch", {"create_request": listed | {"start_revision": 2}}))]
        calls = [grpc_message("Range", **prefix(b"r/")), grpc_message("Range", key=b"r/000000001")]
        for number in range(count):
            if number % 2:
                address, request = requests[number // 8 % len(requests)]
                self.connect(address, number // 2, request)
            else:
                with contextlib.suppress(ConnectionError):  # beyond the limit of connections
                    Http2(self.connect(self.node.etcd, number // 2), 1 << 30).call(RANGE, calls[number // 8 % 2])

    def outlast(self, count):
        self.start()
        fill(self.node, "r/", 100, len(VALUE))
        self.node.expect_limits("views", "send_time", "idle_connections")
        self.stall(count)
        wait_for("an abort", lambda: "limit=response_memory " in self.node.output())

    def test_stalled_readers_and_writers(self):
        self.outlast(300)
        self.expect(self.all_puts(), "429")

    def test_more_stalled_readers_than_connections(self):
        self.outlast(4200)

    def test_stalled_readers_and_transactions(self):
        self.outlast(900)
        self.expect(self.transactions(), "429")

    def test_readers_get_everything(self):
        self.start()
        fill(self.node, "r/", 40, len(VALUE))
        sort = {"sort_target": "MOD", "sort_order": "DESCEND"}
        ranges = prefix(b"r/"), prefix(b"r/", **sort)
        found = together(lambda: grpc_burst(self.node.etcd, 8, 16, "Range", lambda number: ranges[number % 2]),
                         lambda: grpc_burst(self.node.etcd, 8, 8, "Txn", lambda _: {"success": [
                             {"request_range": {"key": b"r/%09d" % i}} for i in range(40)]}),
                         lambda: grpc_burst(self.node.etcd, 8, 600, "Range", lambda _: {"key": b"r/000000001"}))
        self.assertEqual(found, {"OK": 624})


class Idle(Overload):
    def test_connections_with_tls(self):
        self.start(pki=Pki(self.enterContext(tempfile.TemporaryDirectory()), ["127.0.0.1"]))
        self.node.expect_limits("idle_connections")  # if a busy machine needs a minute to open them
        with contextlib.ExitStack() as stack:
            for number in range(4200):
                with contextlib.suppress(OSError):  # beyond the limit
                    connection = self.connect([self.node.http, self.node.etcd][number // 4 % 2], number)
                    stack.enter_context(self.node.context.wrap_socket(connection)).sendall(head("GET /livez"))
            self.assertRegex(self.node.output(), "limit=(address_)?connections ")

    def open_streams(self, connections, *headers):
        for number in range(connections):
            client = Http2(self.connect(self.node.etcd, number), 0)
            for _ in range(4):
                for _ in range(4000):
                    client.send(DATA, 0, client.call(WATCH, headers=headers),
                                grpc_message("Watch", create_request={"key": b"%d" % client.last}))
                client.sync()
        self.assertIn("limit=streams ", self.node.output())

    def test_streams(self):
        self.start()
        self.open_streams(12)

    def test_streams_with_large_headers_and_writers(self):
        self.start()
        self.open_streams(2, *[("x" * 120, "x" * 120)] * 60)
        self.expect(self.all_puts())

    def test_watches(self):
        self.start()
        requests = (TYPES["WatchRequest"](create_request={"key": b"%d" % number}).SerializeToString()
                    for number in itertools.count())
        channel = self.enterContext(Grpc(self.node.etcd).channel)
        responses = channel.stream_stream(WATCH, None, TYPES["WatchResponse"].FromString)(requests, timeout=PATIENCE_S)
        self.assertEqual(next(number for number, each in enumerate(responses) if each.canceled), MIB * 64)


class Three(Overload):
    """Each node has its own memory."""

    def setUp(self):
        cluster = Cluster(BUILD, *STABLE_LEADER, has_key=True)
        for node in cluster.nodes:
            self.confine(node)
        self.enterContext(cluster)
        self.observe(*cluster.nodes)
        index = cluster.leader()
        self.leader, self.follower = cluster.nodes[index], cluster.nodes[index - 1]

    def load(self, node):
        self.node = node
        self.expect(self.all_puts())
        self.expect(self.transactions())

    def test_leader(self):
        self.load(self.leader)

    def test_follower(self):
        self.load(self.follower)

    def test_follower_that_catches_up(self):
        self.follower.stop()
        self.load(self.leader)
        self.follower.spawn()
        self.load(self.leader)
        self.follower.wait_until_ready()


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    run_tests(verbosity=2)
