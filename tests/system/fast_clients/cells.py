"""The tables of clients, paths and work. A cell is one of each, with or without TLS."""
import fnmatch
import itertools
import typing

# main.go has the same two constants.
LEASE = 1000  # its id
MESSAGES = 10000  # on one stream, and keys in the list
SMALL_BYTES, LARGE_BYTES, LISTED_BYTES = 100, 1 << 20, 3000  # of a value
LIST_BYTES = MESSAGES * LISTED_BYTES


class Client(typing.NamedTuple):
    program: str
    port: str
    protocol: str


CLIENTS = {
    "go_etcd": Client("go", "etcd", "grpc"),
    "python_grpc": Client("python_grpc.py", "etcd", "grpc"),
    "go_json2": Client("go", "etcd", "http2"),
    "curl_json2": Client("curl.py", "etcd", "http2"),
    "go_json1": Client("go", "etcd", "http1"),
    "curl_json1": Client("curl.py", "etcd", "http1"),
    "go_http1": Client("go", "http", "http1"),
    "curl_http1": Client("curl.py", "http", "http1"),
}

# What each path carries, as PORT:PROTOCOL. The port of the HTTP API has no HTTP/2.
ALL = "etcd:grpc etcd:http2 etcd:http1 http:http1"
PATHS = {
    "direct": ALL,
    "haproxy_tcp": ALL,
    "haproxy_http": "etcd:http1 http:http1",
    "haproxy_h2": "etcd:grpc etcd:http2 etcd:http1",
    "nginx_proxy": "etcd:http1 http:http1",
    "nginx_grpc": "etcd:grpc",
}


class Work(typing.NamedTuple):
    callers: int
    calls: int
    size: int = SMALL_BYTES


WORKS = {
    "small": Work(256, 1000),
    "renewals": Work(64, 500),
    "watches": Work(64, 300),
    "cancels": Work(16, 500),
    "deadlines": Work(16, 300),
    "messages": Work(1, 1),
    "lists": Work(2, 2, LIST_BYTES),
    "small_reads": Work(1, 1, LIST_BYTES),
    "abandoned": Work(4, 8, LIST_BYTES),
    "values": Work(16, 16, LARGE_BYTES),
    "snapshot": Work(1, 1, LIST_BYTES),
    "uploads": Work(16, 16, LARGE_BYTES),  # last, because etcd's snapshot would contain them all
}

# The calls of cells in which the resets on one connection add up to several times HTTPD_RESETS_MAX.
LONG = {
    100000: ["go_etcd/direct/*/renewals", "go_etcd/haproxy_h2/plain/renewals", "go_etcd/direct/plain/watches",
             "go_json2/direct/plain/watches", "go_etcd/direct/plain/cancels", "go_etcd/direct/plain/deadlines"],
    400000: ["python_grpc/direct/plain/cancels"],  # only some of these calls cause a reset
}

ABSENT = [
    "curl_*/cancels",  # curl gives a transfer up only at a deadline
    # After an early cancel, Python's gRPC resets a stream that it has never opened. HAProxy then closes the
    # connection, also in front of etcd.
    "python_grpc/haproxy_h2/*/cancels", "python_grpc/haproxy_h2/*/deadlines", "python_grpc/haproxy_h2/*/abandoned",
    # If a client of HTTP/1.1 leaves before its request is forwarded, HAProxy 2.6 resets stream 0. HTTP/2 forbids
    # that, and etcd closes the connection, too.
    "*_json1/haproxy_h2/*/cancels", "*_json1/haproxy_h2/*/deadlines", "*_json1/haproxy_h2/*/abandoned",
    "curl_json1/haproxy_h2/*/watches",
]


class Cell(typing.NamedTuple):
    client: str
    path: str
    security: str
    work: str

    def __str__(self):
        return "/".join(self)

    def matches(self, patterns):
        return any(fnmatch.fnmatchcase(str(self), pattern) for pattern in patterns)

    def exists(self):
        client = CLIENTS[self.client]
        return f"{client.port}:{client.protocol}" in PATHS[self.path].split() and not self.matches(ABSENT)

    def calls(self):
        return next((calls for calls, patterns in LONG.items() if self.matches(patterns)), WORKS[self.work].calls)


def all_cells():
    cells = (Cell(client, path, security, work)
             for security, work, client, path in itertools.product(("plain", "tls"), WORKS, CLIENTS, PATHS))
    return [cell for cell in cells if cell.exists()]
