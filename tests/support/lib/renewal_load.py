"""Clients that renew many leases, and links that put nodes far apart.

The clients write their requests and frames themselves, because a library would be slower than the servers.
"""
import asyncio
import collections
import contextlib
import multiprocessing
import resource
import select
import socket
import struct
from typing import Callable, Iterator

DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE = 4
WINDOW_BYTES, FRAME_BYTES = 1 << 30, 16384
STREAMS_OF_CONNECTION = 100


async def copy_late(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay_s: float) -> None:
    loop = asyncio.get_running_loop()
    parts: collections.deque[bytes] = collections.deque()
    with contextlib.suppress(OSError):
        while part := await reader.read(1 << 20):
            parts.append(part)
            loop.call_later(delay_s, lambda: writer.is_closing() or writer.write(parts.popleft()))
    await asyncio.sleep(delay_s)
    writer.close()


async def relay(listener: socket.socket, port: int, delay_s: float) -> None:
    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError), contextlib.closing(writer):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(copy_late(reader, far_writer, delay_s), copy_late(far_reader, writer, delay_s))
    await (await asyncio.start_server(connect, sock=listener)).serve_forever()


@contextlib.contextmanager
def slow_link(port: int, delay_s: float) -> Iterator[int]:
    """Yields a port that leads to `port`, with this delay in each direction."""
    listener = socket.socket(proto=socket.IPPROTO_TCP)  # with which asyncio sets TCP_NODELAY
    listener.bind(("127.0.0.1", 0))
    listener.listen()
    process = multiprocessing.Process(target=lambda: asyncio.run(relay(listener, port, delay_s)), daemon=True)
    process.start()
    try:
        yield listener.getsockname()[1]
    finally:
        process.kill()
        process.join()
        listener.close()


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def grpc_message(*numbers: int) -> bytes:
    """A message with these numbers in its first fields."""
    body = b"".join(varint(field << 3) + varint(number) for field, number in enumerate(numbers, 1))
    return struct.pack(">BI", 0, len(body)) + body


class Stream:
    def __init__(self, connection: "Connection", number: int, on_data: Callable[["Stream"], None]) -> None:
        self.connection, self.number, self.on_data = connection, number, on_data
        self.received, self.unsent, self.sent_bytes, self.granted_bytes = b"", b"", 0, 0
        self.is_last = self.has_ended = False

    def send(self, data: bytes, is_last: bool = False) -> None:
        self.unsent += data
        self.is_last = is_last
        self.connection.flush(self)


class Connection(asyncio.Protocol):
    """Does not read the headers of responses."""

    def __init__(self) -> None:
        self.streams: dict[int, Stream] = {}
        self.received, self.output = b"", [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"]
        self.window, self.stream_window, self.next_number = 65535, 65535, 1

    def connection_made(self, transport: asyncio.Transport) -> None:
        self.transport = transport
        self.output.append(frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, WINDOW_BYTES)))
        self.output.append(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_BYTES)))
        self.write_all()

    def write(self, data: bytes) -> None:
        if not self.output:
            asyncio.get_running_loop().call_soon(self.write_all)
        self.output.append(data)

    def write_all(self) -> None:
        self.transport.write(b"".join(self.output))
        self.output = []

    def open(self, method: str, on_data: Callable[[Stream], None]) -> Stream:
        fields = {":method": "POST", ":scheme": "http", ":authority": "localhost",
                  ":path": f"/etcdserverpb.Lease/{method}", "content-type": "application/grpc", "te": "trailers"}
        block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in fields.items())
        stream = self.streams[self.next_number] = Stream(self, self.next_number, on_data)
        self.next_number += 2
        self.write(frame(HEADERS, END_HEADERS, stream.number, block.encode()))
        return stream

    def flush(self, stream: Stream) -> None:
        while (size := min(len(stream.unsent), FRAME_BYTES, self.window,
                           self.stream_window + stream.granted_bytes - stream.sent_bytes)) > 0:
            part, stream.unsent = stream.unsent[:size], stream.unsent[size:]
            self.window -= size
            stream.sent_bytes += size
            self.write(frame(DATA, END_STREAM if stream.is_last and not stream.unsent else 0, stream.number, part))

    def on_control(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        if kind == SETTINGS and not flags & ACK:
            self.stream_window = dict(struct.iter_unpack(">HI", payload)).get(INITIAL_WINDOW_SIZE, self.stream_window)
            self.write(frame(SETTINGS, ACK, 0))
        elif kind == PING and not flags & ACK:
            self.write(frame(PING, ACK, 0, payload))
        elif kind == WINDOW_UPDATE:
            if number in self.streams:
                self.streams[number].granted_bytes += int.from_bytes(payload, "big")
            elif not number:
                self.window += int.from_bytes(payload, "big")
            for stream in self.streams.values():
                if stream.unsent:
                    self.flush(stream)

    def data_received(self, data: bytes) -> None:
        data, at, changed = self.received + data, 0, {}
        while len(data) - at >= 9:
            head, flags, number = struct.unpack_from(">IBI", data, at)
            kind, end = head & 255, at + 9 + (head >> 8)
            if end > len(data):
                break
            payload, at = data[at + 9:end], end
            if kind not in (DATA, HEADERS, RST_STREAM):
                self.on_control(kind, flags, number, payload)
            elif stream := self.streams.get(number):
                changed[number] = stream
                if kind == DATA:
                    stream.received += payload
                if kind == RST_STREAM or flags & END_STREAM:
                    self.streams.pop(number).has_ended = True
        self.received = data[at:]
        for stream in changed.values():
            stream.on_data(stream)


class GrpcClient:
    """Opens as many connections as its streams need."""

    def __init__(self, address: str) -> None:
        self.host, self.port = address.split(":")
        self.connections: list[Connection] = []
        self.connecting = asyncio.Lock()

    async def open(self, method: str, on_data: Callable[[Stream], None]) -> Stream:
        async with self.connecting:
            free = next((each for each in self.connections if len(each.streams) < STREAMS_OF_CONNECTION), None)
            if not free:
                _, free = await asyncio.get_running_loop().create_connection(Connection, self.host, int(self.port))
                self.connections.append(free)
            return free.open(method, on_data)

    async def call(self, method: str, body: bytes) -> bytes:
        """The body of the response."""
        done = asyncio.get_running_loop().create_future()

        def on_data(stream: Stream) -> None:
            if stream.has_ended and not done.done():
                done.set_result(stream.received)
        (await self.open(method, on_data)).send(body, is_last=True)
        return await done

    async def grant(self, lease: int, ttl_s: int) -> bool:
        return bool(await self.call("LeaseGrant", grpc_message(ttl_s, lease)))

    async def keep_alive(self, ttl_s: int, on_responses: Callable[[Stream, int, int], None]) -> Stream:
        """`on_responses` gets the numbers of leases that were renewed, and that were not found."""
        ending = b"\x18" + varint(ttl_s)

        def on_data(stream: Stream) -> None:
            data, at, renewed, count = stream.received, 0, 0, 0
            while at + 5 <= len(data) and (end := at + 5 + data[at + 4]) <= len(data):
                renewed += data.endswith(ending, at, end)
                at, count = end, count + 1
            stream.received = data[at:]
            on_responses(stream, renewed, count - renewed)
        return await self.open("LeaseKeepAlive", on_data)

    def close(self) -> None:
        for connection in self.connections:
            connection.transport.abort()


class HttpClient:
    """Has a connection for each request in flight. The body of each response must be one line."""

    def __init__(self, address: str) -> None:
        self.host, self.port = address.split(":")
        self.idle: collections.deque[socket.socket] = collections.deque()
        self.busy: dict[int, tuple[socket.socket, bytes, Callable[[bytes], None]]] = {}
        self.poll = select.epoll()  # asyncio's streams would need several times the CPU time
        asyncio.get_running_loop().add_reader(self.poll, self.receive)
        resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])

    def send(self, method: str, path: str, body: str, on_body: Callable[[bytes], None]) -> None:
        """The body of the response is empty if the connection is closed."""
        if not self.idle:
            self.idle.append(socket.socket())
            self.idle[0].connect((self.host, int(self.port)))
            self.poll.register(self.idle[0], select.EPOLLIN)
        connection = self.idle.popleft()
        self.busy[connection.fileno()] = connection, b"", on_body
        with contextlib.suppress(OSError):
            connection.send(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def receive(self) -> None:
        for fd, _ in self.poll.poll(0, 10000):
            if fd not in self.busy:  # the server has closed it
                self.idle.remove(closed := next(each for each in self.idle if each.fileno() == fd))
                closed.close()
                continue
            connection, received, on_body = self.busy.pop(fd)
            try:
                part = connection.recv(4096)
            except OSError:
                part = b""
            body = (received + part).partition(b"\r\n\r\n")[2]
            if not part:
                connection.close()
                on_body(b"")
            elif body.endswith(b"\n"):
                self.idle.append(connection)
                on_body(body)
            else:
                self.busy[fd] = connection, received + part, on_body

    async def call(self, method: str, path: str, body: str = "") -> bytes:
        done = asyncio.get_running_loop().create_future()
        self.send(method, path, body, lambda response: done.done() or done.set_result(response))
        return await done

    def close(self) -> None:
        asyncio.get_running_loop().remove_reader(self.poll)
        self.poll.close()
        for connection in [*self.idle, *(each[0] for each in self.busy.values())]:
            connection.close()
