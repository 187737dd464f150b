#!/usr/bin/python3
"""The follower of a live move (deploy/admin/migration/move/replica.h) gets the events of the etcd on the PATH. The node
that results must then answer like that etcd. Usage: replica.py BUILD DRIVER [TEST...]"""
import contextlib
import os
import pathlib
import random
import shutil
import subprocess
import sys
import unittest

import grpc

from support.lib.etcd_clients import METHODS, Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.node import EtcdNode, Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD, DRIVER = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
ALL = {"key": b"\0", "range_end": b"\0"}
MANY_KEYS = int(os.environ.get("CONURE_KEYS", 3000))
KEY_BYTES = 1_800_000 // MANY_KEYS
IS_SMALL = MANY_KEYS < 10000  # otherwise etcd needs minutes for prev_kv
DELETE = 1


class Refused(Exception):
    pass


class Replica:
    def __init__(self, node, *flags):
        node.data.mkdir(mode=0o700)
        shutil.copy(DRIVER, node.folder / "driver")  # it runs the programs in its folder
        for name in "conure-storaged", "conure-raftd":
            (node.folder / name).symlink_to(BUILD / name)
        self.process = subprocess.Popen(
            [node.folder / "driver", f"--node-id={node.name}", f"--etcd-addr={node.etcd}", *flags],
            cwd=node.data, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def close(self):
        self.process.communicate()

    def exchange(self, line, body=b""):
        self.process.stdin.write(f"{line}\n".encode() + body)
        self.process.stdin.flush()
        return self.process.stdout.readline().decode()

    def call(self, command, message=None, ttl_of=None):
        body = message.SerializeToString() if message else b""
        reply = self.exchange(f"{command} {len(body)}", body)
        while reply.startswith("ttl "):
            reply = self.exchange(ttl_of(int(reply[4:])))
        if not reply.startswith("ok "):
            raise Refused(reply)
        return tuple(map(int, reply.split()[1:]))

    def apply(self, *events, **fields):
        return self.call("apply", TYPES["WatchResponse"](events=events, **fields))[0]

    def set_leases(self, ttls):
        """Returns the leases whose TTL was needed."""
        asked = []
        listed = TYPES["LeaseLeasesResponse"](leases=[{"ID": number} for number in ttls])
        self.call("leases", listed, lambda number: asked.append(number) or ttls[number])
        return sorted(asked)


def watch(client, first, last, **options):
    """The responses up to the revision `last`."""
    method = client.channel.stream_stream(METHODS["Watch"][0], None, TYPES["WatchResponse"].FromString)
    request = TYPES["WatchRequest"](create_request={**ALL, "start_revision": first, **options})
    stream = method(iter([request.SerializeToString()]), **client.options)
    for response in stream:
        assert not response.canceled, response
        yield response
        if response.events and response.events[-1].kv.mod_revision >= last:
            break
    stream.cancel()


def events(client, first, last):
    """As bytes. If a revision changes a key again, etcd repeats the first prev_kv, but ConureDB does not."""
    found, changed = [], set()
    for response in watch(client, first, last, prev_kv=IS_SMALL):
        for event in response.events:
            if (event.kv.mod_revision, event.kv.key) in changed:
                event.ClearField("prev_kv")
            changed.add((event.kv.mod_revision, event.kv.key))
            found.append(event.SerializeToString())
    return found


def changed_keys(client, first, last):
    return [event.kv.key for response in watch(client, first, last) for event in response.events]


def ttls(client):
    return {lease.ID: client.call("LeaseTimeToLive", ID=lease.ID).grantedTTL
            for lease in client.call("LeaseLeases").leases}


def revision(client):
    return client.call("Range", key=b"k").header.revision


def put(key, at, created=None, version=1, **fields):
    return {"kv": {"key": key, "mod_revision": at, "create_revision": created or at, "version": version, **fields}}


def delete(key, at):
    return {"type": DELETE, "kv": {"key": key, "mod_revision": at}}


def save(etcd):
    path = etcd.folder / "etcd.db"
    subprocess.run(["etcdctl", f"--endpoints={etcd.etcd}", "--dial-timeout=60s", "snapshot", "save", path],
                   check=True, capture_output=True)
    return path


def new_etcd():
    return EtcdNode("--heartbeat-interval=10", "--election-timeout=100", "--max-txn-ops=10000")


def change(client, rng, leases, rounds):
    for _ in range(rounds):
        keys = rng.sample([b"k%d" % i for i in range(30)], rng.choice([1, 1, 5]))
        client.call("Txn", success=[
            {"request_delete_range": {"key": key}} if rng.random() < .3 else
            {"request_put": {"key": key, "value": rng.randbytes(rng.choice([0, 20, 3000, 9000])),
                             "lease": rng.choice([0, rng.choice(leases)])}} for key in keys])


def put_expiring(client):
    with contextlib.suppress(grpc.RpcError):  # on a slow machine, the lease may expire first
        return client.call("Put", key=b"expires", lease=client.call("LeaseGrant", TTL=1).ID)


def is_empty(client, start):
    with contextlib.suppress(grpc.RpcError):
        return not client.call("Range", **prefix(start), count_only=True).count


class Case(unittest.TestCase):
    def new_replica(self, *flags):
        node = Node(BUILD)
        self.addCleanup(node.close)
        return node, self.enterContext(contextlib.closing(Replica(node, *flags)))


class RealEvents(Case):
    def test_same_as_etcd(self):
        rng, etcd = random.Random(1), self.enterContext(new_etcd())
        node, replica = self.new_replica()
        old = Grpc(etcd.etcd)
        for number in 1, 2, 3, 4:
            old.call("LeaseGrant", ID=number, TTL=9000 + number)
        change(old, rng, [1, 2], 30)
        snapshot, first = save(etcd), revision(old) + 1
        expected = first - 1, old.call("Range", **ALL).count
        self.assertEqual(replica.call(f"check {snapshot}"), expected)
        self.assertEqual([*node.data.iterdir(), *etcd.folder.glob("etcd.db?*")], [])
        self.assertEqual(replica.call(f"open {snapshot}"), expected)

        for number in 5, 6, 2**63 - 1:
            old.call("LeaseGrant", ID=number, TTL=8000 + number % 10)
        change(old, rng, [1, 2, 5, 2**63 - 1], 60)
        for number in 2, 3:
            old.call("LeaseRevoke", ID=number)
        old.call("LeaseGrant", ID=2, TTL=7000)
        old.call("Put", key=b"granted again", lease=2)
        old.call("Txn", success=[{"request_txn": {"success": [{"request_put": {"key": b"short", "value": b"lived"}}]}},
                                 {"request_txn": {"success": [{"request_delete_range": {"key": b"short"}}]}}])
        old.call("Put", key=b"z", value=b"first")
        old.call("Txn", success=[{"request_delete_range": {"key": b"z", "range_end": b"\0"}},
                                 {"request_put": {"key": b"z", "value": b"second"}}])
        wait_for("a key has a short lease", lambda: put_expiring(old))
        for start in range(0, MANY_KEYS, 1000):
            old.call("Txn", success=[{"request_put": {"key": b"many/%*d" % (KEY_BYTES, i), "lease": 5 * (i % 2)}}
                                     for i in range(start, start + 1000)])
        with contextlib.suppress(grpc.RpcError):  # etcd may time out, but completes it
            old.call("DeleteRange", **prefix(b"many/"))
        wait_for("the keys are deleted", lambda: is_empty(old, b"many/"))
        wait_for("the short leases expire", lambda: len(old.call("LeaseLeases").leases) == 6)
        change(old, rng, [1, 5], 10)

        state = old.call("Range", **ALL)
        last = state.header.revision
        for response in watch(old, first, last):
            reached, _ = replica.call("apply", response)
        self.assertEqual(reached, last)
        self.assertNotIn(4, replica.set_leases(ttls(old)))
        replica.call("sync")
        self.assertEqual(replica.set_leases(ttls(old)), [])
        replica.call(f"finish {last} {state.count}")

        with node:
            new = Grpc(node.etcd)
            self.assertEqual(new.call("Range", **ALL).kvs, state.kvs)
            self.assertEqual(ttls(new), ttls(old))
            for number in ttls(old):
                self.assertCountEqual(*(each.call("LeaseTimeToLive", ID=number, keys=True).keys for each in (old, new)))
            for start in [first, first + 20, last] if IS_SMALL else [first]:
                for ours, theirs in zip(events(new, start, last), events(old, start, last), strict=True):
                    if ours != theirs:
                        self.assertEqual(*map(TYPES["Event"].FromString, (ours, theirs)))
                self.assertEqual(*(each.call("Range", **ALL, revision=start - 1).kvs for each in (old, new)))
            written = new.call("Put", key=b"new").header.revision
            self.assertEqual(changed_keys(new, last + 1, written), [b"new"])


class MadeEvents(Case):
    """The snapshot has revision 2, with the key "a"."""

    @classmethod
    def setUpClass(cls):
        etcd = cls.enterClassContext(new_etcd())
        Grpc(etcd.etcd).call("Put", key=b"a")
        cls.snapshot = save(etcd)

    def open(self, *flags):
        node, replica = self.new_replica(*flags)
        replica.call(f"open {self.snapshot}")
        return node, replica

    def test_refusals(self):
        cases = {
            "revision 5 after revision 3": [put(b"b", 3), put(b"c", 5)],
            "revision 2 after revision 2": [put(b"a", 2)],
            '"a" of revision 3 has version 3 and create revision 2 in etcd, but 2 and 2': [put(b"a", 3, 2, 3)],
            "create revision 1 in etcd, but 2 and 2": [put(b"a", 3, 1, 2)],
            '"b" of revision 3 was deleted in etcd': [delete(b"b", 3)],
            "limit of 1024 bytes": [put(b"k" * 1025, 3)],
            "limit of 16 MiB": [put(b"b", 3, value=bytes(2**24 + 1))],
            "etcd has 2 keys at revision 3, but the copy has 0 at revision 3": [delete(b"a", 3)],
            "but the copy has 2 at revision 4": [put(b"b", 3), put(b"b", 4, 3, 2)],
            "lease 0000000000000007, which etcd does not have": [put(b"b", 3, lease=7)],
            "lease 0000000000000008 exceeds the limit of 31622400 seconds": [put(b"b", 3, lease=8)],
        }
        for text, sent in cases.items():
            node, replica = self.open()
            with self.subTest(text), self.assertRaisesRegex(Refused, text):
                replica.apply(*sent)
                replica.set_leases({8: 10**9} if "seconds" in text else {})
                replica.call("finish 3 2")

    def test_response_with_several_revisions(self):
        node, replica = self.open()
        self.assertEqual(replica.apply(put(b"b", 3), put(b"c", 4, lease=-1), delete(b"a", 4), put(b"d", 4)), 4)
        replica.set_leases({-1: 9000})
        replica.call("finish 4 3")
        with node:
            client = Grpc(node.etcd)
            self.assertEqual(changed_keys(client, 3, 4), [b"b", b"c", b"a", b"d"])

    def test_history_is_that_of_the_configuration(self):
        """By default, it exceeds 64 MiB until a client compacts it."""
        for flags, keeps_all in ([], True), (["--history=1MiB"], False):
            node, replica = self.open(*flags)
            last = 72 if keeps_all else 8
            for at in range(3, last + 1):
                replica.apply(put(b"a", at, 2, at - 1, value=bytes(1 << 20)))
            replica.set_leases({})
            replica.call(f"finish {last} 1")
            with node, contextlib.nullcontext() if keeps_all else self.assertRaisesRegex(grpc.RpcError, "compacted"):
                self.assertEqual(Grpc(node.etcd).call("Range", key=b"a", revision=3).kvs[0].version, 2)


if __name__ == "__main__":
    run_tests()
