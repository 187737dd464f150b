"""What the clients have sent and received. It is plain data, so it can be saved and validated again."""
import collections
import dataclasses
import itertools
import math
import time
import zlib

Record = collections.namedtuple("Record", "key revision value created version lease")  # value None: deleted
Event = collections.namedtuple("Event", "record previous")
Header = collections.namedtuple("Header", "revision term member cluster")
# kind: created, events, fragment, progress, compacted or canceled. `revision` is that of the header, or for
# "compacted" the oldest one. GET /watch has no header; an event whose id is within a revision is a fragment.
Response = collections.namedtuple("Response", "time kind revision events header")
Compare = collections.namedtuple("Compare", "keys operand target relation", defaults=["mod_revision", "EQUAL"])
# kind: get, put, delete or txn. A put keeps the value or the lease if that is None.
Operation = collections.namedtuple("Operation", "kind keys value lease prev_kv txn",
                                   defaults=[b"", b"", 0, False, None])
Txn = collections.namedtuple("Txn", "compares success failure")
Hold = collections.namedtuple("Hold", "begun ended key")
NOT_CAPABLE = ("UNAVAILABLE", "etcdserver: not capable")
KEY_NOT_FOUND = ("INVALID_ARGUMENT", "etcdserver: key not found")


def digest(value):
    return value if len(value) < 40 else b"%s..%d:%x" % (value[:16], len(value), zlib.crc32(value))


def includes(keys, key):
    """Everywhere in this test, `keys` is a prefix if it ends with a slash, and otherwise one key."""
    return key.startswith(keys) if keys.endswith(b"/") else key == keys


def paths(txn):
    """Each list of gets, puts and deletes that the transaction can execute."""
    for branch in (txn.success, txn.failure):
        for parts in itertools.product(*(paths(one.txn) if one.txn else [[one]] for one in branch)):
            yield sum(parts, [])


def features(txn):
    def writes(operations, keys):
        return any(one.kind != "get" and includes(keys, one.keys) for one in operations)
    operations = txn.success + txn.failure
    used = {"range compare": any(one.keys.endswith(b"/") for one in txn.compares),
            "range between writes": any(one.kind == "get" and writes(path[:i], one.keys) and writes(path[i:], one.keys)
                                        for path in paths(txn) for i, one in enumerate(path)),
            "nesting": any(one.txn for one in operations),
            "prev_kv": any(one.prev_kv for one in operations),
            "ignore_value": any(one.value is None for one in operations),
            "ignore_lease": any(one.lease is None for one in operations)}
    return set(filter(used.get, used)).union((f"compare of {one.target}" for one in txn.compares),
                                             *(features(one.txn) for one in operations if one.txn))


def listed():
    return dataclasses.field(default_factory=list, repr=False)


@dataclasses.dataclass(eq=False)
class Call:
    node: str
    method: str
    txn: Txn = None  # Range, Put and DeleteRange are transactions with one operation
    serializable: bool = False
    begun: float = dataclasses.field(default_factory=time.monotonic)
    ended: float = math.inf
    header: Header = None  # None: the outcome is unknown, or it was refused
    refusal: tuple = None  # the status and text of an error that promises that nothing has changed
    is_unprocessed: bool = False  # the node has told the client that it may send the request again
    result: tuple = dataclasses.field(default=None, repr=False)


@dataclasses.dataclass(eq=False)
class Watch:
    """One watch on one connection. A client that resumes creates another one."""
    node: str
    keys: bytes
    start: int  # 0: from now on
    prev_kv: bool = False
    fragment: bool = False
    native: bool = False
    skip: int = 0  # events of the start revision that the client already has
    begun: float = dataclasses.field(default_factory=time.monotonic)
    responses: list = listed()

    def first(self):
        """The first revision that it must deliver, or 0 if that is not known."""
        return self.start or next((r.revision + 1 for r in self.responses if r.kind in ("created", "progress")), 0)

    def position(self, kinds=("events", "progress")):
        """The revision at which a client resumes."""
        for response in reversed(self.responses):
            if response.kind in kinds:
                return (response.events[-1].record.revision if response.events else response.revision) + 1
        return self.first()


@dataclasses.dataclass
class Change:
    """A grant or a revocation, with all its retries."""
    begun: float = math.inf
    ended: float = math.inf
    revision: float = math.inf  # exact, unless it was retried: then it may have been applied earlier
    is_retried: bool = False  # so it may also be applied again at any later time


@dataclasses.dataclass(eq=False)
class Right:
    """It is given and taken at most once. If `holder` is None, the cluster is open to everyone."""
    holder: str
    actions: set  # read, write, or log in
    folders: list
    given: Change = dataclasses.field(default_factory=Change)
    taken: Change = dataclasses.field(default_factory=Change)

    def covers(self, attempt):
        return attempt.action in self.actions and (
            not self.holder or self.holder == attempt.holder and attempt.folder in self.folders)


@dataclasses.dataclass(eq=False)
class Attempt:
    """A request of a client with limited rights. A watch that delivers events and is then denied is two of them."""
    node: str
    port: str  # etcd or http
    holder: str  # whose rights it has
    kind: str  # get, list, stale get, stale list, watch, put or login
    folder: bytes
    value: bytes = None  # of a put
    begun: float = dataclasses.field(default_factory=time.monotonic)
    ended: float = math.inf
    outcome: str = None  # allowed, denied, or unavailable for each error that clients retry
    revision: int = 0  # of the write, of the state that was read, or of the last event
    error: str = None

    @property
    def action(self):
        return {"put": "write", "login": "log in"}.get(self.kind, "read")

    @property
    def is_local(self):
        return self.kind.startswith(("stale", "watch"))


@dataclasses.dataclass
class History:
    is_of_etcd: bool = False
    calls: list = listed()
    watches: list = listed()
    changes: list = listed()  # all records in order, from the reference watch
    compactions: list = listed()  # (time of the request, revision)
    snapshots: list = listed()  # (node, begun, ended) of each catch-up
    holds: list = listed()  # of the lock
    rights: list = listed()  # this and the next two are only for the security mode
    attempts: list = listed()
    joins: list = listed()  # (node, time, a revision that was committed) of each start with an empty disk
    missed: list = listed()  # (guarantee, text) for each condition that has timed out
    complete: int = 0  # `changes` is complete up to this revision
    counts: collections.Counter = dataclasses.field(default_factory=collections.Counter)

    def compacted(self, moment):
        return max((revision for begun, revision in self.compactions if begun < moment), default=0)
