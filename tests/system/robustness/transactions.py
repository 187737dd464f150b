"""A client with random transactions that use all features, on a few keys that the clients of all nodes share."""
from history import Compare, Operation, Txn, features
from traffic import LOCK_TTL_S, pause, put

KEYS = [b"/t/%s/%d" % (group, number) for group in (b"a", b"b") for number in range(2)]
PREFIXES = [b"/t/", b"/t/a/", b"/t/b/"]
TARGETS = ["version", "create_revision", "mod_revision", "value", "lease"]
FEATURES = [*(f"compare of {target}" for target in TARGETS), "nesting", "prev_kv", "ignore_value", "ignore_lease",
            "range compare", "range between writes"]


class Maker:
    def __init__(self, chance, records, lease):
        self.chance, self.records, self.lease = chance, records, lease

    def compare(self):
        """The operand was read a moment ago, so the result depends on the other clients."""
        record, target = self.chance.choice(self.records), self.chance.choice(TARGETS)
        keys = self.chance.choice([record.key] * 12 + KEYS + PREFIXES)
        relation = self.chance.choice(["EQUAL"] * 3 + ["NOT_EQUAL", "LESS", "GREATER"])
        return Compare(keys, getattr(record, target), target, relation)

    def write(self, key):
        plain = Operation(*put(key, lease=self.chance.choice([0, self.lease])))
        choices = [plain] * 4 + [plain._replace(value=None), plain._replace(lease=None), Operation("delete", key)]
        return self.chance.choice(choices)._replace(prev_kv=self.chance.random() < 0.5)

    def branch(self, keys, depth):
        """It writes each of `keys` at most once."""
        keys, operations = self.chance.sample(keys, len(keys)), []
        for kind in self.chance.choices(["write", "get", "txn"], [4, 3, depth < 2], k=self.chance.randint(1, 4)):
            if kind == "txn":
                operations.append(Operation("txn", txn=self.txn(keys[:2], depth + 1)))
                del keys[:2]
            elif kind == "write" and keys:
                operations.append(self.write(keys.pop()))
            else:
                operations.append(Operation("get", self.chance.choice(KEYS + PREFIXES)))
        return operations

    def txn(self, keys, depth=0):
        compares = [self.compare() for _ in range(self.chance.randint(1, 2))]
        # A unique value identifies the transaction if its response is lost.
        mark = [Operation(*put(b"/t/last"))] if keys and not depth else []
        return Txn(compares, self.branch(keys, depth) + mark, self.branch(keys, depth) + mark)


async def random_transactions(world, client, chance):
    lease = await client.call("LeaseGrant", TTL=LOCK_TTL_S)
    if not lease:
        return
    for _ in range(10):
        await client.do(*Maker(chance, [], lease.ID).write(chance.choice(KEYS)))
        read = await client.do("get", b"/t/")
        await pause(chance, 0.1)
        if read and read.kvs:
            txn = Maker(chance, read.kvs, lease.ID).txn(KEYS if chance.random() < 0.8 else [])
            if await client.txn(*txn):
                world.history.counts.update(features(txn))
    await client.call("LeaseRevoke", ID=lease.ID)
