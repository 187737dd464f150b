"""The shaped mode: slow links between the members and to further clients, with their own faults."""
import asyncio
import contextlib
import functools
import subprocess
import types

import faults
import web
from client import Client, digested
from history import Call, Operation, Txn
from support.lib.relay import Relay
from traffic import pause, put
from world import World, cancel

MEMBER_LINK = 0.01, 5_000_000  # the round trip in seconds, and bytes per second
CLIENT_DELAY_S, CLIENT_BYTES_PER_S = 0.01, 1_000_000
SPIKE_S, THIN_BYTES_PER_S = 1.2, 100_000
BIG_KEYS, BIG_BYTES, DOWNLOADS = 4, 250_000, 2  # each connection downloads several times what its sockets hold
OPEN_CALLS_MAX = 20  # of a far client; Python's gRPC can hang at the exit if it has to cancel hundreds
LATE_PUTS, LATE_BYTES = 10, 2000
# gRPC's defaults: it repeats what the server has not processed, and its windows are so large that the socket fills.
OPTIONS = {"enable_retries": 1, "http2.bdp_probe": 1}
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0"  # with empty SETTINGS
MINIMUM = {"far puts": 100, "far native puts": 20, "far downloads": 5}


def slow_link(address):
    return Relay(f"http://{address}", CLIENT_DELAY_S, bytes_per_s=CLIENT_BYTES_PER_S)


def far_client(world, node, link):
    return Client(world.history, types.SimpleNamespace(name=node.name, tls=None, etcd=link.address), options=OPTIONS,
                  timeout_s=world.patience_s)


def download(client):
    return client.send("Range", key=b"/big/", range_end=b"/big0", serializable=True)


class ShapedWorld(World):
    """Besides the usual clients, each node has far ones, which write while they download."""

    def __init__(self, *arguments, mesh):
        super().__init__(*arguments)
        self.mesh, self.stack = mesh, contextlib.ExitStack()
        self.links = {node: [self.stack.enter_context(slow_link(address)) for address in (node.etcd, node.http)]
                      for node in self.nodes}
        for node in self.nodes:
            node.front_ends = 1  # so all connections of a node are told to leave at the same moment
        mesh.shape(*MEMBER_LINK)

    async def downloads(self, client):
        while True:
            if await download(client):
                self.history.counts["far downloads"] += 1

    async def far_put(self, client, key):
        if await client.do(*put(key)):
            self.history.counts["far puts"] += 1

    async def use_etcd(self, node, chance):
        """A put does not wait for the one before, whose response is behind the downloads."""
        async with far_client(self, node, self.links[node][0]) as client:
            tasks = [self.spawn(self.downloads(client)) for _ in range(DOWNLOADS)]
            try:
                while True:
                    tasks = [task for task in tasks if not task.done()]
                    if len(tasks) < OPEN_CALLS_MAX:
                        tasks.append(self.spawn(self.far_put(client, b"/far/%d" % chance.randrange(4))))
                    await pause(chance, 0.08)
            finally:
                await cancel(tasks)

    async def use_http(self, node, chance):
        """The responses have no header of etcd, so a put that succeeds is validated as one that may have."""
        connect = functools.partial(asyncio.open_connection, *self.links[node][1].address.split(":"))
        with contextlib.closing(web.Connection(connect, node.http)) as connection:
            while True:
                one = Operation(*put(b"/far/native"))
                call = Call(node.name, "Put", digested(Txn([], [one], [])))
                self.history.calls.append(call)
                response = await connection.ask("PUT", f"/kv?key={one.keys.decode()}", one.value, self.timeout_s)
                call.is_unprocessed = response.status in (307, 429, 503)
                self.history.counts["far native puts"] += response.status == 200
                if chance.random() < 0.1:
                    await connection.ask("GET", "/kv?prefix=/big/", b"", self.timeout_s)
                await pause(chance, 0.08)

    async def start(self):
        await super().start()
        for number in range(BIG_KEYS):
            await self.write(self.nodes[0], b"/big/%d" % number, BIG_BYTES)
        await self.settle()
        self.workers += [self.spawn(use(node, self.new_chance()))
                         for node in self.nodes for use in (self.use_etcd, self.use_http)]

    async def close(self):
        await super().close()
        self.stack.close()


# ---- links ----

@contextlib.contextmanager
def reshaped(world, host, round_trip_s, bytes_per_s=MEMBER_LINK[1]):
    """The links between this host and the other members; with None, all links."""
    world.mesh.shape(round_trip_s, bytes_per_s, host=host)
    yield
    world.mesh.shape(*MEMBER_LINK)


async def delay_spike(world, node):
    """Like the next two, it has a duration, because all writes may wait for its end."""
    with reshaped(world, world.chance.choice([node.host, None]), SPIKE_S):
        for link in world.links[node]:
            link.delay_s = SPIKE_S / 2
        await asyncio.sleep(world.chance.uniform(1, 3))
        for link in world.links[node]:
            link.delay_s = CLIENT_DELAY_S


async def outage(world, node):
    with reshaped(world, node.host, -1):
        for link in world.links[node]:
            link.stall()
        await asyncio.sleep(world.chance.uniform(0.3, 2))
        for link in world.links[node]:
            link.resume()


async def thin_link(world, node):
    with reshaped(world, node.host, MEMBER_LINK[0], THIN_BYTES_PER_S):
        await asyncio.sleep(world.chance.uniform(1, 3))


# ---- GOAWAY behind a full socket ----

async def is_full(node, link):
    """Whether the node has bytes for this link, and the receive window of TCP is closed."""
    command = [*node.host.prefix, "ss", "--tcp", "--options", "--numeric", "dst", link.source]
    return b"persist" in await asyncio.to_thread(subprocess.check_output, command)


@contextlib.asynccontextmanager
async def idle_connection(world, node):
    """Yields a task that ends with the connection. By then, etcdd has queued a GOAWAY for all others, too."""
    async def read_all():
        with contextlib.suppress(OSError):
            await reader.read()

    reader, writer = await asyncio.open_connection(*node.etcd.split(":"))
    with contextlib.closing(writer):
        writer.write(PREFACE)
        with contextlib.suppress(OSError):
            await reader.read(1)
        # A node that is drained already would not send another one.
        await world.until(f"{node.name} to be ready", lambda: asyncio.to_thread(node.is_ready))
        yield world.spawn(read_all())


@contextlib.asynccontextmanager
async def late_puts(world, node, name):
    """A client's socket is full during the block, which gets a function that waits for the GOAWAY. Afterwards, the
    client sends puts, and only then receives the GOAWAY. It repeats them on a new connection."""
    async def is_blocked():
        """If the client has lost its connection by chance, the rest is an ordinary fault."""
        return link.connections > connections or await is_full(node, link)

    with slow_link(node.etcd) as link:
        async with far_client(world, node, link) as client, idle_connection(world, node) as idle:
            await world.until(f"a slow connection to {node.name}", lambda: client.send("Status"))
            connections = link.connections
            link.reads_responses.clear()
            downloads = [world.spawn(download(client)) for _ in range(DOWNLOADS)]
            await world.until(f"a full socket on {node.name}", is_blocked, "exercised")
            yield lambda: world.until(f"a GOAWAY of {node.name}", idle.done, "exercised")
            goal = link.request_bytes + LATE_PUTS * LATE_BYTES
            puts = asyncio.gather(*(client.do(*put(b"/far/late", LATE_BYTES)) for _ in range(LATE_PUTS)))
            while link.request_bytes < goal and not puts.done() and await is_full(node, link):
                await asyncio.sleep(0.01)
            await world.more_writes(5)  # a server that serves the late puts has proposed them by then
            link.bytes_per_s = 0
            link.reads_responses.set()
            world.history.counts[f"puts repeated after {name}"] += sum(map(bool, await puts))
            await cancel(downloads)


async def restart_etcdd(world, node):
    async with late_puts(world, node, "a restart") as goaway:
        restart = world.spawn(node.control("restart", "etcdd"))
        await goaway()
    await restart


async def drain(world, node):
    """The node is partitioned until it sends its clients away. It serves again when the late puts arrive."""
    async def attempt():
        async with late_puts(world, node, "a drain") as goaway:
            with reshaped(world, node.host, -1):
                await goaway()
            await world.write(node)
        return world.history.counts["puts repeated after a drain"] > before

    before = world.history.counts["puts repeated after a drain"]
    await world.until("a put that gRPC has repeated", attempt, "exercised")


# ---- other planned restarts ----

async def restart_daemon(daemon, _, node):
    await node.control("restart", daemon)


async def restart_node(world, node):
    node.child.terminate()
    await world.until(f"{node.name} to stop", lambda: node.child.poll() is not None)
    node.spawn()


def possible(node):
    """The faults of this mode, by name. It shares the kills and freezes with the others."""
    own = [delay_spike, outage, thin_link, restart_etcdd, drain, restart_node]
    return ({fault.__name__: fault for fault in own}
            | {f"restart_{name}": functools.partial(restart_daemon, name) for name in ("storaged", "raftd", "httpd")}
            | {name: fault for name, fault in faults.possible(node).items() if name.startswith(("kill", "freeze"))})
