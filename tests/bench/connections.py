#!/usr/bin/python3
"""Measures the memory for many connections with one watch each, beside etcd, and how long a change takes to reach all.

usage: connections.py BUILD [--connections 20000] [--etcd PROGRAM]

Each row starts a new server with default settings. The memory is the growth of the anonymous RSS of its processes, from
before the first connection until all have received one change. The kernel's memory for the sockets is not included.
This program and the servers need a hard limit of open files that is 500 above the number of connections.
"""
import argparse
import base64
import contextlib
import json
import pathlib
import re
import resource
import socket
import struct
import time
from collections.abc import Callable

from support.lib.node import EtcdNode, Member, Node
from support.lib.ports import port_of
from support.lib.timing import PATIENCE_S

KEY, VALUE = b"config", b"the-new-value"
ADDRESSES, BATCH = 200, 500  # of the clients; connections that are opened at a time


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


def counted(text: bytes) -> bytes:
    return bytes([len(text)]) + text


def grpc_watch() -> bytes:
    fields = {":method": "POST", ":scheme": "http", ":path": "/etcdserverpb.Watch/Watch", ":authority": "localhost",
              "content-type": "application/grpc", "te": "trailers"}
    headers = b"".join(b"\0" + counted(name.encode()) + counted(value.encode()) for name, value in fields.items())
    create = b"\x0a" + counted(b"\x0a" + counted(KEY))
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") + frame(1, 4, 1, headers) + \
        frame(0, 0, 1, struct.pack(">BI", 0, len(create)) + create)


def json_watch() -> bytes:
    body = json.dumps({"create_request": {"key": base64.b64encode(KEY).decode()}})
    return f"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


# The request, the end of its confirmation, and what the event contains.
PROTOCOLS = {"gRPC": (grpc_watch(), b"\x18\x01", VALUE),
             "JSON": (json_watch(), b"created", base64.b64encode(VALUE)),
             "HTTP": (b"GET /watch?key=" + KEY + b" HTTP/1.1\r\nHost: localhost\r\n\r\n", b"id: ", VALUE)}


def read_until(connection: socket.socket, text: bytes) -> None:
    seen = b""
    while text not in seen:
        part = connection.recv(4096)
        assert part, f"the connection was closed after {seen!r}"
        seen += part


def memory_kib(server: Member) -> int:
    status = "".join(pathlib.Path(f"/proc/{pid}/status").read_text() for pid in server.pids())
    return sum(map(int, re.findall(r"RssAnon:\s+(\d+)", status)))


def measure(server: Member, protocol: str, count: int) -> str:
    request, confirmation, event = PROTOCOLS[protocol]
    address = "127.0.0.1", port_of(server.http if protocol == "HTTP" else server.etcd)
    with contextlib.ExitStack() as stack:
        before, connections = memory_kib(server), []
        for first in range(0, count, BATCH):
            for number in range(first, min(first + BATCH, count)):
                source = f"127.0.1.{1 + number % ADDRESSES}", 0
                connections.append(stack.enter_context(socket.create_connection(address, PATIENCE_S, source)))
                connections[-1].sendall(request)
            for each in connections[first:]:
                read_until(each, confirmation)
        began = time.monotonic()
        server.v3("kv/put", key=KEY, value=VALUE)
        for each in connections:
            read_until(each, event)
        seconds, kib = time.monotonic() - began, memory_kib(server) - before
    return f"{kib / 1024:.0f} MiB, {kib / count:.1f} KiB each; the change reached all in {seconds:.2f} s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--connections", type=int, default=20000)
    parser.add_argument("--etcd", default="etcd")
    options = parser.parse_args()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files < options.connections + 500:
        parser.error(f"the limit of open files allows only --connections {files - 500}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    servers: list[tuple[str, Callable[[], Member], list[str]]] = [
        ("ConureDB", lambda: Node(options.build), ["gRPC", "JSON", "HTTP"]),
        ("etcd", lambda: EtcdNode(program=options.etcd), ["gRPC", "JSON"])]
    for name, make, protocols in servers:
        for protocol in protocols:
            with make() as server:
                print(f"{name}, {protocol}: {measure(server, protocol, options.connections)}", flush=True)


if __name__ == "__main__":
    main()
