#!/usr/bin/python3
"""`etcdctl member` on real clusters whose nodes have different ports.

usage: CONURE_BIN=BUILD etcd_members.py [CLASS[.TEST]]
       ETCD=PROGRAM etcd_members.py LikeEtcd            checks the expectations against etcd
"""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

import grpc

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "lib"))
from stores import running, servers  # noqa: E402

ETCD, BUILD = os.environ.get("ETCD"), os.environ.get("CONURE_BIN")
wait_for = servers.wait_for


def free_address():
    return f"127.0.0.1:{servers.free_port()}"


class Node(servers.Server):
    def __init__(self, folder, name):
        self.name, self.http, self.peer, self.client = name, free_address(), free_address(), free_address()
        super().__init__(folder, 1, BUILD)

    def start(self):
        """Tests call `run` when the member has been added."""

    def run(self, *others):
        data = f"--data-dir={self.folder}/data"
        if ETCD:
            cluster = ",".join(f"{node.name}=http://{node.peer}" for node in (self, *others))
            self.spawn(ETCD, f"--name={self.name}", data, f"--initial-cluster={cluster}",
                       f"--initial-cluster-state={'existing' if others else 'new'}", "--strict-reconfig-check=false",
                       f"--listen-client-urls=http://{self.client}", f"--advertise-client-urls=http://{self.client}",
                       f"--listen-peer-urls=http://{self.peer}", f"--initial-advertise-peer-urls=http://{self.peer}")
        else:
            self.spawn(f"{self.build}/conure-launch", f"--node-id={self.name}", data, f"--raft-addr={self.peer}",
                       f"--http-addr={self.http}", f"--etcd-addr={self.client}",
                       *(f"--seeds=http://{node.http}" for node in others[:1]))
        return self

    def ready(self):
        wait_for(self.name, lambda: self.status()["leader"] and (ETCD or servers.fetch(f"http://{self.http}/readyz")))
        return self

    def halt(self, wipe=False):
        self.children[0].terminate()
        self.children.pop().wait()
        if wipe:
            shutil.rmtree(f"{self.folder}/data")

    def ctl(self, *words):
        return output_of("etcdctl", f"--endpoints={self.client}", *words)

    def shell(self, *words):
        return output_of(f"{self.build}/conure-repl", "--server", f"http://{self.http}", *words)

    def status(self):
        return json.loads(servers.fetch(f"http://{self.client}/v3/maintenance/status", b"{}"))

    def id(self):
        return f"{int(self.status()['header']['member_id']):x}"

    def add(self, address, *flags):
        text = self.ctl("member", "add", "any", f"--peer-urls=http://{address}", *flags)
        assert " added to cluster " in text, text
        return text.split()[1]

    def update(self, member, address):
        return self.ctl("member", "update", member, f"--peer-urls=http://{address}")

    def members(self):
        return dict(line.partition(", ")[::2] for line in self.ctl("member", "list").splitlines())

    def shows(self, member, row):
        wait_for(f"{self.name} lists {row}", lambda: self.members().get(member) == row)

    def row(self, learner="false"):
        return f"started, {self.name}, http://{self.peer}, http://{self.client}, {learner}"

    def writes(self):
        wait_for(f"{self.name} writes", lambda: self.ctl("put", "k", "v") == "OK\n")


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60).stdout


class Base(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        self.nodes = [stack.enter_context(running(Node(folder, name))) for name in "abc"]


class LikeEtcd(Base):
    def test_life_of_a_learner(self):
        a, b, _ = self.nodes
        a.run().ready().writes()
        member = a.add(b.peer, "--learner")
        self.assertEqual(a.members(), {a.id(): a.row(), member: f"unstarted, , http://{b.peer}, , true"})
        self.assertIn("Peer URLs already exists", a.update(member, a.peer))
        self.assertIn("Peer URLs already exists", a.ctl("member", "add", "x", f"--peer-urls=http://{a.peer}"))
        self.assertIn("in sync with leader", a.ctl("member", "promote", member))

        self.assertEqual(b.run(a).ready().id(), member)
        a.shows(member, b.row("true"))
        a.ctl("put", "k", "new")
        wait_for("the learner has the key", lambda: b.ctl("get", "k", "--consistency=s") == "k\nnew\n")
        self.assertIn("rpc not supported for learner", b.ctl("put", "k", "v"))
        for method in ("KV/Range", "Cluster/MemberList", "Watch/Watch"):
            with grpc.insecure_channel(b.client) as channel, self.assertRaisesRegex(grpc.RpcError, "for learner"):
                next(channel.stream_stream(f"/etcdserverpb.{method}")(iter([b""]), timeout=20))
        self.assertIn("bad leader transferee", a.ctl("move-leader", member))
        self.assertTrue(b.status()["isLearner"])
        self.assertIn(f'To="{member}"', servers.fetch(f"http://{a.client}/metrics"))
        self.assertIn(f'server_id="{member}"', servers.fetch(f"http://{b.client}/metrics"))

        wait_for("the promotion", lambda: "promoted in cluster" in a.ctl("member", "promote", member))
        b.writes()
        self.assertEqual(b.members(), {a.id(): a.row(), member: b.row()})
        self.assertIn("can only promote a learner member\n", a.ctl("member", "promote", member))
        self.assertIn("removed from cluster", a.ctl("member", "remove", member))
        for text in (a.ctl("member", "remove", member), a.ctl("member", "promote", member), a.update(member, b.peer)):
            self.assertIn("member not found", text)
        self.assertNotEqual(a.add(b.peer, "--learner"), member)

    def test_move_and_restart(self):
        a, b, c = self.nodes
        second = a.run().ready().add(b.peer)
        b.run(a).ready().writes()
        third = b.add(free_address())
        self.assertIn("updated in cluster", b.update(third, c.peer))
        self.assertEqual(b.members()[third], f"unstarted, , http://{c.peer}, , false")
        a.peer, first = free_address(), a.id()
        self.assertIn("updated in cluster", b.update(first, a.peer))
        wait_for("b leads", lambda: a.ctl("move-leader", second) and int(b.status()["leader"]) == int(second, 16))
        a.writes()
        expected = {first: a.row(), second: b.row(), third: f"unstarted, , http://{c.peer}, , false"}
        self.assertEqual(a.members(), expected)
        a.halt()
        b.halt()
        for node in (a.run(), b.run()):
            node.ready().writes()
            self.assertEqual(node.members(), expected)
        self.assertEqual(c.run(a, b).ready().id(), third)
        a.shows(third, c.row())


class Native(Base):
    def test_unstarted_members(self):
        a, b, c = self.nodes
        member = a.run().ready().add(b.peer)
        self.assertIn("https://[::1]:1", a.ctl("member", "add", "x", f"--peer-urls=https://[::1]:1,http://{c.peer}"))
        self.assertEqual(a.ctl("put", "k", "v"), "OK\n")
        self.assertRegex(a.shell("members"), f"unstarted-{member} +staging +unstarted +- +{b.peer}")
        self.assertEqual(a.shell("remove", f"unstarted-{member}"), "OK\n")
        self.assertNotIn(member, a.members())

    def test_ids_of_replaced_and_removed_nodes(self):
        a, b, _ = self.nodes
        ids = [a.run().ready().add(b.peer, "--learner")]
        b.run(a).ready().halt(wipe=True)
        b.client, b.peer = free_address(), free_address()
        self.assertIn("updated in cluster", a.update(ids[0], b.peer))
        self.assertEqual(b.run(a).ready().id(), ids[0])
        a.shows(ids[0], b.row("true"))
        self.assertEqual(a.shell("remove", "b"), "OK\n")
        wait_for("the learner knows", lambda: '"removed"' in servers.fetch(f"http://{b.http}/status"))
        for _ in range(2):
            b.halt(wipe=True)
            ids.append(b.run(a).ready().id())
            self.assertEqual(a.shell("remove", "b"), "OK\n")
        self.assertEqual(len(set(ids)), 3)

    def test_nodes_outside_the_cluster_do_not_describe_it(self):
        a, b, _ = self.nodes
        b.run(a)
        wait_for("b serves", b.status)
        with grpc.insecure_channel(b.client) as channel:
            def refuses(method):
                with self.assertRaisesRegex(grpc.RpcError, "UNAVAILABLE(?s:.*)etcdserver: no leader"):
                    channel.unary_unary(f"/etcdserverpb.{method}")(b"", timeout=60)
            refuses("Cluster/MemberList")
            refuses("Auth/AuthStatus")
            a.run().ready()
            self.assertIn("removed from cluster", a.ctl("member", "remove", b.ready().id()))
        wait_for("the removed node refuses", lambda: "no leader" in b.ctl("member", "list"))

    def test_wrong_address_keeps_the_quorum(self):
        a, b, _ = self.nodes
        member, wrong = b.run(a.run().ready()).ready().id(), free_address()
        self.assertIn("updated in cluster", a.update(member, wrong))
        a.halt()
        a.run().ready().writes()
        self.assertIn(wrong, a.members()[member])


if __name__ == "__main__":
    unittest.main(warnings="ignore")
