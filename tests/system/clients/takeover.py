#!/usr/bin/python3
"""A restored node serves etcd clients at once, nodes that still join it attract none, and a move locks none out.

usage: takeover.py BUILD [CLASS[.TEST] ...]
"""
import os
import select
import shutil
import socket
import subprocess
import sys
import unittest

from support.lib.cluster import HOSTS, Cluster
from support.lib.etcd_clients import Grpc
from support.lib.etcd_messages import TYPES
from support.lib.http_client import request
from support.lib.node import EtcdNode, Node, new_secret, output_of
from support.lib.process import Process
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
ELECTION_S = 2 * PATIENCE_S
SETTINGS = b"\0\0\0\4\0\0\0\0\0"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + SETTINGS


class RoundRobin(Grpc):
    """Like etcd's Go client, but without retries, which would hide an error."""
    OPTIONS = [*Grpc.OPTIONS, ("grpc.lb_policy_name", "round_robin")]


def stream(client, path, name, **fields):
    method = client.channel.stream_stream(path, None, TYPES[f"{name}Response"].FromString)
    return method(iter([TYPES[f"{name}Request"](**fields).SerializeToString()]), **client.options)


def disk_waits(pid):
    with open(f"/proc/{pid}/stat") as file:
        return int(file.read().split()[11])


class ColdStore(unittest.TestCase):
    def test_copy_does_not_wait_for_each_page(self):
        """A backup is read like the snapshot for a node that joins."""
        node, pages = Node(BUILD), 4000
        self.addCleanup(node.close)
        with Node(BUILD) as source:
            for start in range(0, pages // 2, 100):
                Grpc(source.etcd).call("Txn", success=[{"request_put": {"key": b"%d" % i, "value": bytes(5000)}}
                                                       for i in range(start, start + 100)])
            source.shell("backup", node.folder / "backup")
        node.restore(node.folder / "backup")
        with open(node.data / "store/conure.db") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        node.start()
        before = disk_waits(node.pid("storaged"))
        node.shell("backup", node.folder / "copy")
        waits = disk_waits(node.pid("storaged")) - before
        self.assertLess(waits, pages / 2)


class Takeover(unittest.TestCase):
    def setUp(self):
        """The second node has no seeds, so it waits until the test adds it."""
        cluster = Cluster(BUILD, f"--election-timeout={ELECTION_S}s", hosts=HOSTS[:2], bootstrap="false")
        self.addCleanup(cluster.close)
        self.first, self.second = cluster.nodes
        self.first.settings["seeds"], self.second.settings["seeds"] = f"{self.second.url},{self.first.url}", None
        with Node(BUILD) as source:
            Grpc(source.etcd).call("LeaseGrant", ID=7, TTL=5000)
            source.shell("backup", cluster.folder / "backup")
        self.first.restore(cluster.folder / "backup")

    def connect(self, node):
        """As a gRPC channel does, as soon as the port is open."""
        connection = self.enterContext(wait_for("the port", lambda: socket.create_connection(node.etcd.split(":"))))
        connection.settimeout(PATIENCE_S)
        connection.sendall(PREFACE)
        return connection

    def probe_with_http2(self, node):
        return output_of("curl", "-s", "--noproxy", "*", "--http2-prior-knowledge", "-m", str(PATIENCE_S), "-o",
                         "/dev/null", "-w", "%{http_code}", f"{node.etcd_url}/readyz")

    def test_first_node_waits_for_neither_an_election_nor_its_seeds(self):
        self.first.spawn()
        self.connect(self.first)
        client = Grpc(self.first.etcd, timeout=PATIENCE_S)
        client.call("Put", key=b"a", lease=7)
        self.assertEqual(next(stream(client, "/etcdserverpb.Lease/LeaseKeepAlive", "LeaseKeepAlive", ID=7)).TTL, 5000)

    def test_joining_node_is_used_only_when_it_has_joined(self):
        self.first.start()
        self.second.spawn()
        held = self.connect(self.second)
        self.assertEqual(request(self.second.etcd, "GET /readyz")[0], 503)
        self.assertEqual(self.probe_with_http2(self.second), "503")
        client = RoundRobin(f"ipv4:{self.second.etcd},{self.first.etcd}")
        headers = [client.call("Put", key=b"a", value=b"%d" % i).header for i in range(20)]
        self.assertEqual(len({header.member_id for header in headers}), 1)
        self.assertEqual(select.select([held], [], [], 0)[0], [])

        self.second.wait_until("waiting", lambda: self.second.status()["membership"] == "waiting")
        self.first.shell("join", self.second.name, self.second.raft)
        self.assertEqual(held.recv(len(SETTINGS), socket.MSG_WAITALL)[3:], SETTINGS[3:])
        wait_for("both nodes are used", lambda: client.call("Put", key=b"b").header.member_id != headers[0].member_id)
        values = []
        for response in stream(Grpc(self.second.etcd), "/etcdserverpb.Watch/Watch", "Watch",
                               create_request={"key": b"a", "start_revision": headers[0].revision}):
            self.assertFalse(response.canceled)
            values += [int(event.kv.value) for event in response.events]
            if len(values) >= len(headers):
                break
        self.assertEqual(values, list(range(len(headers))))

    def test_node_that_stops_closes_a_held_connection_without_settings(self):
        self.second.spawn()
        held = self.connect(self.second)
        self.probe_with_http2(self.second)  # connections are accepted in order
        self.second.stop()
        self.assertEqual(held.recv(1), b"")


@unittest.skipUnless(shutil.which("etcd"), "needs etcd")
class Access(unittest.TestCase):
    """The clients of an etcd without users and certificates keep their access."""

    def test_no_setting_and_no_token_locks_them_out(self):
        etcd, node = self.enterContext(EtcdNode()), Node(BUILD, bootstrap="false", etcd_trust_local_users="true")
        self.addCleanup(node.close)
        follow = [f"{BUILD}/conure-launch", "restore", f"--follow={etcd.etcd_url}", *node.command()[1:]]
        remote = node.etcd.replace("127.0.0.1", "[::ffff:127.0.0.1]")  # the checks do not know that it is local
        for flag, text in ((f"--initial-token-file={new_secret(BUILD, 'token', node.folder / 'token')}", "lock out"),
                           (f"--etcd-addr={remote}", "other machines would be refused")):
            done = subprocess.run([*follow, flag, "--dry-run"], capture_output=True, text=True)
            self.assertRegex(done.stdout, rf"\[-\] users .*{text}")
        started = node.folder / "started"
        with Process("move", *follow, "--yes", f"--stop=kill -9 {etcd.child.pid}", f"--start=touch {started}") as move:
            move.wait_until("the start command", started.exists)
            node.spawn()
            self.assertEqual(move.child.wait(PATIENCE_S), 0)
            self.assertIn("none is needed", move.output())
        node.wait_until_ready().v3("kv/put", key=b"a")


@unittest.skipUnless(shutil.which("etcd"), "needs etcd")
class Operator(unittest.TestCase):
    def setUp(self):
        self.etcd, node = self.enterContext(EtcdNode()), Node(BUILD, bootstrap="false", etcd_trust_local_users="true")
        self.addCleanup(node.close)
        self.restore = [f"{BUILD}/conure-launch", "restore", *node.command()[1:]]
        self.follow = [*self.restore, f"--follow={self.etcd.etcd_url}"]

    def failure_of(self, *command, **options):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_prompt_of_the_stop_command_fails_at_once(self):
        master, terminal = os.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, terminal)
        output = self.failure_of("setsid", "--ctty", "--wait", *self.follow, "--yes", "--start=true",
                                 "--stop=read password < /dev/tty", stdin=terminal)
        self.assertRegex(output, "(?s)--stop has failed with status.*etcd serves as before")

    def test_snapshot_shows_the_long_ttl_among_many_leases(self):
        client = Grpc(self.etcd.etcd)
        for grant in [client.start("LeaseGrant", ID=i, TTL=1 << 28 if i == 255 else 5000) for i in range(1, 256)]:
            grant.result()
        self.assertRegex(self.failure_of(*self.follow, "--dry-run"),
                         "(?s)255, whose TTLs are checked in the snapshot.*00000000000000ff")

    def test_flag_is_no_endpoint(self):
        self.assertIn("needs the URL", self.failure_of(*self.restore, "--follow", "--dry-run"))


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
