#!/usr/bin/env python3
"""Empty nodes never create a second cluster, seeds are followed, and replaced files are applied.

usage: formation.py BUILD [CLASS[.CASE]]
"""
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import unittest
import urllib.error

from support.lib.cluster import Cluster, one_host
from support.lib.http_client import request
from support.lib.node import Node, new_secret, output_of
from support.lib.pki import issue, self_signed
from support.lib.ports import free_ports
from support.lib.process import Process, stop_all
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = sys.argv.pop(1)
LAUNCH = f"{BUILD}/conure-launch"


class Case(unittest.TestCase):
    token = None  # of the requests of expect_outage

    def nodes(self, count, seeds, **settings):
        """They have the first `seeds` of them as seeds, and do not run yet."""
        cluster = Cluster(BUILD, hosts=one_host(count), has_etcd=False, http_processes=1, source="file", **settings)
        self.addCleanup(cluster.close)
        self.cluster = cluster
        for node in cluster.nodes:
            node.settings["seeds"] = [seed.url for seed in cluster.nodes[:seeds]] or None
        return cluster.nodes

    def start(self, *nodes):
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_until_ready()

    def expect_log(self, node, *parts):
        node.wait_until(f"a line with {parts}",
                        lambda: any(all(part in line for part in parts) for line in node.output().splitlines()))

    def expect_outage(self, node, *parts):
        """Each place in which an operator or a client looks gives the reason."""
        def shows(target, status):
            found, body = request(node.http, target, self.token)
            return found == (503 if self.token else status) and all(part in body.decode() for part in parts)
        for target, status in {"GET /status": 200, "GET /readyz?verbose": 503, "GET /kv/k": 503}.items():
            node.wait_until(f"{target} says {parts}", lambda: shows(target, status))
        self.expect_log(node, *parts)


def wipe(*nodes):
    stop_all(nodes)
    for node in nodes:
        shutil.rmtree(node.data)
        node.log.unlink()


def launch(node, *words):
    return output_of(LAUNCH, *words, f"--config={node.config}")


def rewrite(node, **settings):
    """Changes the configuration file of a running node."""
    node.settings |= settings
    node.command()


def replace(path, text):
    """As editors and configuration management do it."""
    new = pathlib.Path(f"{path}.new")
    new.write_text(text)
    new.chmod(0o600)
    new.rename(path)


class Bootstrap(Case):
    def form(self, count, seeds, **settings):
        nodes = self.nodes(count, seeds, has_key=True, **settings)
        self.start(*nodes)
        self.cluster.wait_until_healthy()
        wait_for("a write", lambda: nodes[self.cluster.leader()].put("precious", "data"))
        for node in nodes:
            node.wait_until("it has the write", lambda: node.admin_get("/kv/precious?stale=true") == "data")
        return nodes

    def members_file(self, count):
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "members"
        path.write_text("".join(f"n{i}\n" for i in range(count)))
        return path

    def recover(self, survivor):
        survivor.stop()
        launch(survivor, "recover", "--yes")
        survivor.start()

    def expect_data(self, nodes):
        for node in nodes:
            node.wait_until("the old data", lambda: node.admin_get("/kv/precious?stale=true") == "data")
        self.assertNotIn("cluster_created", nodes[0].output())

    def restore_if_new(self, node, backup):
        restore = Process("restore", LAUNCH, "restore", backup, "--if-new", f"--config={node.config}")
        self.addCleanup(restore.close)
        return restore.spawn()

    def test_two_of_three_lose_their_disks(self):
        a, b, c = nodes = self.form(3, 3)
        stop_all(nodes)
        wipe(a, b)
        for node in a.spawn(), b.spawn():
            self.expect_outage(node, f"no answer from {c.url}", "conure-launch recover")
        for node in c.spawn(), a, b:
            self.expect_outage(node, "2 of 3 members run without data", "conure-launch recover")
        launch(c, "stop", "httpd")  # now the supervisor responds with 503
        self.expect_outage(a, f"no answer from {c.url}")
        self.recover(c)
        self.expect_data(nodes)

    def test_clients_with_the_initial_token_get_the_reason(self):
        token = new_secret(BUILD, "token", pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "token")
        a, b = self.nodes(2, 2, has_key=True, initial_token_file=token)
        self.token = token.read_text().strip()
        self.expect_outage(a.spawn(), f"no answer from {b.url}", "conure-launch recover")

    def test_a_removed_seed_is_not_empty(self):
        a, b = self.form(2, 2)
        wait_for("the removal", lambda: a.shell("remove", b.name) is not None)
        b.wait_until("removed", lambda: b.status()["membership"] == "removed")
        wipe(a)
        self.expect_outage(a.spawn(), f"{b.url} has data, but was removed")
        wipe(b)  # as the reason says; `a` needs no restart
        self.start(b)

    def test_only_members_that_are_no_seeds_have_data(self):
        a, b, c, d, e = nodes = self.form(5, 3, members_file=self.members_file(5))
        backup = self.cluster.folder / "backup"
        d.shell("backup", backup)
        stop_all(nodes)
        wipe(a, b, c)
        b.spawn(), c.spawn()
        self.expect_outage(a.spawn(), "members_file lists n4", "conure-launch recover")
        for seed in b, c:
            self.expect_log(seed, "members_file lists n4")
        a.stop()
        shutil.rmtree(a.data)
        restore = self.restore_if_new(a, backup)
        self.expect_log(restore, "waiting for all of the seeds", "cannot rule out")
        restore.kill()
        e.spawn()
        self.expect_outage(a.spawn(), "n4 has the data of a cluster")

    def test_a_request_about_a_node_does_not_show_that_it_is_empty(self):
        a, b = self.nodes(2, 1, members_file=self.members_file(2))
        self.expect_outage(a.spawn(), "members_file lists n1")
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            a.ask("POST", "/join", json.dumps({"ID": b.name, "RaftAddr": b.raft}))
        self.assertIn("members_file lists n1", refusal.exception.read().decode())
        rewrite(a, seeds=[a.url.replace("127.0.0.1", "localhost")])  # the next round logs this
        launch(a, "reload")
        self.expect_log(a, "event=seeds_changed")
        rewrite(a, seeds=[a.url])
        launch(a, "reload")
        a.wait_until("a further round", lambda: a.output().count("event=seeds_changed") == 2)
        self.assertEqual(a.status()["cluster_id"], "")
        b.spawn()
        self.cluster.wait_until_healthy()

    def test_members_that_dial_in_prevent_a_new_cluster(self):
        a, b, c = nodes = self.form(3, 2)
        stop_all(nodes)
        wipe(a, b)
        a.spawn()
        self.expect_log(c.spawn(), "event=member_refuses", "n0 is in no cluster")
        b.spawn()
        self.expect_outage(a, "n2 has the data of a cluster", "conure-repl join")
        self.recover(c)
        c.shell("join", a.name, a.raft)
        self.expect_data(nodes)
        later = self.cluster.add(seeds=[f"http://127.0.0.1:{free_ports(1)[0]}", b.url])  # a different list
        self.expect_data([later.start()])

    def test_restore_waits_for_all_and_the_others_join(self):
        a, b, c = nodes = self.nodes(3, 2, bootstrap_quorum="all", follower_mode="forward",
                                     members_file=self.members_file(3))
        with Node(BUILD) as old:
            old.put("precious", "data")
            old.shell("backup", self.cluster.folder / "backup")
        a.command()
        restore = self.restore_if_new(a, self.cluster.folder / "backup")
        self.expect_log(restore, "waiting for all of the seeds")
        b.spawn(), c.spawn()
        self.assertEqual(restore.child.wait(PATIENCE_S), 0)
        a.start()
        self.expect_data(nodes)


class Elsewhere(Case):
    """The data of an empty node is in its continuous backup, or beside its data_dir."""

    def setUp(self):
        self.backups = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" [x]")))

    def fill(self, nodes):
        self.start(*nodes)
        self.cluster.wait_until_healthy()
        nodes[0].put("precious", "data")
        for node in nodes:
            node.wait_until("it has the write", lambda: node.admin_get("/kv/precious?stale=true") == "data")
        wait_for("a backup", lambda: list(self.backups.glob("*/base-*[0-9]")))
        stop_all(nodes)

    def follow_advice(self, node):
        self.expect_outage(node, "a continuous backup exists")
        command = re.search(r"run: (conure-launch restore .*)\. For", node.status()["unavailable_reason"])[1]
        wipe(node)
        output_of("sh", "-c", f"{BUILD}/{command}")
        node.spawn()

    def test_one_node_without_seeds(self):
        node, = nodes = self.nodes(1, 0, backup_dir=self.backups)
        self.fill(nodes)
        wipe(node)
        self.expect_outage(node.spawn(), "a continuous backup exists")
        node.stop()
        node.log.unlink()
        self.follow_advice(node.spawn())  # its own new backup is empty, and does not count
        self.assertEqual(node.wait_until_ready().get("precious"), "data")

    def test_backup_of_a_waiting_node_is_no_choice_for_a_restore(self):
        node, = nodes = self.nodes(1, 0, backup_dir=self.backups)
        self.fill(nodes)
        wipe(node)
        node.spawn().wait_until("a second backup", lambda: len([*self.backups.glob("*/base-*[0-9]")]) > 1)
        wipe(node)
        self.assertIn("Restored 1 keys", node.restore(self.backups))
        shutil.rmtree(node.data)
        max(self.backups.glob("*/base-*[0-9]"), key=os.path.getmtime).unlink()  # now it may be any backup
        self.assertRaisesRegex(AssertionError, "several nodes", node.restore, self.backups)

    def test_only_the_last_seed_has_a_backup(self):
        a, b, c = nodes = self.nodes(3, 3)
        c.settings["backup_dir"] = self.backups
        self.fill(nodes)
        wipe(*nodes)
        for node in nodes:
            node.spawn()
        self.expect_outage(a, f"the seed {c.url} cannot rule out")
        self.follow_advice(c)
        for node in nodes:
            node.wait_until("the old data", lambda: node.admin_get("/kv/precious?stale=true") == "data")
        self.assertNotIn("cluster_created", a.output())

    def test_backups_delay_neither_a_new_cluster_nor_a_replaced_disk(self):
        a, b, c = nodes = self.nodes(3, 3, backup_dir=self.backups)
        for node in a.spawn(), b.spawn():
            self.expect_log(node, "backup_copy_written")
        stop_all(nodes)
        self.fill(nodes)
        wipe(a)
        self.start(*nodes)
        self.assertEqual(a.ask("GET", "/kv/precious"), "data")

    def test_volume_is_missing(self):
        node, = self.nodes(1, 0, backup_dir=self.backups / "volume")
        self.expect_outage(node.spawn(), "cannot be read (No such file or directory)")
        node.stop()
        (self.backups / "volume").mkdir()
        node.start()

    def test_data_of_a_node_without_seeds_was_moved_aside(self):
        node, = self.nodes(1, 0)
        node.start().stop()
        aside = node.data.rename(f"{node.data}.old")
        self.expect_outage(node.spawn(), "the former data of this node is in a folder *.old*")
        node.stop()
        aside.rename(f"{node.data}.kept")
        node.start()

    def test_misspelled_variable(self):
        node = Node(BUILD, environment={"CONURE_SEED": "http://127.0.0.1:1"})
        self.addCleanup(node.close)
        self.assertEqual(node.spawn().child.wait(PATIENCE_S), 2)
        self.assertEqual(node.output(), "conure-launch: unknown variable CONURE_SEED: did you mean CONURE_SEEDS?\n")
        self.assertFalse(node.data.exists())


class Seeds(Case):
    def test_wrong_scheme_is_named(self):
        tls = self_signed(self.enterContext(tempfile.TemporaryDirectory()))
        for settings, scheme, advice in (tls, "http", "use https://"), ({}, "https", "use http://"):
            node, = self.nodes(1, 0, **settings)
            node.settings["seeds"] = [f"{scheme}://{node.http}"]
            self.expect_log(node.spawn(), "event=seeds_wrong", advice)

    def test_reload_applies_seeds(self):
        a, b = self.nodes(2, 1)
        b.settings["seeds"] = [f"http://127.0.0.1:{port}" for port in free_ports(2)]
        a.start()
        self.expect_outage(b.spawn(), "no answer from")
        raftd = b.pid("raftd")
        rewrite(b, seeds=[a.url], audit="writes")
        self.assertIn("seeds, audit: applied", launch(b, "reload"))
        b.wait_until_ready()
        self.assertEqual((b.pid("raftd"), b.status()["seeds"]), (raftd, [a.url]))
        rewrite(b, seeds=None)
        self.assertIn("seeds: restart the node", launch(b, "reload"))

    def test_a_name_gets_a_new_address(self):
        """Another node keeps running at the old one, so a connection to it would last."""
        if subprocess.run(["unshare", "--mount", "mount", "--bind", "/etc/hosts", "/etc/hosts"],
                          capture_output=True).returncode:
            self.skipTest("needs a mount namespace")
        ports = free_ports(3)
        self.addCleanup(Node(BUILD, host="127.0.0.2", ports=ports, name="old", bootstrap="false").spawn().close)
        self.enterContext(Node(BUILD, host="127.0.0.3", ports=ports, name="new"))
        node, = self.nodes(1, 0)
        hosts = self.cluster.folder / "hosts"
        hosts.write_text("127.0.0.2 seed.test\n")
        node.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
        node.settings["seeds"] = [f"http://seed.test:{ports[2]}"]
        self.expect_log(node.spawn(), "different list of seeds")
        hosts.write_text("127.0.0.3 seed.test\n")
        node.wait_until_ready()

    def test_join_after_an_interrupted_invitation(self):
        a, b = self.nodes(2, 0)
        b.settings["bootstrap"] = "false"
        a.start()
        b.spawn().wait_until("waiting", lambda: b.status()["membership"] == "waiting")
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        silent.settimeout(PATIENCE_S)
        body = json.dumps({"ID": "gone", "RaftAddr": f"127.0.0.1:{silent.getsockname()[1]}"})
        caller = self.enterContext(socket.create_connection(a.http.split(":")))
        caller.sendall(f"POST /join HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        self.enterContext(silent.accept()[0])
        a.ask("POST", "/transfer", json.dumps({"ID": a.name}))  # any other change interrupts it
        a.ask("POST", "/join", json.dumps({"ID": b.name, "RaftAddr": b.raft}))

    def test_failover_with_tokens_but_no_key_is_no_error(self):
        nodes = self.nodes(3, 3)
        self.start(*nodes)
        self.cluster.wait_until_healthy()
        nodes[0].shell("token", "create", "admin", "--all")
        for node in nodes:
            node.wait_until("it needs a token", lambda: request(node.http, "GET /status")[0] == 401)
        leader = self.cluster.leader()
        survivor, other = nodes[leader - 1], nodes[leader - 2]
        denied = survivor.output().count("/status")
        nodes[leader].kill()
        survivor.wait_until("the seeds are asked", lambda: survivor.output().count("/status") > denied)
        self.cluster.leader()
        stop_all(nodes)
        self.assertNotIn("seeds_wrong", survivor.output() + other.output())


class Files(Case):
    """They are in the directory that contains data_dir, where the sandbox hides new files."""

    def test_members_file_and_key(self):
        a, b = self.nodes(2, 1, has_key=True)
        members, key = self.cluster.folder / "members", self.cluster.folder / "key"
        members.write_text("n0\n")
        a.settings["members_file"] = members
        a.start()
        self.expect_log(b.spawn(), "n1 cannot be added")
        replace(members, "n0\nn1\n")
        b.wait_until_ready()

        raftd = b.pid("raftd")
        valid = key.read_text() + new_secret(BUILD, "key", self.cluster.folder / "next").read_text()
        replace(key, "no key\n")
        self.expect_applied_only_when_valid(b, "raftd", raftd, lambda: replace(key, valid))
        wait_for("a write", lambda: (a, b)[self.cluster.leader()].put("k", "v"))

    def expect_applied_only_when_valid(self, node, daemon, pid, correct):
        has_sandbox = "missing=landlock" not in node.output()
        if has_sandbox:
            self.expect_log(node, "event=file_not_applied", f"child={daemon}")
        self.assertEqual(node.pid(daemon), pid)
        correct()
        if has_sandbox:
            node.wait_until("a restart", lambda: node.pid(daemon) != pid and node.is_ready())

    def test_certificate(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cert, key = issue(folder, "old")
        node = self.enterContext(Node(BUILD, folder=pathlib.Path(folder), tls_cert=cert, tls_key=key, has_etcd=False,
                                      http_processes=1))
        new_cert, new_key = issue(folder, "new")
        httpd = node.pid("httpd")
        os.rename(new_cert, cert)  # it does not fit the old key
        self.expect_applied_only_when_valid(node, "httpd", httpd, lambda: os.rename(new_key, key))
        self.assertEqual(ssl.get_server_certificate(tuple(node.http.split(":"))), pathlib.Path(cert).read_text())


if __name__ == "__main__":
    run_tests()
