"""A rolling upgrade from the previous release, in place of the faults."""
import asyncio
import math
import subprocess
import time

import watchers
from history import NEW_FEATURES
from transactions import OLD_FEATURES

USES = 10  # of each feature in each stage


async def stage(world, wanted):
    await world.settle()
    before = world.history.counts.copy()

    def lacking():
        return [name for name in wanted if world.history.counts[name] < before[name] + USES]
    await world.until(lambda: f"{lacking()}", lambda: not lacking(), "exercised")
    await world.read_everything()


async def lead(world, node):
    member = (await world.status(node)).header.member_id

    async def has_moved():
        await world.clients[await world.leader()].send("MoveLeader", targetID=member)
        return await world.leader() is node
    await world.until(f"{node.name} to lead", has_moved)


async def finish(node):
    command = [node.target / "conure-repl", "--server", f"http://{node.http}", "finish-upgrade"]
    return not await asyncio.to_thread(subprocess.call, command)


async def exercise(world, previous):
    """Each mix of releases runs with a leader of each release."""
    world.history.upgraded = math.inf
    old = world.chance.sample(world.nodes, len(world.nodes))
    for node in old:
        node.previous = previous
    await world.start_nodes()
    for node in old:
        world.add_traffic(node)
    await world.more_writes(100)
    while old:
        node = old.pop()
        print(f"{time.monotonic():.3f} revision {world.history.complete}: upgrade {node.name}", flush=True)
        node.process.terminate()
        await world.until(f"{node.name} to stop", lambda: node.process.poll() is not None)
        node.previous = None
        node.start(world.nodes)
        if world.watchable() == [node]:
            world.spawn(watchers.reference(world))
        world.add_demanding_clients(node)
        for leader in world.chance.sample([node, *old[:1]], 1 + bool(old)):
            await lead(world, leader)
            await stage(world, OLD_FEATURES + ["not capable"] * bool(old))
    await world.until("finish-upgrade", lambda: finish(node))
    await world.settle()
    world.history.upgraded = time.monotonic()
    await stage(world, [*OLD_FEATURES, *NEW_FEATURES])
    await world.finish()
