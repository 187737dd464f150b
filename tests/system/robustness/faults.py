"""The faults. Each lasts until the clients have made progress, or until its effect was seen."""
import asyncio
import contextlib
import functools
import shutil
import signal
import time

from history import Watch
from support.lib.process import frozen, send
from streams import EtcdStream, NativeStream
from traffic import KEYS
from world import cancel

BULK_KEYS, BULK_BYTES = 12, 500_000
GREEDY_WATCHES = 160


@contextlib.contextmanager
def partitioned(world, node):
    """Clients still reach the node."""
    links = [link for other in world.others(node) for link in ((node.host, other.host), (other.host, node.host))]
    for source, destination in links:
        source.cut(destination)
    yield
    for source, destination in links:
        source.heal(destination)


async def established(world, stack, make_stream):
    """Opens streams until the server has accepted the watches of one."""
    async def attempt():
        stream = await stack.enter_async_context(make_stream())
        await world.until("a new watch", lambda: all(w.responses for w in stream.open_watches()), "live_or_ended")
        return stream.open_watches() and stream
    return await world.until("a new stream", attempt)


@contextlib.asynccontextmanager
async def ending(world, node, native, why):
    """A watch that is open before the block must end, with a reason."""
    kind = NativeStream if native else functools.partial(EtcdStream, needs_leader=True)
    async with contextlib.AsyncExitStack() as stack:
        stream = await established(world, stack, lambda: kind(
            world, node, [Watch(node.name, b"/k/", 0, fragment=native, native=native)]))
        yield
        await world.until(f"the end of a watch on {node.name}, {why}", lambda: stream.task.done() and stream.reason,
                          "live_or_ended")


async def kill_node(world, node):
    node.kill()
    await world.more_writes()
    node.spawn()


async def kill_cluster(world, _):
    for node in world.nodes:
        node.kill()
    for node in world.nodes:
        node.spawn()


async def freeze_node(world, node):
    with frozen(*node.pids()):
        await world.more_writes()


async def one_process(world, node, daemon):
    pids = await world.until(f"{daemon} of {node.name}", lambda: [*node.pids(daemon)])
    return [pids[int(world.chance.random() * len(pids))]]


async def kill_daemon(daemon, world, node):
    send(await one_process(world, node, daemon), signal.SIGKILL)


async def freeze_daemon(world, node):
    """It has a duration, because all writes may wait for this daemon."""
    with frozen(*await one_process(world, node, world.chance.choice(["storaged", "raftd", "etcdd"]))):
        await asyncio.sleep(world.chance.uniform(0.3, 1.5))


async def partition(world, node):
    with contextlib.ExitStack() as stack:
        async with ending(world, node, False, "which has no leader"):
            stack.enter_context(partitioned(world, node))
            await world.more_writes()


async def stop_raftd(world, node):
    async with ending(world, node, True, "which has no raftd"):
        await node.control("stop", "raftd")
    await node.control("start", "raftd")


async def add_ballast(world, node):
    """Transactions whose compare fails fill the Raft log, but not the store."""
    count, size = node.ballast
    parallel = 2 if size > 1000 else 50
    request = {"compare": [{"key": b"ballast", "target": "MOD", "mod_revision": 1}],
               "success": [{"request_put": {"key": b"ballast", "value": b"v" * size}}]}
    for _ in range(0, count, parallel):
        await asyncio.gather(*(world.until("a write of ballast", lambda: world.clients[node].send("Txn", **request))
                               for _ in range(parallel)))


async def snapshot(world, node):
    """The node keeps its watches while it falls behind. Without compactions, they cannot simply end."""
    before, others = node.snapshots(), world.others(node)
    world.may_compact = world.chance.random() < 0.3
    with partitioned(world, node) if node.host.can_partition else frozen(*node.pids()):
        await world.more_writes()
        await world.write(others[0])
        index = (await world.status(others[0])).raftIndex
        await add_ballast(world, others[0])
        for other in others:
            await world.until(f"{other.name} to truncate its log", lambda: other.has_dropped(index), "exercised")
        begun = time.monotonic()
    await world.until(f"a snapshot on {node.name}", lambda: node.snapshots() > before, "exercised")
    await world.write(node)
    world.history.snapshots.append((node.name, begun, time.monotonic()))
    world.may_compact = True


async def pause_clients(world, node):
    """Some clients stop reading while megabytes are written and deleted for them. The others must not notice."""
    def bulk(native, fragment):
        watch = Watch(node.name, b"/bulk/", 0, prev_kv=True, fragment=fragment, native=native)
        return (NativeStream if native else EtcdStream)(world, node, [watch])

    world.may_compact = False
    async with contextlib.AsyncExitStack() as stack:
        paused = [await established(world, stack, lambda: bulk(*kind))
                  for kind in ((False, False), (False, True), (world.is_conure, True))]
        for stream in paused:
            stream.reading.clear()
            await established(world, stack, lambda: EtcdStream(world, node, [Watch(node.name, b"/k/", 0, True)]))
        # It falls behind, reads a little, and stops again while each watch is due a large event.
        greedy = await established(world, stack, lambda: EtcdStream(
            world, node, [Watch(node.name, b"/bulk/", 0) for _ in range(GREEDY_WATCHES)]))
        greedy.reading.clear()
        await world.write(node, b"/bulk/first", 20_000)
        for i in range(BULK_KEYS):
            await world.write(node, b"/bulk/%d" % i, BULK_BYTES)
        greedy.reading.set()
        await world.until("an event for each watch", lambda: greedy.task.done() or sum(
            bool(r.events) for watch in greedy.watches for r in watch.responses) >= GREEDY_WATCHES, "live_or_ended")
        greedy.reading.clear()
        await world.until("a large delete", lambda: world.clients[node].do("delete", b"/bulk/"))
        await world.more_writes()
        await world.settle("isolated")
        for stream in paused:
            stream.reading.set()
        await world.settle()
    world.may_compact = True


async def few_watches(world, node):
    """At times, the node has only watches far in the future. Otherwise, wide watches hide what narrow ones lose."""
    async def watch_keys(stack, start):
        for native in (False, False, world.is_conure, world.is_conure):
            kind, key = NativeStream if native else EtcdStream, world.chance.choice(KEYS)
            await stack.enter_async_context(
                kind(world, node, [Watch(node.name, key, start, fragment=native, native=native)]))

    world.reserved = node
    async with contextlib.AsyncExitStack() as future:
        usual = [stream for stream in world.streams if stream.node is node]
        await watch_keys(future, 10**9)
        await cancel([stream.task for stream in usual])
        for _ in range(2):
            await world.more_writes()
            async with contextlib.AsyncExitStack() as present:
                await watch_keys(present, 0)
                await world.more_writes()
                await world.settle("gapless")
    world.reserved = None


async def remove_member(world, node):
    member, client = (await world.status(node)).header.member_id, world.clients[world.others(node)[0]]

    async def is_removed():
        await client.send("MemberRemove", ID=member)
        response = await client.send("MemberList")
        return response and all(one.ID != member for one in response.members)
    await world.until(f"the removal of {node.name}", is_removed)


async def remove_node(world, node):
    """It is the last fault of a round."""
    async with ending(world, node, world.is_conure, "which was removed"):
        await remove_member(world, node)
    world.nodes = world.others(node)


async def lose_disk(world, node):
    """The node replays the log, or gets a snapshot if that was truncated. At times, it first remains empty."""
    async def is_ready():
        response = await node.as_admin("GET", "/readyz")
        return response and response.status == 200 and await world.has_all_voters()

    node.kill()
    shutil.rmtree(node.data)
    committed = await world.write(world.others(node)[0])
    world.history.joins.append((node.name, time.monotonic(), committed))
    node.spawn()
    if node.host.can_partition and world.chance.random() < 0.3:
        with partitioned(world, node):
            await world.more_writes()
    await world.until(f"{node.name} to join", is_ready)


async def join_again(world, node):
    """The node goes on running for a while after its removal, and then joins as a new member."""
    await remove_member(world, node)
    await world.more_writes()
    await lose_disk(world, node)


def possible(node):
    """The faults for such a node, by name."""
    faults = [kill_node, kill_cluster, freeze_node, snapshot, pause_clients, few_watches]
    faults += [partition] * node.host.can_partition + [freeze_daemon, stop_raftd] * node.is_conure
    if node.tls:  # the clients of the first three cannot use TLS
        faults = [fault for fault in faults if fault not in (pause_clients, few_watches, stop_raftd)]
        faults += [lose_disk, join_again]
    daemons = ["storaged", "raftd", "etcdd", "httpd"] * node.is_conure
    return ({fault.__name__: fault for fault in faults}
            | {f"kill_{daemon}": functools.partial(kill_daemon, daemon) for daemon in daemons})
