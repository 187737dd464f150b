"""Random steps: pairs of a method and its request. replay.py resolves their symbolic revisions."""
import random

# At most 12, up to which etcd's sort is stable.
KEYS = [b"a", b"a\0", b"a/1", b"a/2", b"a0", b"b", b"c" * 1024, b"\xff"]
VALUES = [b"", b"x", b"y", b"xy", b"\0\xff"]
LARGE_VALUES = [b"L" * 40_000, b"L" * 70_000, b"K" * 270_000]
LEASES = [7_000_000_001, 7_000_000_002, -7_000_000_003]
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
FILTERS = ["min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"]
# Cases that random requests seldom produce. They begin the sequence of every 25th seed.
RARE = [
    ("Put", {"key": b"b", "value": b"x"}),
    ("Put", {"key": b"", "value": b"x", "ignore_value": True}),
    ("Txn", {"success": [{"request_put": {"key": key}} for key in (b"a", b"a", b"")]}),
    ("Txn", {"success": [{"request_delete_range": {"key": b"b", "range_end": b"b"}},
                         {"request_put": {"key": b"b", "ignore_value": True}}]}),
    ("Compaction", {"revision": "now-0"}),
    ("Watch", {"key": b"b", "start_revision": "now-0", "prev_kv": True}),
    ("Watch", {"key": b"b", "start_revision": -1}),
    ("Watch", {"key": b"b", "range_end": b"b"}),
]
# A large result of each method. They begin the sequence after that one.
LARGE = [
    ("Watch", {"key": b"b"}),
    *[("Put", {"key": b"b", "value": LARGE_VALUES[-1], "prev_kv": True})] * 2,
    ("Range", {"key": b"b"}),
    ("Txn", {"success": [{"request_range": {"key": b"b"}}]}),
    ("DeleteRange", {"key": b"b", "prev_kv": True}),
]


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.opening = {0: RARE, 1: LARGE}.get(seed % 25, [])
        self.large_share = self.pick([0, 0, 0.02, 0.4])

    def chance(self, probability):
        return self.random.random() < probability

    def some(self, probability, **fields):
        return {name: value for name, value in fields.items() if self.chance(probability)}

    def revision(self):
        if self.chance(0.03):
            return "future"
        if self.chance(0.02):
            return -1
        return f"now-{self.pick([0, 0, 1, 1, 2, 3, 5, 9])}"

    def key(self):
        return b"" if self.chance(0.005) else self.pick(KEYS)

    def value(self):
        return self.pick(LARGE_VALUES if self.chance(self.large_share) else VALUES)

    def keys(self):
        low, high = sorted(self.random.sample(KEYS, 2))
        if self.chance(0.04):
            return {"key": high, "range_end": self.pick([low, high])}
        one = {"key": self.key()}
        return self.pick([one, one, {"key": low, "range_end": high}, {"key": low, "range_end": b"\0"}, EVERYTHING])

    def range(self):
        return {
            **self.keys(),
            **self.some(
                0.3,
                limit=self.pick([1, 1, 2, 3, -1]),
                revision=self.revision(),
                sort_order=self.pick(["ASCEND", "DESCEND"]),
                sort_target=self.pick(["KEY", "VERSION", "CREATE", "MOD", "VALUE"]),
            ),
            **self.some(0.12, keys_only=True, count_only=True, serializable=True),
            **self.some(0.08, **{name: self.revision() for name in FILTERS}),
        }

    def put(self):
        request = {"key": self.key(), **self.some(0.4, prev_kv=True)}
        request.update(self.some(0.07, ignore_value=True, ignore_lease=True))
        if "ignore_value" not in request or self.chance(0.1):
            request["value"] = self.value()
        if "ignore_lease" not in request or self.chance(0.1):
            request.update(self.some(0.2, lease=self.pick(LEASES)))
        return request

    def delete(self):
        keys = self.keys() if self.chance(0.5) else {"key": self.key()}
        if keys.get("range_end") == b"\0" and not self.chance(0.3):
            keys = {**keys, "range_end": b"\xff\xff"}
        return {**keys, **self.some(0.5, prev_kv=True)}

    def compare(self):
        target, field, operand = self.pick(
            [
                ("VERSION", "version", self.pick([0, 1, 2, 3, -1])),
                ("CREATE", "create_revision", self.pick([0, self.revision()])),
                ("MOD", "mod_revision", self.pick([0, self.revision()])),
                ("VALUE", "value", self.value()),
                ("LEASE", "lease", self.pick([0] + LEASES)),
            ]
        )
        keys = self.keys() if self.chance(0.3) else {"key": self.key()}
        result = self.pick(["EQUAL", "EQUAL", "NOT_EQUAL", "GREATER", "LESS"])
        if self.chance(0.03):
            target = self.pick(["VERSION", "VALUE", "LEASE"]) if field in ("version", "value", "lease") else "LEASE"
        return {**keys, "target": target, "result": result, field: operand}

    def operation(self, depth):
        if depth < 2 and self.chance(0.12):
            return {"request_txn": self.txn(depth + 1)}
        choices = [("range", self.range), ("put", self.put)] * 2 + [("delete_range", self.delete)]
        name, make = self.pick(choices)
        return {"request_" + name: make()}

    def txn(self, depth=0):
        return {
            "compare": [self.compare() for _ in range(self.pick([0, 1, 1, 2]))],
            "success": [self.operation(depth) for _ in range(self.pick([0, 1, 2, 3, 4]))],
            "failure": [self.operation(depth) for _ in range(self.pick([0, 1, 2]))],
        }

    def watch(self):
        return {
            **self.keys(),
            **self.some(0.5, prev_kv=True, start_revision="next" if self.chance(0.1) else self.revision()),
            **self.some(0.2, watch_id=7),
            **self.some(0.3, filters=self.random.sample(["NOPUT", "NODELETE"], self.pick([1, 1, 1, 2]))),
        }

    def compact(self):
        return {"revision": self.revision()}

    def lease(self):
        return {"ID": self.pick(LEASES)}

    def methods(self):
        return [
            (25, "Put", self.put),
            (25, "Range", self.range),
            (25, "Txn", self.txn),
            (5, "DeleteRange", self.delete),
            (6, "Watch", self.watch),
            (2, "Compaction", self.compact),
            (5, "LeaseGrant", lambda: {**self.lease(), "TTL": self.pick([3600, 86400] * 10 + [1 << 40])}),
            (2, "LeaseRevoke", self.lease),
            (3, "LeaseTimeToLive", lambda: {**self.lease(), **self.some(0.8, keys=True)}),
            (1, "LeaseKeepAlive", self.lease),
            (1, "LeaseLeases", dict),
        ]

    def sequence(self, length):
        methods = self.methods()
        weights = [weight for weight, _, _ in methods]
        chosen = self.random.choices(methods, weights, k=length - len(self.opening))
        return self.opening + [(name, make()) for _, name, make in chosen]
