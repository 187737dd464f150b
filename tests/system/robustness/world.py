"""One cluster with its clients, and the conditions that the test waits for."""
import asyncio
import inspect
import random
import time

import traffic
import watchers
from client import TIMEOUT_S, Client
from history import includes
from transactions import random_transactions


class Abort(Exception):
    """The round cannot continue. History.missed has the reason."""


class World:
    timeout_s = TIMEOUT_S

    def __init__(self, history, nodes, seed, patience_s):
        self.history, self.nodes, self.patience_s = history, nodes, patience_s
        self.chance = random.Random(seed)
        self.is_conure = nodes[0].is_conure
        self.clients = {node: Client(history, node, timeout_s=self.timeout_s) for node in nodes}
        self.streams, self.tasks, self.workers, self.errors = set(), set(), [], []
        self.recoveries = 0
        self.may_compact = True
        self.reserved = None  # a node on which the usual clients neither watch nor wait for the lock

    def spawn(self, coroutine):
        task = asyncio.create_task(coroutine)
        self.tasks.add(task)
        task.add_done_callback(self.on_done)
        return task

    def on_done(self, task):
        self.tasks.remove(task)
        if not task.cancelled() and task.exception():
            self.errors.append(task.exception())

    async def until(self, what, condition, guarantee="available"):
        """Returns the first true result of `condition`. `what` is a text, or a function that returns it."""
        deadline = time.monotonic() + self.patience_s
        while time.monotonic() < deadline:
            if self.errors:
                raise self.errors[0]
            result = condition()
            if result := await result if inspect.isawaitable(result) else result:
                return result
            await asyncio.sleep(0.03)
        self.history.missed.append((guarantee, f"waited {self.patience_s} s for {what() if callable(what) else what}"))
        raise Abort

    def others(self, node):
        return [other for other in self.nodes if other is not node]

    def watchable(self):
        return self.others(self.reserved)

    async def unreserved(self, node):
        while self.reserved is node:
            await asyncio.sleep(0.1)

    async def status(self, node):
        return await self.until(f"the status of {node.name}", lambda: self.clients[node].call("Status"))

    async def leader(self):
        async def find():
            for node in self.nodes:
                status = await self.status(node)
                if status.leader == status.header.member_id:
                    return node
        return await self.until("a leader", find)

    async def write(self, node, key=b"/mark", size=0):
        response = await self.until(f"a write on {node.name}", lambda: self.clients[node].do(*traffic.put(key, size)))
        return response.header.revision

    async def more_writes(self, count=15):
        goal = self.history.counts["Put"] + count
        await self.until(f"{count} writes", lambda: self.history.counts["Put"] >= goal)

    def is_behind(self, watch, revision):
        position = watch.position(["events"])
        for record in reversed(self.history.changes):
            if record.revision < position:
                return False
            if record.revision <= revision and includes(watch.keys, record.key):
                return True

    async def settle(self, guarantee="live_or_ended"):
        """Waits until each node accepts writes, and each watch that is read has caught up or ended."""
        revision = max([await self.write(node) for node in self.nodes])
        await self.until(f"revision {revision} in the reference", lambda: self.history.complete >= revision, guarantee)
        streams = [stream for stream in self.streams if stream.reading.is_set()]

        def behind():
            return [watch for stream in streams for watch in stream.open_watches() if self.is_behind(watch, revision)]
        await self.until(lambda: f"revision {revision} in {behind()}", lambda: not behind(), guarantee)
        self.recoveries += 1

    async def has_all_voters(self):
        response = await self.clients[self.nodes[0]].send("MemberList")
        return response and sum(not member.isLearner for member in response.members) == len(self.nodes)

    async def repeat(self, step, node, chance):
        async with Client(self.history, node, timeout_s=self.timeout_s) as client:
            while True:
                await step(self, client, chance)

    def new_chance(self):
        return random.Random(self.chance.random())

    def add_clients(self, node):
        work = [self.repeat(step, node, self.new_chance()) for step in (*traffic.ALL, random_transactions)]
        for native in [False, True] if self.is_conure else [False]:
            work += [watchers.patient(self, node, self.new_chance(), native),
                     watchers.restless(self, self.new_chance(), native)]
        self.workers += map(self.spawn, work)

    async def start(self):
        for node in self.nodes:
            node.spawn()
        await self.until("all voters", self.has_all_voters)
        self.spawn(watchers.reference(self))
        await self.settle()
        for node in self.nodes:
            self.add_clients(node)

    async def read_everything(self):
        for node in self.nodes:
            await self.until(f"all keys of {node.name}", lambda: self.clients[node].do("get", b"/"))

    async def finish(self):
        """Reads all keys on each node, and lets the reference pass everything that a client has seen."""
        await cancel(self.workers)
        await self.read_everything()
        await self.settle()

    async def close(self):
        await cancel(self.tasks)
        for client in self.clients.values():
            await client.channel.close()


async def cancel(tasks):
    """gRPC turns a cancellation into the error of a call that fails at the same moment, so it is repeated."""
    while running := [task for task in tasks if task.cancel()]:
        await asyncio.wait(running, timeout=0.1)
