#!/usr/bin/python3
"""A deleted secret can be erased on all members, through each interface. Usage: BUILD [CLASS[.TEST]]"""
import json
import os
import subprocess
import sys
import unittest
from collections.abc import Callable

from support.lib.cluster import Cluster
from support.lib.http_client import request
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
READS = "/backup", "/kv/password?versions=true", "/watch?prefix=&from={put}&until=now", "/kv/password?at={put}"


def places(node: Node, secret: str, put: int) -> list[str]:
    """The requests that return the secret."""
    return [path for path in READS if secret.encode() in request(node.admin_socket, f"GET {path}".format(put=put))[1]]


class Erasure(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(BUILD))
        self.node = self.cluster.nodes[0]

    def write(self, key: bytes, value: str) -> int:
        return int(self.node.v3("kv/put", key=key, value=value.encode())["header"]["revision"])

    def leak(self, secret: str) -> tuple[int, int]:
        """Returns the revisions of the put and of the deletion."""
        put = self.write(b"password", secret)
        deleted = int(self.node.v3("kv/deleterange", key=b"password")["header"]["revision"])
        for node in self.cluster.nodes:
            self.assertEqual(places(node, secret, put), [*READS])
        return put, deleted

    def test_each_interface_erases_on_all_members(self) -> None:
        ways: dict[str, Callable[[int], object]] = {
            "etcd": lambda revision: self.node.v3("kv/compaction", revision=revision, physical=True),
            "http": lambda revision: self.node.ask("DELETE", f"/history?until={revision}"),
            "shell": lambda revision: self.node.shell("erase-history", str(revision), "--yes"),
        }
        for name, erase in ways.items():
            with self.subTest(name):
                secret = f"secret of {name}"
                put, deleted = self.leak(secret)
                later = self.write(b"other", "first")
                self.write(b"other", "second")
                down = (self.cluster.leader() + 1) % 3 or 1
                self.cluster.kill(down)
                wait_for("a leader", self.node.is_ready)
                erase(deleted)
                self.cluster.revive(down)
                self.cluster.wait_until_healthy()
                for node in self.cluster.nodes:
                    self.assertEqual(node.shell("get", "other", "--at", str(later)).strip(), "first")
                    self.assertEqual(places(node, secret, put), [])

    def test_only_a_physical_compaction_erases_even_after_an_ordinary_one(self) -> None:
        put, deleted = self.leak("secret")
        self.node.v3("kv/compaction", revision=deleted)
        self.assertEqual(places(self.node, "secret", put), [*READS])
        with self.assertRaisesRegex(OSError, "400"):
            self.node.v3("kv/compaction", revision=deleted, physical=True)
        self.assertEqual(places(self.node, "secret", put), [])

    def test_etcd_watch_from_the_erased_revision_gets_its_event_without_the_value(self) -> None:
        _, deleted = self.leak("secret")
        self.node.shell("erase-history", str(deleted), "--yes")
        watch = {"key": b"password", "start_revision": deleted, "prev_kv": True}
        with self.node.open_v3("watch", create_request=watch) as lines:
            event, = next(filter(None, (json.loads(line)["result"].get("events") for line in lines)))
        self.assertEqual((event["type"], int(event["kv"]["mod_revision"]), event.get("prev_kv")),
                         ("DELETE", deleted, None))

    def test_value_that_its_own_transaction_has_replaced_is_erased(self) -> None:
        puts = [{"put": {"key": "password", "value": value}} for value in ("secret", "later")]
        revision = json.loads(self.node.ask("POST", "/txn", json.dumps({"then": puts})))["revision"]
        self.node.shell("erase-history", str(revision), "--yes")
        self.assertEqual(places(self.node, "secret", revision), [])
        with self.node.open_v3("watch", create_request={"key": b"password", "start_revision": revision}) as lines:
            results = (json.loads(line)["result"] for line in lines)
            result = next(result for result in results if not result.get("created"))
        self.assertEqual((result.get("events"), int(result["compact_revision"]) >= revision), (None, True))

    def test_mistakes_erase_nothing(self) -> None:
        put, deleted = self.leak("secret")
        for query, status in (("", 400), ("?until=", 400), ("?until=0", 400), (f"?until={2**64 - 1}", 400),
                              (f"?until={deleted + 1000}", 409)):
            self.assertEqual(request(self.node.admin_socket, f"DELETE /history{query}")[0], status, query)
        for word in "now", "--yes":
            self.assertRaises(subprocess.CalledProcessError, self.node.shell, "erase-history", word)
        self.assertEqual(places(self.node, "secret", put), [*READS])
        self.node.shell("erase-history", "now", "--yes")
        self.assertEqual(places(self.node, "secret", put), [])


if __name__ == "__main__":
    run_tests()
