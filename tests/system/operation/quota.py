#!/usr/bin/python3
"""The setting quota, on real nodes and with both APIs.

usage: quota.py BUILD [CLASS[.CASE]]
"""
import concurrent.futures
import json
import os
import signal
import subprocess
import sys
import unittest

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Grpc, prefix
from support.lib.http_client import exchange, fetch, figures, request
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
QUOTA = 100_000


def put(node, key, size, **headers):
    return exchange(node.http, "PUT", f"/kv/{key}", b"v" * size, headers)[0]


def decided_put(node, key, size):
    """Retries while there is no leader, or the size is not known."""
    return wait_for("a final status", lambda: (status := put(node, key, size)) not in (503, 504) and status)


def used(node):
    return node.status().get("quota_used_bytes")


def fill(node, key="app/jobs/all", size=QUOTA):
    """Afterwards, keys and values have exactly this size."""
    assert decided_put(node, key, size - used(node) - len(key)) == 200
    node.wait_until("the size", lambda: used(node) == size)


class OneNode(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Node(BUILD, quota=QUOTA, source="file"))
        self.node.expect_limits("quota")
        self.etcd = Grpc(self.node.etcd)

    def assert_no_space(self, method, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            self.etcd.call(method, **fields)
        self.assertEqual((caught.exception.code(), caught.exception.details()),
                         (grpc.StatusCode.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"))

    def doctor(self):
        return subprocess.run([f"{BUILD}/conure-launch", "doctor", f"--config={self.node.config}"], text=True,
                              capture_output=True)

    def test_every_way_to_grow_is_refused_and_the_rest_works(self):
        node, lease = self.node, self.node.grant()
        self.etcd.call("Put", key=b"old", value=b"v" * 100)
        fill(node, size=QUOTA - 1)
        self.assertEqual(put(node, "k", 0), 200)
        self.assertEqual(used(node), QUOTA)

        status, headers, body = exchange(node.http, "PUT", "/kv/new", b"")
        self.assertEqual((status, headers["X-Conure-Limit"]), (507, "quota"), body)
        for key, size in ("new?ttl=9s", 1), (f"new?lease={lease}", 1), ("old", 100 + 4097), ("old", 1 << 20):
            self.assertEqual(put(node, key, size), 507, key)
        for branch in "then", "else":
            txn = {branch: [{"delete": {"key": "old"}}, {"put": {"key": "new", "value": ""}}]}
            self.assertEqual(request(node.http, "POST /txn", body=json.dumps(txn))[0], 507)
        self.assert_no_space("Put", key=b"new")
        self.assert_no_space("Txn", success=[{"request_txn": {"success": [{"request_put": {"key": b"new"}}]}}])
        self.assert_no_space("Lock", name=b"lock", lease=self.etcd.call("LeaseGrant", TTL=500).ID)
        self.assertEqual(used(node), QUOTA)

        self.assertEqual(node.get("old"), "v" * 100)
        self.assertEqual(put(node, "old", 100 + 4096), 200)
        self.etcd.call("Put", key=b"old", ignore_value=True)
        node.shell("lease", "renew", str(lease))
        node.shell("lock", "job", "--", "true")
        self.assertTrue(node.is_ready() and "true" in fetch(f"{node.etcd_url}/health"))
        self.etcd.call("DeleteRange", **prefix(b"ol"))
        self.assertEqual(put(node, "new", 1), 200)

    def test_updates_have_limited_headroom(self):
        node = self.node
        self.assertEqual((put(node, "leader", 500), put(node, "list", 0)), (200, 200))
        fill(node, size=3 * QUOTA)
        self.assertEqual([put(node, "list", size) for size in (4000, 4999, 6000, 6144, 6145)], [200] * 4 + [507])
        self.assertEqual([put(node, "leader", size) for size in (499, 520, 1025)], [200, 200, 507])

    def test_many_small_values_cannot_outgrow_the_headroom(self):
        node = self.node
        for key in range(20):
            put(node, key, 1)
        fill(node)
        self.assertEqual([put(node, key, 1001) for key in range(20)], [200] * 10 + [507] * 10)
        self.assertEqual((put(node, 19, 1), used(node)), (200, QUOTA * 11 // 10))

    def test_the_doctor_blames_no_small_folder(self):
        put(self.node, "innocent/a", QUOTA // 10)
        for key in range(20):
            put(self.node, f"job{key}/x", QUOTA // 20)
        self.assertRegex(self.doctor().stdout, "new keys are refused\n +conure-repl du")

    def test_history_does_not_count(self):
        for _ in range(30):
            self.assertEqual(put(self.node, "big", QUOTA // 2), 200)
        self.assertGreater(self.node.status()["history_bytes"], 10 * QUOTA)
        self.assertEqual((used(self.node), put(self.node, "new", 1)), (QUOTA // 2 + 3, 200))

    def test_expiry_makes_space(self):
        self.assertEqual(put(self.node, "big?ttl=1s", QUOTA), 200)
        wait_for("the expiry", lambda: used(self.node) == 0)
        self.assertEqual(put(self.node, "new", 1), 200)

    def test_idempotency_keys(self):
        node, first, second = self.node, {"Idempotency-Key": "1"}, {"Idempotency-Key": "2"}
        self.assertEqual(put(node, "a", 1, **first), 200)
        node.ask("DELETE", "/kv/a")
        fill(node, "big")
        self.assertEqual((put(node, "a", 1, **first), put(node, "b", 1, **second), node.get("a")), (200, 507, None))
        node.shell("delete", "big")
        self.assertEqual((put(node, "b", 1, **second), node.get("b")), (200, "v"))

    def test_writes_in_one_batch_get_their_own_verdicts(self):
        put(self.node, "old", 1)
        fill(self.node)
        calls = [self.etcd.start("Put", key=key, value=b"v") for key in [b"old", b"new", b"new"] * 100]
        self.assertEqual([call.code().name for call in calls], ["OK", *["RESOURCE_EXHAUSTED"] * 2] * 100)

    def test_doctor_names_a_prefix_with_colons(self):
        for number in range(10):
            put(self.node, f"cache:user:{number}", QUOTA // 11)
        self.assertIn('Largest prefix: "cache:user:"', self.doctor().stdout)

    def test_doctor_escapes_control_characters(self):
        self.node.put("\xe4\x7f\x9b\u202e/1", "v" * QUOTA)
        self.assertIn('Largest prefix: "\xe4' + r"\u007f\xc2\x9b\xe2\x80\xae/", self.doctor().stdout)

    def test_reports(self):
        node = self.node
        for key in "app/config/a", "other/b":
            put(node, key, 1000)
        self.assertNotIn("prefix", self.doctor().stdout)
        fill(node, "app/jobs/1", QUOTA * 8 // 10)
        node.wait_until("a warning", lambda: "event=quota_almost_reached" in node.output())
        self.assertRegex(self.doctor().stdout, r'78.1 KiB of 97.7 KiB\n +Most .*growth.*: "app/jobs/", \+76.2 KiB')
        self.assertFalse(self.etcd.call("Alarm").alarms)

        fill(node)
        node.wait_until("an error", lambda: "event=quota_reached" in node.output())
        doctor = self.doctor()
        self.assertEqual(doctor.returncode, 1)
        self.assertRegex(doctor.stdout, r"clients cannot store.*\n.*production.md")
        self.assertRegex(doctor.stdout, r'new keys are refused\n.*\n +Largest prefix: "app/jobs/"')
        self.assertEqual([node.figures()[f"conure_store_quota_{name}"] for name in ("bytes", "used_bytes")]
                         + [figures(fetch(f"{node.etcd_url}/metrics"))["etcd_server_quota_backend_bytes"],
                            self.etcd.call("Status").dbSizeQuota], [QUOTA] * 4)
        self.assert_no_space("Put", key=b"new")
        self.assertEqual([alarm.alarm for alarm in self.etcd.call("Alarm").alarms], [1])
        self.assert_no_space("Alarm", action=2, alarm=1)
        node.shell("delete", "app/jobs/all")
        self.assertFalse(self.etcd.call("Alarm").alarms)

        node.settings["quota"] = 0
        node.command()
        self.assertIn("restart storaged", self.doctor().stdout)

    def test_size_in_use_excludes_free_pages(self):
        def is_as_in_du():
            status = self.etcd.call("Status")
            file = json.loads(self.node.admin_get("/usage").splitlines()[-1])["file"]
            return status.dbSize - status.dbSizeInUse == file["free_bytes"] > 0

        for i in range(40):
            put(self.node, i, 1000)
        self.etcd.call("DeleteRange", key=b"0", range_end=b"a")
        wait_for("free pages", is_as_in_du)

    def test_crashes(self):
        node = self.node
        fill(node)
        for daemon in "storaged", "raftd":
            os.kill(node.pid(daemon), signal.SIGKILL)
            self.assertEqual(decided_put(node, "new", 1), 507, daemon)
        node.kill()
        self.assertEqual(decided_put(node.spawn(), "new", 1), 507)


class ThreeNodes(unittest.TestCase):
    def test_failover_under_a_runaway_writer_and_a_new_member(self):
        def run_away(writer):
            node = cluster.nodes[writer % 3]
            return next(i for i in range(QUOTA // 1000 + 9) if decided_put(node, f"{writer}/{i}", 1000) == 507)

        cluster = self.enterContext(Cluster(BUILD, quota=QUOTA, follower_mode="forward", has_etcd=False))
        cluster.expect_limits("quota")
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            self.assertGreaterEqual(sum(pool.map(run_away, range(6))), QUOTA // 1005)
        new = cluster.add(host=cluster.hosts[0]).start()
        cluster.wait_until_healthy()
        old = cluster.nodes[cluster.leader()]
        old.kill()
        others = [node for node in cluster.nodes if node is not old]
        self.assertEqual([decided_put(node, "new", 1) for node in others], [507] * 3)
        if not new.is_leader():
            new.shell("transfer", new.name)
        self.assertEqual([decided_put(node, "new", 1) for node in others], [507] * 3)
        total = json.loads(new.admin_get("/usage").splitlines()[-1])["total"]["bytes"]
        wait_for("equal sizes", lambda: {used(node) for node in others} == {total})


if __name__ == "__main__":
    run_tests()
