#!/usr/bin/python3
"""Compares large responses of etcd's API with a model, through gRPC, RangeStream and JSON.

usage: etcd_ranges.py BUILD|--etcd [CLASS[.TEST] ...]

--etcd checks the model against a real etcd.
"""
import collections
import concurrent.futures
import http.client
import itertools
import os
import random
import re
import shutil
import signal
import sys
import tempfile
import unittest

import grpc

from system.clients import parallel_lists
from support.lib.etcd_clients import TIMEOUT_S, Grpc, Json, RangeStream, Relay, prefix
from support.lib.etcd_messages import TYPES
from support.lib.http_client import figures
from support.lib.node import EtcdNode, Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
IS_ETCD = BUILD == "--etcd"
CLIENTS = (Grpc, Json) if IS_ETCD else (Grpc, Json, RangeStream)
MIB = 1 << 20
IDLE_BYTES = 512 << 10  # what /metrics reserves for its own response
Record = collections.namedtuple("Record", "key version create_revision mod_revision value lease")
KEY, VERSION, CREATE, MOD, VALUE = range(5)  # the sort targets, and the fields of a Record
ASCEND, DESCEND = 1, 2
not_on_etcd = unittest.skipIf(IS_ETCD, "specific to ConureDB")


def select(state, request):
    """Returns the records, `count` and `more`."""
    get = collections.defaultdict(int, request).__getitem__
    found = [state[key] for key in sorted(state) if get("key") <= key < (get("range_end") or get("key") + b"\0")]
    count = len(found)
    for name in ("mod_revision", "create_revision"):
        found = [one for one in found if get(f"min_{name}") <= getattr(one, name) <= (get(f"max_{name}") or 1 << 63)]
    found.sort(key=lambda one: one[get("sort_target")], reverse=get("sort_order") == DESCEND)
    if get("keys_only"):
        found = [one._replace(value=b"") for one in found]
    limit = get("limit") or count
    return ([], count, False) if get("count_only") else (found[:limit], count, len(found) > limit)


def records_of(kvs):
    return [Record(kv.key, kv.version, kv.create_revision, kv.mod_revision, kv.value, kv.lease) for kv in kvs]


class Case(unittest.TestCase):
    """Each test has its own server. `state` is the model, and a/ has more than a front end keeps in memory."""
    token = None

    def setUp(self):
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(64))
        self.server = self.enterContext(EtcdNode() if IS_ETCD else self.make_node())
        self.client, self.state, self.chance = Grpc(self.server.etcd), {}, random.Random(1)
        self.lease = self.client.call("LeaseGrant", TTL=3600).ID
        self.fill(b"a/", 8)

    def make_node(self, build=BUILD):
        return Node(build, "--etcd-processes=1")

    def put(self, values):
        puts = [{"key": key, "value": value, "lease": self.lease if key.endswith(b"7") else 0}
                for key, value in values.items()]
        self.revision = self.client.call("Txn", success=[{"request_put": put} for put in puts]).header.revision
        for put in puts:
            old = self.state.get(put["key"], Record(b"", 0, self.revision, 0, b"", 0))
            self.state[put["key"]] = old._replace(version=old.version + 1, mod_revision=self.revision, **put)

    def fill(self, start, mebibytes):
        """In random order, with sizes at which a varint grows, and some that exceed a chunk."""
        sizes = [0, 1, 127, 128, 3000, 16383, 16384, 80000, 146121] * 4
        keys = [b"%s%05d" % (start, i) for i in range(mebibytes * len(sizes))]
        self.chance.shuffle(keys)
        for first in range(mebibytes):
            self.put({key: self.chance.randbytes(size) for key, size in zip(keys[first::mebibytes], sizes)})

    def delete(self, start):
        self.revision = self.client.call("DeleteRange", **prefix(start)).header.revision
        self.state = {key: record for key, record in self.state.items() if not key.startswith(start)}

    def assert_records(self, found, expected):
        self.assertEqual(len(found), len(expected))
        for one, other in zip(found, expected):
            self.assertTrue(one == other, f"{one[:VALUE]} differs from {other[:VALUE]}")

    def assert_range(self, response, request, state=None):
        expected, count, more = select(state or self.state, request)
        found, target = records_of(response.kvs), request.get("sort_target")
        if IS_ETCD and target:  # its sort is not stable
            self.assertTrue([one[target] for one in found] == [one[target] for one in expected])
        else:
            self.assert_records(found, expected)
        self.assertEqual((response.count, response.more), (count, more))

    def check(self, request, state=None, clients=CLIENTS):
        for kind in clients:
            with self.subTest(client=kind.__name__, **request):
                self.assert_range(kind(self.server.etcd).call("Range", **request), request, state)

    def paused(self, kind, name, request, bytes_per_s=0, **options):
        """Stops reading in mid-response. Returns a function that reads the rest."""
        relay = Relay(self.server.etcd, bytes_per_s)
        self.addCleanup(relay.resume.set)
        call = self.pool.submit(kind(relay.address, **options).call, name, **request)
        if not relay.is_paused.wait(options.get("timeout", TIMEOUT_S)):
            self.assertLess(options.get("timeout", TIMEOUT_S), TIMEOUT_S, "no response")
            relay.resume.set()  # the deadline came before the response: repeat with a later one
            return self.paused(kind, name, request, bytes_per_s, **{**options, "timeout": 2 * options["timeout"]})
        return lambda: relay.resume.set() or call.result()

    def metric(self, name):
        return figures(self.server.ask("GET", "/metrics", token=self.token))[f"conure_{name}"]

    def wait_until_freed(self):
        wait_for("free memory", lambda: IS_ETCD or self.metric("http_response_bytes") == IDLE_BYTES)

    def options(self):
        count = sum(key.startswith(b"a/") for key in self.state)
        return [{}, {"keys_only": True}, {"count_only": True}, {"serializable": True}, {"sort_order": DESCEND},
                *({"limit": limit} for limit in (1, count - 1, count, count + 1)),
                {"sort_order": DESCEND, "limit": count - 9}, {"min_mod_revision": self.revision + 1},
                {"max_mod_revision": self.revision - 1}, {"min_create_revision": self.revision - 6, "limit": 220},
                {"max_create_revision": self.revision - 2, "sort_order": DESCEND},
                {"sort_target": MOD, "sort_order": DESCEND, "limit": count - 9}]

    def check_transaction(self, kind):
        ranges = [prefix(b"a/"), prefix(b"none/"), prefix(b"a/", sort_order=DESCEND, limit=250), {"key": b"a/00007"},
                  prefix(b"a/", sort_target=VALUE, sort_order=ASCEND)]
        reads = [{"request_range": request} for request in ranges]
        nested = {"compare": [{"key": b"none", "version": 1}], "failure": reads[1:4]}
        first, inner, last = kind(self.server.etcd).call(
            "Txn", success=[reads[0], {"request_txn": nested}, reads[4]]).responses
        for response, request in zip([first, *inner.response_txn.responses, last], ranges, strict=True):
            self.assert_range(response.response_range, request)

    def check_previous_values(self, kind):
        client = kind(self.server.etcd)
        self.fill(b"d/", 6)
        self.put({b"p": bytes(MIB)})
        self.assert_records(records_of([client.call("Put", key=b"p", prev_kv=True).prev_kv]), [self.state[b"p"]])
        response = client.call("DeleteRange", **prefix(b"d/", prev_kv=True))
        self.assert_records(records_of(response.prev_kvs), select(self.state, prefix(b"d/"))[0])
        self.assertEqual(response.deleted, len(response.prev_kvs))
        self.delete(b"d/")
        self.delete(b"p")

    def check_old_keys(self):
        """Concurrent gets share a READ. The keys stay, change, are created, and are deleted briefly or permanently."""
        keys, states = [b"o/%s7" % name for name in (b"same", b"changed", b"new", b"gone", b"back")], {}
        for written, deleted in (((0, 1, 3, 4), ()), ((1,), (3, 4)), ((1, 2, 4), ())):
            for i in deleted:
                self.delete(keys[i])
            self.put({keys[i]: self.chance.randbytes(3000) for i in written})
            states[self.revision] = dict(self.state)
        cases = [({"key": key, "revision": revision, **option}, state) for key in keys
                 for revision, state in [*states.items(), (0, self.state)]
                 for option in ({}, {"keys_only": True}, {"count_only": True})]
        for response, case in zip(self.pool.map(lambda case: self.client.call("Range", **case[0]), cases), cases):
            self.assert_range(response, *case)
            self.assertGreaterEqual(response.header.revision, self.revision)
        first, second, _ = states
        self.client.call("Compaction", revision=second)
        self.check({"key": keys[1], "revision": second}, states[second])
        for revision, text in ((first, "has been compacted"), (1 << 50, "future revision")):
            with self.assertRaisesRegex(grpc.RpcError, text):
                self.client.call("Range", key=keys[0], revision=revision)


class Results(Case):
    def test_options_now_and_at_an_old_revision(self):
        state, revision, options = dict(self.state), self.revision, self.options()
        for option in options:
            self.check(prefix(b"a/", **option))
        self.fill(b"a/", 3)
        self.fill(b"a/00100/", 1)
        self.delete(b"a/0025")
        for option in options:
            self.check(prefix(b"a/", revision=revision, **option), state, [Grpc])
        self.check_old_keys()

    @not_on_etcd
    def test_a_stream_is_complete_at_its_last_key(self):
        client, revision = RangeStream(self.server.etcd), self.revision
        ends = list(itertools.accumulate(len(part.range_response.kvs) for part in client.parts(**prefix(b"a/"))))
        self.assertGreater(len(ends), 8)
        limits = {end + more for end in ends[:6] + ends[-2:] for more in (-1, 0, 1) if end + more}
        requests = [prefix(b"a/", limit=limit) for limit in limits]
        requests += [prefix(b"a/", **{"limit": 100, **option}) for option in self.options()]
        requests += [prefix(b"none/", limit=1), {"key": b"a/00007", "limit": 1}, {"key": b"none", "limit": 1}]
        for request in requests:
            with self.subTest(**request):
                page = client.page(**request)
                self.assert_range(page, request)
                # The checkpoint of the lease's deadline raises the revision at any time.
                self.assertIn(page.header.revision,
                              range(revision, self.client.call("Range", key=b"none").header.revision + 1))
                revision = page.header.revision

    @not_on_etcd
    def test_pages_of_streams_keep_the_first_revision(self):
        client, state, request, found = RangeStream(self.server.etcd), dict(self.state), prefix(b"a/", limit=96), []
        while True:
            page = client.page(**request)
            self.assertEqual(page.count, len(state) - len(found))
            found += records_of(page.kvs)
            if not page.more:
                break
            request = {"revision": page.header.revision, **request, "key": page.kvs[-1].key + b"\0"}
            self.fill(b"a/002", 1)
        self.assert_records(found, select(state, prefix(b"a/"))[0])

    def test_above_64_mib(self):
        self.fill(b"a/", 66)
        self.check(prefix(b"a/"))
        self.check(prefix(b"a/", sort_order=DESCEND, limit=len(self.state) - 1), clients=[Grpc])

    def test_sorts_of_several_windows(self):
        self.fill(b"a/", 34)
        for target in (VERSION, CREATE, MOD, VALUE):
            self.check(prefix(b"a/", sort_target=target, sort_order=ASCEND), clients=[CLIENTS[target % len(CLIENTS)]])
            self.check(prefix(b"a/", sort_target=target, sort_order=DESCEND, limit=1000), clients=[Grpc])
        self.check(prefix(b"a/", sort_target=VALUE, sort_order=ASCEND, keys_only=True))

    def test_transactions_and_previous_values(self):
        for kind in (Grpc, Json):
            self.check_transaction(kind)
            self.check_previous_values(kind)
        self.wait_until_freed()


@not_on_etcd
class OlderStoraged(Case):
    def make_node(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-ranges-"))
        for name in ("launch", "admin", "raftd", "httpd", "etcdd"):
            shutil.copy(f"{BUILD}/conure-{name}", folder)
        shutil.copy(f"{BUILD}/tests/system/integration_older_storaged", f"{folder}/conure-storaged")
        return super().make_node(folder)

    def test_ranges_are_complete(self):
        self.fill(b"a/", 20)
        self.check(prefix(b"a/"))
        self.check(prefix(b"a/", sort_target=MOD))
        self.check_old_keys()
        self.wait_until_freed()


class Interruptions(Case):
    def test_writes_and_compaction_are_invisible(self):
        old, revision = dict(self.state), self.revision
        self.fill(b"a/", 20)
        state = dict(self.state)
        cases = [(prefix(b"a/"), state), (prefix(b"a/", revision=revision), old),
                 (prefix(b"a/", sort_target=CREATE, sort_order=DESCEND), state)]
        readers = [(self.paused(kind, "Range", case[0]), case) for case in cases[:2] for kind in CLIENTS]
        transaction = self.paused(Grpc, "Txn", {"success": [{"request_range": case[0]} for case in cases]})
        self.fill(b"a/", 10)
        self.delete(b"a/005")
        self.client.call("Compaction", revision=self.revision)
        for finish, case in readers:
            self.assert_range(finish(), *case)
        for response, case in zip(transaction().responses, cases, strict=True):
            self.assert_range(response.response_range, *case)
        with self.assertRaisesRegex(grpc.RpcError, "has been compacted"):
            self.client.call("Range", **cases[1][0])

    def check_failure(self, interrupt, code, **options):
        self.fill(b"a/", 16)
        readers = {kind: self.paused(kind, "Range", prefix(b"a/"), **options) for kind in CLIENTS}
        interrupt()
        self.assertRaises((http.client.IncompleteRead, ConnectionError), readers.pop(Json))
        for finish in readers.values():
            self.assertRaisesRegex(grpc.RpcError, f"StatusCode.{code}", finish)
        self.wait_until_freed()
        self.assert_range(self.client.call("Range", **prefix(b"a/")), prefix(b"a/"))

    @not_on_etcd
    def test_deadline(self):
        finish = self.paused(Grpc, "Range", prefix(b"a/"), timeout=2)
        self.wait_until_freed()
        self.assertRaisesRegex(grpc.RpcError, "DEADLINE_EXCEEDED", finish)

    @not_on_etcd
    def test_deleted_token(self):
        def token(*arguments):
            return self.server.shell("token", *arguments)
        self.token = token("create", "admin", "--all")
        self.client = Grpc(self.server.etcd, self.token)
        self.check_failure(lambda: token("delete", "reader"), "UNAUTHENTICATED",
                           token=token("create", "reader", "--read", "a/"))

    @not_on_etcd
    def test_killed_storaged(self):
        def kill():
            os.kill(self.server.pid("storaged"), signal.SIGKILL)
            wait_for("storaged", lambda: not self.client.start("Range", key=b"a").exception())
        self.check_failure(kill, "UNAVAILABLE")


class Shortage(Case):
    def stall(self, count, start):
        self.server.expect_limits("response_memory", "views")
        request = parallel_lists.GrpcList(self.server, start)
        for _ in range(count):
            self.enterContext(request.send(0))

    def use_spare_memory(self):
        for number in range(4):
            self.put({b"s/%d" % number: bytes(MIB)})
        self.stall(60, "s/")
        wait_for("no spare memory", lambda: self.metric("http_response_bytes") > 60 * MIB)

    @not_on_etcd
    def test_a_pause_with_one_chunk_is_not_blamed_for_the_shortage(self):
        self.use_spare_memory()
        finish = self.paused(RangeStream, "Range", prefix(b"a/"))
        self.stall(190, "s/")
        wait_for("a second round of aborts", lambda: self.metric("limit_reached_total") >= 140)
        self.assert_range(finish(), prefix(b"a/"))

    @not_on_etcd
    def test_a_paused_range_is_not_read_ahead(self):
        self.fill(b"a/", 48)
        for request in (prefix(b"a/"), prefix(b"a/", min_mod_revision=self.revision - 24)):
            relay = Relay(self.server.etcd, first_bytes=6 * MIB)  # after the part that is kept in memory
            self.addCleanup(relay.resume.set)
            call = Grpc(relay.address).start("Range", **request)
            self.assertTrue(relay.is_paused.wait(TIMEOUT_S))
            self.check(prefix(b"a/"), clients=[Grpc])
            wait_for("little memory", lambda: self.metric("http_response_bytes") < 2 * MIB)
            relay.resume.set()
            self.assert_range(call.result(), request)

    def count_passes(self):
        text = self.server.ask("GET", "/metrics")
        return int(re.search(r'backend_calls_total{message="SCAN_OPEN"} (\d+)', text)[1])

    def gets(self):
        self.put({b"g/%03d" % number: bytes(200) for number in range(500)})
        return [{"key": b"g/%03d" % number} for number in range(500)]

    @not_on_etcd
    def test_transactions_are_not_read_range_by_range(self):
        gets = self.gets()
        self.use_spare_memory()
        for kind, writes, more in itertools.product((Grpc, Json), (0, 1), ([], [prefix(b"a/")])):
            with self.subTest(client=kind.__name__, writes=writes, is_complete=not more):
                before, ranges = self.count_passes(), gets + more
                success = [{"request_range": each} for each in ranges] + [{"request_put": {"key": b"w"}}] * writes
                responses = kind(self.server.etcd).call("Txn", success=success).responses
                for response, request in zip(responses[:len(ranges)], ranges, strict=True):
                    self.assert_range(response.response_range, request)
                self.assertLess(self.count_passes() - before, len(gets) / 2)
        self.assertGreater(self.metric("http_response_bytes"), 48 * MIB, "no memory may have been spare")

    @not_on_etcd
    def test_stalled_transactions_leave_memory_and_time_to_others(self):
        """Each of them has about a megabyte in its result, and half of them must read a further range."""
        self.server.expect_limits("response_memory", "views")
        self.put({b"t/%02d" % number: bytes(60_000) for number in range(16)})
        gets, stalled = self.gets(), parallel_lists.GrpcList(self.server, "t/")
        stalled.target, large = "/etcdserverpb.KV/Txn", [{"key": b"t/%02d" % number} for number in range(16)]
        for number in range(400):
            success = [{"request_range": each} for each in large + [prefix(b"a/")] * (number % 2)]
            success += [{"request_put": {"key": b"w"}}] * (number % 4 // 2)
            message = TYPES["TxnRequest"](success=success).SerializeToString()
            stalled.body = b"\0" + len(message).to_bytes(4, "big") + message
            self.enterContext(stalled.send(0))
        calls = [self.pool.submit(self.check_transaction, Grpc),
                 self.client.start("Txn", success=[{"request_range": each} for each in gets + large[:15]])]

        def is_done():
            self.assertLess(self.metric("http_response_bytes"), 192 * MIB)
            return all(call.done() for call in calls) and self.metric("limit_reached_total")
        wait_for("both responses, and aborts", is_done)
        calls[0].result()
        for response, request in zip(calls[1].result().responses, gets + large[:15], strict=True):
            self.assert_range(response.response_range, request)

    def test_more_ranges_than_views(self):
        request = prefix(b"a/", limit=20)
        clients = [Grpc(self.server.etcd) for _ in range(18)]
        for call in [client.start("Range", **request) for client in clients for _ in range(20)]:
            self.assert_range(call.result(), request)
        self.wait_until_freed()

    def test_compaction_while_transactions_wait_for_a_view(self):
        relay = Relay(self.server.etcd)
        self.addCleanup(relay.resume.set)
        client = Grpc(relay.address)
        calls = [client.start("Txn", success=[{"request_range": prefix(b"a/")}]) for _ in range(20)]
        self.assertTrue(relay.is_paused.wait(TIMEOUT_S))
        self.put({b"later": b""})
        self.client.call("Compaction", revision=self.revision)
        relay.resume.set()
        for call in calls:
            self.assert_range(call.result().responses[0].response_range, prefix(b"a/"))
        self.wait_until_freed()

    @not_on_etcd
    def test_stalled_clients_have_all_views(self):
        self.stall(270, "a/")
        wait_for("a reclaimed view", lambda: self.check(prefix(b"a/")) or self.metric("limit_reached_total"))

    @not_on_etcd
    def test_stalled_clients_have_the_memory(self):
        options = self.options()
        self.use_spare_memory()
        self.stall(140, "s/")
        wait_for("a shortage", lambda: self.metric("http_response_waits"))
        requests = [prefix(b"a/", **option) for option in options]
        calls = [self.client.start("Range", **request) for request in requests]
        transaction = self.pool.submit(self.check_transaction, Grpc)
        self.check_previous_values(Grpc)
        transaction.result()
        for call, request in zip(calls, requests):
            self.assert_range(call.result(), request)
        self.assertGreater(self.metric("http_response_bytes"), 48 * MIB, "no memory may be spare for what follows")
        self.check(prefix(b"a/"))
        self.check_transaction(Json)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
