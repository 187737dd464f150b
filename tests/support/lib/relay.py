"""A TCP relay on loopback that stands for the network and the machine of a server, and can fail like them."""
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable
from typing import Any


def in_background(function: Callable[..., None], *arguments: Any) -> threading.Thread:
    def run() -> None:
        with contextlib.suppress(OSError):
            function(*arguments)
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


class Relay(contextlib.ExitStack):
    def __init__(self, target: str, delay_s: float = 0, status: int = 0, hidden: bytes = b"") -> None:
        """`delay_s` applies to each direction. With a `status`, the relay itself answers each request. The server
        does not see the header `hidden`."""
        super().__init__()
        scheme, address = target.split("://")
        host, port = address.split(":")
        self.target, self.delay_s, self.status, self.hidden = (host, int(port)), delay_s, status, hidden
        self.listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.url = f"{scheme}://127.0.0.1:{self.listener.getsockname()[1]}"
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
                continue
            server = self.enter_context(socket.create_connection(self.target))
            in_background(self.read, client, server, self.connections, False)
            in_background(self.read, server, client, self.connections, True)

    def refuse(self, client: socket.socket) -> None:
        client.recv(65536)
        client.sendall(b"HTTP/1.1 %d No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n" % self.status)

    def read(self, source: socket.socket, sink: socket.socket, number: int, is_response: bool) -> None:
        pieces: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
        in_background(self.write, pieces, sink, number)
        while data := source.recv(65536):
            if is_response:
                self.received += data
            pieces.put((time.monotonic() + self.delay_s, data.replace(self.hidden, b"Other") if self.hidden else data))
        pieces.put((time.monotonic() + self.delay_s, b""))

    def write(self, pieces: "queue.SimpleQueue[tuple[float, bytes]]", sink: socket.socket, number: int) -> None:
        while True:
            due, data = pieces.get()
            time.sleep(max(0, due - time.monotonic()))
            self.flows.wait()
            if number <= self.forgotten:
                return
            if not data:
                return sink.shutdown(socket.SHUT_WR)
            sink.sendall(data)
