#!/usr/bin/python3
"""etcd's metrics, gRPC's health service, and the names in the certificate, on real nodes. Usage: BUILD [TEST]"""
import os
import signal
import sys
import tempfile
import unittest
import urllib.error
import urllib.request

import grpc

from support.lib.cluster import HOSTS, Cluster
from support.lib.http_client import fetch, figures
from support.lib.node import STABLE_LEADER
from support.lib.pki import Pki
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
HANDLED = "grpc_server_handled_total"
SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"
KEY = b"\x0a\x01k"
PUT = KEY + b"\x12\x80\x80\x40" + bytes(1 << 20)


class Monitoring(unittest.TestCase):
    def start(self, *flags, **options):
        self.store = self.enterContext(Cluster(BUILD, *flags, **options))
        self.channel = self.enterContext(grpc.insecure_channel(self.store.addresses[0]))

    def call(self, method, message=b""):
        return self.channel.unary_unary(method)(message, timeout=PATIENCE_S, wait_for_ready=True)

    def metric(self, name, *labels):
        lines = fetch(f"{self.store.urls[0]}/metrics").splitlines()
        return figures("\n".join(line for line in lines if all(f'"{each}"' in line for each in labels)))[name]

    def expect(self, value, *series):
        wait_for(f"{series} is {value}", lambda: self.metric(*series) == value)

    def kill(self, daemon):
        os.kill(self.store.nodes[0].pid(daemon), signal.SIGKILL)

    def test_calls_are_counted(self):
        self.start(*STABLE_LEADER, "--etcd-processes=1")
        self.call("/etcdserverpb.KV/Put", PUT)
        self.call("/etcdserverpb.KV/Range", KEY)
        self.call("/etcdserverpb.KV/Range", KEY + b"\x12\x01z")
        self.assertRaises(grpc.RpcError, self.call, "/etcdserverpb.KV/Put")
        self.assertRaises(urllib.error.HTTPError, self.store.nodes[0].v3, "kv/put")
        self.expect(1, HANDLED, "Put", "OK", "unary", "etcdserverpb.KV")
        self.expect(2, HANDLED, "Put", "InvalidArgument")
        self.expect(2, HANDLED, "Range", "OK")
        self.expect(3, "grpc_server_handling_seconds_count", "Put")
        for direction, mib in ("received", 1), ("sent", 2):
            self.assertEqual(self.metric(f"etcd_network_client_grpc_{direction}_bytes_total") // (1 << 20), mib)
        list(self.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b""))
        self.expect(1, HANDLED, "Snapshot", "OK", "server_stream")
        self.assertGreater(self.metric("etcd_network_peer_sent_bytes_total"), 1 << 20)
        self.assertGreater(self.metric("etcd_disk_wal_fsync_duration_seconds_count"), 0)
        self.assertGreater(self.metric("etcd_server_leader_changes_seen_total"), 0)
        watches = [self.channel.unary_stream("/etcdserverpb.Watch/Watch")(b"\x0a\x03" + KEY) for _ in range(3)]
        self.expect(3, "etcd_debugging_mvcc_watcher_total")
        self.expect(3, "grpc_server_started_total", "Watch", "bidi_stream")
        self.expect(0, HANDLED, "Watch")
        watches[0].cancel()
        self.expect(1, HANDLED, "Watch", "Canceled")
        self.kill("etcdd")
        self.expect(2, HANDLED, "Watch", "Unavailable")

    def test_health_survives_quorum_loss_but_needs_catching_up(self):
        def health():
            return self.call("/grpc.health.v1.Health/Check")

        self.start()
        self.store.kill(1)
        self.store.kill(2)
        self.expect(0, "etcd_server_has_leader")
        self.assertEqual(health(), SERVING)
        self.kill("raftd")
        self.expect(0, "etcd_server_leader_changes_seen_total")  # from the next raftd
        self.assertEqual(health(), NOT_SERVING)
        self.store.revive(1)
        wait_for("the node serves", lambda: health() == SERVING)

    def test_names_in_the_certificate_are_own_names(self):
        def open_page(address, host):
            headers = {"Host": host, "Sec-Fetch-Site": "same-origin"}
            urllib.request.urlopen(urllib.request.Request(f"https://{address}/livez", headers=headers)).close()

        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="conure-monitoring-"))
        self.start(pki=Pki(folder, HOSTS, ["db.example", "*.apps.example"]))
        for address in self.store.addresses[0], self.store.nodes[0].http:
            open_page(address, "DB.example.:443")
            for host in "other.apps.example", "db.example.test":
                self.assertRaisesRegex(urllib.error.HTTPError, "421", open_page, address, host)


run_tests(warnings="ignore")
