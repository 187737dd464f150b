"""A TCP relay on loopback that stands for the network and the machine of a server, and can fail like them."""
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable
from typing import Any

PIECE_BYTES = 65536


def in_background(function: Callable[..., None], *arguments: Any) -> threading.Thread:
    def run() -> None:
        with contextlib.suppress(OSError):
            function(*arguments)
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


class Relay(contextlib.ExitStack):
    def __init__(self, target: str, delay_s: float = 0, status: int = 0, hidden: bytes = b"",
                 bytes_per_s: float = 0) -> None:
        """`delay_s` applies to each direction. With a `status`, the relay itself answers each request. The server
        does not see the header `hidden`. `bytes_per_s` limits the responses of each connection, so the server's socket
        fills; such a relay does not keep them in `received`."""
        super().__init__()
        scheme, address = target.split("://")
        host, port = address.split(":")
        self.target, self.delay_s, self.status, self.hidden = (host, int(port)), delay_s, status, hidden
        self.listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.url = f"{scheme}://{self.address}"
        self.bytes_per_s, self.is_thin = bytes_per_s, bytes_per_s > 0
        self.source = ""  # the address from which the server sees the last connection come
        self.request_bytes = 0  # that have passed
        self.reads_responses = threading.Event()  # while it is clear, they stay in the server's socket
        self.reads_responses.set()
        self.callback(self.reads_responses.set)
        self.connections, self.forgotten = 0, 0
        self.received = b""  # from the server
        self.has_vanished, self.flows = False, threading.Event()
        self.flows.set()
        self.callback(self.listener.shutdown, socket.SHUT_RDWR)
        self.acceptor = in_background(self.accept)

    def stall(self) -> None:
        """Connections are accepted, but their data wait."""
        self.flows.clear()

    def resume(self) -> None:
        self.flows.set()

    def forget(self) -> None:
        """The present connections become silent, and new ones work."""
        self.forgotten = self.connections

    def vanish(self) -> None:
        """Nothing is answered any more. The kernel drops each SYN once the backlog is full."""
        self.stall()
        self.has_vanished = True
        self.enter_context(socket.create_connection(self.listener.getsockname()))
        self.acceptor.join()
        self.listener.listen(0)
        with contextlib.suppress(TimeoutError):
            while True:
                self.enter_context(socket.create_connection(self.listener.getsockname(), 0.1))

    def accept(self) -> None:
        while not self.has_vanished:
            client = self.enter_context(self.listener.accept()[0])
            self.connections += 1
            if self.status:
                in_background(self.refuse, client)
            else:
                in_background(self.forward, client, self.connections)

    def forward(self, client: socket.socket, number: int) -> None:
        with client, socket.create_connection(self.target) as server:
            self.enter_context(server)
            self.source = "%s:%d" % server.getsockname()
            if self.is_thin:
                server.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, PIECE_BYTES)
                for end in client, server:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for thread in [in_background(self.read, client, server, number, False),
                           in_background(self.read, server, client, number, True)]:
                thread.join()

    def refuse(self, client: socket.socket) -> None:
        client.recv(65536)
        client.sendall(b"HTTP/1.1 %d No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n" % self.status)

    def read(self, source: socket.socket, sink: socket.socket, number: int, is_response: bool) -> None:
        pieces: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
        writer = in_background(self.write, pieces, sink, number, is_response)
        with contextlib.suppress(ConnectionError):
            while (not is_response or self.reads_responses.wait()) and (data := source.recv(PIECE_BYTES)):
                if is_response and not self.is_thin:
                    self.received += data
                if is_response and (rate := self.bytes_per_s):
                    time.sleep(len(data) / rate)
                shown = data.replace(self.hidden, b"Other") if self.hidden else data
                pieces.put((time.monotonic() + self.delay_s, shown))
        pieces.put((time.monotonic() + self.delay_s, b""))
        writer.join()

    def write(self, pieces: "queue.SimpleQueue[tuple[float, bytes]]", sink: socket.socket, number: int,
              is_response: bool) -> None:
        while True:
            due, data = pieces.get()
            time.sleep(max(0, due - time.monotonic()))
            self.flows.wait()
            if number <= self.forgotten:
                return
            if not data:
                return sink.shutdown(socket.SHUT_WR)
            if not is_response:
                self.request_bytes += len(data)
            sink.sendall(data)
