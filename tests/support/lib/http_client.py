"""HTTP requests, each on a connection of its own."""
import contextlib
import http.client
import os
import socket
import urllib.request

from support.lib.timing import PATIENCE_S


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("localhost")
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(PATIENCE_S)
        self.sock.connect(os.fspath(self.path))


def connect(address, context=None):
    """The address is HOST:PORT, or the pathlib.Path of a Unix socket. With an ssl.SSLContext, it uses HTTPS."""
    if isinstance(address, os.PathLike):
        return UnixConnection(address)
    if context:
        return http.client.HTTPSConnection(address, timeout=PATIENCE_S, context=context)
    return http.client.HTTPConnection(address, timeout=PATIENCE_S)


def bearer(token):
    return {"Authorization": f"Bearer {token}"} if token else {}


def exchange(address, method, target, body=None, headers=None, context=None):
    """Returns the status, the headers and the body. It follows no redirect."""
    with contextlib.closing(connect(address, context)) as connection:
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        return response.status, response.headers, response.read()


def request(address, line, token=None, body=None, context=None):
    """`line` is the method and the target. Returns the status and the body."""
    status, _, text = exchange(address, *line.split(), body, bearer(token), context)
    return status, text


def fetch(url, body=None):
    """Returns the text. An error status raises urllib.error.HTTPError."""
    with urllib.request.urlopen(url, body, PATIENCE_S) as response:
        return response.read().decode()


def figures(text):
    """Prometheus text: the sum over the labels of each name."""
    sums = {}
    for line in text.splitlines():
        if line and not line.startswith("#"):
            name, value = line.rsplit(" ", 1)
            name = name.split("{")[0]
            sums[name] = sums.get(name, 0.0) + float(value)
    return sums


def refuses_connections(address):
    try:
        with contextlib.closing(connect(address)) as connection:
            connection.connect()
    except ConnectionError as error:
        return isinstance(error, ConnectionRefusedError)
    return False


def untagged(event_id: str) -> str:
    """The id of a watch's event without the tag of its cluster, such as 12 or 12.3."""
    return event_id[12:-1].lstrip("0") + event_id[-1] if len(event_id.partition(".")[0]) > 20 else event_id
