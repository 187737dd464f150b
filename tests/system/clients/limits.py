#!/usr/bin/python3
"""Clients reach the limits of a node: each is named, counted and logged, and those that do not read hurt no others.

usage: CONURE_BIN=BUILD limits.py [CLASS[.TEST]]
"""
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import resource
import select
import socket
import struct
import threading
import unittest

from support.lib.http_client import figures
from support.lib.node import Node
from support.lib.ports import port_of
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from parallel_lists import GrpcList, b64, fill

frame, string = GrpcList.frame, GrpcList.string
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, END_HEADERS, INITIAL_WINDOW_SIZE = 1, 4, 4
MIB = 1 << 20
TIMEOUT_S = 30
OTHER = "127.0.0.2"  # another client
RANGE, KEEP_ALIVE = "/etcdserverpb.KV/Range", "/etcdserverpb.Lease/LeaseKeepAlive"


def message(*texts):
    """A gRPC message whose first fields are short strings."""
    body = b"".join(bytes([number << 3 | 2]) + string(text) for number, text in enumerate(texts, 1))
    return struct.pack(">BI", 0, len(body)) + body


def head(line, *fields):
    return "\r\n".join([f"{line} HTTP/1.1", "Host: localhost", *fields, "", ""]).encode()


def post(path, body):
    text = json.dumps(body).encode()
    return head(f"POST {path}", f"Content-Length: {len(text)}") + text


class Http2:
    """Reads only when told to. With a window of 0, it accepts no DATA."""

    def __init__(self, connection, window):
        self.connection, self.last, self.goaway = connection, -1, b""
        self.received, self.ended, self.pongs = collections.Counter(), set(), 0
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.send(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, window))
        self.send(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))

    def send(self, *parts):
        self.connection.sendall(frame(*parts))

    def call(self, path, body=None, headers=()):
        self.last += 2
        fields = [(":method", "POST"), (":scheme", "http"), (":path", path), (":authority", "localhost"),
                  ("content-type", "application/grpc"), *headers]
        self.send(HEADERS, END_HEADERS, self.last, b"".join(b"\0" + string(a) + string(b) for a, b in fields))
        if body:
            self.send(DATA, END_STREAM, self.last, body)
        return self.last

    def read(self, length):
        found = b""
        while len(found) < length:
            part = self.connection.recv(length - len(found))
            assert part, "the connection was closed"
            found += part
        return found

    def read_until(self, condition):
        while not condition():
            length, kind, flags, stream = struct.unpack(">IBBI", b"\0" + self.read(9))
            payload = self.read(length)
            self.received[stream] += length if kind == DATA else 0
            self.pongs += kind == PING
            if kind == GOAWAY:
                self.goaway = payload
            if kind == RST_STREAM or (kind in (DATA, HEADERS) and flags & END_STREAM):
                self.ended.add(stream)

    def sync(self):
        """Waits until the server has received everything."""
        self.pongs = 0
        self.send(PING, 0, 0, bytes(8))
        self.read_until(lambda: self.pongs)


class NodeTest(unittest.TestCase):
    SETTINGS = {"http_processes": 1, "etcd_processes": 1}

    def setUp(self):
        self.node = self.enterContext(Node(os.environ["CONURE_BIN"], "--value-bytes-max=16MiB",
                                           f"--barrier-timeout={PATIENCE_S}s", **self.SETTINGS))
        self.http, self.etcd = port_of(self.node.http), port_of(self.node.etcd)
        self.monitor = http.client.HTTPConnection("127.0.0.1", self.http, TIMEOUT_S)
        self.addCleanup(self.monitor.close)

    def send(self, port, request=b"", source="127.0.0.1"):
        connection = self.enterContext(socket.create_connection(("127.0.0.1", port), TIMEOUT_S, (source, 0)))
        connection.sendall(request)
        return connection

    def ask(self, *arguments):
        with self.send(*arguments) as connection, http.client.HTTPResponse(connection) as response:
            response.begin()
            return response.status, response.getheader("X-Conure-Limit")

    def metrics(self):
        self.monitor.request("GET", "/metrics")
        return self.monitor.getresponse().read().decode()

    def figure(self, name):
        return figures(self.metrics())[f"conure_http_{name}"]

    def counts(self):
        found = re.findall(r'^conure_limit_reached_total{limit="(\w+)"} (\d+)', self.metrics(), re.M)
        return +collections.Counter({name: int(count) for name, count in found})

    def log_lines(self, limit):
        return self.node.output().count(f"event=limit_reached limit={limit} ")


class Visibility(NodeTest):
    def expect(self, limit, status, *arguments):
        before = self.counts()
        self.assertEqual(self.ask(*arguments), (status, limit))
        self.assertEqual(self.counts() - before, {limit: 1} if limit else {})
        wait_for("the log", lambda: not limit or self.log_lines(limit))

    def test_single_requests(self):
        self.node.expect_limits("header_size", "request_size", "request_time")
        key, huge = "k" * 1025, f"Content-Length: {17 * MIB}"
        rows = [
            (None, 404, self.http, head("GET /kv/missing")),
            (None, 400, self.etcd, post("/v3/kv/put", {})),
            ("header_size", 414, self.http, head("GET /" + "a" * 11000)),
            ("header_size", 431, self.http, head("GET /livez", *["A: b"] * 101)),
            ("header_size", 431, self.etcd, head("GET /version", "A: " + "b" * 40000)),
            ("request_size", 413, self.http, head(f"GET /kv/{key}")),
            ("request_size", 413, self.http, head(f"GET /watch?key={key}")),
            ("request_size", 413, self.http, head("PUT /kv/a", huge)),
            ("request_size", 400, self.http, head("PUT /kv/a", "Transfer-Encoding: chunked") + b"1;" + b"a" * 5000),
            ("request_size", 413, self.etcd, head("GET /version", huge)),
            ("request_size", 400, self.etcd, post("/v3/kv/put", {"key": b64(key)})),
            ("request_size", 400, self.etcd, post("/v3/kv/txn", {"compare": [{"key": b64("a")}] * 1025})),
            ("request_time", 408, self.http, b"GET /"),
        ]
        for row in rows:
            with self.subTest(row[3][:40]):
                self.expect(*row)

    def test_too_many_at_once(self):
        self.node.expect_limits("backups", "lock_waits")
        fill(self.node, "k", 8, MIB)  # so that backups do not end
        self.ask(self.http, head("POST /locks/a?ttl=5m"))
        for _ in range(2):
            self.assertEqual(self.send(self.http, head("GET /backup")).recv(12), b"HTTP/1.1 200")
        self.expect("backups", 503, self.http, head("GET /backup"))
        wait = head("POST /locks/a?ttl=5m&wait=5m")
        for _ in range(1024):
            self.send(self.http, wait)
        wait_for("the waits", lambda: self.figure("lock_waits") == 1024)
        self.expect("lock_waits", 503, self.http, wait)
        self.send(self.http, wait, OTHER)
        wait_for("the wait of another client", lambda: self.figure("lock_waits") == 1025)

    def test_keys_of_a_lease(self):
        self.node.expect_limits("lease_keys")
        puts = [{"key": b64(str(i)), "lease": 7} for i in range(262145)]
        self.expect(None, 200, self.etcd, post("/v3/lease/grant", {"ID": 7, "TTL": 300}))
        for first in range(1, len(puts), 1024):
            operations = [{"request_put": put} for put in puts[first:first + 1024]]
            self.expect(None, 200, self.etcd, post("/v3/kv/txn", {"success": operations}))
        self.expect("lease_keys", 429, self.etcd, post("/v3/kv/put", puts[0]))

    def test_request_memory(self):
        self.node.expect_limits("request_memory")
        request = head("PUT /kv/a", f"Content-Length: {16 * MIB}")
        for _ in range(8):
            self.send(self.http, request + bytes(16 * MIB - 1))
        wait_for("the bodies", lambda: self.figure("request_body_bytes") == 8 * (16 * MIB - 1))
        self.expect("request_memory", 503, self.http, request)
        self.expect(None, 200, self.http, request + bytes(16 * MIB), OTHER)

    def test_http2(self):
        self.node.expect_limits("streams", "frames")
        client = Http2(self.send(self.etcd), 0)
        for _ in range(16385):
            client.call(RANGE)
        client.read_until(lambda: client.last in client.ended)
        client = Http2(self.send(self.etcd), 0)  # the waiting requests of the first one would explain the frames
        client.connection.sendall(frame(WINDOW_UPDATE, 0, 0, b"\0\0\0\1") * 25000)
        client.read_until(lambda: client.goaway)
        self.assertEqual(client.goaway[8:], b"frames")
        self.assertEqual(self.counts(), {"streams": 1, "frames": 1})

    def test_log_is_rate_limited(self):
        self.node.expect_limits("request_size")
        for _ in range(20):
            self.expect("request_size", 413, self.http, head("GET /kv/" + "k" * 1025))
        self.assertEqual(self.log_lines("request_size"), 1)


class BackPressure(NodeTest):
    def test_small_response_overtakes_a_large_one(self):
        fill(self.node, "a", 1, 15 * MIB)
        fill(self.node, "b", 150, 100_000)
        for keys in ["a000000000"], ["b", "c"]:
            client = Http2(self.send(self.etcd), 1 << 30)
            client.connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
            large = client.call(RANGE, message(*keys))
            client.read_until(lambda: client.received[large])
            small = client.call(RANGE, message("small"))
            for _ in range(2):  # the second read begins after the small one, so that has its response then
                self.ask(self.etcd, post("/v3/kv/range", {"key": b64("small")}))
            client.read_until(lambda: small in client.ended)
            self.assertGreater(client.received[small], 0)
            self.assertLess(client.received[large], 2 * MIB)
            client.read_until(lambda: large in client.ended)
            self.assertGreater(client.received[large], 15_000_000)

    def test_unread_observe_does_not_grow(self):
        fill(self.node, "e/", 1, MIB)
        client = Http2(self.send(self.etcd), 0)
        client.call("/v3electionpb.Election/Observe", message("e"))
        client.sync()
        for _ in range(30):
            fill(self.node, "e/", 1, MIB)
        wait_for("the first message", lambda: self.figure("response_bytes") >= MIB)
        self.assertLess(self.figure("response_bytes"), 5 * MIB)
        self.assertEqual(self.counts(), {})

    @contextlib.contextmanager
    def slow_readers(self, count):
        """Yields the clients whose response has begun; 16 use the memory. They read a little until the block ends,
        because httpd aborts stalled responses, on a slow machine before the others have begun."""
        fill(self.node, "k", 1, 8 * MIB)
        clients = [self.send(self.http, head("GET /kv/k000000000")) for _ in range(count)]
        begun, has_ended = set(), threading.Event()

        def read():
            while not has_ended.wait(1):
                for each in select.select(clients, [], [], 0)[0]:
                    begun.add(each)
                    each.recv(256 << 10)

        for each in clients:
            each.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reading = pool.submit(read)
            try:
                yield begun
            finally:
                has_ended.set()
            reading.result()

    def test_unread_http1_responses_have_a_common_limit(self):
        self.node.expect_limits("response_memory")
        with self.slow_readers(60) as begun:
            # /metrics waits while the account is exceeded, so the gauge alone would never show that.
            wait_for("waiting requests", lambda: len(begun) + self.figure("response_waits") == 60)
            self.assertGreater(self.figure("response_waits"), 0)
            self.assertGreaterEqual(self.figure("response_bytes"), 128 * MIB)
            self.assertLessEqual(self.figure("response_bytes"), 192 * MIB)
            self.assertEqual(self.ask(self.http, head("GET /kv/small")), (404, None))
            self.assertEqual(self.counts()["response_memory"], 0)
        wait_for("a disconnect", lambda: self.counts()["response_memory"])

    def test_stopped_watchers_lose_their_memory_when_it_is_short(self):
        self.node.expect_limits("response_memory")
        stopped = [self.send(self.http, head("GET /watch?prefix=k")) for _ in range(16)]
        for each in stopped:
            self.assertEqual(each.recv(12), b"HTTP/1.1 200")
        fill(self.node, "k", 1, 15 * MIB)
        wait_for("a disconnect", lambda: self.counts()["response_memory"])
        self.assertEqual(len(self.node.get("k000000000")), 15 * MIB)
        self.assertLessEqual(self.figure("response_bytes"), 192 * MIB)

    def test_etcdd_waits_for_the_memory_that_httpd_holds(self):
        self.node.expect_limits("response_memory")
        with self.slow_readers(16) as begun:
            wait_for("all responses of httpd", lambda: len(begun) == 16)
            client = Http2(self.send(self.etcd), 1 << 30)
            call = client.call(RANGE, message("k000000000"))
            wait_for("the wait of etcdd", lambda: self.figure("response_waits"))
        client.read_until(lambda: call in client.ended)
        self.assertGreater(client.received[call], 8 * MIB)

    def pile_up(self, frames):
        self.node.expect_limits("stream_backlog", "response_memory")
        client = Http2(self.send(self.etcd), 0)
        client.sync()
        client.send(SETTINGS, 1, 0, b"")
        for _ in range(175 * MIB // sum(map(len, frames))):  # the limit is 128 MiB
            call = client.call(KEEP_ALIVE)
            client.connection.sendall(b"".join(frame(DATA, 0, call, payload) for payload in frames))
        client.sync()
        fill(self.node, "k", 1, 8 * MIB)
        return self.counts()

    def test_unread_stream_messages_leave_memory_for_other_bodies(self):
        """Their responses pile up, too. If they arrive slowly, that limit ends the streams first."""
        counts = self.pile_up([b"\0\0\0\0\2\x08\1" * 2340] * 16)
        self.assertTrue(counts["stream_backlog"] or counts["response_memory"])

    def test_incomplete_stream_messages_leave_memory_for_other_bodies(self):
        self.assertIn("stream_backlog", self.pile_up([struct.pack(">BI", 0, 65536), *[bytes(16380)] * 4]))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    run_tests(warnings="ignore")
