#!/usr/bin/python3
"""A quorum decides whose state is wrong (invariant 11). A changed hash in the store stands for a bug.

usage: divergence.py BUILD [CLASS[.TEST] ...]
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest

import grpc

from support.lib.cluster import Cluster, one_host
from support.lib.etcd_clients import Grpc
from support.lib.http_client import request
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from system.damage import files

BUILD = sys.argv.pop(1)
READS = ("/kv/k", "/kv/k?stale=true", "/kv?prefix=k", "/usage", "/watch?key=k&from=1&until=now", "/backup",
         "/backup?etcd=true")
MISMATCHES = "conure_raft_state_hash_mismatches_total"
WARNING = "has differed from a quorum"


def falsify(node):
    """A second call makes the hash right again, as a client does that overwrites the wrong value."""
    node.stop()
    files.flip_state_hash(node)
    node.spawn()


def conditions(node):
    return {each["name"] for each in node.status().get("conditions", [])}


def wait_for_condition(node, name):
    node.wait_until(name, lambda: name in conditions(node))


def has_alert(node):
    return node.figures()["conure_raft_state_hash_mismatch_index"] > 0


def run(program, *words):
    return subprocess.run([f"{BUILD}/conure-{program}", *words], capture_output=True, text=True, timeout=PATIENCE_S)


def advice(node):
    return " ".join(run("launch", "doctor", f"--data-dir={node.data}").stdout.split())


def wait_for_backup(node):
    node.wait_until("its backup is complete", lambda: node.figures()["conure_backup_healthy"] == 1)


class Divergence(unittest.TestCase):
    def begin(self, count):
        """Returns the nodes, the leader first."""
        self.cluster = self.enterContext(Cluster(BUILD, hosts=one_host(count), follower_mode="forward"))
        self.cluster.nodes[0].shell("put", "k", "v")
        self.check_healthy(*self.cluster.nodes)
        return sorted(self.cluster.nodes, key=lambda node: not node.is_leader())

    def check_healthy(self, *nodes):
        for node in nodes:
            node.wait_until("it serves", lambda: node.is_ready() and node.get("k") == "v" and not has_alert(node))

    def check_excluded(self, node):
        wait_for_condition(node, "state_differs")
        for target in READS:
            self.assertEqual(request(node.admin_socket, f"GET {target}")[0], 503, target)
        node.wait_until("the alarm", lambda: node.v3("maintenance/alarm").get("alarms"))
        self.assertEqual(node.v3("maintenance/alarm")["alarms"][0]["alarm"], "CORRUPT")
        for serializable in False, True:
            with self.assertRaises(grpc.RpcError):
                Grpc(node.etcd).call("Range", key=b"k", serializable=serializable)
        self.assertEqual([request(node.etcd, f"GET /{probe}")[0] for probe in ("health", "readyz", "livez")],
                         [503, 503, 200])
        self.assertTrue(has_alert(node))
        node.wait_until("it does not lead", lambda: not node.is_leader())

    def test_follower_of_an_idle_cluster(self):
        leader, bad, other = self.begin(3)
        falsify(bad)
        self.check_excluded(bad)
        self.assertIn("Move the data directory", advice(bad))
        transfer = f"{BUILD}/conure-repl", f"--data-dir={leader.data}", "transfer", bad.name
        wait_for("a refusal", lambda: b"its data differs" in subprocess.run(transfer, capture_output=True).stderr)
        other.wait_until("it knows, too", lambda: f"event=state_differs node_id={bad.name}" in other.output())
        for node in leader, other:
            node.wait_until("its doctor warns", lambda: f"[!] members {bad.name} has different data" in advice(node))
            self.assertEqual(advice(node).count("has different data"), 1)
        save = "etcdctl", f"--endpoints={bad.etcd}", "snapshot", "save", self.cluster.folder / "saved"
        self.assertIn(b"corrupt cluster", subprocess.run(save, capture_output=True, timeout=PATIENCE_S).stderr)

        for node in leader, bad, other:
            node.stop()
        bad.spawn()
        self.check_excluded(bad)
        other.spawn()
        self.check_healthy(other)

    def check_needs_force(self, *source):
        with tempfile.TemporaryDirectory() as folder:
            command = "launch", "restore", *source, f"--data-dir={folder}/new"
            refused = run(*command)
            self.assertEqual(refused.returncode, 1, source)
            self.assertIn(WARNING, refused.stderr)
            self.assertFalse(os.path.exists(f"{folder}/new/store"))
            forced = run(*command, "--force")
            self.assertEqual(forced.returncode, 0, forced.stderr)
            self.assertIn(WARNING, forced.stderr)
            if "--salvage" in source:
                with open(f"{folder}/new/store/salvaged.txt") as report:
                    self.assertIn(WARNING, report.read())

    def test_data_is_not_copied_silently_until_a_snapshot_has_replaced_it(self):
        leader, bad, other = self.begin(3)
        backups = bad.settings["backup_dir"] = self.cluster.folder / "backups"
        backups.mkdir()
        bad.stop()
        bad.spawn().wait_until_ready()
        wait_for_backup(bad)
        folder, = backups.iterdir()
        revision = str(bad.status()["applied_index"])
        falsify(bad)
        leader.put("other", "v")
        bad.wait_until("its backup fails", lambda: WARNING in bad.status().get("backup_problem", ""))
        self.assertEqual(bad.figures()["conure_backup_healthy"], 0)
        self.assertRegex(advice(bad), f"no backup is written: .*{WARNING}")
        self.assertNotEqual(run("repl", f"--data-dir={bad.data}", "--timeout=200ms", "export").returncode, 0)
        falsify(bad)
        self.check_excluded(bad)

        bad.stop()
        store = files.store_of(bad)
        for source in ([backups], [folder, "--at", revision], [min(folder.glob("base-*"))], [store],
                       ["--salvage", bad.data], ["--salvage", store.parent]):
            self.check_needs_force(*source)
        self.assertIn(WARNING, run("launch", "restore", backups, "--list").stdout)
        (bad.data / "conure.db").symlink_to("store/conure.db")  # as release 0.10 leaves it
        for path in store, bad.data / "conure.db":
            dump = run("storaged", "--dump", path)
            self.assertEqual((dump.returncode, WARNING in dump.stderr, WARNING in dump.stdout), (0, True, False))

        files.overwrite(store, 0, b"x" * 2 * files.PAGE)
        bad.spawn()
        self.check_healthy(bad)
        self.assertFalse((bad.data / "raft/differs").exists())
        wait_for("it may lead", lambda: run("repl", f"--data-dir={bad.data}", "transfer", bad.name).returncode == 0)
        wait_for_backup(bad)
        new_folder, = set(backups.iterdir()) - {folder}
        restored = run("launch", "restore", new_folder, f"--data-dir={self.cluster.folder}/new")
        self.assertEqual((restored.returncode, WARNING in restored.stderr), (0, False))
        self.check_needs_force(folder)

    def test_leader_is_outvoted_when_the_third_member_returns(self):
        bad, second, third = self.begin(3)
        third.stop()
        falsify(bad)
        for node in bad, second:
            wait_for_condition(node, "state_disputed")
        wait_for("it leads", lambda: second.shell("transfer", bad.name))
        watch = self.enterContext(bad.open("/watch?key=k"))
        third.spawn()
        self.check_excluded(bad)
        self.assertIn(b": unavailable: the data of this node differs", watch.read())
        self.check_healthy(second, third)
        self.assertNotIn("code=state_differs", second.output() + third.output())

    def test_two_members_need_an_operator(self):
        good, bad = self.begin(2)
        falsify(bad)
        for node in good, bad:
            wait_for_condition(node, "state_disputed")
            node.wait_until_ready()
            self.assertTrue(has_alert(node))
            self.assertIn("Keep the data of all members", text := advice(node))
            self.assertNotIn("Move", text)
        good.shell("remove", bad.name)
        self.check_healthy(good)
        bad.stop()
        shutil.rmtree(bad.data)
        bad.settings["seeds"] = good.url
        bad.spawn()
        self.check_healthy(bad, good)

    def test_two_of_five_that_agree_with_each_other(self):
        nodes = self.begin(5)
        for node in nodes[:2]:
            falsify(node)
        for node in nodes[:2]:
            self.check_excluded(node)
        self.check_healthy(*nodes[2:])

        bad, second, good, *removed = nodes
        for node in removed:
            good.shell("remove", node.name)
            node.stop()
        good.put("other", "v")
        index = good.status()["applied_index"]
        for node in bad, second:
            node.wait_until("it has caught up", lambda node=node: node.status()["applied_index"] >= index)
        reports = good.figures()[MISMATCHES]
        good.wait_until("they have reported that", lambda: good.figures()[MISMATCHES] >= reports + 4)
        self.check_excluded(bad)
        self.check_healthy(good)

        for node in second, good:
            node.stop()
        falsify(bad)
        wait_for_condition(bad, "state_differs")
        self.assertIn("recover --force", advice(bad))
        bad.stop()
        recover = "launch", "recover", f"--data-dir={bad.data}", f"--node-id={bad.name}", "--yes"
        for flags, exit_code in ([], 1), (["--force"], 0):
            done = run(*recover, *flags)
            self.assertEqual((done.returncode, WARNING in done.stderr), (exit_code, True), done.stderr)
        bad.spawn()
        self.check_healthy(bad)


if __name__ == "__main__":
    run_tests(warnings="ignore")
