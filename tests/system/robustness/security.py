"""The security mode: an administrator closes the cluster late, and then grants and revokes rights during the faults.

Each right has a folder of its own and is never granted again, so a delayed retry cannot affect another one.
"""
import base64
import itertools
import json
import time

import grpc

import traffic
from client import Client, range_of
from history import Change, Right
from limited import CLIENTS, HOME, LOOPS, PORTS, SECRET, Limited
from tls import Tls
from world import World

ROUND_S = 60  # each round closes its cluster only once
PASSWORD_HASH = b"$2b$04$wG2.it0Vjdi34wU4T8mpKub7PstQ7IxclB9jkT5vLK0sNtgUYtSya"  # of limited.PASSWORD, with cost 4
USERS = ["login", "certified-user"]
PERMISSIONS = {"READ": {"read"}, "WRITE": {"write"}, "READWRITE": {"read", "write"}}
KINDS = [f"{kind} on {port}" for kinds, _ in LOOPS for kind in kinds for port in PORTS]
MINIMUM = {"revocations": 10, "allowed login on etcd": 3,
           **{f"{outcome} {subject}": 10 for outcome in ("allowed", "denied") for subject in [*CLIENTS, *KINDS]}}


def ordered(names):
    """A node should join while the log still begins with the open cluster, and again after it was truncated."""
    early = [name for name in names if name not in ("lose_disk", "snapshot", "join_again")]
    return [*early[:1], *["lose_disk"] * ("lose_disk" in names), *early[1:],
            *(name for name in ("snapshot", "join_again") if name in names)]


class Administrator:
    """Makes one change at a time, at the node that has last acknowledged a write, and retries until it is done."""

    def __init__(self, world):
        self.world, self.chance, self.numbers = world, world.new_chance(), itertools.count(1)
        self.open = Right(None, {"read", "write"}, [], Change(0, 0, 0))
        world.history.rights.append(self.open)

    async def change(self, change, what, send):
        """`send` returns the revision, True if an earlier try has made the change, or None."""
        async def attempt():
            revision = await send(self.world.responsive)
            change.is_retried |= not revision
            return revision

        change.begun = min(change.begun, time.monotonic())
        revision = await self.world.until(what, attempt)
        change.ended = time.monotonic()
        if revision is True:
            revision = await self.change(Change(), "a write", self.etcd("Put", key=b"/mark"))
        change.revision = revision
        return revision

    def etcd(self, method, **fields):
        async def send(node):
            client = self.world.administrators[node]
            response = await client.send(method, **fields)
            return response.header.revision if response else client.error == grpc.StatusCode.FAILED_PRECONDITION
        return send

    async def call(self, change, method, **fields):
        await self.change(change, f"{method} {fields}", self.etcd(method, **fields))

    async def token(self, change, name, rights=None):
        """Creates the token with these rights, or deletes it. If the response is lost, so is the secret."""
        async def send(node):
            request = (("POST", "/tokens", json.dumps({"id": name, **rights}).encode()) if rights
                       else ("DELETE", f"/tokens/{name}"))
            response = await node.as_admin(*request)
            if response and response.status == 200:
                if rights and name not in CLIENTS:
                    self.world.secrets[name] = json.loads(response.body)["token"]
                return int(response.headers["x-conure-revision"])
            return response and response.status == (409 if rights else 404)
        await self.change(change, f"the token {name}", send)

    def new_right(self, *fields):
        self.world.history.rights.append(Right(*fields))
        return self.world.history.rights[-1]

    async def create_token(self, right):
        await self.token(right.given, right.holder, dict.fromkeys(right.actions, [*map(bytes.decode, right.folders)]))

    async def grant_permission(self, change, role, kind, folder):
        await self.call(change, "RoleGrantPermission", name=role, perm={"permType": kind, **range_of(folder)})

    async def add_users(self):
        for name in ["root", *USERS]:
            await self.call(Change(), "UserAdd", name=name, hashedPassword=base64.b64encode(PASSWORD_HASH))
            await self.call(Change(), "RoleAdd", name=name)
            await self.call(Change(), "UserGrantRole", user=name, role=name)
        for name in USERS:
            await self.grant_permission(Change(), name, "READWRITE", HOME)

    async def begin_users(self, change):
        for name in USERS:
            self.new_right(name, {"read", "write", "log in"}, [HOME], change)
        await self.call(change, "AuthEnable")
        return USERS

    async def begin_tokens(self, change):
        await self.token(change, "root", {"read": [""], "write": [""], "cluster": True, "tokens": True})
        await self.create_token(self.new_right("certified-token", {"read", "write"}, [HOME]))
        return ["token"]

    async def grant(self, client):
        """Returns a function that revokes the new right."""
        number, kind = next(self.numbers), self.chance.choice([*PERMISSIONS, "READWRITE"])
        folder, role = b"/right/%d/" % number, f"role-{number}"
        right = (self.new_right(f"token-{number}", PERMISSIONS[kind], [folder, HOME]) if client == "token"
                 else self.new_right(client, PERMISSIONS[kind], [folder]))
        self.world.changing.append(right)
        if client == "token":
            await self.create_token(right)
            return lambda: self.token(right.taken, right.holder)
        if self.chance.random() < 0.5:
            await self.grant_permission(right.given, client, kind, folder)
            return lambda: self.call(right.taken, "RoleRevokePermission", role=client, **range_of(folder))
        await self.call(Change(), "RoleAdd", name=role)
        await self.grant_permission(Change(), role, kind, folder)
        await self.call(right.given, "UserGrantRole", user=client, role=role)
        return self.chance.choice([lambda: self.call(right.taken, "UserRevokeRole", name=client, role=role),
                                   lambda: self.call(right.taken, "RoleDelete", role=role)])

    async def run(self, tokens_first):
        first, second = [self.begin_users, self.begin_tokens][::-1 if tokens_first else 1]
        clients, revocations = await first(self.open.taken), []
        for step in itertools.count():
            if step == 8:
                clients = clients + await second(Change())
            revocations.append(await self.grant(clients[step % len(clients)]))
            await traffic.pause(self.chance, 0.15)
            if len(revocations) > 3:
                await revocations.pop(0)()
                self.world.history.counts["revocations"] += 1
            self.world.history.counts["grants"] += 1
            await traffic.pause(self.chance, 0.15)


async def write_everywhere(world, client, chance):
    """Each folder keeps changing, also after its right was revoked."""
    puts = [traffic.put(folder + b"key") for folder in [HOME, SECRET, *world.folders()]]
    if await client.txn([], puts):
        world.responsive = client.node
        world.history.counts["Put"] += 1
    await traffic.pause(chance, 0.12)


class SecureWorld(World):
    """The clients that World and the faults create have the certificate of root."""
    timeout_s = 3

    def __init__(self, history, nodes, seed, patience_s):
        tls = Tls(nodes)
        for node in nodes:
            node.tls = tls
            node.expect_limits("wrong_tokens")  # the clients also try deleted tokens
        super().__init__(history, nodes, seed, patience_s)
        self.tokens_first = seed % 2
        self.responsive = nodes[0]
        self.secrets = {}  # tokens and logins, by holder
        self.changing = []  # the rights that have a folder of their own
        self.administrators = {node: Client(history, node, timeout_s=self.timeout_s) for node in nodes}
        self.limited = [Limited(self, node, name, self.new_chance()) for node in nodes for name in CLIENTS]

    def folders(self):
        return [right.folders[0] for right in self.changing[-9:]] or [b"/right/0/"]

    def add_clients(self, node):
        work = [loop for client in self.limited if client.node is node for loop in client.loops()]
        self.workers += map(self.spawn, [self.repeat(write_everywhere, node, self.new_chance()), *work])

    async def more_writes(self, count=15):
        """A fault also lasts until rights have changed."""
        goal = self.history.counts["grants"] + count // 5
        await super().more_writes(count)
        await self.until("changes of rights", lambda: self.history.counts["grants"] >= goal)

    async def slow_down_replay(self):
        """Small entries that take long to apply: a joining node has the whole log while its state is still open."""
        compare = {**range_of(b"slow/"), "result": "GREATER"}
        puts = [{"request_put": {"key": b"slow/%d" % i}} for i in range(1000)]
        async with Client(self.history, self.nodes[0]) as client:  # the others would give up too soon
            for request in [{"success": puts}, *[{"compare": [compare] * 1000, "success": puts[:1]}] * 5]:
                await self.until("a slow write", lambda: client.send("Txn", **request))

    async def start(self):
        """The cluster is closed during the first fault."""
        administrator = Administrator(self)
        await super().start()
        await administrator.add_users()
        await self.until("anonymous clients", lambda: self.history.counts["allowed anonymous"] >= 10, "exercised")
        await self.slow_down_replay()
        await self.settle()
        self.workers.append(self.spawn(administrator.run(self.tokens_first)))

    async def close(self):
        await super().close()
        for client in [*self.administrators.values(), *(one.etcd for one in self.limited)]:
            await client.channel.close()
