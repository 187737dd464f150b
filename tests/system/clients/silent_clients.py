#!/usr/bin/python3
"""Watches outlast a client that reads nothing for minutes, but not one whose machine has vanished. It takes real time.

usage: CONURE_BIN=BUILD silent_clients.py
"""
import ctypes
import socket
import struct
import time

from support.lib.testing import run_tests
from support.lib.timing import wait_for
from limits import DATA, WINDOW_UPDATE, Http2, NodeTest, head, post
from parallel_lists import b64, fill

SO_ATTACH_FILTER, BPF_RETURN = 26, 6
PAUSE_S = 135  # longer than the limits for sending and for pings
VALUES, VALUE_BYTES = 200, 100_000  # more than the sockets take


def vanish(connection):
    """The kernel drops all packets for this socket."""
    program = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RETURN, 0, 0, 0))
    connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))


def read_until(connection, text):
    tail = b""
    while text not in tail:
        part = connection.recv(1 << 20)
        assert part, "the connection was closed"
        tail = tail[-len(text):] + part


class SilentClients(NodeTest):
    def text_watches(self, key):
        keys = {"key": b64(key), "range_end": b64(chr(ord(key) + 1))}
        watches = [self.send(self.http, head(f"GET /watch?prefix={key}")),
                   self.send(self.etcd, post("/v3/watch", {"create_request": keys}))]
        for each, text in zip(watches, [b"id: ", b"created"]):
            read_until(each, text)
        return watches

    def grpc_watch(self, key, window):
        client = Http2(self.send(self.etcd), window)
        create = b"\x0a\x06\x0a\x01%c\x12\x01%c" % (ord(key), ord(key) + 1)
        call = client.call("/etcdserverpb.Watch/Watch")
        client.send(DATA, 0, call, struct.pack(">BI", 0, len(create)) + create)
        client.read_until(lambda: client.received[call])
        return client

    def watches(self):
        return self.figure("watches")

    def test_all(self):
        paused, calls = self.text_watches("k"), [self.grpc_watch("k", window) for window in (1000, 1 << 30)]
        for key in "k", "q":  # with unsent data, and quiet
            for each in *self.text_watches(key), self.grpc_watch(key, 1 << 30).connection:
                vanish(each)
        self.assertEqual(self.watches(), 10)
        fill(self.node, "k", VALUES, VALUE_BYTES)
        self.node.put("k-last", "v")
        time.sleep(PAUSE_S)
        wait_for("the end of the vanished watches", lambda: self.watches() == 4)
        self.assertLess(self.figure("response_bytes"), 4 << 20)
        for each, text in zip(paused, ["k-last", b64("k-last")]):
            read_until(each, text.encode())
        for client in calls:
            client.send(WINDOW_UPDATE, 0, client.last, struct.pack(">I", 1 << 29))
            client.read_until(lambda each=client: each.received[each.last] > VALUES * VALUE_BYTES or each.ended)
            self.assertFalse(client.ended)
        self.assertEqual(self.counts(), {})


if __name__ == "__main__":
    run_tests(warnings="ignore")
