#!/usr/bin/env python3
"""With remove_dead_after, dead members are removed in exchange for new ones, and only then.

usage: dead_members.py BUILD [CLASS[.CASE]]
"""
import json
import sys
import threading
import unittest

from support.lib.cluster import Cluster, one_host
from support.lib.node import output_of, request
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv.pop(1)
SETTINGS = {"election_timeout": "500ms", "heartbeat_interval": "50ms", "follower_mode": "forward"}


class Writer(threading.Thread):
    """Writes new keys with the shell, which fails over between the nodes that run."""

    def __init__(self, cluster, prefix):
        super().__init__(daemon=True)
        self.cluster, self.prefix, self.written, self.error, self.is_stopping = cluster, prefix, {}, None, False
        self.start()

    def run(self):
        while not self.is_stopping and not self.error:
            servers = ",".join(node.url for node in self.cluster.nodes)
            key = f"{self.prefix}{len(self.written)}"
            try:
                output_of(f"{BUILD}/conure-repl", "--server", servers, f"--timeout={PATIENCE_S}s", "put", key, key)
                self.written[key] = key
            except Exception as error:
                self.error = error

    def await_write(self):
        goal = len(self.written) + 2
        wait_for("a write", lambda: self.error or len(self.written) >= goal)
        assert not self.error, self.error


class Group(unittest.TestCase):
    def begin(self, **settings):
        self.cluster = Cluster(BUILD, hosts=one_host(3), has_etcd=False, http_processes=1,
                               **SETTINGS | settings)
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.running = list(self.cluster.nodes)

    def leader(self):
        return self.cluster.nodes[self.cluster.leader()]

    def follower(self):
        leader = self.leader()
        return next(node for node in self.running if node is not leader)

    def members(self):
        servers = json.loads(self.leader().admin_get("/raft/config"))["servers"]
        return sorted(server["id"] + "?" * (server["suffrage"] != "voter") for server in servers)

    def await_members(self, *dead):
        expected = sorted(node.name for node in [*self.running, *dead])
        wait_for(f"the members {expected}", lambda: self.members() == expected)

    def await_log(self, text):
        wait_for(text, lambda: any(text in node.output() for node in self.running))

    def kill(self, node):
        node.kill()
        self.running.remove(node)
        return node

    def add(self):
        node = self.cluster.add(seeds=",".join(each.url for each in self.running), bootstrap="false")
        self.running.append(node)
        return node

    def test_five_machines_are_replaced_under_load_and_two_replacements_fail(self):
        self.begin(remove_dead_after="1s")
        writers = [Writer(self.cluster, f"w{i}/") for i in range(2)]
        for turn in range(5):
            dead = self.kill(self.follower() if turn % 2 else self.leader())
            if turn in (1, 2):
                failed = self.add()
                failed.spawn()
                wait_for("the join", lambda: any(id.startswith(failed.name) for id in self.members()))
                self.kill(failed)
                for writer in writers:
                    writer.await_write()
            new = self.add()
            if turn == 3:  # as a cloud may reuse an address
                new.raft = dead.raft
            new.start()
            self.await_members()
            self.await_log(f"event=member_removed node_id={dead.name} ")
            for writer in writers:
                writer.await_write()
        for writer in writers:
            writer.is_stopping = True
            writer.join()
            self.assertIsNone(writer.error)
            for node in self.running:
                self.assertEqual(dict(line.split("\t") for line in node.shell("scan", writer.prefix).splitlines()),
                                 writer.written)
        print(f"{sum(len(writer.written) for writer in writers)} writes, none failed or lost")

    def test_new_node_has_no_vote_while_a_member_is_silent(self):
        self.begin(remove_dead_after="1h")
        dead = self.kill(self.follower())
        voters = sorted(node.name for node in self.cluster.nodes)
        new = self.add().spawn()
        self.await_log(f'action=join id="{new.name}" status=200')
        self.assertEqual(self.members(), sorted([*voters, new.name + "?"]))
        reason = f"no vote while {dead.name} is unreachable".encode()
        new.wait_until("the reason", lambda: reason in request(new.http, "GET /readyz")[1])
        self.assertFalse(new.is_ready())
        self.kill(new)
        self.leader().shell("put", "key", "value")
        self.running += [new, dead]
        new.spawn()
        dead.start()
        self.await_members()

    def test_member_without_a_replacement_stays(self):
        """The first new node joins while all members run, so it replaces none."""
        self.begin(remove_dead_after="1s")
        self.add().start()
        self.await_members()
        dead = self.kill(self.cluster.nodes[1])
        self.await_log(f"{dead.name} has been silent for remove_dead_after, but no node has joined")
        self.await_members(dead)
        self.add().start()
        self.await_members()
        dead.spawn()
        dead.wait_until("it knows of its removal", lambda: dead.status()["membership"] == "removed")

    def test_setting_is_off_by_default(self):
        self.begin()
        dead = self.kill(self.follower())
        new = self.add()
        own_address, new.raft = new.raft, dead.raft
        new.spawn()
        self.await_log("the address belongs to another member")
        new.stop()
        new.raft = own_address
        new.start()
        self.await_members(dead)


if __name__ == "__main__":
    run_tests()
