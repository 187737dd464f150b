#!/usr/bin/python3
"""/status and `top` name the clients of both APIs with their prefixes, and the work that they cause.

usage: busiest.py BUILD

Each client repeats its request until the report has it. Only ratios are compared, so speed does not matter.
"""
import re
import sys
import time
import unittest

from support.lib.etcd_clients import Grpc, prefix
from support.lib.http_client import bearer, exchange
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
PODS, KEYS, VALUE = "/registry/pods/", 500, b"v" * 20000


class Busiest(unittest.TestCase):
    def test_clients_of_both_apis(self):
        node = self.enterContext(Node(BUILD, "--http-processes=2", "--etcd-processes=2"))
        for start in range(0, KEYS, 100):
            Grpc(node.etcd).call("Txn", success=[{"request_put": {"key": f"{PODS}ns{i}/web".encode()}}
                                                 for i in range(start, start + 100)])
        pods, lease = prefix(PODS.encode()), b"/registry/leases/node"

        def over_etcd(name, method, **fields):
            client = Grpc(node.etcd, node.shell("token", "create", name, "--all"))
            return lambda: client.call(method, **fields)

        def over_http(name, method, target, body=None):
            headers = bearer(node.shell("token", "create", name, "--all"))
            return lambda: self.assertEqual(exchange(node.http, method, target, body, headers)[0], 200)

        # The request, its prefix, whether it writes, and its least work.
        clients = {
            "counts": (over_etcd("counts", "Range", **pods, count_only=True), PODS, False, KEYS),
            "pages": (over_etcd("pages", "Range", key=pods["key"] + b"ns1", range_end=pods["range_end"],
                                keys_only=True), PODS, False, KEYS - 1),
            "swaps": (over_etcd("swaps", "Txn", compare=[{"key": lease}], success=[{"request_put": {"key": lease}}],
                                failure=[{"request_range": {"key": lease}}]), "/registry/leases/", True, 1),
            "scans": (over_http("scans", "GET", f"/kv?prefix={PODS}&count_only=true"), PODS, False, KEYS),
            "puts": (over_http("puts", "PUT", "/kv/app/logo", VALUE), "app/", True, len(VALUE) // 1024),
        }

        def is_right(row, _, main_prefix, writes, work):
            rates = row["reads_per_second"], row["writes_per_second"]
            return (row["prefix"] == main_prefix and row["address"] == "127.0.0.1" and not rates[not writes] and
                    work * rates[writes] <= row["work_per_second"] <= (2 * work + 2) * rates[writes])

        def send():
            for request, *_ in clients.values():
                request()

        def is_reported():
            send()
            status = node.status()
            time.sleep(0.1)  # saves CPU time
            rows = {row["client"]: row for row in status["busy_clients"]}
            return (all(f"token:{name}" in rows and is_right(rows[f"token:{name}"], *client)
                        for name, client in clients.items()) and status["busy_prefixes"][0]["prefix"] == PODS)

        def is_shown():
            send()
            page = node.shell("top")
            return re.search(rf"^CLIENT .*\ntoken:\w+ +127.0.0.1 +{PODS} (.*\n)+KEYS .*\n{PODS} ", page, re.M)

        self.addCleanup(lambda: print(node.status()))
        wait_for("all clients in /status", is_reported)
        wait_for("a list in the first lines of top", is_shown)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1], warnings="ignore")
