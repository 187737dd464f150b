"""Clients that write at random to whichever store accepts it, and know what that store must then contain."""
import collections
import concurrent.futures
import itertools
import random
import threading

import grpc

from support.lib.etcd_clients import prefix
from support.lib.timing import wait_for

ALL = {"key": b"\0", "range_end": b"\0"}
LONG_TTL_S, SHORT_TTL_S = 3600, 2
WRITERS, PAUSE_S = 3, 0.08
FOLDERS, FOLDER_KEYS = 2, 1280  # a transaction of ConureDB cannot delete so many keys one by one
TXN_KEYS = 128  # etcd's limit
COMPACTION_LAG = 60  # revisions


class Workload:
    def __init__(self, stores, seed, compacts=True):
        self.stores, self.seed, self.numbers = stores, seed, itertools.count(1)
        # For each key, the writes whose outcome is unknown, and the last one that was acknowledged. A write is a pair
        # of a value and a lease, or None for a delete.
        self.unknown, self.latest = collections.defaultdict(list), {}
        self.leases = {}  # by id, whether it exists; a lease for which that is unknown is missing
        self.lease_keys, self.folders = {}, []
        self.acknowledged = []  # the id of the cluster, and the revision
        self.compacted, self.compacts = 0, compacts
        self.lock, self.stopped = threading.Lock(), threading.Event()
        self.pool, self.writers = concurrent.futures.ThreadPoolExecutor(WRITERS), []

    def __enter__(self):
        for folder in (b"folder%d/" % number for number in range(FOLDERS)):
            keys = [folder + b"%d" % number for number in range(FOLDER_KEYS)]
            for at in range(0, FOLDER_KEYS, TXN_KEYS):
                self.stores.insist(self.stores.etcd, lambda client: self.put_all(client, keys[at:at + TXN_KEYS]))
            self.folders.append((folder, keys))
        self.writers = [self.pool.submit(self.run, random.Random(f"{self.seed} {index}")) for index in range(WRITERS)]
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        self.stopped.set()
        for writer in self.writers:
            writer.result()

    def write(self, client, changes, method, /, **fields):
        try:
            header = client.call(method, **fields).header
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.DATA_LOSS:  # with which the fence refuses a write
                for key, change in changes.items():
                    self.unknown[key].append(change)
            raise
        with self.lock:
            for key, change in changes.items():
                if header.revision > self.latest.get(key, (0,))[0]:
                    self.latest[key] = header.revision, change
            self.acknowledged.append((header.cluster_id, header.revision))

    def new(self, name):
        return b"%s/%d" % (name, next(self.numbers))

    def put_all(self, client, keys, lease=0, deleted=()):
        value = self.new(b"value")
        operations = [{"request_put": {"key": key, "value": value, "lease": lease}} for key in keys]
        operations += [{"request_delete_range": {"key": key}} for key in deleted]
        changes = dict.fromkeys(keys, (value, lease)) | dict.fromkeys(deleted)
        self.write(client, changes, "Txn", success=operations)

    # ---- the operations ----

    def put(self, client, chance):
        key = chance.choice([self.new(b"once"), b"often/%d" % chance.randrange(10)])
        value = self.new(b"value") + chance.randbytes(chance.choice([0, 100, 5000]))
        self.write(client, {key: (value, 0)}, "Put", key=key, value=value)

    def transact(self, client, chance):
        deleted, *keys = (b"often/%d" % number for number in chance.sample(range(10), 4))
        self.put_all(client, [*keys, self.new(b"once")], deleted=[deleted])

    def delete_folder(self, client, _):
        folder, keys = self.folders.pop() if self.folders else (b"folder/", [])
        self.write(client, dict.fromkeys(keys), "DeleteRange", **prefix(folder))

    def grant(self, client, chance):
        """Half of the leases have no key, so no event tells of them."""
        lease = client.call("LeaseGrant", TTL=LONG_TTL_S).ID
        keys = self.lease_keys[lease] = [self.new(b"leased") for _ in range(chance.choice([0, 0, 1, 3]))]
        try:
            if keys:
                self.put_all(client, keys, lease)
        finally:
            with self.lock:
                self.leases[lease] = True

    def revoke(self, client, chance):
        with self.lock:
            if not (leases := [lease for lease, exists in self.leases.items() if exists]):
                return
            del self.leases[lease := chance.choice(leases)]
        self.write(client, dict.fromkeys(self.lease_keys[lease]), "LeaseRevoke", ID=lease)
        with self.lock:
            self.leases[lease] = False

    def let_expire(self, client, _):
        self.unknown[key := self.new(b"expiring")].append(None)
        self.put_all(client, [key], client.call("LeaseGrant", TTL=SHORT_TTL_S).ID)

    def compact(self, client, _, lag=COMPACTION_LAG):
        """Only revisions of etcd, so that the histories of both stores can be compared."""
        cluster, revision = self.acknowledged[-1]
        revision -= lag
        with self.lock:
            if not self.compacts or cluster != self.acknowledged[0][0] or revision <= self.compacted:
                return
            self.compacted = revision
        client.call("Compaction", revision=revision)

    WEIGHTS = {put: 40, transact: 20, grant: 20, revoke: 8, let_expire: 8, compact: 2}

    def run(self, chance):
        client = None
        while not self.stopped.wait(chance.uniform(0, 2 * PAUSE_S)):
            operation, = chance.choices(list(self.WEIGHTS), self.WEIGHTS.values())
            try:
                client = client or self.stores.client(chance.choice(self.stores.addresses))
                operation(self, client, chance)
            except grpc.RpcError:
                client = None

    def each_operation(self):
        """Also a large delete, for the moments at which it matters."""
        chance = random.Random(self.seed)
        for operation in [*self.WEIGHTS, Workload.delete_folder, *[Workload.grant] * 4]:
            self.stores.insist(self.stores.etcd, lambda client: operation(self, client, chance))

    def wait(self, count=10):
        """Until so many further writes have been acknowledged."""
        goal = len(self.acknowledged) + count
        wait_for("the store accepts writes",
                 lambda: len(self.acknowledged) >= goal or [each.result() for each in self.writers if each.done()])

    def check(self, cluster):
        """After `stop`."""
        stored = {kv.key: kv for kv in self.stores.call(cluster, "Range", **ALL).kvs}
        for key in {*stored, *self.latest}:
            kv, (revision, change) = stored.get(key), self.latest.get(key, (0, None))
            if kv and kv.mod_revision == revision:
                is_right = (kv.value, kv.lease) == change
            elif kv:
                is_right = kv.mod_revision > revision and (kv.value, kv.lease) in self.unknown[key]
            else:
                is_right = change is None or None in self.unknown[key]
            assert is_right, f"a lost write: {key} was {change!r:.60} at revision {revision}, and is {kv!r:.200}"
        leases = {lease.ID for lease in self.stores.call(cluster, "LeaseLeases").leases}
        wrong = {lease: exists for lease, exists in self.leases.items() if (lease in leases) != exists}
        assert not wrong, f"lost grants (True) and revocations (False): {wrong}"
