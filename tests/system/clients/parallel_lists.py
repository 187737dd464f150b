#!/usr/bin/python3
"""Many clients list the whole store at once, beside others that request the same and never read. Every client that
reads gets its list, small requests are served meanwhile, and the front ends stay within their memory.

The readers are curl processes that discard the response. Its length is compared with that of one list whose keys are
counted. The small requests use HTTP/1.1 on both ports, and are never retried. The memory is the sum of the peak RSS of
all httpd and etcdd processes.
"""
import argparse
import base64
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import re
import socket
import struct
import subprocess
import sys
import threading
import time

from support.lib.node import EtcdNode, Node
from support.lib.timing import PATIENCE_S, exceeds

LARGE, SMALL = "listed-keys/", "small/"  # a multiple of 3 bytes, so that all keys also begin alike in base64
SMALL_KEYS = 10
SMALL_PAUSE_S = 0.02
SMALL_TIMEOUT_S = PATIENCE_S
TXN_PUTS_MAX, TXN_BYTES_MAX = 128, 1_000_000  # etcd's limits
REVISION_BYTES_MAX = 8  # lists differ only in the revision of the store
ABORT_MIB = 4096  # protects the machine
FRONT_ENDS = ("conure-httpd", "conure-etcdd", "etcd")


def b64(text):
    return base64.b64encode(text.encode()).decode()


def end_of(prefix):
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


def range_of(prefix):
    return json.dumps({"key": b64(prefix), "range_end": b64(end_of(prefix))})


def request(connection, method, target, body):
    connection.request(method, target, body and body.encode())
    response = connection.getresponse()
    text = response.read().decode()
    assert response.status == 200, f"{response.status} {text.strip()}"
    return text


def fill(server, prefix, count, value_bytes):
    value, step = b64("v" * value_bytes), max(1, min(TXN_PUTS_MAX, TXN_BYTES_MAX // value_bytes))
    with contextlib.closing(http.client.HTTPConnection(server.etcd, timeout=SMALL_TIMEOUT_S)) as connection:
        for first in range(0, count, step):
            puts = [{"request_put": {"key": b64(f"{prefix}{i:09}"), "value": value}}
                    for i in range(first, min(first + step, count))]
            request(connection, "POST", "/v3/kv/txn", json.dumps({"success": puts}))


# ---- the request for a list, in each protocol ----

class List:
    """`marker` occurs once for each key in the response."""
    method, body, curl_options = "POST", b"", ()
    success = r"\AHTTP/1.1 200"  # in the headers and trailers

    def on_the_wire(self, _number):
        return (f"{self.method} {self.target} HTTP/1.1\r\nHost: {self.address}\r\n"
                f"Content-Length: {len(self.body)}\r\n\r\n").encode() + self.body

    def send(self, number):
        host, port = self.address.split(":")
        connection = socket.create_connection((host, int(port)), SMALL_TIMEOUT_S)
        connection.sendall(self.on_the_wire(number))
        return connection

    def start_curl(self, seconds, *options):
        command = ["curl", "-sS", "--noproxy", "*", "--max-time", str(seconds), *self.curl_options, *options,
                   *(["--data-binary", "@-"] if self.body else []), f"http://{self.address}{self.target}"]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        with process.stdin:
            process.stdin.write(self.body)
        return process


class HttpList(List):
    method = "GET"

    def __init__(self, server, prefix):
        self.address, self.marker = server.http, prefix.encode()
        self.target = f"/kv?prefix={prefix}"


class JsonList(List):
    target = "/v3/kv/range"

    def __init__(self, server, prefix):
        self.address, self.marker, self.body = server.etcd, b64(prefix).encode(), range_of(prefix).encode()


class GrpcList(List):
    target, success = "/etcdserverpb.KV/Range", r"\ngrpc-status: 0\s"
    curl_options = ("--http2-prior-knowledge", "-H", "content-type: application/grpc", "-H", "te: trailers")
    DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
    END_STREAM, END_HEADERS, INITIAL_WINDOW_SIZE = 1, 4, 4

    def __init__(self, server, prefix):
        message = b"\x0a" + self.string(prefix) + b"\x12" + self.string(end_of(prefix))
        self.address, self.marker = server.etcd, prefix.encode()
        self.body = struct.pack(">BI", 0, len(message)) + message

    @staticmethod
    def string(text):
        """Protobuf and HPACK encode short strings alike."""
        return bytes([len(text)]) + text.encode()

    @staticmethod
    def frame(kind, flags, stream, payload):
        return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload

    def on_the_wire(self, number):
        """The flow control of HTTP/2 stops the response to one half of the clients, and that of TCP to the other."""
        window = 1 << 30 if number % 2 else 65535
        headers = {":method": "POST", ":scheme": "http", ":path": self.target, ":authority": self.address,
                   "content-type": "application/grpc", "te": "trailers"}
        block = b"".join(b"\0" + self.string(name) + self.string(value) for name, value in headers.items())
        return b"".join([b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
                         self.frame(self.SETTINGS, 0, 0, struct.pack(">HI", self.INITIAL_WINDOW_SIZE, window)),
                         self.frame(self.WINDOW_UPDATE, 0, 0, struct.pack(">I", window)),
                         self.frame(self.HEADERS, self.END_HEADERS, 1, block),
                         self.frame(self.DATA, self.END_STREAM, 1, self.body)])


PROTOCOLS = {"grpc": GrpcList, "http": HttpList, "json": JsonList}


# ---- clients ----

def check_stalled_requests(small_list):
    """A client that never reads would not notice that its request is invalid."""
    for number in range(2):
        with small_list.send(number) as connection:
            received = b""
            while received.count(small_list.marker) < SMALL_KEYS:
                part = connection.recv(65536)
                assert part, f"the connection was closed after {received}"
                received += part


def count_keys(large_list, seconds):
    """Returns the number of keys and of bytes in one response."""
    keys, length, tail = 0, 0, b""
    with large_list.start_curl(seconds) as curl:
        while part := curl.stdout.read(1 << 20):
            length += len(part)
            part = tail + part
            keys += part.count(large_list.marker)
            tail = part[1 - len(large_list.marker):]
    return keys, length


def small_requests(server):
    """The address, method, target, body, and a part of the response, by name."""
    key, address = f"{SMALL}{0:09}", server.etcd
    found = {
        "etcd get": (address, "POST", "/v3/kv/range", json.dumps({"key": b64(key)}), '"count":"1"'),
        "etcd range": (address, "POST", "/v3/kv/range", range_of(SMALL), f'"count":"{SMALL_KEYS}"'),
        "etcd put": (address, "POST", "/v3/kv/put", json.dumps({"key": b64("put"), "value": b64("v")}), "revision"),
    }
    if isinstance(server, Node):
        address = server.http
        found |= {"http get": (address, "GET", f"/kv/{key}", None, "vvv"),
                  "http range": (address, "GET", f"/kv?prefix={SMALL}", None, f'"count":{SMALL_KEYS},'),
                  "http put": (address, "PUT", "/kv/put", "v", "OK")}
    return found


def repeat(done, address, method, target, body, expected):
    """Returns the sorted latencies in ms, and the errors."""
    latencies, errors = [], []
    with contextlib.closing(http.client.HTTPConnection(address, timeout=SMALL_TIMEOUT_S)) as connection:
        while not latencies or not done.wait(SMALL_PAUSE_S):
            began = time.monotonic()
            try:
                text = request(connection, method, target, body)
                assert expected in text, text
            except (AssertionError, OSError, http.client.HTTPException) as error:
                errors.append(repr(error))
                connection.close()
            latencies.append((time.monotonic() - began) * 1000)
    return sorted(latencies), errors


# ---- the test ----

def peak_mib(server):
    statuses = [pathlib.Path(f"/proc/{pid}/status").read_text() for pid, name in server.pids().items()
                if name in FRONT_ENDS]
    assert statuses, "no front end is running"
    return sum(int(re.search(r"VmHWM:\s*(\d+)", status)[1]) for status in statuses) // 1024


def run_clients(server, large_list, options):
    """Returns the exit code and output of each reader, and the results of the small requests."""
    done, small, readers = threading.Event(), small_requests(server), []
    with concurrent.futures.ThreadPoolExecutor(len(small)) as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        jobs = {name: pool.submit(repeat, done, *arguments) for name, arguments in small.items()}
        for number in range(options.stalled):  # first, so that they take whatever they can get
            stack.enter_context(large_list.send(number))
        began = time.monotonic()
        for _ in range(options.readers):
            curl = large_list.start_curl(options.seconds, "-o", "/dev/null", "-D", "-", "-w", "\n%{size_download}")
            readers.append(stack.enter_context(curl))
            stack.callback(curl.kill)
        while any(curl.poll() is None for curl in readers):
            assert peak_mib(server) < ABORT_MIB, f"aborted: the front ends use more than {ABORT_MIB} MiB"
            time.sleep(0.05)
        print(f"time: {time.monotonic() - began:.1f} s")
        outputs = [(curl.returncode, curl.stdout.read().decode()) for curl in readers]
    return outputs, {name: job.result() for name, job in jobs.items()}


def problems_of_small_requests(results, options):
    for name, (latencies, errors) in results.items():
        p99 = latencies[len(latencies) * 99 // 100]
        print(f"{name}: {len(latencies)} requests, p99 {p99:.0f} ms, max {latencies[-1]:.0f} ms")
        if errors:
            yield f"{name}: {len(errors)} requests failed, the first with {errors[0]}"
        if exceeds(p99, options.p99_ms) and not options.etcd:
            yield f"{name}: p99 is over {options.p99_ms} ms"


def problems(server, options):
    keys, pids = options.megabytes * 1_000_000 // options.value_bytes, server.pids()
    fill(server, SMALL, SMALL_KEYS, 100)
    fill(server, LARGE, keys, options.value_bytes)
    print(f"{options.protocol}: {options.readers} readers and {options.stalled} stalled clients list {keys} values of "
          f"{options.value_bytes} bytes")
    check_stalled_requests(PROTOCOLS[options.protocol](server, SMALL))
    large_list = PROTOCOLS[options.protocol](server, LARGE)
    counted, length = count_keys(large_list, options.seconds)
    assert counted == keys and length > keys * options.value_bytes, f"a list alone has {counted} keys, {length} bytes"
    if options.stalled:  # which limit ends them depends on how long the readers need
        server.expect_limits("response_memory", "views", "view_age", "send_time", "ping_time")
    outputs, small = run_clients(server, large_list, options)
    peak = peak_mib(server)
    print(f"peak RSS of the front ends: {peak} MiB")
    yield from problems_of_small_requests(small, options)
    failed = [output for code, output in outputs if code or not re.search(large_list.success, output)
              or not 0 <= int(output.split()[-1]) - length <= REVISION_BYTES_MAX]
    if failed:
        yield f"{len(failed)} lists of {length} bytes failed, the first with: {' '.join(failed[0].split())}"
    if peak >= options.memory_mib and not options.etcd:
        yield f"the front ends must stay under {options.memory_mib} MiB"
    if server.pids() != pids:
        yield "a daemon was restarted"


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("build", help="the folder with the programs")
    parser.add_argument("--protocol", choices=PROTOCOLS, default="grpc", help="http is GET /kv, json is etcd's JSON")
    parser.add_argument("--megabytes", type=int, default=70, help="of all values")
    parser.add_argument("--value-bytes", type=int, default=5000, help="of each value")
    parser.add_argument("--readers", type=int, default=30, help="clients that read their list")
    parser.add_argument("--stalled", type=int, default=100, help="clients that never read")
    parser.add_argument("--memory-mib", type=int, default=400, help="the bound for all front ends together")
    parser.add_argument("--p99-ms", type=int, default=1000, help="the bound for small requests, with CONURE_BENCH=1")
    parser.add_argument("--seconds", type=int, default=900, help="the timeout of a list")
    parser.add_argument("--processes", type=int, help="sets http_processes and etcd_processes")
    parser.add_argument("--etcd", action="store_true", help="run etcd instead, without the bounds; use a small store")
    options = parser.parse_args()
    if options.etcd and options.protocol == "http":
        parser.error("--etcd: use the protocol grpc or json")
    return options


def main():
    options = parse_options()
    sys.stdout.reconfigure(line_buffering=True)
    flags = [f"--{name}-processes={options.processes}" for name in ("http", "etcd") if options.processes]
    with EtcdNode() if options.etcd else Node(options.build, *flags) as server:
        if found := list(problems(server, options)):
            sys.exit("\n".join(found))


if __name__ == "__main__":
    main()
