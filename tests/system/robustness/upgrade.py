"""A rolling upgrade from the previous release, in place of the faults."""
import asyncio
import subprocess
import time

from transactions import FEATURES

WANTED = [*FEATURES, "DeleteRange", "LeaseKeepAlive", "LeaseRevoke", "watches from the past"]
USES = 10  # of each of them in each stage


async def stage(world):
    await world.settle()
    before = world.history.counts.copy()

    def lacking():
        return [name for name in WANTED if world.history.counts[name] < before[name] + USES]
    await world.until(lambda: f"{lacking()}", lambda: not lacking(), "exercised")
    await world.read_everything()


async def lead(world, node):
    member = (await world.status(node)).header.member_id

    async def has_moved():
        await world.clients[await world.leader()].send("MoveLeader", targetID=member)
        return await world.leader() is node
    await world.until(f"{node.name} to lead", has_moved)


async def finish(node):
    command = [node.build / "conure-repl", "--server", f"http://{node.http}", "finish-upgrade"]
    return not await asyncio.to_thread(subprocess.call, command)


async def replace(world, node, previous):
    """Each mix of releases runs with a leader of each release."""
    action = "downgrade" if previous else "upgrade"
    print(f"{time.monotonic():.3f} revision {world.history.complete}: {action} {node.name}", flush=True)
    node.child.terminate()
    await world.until(f"{node.name} to stop", lambda: node.child.poll() is not None)
    node.release = previous
    node.spawn()
    leaders = [node, *[other for other in world.nodes if other.release != previous][:1]]
    for leader in world.chance.sample(leaders, len(leaders)):
        await lead(world, leader)
        await stage(world)


async def exercise(world, previous):
    """Upgrades all nodes, takes one of them back and forth, and finishes the upgrade."""
    for node in world.nodes:
        node.release = previous
    await world.start()
    await world.more_writes(100)
    for node in world.chance.sample(world.nodes, len(world.nodes)):
        await replace(world, node, None)
    node = world.chance.choice(world.nodes)
    await replace(world, node, previous)
    await replace(world, node, None)
    await world.until("finish-upgrade", lambda: finish(node))
    await stage(world)
    await world.finish()
