#!/usr/bin/python3
"""With only etcd_addr set, a node accepts what etcd does, and keeps the history until it is compacted.

usage: etcd_defaults.py BUILD|--etcd [CLASS[.TEST] ...]

--etcd checks the sizes against a real etcd.
"""
import base64
import json
import random
import subprocess
import sys
import unittest

import grpc

from support.lib.etcd_clients import TIMEOUT_S, Grpc, Json
from support.lib.etcd_messages import TYPES
from support.lib.node import EtcdNode, Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
IS_ETCD = BUILD == "--etcd"
MIB = 1 << 20
LIMIT = 3 * MIB // 2
LARGEST = LIMIT - 200 if IS_ETCD else LIMIT  # etcd also counts the rest of the request
not_on_etcd = unittest.skipIf(IS_ETCD, "specific to ConureDB")


class Case(unittest.TestCase):
    def start(self, *flags):
        self.node = self.enterContext(EtcdNode() if IS_ETCD else Node(BUILD, *flags))
        self.client = Grpc(self.node.etcd)

    def put(self, value):
        return self.client.call("Put", key=b"k", value=value).header.revision

    def get(self, revision=0):
        return self.client.call("Range", key=b"k", revision=revision).kvs[0].value

    def native(self, target):
        return self.enterContext(self.node.open(target))

    def event_at(self, revision):
        watch = self.client.channel.stream_stream("/etcdserverpb.Watch/Watch", None, TYPES["WatchResponse"].FromString)
        request = TYPES["WatchRequest"](create_request={"key": b"k", "start_revision": revision, "prev_kv": True})
        responses = watch(iter([request.SerializeToString()]), timeout=TIMEOUT_S)
        found = next(each for each in responses if not each.created)
        responses.cancel()
        self.assertEqual(found.events[0].kv.mod_revision, revision)
        return found.events[0]


class Sizes(Case):
    old, new = random.Random(1).randbytes(LARGEST), random.Random(2).randbytes(LARGEST)

    def check_keys(self, client):
        client.call("Put", key=b"k", value=self.old)
        put = {"request_put": {"key": b"k", "value": self.new, "prev_kv": True}}
        response = client.call("Txn", success=[put, {"request_range": {"key": b"k"}}])
        self.assertEqual(response.responses[0].response_put.prev_kv.value, self.old)
        self.assertEqual(response.responses[1].response_range.kvs[0].value, self.new)
        event = self.event_at(response.header.revision)
        self.assertEqual(event.prev_kv.value + event.kv.value, self.old + self.new)
        for value in (self.old, self.new):
            response = client.call("Txn", compare=[{"key": b"k", "target": "VALUE", "value": value}],
                                   success=[{"request_put": {"key": b"k", "ignore_value": True}}])
            self.assertEqual(response.succeeded, value == self.new)
        self.assertEqual(client.call("DeleteRange", key=b"k", prev_kv=True).prev_kvs[0].value, self.new)

    def check_election(self, client):
        name, lease = type(client).__name__.encode(), client.call("LeaseGrant", TTL=600).ID
        leader = client.call("Campaign", name=name, lease=lease, value=self.old).leader
        self.assertEqual(client.call("Leader", name=name).kv.value, self.old)
        client.call("Proclaim", leader=leader, value=self.new)
        self.assertEqual(client.call("Leader", name=name).kv.value, self.new)

    def test_largest_requests(self):
        self.start()
        self.node.expect_limits("request_size")
        for client in (self.client, Json(self.node.etcd)):
            self.check_keys(client)
            self.check_election(client)
        self.assertRaisesRegex(grpc.RpcError, "request is too large", self.put, bytes(LIMIT + 1))

    @not_on_etcd
    def test_native_api(self):
        self.start()
        revision = self.put(self.old)
        self.assertEqual(self.native("/kv/k").read(), self.old)
        lines = self.native(f"/watch?key=k&from={revision}")
        events = (json.loads(line[5:]) for line in lines if line.startswith(b"data:"))
        self.assertEqual(base64.b64decode(next(each for each in events if "key" in each)["value_base64"]), self.old)
        shell = [f"{BUILD}/conure-repl", "--server", self.node.url]
        for value in (self.old, b"\1" * LIMIT):  # JSON may need six characters for a byte
            self.put(value)
            exported = subprocess.check_output([*shell, "export"])
            self.client.call("DeleteRange", key=b"k")
            subprocess.run([*shell, "import", "-"], input=exported, check=True)
            self.assertEqual(self.get(), value)

    @not_on_etcd
    def test_explicit_limit(self):
        self.start("--value-bytes-max=1MiB")
        self.node.expect_limits("request_size")
        self.put(bytes(MIB))
        self.assertRaisesRegex(grpc.RpcError, "request is too large", self.put, bytes(MIB + 1))


@not_on_etcd
class History(Case):
    def metric(self, name):
        return self.node.figures()[f"conure_store_{name}"]

    def fill(self, mib):
        return [self.put(bytes([i]) * MIB) for i in range(mib)]

    def compact(self, revision, mib_left):
        self.client.call("Compaction", revision=revision)
        wait_for("the history is released", lambda: self.metric("history_bytes") <= mib_left * MIB)
        self.assertEqual(self.metric("compacted_revision"), revision)
        self.assertEqual(self.metric("history_dropped_bytes_total"), 0)

    def test_kept_until_compacted(self):
        self.start()
        revisions = self.fill(90)
        self.node.kill()
        self.node.start()
        self.client = Grpc(self.node.etcd)
        self.assertEqual(self.get(revisions[0])[0], 0)
        self.compact(revisions[10], 82)
        self.assertEqual(self.get(revisions[10])[0], 10)
        self.assertEqual(self.event_at(revisions[10]).kv.value[0], 10)
        self.compact(revisions[-1], 64)
        self.assertEqual(self.native(f"/kv/k?at={revisions[30]}").read()[0], 30)

    def test_explicit_limit(self):
        self.start("--history=4MiB")
        revisions = self.fill(10)
        self.assertRaisesRegex(grpc.RpcError, "compacted", self.get, revisions[0])
        self.assertEqual(self.metric("history_limit_bytes"), 4 * MIB)
        self.assertGreater(self.metric("history_dropped_bytes_total"), 4 * MIB)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
