"""The anonymous and the limited clients of the security mode. They record attempts and judge nothing."""
import asyncio
import contextlib
import dataclasses
import functools
import itertools
import re
import time

import grpc

import web
from client import Client, range_of, signature
from history import Attempt
from traffic import pause, serial

HOME, SECRET = b"/home/", b"/secret/"  # all but the anonymous client may use the first, and none the second
PASSWORD = "secret"
PORTS = ["etcd", "http"]
TIMEOUT_S = 1.5
# The certificate of each client. The first three are told apart by what else they send.
CLIENTS = {"anonymous": "nameless", "token": "nameless", "login": "nameless", "certified-user": "certified-user",
           "certified-token": "certified-token"}
# Each client has a loop for each row, so requests that wait for a leader do not delay the others: kinds, mean pause.
LOOPS = [(["stale get", "stale list"], 0.2), (["get", "list", "put", "put"], 0.2), (["watch"], 0.25)]
RETRIED_CODES = {"UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED"}
RETRIED_STATUSES = {0, 307, 429, 503, 504}


class Limited:
    """One client at one node."""

    def __init__(self, world, node, name, chance):
        self.world, self.node, self.name, self.chance = world, node, name, chance
        self.etcd = Client(world.history, node, CLIENTS[name])

    def record(self, attempt, outcome, revision=0, error=None, ended=None):
        self.world.history.attempts.append(dataclasses.replace(
            attempt, outcome=outcome, revision=revision, error=error, ended=ended or time.monotonic()))
        for subject in [attempt.port] if outcome == "unavailable" else [self.name, f"{attempt.kind} on {attempt.port}"]:
            self.world.history.counts[f"{outcome} {subject}"] += 1

    async def call(self, attempt, metadata):
        keys = range_of(attempt.folder if attempt.kind.endswith("list") else attempt.folder + b"key")
        method, fields = {"put": ("Put", {"key": keys["key"], "value": attempt.value}),
                          "login": ("Authenticate", {"name": self.name, "password": PASSWORD})}.get(
            attempt.kind, ("Range", {**keys, "serializable": attempt.is_local}))
        response = await self.etcd.channel.unary_unary(*signature(method))(fields, timeout=TIMEOUT_S, metadata=metadata)
        if attempt.kind == "login":
            self.world.secrets[self.name] = response.token
        self.record(attempt, "allowed", 0 if attempt.kind == "login" else max(
            [response.header.revision, *(kv.mod_revision for kv in getattr(response, "kvs", []))]))

    def start_of_watch(self, folder):
        recent = max(1, self.world.history.complete - 50)
        return 1 if folder == SECRET else self.chance.choice([0, recent if folder == HOME else 1])

    def duration_of_watch(self, folder):
        return 5 if folder == SECRET else self.chance.uniform(0.2, TIMEOUT_S)

    async def watch(self, attempt, metadata):
        request = {**range_of(attempt.folder), "start_revision": self.start_of_watch(attempt.folder)}
        call = self.etcd.channel.stream_stream(*signature("Watch"))(
            timeout=self.duration_of_watch(attempt.folder), metadata=metadata)
        first, revision = None, 0
        try:
            # Given an iterator, gRPC cancels a call that fails while it half-closes, which hides the real status.
            with contextlib.suppress(asyncio.InvalidStateError):
                await call.write({"create_request": request})
            async for response in call:
                if response.events:
                    first, revision = first or time.monotonic(), response.events[-1].kv.mod_revision
                if response.canceled:
                    self.record(attempt, "denied", error=response.cancel_reason)
                    break
        finally:
            call.cancel()
            if first:
                self.record(attempt, "allowed", revision, ended=first)

    async def ask_etcd(self, attempt, secret):
        try:
            await (self.watch if attempt.kind == "watch" else self.call)(attempt, [("token", secret)] * bool(secret))
        except grpc.RpcError as error:
            outcome = "unavailable" if error.code().name in RETRIED_CODES else "denied"
            self.record(attempt, outcome, error=f"{error.code().name}: {error.details()}")

    async def ask_http(self, attempt, secret, connection):
        folder, timeout_s = attempt.folder.decode(), TIMEOUT_S
        if attempt.kind == "watch":
            start, timeout_s = self.start_of_watch(attempt.folder), self.duration_of_watch(attempt.folder)
            path = f"/watch?prefix={folder}" + f"&from={start}" * bool(start)
        else:
            path = f"/kv?prefix={folder}" if attempt.kind.endswith("list") else f"/kv?key={folder}key"
            path += "&stale=true" * attempt.is_local
        method = "PUT" if attempt.value else "GET"
        response = await connection.ask(method, path, attempt.value or b"", timeout_s, secret)
        revisions = [*re.findall(rb'"revision":(\d+)', response.body),
                     *(response.headers.get(f"x-conure-{name}", 0) for name in ("revision", "applied-index"))]
        if response.status not in (200, 404):
            outcome = "unavailable" if response.status in RETRIED_STATUSES else "denied"
            self.record(attempt, outcome, error=f"{response.status}: {response.body.decode()}")
        elif attempt.kind != "watch":
            self.record(attempt, "allowed", max(map(int, revisions)))
        elif events := re.findall(rb'"revision":(\d+)', response.body):
            first = next(moment for moment, part in response.parts if b"event: " in part)
            self.record(attempt, "allowed", int(events[-1]), ended=first)

    def choose(self, kinds):
        """Returns an attempt and the secret to send. Deleted tokens are rare, or the address would be throttled."""
        world, chance, kind = self.world, self.chance, self.chance.choice(kinds)
        rights = [right for right in world.changing if right.holder.startswith(self.name)]
        deleted = 0.1 if self.name == "token" else 0.5
        right = rights and chance.choice(rights[-1:] if chance.random() > deleted else rights[-3:])
        own = right.folders[:1] * 4 if right else []
        folder = chance.choice([HOME, HOME, SECRET, chance.choice(world.folders()), *own])
        holder = right.holder if right and self.name == "token" else self.name
        port = "http" if chance.random() < (0.5 if self.name in ("anonymous", "token") else 0.1) else "etcd"
        secret = world.secrets.get(holder)
        if self.name == "login" and kind == "get" and (not secret or chance.random() < 0.3):
            return Attempt(self.node.name, "etcd", holder, "login", HOME), None
        # Only the etcd port knows logins and common names.
        if (port == "http" and self.name != "token") or (CLIENTS[self.name] == "nameless" and not secret):
            holder = "anonymous"
        value = b"%d" % next(serial) if kind == "put" else None
        return Attempt(self.node.name, port, holder, kind, folder, value), secret

    def loops(self):
        """The anonymous client also asks for the secret at short intervals: a joining node is open only briefly."""
        for kinds, pause_s in LOOPS:
            yield self.loop(functools.partial(self.choose, kinds), pause_s)
        for port, kind in itertools.product(PORTS, ["stale list", "watch"]) if self.name == "anonymous" else []:
            yield self.loop(functools.partial(self.choose_secret, port, kind), 0.1)

    def choose_secret(self, port, kind):
        return Attempt(self.node.name, port, self.name, kind, SECRET), None

    async def loop(self, choose, pause_s):
        context = self.node.tls.for_http[CLIENTS[self.name]]
        with contextlib.closing(web.Connection(lambda: asyncio.open_connection(
                *self.node.http.split(":"), ssl=context), self.node.http)) as connection:
            while True:
                await pause(self.chance, pause_s)
                attempt, secret = choose()
                await (self.ask_etcd(attempt, secret) if attempt.port == "etcd"
                       else self.ask_http(attempt, secret, connection))
