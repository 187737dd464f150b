#!/usr/bin/env python3
"""A node with a damaged file repairs itself from the others, or says why it cannot.

usage: repair.py BUILD [CASE...]
"""
import ctypes
import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest

import files
from support.lib.cluster import Cluster
from support.lib.http_client import request
from support.lib.node import Node, output_of
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv.pop(1)
TEXT = b"pay 1000 to alice"
VALUES = {"account": TEXT.decode(), "large": TEXT.decode().ljust(5000, ".")}
VALUES |= {f"other/{i}": "x" * 900 for i in range(20)}
ATTEMPTS_MAX = 8
CLONE_NEWNS = 0x20000


def fill(node):
    return max(node.put(key, value) for key, value in VALUES.items())


def wait_until_durable(node, revision):
    node.wait_until("a checkpoint", lambda: node.status()["durable_index"] >= revision)


def read_until_noticed(node, key):
    """The node may still have a verified copy of the page, and a read may wait until after the repair."""
    repairs = node.output().count("event=repair_begun")

    def is_noticed():
        status, body = request(node.http, f"GET /kv/{key}?stale=true")
        assert status >= 500 or body == VALUES[key].encode(), body
        return status >= 500 or node.output().count("event=repair_begun") > repairs
    node.wait_until("the damage is noticed", is_noticed)


def rot(node):
    assert files.flip_text(files.store_of(node), TEXT)
    read_until_noticed(node, "account")


def readiness(node):
    return request(node.admin_socket, "GET /readyz?verbose&codes")[1].decode()


def doctor(node):
    return subprocess.run([f"{BUILD}/conure-launch", "doctor", f"--data-dir={node.data}"], text=True,
                          capture_output=True).stdout


def scrub(node):
    """The error, which must be there."""
    done = subprocess.run([f"{BUILD}/conure-repl", f"--data-dir={node.data}", "scrub"], text=True, capture_output=True)
    assert done.returncode == 1, done
    return done.stderr


def identity(node):
    """The cluster's id and the member's number."""
    return (node.data / "raft/hard_state").read_bytes()[16:40]


class Three(unittest.TestCase):
    def make_cluster(self):
        return Cluster(BUILD, follower_mode="forward")

    def setUp(self):
        self.cluster = self.enterContext(self.make_cluster())
        first = self.cluster.leader()
        self.leader, self.follower, self.third = (self.cluster.nodes[(first + i) % 3] for i in range(3))
        self.identities = [identity(node) for node in self.cluster.nodes]
        self.revision = fill(self.leader)
        for node in self.cluster.nodes:
            wait_until_durable(node, self.revision)

    def tearDown(self):
        self.assertEqual(files.crashes_of(self.cluster.nodes), [])

    def wait_until_repaired(self, node, count=1):
        node.wait_until("repaired", lambda: node.output().count("event=repaired") >= count and node.is_ready())
        for key, value in VALUES.items():
            self.assertEqual(request(node.http, f"GET /kv/{key}?stale=true"), (200, value.encode()))
        self.assertEqual([identity(each) for each in self.cluster.nodes], self.identities)


class Store(Three):
    def test_leader_hands_over_and_keeps_the_evidence(self):
        rot(self.leader)
        self.wait_until_repaired(self.leader)
        log = self.leader.output()
        self.assertLess(log.index("event=leadership_transferred"), log.index("event=repair_begun"))
        self.assertIn(files.flipped(TEXT, 0), (self.leader.data / "store/conure.db.damaged").read_bytes())
        self.assertNotIn(files.flipped(TEXT, 0), files.store_of(self.leader).read_bytes())
        self.assertIn("conure.db", (self.leader.data / "raft/repairs").read_text())
        self.assertEqual((self.leader.status()["repairs"], self.leader.figures()["conure_repairs"]), (1, 1))
        self.assertRegex(doctor(self.leader), r"\[!\] repairs .*raft/repairs")

    def test_two_nodes_at_once(self):
        with frozen(self.third.pid("raftd")):
            rot(self.leader)
            rot(self.follower)
        self.wait_until_repaired(self.leader)
        self.wait_until_repaired(self.follower)

    def test_acknowledged_entries_stay(self):
        """The third node is down, so each write needs the node that is being repaired."""
        self.third.kill()
        storaged = self.follower.pid("storaged")
        rot(self.follower)
        revisions = {}
        while "event=repaired" not in self.follower.output() or len(revisions) < 50:
            revisions[f"meanwhile/{len(revisions)}"] = self.leader.put(f"meanwhile/{len(revisions)}", "v")
        self.assertEqual(self.follower.pid("storaged"), storaged)
        self.assertLessEqual(self.follower.figures()["conure_raft_first_log_index"], self.revision)
        self.leader.kill()
        self.third.spawn()
        self.third.wait_until("the writes", lambda: all(self.third.get(key) == "v" for key in revisions))

    def test_entry_needs_the_damaged_page(self):
        self.assertTrue(files.flip_text(files.store_of(self.follower), TEXT))
        self.leader.put("account2", "in the same leaf")
        self.wait_until_repaired(self.follower)
        self.assertIn("event=store_unusable", self.follower.output())
        self.assertEqual(self.follower.get("account2"), "in the same leaf")

    def test_entry_needs_an_invalid_record_in_an_intact_page(self):
        token = self.leader.shell("token", "create", "app", "--write", "app/")
        lease = json.loads(request(self.leader.http, "POST /leases?ttl=1h", token)[1])["id"]
        self.follower.admin_get("/kv/account")  # a linearizable read, so the follower has applied the lease
        self.follower.stop()
        path = files.store_of(self.follower)
        data = files.read_from_disk(path)
        number, = files.pages_by_kind(data)["system"]
        before, owner, after = files.page_of(data, number).partition(b"-\1\0\0\0")  # its id and number of prefixes
        self.assertTrue(owner)
        files.write_to_disk(path, number, files.with_checksum(before + b"-\2\0\0\0" + after))
        self.follower.spawn()
        self.assertEqual(request(self.leader.http, f"PUT /kv/app/key?lease={lease}", token, "value")[0], 200)
        self.follower.wait_until("the write", lambda: self.follower.admin_get("/kv/app/key") == "value")
        self.assertRegex(self.follower.output(), "(?s)event=store_unusable .*an invalid record.*event=repaired")

    def test_file_is_truncated_or_cannot_be_opened(self):
        with open(files.store_of(self.leader), "r+b") as file:
            file.truncate(3 * files.PAGE)
        read_until_noticed(self.leader, "large")
        self.wait_until_repaired(self.leader)
        self.follower.stop()
        for number in 0, 1:
            files.write_to_disk(files.store_of(self.follower), number, bytes(files.PAGE))
        with frozen(self.leader.pid("raftd"), self.third.pid("raftd")):
            self.follower.spawn()
            self.follower.wait_until("it waits", lambda: "repairing" in readiness(self.follower))
            self.assertIn("neither of its meta pages", scrub(self.follower))
            self.assertEqual(request(self.follower.http, "GET /kv/account?stale=true")[0], 503)
        self.wait_until_repaired(self.follower)

    def test_dying_disk(self):
        node, record = self.follower, self.follower.data / "raft/repairs"
        for count in range(1, ATTEMPTS_MAX + 1):
            rot(node)
            self.wait_until_repaired(node, count)
        rot(node)
        node.wait_until("it gives up", lambda: "repairs_stopped" in readiness(node))
        self.assertRegex(doctor(node), r"\[-\] node .*Replace the disk")
        self.leader.put("later", "v")
        self.assertEqual(len(record.read_text().splitlines()), ATTEMPTS_MAX)
        record.unlink()
        self.wait_until_repaired(node, ATTEMPTS_MAX + 1)


class Credentials(unittest.TestCase):
    """storaged starts with a damaged page of users, while the front ends keep running."""

    def prepare(self, node):
        """Returns a token. The users fill several pages."""
        node.put("key", "value")
        for i in range(120):
            node.v3("auth/user/add", name=f"user{i:03}".ljust(70, "x"), options={"no_password": True})
        return node.shell("token", "create", "old", "--read", "key")

    def reads(self, node, token):
        return (request(node.http, "GET /kv/key?stale=true", token)[0],
                request(node.etcd, "POST /v3/kv/range", token, '{"key":"a2V5","serializable":true}')[0])

    def damage(self, node, token):
        def launch(verb):
            subprocess.run([f"{BUILD}/conure-launch", verb, "storaged", f"--data-dir={node.data}"], check=True)
        node.wait_until("the token works", lambda: self.reads(node, token) == (200, 200))
        launch("stop")
        self.assertTrue(files.flip_text(files.store_of(node), b"user060"))
        launch("start")

    def test_changes_arrive_after_the_repair(self):
        cluster = self.enterContext(Cluster(BUILD))
        first = cluster.leader()
        leader, node = cluster.nodes[first], cluster.nodes[first - 1]
        old = self.prepare(leader)
        self.damage(node, old)
        node.wait_until("repaired", lambda: "event=repaired" in node.output() and node.is_ready())
        leader.shell("token", "delete", "old")
        new = leader.shell("token", "create", "new", "--all")
        node.wait_until("the new token works", lambda: self.reads(node, new) == (200, 200))
        self.assertEqual(self.reads(node, old), (401, 401))
        self.assertEqual(len(node.v3("auth/user/list", {"Authorization": new})["users"]), 120)

    def test_only_the_status_and_the_admin_socket_work_without_a_repair(self):
        node = self.enterContext(Node(BUILD))
        token = self.prepare(node)
        self.damage(node, token)
        node.wait_until("the refusal", lambda: b"cannot read the tokens" in request(node.http, "GET /kv/key", token)[1])
        node.wait_until("the admin reads", lambda: node.admin_get("/kv/key?stale=true") == "value")
        self.assertEqual(self.reads(node, token), (503, 503))
        self.assertEqual(request(node.http, "GET /metrics", token)[0], 200)
        self.assertNotEqual(request(node.http, "GET /metrics")[0], 200)


class SeveralStores(Three):
    def test_all_nodes(self):
        """None has a good copy, so none gives up its file, and the other keys stay readable."""
        with frozen(*(node.pid("raftd") for node in self.cluster.nodes)):
            for node in self.cluster.nodes:
                self.assertTrue(files.flip_text(files.store_of(node), TEXT + b"..."))
                read_until_noticed(node, "large")
        for node in self.cluster.nodes:
            node.wait_until("the other keys", lambda: node.get("account") == VALUES["account"])
            self.assertIn("store_unhealthy", readiness(node))
            self.assertEqual(node.status()["repairs"], 0)

    def test_two_unusable_nodes_do_not_pass_leadership_back_and_forth(self):
        self.third.kill()
        for node in self.leader, self.follower:
            node.stop()
            files.write_to_disk(files.store_of(node), 0, bytes(files.PAGE))
            files.write_to_disk(files.store_of(node), 1, bytes(files.PAGE))
        earlier = sum(node.output().count("event=leadership_transferred") for node in self.cluster.nodes)
        self.leader.spawn()
        self.follower.spawn()
        self.leader.wait_until("heartbeats", lambda: self.leader.figures()["conure_raft_peer_messages_sent_total"] > 80)
        self.assertLessEqual(sum(node.output().count("event=leadership_transferred") for node in self.cluster.nodes),
                             earlier + 2)
        self.assertNotIn("start it", doctor(self.leader).split("members")[0])
        self.third.spawn()
        self.wait_until_repaired(self.leader)
        self.wait_until_repaired(self.follower)

    def test_intact_node_needs_a_snapshot(self):
        """Nobody can send it one. The leader tries once, and does not stop its writes for a transfer."""
        self.third.stop()
        while self.leader.figures()["conure_raft_first_log_index"] <= self.revision + 10:
            self.leader.put("zz/filler", "x" * 1000000)
        with frozen(self.follower.pid("raftd"), self.leader.pid("raftd")):
            for node in self.leader, self.follower:
                self.assertTrue(files.flip_text(files.store_of(node), TEXT + b"..."))
                read_until_noticed(node, "large")
        self.third.spawn()
        leader = self.cluster.nodes[wait_for("a failed snapshot", lambda: [
            i for i, node in enumerate(self.cluster.nodes) if 'reason="damaged"' in node.output()])[0]]
        sent = leader.figures()["conure_raft_peer_messages_sent_total"]
        leader.wait_until("heartbeats", lambda: leader.figures()["conure_raft_peer_messages_sent_total"] > sent + 80)
        self.assertEqual(leader.output().count('reason="damaged"'), 1)
        self.assertNotIn("event=leadership_transferred", leader.output())

    def test_recover_does_not_take_a_damaged_survivor_silently(self):
        for node in self.follower, self.third, self.leader:
            node.stop()
        self.assertTrue(files.flip_text(files.store_of(self.follower), TEXT + b"..."))
        command = [f"{BUILD}/conure-launch", "recover", f"--data-dir={self.follower.data}",
                   f"--node-id={self.follower.name}"]
        for more, status in (["--yes"], 1), ([], 0):
            done = subprocess.run(command + more, input="yes\n", text=True, capture_output=True)
            self.assertEqual((done.returncode, "DAMAGED" in done.stdout), (status, True), done)


class Log(Three):
    def damage_log(self, node):
        self.assertTrue(files.flip_text(files.segments_of(node)[0], TEXT))

    def test_at_the_start(self):
        node = self.follower
        node.stop()
        self.damage_log(node)
        node.spawn()
        self.wait_until_repaired(node)
        self.assertIn(files.flipped(TEXT, 0), (node.data / "raft/damaged.log").read_bytes())
        self.third.kill()
        self.leader.put("needs", "the repaired node")

    def test_end_that_only_the_store_remembers(self):
        node, path = self.follower, files.segments_of(self.follower)[0]
        node.kill()
        (node.data / "run/applied").unlink()
        files.overwrite(path, files.offsets_of_records(path.read_bytes())[-2], bytes(files.PAGE))
        with frozen(self.leader.pid("raftd"), self.third.pid("raftd")):
            for _ in range(2):  # the first start must not erase the evidence
                node.spawn().wait_until("it waits", lambda: "the log in raft/ ends at" in readiness(node))
                node.stop()
        node.spawn()
        self.wait_until_repaired(node)

    def test_store_that_turns_out_to_be_ahead_of_the_running_log(self):
        """As after a snapshot that storaged could not read at first."""
        node = self.follower
        node.stop()
        wait_until_durable(self.leader, self.leader.put("later", "v"))
        with frozen(self.leader.pid("raftd"), self.leader.pid("storaged"), self.third.pid("raftd")):
            os.truncate(files.store_of(node), files.PAGE)
            node.spawn().wait_until("it waits", lambda: "repairing" in readiness(node))
            shutil.copy(files.store_of(self.leader), files.store_of(node))
            node.wait_until("it gives up its log", lambda: "the log in raft/ ends at" in readiness(node))
        self.wait_until_repaired(node)

    def test_length_of_a_record(self):
        node, path = self.follower, files.segments_of(self.follower)[0]
        node.stop()
        data = path.read_bytes()
        at = max(at for at in files.offsets_of_records(data) if data[at] % 8)
        files.overwrite(path, at, bytes([data[at] + 1]))
        node.spawn()
        self.wait_until_repaired(node)

    def test_format_version_and_last_page_after_a_clean_stop(self):
        node = self.follower
        for count, (offset, content) in enumerate([(8, b"\3"), (64, bytes(files.PAGE - 64))], 1):
            node.put("last", "v")
            self.assertEqual(node.get("last"), "v")
            node.stop()
            files.overwrite(files.segments_of(node)[-1], offset, content)
            node.spawn()
            self.wait_until_repaired(node, count)
        self.assertIn("a record is broken that was already durable", node.output())

    def test_torn_writes_on_all_nodes_need_no_repair(self):
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            path = files.segments_of(node)[-1]
            files.overwrite(path, files.offsets_of_records(path.read_bytes())[-1], b"half of a record")
            node.spawn()
        for node in self.cluster.nodes:
            self.wait_until_repaired(node, 0)
            self.assertIn("event=log_tail_removed", node.output())
            self.assertEqual(node.status()["repairs"], 0)

    def test_store_that_is_older_than_the_log(self):
        """The first repair lets the log begin later. A store also goes back if its last checkpoint is damaged."""
        node = self.follower
        node.stop()
        older = files.store_of(node).read_bytes()
        self.damage_log(node)
        self.leader.put("later", "value")
        node.spawn()
        self.wait_until_repaired(node)
        node.stop()
        files.store_of(node).write_bytes(older)
        node.spawn()
        self.wait_until_repaired(node, 2)
        self.assertIn("is older than the first entry of the log", node.output())

    def test_scrub_finds_it(self):
        self.damage_log(self.leader)
        self.assertIn("damaged: raft/", scrub(self.leader))
        self.wait_until_repaired(self.leader)
        self.assertNotIn("event=snapshot_receiving", self.leader.output())
        self.assertIn("clean", self.leader.shell("scrub"))

    def check_no_vote_after(self, damage):
        """Only the damaged node and the stopped leader have the last write, so the third node must not lead."""
        self.third.kill()
        self.leader.put("last", "the last record")
        self.assertEqual(self.follower.get("last"), "the last record")
        self.leader.kill()
        self.follower.kill()
        damage(files.segments_of(self.follower)[0])
        self.follower.spawn()
        self.third.spawn()
        self.follower.wait_until("it waits", lambda: "repairing" in readiness(self.follower))
        self.assertIn("damaged: raft/", scrub(self.follower))
        sent = "conure_raft_peer_messages_sent_total"
        self.third.wait_until("several elections", lambda: self.third.figures()[sent] >= 3)
        self.assertFalse(self.third.is_leader())
        self.leader.spawn()
        self.wait_until_repaired(self.follower)
        self.assertEqual(self.follower.get("last"), "the last record")

    def test_no_vote_without_the_log(self):
        self.check_no_vote_after(lambda path: self.assertTrue(files.flip_text(path, b"the last record")))

    def test_no_vote_after_a_lost_write(self):
        self.check_no_vote_after(files.lose_last_record)

    def test_leader_cannot_read_entries_for_a_follower(self):
        self.third.stop()
        self.leader.wait_until("it leads", self.leader.is_leader)
        wait_until_durable(self.leader, self.leader.put("missed", "by the third node"))
        self.assertTrue(files.flip_text(files.segments_of(self.leader)[0], b"by the third node"))
        raftd = self.leader.pid("raftd")
        self.third.start()
        self.assertEqual(self.third.get("missed"), "by the third node")
        self.wait_until_repaired(self.leader)
        self.assertEqual(self.leader.pid("raftd"), raftd)
        self.assertTrue((self.leader.data / "raft/damaged.log").exists())
        self.leader.stop()
        self.leader.start()
        self.assertEqual(self.leader.status()["repairs"], 1)


class PassingErrors(Three):
    """All nodes fail to read a file for a while, as on shared storage."""

    def check_recovery(self, contents):
        for path, content in contents.items():
            files.overwrite(path, 0, content)
        for node in self.cluster.nodes:
            self.wait_until_repaired(node, 0)
        self.assertIn("event=damage_gone", "".join(node.output() for node in self.cluster.nodes))

    def test_at_the_start(self):
        for path_of in files.store_of, lambda node: files.segments_of(node)[0]:
            for node in self.cluster.nodes:
                node.kill()
            contents = {path: path.read_bytes() for path in map(path_of, self.cluster.nodes)}
            for node in self.cluster.nodes:
                os.truncate(path_of(node), files.PAGE)
                node.spawn().wait_until("it waits", lambda: "repairing" in readiness(node))
            self.check_recovery(contents)


class NoSpace(Three):
    def make_cluster(self):
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) or subprocess.run(["mount", "--make-rprivate", "/"]).returncode:
            self.skipTest("cannot mount file systems")
        cluster = Cluster(BUILD, follower_mode="forward", history="1MiB")
        self.addCleanup(shutil.rmtree, cluster.folder, ignore_errors=True)
        for node in cluster.nodes:
            node.data.mkdir()
            output_of("mount", "-t", "tmpfs", "-o", "mode=0700,size=900m", "tmpfs", node.data)
            self.addCleanup(output_of, "umount", "--lazy", node.data)
        return cluster

    def test_log_does_not_fill_the_disk(self):
        node, value = self.follower, "x" * 1_000_000
        wait_until_durable(node, max(self.leader.put(f"zz/{i}", value) for i in range(240)))
        with open(node.data / "filled", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.data).free - (100 << 20))
        rot(node)
        node.wait_until("the reason", lambda: "its disk lacks space" in readiness(node))
        wait_until_durable(node, max(self.leader.put("zz/0", value) for _ in range(260)))
        self.leader.put("account2", "in the damaged leaf")
        node.wait_until("no space again",
                        lambda: "event=snapshot_too_large" in node.output().partition("store_unusable")[2])
        for _ in range(260):
            self.leader.put("zz/0", value)
        # The leader then sends a snapshot that the node has not asked for.
        node.wait_until("the leader's log has moved on", lambda: self.leader.put("zz/0", value) and
                        int(files.segments_of(self.leader)[0].stem) > int(files.segments_of(node)[-1].stem) + 40)
        node.wait_until("space is left", lambda: shutil.disk_usage(node.data).free > 40 << 20)
        (node.data / "filled").unlink()
        self.wait_until_repaired(node)
        self.assertEqual(node.status()["repairs"], 1)


class ContinuousBackup(unittest.TestCase):
    def test_goes_on_in_its_folder(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(Cluster(BUILD, follower_mode="forward"))
        node = cluster.add(backup_dir=folder)
        node.start()
        for count, notice in enumerate([lambda: read_until_noticed(node, "account"),
                                        lambda: cluster.nodes[0].put("account2", "v")], 1):
            revision = fill(node)
            wait_until_durable(node, revision)
            node.wait_until("a backup", lambda: node.status()["backup_revision"] >= revision)
            name = (node.data / "store/backup").read_text()
            self.assertTrue(files.flip_text(files.store_of(node), TEXT))
            notice()
            node.wait_until("repaired", lambda: node.output().count("event=repaired") == count and node.is_ready())
            revision = node.put("after", str(count))
            node.wait_until("a backup", lambda: node.status()["backup_revision"] >= revision)
            self.assertEqual((node.data / "store/backup").read_text(), name)
        restored = Node(BUILD)
        restored.restore(folder)
        with restored:
            self.assertEqual((restored.get("after"), restored.get("account")), ("2", VALUES["account"]))


class Alone(unittest.TestCase):
    def test_refuses_and_names_the_remedy(self):
        node = self.enterContext(Node(BUILD))
        wait_until_durable(node, fill(node))
        rot(node)
        self.assertEqual(node.get("other/9"), VALUES["other/9"])
        self.assertIn("restore a backup", readiness(node))
        self.assertIn("restore a backup", doctor(node))
        self.assertGreaterEqual(request(node.http, "PUT /kv/account2", body="in the same leaf")[0], 500)
        wait_for("the remedy in the log", lambda: 'remedy="no other member has a copy' in node.output())
        self.assertFalse((node.data / "raft/repairs").exists())

    def test_overwritten_value_is_no_damage_without_a_history(self):
        node = self.enterContext(Node(BUILD, history=0, has_etcd=False))
        wait_until_durable(node, fill(node))
        self.assertTrue(files.flip_text(files.store_of(node), TEXT + b"..."))
        read_until_noticed(node, "large")
        node.put("large", "new")
        node.wait_until("it is intact", lambda: "event=damage_gone" in node.output() and node.is_ready())
        self.assertEqual((node.get("large"), node.output().count("event=damage_gone")), ("new", 1))

    def test_backup_that_breaks_off_names_the_damage(self):
        node = self.enterContext(Node(BUILD))
        for i in range(4):  # the response has begun when the node finds the damage
            node.put(f"0/{i}", "x" * 1_000_000)
        wait_until_durable(node, node.put("large", VALUES["large"]))
        self.assertTrue(files.flip_text(files.store_of(node), TEXT))
        done = subprocess.run([f"{BUILD}/conure-repl", "--server", node.url, "backup", node.folder / "backup"],
                              text=True, capture_output=True)
        self.assertRegex(done.stderr, "not ready: .*page .* of store/conure.db")
        self.assertNotEqual(done.returncode, 0)

    def test_page_of_an_earlier_restored_file_is_not_served(self):
        source, old, new = self.enterContext(Node(BUILD)), Node(BUILD), Node(BUILD)
        fill(source)
        for node, value in (old, "value 1"), (new, "value 2"):
            self.addCleanup(node.close)
            source.put("other/9", value)
            source.shell("backup", node.folder / "backup")
            node.restore(node.folder / "backup")
        data = files.read_from_disk(files.store_of(old))
        number, = (each for each in files.pages_by_kind(data)["keys"] if b"value 1" in files.page_of(data, each))
        files.write_to_disk(files.store_of(new), number, files.page_of(data, number))
        new.spawn().wait_until("it serves", lambda: new.get("account"))
        self.assertEqual(request(new.http, "GET /kv/other/9")[0], 500)

    def test_drops_a_damaged_log_that_it_no_longer_needs(self):
        node = self.enterContext(Node(BUILD))
        fill(node)
        self.assertTrue(files.flip_text(files.segments_of(node)[0], TEXT))
        self.assertIn("damaged: raft/", scrub(node))
        node.wait_until("repaired", lambda: "event=repaired" in node.output())
        node.put("later", "v")
        node.kill()
        node.start()
        self.assertEqual((node.get("account"), node.get("later")), (VALUES["account"], "v"))


if __name__ == "__main__":
    run_tests()
