"""Applications that run in the background of an event. Each collects the kinds of messages and errors that it sees."""
import collections
import contextlib
import itertools
import threading

from clients import REQUIRE_LEADER, Failure, Grpc, Json, kind_of
from support.lib.etcd_clients import prefix
from support.lib.timing import wait_for

PAUSE_S = 0.5  # between the steps of an application
TTL_S = 600
STREAM_S = 3600  # a stream lasts for a whole scenario, whose steps have their own deadlines
NUMBERS = itertools.count(1)  # for unique keys


def unique(word):
    return f"{word}{next(NUMBERS)}/".encode()


def list_in_pages(clients, keys, between=lambda: None, **options):
    """Reads one key per page, at the revision of the first page, from the clients in turn."""
    found, request = [], prefix(keys, limit=1, **options)
    for client in itertools.cycle(clients):
        page = client.call("Range", **request)
        found += [kv.key.removeprefix(keys).decode() for kv in page.kvs]
        if not page.more:
            return "keys " + " ".join(found)
        request = {"revision": page.header.revision} | request | {"key": page.kvs[-1].key + b"\0"}
        between()


class Application(threading.Thread):
    """Repeats `step`, also after a failure. `is_served` is set by each success."""

    def __init__(self, store, client, keys, metadata=()):
        super().__init__(daemon=True)
        self.store, self.client, self.keys, self.metadata = store, client, keys, metadata
        self.seen, self.is_served, self.is_closed, self.stream = set(), False, threading.Event(), None

    def run(self):
        while not self.is_closed.is_set():
            try:
                self.step()
            except Failure as error:
                if not self.is_closed.is_set():
                    self.seen.add(str(error))
            self.is_closed.wait(PAUSE_S)

    def open(self, method, **request):
        self.stream = self.client.stream(method, self.metadata, STREAM_S, **request)
        return contextlib.closing(self.stream)

    def note(self, kind):
        self.seen.add(kind)
        self.is_served = True

    def begin_check(self):
        """After the event. Then `has_recovered` must become true."""
        self.is_served = False

    def has_recovered(self):
        return self.is_served

    def close(self):
        self.is_closed.set()
        if self.stream:
            self.stream.close()


class Writer(Application):
    def step(self):
        self.client.call("Put", key=self.keys + unique("key"))
        self.note("ok")


class Lister(Application):
    serializable = False

    def step(self):
        self.note(list_in_pages([self.client], b"pages/", lambda: self.note("page"), serializable=self.serializable))


class SerializableLister(Lister):
    serializable = True


class Watch(Application):
    """Resumes after the last revision that it has received. If that is compacted, it lists the keys again."""
    next_revision, expected = 0, None

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.received = []

    def step(self):
        with self.open("Watch", create_request=prefix(self.keys, start_revision=self.next_revision)) as stream:
            while not (response := stream.receive()).canceled:
                self.received += [event.kv.key for event in response.events]
                if response.events:
                    self.next_revision = response.events[-1].kv.mod_revision + 1
                elif not (response.created and self.next_revision):
                    self.next_revision = response.header.revision + 1
                self.note(kind_of(response))
        self.seen.add(kind_of(response))
        if response.compact_revision:
            self.received, self.next_revision = self.list_keys()

    def list_keys(self):
        listed = self.store.do("Range", **prefix(self.keys, sort_target="MOD", sort_order="ASCEND"))
        return [kv.key for kv in listed.kvs], listed.header.revision + 1

    def begin_check(self):
        self.store.do("Put", key=self.keys + unique("last"))
        self.expected = self.list_keys()[0]

    def has_recovered(self):
        if self.expected[-1] not in self.received:
            return False
        is_complete = self.received[:len(self.expected)] == self.expected
        self.seen.add("each change once and in order" if is_complete else "changes are lost, repeated or reordered")
        return True


class QuietWatch(Watch):
    def __init__(self, store, client, _):
        super().__init__(store, client, unique("quiet"))


class KeepAlive(Application):
    def step(self):
        with self.open("LeaseKeepAlive", ID=self.lease) as stream:
            while True:
                self.note("renewed" if stream.receive().TTL == TTL_S else "expired")
                self.is_closed.wait(PAUSE_S)
                stream.send(ID=self.lease)

    def start(self):
        self.lease = self.store.do("LeaseGrant", TTL=TTL_S).ID
        super().start()


class LockWaiter(Application):
    """Waits for a lock that the operator holds until the event is over. It repeats a call with the same lease."""
    method, is_released = "Lock", False

    def start(self):
        self.keys = unique("lock")
        self.holder, self.lease = (self.store.do("LeaseGrant", TTL=TTL_S).ID for _ in range(2))
        self.store.do(self.method, name=self.keys[:-1], lease=self.holder)
        super().start()
        self.is_served = wait_for("the waiter is queued", lambda: self.store.do("Range", **prefix(self.keys)).count > 1)

    def step(self):
        self.client.call(self.method, name=self.keys[:-1], lease=self.lease)
        self.note("acquired" if self.is_released else "acquired while it is held")
        self.is_closed.set()

    def begin_check(self):
        self.is_released = True
        self.store.do("DeleteRange", key=self.keys + b"%x" % self.holder)

    def has_recovered(self):
        return self.is_closed.is_set()


class Candidate(LockWaiter):
    method = "Campaign"


# name: class, protocol, and metadata
KINDS = {
    "put": (Writer, Grpc),
    "JSON put": (Writer, Json),
    "list": (Lister, Grpc),
    "serializable list": (SerializableLister, Grpc),
    "watch": (Watch, Grpc),
    "quiet watch": (QuietWatch, Grpc),
    "hasleader watch": (Watch, Grpc, REQUIRE_LEADER),
    "JSON watch": (Watch, Json),
    "JSON quiet watch": (QuietWatch, Json),
    "JSON hasleader watch": (Watch, Json, REQUIRE_LEADER),
    "keep-alive": (KeepAlive, Grpc, REQUIRE_LEADER),  # as in etcd's Go client
    "lock": (LockWaiter, Grpc),
    "campaign": (Candidate, Grpc),
}


@contextlib.contextmanager
def running(store, report, endpoints=None):
    """Runs an application of each kind for each list of addresses in `endpoints`, by default at each member. Yields
    them by kind. In the end, it waits until all have recovered, and reports what they have seen."""
    keys, by_kind, everyone = unique("data"), collections.defaultdict(list), []
    for key in b"a", b"b":
        store.do("Put", key=b"pages/" + key)
    store.wait_until_applied()
    for addresses in endpoints or [[address] for address in store.addresses]:
        clients = {protocol: protocol(*addresses) for protocol in (Grpc, Json)}
        for name, (kind, protocol, *metadata) in KINDS.items():
            everyone.append(kind(store, clients[protocol], keys, *metadata))
            everyone[-1].name = f"{name} at {addresses}"
            by_kind[name].append(everyone[-1])
    try:
        for application in sorted(everyone, key=lambda each: isinstance(each, Writer)):
            application.start()  # the writers come last, so that the watches get all their keys
            wait_for(f"{application.name} is served", lambda: application.is_served)
        yield by_kind
        for application in everyone:
            application.begin_check()
        for application in everyone:
            wait_for(f"{application.name} has recovered", application.has_recovered)
    finally:
        for application in everyone:
            application.close()
        for name, applications in by_kind.items():
            report(name, *(kind for application in applications for kind in application.seen.copy()))
