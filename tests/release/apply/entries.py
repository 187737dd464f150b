"""Generates random log entries: every command, in valid and invalid wrappers, and with damaged bytes.

Keys and names come from small sets, and the trace tells which leases, tokens and users exist, so most commands find
something to work on. The encoding is written out here, so that it does not change with the code under test.
"""
import random
import struct

RESTART, COMMAND, CLOCK, CONFIGURATION = range(4)
ADMIN = 2**64 - 1
CERTIFIED = ADMIN - 1
KEYS = [b"a", b"a/1", b"a/2", b"a/3", b"b", b"b/1", b"b/2", b"c", b"c/1", b"\xff"]
PREFIXES = [b"", b"a", b"a/", b"b", b"c/"]
NAMES = [b"root", b"root", b"ann", b"bob", b""]
# The MESSAGES_VERSION that has added an operation. Earlier releases must not get it.
SINCE = {**{operation: 7 for operation in [*range(1, 23), 25]}, 30: 8, 31: 8, 33: 9, 34: 12, 35: 14, 36: 14,
         38: 14, 39: 14}


def pack(layout, *numbers):
    return struct.pack("<" + layout, *numbers)


def blob(data):
    return pack("I", len(data)) + data


def counted(records):
    return pack("I", len(records)) + b"".join(records)


class Entries:
    def __init__(self, seed, version):
        self.random = random.Random(seed).random  # its other methods differ between versions of Python
        self.version = version
        self.operations = [operation for operation, since in SINCE.items() if since <= version]
        self.index = 0
        self.leases, self.locks, self.users, self.tokens = {}, {}, {}, []
        self.has_auth = False
        self.sent, self.planned = [], []
        self.has_access_control = self.chance(0.75)

    def learn(self, line):
        """Takes the line that trace.c has printed for the last entry."""
        self.tokens = []
        for name, value in (word.split("=") for word in line.split()):
            if name == "token":
                self.tokens.append(int(value))
            elif name == "auth":
                self.has_auth = value == "1"
            elif name == "lease":
                self.leases[int(value.split(":")[0])] = True
            elif name == "no_lease":
                self.leases.pop(int(value.split(":")[0]), None)
            elif name == "user":
                self.users[int(value, 16)] = True
            elif name == "no_user":
                self.users.pop(int(value, 16), None)

    # ---- values ----

    def below(self, limit):
        return int(self.random() * limit)

    def chance(self, probability):
        return self.random() < probability

    def pick(self, *choices):
        return choices[self.below(len(choices))]

    def some(self, make, most):
        return [make() for _ in range(self.below(most + 1))]

    def key(self):
        return self.pick(*KEYS)

    def value(self):
        return b"v" * 70000 if self.chance(0.01) else self.pick(b"", b"x", b"y", b"z" * 600)

    def revision(self):
        return max(0, self.index + 2 - self.below(self.pick(10, 100)))

    def ttl(self):
        return self.pick(1000, 5000, 60000) if self.chance(0.97) else self.pick(0, 999, 2**40)

    def lease(self):
        """Prefers the oldest and the newest leases, so that some collect keys."""
        known = list(self.leases)
        if not known or self.chance(0.1):
            return self.pick(0, 1, 2, 1024 * (self.index + 1 + self.below(3)))
        return self.pick(known[0], known[-1], self.pick(*known))

    def key_lease(self):
        return pack("QQ", self.lease(), 0) if self.chance(0.7) else pack("QQ", 0, self.ttl())

    # ---- commands ----

    def key_command(self):
        operation, condition = self.pick(1, 1, 2, 4, 4), self.pick(0, 0, 0, 1, 2, 3)
        return (pack("BBQ", operation, condition, self.revision() if condition == 1 else 0) + blob(self.key()) +
                blob(b"" if operation == 2 else self.value()) + (self.key_lease() if operation == 4 else b""))

    def txn_compare(self):
        kind = self.pick(1, 2, 3, 4)
        return (pack("BQ", kind, self.revision() if kind == 3 else 0) + blob(self.key()) +
                blob(self.value() if kind == 4 else b""))

    def txn_operation(self):
        kind = self.pick(1, 1, 2, 3, 3, 4, 5, 5, 5)
        value = self.value() if kind in (1, 5) else self.pick(b"", self.key()) if kind == 4 else b""
        return pack("B", kind) + blob(self.key()) + blob(value) + (self.key_lease() if kind == 5 else b"")

    def counter_operation(self):
        number = self.pick(b"1", b"-7", b"0", b"07", b"9223372036854775807", b"-9223372036854775808")
        increment = pack("B", 6) + blob(self.key()) + blob(number) + pack("Q", self.pick(0, self.ttl()))
        return self.pick(increment, increment, pack("B", 1) + blob(self.key()) + blob(number), self.txn_operation())

    def txn(self):
        if 36 in self.operations and self.chance(0.3):
            return (pack("BI", 36, self.pick(40, 1 << 20, 1 << 20)) + counted(self.some(self.txn_compare, 1)) +
                    counted(self.some(self.counter_operation, 4)) + counted(self.some(self.counter_operation, 2)))
        return (pack("BI", 3, self.pick(40, 1 << 20, 1 << 20, 1 << 20)) + counted(self.some(self.txn_compare, 2)) +
                counted(self.some(self.txn_operation, 5)) + counted(self.some(self.txn_operation, 3)))

    def large_lease(self):
        """Commands that give a lease more keys than the smallest key budget, and then delete them."""
        lease = self.index + 3
        commands = [pack("BQQ", 15, 5000, lease)]
        for half in range(2):
            puts = [b"\5" + blob(b"a/%d/%d" % (half, i)) + blob(b"") + pack("QQ", lease, 0) for i in range(520)]
            commands.append(pack("BI", 3, 1 << 20) + counted([]) + counted(puts) + counted([]))
        commands = [pack("BI", 22, 1024) + pack("BQ", 13, ADMIN) + command for command in commands]
        revokes = [pack("BQ?", 6, lease, self.chance(0.5)) for _ in range(2)]
        return commands + [self.wrappers(revoke) + revoke for revoke in revokes]

    def eval_item(self, kind, branch):
        flags = self.pick(*{1: [0], 2: [0, 1], 3: [0, 1, 17, 33, 65], 4: [0, 0, 2, 4, 8], 5: [0, 1, 2, 3]}[kind])
        number = 0
        if kind != 1 and flags != 8 and self.chance(0.4):
            number = self.lease() if kind == 4 else self.revision()
        target, orders = (self.below(6), self.below(8)) if kind == 2 else (0, 0)
        return (pack("BBHBBQQ", kind, flags, branch, target, orders, number, self.below(3)) +
                blob(b"" if kind == 1 else self.key()) + blob(self.pick(b"", self.key()) if flags & 1 else b"") +
                blob(self.value() if kind in (2, 4) else b""))

    def eval(self):
        items = []
        for begin in range(self.pick(1, 1, 2)):
            items += [self.eval_item(1, self.pick(1, 2) if begin else 0)]
            items += self.some(lambda: self.eval_item(2, 2 * begin + 1), 2)
            items += self.some(lambda: self.eval_item(self.pick(3, 4, 4, 5), 2 * begin + self.pick(1, 1, 2)), 4)
        return pack("BQQQI", 21, self.below(2), 1, 0, self.pick(0, 200, 1 << 20)) + counted(items)

    def grant(self):
        return pack("BQ", 5, self.ttl()) if self.chance(0.6) else pack("BQQ", 15, self.ttl(), self.lease())

    def revoke(self):
        return pack("BQ?", 6, self.lease(), self.chance(0.4))

    def deadlines(self):
        if self.chance(0.4):
            return pack("BQ", 20, self.lease())
        deadlines = self.some(lambda: pack("QQ", self.lease(), self.below(9000)), 3)
        return pack("BQQ", 19, self.index, self.revision()) + blob(b"".join(deadlines))

    def acquire(self):
        name = self.locks[1024 * self.index] = self.pick(b"k", b"l")
        return pack("B?Q", 9, self.chance(0.7), self.ttl()) + blob(name)

    def release(self):
        lease = self.pick(self.lease(), *(each for each in self.leases if each in self.locks))
        return pack("B?Q", 10, False, lease) + blob(self.locks.get(lease, b"k"))

    def token(self):
        name = blob(self.pick(b"t1", b"t2", b"t3"))
        if not self.has_access_control or self.chance(0.45):
            return b"\x0c" + name
        prefixes = self.some(lambda: pack("B", self.pick(1, 2, 2)) + blob(self.pick(*PREFIXES)), 3)
        head = b"\x0b"
        if self.version >= 14:
            head = self.pick(head, b"\x27", pack("BQQ", 38, 2**63 + self.below(4), self.ttl()))
        return head + bytes(32) + pack("B", self.pick(0, 4, 8)) + name + counted(prefixes)

    def auth(self):
        action = self.pick(*range(12), 0, 0, 0, 2, 2, 5, 5, 5, 7, 7, 9, 9, 9) or int(not self.has_access_control)
        return (pack("BB?Q", 25, action, self.chance(0.1), self.pick(1, *self.users) - 1) + blob(self.pick(*NAMES)) +
                blob(self.pick(*NAMES)) + blob(b"h" * 32) + pack("B", self.pick(1, 2, 3, 3)) +
                blob(self.pick(b"0", b"a", b"b")) + blob(self.pick(b"", b"\0", b"b")))

    def housekeeping(self):
        if 35 in self.operations and self.chance(0.2):
            return pack("BQB", 35, self.revision(), self.below(2))
        return self.pick(b"\x0e", pack("BQ", 16, self.revision()), pack("BQ", 8, self.revision()))

    def unknown(self):
        return self.pick(b"", b"\0", b"\xff", b"\x80" + self.key_command())

    COMMANDS = [(key_command, 40), (txn, 24), (eval, 24), (grant, 10), (revoke, 14), (deadlines, 6),
                (acquire, 12), (release, 8), (token, 8), (auth, 24), (housekeeping, 8), (unknown, 2)]
    WEIGHTED = [make for make, weight in COMMANDS for _ in range(weight)]

    # ---- wrappers, without the command that follows ----

    def with_work_limit(self):
        return pack("BI", 30, self.pick(0, 1, 8, 32, 40, 64, 500, 6000, 1 << 22)) if self.version >= 8 else b""

    def with_author(self):
        length = self.pick(5, 5, 20, 261, 0, 262)
        return pack("BI", 31, length) + b"a" * length

    def with_key_budget(self):
        return pack("BI", 22, self.pick(1024, 1024, 262144) if self.chance(0.95) else self.pick(0, 1023, 262145))

    def with_short_keys(self):
        return pack("BI", 34, self.pick(2048, 262144) if self.chance(0.95) else self.pick(0, 1023, 262145))

    def with_token(self):
        if self.chance(0.07):
            return pack("BQ", 13, self.pick(0, self.revision(), 2**62 + self.below(20), CERTIFIED))
        return pack("BQ", 13, self.pick(ADMIN, *self.tokens, *(self.users if self.has_auth else [CERTIFIED])))

    def with_key_check(self):
        return b"\x12"

    def with_lease_seed(self):
        return pack("BQ", 33, self.pick(0, 1, 1024 * self.index, self.below(2**52), ADMIN))

    def with_client(self):
        return b"\x11" + blob(self.pick(b"ann", b"bob") if self.chance(0.97) else b"")

    def once(self):
        return pack("B?", 7, self.chance(0.8)) + blob(b"%d" % self.below(200))

    def wrappers(self, command):
        operation = command[0] if command else 0
        in_order = [(self.with_work_limit, 0.5), (self.with_key_budget, 0.5),
                    (self.with_token, 0.93 if self.tokens or self.has_auth else 0.3),
                    (self.with_key_check, 0.4 if operation in (6, 10) else 0.02),
                    (self.with_client, 0.5 if operation == 9 else 0.02), (self.once, 0.2)]
        if self.version >= 8:
            in_order.insert(1, (self.with_author, 0.5))
        if self.version >= 9:
            in_order.insert(-2, (self.with_lease_seed, 0.7 if operation in (5, 9) else 0.02))
        if self.version >= 12:
            in_order.insert(2, (self.with_short_keys, 0.3))
        chosen = [make for make, probability in in_order if self.chance(probability)]
        if self.chance(0.03):  # only these two can repeat; at most ONCE_DEPTH_MAX times
            chosen += [self.with_client, self.once] * self.pick(1, 2, 13)
        if self.chance(0.12):
            for _ in range(self.pick(1, 1, 2)):
                chosen.insert(self.below(len(chosen) + 1), self.pick(*in_order)[0])
        return b"".join(make() for make in chosen)

    # ---- entries ----

    def damaged(self, data):
        at = self.below(min(len(data), self.pick(16, 64, len(data))))
        byte = bytes([self.pick(0, 1, 128, 255, self.pick(*self.operations))])
        return self.pick(data[:at], data[:-1], data + byte, data[:at] + byte + data[at + 1:],
                         data[:at] + byte + data[at + 1:], data[:at] + byte + data[at:], data[:at] + data[at + 1:])

    def command(self):
        if not self.planned and self.chance(0.002):
            self.planned = self.large_lease()
        if self.planned:
            return self.planned.pop(0)
        if self.sent and self.chance(0.04):  # a retry
            return self.pick(*self.sent)
        command = self.pick(*self.WEIGHTED)(self)
        data = self.wrappers(command) + command
        if self.chance(0.15):
            data = self.damaged(data)
        if data and data[0] not in self.operations:  # a later release may know it
            data = b"\xff" + data[1:]
        self.sent = self.sent[-9:] + [data]
        return data

    def next(self):
        """Returns the kind and the data of the next entry."""
        if self.chance(0.0005):
            return RESTART, b""
        self.index += 1
        if self.chance(0.01):
            return CLOCK, self.pick(b"", pack("Q", 1000 * self.index))
        if self.chance(0.002):
            versions = (0, 6, 7) if self.version < 9 else (self.version - 1, self.version, self.version)
            return CONFIGURATION, pack("IH", 0, self.pick(*versions))
        return COMMAND, self.command()
