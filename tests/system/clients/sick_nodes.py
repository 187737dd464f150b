#!/usr/bin/python3
"""A node that cannot serve what the others can sends its clients away (invariant 28).

usage: sick_nodes.py BUILD [CLASS[.TEST] ...]
"""
import concurrent.futures
import contextlib
import ctypes
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

import grpc

from support.lib.cluster import Cluster
from support.lib.etcd_clients import Grpc
from support.lib.etcd_messages import TYPES
from support.lib.http_client import refuses_connections, request, untagged
from support.lib.node import Node, output_of
from support.lib.process import Process, frozen
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
CLONE_NEWNS = 0x20000
CHART_PROBE = "GET /readyz?exclude=disk_full"


def etcdctl(nodes: list[Node], *words: str) -> list[str]:
    return ["etcdctl", "--endpoints=" + ",".join(node.etcd for node in nodes), f"--dial-timeout={PATIENCE_S}s",
            f"--command-timeout={PATIENCE_S}s", *words]


def diversions(node: Node, daemon: str = "etcdd") -> int:
    return sum("event=clients_sent_away" in line and daemon in line for line in node.output().splitlines())


def wait_until_diverting(node: Node) -> None:
    node.wait_until("both front ends send clients away", lambda: diversions(node) and diversions(node, "httpd"))


def watches_of(client: Grpc, *creates: dict):
    watch = client.channel.stream_stream("/etcdserverpb.Watch/Watch", None, TYPES["WatchResponse"].FromString)
    responses = watch((TYPES["WatchRequest"](create_request=each).SerializeToString() for each in creates),
                      **client.options)
    assert all(next(responses).created for _ in creates)
    return responses


class Base(unittest.TestCase):
    def begin(self, cluster: Cluster) -> None:
        self.cluster = self.enterContext(cluster)
        leader = cluster.leader()
        self.leader, self.node, self.other = (cluster.nodes[(leader + i) % 3] for i in range(3))
        self.leader.put("k", "old")
        self.assertEqual(Grpc(self.node.etcd).call("Range", key=b"k").kvs[0].value, b"old")

    def check_not_ready(self, node: Node) -> None:
        for address, line in (node.http, CHART_PROBE), (node.etcd, "GET /readyz"), (node.etcd, "GET /health"):
            self.assertEqual(request(address, line)[0], 503)

    def check_spreading_client(self, method: str) -> None:
        """Its calls succeed, although it gets a connection to the sick node again and again, and retries no error."""
        options = [("grpc.lb_policy_name", "round_robin"), ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 1)]

        def refusals() -> int:
            lines = request(self.node.etcd, "GET /metrics")[1].decode().splitlines()
            return sum(int(line.split()[-1]) for line in lines if line.startswith("grpc_server_handled_total")
                       and f'"{method}"' in line and '"Unavailable"' in line)

        with grpc.insecure_channel("ipv4:" + ",".join(self.cluster.addresses), options) as channel:
            call, enough = channel.unary_unary(f"/etcdserverpb.KV/{method}"), refusals() + 2
            wait_for("two calls were refused", lambda: call(b"\n\1p", timeout=PATIENCE_S) and refusals() >= enough)

    def check_only_client(self) -> None:
        """It knows only the sick node, which forwards its writes and renewals."""
        client = Grpc(self.node.etcd)
        lease = client.call("LeaseGrant", TTL=600).ID
        client.call("Put", key=b"leased", lease=lease)
        self.assertIn("TTL(600)", output_of(*etcdctl([self.node], "lease", "keep-alive", "--once", f"{lease:x}")))


class Daemons(Base):
    def setUp(self) -> None:
        self.begin(Cluster(BUILD, follower_mode="forward"))

    def test_frozen_storaged(self) -> None:
        """Nothing is written until the node has noticed it."""
        self.leader.ask("POST", "/locks/busy?ttl=600s", "")
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        waiter = pool.submit(request, self.node.http, "POST /locks/busy?ttl=600s&wait=60s")
        client = Grpc(self.node.etcd, timeout=PATIENCE_S)
        client.call("Lock", name=b"busy")
        etcd_waiter = client.start("Lock", name=b"busy")
        events = self.enterContext(self.node.open("/watch?key=k"))
        watch = self.enterContext(Process("watch", *etcdctl([self.node], "watch", "k", "--rev=1")))
        watch.wait_until("it watches", lambda: "old" in watch.output())
        wait_for("both wait", lambda: self.node.figures()["conure_http_lock_waits"]
                 and client.call("Range", key=b"busy/", range_end=b"busy0").count == 2)

        with frozen(self.node.child.pid, self.node.pid("storaged")):  # so the launcher does not replace it
            self.assertIn(b": unavailable: clients are sent to other members: storaged", events.read())
            self.assertEqual(waiter.result()[0], 503)
            self.assertEqual(etcd_waiter.exception().code(), grpc.StatusCode.UNAVAILABLE)
            self.leader.put("k", "meanwhile")
            self.check_spreading_client("Range")
            self.check_only_client()
            with self.node.open("/status") as response:
                self.assertEqual(json.load(response)["node_id"], self.node.name)
        self.node.wait_until_ready()
        self.leader.put("k", "new")
        watch.wait_until("it has resumed", lambda: "new" in watch.output())
        self.assertEqual(watch.output().split(), "PUT k old PUT k meanwhile PUT k new".split())
        self.assertEqual(diversions(self.node), 1)

    def launch(self, *words: str) -> None:
        output_of(f"{BUILD}/conure-launch", f"--data-dir={self.node.data}", *words)

    def test_grpc_clients_stay_away_without_raftd(self) -> None:
        """As after a dead disk. These clients would not retry a refused request."""
        self.enterContext(frozen(self.node.child.pid))  # so the launcher does not replace it
        os.kill(self.node.pid("raftd"), signal.SIGKILL)

        def is_shut_out() -> bool:
            client = Grpc(self.node.etcd)
            return "failed to connect" in str(client.start("Status").exception())

        wait_for("connections fail", is_shut_out)
        large = TYPES["PutRequest"](key=b"large", value=bytes(300_000)).SerializeToString()
        for policy in "pick_first", "round_robin":
            options = [("grpc.lb_policy_name", policy), *Grpc.OPTIONS]
            with grpc.insecure_channel(f"ipv4:{self.node.etcd},{self.leader.etcd}", options) as channel:
                for _ in range(4):
                    channel.unary_unary("/etcdserverpb.KV/Put")(large, timeout=PATIENCE_S)
                    self.assertTrue(is_shut_out())
        self.assertEqual(self.node.ask("GET", "/kv/k?stale=true"), "old")
        self.assertEqual(request(self.node.etcd, "GET /metrics")[0], 200)
        os.kill(self.node.child.pid, signal.SIGCONT)
        self.assertEqual(output_of(*etcdctl([self.node], "get", "k")), "k\nold")

    def test_stopped_raftd_leaves_serializable_reads(self) -> None:
        self.launch("stop", "raftd")
        wait_until_diverting(self.node)
        self.assertEqual(Grpc(self.node.etcd).call("Range", key=b"k", serializable=True).kvs[0].value, b"old")
        self.check_spreading_client("Put")

    def test_quiet_watches_learn_their_revision_before_they_end(self) -> None:
        """If they want progress. The watch of `busy` gets none, or an old Go client would see an event twice."""
        for ending in [("restart", "etcdd"), ("restart", "httpd")], [("stop", "storaged")]:
            self.node.wait_until_ready()
            client = Grpc(self.node.etcd)
            responses = watches_of(client, *({"key": key, "progress_notify": True} for key in (b"k", b"busy")))
            plain = watches_of(client, {"key": b"k"})
            events = self.enterContext(self.node.open("/watch?key=k"))
            self.leader.put("busy", "1")
            self.assertEqual(next(responses).watch_id, 1)
            revision = self.leader.put("busy", "2")
            self.assertEqual(next(responses).events[0].kv.mod_revision, revision)
            for words in ending:
                self.launch(*words)
            last = next(responses)
            self.assertEqual((last.watch_id, len(last.events)), (0, 0))
            self.assertGreaterEqual(last.header.revision, revision)
            self.assertRaisesRegex(grpc.RpcError, "server stopped", next, plain)
            with self.assertRaisesRegex(grpc.RpcError, "server stopped"):
                for later in responses:  # after an election
                    self.assertGreater(later.header.revision, revision)
            last_id = events.read().decode().rpartition("id: ")[2].split()[0]
            self.assertGreaterEqual(int(untagged(last_id)), revision)

    def test_quorum_loss(self) -> None:
        """Silent members may be behind a partition. Members that refuse connections are down."""
        before = len(self.node.output())
        with frozen(*self.leader.pids(), *self.other.pids()):
            wait_until_diverting(self.node)
            self.check_not_ready(self.node)
            self.assertEqual(output_of(*etcdctl([self.node], "get", "k", "--consistency=s")), "k\nold")
            stale = [{"request_range": {"key": b"k", "serializable": True}}]
            self.assertEqual(Grpc(self.node.etcd).call("Txn", success=stale).responses[0].response_range.count, 1)
            self.assertIn("no leader", output_of(*etcdctl([self.node], "endpoint", "status")))
            self.assertEqual(self.node.ask("GET", "/kv/k?stale=true"), "old")
            self.leader.kill()
            self.other.kill()  # while it is frozen, or the quorum would return for a moment
        self.node.wait_until("it takes clients back", lambda: self.node.output().count("event=clients_taken_back") >= 2)
        with self.assertRaisesRegex(grpc.RpcError, "no leader"):
            Grpc(self.node.etcd).call("Put", key=b"k")

        def logged(text: str) -> int:
            return self.node.output()[before:].count(text)

        self.node.wait_until("it logs the loss", lambda: logged("event=majority_lost"))
        self.assertTrue(logged("1 of 3 members is reachable, 2 are needed; start the others"))
        self.assertLessEqual(logged("role=pre_candidate"), 2)  # not for each election that it begins
        self.other.spawn()
        self.node.wait_until("it logs the return", lambda: logged("event=majority_back"))
        self.assertEqual((logged("event=majority_lost"), logged("event=majority_back")), (1, 1))


class FailedStart(Base):
    def test_port_stays_shut_until_raftd_starts_again(self) -> None:
        programs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "launch", "admin", "storaged", "raftd", "httpd", "etcdd", "repl":
            shutil.copy(f"{BUILD}/conure-{name}", programs)
        self.begin(Cluster(str(programs), "--etcd-processes=2"))
        raftd = programs / "conure-raftd"
        raftd.rename(programs / "away")
        raftd.symlink_to("/bin/false")

        def logged(text: str) -> int:
            return self.node.output().count(text)

        os.kill(self.node.pid("raftd"), signal.SIGKILL)
        self.node.wait_until("both etcdds have noticed it", lambda: diversions(self.node) == 2)
        wait_for("the port is shut", lambda: refuses_connections(self.node.etcd))
        os.kill(self.node.pid("etcdd"), signal.SIGKILL)
        self.node.wait_until("etcdd is back", lambda: logged("event=child_ready child=etcdd ") == 2)
        starts = logged("event=child_started child=raftd")
        self.node.wait_until("raftd has failed again", lambda: self.assertTrue(refuses_connections(self.node.etcd))
                             or logged("event=child_started child=raftd") >= max(starts + 1, 6))
        (programs / "away").rename(raftd)
        self.assertEqual(output_of(*etcdctl([self.node], "get", "k")), "k\nold")


class Disks(Base):
    def setUp(self) -> None:
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) or subprocess.run(["mount", "--make-rprivate", "/"]).returncode:
            self.skipTest("cannot mount file systems")
        cluster = Cluster(BUILD)
        self.addCleanup(shutil.rmtree, cluster.folder, ignore_errors=True)
        for node in cluster.nodes:
            node.data.mkdir()
            output_of("mount", "-t", "tmpfs", "-o", "mode=0700,size=256m", "tmpfs", node.data)
            self.addCleanup(output_of, "umount", "--lazy", node.data)
        self.begin(cluster)

    def fill(self, node: Node, left_bytes: int = 8 << 20) -> None:
        """By default, it leaves half of what is reserved for deletes."""
        with open(node.data / "filled", "ab") as file, contextlib.suppress(OSError):
            os.posix_fallocate(file.fileno(), file.tell(), shutil.disk_usage(node.data).free - left_bytes)

    def test_log_of_a_follower_has_no_space(self) -> None:
        """Each put has a new key. For a single key, the node could reuse the space of its ballast for ever."""
        def is_stalled() -> bool:
            self.fill(self.node, 0)  # also what the node releases
            if (index := self.leader.status()["applied_index"]) < self.node.status()["applied_index"] + 10:
                self.leader.put(f"large/{index}", bytes(10**6))
            return self.node.output().count("clients=reads_drained") >= 2

        self.node.wait_until("it cannot serve reads", is_stalled)
        self.check_spreading_client("Range")
        self.check_only_client()

    def test_one_and_then_all_are_full(self) -> None:
        self.fill(self.node)
        wait_until_diverting(self.node)
        self.check_not_ready(self.node)
        self.assertIn(self.node.etcd, output_of(*etcdctl([self.node], "endpoint", "status")))
        only_client = Grpc(self.node.etcd)
        only_client.call("Put", key=b"leased", lease=only_client.call("LeaseGrant", TTL=600).ID)
        self.assertEqual(only_client.call("Range", key=b"leased").count, 1)

        self.fill(self.other)
        self.fill(self.leader)
        for node in self.cluster.nodes:
            node.wait_until("it is full, but gets clients", lambda: request(node.http, "GET /readyz")[0] == 503
                            and request(node.http, CHART_PROBE)[0] == request(node.etcd, "GET /readyz")[0] == 200)
        self.assertEqual(output_of(*etcdctl([self.node], "del", "k")), "1")
        self.assertEqual(request(self.node.http, "GET /readyz?exclude=leader")[0], 400)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
