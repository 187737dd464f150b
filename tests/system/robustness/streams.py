"""Connections with watches, for etcd's Watch and for GET /watch. They record responses and judge nothing."""
import asyncio
import contextlib
import json
import math
import time

import grpc

from client import Client, header_of, range_of, record_of
from history import Event, Record, Response, digest
from support.lib.http_client import untagged


class Stream:
    def __init__(self, world, node, watches):
        self.world, self.node, self.watches, self.counts = world, node, watches, world.history.counts
        self.reading = asyncio.Event()  # the client is paused while it is clear
        self.reading.set()
        self.responses_left = math.inf  # then the client disconnects
        self.reason = None  # why the server has ended it

    async def __aenter__(self):
        self.world.history.watches += self.watches
        self.world.streams.add(self)
        self.task = self.world.spawn(self.run())
        return self

    async def __aexit__(self, *_):
        self.world.streams.remove(self)
        self.task.cancel()
        await asyncio.wait([self.task])

    def add(self, watch, kind, revision, events=(), header=None):
        watch.responses.append(Response(time.monotonic(), kind, revision, events, header))
        self.counts[f"{'native' if watch.native else 'watch'} {kind}"] += 1
        self.counts["events with prev_kv"] += sum(bool(event.previous) for event in events)
        self.responses_left -= bool(events)

    def open_watches(self):
        return [watch for watch in self.watches if not self.task.done()
                and not (watch.responses and watch.responses[-1].kind in ("compacted", "canceled"))]


class EtcdStream(Stream):
    def __init__(self, world, node, watches, progress_s=None, needs_leader=False):
        super().__init__(world, node, watches)
        self.progress_s, self.metadata = progress_s, [("hasleader", "true")] * needs_leader

    async def write(self, call):
        with contextlib.suppress(grpc.RpcError, asyncio.InvalidStateError):
            for number, watch in enumerate(self.watches, 1):
                await call.write({"create_request": {
                    **range_of(watch.keys), "watch_id": number, "start_revision": watch.start, "prev_kv": watch.prev_kv,
                    "fragment": watch.fragment, "progress_notify": number in (2, 4)}})
            while self.progress_s:
                await call.write({"progress_request": {}})
                await asyncio.sleep(self.progress_s)

    def take(self, response):
        header = header_of(response)
        events = [Event(record_of(event.kv, event.type), record_of(event.prev_kv) if event.prev_kv.key else None)
                  for event in response.events]
        kinds = {"compacted": response.compact_revision, "canceled": response.canceled, "created": response.created,
                 "fragment": response.fragment, "events": events, "progress": True}
        kind = next(kind for kind, applies in kinds.items() if applies)
        is_for_all = response.watch_id == -1
        if kind == "progress":
            self.counts["progress responses" if is_for_all else "progress notifications"] += 1
        for watch in self.open_watches() if is_for_all else [self.watches[response.watch_id - 1]]:
            self.add(watch, kind, response.compact_revision or header.revision, events, header)

    async def run(self):
        async with Client(self.world.history, self.node) as client:
            call = client.stream("Watch", metadata=self.metadata)
            writer = self.world.spawn(self.write(call))
            try:
                while self.responses_left > 0 and (response := await call.read()) is not grpc.aio.EOF:
                    self.take(response)
                    await self.reading.wait()
            except grpc.RpcError as error:
                self.reason = error.details()
            finally:
                writer.cancel()


def native_record(key, fields):
    return Record(key, fields["revision"], digest(fields["value"].encode()) if "value" in fields else None, 0, 0, 0)


class NativeStream(Stream):
    def __init__(self, world, node, watches, last_id=None):
        super().__init__(world, node, watches)
        self.watch, = watches
        self.last_id = last_id

    def request(self):
        watch = self.watch
        query = f"{'prefix' if watch.keys.endswith(b'/') else 'key'}={watch.keys.decode()}"
        query += "&previous=true" * watch.prev_kv + f"&from={watch.start}" * bool(watch.start and not self.last_id)
        resume = f"Last-Event-ID: {self.last_id}\r\n" * bool(self.last_id)
        return f"GET /watch?{query} HTTP/1.1\r\nHost: {self.node.http}\r\n{resume}\r\n".encode()

    def take(self, block):
        fields = dict(line.split(": ", 1) for line in block.splitlines() if not line.startswith(":"))
        name, data = fields.get("event"), json.loads(fields.get("data", "{}"))
        self.last_id = fields.get("id", self.last_id)
        if name in ("put", "delete"):
            key, previous = data["key"].encode(), data.get("previous")
            event = Event(native_record(key, data), previous and native_record(key, previous))
            revision, _, ordinal = untagged(fields["id"]).partition(".")
            self.add(self.watch, "fragment" if ordinal else "events", int(revision), [event])
        elif name == "gone":
            self.add(self.watch, "compacted", data["oldest_revision"])
        elif block.startswith(": unavailable: "):
            self.reason = block
        elif "id" in fields:
            self.add(self.watch, "progress" if self.watch.first() else "created", int(untagged(self.last_id)))

    async def read(self, reader):
        status, rest = (await reader.readuntil(b"\r\n\r\n")).split()[1], b""
        if status not in (b"200", b"503"):
            self.add(self.watch, "canceled", 0)
        while status == b"200" and (size := int(await reader.readuntil(b"\r\n"), 16)):
            *blocks, rest = (rest + (await reader.readexactly(size + 2))[:-2]).split(b"\n\n")
            for block in blocks:
                self.take(block.decode())
                if self.responses_left <= 0:
                    return
            await self.reading.wait()

    async def run(self):
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection(*self.node.http.split(":"))
            with contextlib.closing(writer):
                writer.write(self.request())
                await self.read(reader)
