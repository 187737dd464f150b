#!/usr/bin/python3
"""A restored snapshot has the history of the etcd on the PATH: both give the same old records and events.

usage: history.py BUILD [CLASS[.TEST] ...]
"""
import json
import os
import pathlib
import random
import shutil
import struct
import subprocess
import sys
import tempfile
import unittest
import urllib.error
from typing import Any

from support.lib.node import EtcdNode, Member, Node, check_store, output_of
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
SEED = int(os.environ.get("CONURE_TEST_SEED", random.getrandbits(32)))
ALL = {"key": b"\0", "range_end": b"\0"}
MIB = 1 << 20


def revision_of(node: Member) -> int:
    return int(node.v3("kv/range", key=b"any")["header"]["revision"])


def records_at(node: Member, revision: int, **fields: Any) -> Any:
    try:
        response = node.v3("kv/range", revision=revision, **fields)
    except urllib.error.HTTPError as error:
        return json.load(error)["message"]
    return response.get("kvs"), response.get("count")


def events_from(node: Member, first: int, last: int) -> Any:
    """Or the compacted revision. The last revision must have an event."""
    events: list[Any] = []
    with node.open_v3("watch", create_request={**ALL, "start_revision": first, "prev_kv": True}) as lines:
        while not events or int(events[-1]["kv"]["mod_revision"]) < last:
            result = json.loads(lines.readline())["result"]
            if "compact_revision" in result:
                return int(result["compact_revision"])
            events += result.get("events", [])
    return events


def change(etcd: EtcdNode, rng: random.Random, rounds: int) -> None:
    """The values are part of a block, records of their own, or overflow runs."""
    keys = sorted({rng.randbytes(rng.choice([1, 9, 1024])) for _ in range(12)})
    leases = [etcd.v3("lease/grant", TTL=9000)["ID"] for _ in range(3)]
    for _ in range(rounds):
        etcd.v3("kv/txn", success=[
            {"request_delete_range": {"key": key}} if rng.random() < 0.15 else
            {"request_put": {"key": key, "value": bytes([rng.randrange(2)]) * rng.choice([0, 30, 990, 1990, 5000]),
                             "lease": rng.choice([0, *leases])}} for key in rng.sample(keys, rng.randint(1, 5))])
        if rng.random() < 0.1:
            etcd.v3("kv/deleterange", key=rng.choice(keys), range_end=b"\0")
        if rng.random() < 0.1:
            etcd.v3("lease/revoke", ID=leases.pop(0))
            leases.append(etcd.v3("lease/grant", TTL=9000)["ID"])
    etcd.v3("kv/put", key=b"last")


@unittest.skipUnless(shutil.which("etcd"), "etcd is not on the PATH")
class History(unittest.TestCase):
    def setUp(self) -> None:
        self.rng = random.Random(SEED)
        self.file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "etcd.db"
        self.etcd = self.enterContext(EtcdNode("--heartbeat-interval=10", "--election-timeout=100",
                                               "--max-request-bytes=20000000"))

    def save(self) -> bytes:
        output_of("etcdctl", f"--endpoints={self.etcd.etcd}", "snapshot", "save", self.file)
        return self.file.read_bytes()

    def restore(self, *flags: str) -> Node:
        node = Node(BUILD, *flags)
        self.report = subprocess.run([BUILD / "conure-launch", "restore", self.file, f"--data-dir={node.data}",
                                      f"--node-id={node.name}"], check=True, text=True, stdout=subprocess.PIPE,
                                     stderr=subprocess.STDOUT).stdout
        check_store(BUILD, node.data / "store/conure.db")
        return self.enterContext(node)

    def compare(self, node: Node, first: int = 1) -> None:
        last = revision_of(self.etcd)
        for revision in range(first, last + 1):
            key = {"key": self.rng.choice([b"a", b"last"])}
            for fields in ALL, key:
                self.assertEqual(records_at(node, revision, **fields), records_at(self.etcd, revision, **fields),
                                 revision)
        for revision in {first, first + 1, first + 2, last, self.rng.randint(first, last)}:
            if revision <= last:
                self.assertEqual(events_from(node, revision, last), events_from(self.etcd, revision, last), revision)

    def test_never_compacted(self) -> None:
        self.etcd.v3("kv/put", key=b"a", lease=self.etcd.v3("lease/grant", TTL=1)["ID"])
        change(self.etcd, self.rng, 40)
        wait_for("the lease expires", lambda: "kvs" not in self.etcd.v3("kv/range", key=b"a"))
        self.save()
        self.compare(self.restore())
        self.assertNotIn("Warning", self.report)

    def test_empty(self) -> None:
        self.save()
        node = self.restore()
        revision = int(node.v3("kv/put", key=b"a")["header"]["revision"])
        self.assertEqual(len(events_from(node, 2, revision)), 1)

    def compact(self) -> int:
        """The revision updates, creates and deletes keys."""
        change(self.etcd, self.rng, 20)
        for key in b"a", b"a", b"deleted":
            self.etcd.v3("kv/put", key=key, value=b"before")
        self.etcd.v3("kv/txn", success=[{"request_put": {"key": b"new"}}, {"request_delete_range": {"key": b"deleted"}},
                                        {"request_put": {"key": b"a", "value": b"then"}}])
        revision = revision_of(self.etcd)
        self.etcd.v3("kv/compaction", revision=revision, physical=True)
        return revision

    def test_compacted(self) -> None:
        compacted = self.compact()
        for _ in range(2):  # at first, it is the last revision
            self.save()
            node = self.restore()
            self.compare(node, compacted - 1)
            self.assertRaises(urllib.error.HTTPError, node.v3, "kv/compaction", revision=compacted)
            for path in f"kv/a?at={compacted - 1}", f"watch?prefix=a&from={compacted}&until=now":
                with self.assertRaises(urllib.error.HTTPError) as raised:
                    node.urlopen(f"{node.url}/{path}")
                self.assertEqual(raised.exception.code, 410)
            self.etcd.v3("kv/put", key=b"a")
            change(self.etcd, self.rng, 20)

    def test_physical_compaction_of_both(self) -> None:
        change(self.etcd, self.rng, 60)
        self.save()
        node = self.restore()
        last = revision_of(self.etcd)
        # etcd before 3.4.34 loses the deletions of the compacted revision.
        deleting = {int(event["kv"]["mod_revision"]) for event in events_from(self.etcd, 2, last) if "type" in event}
        for revision in sorted(self.rng.sample(sorted(set(range(2, last)) - deleting), 4)):
            for member in node, self.etcd:
                member.v3("kv/compaction", revision=revision, physical=True)
            self.compare(node, revision - 1)

    def test_interrupted_compaction(self) -> None:
        """The edited file has scheduled a second compaction, and removed nothing for it yet."""
        first = self.compact()
        change(self.etcd, self.rng, 20)
        second = revision_of(self.etcd)
        change(self.etcd, self.rng, 20)
        before, after = (b"scheduledCompactRev" + struct.pack(">Q", revision) for revision in (first, second))
        self.file.write_bytes(self.save()[:-32].replace(before, after))
        self.etcd.v3("kv/compaction", revision=second, physical=True)
        self.compare(self.restore(), second - 1)

    @unittest.skipUnless(shutil.which("etcdutl"), "etcd 3.4 cannot bump the revision")
    def test_bumped_revision(self) -> None:
        """etcdutl adds an empty record at a far revision, which counts as compacted."""
        change(self.etcd, self.rng, 5)
        self.save()
        self.etcd.kill()
        shutil.rmtree(self.etcd.data)
        output_of("etcdutl", "snapshot", "restore", self.file, *self.etcd.identity(), f"--bump-revision={10**12}",
                  "--mark-compacted")
        bumped = revision_of(self.etcd.start())
        change(self.etcd, self.rng, 5)
        self.save()
        self.compare(self.restore(), bumped - 1)

    def check_cut(self, reason: str, damage: tuple[bytes, bytes] = (b"", b"")) -> None:
        """The last revision cannot be stored."""
        cut = revision_of(self.etcd)
        change(self.etcd, self.rng, 10)
        self.file.write_bytes(self.save()[:-32].replace(*damage))
        node, last = self.restore(), revision_of(self.etcd)
        self.assertIn(f"the history begins only at revision {cut + 1}, because {reason}", self.report)
        self.assertEqual(events_from(node, cut, last), cut + 1)
        self.assertEqual(records_at(node, cut, **ALL), records_at(self.etcd, cut, **ALL))
        self.assertIn("compacted", records_at(node, cut - 1, **ALL))
        self.compare(node, cut + 1)

    def test_former_key_beyond_the_limit(self) -> None:
        change(self.etcd, self.rng, 10)
        self.etcd.v3("kv/put", key=b"k" * 1025)
        self.etcd.v3("kv/deleterange", key=b"k" * 1025)
        self.check_cut("a former key or value exceeds a limit")

    def test_former_value_beyond_the_limit(self) -> None:
        wait_for("the large put", lambda: self.etcd.v3("kv/put", key=b"large", value=bytes(16 * MIB + 1)))
        self.etcd.v3("kv/put", key=b"large")
        self.check_cut("a former key or value exceeds a limit")

    def test_missing_record(self) -> None:
        """The edit changes the version of the first record."""
        for _ in range(2):
            self.etcd.v3("kv/put", key=b"twice")
        record = b"twice\x10\2\x18\2\x20"
        self.check_cut("an earlier record of a key is missing", (record + b"\1", record + b"\5"))

    def test_small_disk(self) -> None:
        """It has 128 MiB to spare, and space for about a third of the history."""
        namespaces = "unshare", "--user", "--map-root-user", "--mount"
        if subprocess.run([*namespaces, "true"], capture_output=True).returncode:
            self.skipTest("no user namespaces")
        for i in range(30):
            self.etcd.v3("kv/put", key=b"a", value=bytes([i]) * 300_000)
        self.save()
        node = Node(BUILD)
        report = output_of(*namespaces, "sh", "-ec", f"""cd {node.folder}; mkdir small
            mount -t tmpfs -o size=131m none small
            {BUILD}/conure-launch restore {self.file} --data-dir=small/data --node-id={node.name} 2>&1
            cp -a small/data {node.data}""")
        first = int(report.split("begins only at revision ")[1].split(", because the disk is too small")[0])
        self.assertIn(first, range(12, 31))
        self.compare(self.enterContext(node), first)

    def test_limits_of_the_node(self) -> None:
        """The changes count as made by the restore. They neither end earlier, nor stay for ever."""
        for _ in range(40):
            self.etcd.v3("kv/put", key=b"a", value=bytes(100_000))
        self.save()
        last = revision_of(self.etcd)
        self.assertEqual(len(events_from(self.restore("--history-max-age=1h"), 1, last)), 40)
        for flag in "--history-max-age=1s", "--history=1MiB":
            node = self.restore(flag)
            wait_for("the oldest changes end", lambda: node.v3("kv/put", key=b"b") and
                     "compacted" in records_at(node, 10, key=b"a"))
        self.assertEqual(len(events_from(node, last - 5, last)), 6)


print(f"CONURE_TEST_SEED={SEED}", flush=True)
run_tests()
