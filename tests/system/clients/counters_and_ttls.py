#!/usr/bin/python3
"""Counters, and showing and renewing the TTL of a key, through HTTP and the shell. Usage: BUILD [CASE ...]"""
import concurrent.futures
import json
import os
import subprocess
import sys
import unittest

from support.lib.cluster import Cluster
from support.lib.http_client import bearer, exchange, request
from support.lib.node import STABLE_LEADER, Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))


def ask(node, line, body=None, **headers):
    status, _, text = exchange(node.http, *line.split(), body, headers)
    return status, text.decode()


def times(node, line):
    return json.loads(node.ask(*line.split()))


def changes(node, key):
    """The data of each event in the history of the key."""
    lines = node.ask("GET", f"/watch?key={key}&from=1&until=now&authors=true").splitlines()
    return [json.loads(line.removeprefix("data: ")) for line in lines if line.startswith("data: ")]


class OnCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(BUILD, *STABLE_LEADER, has_etcd=False))
        cls.node = cls.cluster.nodes[(cls.cluster.leader() + 1) % 3]

    def refused(self, line, status, text, body=None, **headers):
        answer = ask(self.node, line, body, **headers)
        self.assertEqual(answer[0], status, answer)
        self.assertIn(text, answer[1])


class Counters(OnCluster):
    def test_concurrent_callers_get_each_number_once(self):
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            sums = pool.map(lambda i: self.cluster.nodes[i % 3].ask("POST", "/kv/many?increment=1"), range(300))
        self.assertEqual(sorted(map(int, sums)), list(range(1, 301)))
        self.assertEqual([each["value"] for each in changes(self.node, "many")], [str(i) for i in range(1, 301)])

    def test_retry_gets_the_first_response(self):
        for node in self.cluster.nodes:
            self.assertEqual(ask(node, "POST /kv/once?increment=-4", **{"Idempotency-Key": "a"}), (200, "-4\n"))
        self.refused("POST /kv/once?increment=5", 422, "different request", **{"Idempotency-Key": "a"})
        self.assertEqual(self.node.get("once"), "-4")

    def test_ttl_applies_only_to_a_new_key(self):
        self.node.ask("POST", "/kv/window?increment=1&ttl=1h")
        lease = self.node.lease_of("window")["id"]
        for ttl in "", "&ttl=2h":
            self.node.ask("POST", f"/kv/window?increment=1{ttl}")
        self.assertEqual([self.node.lease_of("window")[name] for name in ("id", "ttl_s")], [lease, 3600])
        self.node.put("permanent", b"1")
        self.node.ask("POST", "/kv/permanent?increment=1&ttl=1s")
        self.assertIsNone(self.node.lease_of("permanent"))
        lease = self.node.grant()
        self.node.ask("PUT", f"/kv/leased?lease={lease}", b"1")
        self.node.ask("POST", "/kv/leased?increment=1&ttl=1s")
        self.assertEqual(self.node.lease_of("leased")["id"], lease)

    def test_window_ends_although_increments_continue(self):
        self.node.ask("POST", "/kv/busy?increment=1&ttl=1s")
        wait_for("a new window", lambda: self.node.ask("POST", "/kv/busy?increment=1&ttl=1s") == "1\n")

    def test_mistakes_change_nothing(self):
        self.node.put("text", b"7\n")
        self.node.put("full", b"9223372036854775807")
        self.refused("POST /kv/text?increment=1", 409, "not a decimal 64-bit integer")
        self.refused("POST /kv/full?increment=1", 409, "is 9223372036854775807, and would overflow")
        for amount in "", "1.5", "%2B1", "01", "9223372036854775808", "one":
            self.refused(f"POST /kv/new?increment={amount}", 400, "must be a whole number")
            self.refused("POST /txn", 400, "then[0].increment: by must be a whole number",
                         json.dumps({"then": [{"increment": {"key": "new", "by": amount}}]}))
        self.refused("POST /kv/new", 405, "use PUT", "value")
        self.refused("POST /kv/new?increment=1", 400, "no conditions", **{"If-None-Match": "*"})
        self.refused("POST /kv/new?increment=1&ttl=0", 400, "ttl")
        self.refused("POST /txn", 409, "else[1].increment: the value is not", json.dumps({
            "if": [{"key": "new", "exists": True}],
            "else": [{"increment": {"key": "new"}}, {"increment": {"key": "text"}}]}))
        self.assertEqual([self.node.get(key) for key in ("new", "text", "full")], [None, "7\n", str(2**63 - 1)])

    def test_largest_transaction_with_an_idempotency_key(self):
        body = json.dumps({"then": [{"increment": {"key": f"t/{i}", "by": -2**63, "ttl": 60}} for i in range(1024)]})
        status, text = ask(self.node, "POST /txn", body, **{"Idempotency-Key": "large"})
        self.assertEqual(status, 200)
        self.assertEqual({each["increment"]["value"] for each in json.loads(text)["results"]}, {str(-2**63)})

    def test_shell_keeps_the_ttl_of_a_counter(self):
        shell = self.node.shell
        self.assertEqual([int(shell("increment", "s/a", *more)) for more in (["--ttl=1h"], ["-3"], [])], [1, -2, -1])
        shell("revert", "s/a")
        shell("increment", "s/a", "10")
        shell("copy", "s/", "copy/", "--prefix")
        shell("increment", "copy/a", "0")
        self.assertIn("1 unchanged", shell("copy", "s/", "copy/", "--prefix"))
        shell("move", "copy/a", "moved")
        for key in "s/a", "moved":
            shown = json.loads(shell("get", key, "--json"))
            self.assertEqual(shown["value"], "8")
            self.assertGreater(shown["remaining_s"], 3000)


class Ttls(OnCluster):
    def test_each_kind_of_key(self):
        lease = self.node.grant()
        revision = self.node.put("permanent", b"v")
        self.node.ask("PUT", "/kv/own?ttl=1h", b"v")
        self.node.ask("PUT", f"/kv/leased?lease={lease}", b"v")
        self.assertEqual(times(self.node, "GET /ttl/permanent"),
                         {"revision": revision, "ttl_s": None, "remaining_s": None})
        own = wait_for("it ages", lambda: [each for each in [times(self.node, "GET /ttl?key=own")]
                                           if each["remaining_s"] < 3600])[0]
        self.assertEqual(times(self.node, "POST /ttl/own"), own | {"remaining_s": 3600})
        self.assertEqual(len(changes(self.node, "own")), 1)
        self.assertEqual(times(self.node, "GET /ttl/leased")["lease"], lease)
        self.refused("POST /ttl/leased", 409, f"belongs to the lease {lease}")
        self.refused("POST /ttl/own", 400, "no conditions", **{"If-Match": '"1"'})
        self.refused("POST /ttl/permanent", 409, "does not expire")
        for method in "GET", "POST":
            self.refused(f"{method} /ttl/missing", 404, "no such key")
        self.assertEqual((self.node.shell("renew", "own"), self.node.shell("ttl", "permanent")), ("3600", "never"))
        self.assertNotIn("ttl_s", json.loads(self.node.shell("get", "permanent", "--json")))

    def test_put_with_the_own_lease_keeps_the_whole_ttl(self):
        self.node.ask("PUT", "/kv/kept?ttl=1h", b"old")
        lease = self.node.lease_of("kept")["id"]
        self.node.ask("PUT", f"/kv/kept?lease={lease}", b"new")
        self.assertEqual((self.node.get("kept"), self.node.lease_of("kept")["id"]), ("new", lease))
        self.assertEqual(times(self.node, "POST /ttl/kept")["ttl_s"], 3600)
        self.refused(f"PUT /kv/another?lease={lease}", 404, "no such lease", "v")

    def test_renewal_clears_a_saved_deadline(self):
        """The next leader would otherwise continue from the deadline before the renewal."""
        leader = self.cluster.nodes[self.cluster.leader()]
        leader.ask("PUT", "/kv/saved?ttl=60s", b"v")
        wait_for("time has passed", lambda: times(leader, "GET /ttl/saved")["remaining_s"] < 54)
        before = leader.status()["commit_index"]
        self.assertEqual(times(self.node, "POST /ttl/saved")["remaining_s"], 60)
        self.assertGreater(leader.status()["commit_index"], before)
        self.assertEqual(len(changes(self.node, "saved")), 1)

    def test_batches_of_the_longest_keys(self):
        keys = [f"{i:0512}" for i in range(600)]
        self.node.ask("POST", "/txn", json.dumps({"then": [
            {"put": {"key": key, "value": "", "ttl": 100 + i}} for i, key in enumerate(keys)]}).encode())
        with concurrent.futures.ThreadPoolExecutor(50) as pool:
            ttls = pool.map(lambda key: times(self.node, f"POST /ttl/{key}")["ttl_s"], keys)
        self.assertEqual(list(ttls), list(range(100, 700)))


class Limits(unittest.TestCase):
    def test_permissions_authors_and_audit(self):
        node = self.enterContext(Node(BUILD, has_etcd=False, audit="writes"))
        node.ask("PUT", f"/kv/a/leased?lease={node.grant()}", b"v")
        reader, writer, both = (node.shell("token", "create", name, *rights) for name, rights in (
            ("reader", ["--read=a/"]), ("writer", ["--write=a/"]), ("both", ["--read=a/", "--write=a/"])))
        for line, statuses in (("POST /kv/a/n?increment=1&ttl=1h", [403, 403, 200]), ("GET /ttl/a/n", [200, 403, 200]),
                               ("POST /ttl/a/n", [403, 200, 200]), ("GET /ttl/a/leased", [200, 403, 200])):
            self.assertEqual([ask(node, line, **bearer(each))[0] for each in (reader, writer, both)], statuses, line)
        self.assertIn("token:both", node.shell("log", "a/n", "--authors"))
        node.wait_until("the write is audited", lambda: '"token:both" outcome=written' in node.log.read_text())

    def test_quota_refuses_only_new_counters(self):
        node = self.enterContext(Node(BUILD, has_etcd=False, quota="1MiB"))
        node.expect_limits("quota")
        node.ask("POST", "/kv/old?increment=9")
        filled = 0
        while request(node.http, f"PUT /kv/fill/{filled}", body=b"x" * 100000)[0] != 507:
            filled += 1
        self.assertEqual(ask(node, "POST /kv/old?increment=1"), (200, "10\n"))
        self.assertEqual(ask(node, "POST /kv/new?increment=1")[0], 507)


class Upgrade(unittest.TestCase):
    def expect_refusals(self, node):
        txn = json.dumps({"then": [{"put": {"key": "other", "value": ""}}, {"increment": {"key": "n"}}]})
        for line, body in (("POST /kv/n?increment=1", None), ("POST /txn", txn), ("GET /ttl/session", None),
                           ("POST /ttl/session", None)):
            status, text = ask(node, line, body)
            self.assertEqual(status, 409, line)
            self.assertIn("finish-upgrade", text)
        for words in ["increment", "n"], ["ttl", "session"], ["renew", "session"]:
            done = subprocess.run([f"{BUILD}/conure-repl", "--server", node.url, *words], capture_output=True,
                                  text=True, timeout=PATIENCE_S)
            self.assertIn("finish-upgrade", done.stderr)
        self.assertEqual(ask(node, f"PUT /kv/session?lease={node.lease_of('session')['id']}", "new")[0], 404)
        self.assertEqual(json.loads(node.shell("get", "session", "--json"))["value"], "v")
        self.assertEqual(json.loads(node.ask("GET", "/kv?prefix=&count_only=true"))["count"], 1)
        self.assertFalse(node.status()["upgrade_finished"])

    def test_features_wait_for_finish_upgrade(self):
        cluster = Cluster(BUILD, has_etcd=False)
        nodes = cluster.nodes
        for node in nodes:
            node.release = os.environ["CONURE_PREVIOUS"]
        self.enterContext(cluster)
        nodes[0].ask("PUT", "/kv/session?ttl=1h", b"v")
        for node in reversed(nodes):
            node.stop()
            node.release = None
            node.start()
            for leader in nodes[0], node:
                if not leader.is_leader():
                    leader.shell("transfer", leader.name)
                node.shell("wait", "3")
                self.expect_refusals(node)
        nodes[0].shell("finish-upgrade")
        for count, node in enumerate(nodes, 1):
            node.wait_until("it knows the end of the upgrade", lambda: node.status()["upgrade_finished"])
            self.assertEqual(node.shell("increment", "n"), str(count))
            self.assertEqual(node.shell("renew", "session"), "3600")


if __name__ == "__main__":
    run_tests()
