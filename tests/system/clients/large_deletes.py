#!/usr/bin/python3
"""Deletes, revocations and expiry of many keys, through both APIs and the shell, also with little disk or memory.

usage: CONURE_BIN=BUILD large_deletes.py [CLASS[.TEST]]

With CONURE_NIGHTLY=1, the class Atomic deletes as many keys as the limit allows.
"""
import collections
import concurrent.futures
import contextlib
import ctypes
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.request
import uuid

import grpc

from support.lib import page_cache
from support.lib.cluster import Cluster
from support.lib.etcd_clients import TIMEOUT_S, Grpc, Json, prefix
from support.lib.etcd_messages import TYPES
from support.lib.process import cpu_s_of, frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

LIMIT = 262144
MANY = LIMIT if os.environ.get("CONURE_NIGHTLY") == "1" else 70000  # more than HISTORY_CHANGES_MAX
CLONE_NEWNS = 0x20000


def ask(node, method, path, body=None):
    """Returns the status and the text. A write that takes too long is retried."""
    headers = {} if method == "GET" else {"Idempotency-Key": uuid.uuid4().hex}
    request = urllib.request.Request(f"{node.url}{path}", body and json.dumps(body).encode(), headers,
                                     method=method)

    def attempt():
        try:
            with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code < 500 and (error.code, error.read().decode())
    return wait_for(path, attempt)


def lines(node, path):
    status, text = ask(node, "GET", path)
    assert status == 200, text
    return [json.loads(line) for line in text.splitlines()]


def count(node):
    return lines(node, "/kv?prefix=k/&count_only=true")[0]["count"]


def grant(node, ttl="1h"):
    return json.loads(ask(node, "POST", f"/leases?ttl={ttl}")[1])["id"]


def names(number, key_bytes=0):
    return [f"k/{i:06}".ljust(key_bytes, "x") for i in range(number)]


def fill(node, keys, value_bytes=100, **more):
    for first in range(0, len(keys), 1000):
        puts = [{"put": {"key": key, "value": "v" * value_bytes, **more}} for key in keys[first:first + 1000]]
        status, text = ask(node, "POST", "/txn", {"then": puts})
        assert status == 200, text


def delete_in_shell(node):
    command = [f"{node.build}/conure-repl", "--server", node.http, "--json", "delete", "k/", "--prefix", "--yes"]
    return json.loads(subprocess.check_output(command))["deleted"]


@contextlib.contextmanager
def meanwhile(action):
    """Repeats the action in a thread."""
    ended = threading.Event()

    def repeat():
        while not ended.wait(0.05):
            action()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        result = pool.submit(repeat)
        try:
            yield
        finally:
            ended.set()
        result.result()


def renewing(node, lease):
    def renew():
        assert ask(node, "POST", f"/leases/{lease}")[0] == 200, "the lease has expired"
    return meanwhile(renew)


def watch_http(node, since, number):
    """Returns the key and the revision of each event."""
    events = []
    with urllib.request.urlopen(f"{node.url}/watch?prefix=k/&from={since}", timeout=TIMEOUT_S) as stream:
        for line in stream:
            if line.startswith(b"data:"):
                event = json.loads(line[5:])
                events.append((event["key"], event["revision"]))
            if len(events) == number:
                break
    return events


def watch_etcd(node, since, **options):
    """Returns the first message with events, or the one that cancels the watch."""
    request = TYPES["WatchRequest"](create_request=prefix(b"k/", start_revision=since, **options))
    with Grpc(node.etcd).channel as channel:
        method = channel.stream_stream("/etcdserverpb.Watch/Watch", None, TYPES["WatchResponse"].FromString)
        messages = method(iter([request.SerializeToString()]), timeout=TIMEOUT_S)
        return next(message for message in messages if message.events or message.canceled)


class Case(unittest.TestCase):
    def start(self, *folders, flags=()):
        """One node for each folder; None: any. The first node is the leader."""
        cluster = Cluster(os.environ["CONURE_BIN"], "--follower-mode=forward", *flags, hosts=[])
        for folder in folders:
            cluster.add(folder=folder)
        return self.enterContext(cluster).nodes

    def assert_refused(self, response, status, text):
        self.assertEqual(response[0], status, response)
        self.assertIn(text, response[1])

    def assert_etcd_refuses(self, node, text, method, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            Grpc(node.etcd).call(method, **fields)
        self.assertIn(text, caught.exception.details())


class Atomic(Case):
    def cluster(self, *flags):
        self.nodes = self.start(None, None, None, flags=flags)
        return self.nodes[1]

    def undisturbed(self):
        return [(node.v3("maintenance/status")["raftTerm"], node.pid("storaged")) for node in self.nodes]

    @contextlib.contextmanager
    def deleting(self, keys, **options):
        """The keys disappear in one revision, while another client writes and renews its lease."""
        node, before = self.nodes[1], self.undisturbed()
        since = node.put("k", "v") + 1
        with (concurrent.futures.ThreadPoolExecutor() as pool, renewing(node, grant(node, "3s")),
              meanwhile(lambda: ask(node, "PUT", "/kv/other", "v"))):
            native = pool.submit(watch_http, node, since, len(keys))
            etcd = pool.submit(watch_etcd, node, since, **options)
            yield
            expected = [(key, native.result()[0][1]) for key in keys]
            self.events = etcd.result().events
        self.assertTrue(native.result() == expected)
        self.assertTrue([(event.kv.key.decode(), event.kv.mod_revision) for event in self.events] == expected)
        self.assertEqual(count(node), 0)
        self.assertEqual(self.undisturbed(), before)

    def test_range_that_exceeds_the_history(self):
        node, keys = self.cluster("--history", "1MiB"), names(MANY)
        fill(node, keys)
        with self.deleting(keys):
            self.assertEqual(json.loads(ask(node, "DELETE", "/kv?prefix=k/")[1])["deleted"], MANY)

    def test_revocation_through_etcd(self):
        node, keys = self.cluster(), names(MANY)
        lease = grant(node)
        fill(node, keys, lease=lease)
        with self.deleting(keys, prev_kv=True):
            Grpc(node.etcd).call("LeaseRevoke", ID=lease)
        self.assertEqual({(event.prev_kv.value, event.prev_kv.lease) for event in self.events}, {(b"v" * 100, lease)})

    def test_leased_range_through_etcd(self):
        node, keys = self.cluster(), names(MANY)
        lease, client = grant(node), Grpc(node.etcd)
        fill(node, keys[1:], lease=lease)
        client.call("Put", key=keys[0].encode(), lease=lease)
        with self.deleting(keys):
            response = client.call("DeleteRange", **prefix(b"k/", prev_kv=True))
        self.assertEqual(response.deleted, MANY)
        self.assertTrue([record.key.decode() for record in response.prev_kvs] == keys)

    def test_expiry(self):
        node, keys = self.cluster(), names(MANY)
        lease = grant(node, "3s")
        with renewing(node, lease):
            fill(node, keys, lease=lease)
        with self.deleting(keys):
            pass

    def test_slow_storaged_stays_the_leader(self):
        node, keys = self.cluster(), names(MANY)
        lease, pid = grant(node), self.nodes[0].pid("storaged")
        fill(node, keys, lease=lease)
        with self.deleting(keys), concurrent.futures.ThreadPoolExecutor() as pool:
            revoked = pool.submit(ask, node, "DELETE", f"/leases/{lease}")
            for _ in range(18):  # for longer than the other lease lives
                used = cpu_s_of(pid)
                while not revoked.done() and cpu_s_of(pid) < used + 0.001:
                    time.sleep(0.001)
                with frozen(pid):
                    time.sleep(0.2)  # the length of the fault
            self.assertEqual(revoked.result()[0], 200)


class Limits(Case):
    def test_errors_name_the_limit_and_the_shell_exceeds_it(self):
        node, = self.start(None)
        node.expect_limits("request_size")
        lease = grant(node)
        fill(node, names(LIMIT), 0, lease=lease)
        full, many = f"a lease holds at most {LIMIT} keys", f"a request deletes at most {LIMIT} keys"
        self.assert_refused(ask(node, "PUT", f"/kv/k/more?lease={lease}", "v"), 404, full)
        fill(node, ["k/more"])
        self.assert_refused(ask(node, "DELETE", "/kv?prefix=k/"), 413, many)
        self.assert_etcd_refuses(node, many, "DeleteRange", **prefix(b"k/"))
        fill(node, ["k", "k0"])
        self.assertEqual(delete_in_shell(node), LIMIT + 1)
        self.assertEqual([line["key"] for line in lines(node, "/kv?prefix=")[:-1]], ["k", "k0"])

    def test_keys_of_a_lease_are_listed(self):
        node, = self.start(None)
        fill(node, ["k/before"], lease=grant(node))
        for keys in names(1025), names(12000, 1024):
            lease = grant(node)
            fill(node, keys[1:], lease=lease)
            self.assertEqual(ask(node, "PUT", f"/kv/{keys[0]}?lease={lease}", "v")[0], 200)
            fill(node, ["k/after"], lease=grant(node))
            for client in Grpc, Json:
                shown = client(node.etcd).call("LeaseTimeToLive", ID=lease, keys=True)
                self.assertEqual((shown.ID, shown.grantedTTL), (lease, 3600))
                self.assertTrue([key.decode() for key in shown.keys] == keys)
            for query, expected in [("", keys), ("&reverse=true", keys[::-1]), ("k/00001", keys[10:20]),
                                    (f"&after={keys[5]}&limit=2", keys[6:8])]:
                listed = lines(node, f"/kv?lease={lease}&prefix={query}")[:-1]
                self.assertTrue([line["key"] for line in listed] == expected, query)
            self.assertEqual(lines(node, f"/kv?lease={lease}&prefix=&count_only=true&limit=9")[0]["next"], keys[8])
        fill(node, ["own"], ttl="1h")
        own = lines(node, "/kv?prefix=own&leases=true")[0]["lease"]
        counts = [lines(node, f"/kv?lease={own}&prefix={start}")[-1]["count"] for start in ("", "own", "k", "p")]
        self.assertEqual(counts, [1, 1, 0, 0])

    def test_listing_needs_the_right_for_every_key(self):
        node, = self.start(None)

        def token(name, start):
            command = [f"{node.build}/conure-repl", "--data-dir", node.data, "token", "create", name]
            return subprocess.check_output([*command, "--read", start, "--write", start], text=True).strip()
        everything, client = token("all", ""), Grpc(node.etcd, token("some", "k/"))
        lease = client.call("LeaseGrant", TTL=3600).ID

        def attach(keys):
            body = json.dumps({"then": [{"put": {"key": key, "value": "", "lease": lease}} for key in keys]})
            urllib.request.urlopen(urllib.request.Request(f"{node.url}/txn", body.encode(),
                                                          {"Authorization": f"Bearer {everything}"})).close()
        attach(names(1000))
        attach(names(2000)[1000:])
        self.assertEqual(len(client.call("LeaseTimeToLive", ID=lease, keys=True).keys), 2000)
        attach(["secret"])
        with self.assertRaisesRegex(grpc.RpcError, "permission denied"):
            client.call("LeaseTimeToLive", ID=lease, keys=True)


class SmallDisk(Case):
    def disk(self):
        """A small file system, in a mount namespace of this process."""
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) or subprocess.call(["mount", "--make-rprivate", "/"]):
            self.skipTest("no right to mount")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.check_call(["mount", "-t", "tmpfs", "-o", "mode=0700,size=400m", "tmpfs", folder])
        self.addCleanup(subprocess.check_call, ["umount", "--lazy", folder])
        return folder


class FullDisk(SmallDisk):
    def check(self, nodes, disk):
        """Each leaf has a key of the lease, so deleting all at once would copy the whole file."""
        node, keys = nodes[0], names(40000)
        node.expect_limits("request_size", "disk_space")

        def is_durable():
            status = nodes[-1].status()
            return status["durable_index"] >= node.status()["applied_index"]
        lease = grant(node, "3s")
        with renewing(node, lease):
            fill(node, keys, 1000)
            fill(node, keys[1:6000:3], 1000, ttl="1h")  # the shell needs its smallest steps
            fill(node, keys[::3], 1000, lease=lease)
            wait_for("a checkpoint", is_durable)
            free = os.statvfs(disk)
            with open(f"{disk}/filled", "wb") as file:
                os.posix_fallocate(file.fileno(), 0, free.f_bavail * free.f_frsize - (4 << 20))
            wait_for("a sample", lambda: any(
                sample["disk_free_bytes"] < 64 << 20
                for member in lines(node, "/nodes")[0]["members"] for sample in member["samples"]))
            if len(nodes) == 1:
                with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
                    for i in range(4000):
                        node.open(f"/kv/rest/{i}", b"v" * 100000, "PUT").close()
            since = node.status()["applied_index"] + 1
            short = "at most 16384 keys, or 1024 leased keys, while a member is short of disk space"
            self.assert_refused(ask(node, "DELETE", "/kv?prefix=k/"), 413, short)
            self.assert_refused(ask(node, "DELETE", f"/leases/{lease}"), 413, short)
            self.assert_etcd_refuses(node, short, "LeaseRevoke", ID=lease)
        left = len(keys) - len(keys[::3])
        steps = collections.Counter(revision for _, revision in watch_http(node, since, len(keys) - left))
        self.assertEqual((max(steps.values()), count(node)), (1024, left))
        wait_for("a checkpoint after the expiry", is_durable)
        self.assertEqual(delete_in_shell(node), left)
        wait_for("a checkpoint after the deletes", is_durable)
        fill(node, keys[:1000], 1000)

    def test_single_node(self):
        disk = self.disk()
        self.check(self.start(disk), disk)

    def test_follower(self):
        disk = self.disk()
        self.check(self.start(None, None, disk), disk)


class Memory(Case):
    """Keys have the maximal length, and values the largest size that is stored in their leaf."""
    KEY_BYTES, VALUE_BYTES = 1024, 950

    def start_limited(self, mib, larger_nodes=0, release=None):
        """The last node has the limit. The first one is the leader."""
        self.group = page_cache.Limits(self._testMethodName)
        self.addCleanup(self.group.close)
        self.group.cap_memory(mib << 20)
        self.cluster = Cluster(os.environ["CONURE_BIN"], "--follower-mode=forward", hosts=[])
        for prefix_of_node in [[]] * larger_nodes + [self.group.prefix]:
            self.cluster.add(prefix=prefix_of_node).release = release
        return self.enterContext(self.cluster).nodes

    def figure(self, file, name):
        return int(re.search(f"^{name} (.*)", (self.group.groups["memory"] / file).read_text(), re.M)[1])

    @contextlib.contextmanager
    def surviving(self, node):
        """The kernel kills nothing, and another client is served."""
        used = []
        with (meanwhile(lambda: used.append(self.figure("memory.stat", "total_rss"))),
              meanwhile(lambda: self.assertEqual(ask(node, "PUT", "/kv/other", "v")[0], 200))):
            yield
            index = node.put("other", "v")
            wait_for("a checkpoint", lambda: node.status()["durable_index"] >= index)
        print(f"{self.id()}: peak of {max(used) >> 20} MiB")
        self.assertEqual(self.figure("memory.oom_control", "oom_kill"), 0)

    def delete_largest_range(self, node, limit, text):
        node.expect_limits("request_size")
        keys = names(limit + 1, self.KEY_BYTES)
        fill(node, keys, self.VALUE_BYTES)
        self.assert_refused(ask(node, "DELETE", "/kv?prefix=k/"), 413, text)
        self.assertEqual(ask(node, "DELETE", f"/kv/{keys[0]}")[0], 200)
        since = node.put("k", "v") + 1
        with self.surviving(node):
            self.assertEqual(json.loads(ask(node, "DELETE", "/kv?prefix=k/")[1])["deleted"], limit)
            self.assertEqual(len(watch_etcd(node, since).events), limit)


class SmallMemory(Memory):
    DELETED, STEP, SHORT_KEY_BYTES = 49152, 12288, 88
    SHORT = f"at most {DELETED} keys of 1 KiB, or {LIMIT} short ones"

    def test_largest_range(self):
        self.delete_largest_range(*self.start_limited(256), self.DELETED, self.SHORT)

    def test_largest_revocation_and_a_larger_expiry(self):
        """The keys of the two leases share their leaves."""
        node, = self.start_limited(256)
        node.expect_limits("request_size")
        keys, scattered, rest = names(2 * self.DELETED, self.KEY_BYTES), grant(node), grant(node, "3s")
        with renewing(node, rest):
            fill(node, keys, self.VALUE_BYTES, lease=rest)
            fill(node, [*keys[::2], "k/more"], self.VALUE_BYTES, lease=scattered)
            self.assert_refused(ask(node, "DELETE", f"/leases/{scattered}"), 413, self.SHORT)
            fill(node, ["k/more"], lease=rest)
            with self.surviving(node):
                self.assertEqual(ask(node, "DELETE", f"/leases/{scattered}")[0], 200)
            since = node.put("k", "v") + 1
        with self.surviving(node):
            steps = collections.Counter(revision for _, revision in watch_http(node, since, self.DELETED + 1))
        self.assertEqual((list(steps.values()), count(node)), ([self.STEP] * 4 + [1], 0))

    def delete_short_keys(self, keys):
        """As a range, and by an expiry, each in one revision."""
        node, = self.start_limited(256)
        fill(node, keys, 400)
        with self.surviving(node):
            self.assertEqual(json.loads(ask(node, "DELETE", "/kv?prefix=k/")[1])["deleted"], len(keys))
        lease = grant(node, "3s")
        with renewing(node, lease):
            fill(node, keys, 400, lease=lease)
            since = node.put("k", "v") + 1
        with self.surviving(node):
            wait_for("the expiry", lambda: ask(node, "GET", f"/kv/{keys[0]}")[0] == 404)
            self.assertEqual(len(watch_etcd(node, since).events), len(keys))

    def test_short_keys(self):
        self.delete_short_keys(names(60000))

    def test_most_short_keys(self):
        self.delete_short_keys(names(LIMIT, self.SHORT_KEY_BYTES))

    def test_small_writes_and_the_largest_ranges_in_a_large_file(self):
        """With more memory, its memtable and its changed pages could have 256 MiB each."""
        node, = self.start_limited(256)
        with self.surviving(node):
            for number in range(2200):
                node.put(f"large/{number}", "v" * 1_000_000)
            fill(node, [f"small/{number:06}" for number in range(100_000)], 1500)
            for top in "a", "b":
                fill(node, [f"{top}/{key}" for key in names(self.DELETED, self.KEY_BYTES - 2)], self.VALUE_BYTES)
            for top in "a", "b":
                self.assertEqual(json.loads(ask(node, "DELETE", f"/kv?prefix={top}/")[1])["deleted"], self.DELETED)

    def test_small_store_keeps_the_limit(self):
        node, = self.start_limited(256)
        node.expect_limits("request_size")  # until the node has a sample of the store's size
        lease = grant(node)
        fill(node, names(self.DELETED + 1), 10, lease=lease)
        wait_for("a sample", lambda: ask(node, "DELETE", f"/leases/{lease}")[0] == 200)
        self.assertEqual(count(node), 0)

    def test_member_that_is_down_counts(self):
        leader, _, small = self.start_limited(256, larger_nodes=2)
        leader.expect_limits("request_size")
        wait_for("a sample of each", lambda: all(member["samples"] for member in lines(leader, "/nodes")[0]["members"]))
        small.stop()
        fill(leader, names(self.DELETED + 1, self.KEY_BYTES), 0)
        self.assert_refused(ask(leader, "DELETE", "/kv?prefix=k/"), 413, self.SHORT)

    def test_doctor_shows_the_limit_and_a_kill(self):
        node, = self.start_limited(256)

        def findings():
            command = [f"{node.build}/conure-launch", "doctor", "--data-dir", node.data]
            output = subprocess.run(command, capture_output=True, text=True, check=False).stdout
            return "".join(re.findall(r"^\[.\] memory .*\n", output, re.M))
        self.assertRegex(findings(), r"GiB of memory are available\n\[\+\].* the node's limit is 256 MiB\n$")
        pid = node.pid("storaged")
        pathlib.Path(f"/proc/{pid}/oom_score_adj").write_text("1000")
        subprocess.call([*self.group.prefix, sys.executable, "-c", "b'x' * (300 << 20)"])
        if not self.figure("memory.oom_control", "oom_kill"):
            self.skipTest("the machine has swap space")
        wait_for("the end of storaged", lambda: not os.path.exists(f"/proc/{pid}"))
        self.assertRegex(findings(), r"limit is 256 MiB\n\[!\].* the kernel has killed a process in the node's cgroup")


class Upgrade(Memory):
    """The small node and one other have the release in $CONURE_PREVIOUS."""

    def test_both_releases_decide_alike(self):
        nodes = self.start_limited(256, larger_nodes=2, release=os.environ["CONURE_PREVIOUS"])
        self.cluster.expect_limits("request_size")
        nodes[0].stop()
        nodes[0].release = None
        nodes[0].start().shell("wait")
        for node in nodes[0], nodes[2]:
            fill(node, names(60000), 400)
            self.assertEqual(ask(node, "DELETE", "/kv?prefix=k/")[0], 200)
            self.assertEqual([count(each) for each in nodes], [0] * 3)
        fill(nodes[0], names(60000, self.KEY_BYTES))
        for node in nodes:
            wait_for("a sample of each", lambda: all(each["samples"] for each in lines(node, "/nodes")[0]["members"]))
            self.assert_refused(ask(node, "DELETE", "/kv?prefix=k/"), 413, SmallMemory.SHORT)
        self.assertEqual([count(node) for node in nodes], [60000] * 3)


class MinimalMemory(Memory):
    """The 2 GiB that the manual requires."""

    def test_largest_range(self):
        self.delete_largest_range(*self.start_limited(2048), LIMIT, f"a request deletes at most {LIMIT} keys")

    def test_largest_expiry(self):
        node, = self.start_limited(2048)
        lease = grant(node, "10s")
        with renewing(node, lease):
            fill(node, names(LIMIT, self.KEY_BYTES), self.VALUE_BYTES, lease=lease)
            since = node.put("k", "v") + 1
        with self.surviving(node):
            wait_for("the expiry", lambda: ask(node, "GET", "/kv/k/000000".ljust(4 + self.KEY_BYTES, "x"))[0] == 404)
            self.assertEqual(len(watch_etcd(node, since).events), LIMIT)
        self.assertEqual(count(node), 0)

    def test_largest_revocation_of_scattered_keys(self):
        """Each key shares its leaf with one that stays."""
        node, = self.start_limited(2048)
        keys, lease = names(2 * LIMIT, self.KEY_BYTES), grant(node)
        for first in range(0, len(keys), 1000):
            puts = [{"put": {"key": key, "value": "v" * self.VALUE_BYTES} | ({"lease": lease} if i % 2 else {})}
                    for i, key in enumerate(keys[first:first + 1000])]
            self.assertEqual(ask(node, "POST", "/txn", {"then": puts})[0], 200)
        with self.surviving(node):
            self.assertEqual(ask(node, "DELETE", f"/leases/{lease}")[0], 200)
        self.assertEqual(count(node), LIMIT)


if __name__ == "__main__":
    run_tests()
