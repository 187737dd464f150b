"""An HTTP/1.1 client that keeps its connection, and also returns the part of a response that has arrived in time."""
import asyncio
import contextlib
import dataclasses
import time


@dataclasses.dataclass
class Response:
    status: int = 0  # 0: there is none
    headers: dict = dataclasses.field(default_factory=dict)
    parts: list = dataclasses.field(default_factory=list)  # (time of arrival, bytes)
    is_complete: bool = False

    @property
    def body(self):
        return b"".join(part for _, part in self.parts)


class Connection:
    def __init__(self, connect, host):
        self.connect, self.host = connect, host
        self.reader = self.writer = None

    def close(self):
        if self.writer:
            self.writer.transport.abort()
        self.writer = None

    async def read(self, response):
        first, *lines = (await self.reader.readuntil(b"\r\n\r\n")).decode().lower().strip().split("\r\n")
        response.status, response.headers = int(first.split()[1]), dict(line.split(": ", 1) for line in lines)
        if "content-length" in response.headers:
            part = await self.reader.readexactly(int(response.headers["content-length"]))
            response.parts.append((time.monotonic(), part))
        else:
            while part := (await self.reader.readexactly(int(await self.reader.readuntil(b"\r\n"), 16) + 2))[:-2]:
                response.parts.append((time.monotonic(), part))
        response.is_complete = True

    async def ask(self, method, path, body, timeout_s, token=None):
        response = Response()
        head = f"{method} {path} HTTP/1.1\r\nHost: {self.host}\r\nContent-Length: {len(body)}\r\n"
        head += f"Authorization: Bearer {token}\r\n" * bool(token)
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            async with asyncio.timeout(timeout_s):
                if not self.writer:
                    self.reader, self.writer = await self.connect()
                self.writer.write(f"{head}\r\n".encode() + body)
                await self.read(response)
        if not response.is_complete or response.headers.get("connection") == "close":
            self.close()
        return response
