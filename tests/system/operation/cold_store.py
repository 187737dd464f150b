#!/usr/bin/python3
"""Work on a store whose file was evicted from the page cache. The results are right, and storaged's event loop has
waited for few of the pages that were read (storaged/store/fetcher.h)."""
import concurrent.futures
import contextlib
import json
import mmap
import pathlib
import random
import shutil
import sys
import time
import unittest

from support.lib.etcd_clients import Grpc, prefix
from support.lib.node import STABLE_LEADER, Node, output_of
from support.lib.page_cache import Limits, cached_pages, evict, major_faults
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv.pop(1)
PODS = [f"pods/{number % 50:02}/{number:04}" for number in range(1000)]
SMALL = [f"small/{number % 200:03}/{number:05}" for number in range(12000)]
LEASED = SMALL[::7]
LEASE = 7
FAULTS_FREE = 32  # for the roots of the trees, and for evicted pages of the program itself
PAGES_PER_FAULT = 20


def value_of(key, age="new"):
    return (f"{age} {key} " * 400)[:5000 if key.startswith("pods") else 200]


def put_all(client, keys, age="new", **options):
    """In random order, so that neighbours are far apart in the file. Returns the revision."""
    keys = random.Random(1).sample(keys, len(keys))
    for at in range(0, len(keys), 100):
        puts = [{"request_put": {"key": key.encode(), "value": value_of(key, age).encode(), **options}}
                for key in keys[at:at + 100]]
        revision = client.call("Txn", success=puts).header.revision
    return revision


def pairs(keys, age="new"):
    return [(key, value_of(key, age)) for key in sorted(keys)]


def pairs_of(kvs):
    return [(kv.key.decode(), kv.value.decode()) for kv in kvs]


class ColdStore(unittest.TestCase):
    """Each case has a node with its own copy of the data."""

    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(BUILD, *STABLE_LEADER, barrier_timeout="2m"))
        cls.file, cls.original = cls.node.data / "store/conure.db", cls.node.folder / "original"
        client = Grpc(cls.node.etcd, timeout=PATIENCE_S)
        client.call("LeaseGrant", ID=LEASE, TTL=5000)
        cls.node.put("trigger", "x" * 100_000)
        put_all(client, SMALL)
        put_all(client, LEASED, lease=LEASE)
        cls.old = put_all(client, PODS, "old")
        put_all(client, PODS)
        cls.node.stop()
        evict(cls.file)
        if cached_pages(cls.file):
            raise unittest.SkipTest(f"the file system of {cls.file} cannot evict pages")
        shutil.copytree(cls.node.data, cls.original, ignore=shutil.ignore_patterns("*.sock"))

    def setUp(self):
        shutil.rmtree(self.node.data)
        shutil.copytree(self.original, self.node.data)
        self.addCleanup(self.node.stop)

    def start(self):
        evict(self.file)  # writes leave large folios, which stay as a whole if one of their pages is mapped
        self.node.start()
        self.client = Grpc(self.node.etcd, timeout=PATIENCE_S)

    def make_cold(self):
        """Pages that storaged has not read since its start can be evicted. It notices that with the first one that
        it misses, when it next looks at its page faults."""
        wait_for("the file is evicted", lambda: evict(self.file) or time.sleep(0.05) or
                 cached_pages(self.file) < self.file.stat().st_size / mmap.PAGESIZE / 4)
        self.node.get("trigger")
        time.sleep(0.02)

    @contextlib.contextmanager
    def few_faults(self, pid, faults, cached):
        yield
        faults, pages = major_faults(pid) - faults, cached_pages(self.file) - cached
        print(f"{self.id()}: {faults} faults for {pages} pages", flush=True)
        self.assertLessEqual(faults, FAULTS_FREE + max(pages, 0) / PAGES_PER_FAULT)

    def cold(self):
        if not self.node.is_running():
            self.start()
        self.make_cold()
        pid = self.node.pid("storaged")
        return self.few_faults(pid, major_faults(pid), cached_pages(self.file))

    def lines(self, target):
        return [json.loads(line) for line in self.node.ask("GET", target).splitlines()]

    def listed(self, query):
        return [(line["key"], line.get("value")) for line in self.lines(f"/kv?{query}")[:-1]]

    def events(self, query):
        text = self.node.ask("GET", f"/watch?until=now&{query}")
        return [json.loads(line[5:]) for line in text.splitlines() if line.startswith("data:")]


class Common(ColdStore):
    def test_list(self):
        with self.cold():
            self.assertEqual(self.listed("prefix=pods/"), pairs(PODS))

    def test_folders(self):
        with self.cold():
            folders = [line["folder"] for line in self.lines("/kv?prefix=small/&delimiter=/")[:-1]]
        self.assertEqual(folders, [f"small/{number:03}/" for number in range(200)])

    def test_gets(self):
        with self.cold():
            for key in PODS[::10]:
                self.assertEqual(self.node.get(key), value_of(key))

    def test_range_delete(self):
        with self.cold():
            self.assertEqual(self.client.call("DeleteRange", **prefix(b"small/")).deleted, len(SMALL))

    def test_compare_of_a_range(self):
        compare = prefix(b"pods/", target="VALUE", result="NOT_EQUAL", value=b"x")
        with self.cold():
            response = self.client.call("Txn", compare=[compare], success=[{"request_put": {"key": b"a"}}])
        self.assertTrue(response.succeeded)


class Reads(ColdStore):
    def test_reverse_list(self):
        with self.cold():
            self.assertEqual(self.listed("prefix=pods/&reverse=true"), pairs(PODS)[::-1])

    def test_etcd_list(self):
        with self.cold():
            self.assertEqual(pairs_of(self.client.call("Range", **prefix(b"pods/")).kvs), pairs(PODS))

    def test_etcd_pages(self):
        found, wanted = [], prefix(b"small/", limit=500)
        with self.cold():
            while len(found) < len(SMALL):
                page = self.client.call("Range", **wanted)
                self.assertEqual(page.count, len(SMALL) - len(found))
                found += page.kvs
                wanted |= {"key": page.kvs[-1].key + b"\0", "revision": page.header.revision}
        self.assertEqual(pairs_of(found), pairs(SMALL))
        self.assertEqual([kv.key.decode() for kv in found if kv.lease == LEASE], sorted(LEASED))

    def test_keys_only(self):
        with self.cold():
            self.assertEqual([key for key, _ in self.listed("prefix=small/&keys_only=true")], sorted(SMALL))

    def test_count(self):
        with self.cold():
            self.assertEqual(self.lines("/kv?prefix=small/&count_only=true")[0]["count"], len(SMALL))

    def test_page_of_folders(self):
        with self.cold():
            folders = [line["folder"] for line in self.lines("/kv?prefix=small/&delimiter=/&limit=100")[:-1]]
        self.assertEqual(folders, [f"small/{number:03}/" for number in range(100)])

    def test_search(self):
        with self.cold():
            self.assertEqual(self.listed("prefix=pods/&search=new%20pods/49/0999"), pairs(PODS[-1:]))

    def test_usage(self):
        with self.cold():
            self.assertIn(f":{len(SMALL)},", self.node.ask("GET", "/usage?prefix=small/&depth=1"))

    def test_old_gets(self):
        with self.cold():
            for key in PODS[::10]:
                self.assertEqual(self.node.ask("GET", f"/kv/{key}?at={self.old}"), value_of(key, "old"))

    def test_old_list(self):
        with self.cold():
            self.assertEqual(self.listed(f"prefix=pods/&at={self.old}"), pairs(PODS, "old"))

    def test_versions(self):
        with self.cold():
            values = [line["value"] for line in self.lines(f"/kv/{PODS[5]}?versions=true") if "value" in line]
        self.assertEqual(values, [value_of(PODS[5], "old"), value_of(PODS[5])])

    def test_watch_from_the_history(self):
        with self.cold():
            events = self.events(f"prefix=pods/&from={self.old + 1}&previous=true")
        self.assertEqual(sorted((each["key"], each["value"]) for each in events), pairs(PODS))
        self.assertEqual(sorted((each["key"], each["previous"]["value"]) for each in events), pairs(PODS, "old"))

    def test_watch_of_recent_changes(self):
        with self.cold():
            revision = put_all(self.client, PODS[::10], "newer")
            events = self.events(f"prefix=pods/&from={revision}&previous=true")
        self.assertEqual(sorted((each["key"], each["previous"]["value"]) for each in events), pairs(PODS[::10]))


class Writes(ColdStore):
    def test_transaction(self):
        keys = sorted(SMALL[::101])
        compares = [{"key": key.encode(), "target": "VALUE", "value": value_of(key).encode()} for key in PODS[::10]]
        puts = [{"request_put": {"key": key.encode(), "prev_kv": True}} for key in keys]
        with self.cold():
            responses = self.client.call("Txn", compare=compares, success=puts).responses
        self.assertEqual(pairs_of(each.response_put.prev_kv for each in responses), pairs(keys))

    def test_http_transaction(self):
        keys = PODS[::5]
        body = {"if": [{"key": key, "value": value_of(key)} for key in keys],
                "then": [{"put": {"key": key, "value": "v"}} for key in SMALL[::61]]}
        with self.cold():
            self.assertTrue(json.loads(self.node.ask("POST", "/txn", json.dumps(body)))["succeeded"])

    def test_updates(self):
        with self.cold():
            for key in PODS[::10] + SMALL[::121]:
                self.node.put(key, "v")
        self.assertEqual(self.node.get(PODS[10]), "v")

    def test_delete_of_large_values(self):
        with self.cold():
            self.assertEqual(pairs_of(self.client.call("DeleteRange", **prefix(b"pods/", prev_kv=True)).prev_kvs),
                             pairs(PODS))

    def test_revoke(self):
        with self.cold():
            self.client.call("LeaseRevoke", ID=LEASE)
        self.assertEqual([key for key, _ in self.listed("prefix=small/")], sorted(set(SMALL) - set(LEASED)))

    def test_compaction(self):
        """The history is trimmed, and the newest values move from the end of the file."""
        size = self.file.stat().st_size
        self.node.settings["history"] = "64KiB"
        self.addCleanup(self.node.settings.pop, "history")
        with self.cold():
            self.client.call("DeleteRange", **prefix(b"small/"))
            for key in PODS[:PATIENCE_S]:  # a missing page now and then keeps the scouts running
                if self.file.stat().st_size < size * 2 / 3:
                    break
                self.node.get(key)
                time.sleep(1)
        self.assertLess(self.file.stat().st_size, size * 2 / 3)
        self.assertEqual(self.listed("prefix=pods/"), pairs(PODS))


class Copies(ColdStore):
    def check_restored(self, backup):
        node = Node(BUILD)
        self.addCleanup(node.close)
        node.restore(backup)
        self.check_copy(node.start())

    def check_copy(self, node):
        found = Grpc(node.etcd, timeout=PATIENCE_S).call("Range", key=b"p", range_end=b"t", serializable=True)
        self.assertEqual(pairs_of(found.kvs), pairs(PODS + SMALL))

    def test_backup(self):
        with self.cold(), self.node.open("/backup") as response:
            (self.node.folder / "backup").write_bytes(response.read())
        self.check_restored(self.node.folder / "backup")

    def test_etcd_snapshot(self):
        if not shutil.which("etcdctl"):
            self.skipTest("etcdctl is not on the PATH")
        with self.cold():
            output_of("etcdctl", f"--endpoints={self.node.etcd}", "snapshot", "save", self.node.folder / "etcd.db")
        self.check_restored(self.node.folder / "etcd.db")

    def test_continuous_backup(self):
        """Its first copy begins with the node, so it runs beside the warm-up."""
        folder = self.node.settings["backup_dir"] = self.node.folder / "backups"
        self.addCleanup(self.node.settings.pop, "backup_dir")
        folder.mkdir()
        self.start()
        with self.few_faults(self.node.pid("storaged"), 0, 0):
            self.node.wait_until("the copy is written", lambda: "backup_copy_written" in self.node.output())
        self.node.stop()
        self.check_restored(folder)

    def test_new_member(self):
        """A restored node has no log from which another one could catch up."""
        self.start()
        with self.node.open("/backup") as response:
            (self.node.folder / "backup").write_bytes(response.read())
        self.node.stop()
        shutil.rmtree(self.node.data)
        self.node.restore(self.node.folder / "backup")
        member = Node(BUILD, *STABLE_LEADER, name="n1", seeds=self.node.url)
        self.addCleanup(member.close)
        with self.cold():
            member.start()
        self.check_copy(member)


class Disk(ColdStore):
    def test_warm_up(self):
        self.start()
        wait_for("the file is cached without a request",
                 lambda: cached_pages(self.file) > self.file.stat().st_size / mmap.PAGESIZE * 0.75)

    def test_cached_get_overtakes_a_cold_one(self):
        limits = Limits("n0")
        self.addCleanup(limits.close)
        self.addCleanup(self.node.stop)
        self.node.prefix = limits.prefix
        self.addCleanup(setattr, self.node, "prefix", [])
        self.start()
        self.node.put("large", "x" * 1_000_000)
        self.node.stop()
        self.start()
        self.make_cold()
        limits.throttle(self.node.data, "read", 0, 300_000)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            began, cold, answered = time.monotonic(), pool.submit(self.node.get, "large"), []
            while not cold.done():
                self.node.get("trigger")
                answered.append(time.monotonic())
        limits.throttle(self.node.data, "read", 0, 0)
        self.assertEqual(len(cold.result()), 1_000_000)
        longest = max(later - earlier for earlier, later in zip([began, *answered], answered))
        self.assertGreater(answered[-1] - began, 1, "the cold get has waited")
        self.assertLess(longest, (answered[-1] - began) / 4)


class Reboot(unittest.TestCase):
    def test_log_of_the_memtable(self):
        """Its blocks lie between large values, which a start has no reason to read."""
        node = self.enterContext(Node(BUILD, *STABLE_LEADER, history="1MiB"))
        file, keys = node.data / "store/conure.db", [f"small/{number:04}" for number in range(4000)]
        for number in range(140):
            node.put(f"large/{number}", "x" * 1_000_000)
        node.stop()  # its checkpoint begins the memtable
        node.start()
        client = Grpc(node.etcd, timeout=PATIENCE_S)
        for age in range(10):
            for at in range(0, len(keys), 100):
                puts = {key: value_of(key, age) for key in keys[at:at + 100]} | {f"between/{age}/{at}": "x" * 100_000}
                client.call("Txn", success=[{"request_put": {"key": key.encode(), "value": value.encode()}}
                                            for key, value in puts.items()])
        node.stop()
        evict(file)
        if cached_pages(file):
            self.skipTest(f"the file system of {file} cannot evict pages")
        node.start()
        faults = major_faults(node.pid("storaged"))
        print(f"{self.id()}: {faults} faults", flush=True)
        self.assertLess(faults, 10 * FAULTS_FREE, "the log has over 2,000 pages")
        found = Grpc(node.etcd, timeout=PATIENCE_S).call("Range", **prefix(b"small/"))
        self.assertEqual(pairs_of(found.kvs), pairs(keys, 9))


class Backlog(unittest.TestCase):
    @staticmethod
    def delete(client, key):
        """As Kubernetes does it: the value is read only if the compare fails."""
        return client.call("Txn", compare=[{"key": key, "target": "MOD", "result": "GREATER"}],
                           success=[{"request_delete_range": {"key": key}}],
                           failure=[{"request_range": {"key": key}}]).header.revision

    def test_deletes_read_no_values(self):
        """An earlier store below the same log is what a node has after its storaged was down. It is twice as large
        as the memory, whose limit is that of a parent cgroup."""
        limits = Limits("n0")
        self.addCleanup(limits.close)
        own = limits.groups["memory"] / "node"
        own.mkdir()
        self.addCleanup(wait_for, "the cgroup is removed", lambda: own.rmdir() is None)
        node = self.enterContext(Node(BUILD, *STABLE_LEADER))
        store, earlier = node.data / "store", node.folder / "earlier"
        keys = [b"pods/%05d" % number for number in range(5000)]
        client = Grpc(node.etcd, timeout=PATIENCE_S)
        for at in range(0, len(keys), 20):
            client.call("Txn", success=[{"request_put": {"key": key, "value": b"v" * 40_000}}
                                        for key in keys[at:at + 20]])
        node.stop()
        shutil.copytree(store, earlier)
        node.start()
        client = Grpc(node.etcd, timeout=PATIENCE_S)
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            list(pool.map(lambda key: self.delete(client, key), random.Random(1).sample(keys, 3000)))
        node.stop()
        shutil.rmtree(store)
        earlier.rename(store)
        evict(store / "conure.db")
        if cached_pages(store / "conure.db"):
            self.skipTest(f"the file system of {store} cannot evict pages")

        limits.cap_memory(96 << 20)
        node.prefix = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', own / "cgroup.procs"]
        node.start()
        client = Grpc(node.etcd, timeout=PATIENCE_S)
        self.assertEqual(client.call("Range", **prefix(b"pods/", count_only=True)).count, 2000)
        lines = pathlib.Path(f"/proc/{node.pid('storaged')}/io").read_text().splitlines()
        counters = dict(line.split(": ") for line in lines)
        print(f"{self.id()}: storaged has read {counters['read_bytes']} bytes", flush=True)
        self.assertLess(int(counters["read_bytes"]), 8 << 20)


if __name__ == "__main__":
    run_tests()
