#!/usr/bin/python3
"""A lock has one holder: lease ids do not repeat, a stored result belongs to its client, and a call that was cancelled
does not take a lock.

usage: one_holder.py BUILD [CASE...]

The case Upgrade needs the programs of the previous release in $CONURE_PREVIOUS.
"""
import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import shutil
import socket
import subprocess
import sys
import unittest
import uuid

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Grpc
from support.lib.http_client import bearer, connect, exchange, figures, request
from support.lib.node import STABLE_LEADER, Node
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
FLAGS = *STABLE_LEADER, "--follower-mode=forward"
NAMES = (f"lock{number}" for number in itertools.count())
# A kernel that was rolled back repeats its random numbers.
SAME_NUMBERS = """#include <string.h>
long getrandom(void *into, unsigned long bytes, unsigned flags) { memset(into, 7, bytes); return bytes; }"""


def send(address, line, key, token=None, body=None):
    """A request with an Idempotency-Key. Returns the status, the ETag and the body."""
    status, headers, text = exchange(address, *line.split(), body, bearer(token) | {"Idempotency-Key": key})
    return status, headers["ETag"], text


def queue_of(node, name):
    shown = json.loads(node.ask("GET", f"/locks/{name}"))
    return [shown["owner"]["lease"], *shown["queue"]] if shown["owner"] else []


def join(node, name):
    """Returns a lease in the queue of the lock, which stays there because its request has an Idempotency-Key."""
    length = len(queue_of(node, name))
    with contextlib.closing(connect(node.http)) as connection:
        connection.request("POST", f"/locks/{name}?ttl=1h&wait=1h", headers={"Idempotency-Key": str(uuid.uuid4())})
        return wait_for("the client is in the queue", lambda: queue_of(node, name)[length:])[0]


def new_leases(node):
    """One from each request that creates a lease."""
    key = base64.b64decode(node.v3("lock/lock", name=next(NAMES).encode())["key"]).decode()
    return [node.grant(), int(node.v3("lease/grant", TTL=3600)["ID"]), int(key.split("/")[1], 16),
            json.loads(node.ask("POST", f"/locks/{next(NAMES)}?ttl=1h"))["lease"], join(node, "held")]


class LeaseIds(unittest.TestCase):
    def check_unknown(self, node, old):
        new = [lease for _ in range(3) for lease in new_leases(node)]
        self.assertFalse(set(old) & set(new))
        for lease in old + new:
            self.assertEqual(f"{float(lease):.15g}", str(lease))
            self.assertEqual(request(node.http, f"POST /leases/{lease}")[0], 404 if lease in old else 200)

    def test_after_a_lost_volume_a_rollback_and_a_restore(self):
        with Node(BUILD) as node:
            old = new_leases(node)
            node.stop()
            shutil.rmtree(node.data)
            self.check_unknown(node.start(), old)
            backup, copy = node.folder / "backup", node.folder / "copy"
            node.shell("backup", backup)
            node.stop()
            shutil.copytree(node.data, copy, symlinks=True, ignore=shutil.ignore_patterns("run"))
            old = new_leases(node.start())
            node.stop()
            shutil.rmtree(node.data)
            copy.rename(node.data)
            self.check_unknown(node.start(), old)
            node.stop()
            shutil.rmtree(node.data)
            node.restore(backup)
            self.check_unknown(node.start(), old)

    def test_the_first_lease_of_a_new_node(self):
        """Its client has been waiting for the node."""
        def grant(address, target, body=None):
            while node.is_running():
                with contextlib.suppress(OSError):
                    status, text = request(address, f"POST {target}", body=body)
                    if status == 200:
                        return int({name.lower(): value for name, value in json.loads(text).items()}["id"])

        for _ in range(3):
            with contextlib.closing(Node(BUILD).spawn()) as node, concurrent.futures.ThreadPoolExecutor() as pool:
                for first in (pool.submit(grant, node.http, "/leases?ttl=1h"),
                              pool.submit(grant, node.etcd, "/v3/lease/grant", '{"TTL":60}')):
                    self.assertGreater(first.result(), 100 * 1024, "it is derived from an index")

    def test_when_the_random_numbers_repeat(self):
        with contextlib.closing(Node(BUILD, "--http-processes=1", has_etcd=False)) as node:
            library = node.folder / "same.so"
            subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=SAME_NUMBERS.encode(),
                           check=True)
            node.environment = {"LD_PRELOAD": str(library), "ASAN_OPTIONS": "verify_asan_link_order=0"}
            old = node.start().grant()
            node.stop()
            shutil.rmtree(node.data)
            self.assertNotEqual(node.start().grant(), old)

    def test_clients_wait_in_order_and_learn_that_their_lease_is_gone(self):
        with Node(BUILD) as node, contextlib.closing(connect(node.http)) as last:
            leases = [join(node, "job") for _ in range(20)]
            self.assertEqual(queue_of(node, "job"), leases)
            last.request("POST", "/locks/job?ttl=1h&wait=1h")
            node.ask("DELETE", f"/leases/{wait_for('a further client', lambda: queue_of(node, 'job')[20:])[0]}")
            self.assertEqual(last.getresponse().status, 410)


class IdempotencyKeys(unittest.TestCase):
    def test_no_route_returns_the_result_of_another_client(self):
        with Node(BUILD) as node:
            def create_token(name):
                return node.shell("token", "create", name, "--all")

            lease, held = node.grant(), join(node, "held")
            ann, bob, _ = map(create_token, ("ann", "bob", "unused"))
            rows = [("PUT /kv/a", "1"), ("POST /txn", '{"then":[{"get":{"key":"a"}},{"delete":{"key":"b"}}]}'),
                    ("DELETE /kv/a", None), ("DELETE /kv?prefix=a", None), ("POST /leases?ttl=1h", None),
                    (f"DELETE /leases/{lease}", None), ("POST /locks/job?ttl=1h", None),
                    ("POST /locks/free?ttl=1h&wait=1h", None), (f"DELETE /locks/held?lease={held}", None),
                    ("DELETE /tokens/unused", None)]
            for line, body in rows:
                with self.subTest(line):
                    first = send(node.http, line, line, ann, body)
                    self.assertEqual(first[0], 200, first)
                    self.assertEqual(send(node.http, line, line, bob, body)[0], 422)
                    self.assertEqual(send(node.admin_socket, line, line, None, body)[0], 422)
                    self.assertEqual(send(node.http, line, line, ann, body), first)
            self.assertEqual([send(node.etcd, "POST /v3/lease/grant", "etcd", token, '{"TTL":60}')[0] == 200
                              for token in (ann, bob, ann)], [True, False, True])

            node.shell("token", "delete", "ann")
            self.assertEqual(send(node.http, "PUT /kv/a", "PUT /kv/a", create_token("ann"), "1")[0], 422)
            self.assertEqual(request(node.http, "GET /kv/a", bob)[0], 404, "it was applied twice")


class Upgrade(unittest.TestCase):
    def test_retries_and_queues_continue(self):
        with contextlib.closing(Cluster(BUILD, *FLAGS)) as cluster:
            def upgrade(node):
                node.stop()
                node.release = None
                node.start()
                cluster.wait_until_healthy()

            def write_and_retry():
                for node in cluster.nodes:
                    key = next(NAMES)
                    results[key] = send(node.http, "POST /leases?ttl=1h", key, ann)
                    self.assertEqual(results[key][0], 200)
                    with contextlib.closing(connect(node.http)) as connection:
                        connection.request("POST", "/locks/job?ttl=1h&wait=1h",
                                           headers=bearer(ann) | {"Idempotency-Key": next(NAMES)})
                        queue.extend(wait_for("the client is in the queue", lambda: shown()[len(queue):]))
                self.assertEqual(shown(), queue)
                for node, (key, result) in itertools.product(cluster.nodes, results.items()):
                    self.assertEqual(send(node.http, "POST /leases?ttl=1h", key, ann), result)
                wait_for("equal states", lambda: len({node.status()["state_hash"] for node in cluster.nodes}) == 1)

            def shown():
                lock = json.loads(cluster.nodes[0].admin_get("/locks/job"))
                return [lock["owner"]["lease"], *lock["queue"]] if lock["owner"] else []

            for node in cluster.nodes:
                node.release = os.environ["CONURE_PREVIOUS"]
            cluster.start()
            ann, bob = (cluster.nodes[0].shell("token", "create", name, "--all") for name in ("ann", "bob"))
            results, queue = {}, []
            for node in cluster.nodes:
                write_and_retry()
                upgrade(node)
            cluster.nodes[0].shell("wait", "3")
            cluster.nodes[0].shell("finish-upgrade")
            write_and_retry()
            self.assertEqual(send(cluster.nodes[0].http, "POST /leases?ttl=1h", [*results][-1], bob)[0], 422)
            self.assertGreater(queue[-1], 1024 * cluster.nodes[0].figures()["conure_raft_last_log_index"])


class Calls(unittest.TestCase):
    """Each test has a lock `name` and a lease, whose key is `key`."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD, *FLAGS)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start()

    def setUp(self):
        leader = self.cluster.leader()
        self.node, self.followers = self.cluster.nodes[leader], [self.cluster.nodes[leader - i] for i in (1, 2)]
        self.client = Grpc(self.node.etcd)
        self.client.call("Put", key=b"etcdd has written before")
        self.begin()

    def begin(self, is_held=False):
        self.name, self.lease = next(NAMES).encode(), self.node.grant()
        self.key = b"%s/%x" % (self.name, self.lease)
        self.owner = is_held and self.client.call("Lock", name=self.name, lease=self.node.grant()).key

    def lock(self, client=None, method="Lock"):
        return (client or self.client).start(method, name=self.name, lease=self.lease)

    def stored(self):
        """The record of the key, after all earlier entries."""
        self.client.call("Put", key=b"later")
        return [*self.client.call("Range", key=self.key).kvs]

    def settle(self):
        """A withdrawal has two steps, each of which is sent before the response to a later write."""
        return [self.stored() for _ in range(3)][-1]

    def no_quorum(self):
        return frozen(*(node.pid("raftd") for node in self.followers))

    @contextlib.contextmanager
    def until_more(self, count):
        before = count()
        yield
        wait_for(count.__doc__, lambda: count() > before)

    def entries(self):
        """the write is in the log"""
        return self.node.figures()["conure_raft_last_log_index"]

    def calls(self, state):
        lines = request(self.node.etcd, "GET /metrics")[1].decode().splitlines()
        return figures("\n".join(line for line in lines if "v3lockpb" in line or "v3electionpb" in line)).get(
            f"grpc_server_{state}_total", 0)

    def started_calls(self):
        """the call has arrived"""
        return self.calls("started")

    def ended_calls(self):
        """the call has ended"""
        return self.calls("handled")

    def cancel_in_flight(self, method="Lock"):
        with self.until_more(self.entries), self.until_more(self.started_calls):
            call = self.lock(method=method)
        with self.until_more(self.ended_calls):
            call.cancel()


class Cancelled(Calls):
    def close_in_flight(self):
        client = Grpc(self.node.etcd)
        with self.until_more(self.entries), self.until_more(self.started_calls):
            call = self.lock(client)
        with self.until_more(self.ended_calls):
            client.channel.close()
        self.assertTrue(call.exception())

    def close_json_in_flight(self):
        connection = connect(self.node.etcd)
        with self.until_more(self.entries):
            connection.request("POST", "/v3/lock/lock",
                               json.dumps({"name": base64.b64encode(self.name).decode(), "lease": self.lease}))
        connection.sock.shutdown(socket.SHUT_WR)
        self.assertEqual(connection.sock.recv(1), b"")
        connection.close()

    def miss_deadline(self):
        """The client's deadline is over first, so the node may notice it later."""
        self.assertEqual(self.lock(Grpc(self.node.etcd, timeout=0.3)).exception().code(),
                         grpc.StatusCode.DEADLINE_EXCEEDED)
        wait_for("the call has ended", lambda: self.ended_calls() == self.started_calls())

    def test_before_the_commit(self):
        ways = {"Lock": self.cancel_in_flight, "Campaign": lambda: self.cancel_in_flight("Campaign"),
                "connection": self.close_in_flight, "JSON": self.close_json_in_flight, "deadline": self.miss_deadline}
        for (way, leave), is_held in itertools.product(ways.items(), (False, True)):
            with self.subTest(way, is_held=is_held):
                self.begin(is_held)
                with self.no_quorum():
                    leave()
                wait_for("the key is gone", lambda: not self.stored())

    def test_a_retry_keeps_its_key(self):
        for node, is_held in itertools.product((self.node, self.followers[0]), (False, True)):
            with self.subTest(node.name, is_held=is_held):
                self.begin(is_held)
                with self.no_quorum():
                    self.cancel_in_flight()
                    retry = self.lock(Grpc(node.etcd))
                if is_held:
                    wait_for("the retry waits", self.settle)
                    self.client.call("Unlock", key=self.owner)
                self.assertEqual(retry.result().key, self.key)
                self.assertTrue(self.settle())

    def test_a_retry_keeps_its_place_if_the_first_call_ends_later(self):
        self.begin(is_held=True)
        first = self.lock()
        created = wait_for("the first call waits", self.stored)[0].create_revision
        retry = self.lock(Grpc(self.followers[0].etcd))
        wait_for("the retry has written the key", lambda: self.stored()[0].version == 2)
        with self.until_more(self.ended_calls):
            first.cancel()
        self.assertEqual([kv.create_revision for kv in self.settle()], [created])
        retry.cancel()
        wait_for("the key is gone", lambda: not self.stored())

    def test_a_cancelled_retry_does_not_take_the_lock_from_the_first_call(self):
        self.begin(is_held=True)
        first = self.lock()
        wait_for("the first call waits", self.stored)
        retry = self.lock(Grpc(self.followers[0].etcd))
        wait_for("the retry has written the key", lambda: self.stored()[0].version == 2)
        with frozen(*self.followers[0].pids("etcdd")):
            retry.cancel()
            self.client.call("Unlock", key=self.owner)
            first.result()
        self.client = Grpc(self.followers[0].etcd)
        self.assertTrue(self.settle())

    def test_all_attempts_are_cancelled(self):
        """Few messages may be in flight, so the last attempts are never sent."""
        with self.no_quorum():
            self.cancel_in_flight()
            for _ in range(4):
                with self.until_more(self.started_calls):
                    call = self.lock()
                with self.until_more(self.ended_calls):
                    call.cancel()
        self.settle()
        wait_for("the key is gone", lambda: not self.stored())

    def test_the_holder_keeps_its_lock(self):
        self.lock().result()
        with self.no_quorum():
            self.cancel_in_flight()
        self.assertTrue(self.settle())

    def test_a_further_campaign_changes_the_value(self):
        revisions = {self.client.call("Campaign", name=self.name, lease=self.lease, value=value).leader.rev
                     for value in (b"a", b"b")}
        self.assertEqual([(kv.create_revision, kv.value) for kv in self.stored()], [(*revisions, b"b")])

    def test_a_client_of_the_http_api_that_has_left(self):
        with self.no_quorum(), contextlib.closing(connect(self.node.http)) as connection, self.until_more(self.entries):
            connection.request("POST", "/locks/job?ttl=1h&wait=1h")
        self.stored()
        wait_for("the lock is free", lambda: not queue_of(self.node, "job"))


class Outages(Calls):
    def test_the_write_times_out(self):
        """The launchers are frozen, too. Otherwise they would restart raftd before the write has timed out."""
        with frozen(*(node.pid("launch") for node in self.followers)), self.no_quorum():
            self.assertEqual(self.lock().exception().code(), grpc.StatusCode.UNAVAILABLE)
        self.cluster.wait_until_healthy()
        wait_for("the key is gone", lambda: not self.stored())

    def test_raftd_is_restarted(self):
        with self.no_quorum():
            with self.until_more(self.entries):
                call = self.lock()
            os.kill(self.node.pid("raftd"), 9)
            self.assertEqual(call.exception().code(), grpc.StatusCode.UNAVAILABLE)
        self.cluster.wait_until_healthy()
        wait_for("the key is gone", lambda: not self.settle())


if __name__ == "__main__":
    run_tests(argv=[sys.argv[0], *sys.argv[2:]])
