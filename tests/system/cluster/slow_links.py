#!/usr/bin/env python3
"""A slow link or name server is not mistaken for a failure.

usage: slow_links.py BUILD [CLASS[.CASE]]
"""
import json
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from support.lib.cluster import Cluster
from support.lib.distance import HOST, Link, enter_network, ip
from support.lib.http_client import request
from support.lib.node import Node
from support.lib.ports import port_of
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv.pop(1)
SERVFAIL, NXDOMAIN = 2, 3
ZONE = {"address": HOST, "error": 0}  # for all names


class Case(unittest.TestCase):
    def cluster(self, count: int, **settings: object) -> Cluster:
        """It does not run yet."""
        cluster = Cluster(BUILD, "--insecure", hosts=[HOST] * count, has_key=True, has_etcd=False, http_processes=1,
                          follower_mode="forward", **settings)
        self.addCleanup(cluster.close)
        return cluster

    def expect_log(self, node: Node, part: str, count: int = 1) -> None:
        node.wait_until(part, lambda: node.output().count(part) >= count)

    def doctor(self, node: Node, code: str) -> str:
        node.wait_until(code, lambda: node.status().get("unavailable_code") == code)
        return subprocess.run([f"{BUILD}/conure-launch", "doctor", f"--data-dir={node.data}"],
                              capture_output=True, text=True).stdout

    def begin_snapshot(self) -> tuple[Cluster, Link]:
        """The log of a restored node lacks the keys, so the second node needs a snapshot, for two seconds."""
        cluster = self.cluster(2)
        with Node(BUILD, has_etcd=False) as source:
            for number in range(20):
                source.put(f"k{number}", os.urandom(100_000))
            source.shell("backup", cluster.folder / "backup")
        link = Link(cluster.nodes[1], bytes_per_s=1e6)
        cluster.nodes[0].restore(cluster.folder / "backup", "--insecure")
        cluster.nodes[0].start()
        cluster.nodes[1].spawn()
        self.expect_log(cluster.nodes[0], "event=snapshot_begin")
        return cluster, link


class Distance(Case):
    def test_write_through_a_follower_takes_two_round_trips(self) -> None:
        cluster, round_trip_s = self.cluster(2, election_timeout="10s"), 0.1
        links = [Link(node) for node in cluster.nodes]
        cluster.start()
        for link in links:
            link.set_round_trip(round_trip_s)

        def round_trips() -> float:
            began = time.monotonic()
            cluster.nodes[1].put("k", "v")
            return (time.monotonic() - began) / round_trip_s
        wait_for("a write without a third round trip", lambda: round_trips() < 3)
        self.assertGreaterEqual(round_trips(), 2)


class Stalls(Case):
    def test_stall_within_the_election_timeout_closes_no_connection(self) -> None:
        cluster = self.cluster(2, election_timeout="20s")
        link = Link(cluster.nodes[1])
        cluster.start()
        link.set_round_trip(-1)
        time.sleep(1.6)  # longer than the default
        link.set_round_trip(0)
        wait_for("a write", lambda: cluster.nodes[0].put("k", "v"))
        self.assertNotIn("event=member_silent", cluster.nodes[0].output())

    def test_snapshot_outlasts_a_stall_beyond_the_election_timeout(self) -> None:
        cluster, link = self.begin_snapshot()
        leader = cluster.nodes[0]
        link.set_round_trip(-1)
        self.expect_log(leader, "event=member_silent", leader.output().count("event=member_silent") + 1)
        link.set_round_trip(0)
        cluster.wait_until_healthy()
        self.assertEqual(leader.output().count("event=snapshot_begin"), 1)


class Outage(Case):
    def test_snapshot_for_a_member_that_stays_away_is_given_up(self) -> None:
        cluster, link = self.begin_snapshot()
        link.set_round_trip(-1)
        self.expect_log(cluster.nodes[0], 'reason="the member was disconnected"')
        link.set_round_trip(0)
        cluster.wait_until_healthy()

    def test_write_is_not_sent_to_a_far_leader_that_is_overdue(self) -> None:
        cluster = self.cluster(2, election_timeout="20s")
        link = Link(cluster.nodes[0], 0.05)
        cluster.start()
        time.sleep(3)  # for the PINGs that show the distance
        link.set_round_trip(-1)
        time.sleep(2)  # for one that gets no answer
        self.assertEqual(request(cluster.nodes[1].http, "PUT /kv/k")[0], 503)

    def test_doctor_names_the_port_of_a_leader_that_is_heard_but_not_reached(self) -> None:
        cluster = self.cluster(2, election_timeout="300s")
        leader, node = cluster.nodes
        link = Link(leader)
        cluster.start()
        node.kill()
        link.set_round_trip(-1)
        text = self.doctor(node.spawn(), "awaits_leader")
        self.assertIn(f"n0: no answer from {leader.settings['raft_advertise_addr']}", text)
        self.assertNotIn("quorum-loss", text)
        leader.kill()  # it could not hand over


class Firewall(Case):
    def test_doctor_tells_a_blocked_port_from_quorum_loss(self) -> None:
        cluster = self.cluster(3, election_timeout="500ms")
        links = [Link(node) for node in cluster.nodes]
        cluster.start()
        leader = cluster.leader()
        node, others = cluster.nodes[leader - 1], [cluster.nodes[leader], cluster.nodes[leader - 2]]
        links[leader - 1].set_round_trip(-1)
        text = wait_for("the finding", lambda: "has a leader" in (text := self.doctor(node, "election")) and text)
        self.assertIn("this node hears no leader", text)
        self.assertIn(f"must reach it at {node.settings['raft_advertise_addr']}", text)
        self.assertNotRegex(text, "quorum-loss|there is no leader|under way")
        for other in others:
            other.kill()
        text = self.doctor(node, "quorum_unreachable")
        self.assertIn("backup-restore.md", text)
        self.assertNotIn("has a leader", text)

    def test_doctor_tells_a_frozen_member_and_a_missing_route(self) -> None:
        cluster = self.cluster(2, election_timeout="500ms")
        node, other = cluster.nodes
        Link(other)
        cluster.start()
        for pids in other.pids(), [other.pid("launch"), other.pid("raftd")]:
            with frozen(*pids):
                text = self.doctor(node, "quorum_unreachable")
            self.assertIn("n1 accepts connections, but does not respond", text)
            self.assertNotRegex(text, "cluster_key_file differs|move the data directory")
            cluster.wait_until_healthy()
        address = other.settings["raft_advertise_addr"]
        ip(f"route add unreachable {address.split(':')[0]}")
        text = self.doctor(node, "quorum_unreachable")
        self.assertIn(f"n1 cannot be reached at {address} (No route to host)", text)
        self.assertNotIn("start it", text)
        other.kill()  # it could not hand over


class DefaultTimeouts(Case):
    """Round trips of more than half the election timeout, so that connecting takes longer than that."""

    def test_members_connect_again(self) -> None:
        cluster = self.cluster(3)
        link = Link(cluster.nodes[2])
        cluster.start()
        cluster.kill(2)
        link.set_round_trip(0.55)
        cluster.revive(2)
        cluster.wait_until_healthy()

    def test_node_joins_through_a_far_seed(self) -> None:
        cluster = self.cluster(1)
        seed = cluster.nodes[0]
        link = Link(seed)
        far_host = seed.settings["raft_advertise_addr"].partition(":")[0]
        seed.start()
        link.set_round_trip(0.55)
        added = cluster.add(host=HOST, seeds=f"http://{far_host}:{port_of(seed.http)}", bootstrap="false")
        Link(added, 0.55)
        added.spawn()
        seed.wait_until("the second voter", lambda: seed.voters() == 2)


class GreatDistance(Case):
    def test_cluster_forms_and_changes_with_round_trips_above_a_second(self) -> None:
        cluster = self.cluster(3, heartbeat_interval="1200ms", election_timeout="12s")
        for node in cluster.nodes:
            Link(node, 1.2)
        cluster.start()
        cluster.nodes[1].put("k", "v")
        cluster.nodes[1].ask("POST", "/transfer", json.dumps({"ID": "n1"}))
        cluster.nodes[0].ask("POST", "/remove", json.dumps({"ID": "n2"}))
        self.assertEqual(cluster.nodes[1].voters(), 2)


def answer_with_host(server: socket.socket) -> None:
    while True:
        query, sender = server.recvfrom(512)
        end = query.index(0, 12) + 5
        is_ipv4 = query[end - 3] == 1 and not ZONE["error"]
        record = struct.pack(">3HIH", 0xc00c, 1, 1, 30, 4) + socket.inet_aton(ZONE["address"])
        head = query[:2] + struct.pack(">5H", 0x8180 | ZONE["error"], 1, is_ipv4, 0, 0)
        server.sendto(head + query[12:end] + record * is_ipv4, sender)


class Names(Case):
    """Each name server that is down costs a lookup five seconds."""

    def setUp(self) -> None:
        self.file = pathlib.Path(self.enterContext(tempfile.NamedTemporaryFile()).name)
        self.file.chmod(0o644)
        subprocess.run(["mount", "--bind", self.file, "/etc/resolv.conf"], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", "/etc/resolv.conf"], check=True)

    def set_servers_down(self, count: int) -> None:
        self.file.write_text("nameserver 127.0.0.2\n" * count + "nameserver 127.0.0.3\n")


class Invitation(Names):
    def test_first_request_adds_a_node_whose_name_resolves_slowly(self) -> None:
        self.set_servers_down(1)
        cluster = self.cluster(2, seeds=None)
        leader, added = cluster.nodes
        address = added.settings["raft_advertise_addr"] = f"added.test:{port_of(added.raft)}"
        added.settings["bootstrap"] = "false"
        added.spawn()
        leader.start()
        leader.ask("POST", "/join", json.dumps({"ID": added.name, "RaftAddr": address}))
        self.assertEqual(leader.voters(), 2)
        self.assertNotIn("event=invitation_expired", added.output())

    def test_slow_lookup_is_no_timeout_of_a_command(self) -> None:
        self.set_servers_down(1)
        node = self.cluster(1, http_hosts="node.test").nodes[0].start()
        subprocess.run([f"{node.build}/conure-launch", "ready", f"http://node.test:{port_of(node.http)}"], check=True)


class FailingNames(Names):
    def test_members_meet_again_after_an_outage(self) -> None:
        self.set_servers_down(0)
        self.addCleanup(ZONE.update, ZONE.copy())
        cluster = self.cluster(2)
        first, named = cluster.nodes
        link = Link(named)
        ZONE["address"] = named.settings["raft_advertise_addr"].partition(":")[0]
        named.settings["raft_advertise_addr"] = f"named.test:{port_of(named.raft)}"
        cluster.start()
        for ZONE["error"] in SERVFAIL, NXDOMAIN:
            silences = first.output().count("event=member_silent")
            link.set_round_trip(-1)
            self.expect_log(first, "event=member_silent", silences + 1)
            named.kill()  # so the silent connections cannot recover
            link.set_round_trip(0)
            named.start()
            wait_for("a write", lambda: first.put("k", "v"))


class Replacement(Names):
    def replace(self, servers_down: int) -> None:
        self.set_servers_down(0)
        cluster = self.cluster(3)
        seeds = ",".join(f"http://{node.name}.test:{port_of(node.http)}" for node in cluster.nodes)
        for node in cluster.nodes:
            node.settings |= {"seeds": seeds, "raft_advertise_addr": f"{node.name}.test:{port_of(node.raft)}",
                              "http_hosts": f"{node.name}.test"}
            node.spawn()
        cluster.wait_until_healthy()
        cluster.nodes[0].put("k", "v")
        self.set_servers_down(servers_down)
        cluster.kill(2)
        shutil.rmtree(cluster.nodes[2].data)
        cluster.revive(2)
        cluster.wait_until_healthy()
        self.assertEqual(cluster.nodes[2].get("k"), "v")
        cluster.add(host=HOST, seeds=seeds).start()  # this one has to ask its seeds

    def test_one_name_server_is_down(self) -> None:
        self.replace(1)

    def test_two_name_servers_are_down(self) -> None:
        self.replace(2)


if __name__ == "__main__":
    enter_network()
    silent, working = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(2))
    silent.bind(("127.0.0.2", 53))
    working.bind(("127.0.0.3", 53))
    threading.Thread(target=answer_with_host, args=[working], daemon=True).start()
    run_tests()
