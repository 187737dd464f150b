#!/usr/bin/python3
"""Does the work of one cell with Python's gRPC, as main.go does with the Go clients.

usage: python_grpc.py CLIENT URL CA WORK CALLERS CALLS BYTES
"""
import contextlib
import itertools
import os
import pathlib
import queue
import random
import sys
import threading

import grpc

from support.lib.etcd_clients import METHODS, Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.timing import PATIENCE_S
from system.fast_clients.cells import LEASE, MESSAGES

SMALL_READS = [("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 1024),
               ("grpc.experimental.tcp_min_read_chunk_size", 256), ("grpc.experimental.tcp_max_read_chunk_size", 1024)]


def fail(text):
    os.write(1, f"{' '.join(text.split())}\n".encode())  # in one piece, because other threads fail, too
    os._exit(1)


def start_thread(name, function):
    def run():
        try:
            function()
        except Exception as error:
            fail(f"{name}: {error!r}")
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


def encoded(name, **fields):
    return TYPES[f"{name}Request"](**fields).SerializeToString()


class Client:
    """Each kind of work is a method. Large responses are not decoded, because that would slow the client."""

    def __init__(self, url, ca, has_small_reads, size):
        scheme, address = url.split("://")
        options = Grpc.OPTIONS + SMALL_READS * has_small_reads
        if scheme == "https":
            credentials = grpc.ssl_channel_credentials(pathlib.Path(ca).read_bytes())
            self.channel = grpc.secure_channel(address, credentials, options)
        else:
            self.channel = grpc.insecure_channel(address, options)
        self.size = size
        self.put, self.range = (self.channel.unary_unary(METHODS[name][0]) for name in ("Put", "Range"))
        self.write, self.list = encoded("Put", key=b"written", value=b"v" * size), encoded("Range", **prefix(b"list/"))
        self.small_calls = [(self.put, self.write)] + 3 * [(self.range, encoded("Range", key=b"small"))]

    def expect_size(self, found):
        assert found >= self.size, f"the response has only {found} of {self.size} bytes"

    @contextlib.contextmanager
    def stream(self, name, requests, timeout=PATIENCE_S):
        """As in libraries for etcd, the client never ends its side of the stream, and cancels the call instead."""
        is_over = threading.Event()
        method = self.channel.stream_stream(METHODS[name][0], None, TYPES[f"{name}Response"].FromString)
        responses = method(itertools.chain(requests, iter(is_over.wait, True)), timeout=timeout)
        yield responses
        responses.cancel()
        is_over.set()

    @contextlib.contextmanager
    def watch(self, key, **options):
        with self.stream("Watch", [encoded("Watch", create_request={"key": key})], **options) as responses:
            first = next(responses)
            assert first.created and not first.canceled, first
            yield responses

    @staticmethod
    def cancel(method, request, after_s):
        call = method.future(request, timeout=PATIENCE_S)
        with contextlib.suppress(grpc.FutureTimeoutError):
            call.result(after_s)
        call.cancel()

    def small(self):
        method, request = random.choice(self.small_calls)
        method(request, timeout=PATIENCE_S)

    def renewals(self, count=1):
        with self.stream("LeaseKeepAlive", [encoded("LeaseKeepAlive", ID=LEASE)] * count) as responses:
            assert all([next(responses).TTL for _ in range(count)]), "the lease is missing"

    def watches(self):
        with self.watch(b"small"):
            pass

    def cancels(self):
        self.cancel(*random.choice(self.small_calls), 0)

    def deadlines(self):
        method, request = random.choice(self.small_calls)
        try:
            method(request, timeout=random.uniform(0, 0.003))
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.DEADLINE_EXCEEDED:
                raise

    def messages(self):
        self.renewals(MESSAGES)

    def lists(self):
        self.expect_size(len(self.range(self.list, timeout=PATIENCE_S)))

    small_reads = lists

    def abandoned(self):
        self.cancel(self.range, self.list, random.uniform(0, 0.05))

    def values(self):
        self.expect_size(len(self.range(encoded("Range", key=b"large"), timeout=PATIENCE_S)))

    def snapshot(self):
        self.expect_size(sum(map(len, self.channel.unary_stream(METHODS["Snapshot"][0])(b"", timeout=PATIENCE_S))))

    def uploads(self):
        self.put(self.write, timeout=PATIENCE_S)


def run(client, work, callers, calls):
    """The bystander puts a key, and waits for the event. Its last put begins after the work."""
    events, numbers = queue.Queue(), itertools.count()

    def follow():
        with client.watch(b"bystander", timeout=None) as responses:
            events.put(0)
            for response in responses:
                events.put(len(response.events))
        fail("the bystander's watch has ended")

    def repeat():
        while next(numbers) < calls:
            work()

    def on_state(state):
        if state != grpc.ChannelConnectivity.READY:
            fail("the connection was closed")

    start_thread("the bystander's watch", follow)
    events.get(timeout=PATIENCE_S)
    client.channel.subscribe(on_state)
    threads, is_last = [start_thread("call", repeat) for _ in range(callers)], False
    while not is_last:
        is_last = not any(thread.is_alive() for thread in threads)
        client.put(encoded("Put", key=b"bystander"), timeout=PATIENCE_S)
        assert events.get(timeout=PATIENCE_S) == 1, "a put must have one event"


def main(_, url, ca, work, callers, calls, size):
    client = Client(url, ca, work == "small_reads", int(size))
    start_thread("the bystander", lambda: run(client, getattr(client, work), int(callers), int(calls))).join()
    os._exit(0)  # the end of the watch would count as a failure


if __name__ == "__main__":
    main(*sys.argv[1:])
