"""The clients that read and write, at a limited rate. Each stays with one node, so a fault never stops them all."""
import asyncio
import itertools
import time

import grpc

from history import Hold

KEYS = [b"/k/%s/%d" % (group, number) for group in (b"a", b"b") for number in range(3)]
PREFIXES = [b"/k/", b"/k/a/", b"/k/b/"]
LOCK_TTL_S = 86400  # never expires, so that only the holder ends a hold
serial = itertools.count(1)


def put(key, size=0, lease=0):
    """Each value is unique."""
    return "put", key, (b"%d" % next(serial)).ljust(size, b"v"), lease


async def pause(chance, mean_s):
    await asyncio.sleep(chance.uniform(0, 2 * mean_s))


async def transactions(world, client, chance):
    a, b, c = chance.sample(KEYS, 3)
    read = await client.do("get", b"/k/")
    if read:
        revisions = {kv.key: kv.mod_revision for kv in read.kvs}
        await pause(chance, 0.02)
        await client.txn([(key, revisions.get(key, 0)) for key in (a, b)],
                         [("get", c), put(a), put(b), chance.choice([put(c), ("delete", c)]), ("get", a)],
                         chance.choice([[("get", b"/k/")], [put(c), ("get", b)]]))
    await pause(chance, 0.06)


async def writes(world, client, chance):
    """The read may use another connection, and so another etcdd."""
    operation = put(chance.choice(KEYS)) if chance.random() < 0.8 else ("delete", chance.choice(KEYS + PREFIXES))
    if await client.do(*operation):
        await chance.choice([client, world.clients[client.node]]).do("get", operation[1], serializable=True)
    await pause(chance, 0.08)


async def local_reads(world, client, chance):
    await client.do("get", chance.choice(PREFIXES), serializable=True)
    await pause(chance, 0.04)


async def large_revisions(world, client, chance):
    await pause(chance, 2)
    count = chance.choice([3, 20, 100])
    if await client.txn([], [put(b"/large/%d" % i, 300_000 // count) for i in range(count)]):
        world.history.counts["large revisions"] += 1
    if chance.random() < 0.5:
        await client.do("delete", b"/large/")


async def leases(world, client, chance):
    """Half of them expire."""
    lease = await client.call("LeaseGrant", TTL=2)
    if lease:
        await client.txn([], [put(b"/lease/%x/%d" % (lease.ID, i), lease=lease.ID) for i in range(3)])
        await pause(chance, 0.4)
        await client.call("LeaseKeepAlive", ID=lease.ID)
        if chance.random() < 0.5:
            await client.call("LeaseRevoke", ID=lease.ID)


async def locks(world, client, chance):
    """Each attempt has its own lease, so a delayed request cannot affect a later attempt."""
    await world.unreserved(client.node)
    lease = await client.call("LeaseGrant", TTL=LOCK_TTL_S)
    if not lease:
        return
    holds = len(world.history.holds)
    lock = await client.call("Lock", name=b"/lock", lease=lease.ID)
    if lock:
        begun = time.monotonic()
        world.history.counts["contended locks"] += len(world.history.holds) > holds
        await pause(chance, 0.1)
        world.history.holds.append(Hold(begun, time.monotonic(), lock.key))
        if chance.random() < 0.5:
            await client.call("Unlock", key=lock.key)
    while not await client.call("LeaseRevoke", ID=lease.ID) and client.error != grpc.StatusCode.NOT_FOUND:
        client = world.clients[chance.choice(world.nodes)]


async def compactions(world, client, chance):
    """They stay behind the reference watch."""
    await pause(chance, 4)
    revision = world.history.complete - chance.randrange(300)
    if revision > world.history.compacted(time.monotonic()) and world.may_compact:
        world.history.compactions.append((time.monotonic(), revision))
        await client.call("Compact", revision=revision)


ALL = [transactions, writes, local_reads, large_revisions, leases, locks, compactions]
