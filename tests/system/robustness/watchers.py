"""The clients that watch. Patient ones keep their stream throughout a fault; restless ones change the node often."""
import asyncio
import dataclasses
import time

from history import Watch
from streams import EtcdStream, NativeStream
from traffic import KEYS, PREFIXES, pause

SUBJECTS = KEYS + PREFIXES + [b"/", b"/large/", b"/large/", b"/large/1", b"/lease/", b"/lock/", b"/idle"]


async def reference(world):
    """Collects all changes. The validators do not trust them: they must follow from the calls."""
    history, silence_s = world.history, 0.5
    while True:
        for node in filter(lambda one: one in world.watchable(), world.nodes):
            watch, taken, heard = Watch(node.name, b"/", history.complete + 1), 0, time.monotonic()
            async with EtcdStream(world, node, [watch]) as stream:
                while stream.open_watches() and time.monotonic() < heard + silence_s:
                    await asyncio.sleep(0.02)
                    records = [event.record for response in watch.responses[taken:] for event in response.events
                               if event.record.revision >= watch.start]
                    taken = len(watch.responses)
                    if records:
                        history.changes += records
                        history.complete, heard, silence_s = records[-1].revision, time.monotonic(), 0.5
        silence_s += 0.2


def new_watch(world, node, chance, native):
    now = world.history.complete
    starts = {"now": 0, "the past": max(1, now - chance.randrange(400)), "the future": now + chance.randrange(20, 150)}
    when = chance.choice(list(starts))
    world.history.counts[f"watches from {when}"] += 1
    return Watch(node.name, chance.choice(SUBJECTS), starts[when], prev_kv=chance.random() < 0.5,
                 fragment=native or chance.random() < 0.5, native=native)


def resumed(world, node, watch):
    """etcd's clients discard the fragments of an incomplete revision. Those of GET /watch continue within it."""
    start, skip = watch.position(), 0
    if watch.native and not watch.responses:
        skip = watch.skip
    elif watch.native and watch.responses[-1].kind == "fragment":
        start = watch.responses[-1].revision
        skip = sum(response.revision == start for response in watch.responses) + watch.skip * (start == watch.start)
        world.history.counts["native resumes within a revision"] += 1
    world.history.counts["resumes on another node"] += bool(watch.responses) and node.name != watch.node
    return dataclasses.replace(watch, node=node.name, start=start, skip=skip, begun=time.monotonic(), responses=[])


def next_stream(world, node, chance, native, last):
    """Resumes most watches of the last stream, and replaces the others."""
    watches = [resumed(world, node, watch) for watch in (last.watches if last else [])
               if chance.random() < 0.7 and all(r.kind not in ("compacted", "canceled") for r in watch.responses[-1:])]
    if native:
        return NativeStream(world, node, watches or [new_watch(world, node, chance, True)],
                            last.last_id if watches else None)
    watches += [new_watch(world, node, chance, False) for _ in range(4 - len(watches))]
    return EtcdStream(world, node, watches, chance.choice([None, 0.05, 0.3]))


async def patient(world, node, chance, native):
    stream = None
    while True:
        await world.unreserved(node)
        until = world.recoveries + chance.randint(1, 2)
        async with next_stream(world, node, chance, native, stream) as stream:
            while world.recoveries < until and stream.open_watches():
                await asyncio.sleep(0.1)


async def restless(world, chance, native):
    stream = None
    while True:
        async with next_stream(world, chance.choice(world.watchable()), chance, native, stream) as stream:
            stream.responses_left = chance.randint(1, 60)
            if chance.random() < 0.15:
                stream.reading.clear()
                await pause(chance, 1)
                stream.reading.set()
            await asyncio.wait([stream.task], timeout=chance.uniform(0.1, 2))
        await pause(chance, 0.15)
