#!/usr/bin/env python3
"""restore and recover never leave two clusters that serve, and a node does not start empty beside its data.

usage: founding.py BUILD [CLASS[.CASE]]
"""
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from support.lib.cluster import Cluster, one_host
from support.lib.http_client import request
from support.lib.node import Node
from support.lib.process import stop_all
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
LAUNCH = f"{BUILD}/conure-launch"
QUICK = {"election_timeout": "300ms", "heartbeat_interval": "50ms"}


def run(*command: Any, **options: Any) -> tuple[int, str]:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
                          text=True, timeout=PATIENCE_S, **options)
    return done.returncode, done.stdout


def launch(node: Node, *words: Any) -> tuple[int, str]:
    node.command()  # writes the configuration
    return run(LAUNCH, *words, f"--config={node.config}")


def wipe(*nodes: Node) -> None:
    stop_all(nodes)
    for node in nodes:
        shutil.rmtree(node.data, ignore_errors=True)


def takes_writes(node: Node) -> bool:
    return bool(request(node.admin_socket, "PUT /kv/written")[0] == 200)


class Case(unittest.TestCase):
    def nodes(self, count: int, **settings: Any) -> list[Node]:
        """All of them are seeds, and none runs yet. `self.backup` has the key "saved"."""
        self.cluster = Cluster(BUILD, hosts=one_host(count), has_etcd=False, http_processes=1, source="file",
                               **QUICK | settings)
        self.addCleanup(self.cluster.close)
        for node in self.cluster.nodes:
            node.settings["seeds"] = [seed.url for seed in self.cluster.nodes]
        self.backup = self.cluster.folder / "backup"
        with Node(BUILD, has_etcd=False, http_processes=1) as source:
            source.put("saved", "yes")
            source.shell("backup", self.backup)
        return list(self.cluster.nodes)

    def form(self, count: int, **settings: Any) -> list[Node]:
        nodes = self.nodes(count, **settings)
        self.heal(*nodes)
        nodes[0].shell("put", "live", "yes")
        return nodes

    def heal(self, *stopped: Node) -> None:
        for node in stopped:
            node.spawn()
        self.cluster.wait_until_healthy()

    def succeeds(self, result: tuple[int, str]) -> None:
        self.assertEqual(result[0], 0, result[1])

    def refuses(self, result: tuple[int, str], *parts: str) -> None:
        self.assertNotEqual(result[0], 0, result[1])
        for part in parts:
            self.assertIn(part, result[1])

    def expect_yield(self, node: Node, *codes: str) -> None:
        node.wait_until(str(codes), lambda: node.status().get("unavailable_code") in codes)
        self.assertFalse(takes_writes(node))
        self.assertEqual(request(node.admin_socket, "GET /kv/saved?stale=true")[0], 503)
        self.assertRegex(node.output(), "event=displaced .*empty data_dir")


class Restore(Case):
    def test_silent_seeds_are_named(self) -> None:
        own, stopped, frozen, dead = self.nodes(4)
        for node in frozen, dead:
            host, port = node.http.rsplit(":", 1)
            self.enterContext(socket.create_server((host, int(port)), backlog=0 if node is dead else 8))
        self.enterContext(socket.create_connection((host, int(port))))  # with a full backlog, SYNs are dropped
        code, output = launch(own, "restore", self.backup)
        self.assertEqual(code, 0, output)
        for node in own, stopped, frozen, dead:
            self.assertEqual(f"cannot check the seed {node.url} " in output, node in (frozen, dead), output)
        self.refuses(launch(own, "ready", f"https://{frozen.http}"), "timed out after 3000 ms")

    def test_beside_the_running_cluster(self) -> None:
        a, b, c = self.form(3, has_key=True)
        self.succeeds(launch(c, "restore", self.backup, f"--data-dir={self.cluster.folder}/side"))
        wipe(c)
        self.refuses(launch(c, "restore", self.backup), "would create a second one", "--force")
        self.assertFalse(c.data.exists())

        c.restore(self.backup)  # without its seeds
        c.settings["election_timeout"] = "20s"  # so it waits for them also on a busy machine
        c.spawn()
        self.assertFalse(wait_for("a response", lambda: [status == 200 for status, _ in [
            request(c.admin_socket, "PUT /kv/written")] if status])[0])
        self.expect_yield(c, "seed_is_rival")
        self.refuses(run(f"{BUILD}/conure-repl", f"--data-dir={c.data}", "--timeout=2s", "join", "n9", "127.0.0.1:1"),
                     "belongs to another one")
        a.shell("put", "live", "still")

        stop_all([a, b, c])
        self.expect_yield(c.spawn(), "seed_is_rival")
        wipe(a, b)  # as the reason says
        c.stop()
        c.settings |= QUICK
        self.heal(a, b, c)
        self.assertEqual(a.shell("get", "saved"), "yes")
        self.assertFalse((c.data / "raft/founding").exists())

    def test_the_others_return_later(self) -> None:
        a, b, c = nodes = self.form(3)
        stop_all(nodes)
        wipe(c)
        self.succeeds(launch(c, "restore", self.backup))
        c.start()
        self.cluster.revive(0)
        c.wait_until("it has seen the stray", lambda: "event=seeds_wrong" in c.output())
        self.assertTrue(takes_writes(c))
        self.expect_yield_to(c, b, "seed_is_rival")
        code, members = run(f"{BUILD}/conure-repl", f"--server={c.url},{a.url},{b.url}", "members")
        self.assertTrue(code == 0 and a.name in members and b.name in members, members)

        stop_all([b, c])
        a.wait_until("it does not lead, so it invites nobody", lambda: not a.is_leader())
        c.settings["seeds"] = None
        c.start()
        self.expect_yield_to(c, b, "still_a_member")
        a.shell("remove", c.name)
        c.wait_until("it serves", lambda: takes_writes(c))

    def expect_yield_to(self, restored: Node, returning: Node, code: str) -> None:
        returning.spawn()
        self.expect_yield(restored, code)
        returning.wait_until("the old data", lambda: returning.admin_get("/kv/live") == "yes")

    def test_one_member_keeps_its_old_data(self) -> None:
        a, b, forgotten = nodes = self.form(3)
        stop_all(nodes)
        wipe(a, b)
        self.succeeds(launch(a, "restore", self.backup))
        a.start()
        forgotten.spawn()
        a.wait_until("it has seen the old data", lambda: "event=seeds_wrong" in a.output())
        b.spawn()
        b.wait_until("its advice", lambda: "move its data aside" in b.status().get("unavailable_reason", ""))
        wipe(forgotten)
        self.heal(forgotten)
        self.assertEqual(b.shell("get", "saved"), "yes")

    def test_on_every_member(self) -> None:
        nodes = self.nodes(3)
        for node in nodes:
            self.succeeds(launch(node, "restore", self.backup))
        for node in nodes:
            node.spawn()
        wait_for("two yield", lambda: sum(node.status()["membership"] == "displaced" for node in nodes) == 2)
        losers = [node for node in nodes if node.status()["membership"] == "displaced"]
        wipe(*losers)
        self.heal(*losers)
        self.assertEqual(losers[0].shell("get", "saved"), "yes")

    def test_force(self) -> None:
        a, b = self.nodes(2)
        a.settings["seeds"] = None
        a.start()
        a.shell("token", "create", "admin", "--all")  # without a cluster key, it shows no status
        self.refuses(launch(b, "restore", self.backup), a.url)
        self.succeeds(launch(b, "restore", self.backup, "--force"))
        self.assertFalse((b.data / "raft/founding").exists())
        self.assertTrue(takes_writes(b.start()))

    def test_it_waits_for_neither_itself_nor_a_stopped_seed(self) -> None:
        node, _ = self.nodes(2, election_timeout="60s")
        node.restore(self.backup)
        self.assertTrue(takes_writes(node.start()))
        self.assertEqual((node.data / "raft/founding").read_text(), "alone")  # the seeds have ended the wait

    def test_a_seed_that_hangs_does_not_keep_it_waiting(self) -> None:
        node, = self.nodes(1)
        node.restore(self.backup)
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        node.settings["seeds"] = [f"http://127.0.0.1:{silent.getsockname()[1]}"]
        self.assertTrue(takes_writes(node.start()))


class Recover(Case):
    def test_while_the_quorum_lives(self) -> None:
        a, b, c = self.form(3)
        c.stop()
        c.settings["seeds"] = None  # it knows its members
        self.refuses(launch(c, "recover", "--yes"), "has a quorum", "Start this node again")
        b.stop()
        a.wait_until("no quorum", lambda: a.status().get("unavailable_code") == "quorum_unreachable")
        self.refuses(launch(c, "recover", "--yes"), a.url, "has a quorum")
        self.heal(b, c)
        c.stop()
        self.succeeds(launch(c, "recover", "--yes", "--force"))
        c.settings["seeds"] = [a.url]
        self.assertTrue(takes_writes(c.start()))

    def test_on_a_copy(self) -> None:
        a, _, c = self.form(3)
        c.wait_until("it has the key", lambda: c.admin_get("/kv/live?stale=true") == "yes")
        c.stop()
        by_flags, by_file, bare, abroad, link = (self.cluster.folder / f"copy{number}" for number in range(5))
        for copy in by_flags, by_file, bare, abroad:
            self.succeeds(run("cp", "-a", c.data, copy))
        (bare / ".invocation").unlink()  # as after cp data/*
        link.symlink_to(c.data)
        recover = LAUNCH, "recover", "--yes", f"--node-id={c.name}"
        for original in c.data, link:
            self.refuses(run(*recover, f"--data-dir={original}"), "has a quorum")
        c.config.unlink()
        self.succeeds(run(*recover, f"--data-dir={abroad}"))

        self.heal(c)
        for copy in by_flags, bare:
            self.succeeds(run(*recover, f"--data-dir={copy}"))
        file = self.cluster.folder / "copy.yaml"
        file.write_text(f"data_dir: {by_file}\n")
        self.succeeds(run(*recover, f"--config={file}"))

        side = Node(BUILD, name=c.name, has_etcd=False, http_processes=1)
        self.addCleanup(side.close)
        self.succeeds(run("mv", "-T", by_file, side.data))
        self.assertEqual(side.start().shell("get", "live"), "yes")
        wipe(c)
        by_flags.rename(c.data)
        self.expect_yield(c.spawn(), "seed_is_rival", "still_a_member")
        a.shell("put", "live", "still")

    def test_on_a_removed_node(self) -> None:
        a, _, c = self.form(3, has_key=True)
        c.stop()  # so it does not learn of its removal
        self.refuses(launch(c, "recover", "--yes", "--node-id=stranger"))
        a.shell("remove", c.name)
        a.shell("token", "create", "admin", "--all")
        wait_for("a seed that knows its leader", lambda: launch(c, "recover", "--yes")[0] == 0)
        self.expect_yield(c.spawn(), "seed_is_rival")

    def test_on_several_survivors(self) -> None:
        a, b, c = nodes = self.form(3)
        stop_all(nodes)
        for node in b, c:
            self.succeeds(launch(node, "recover", "--yes"))
        c.start()
        self.refuses(launch(a, "recover", "--yes"), c.url, "would create a second one")
        self.expect_yield(b.spawn(), "seed_is_rival")
        c.stop()
        self.assertTrue(takes_writes(c.start()))


class Shell(Case):
    def separate(self, count: int) -> list[Node]:
        """Each node is a cluster, and has its name in the key "owner"."""
        nodes = self.nodes(count)
        self.command = [f"{BUILD}/conure-repl", "--server", ",".join(node.url for node in nodes)]
        for node in nodes:
            node.settings["seeds"] = None
            node.start().put("owner", node.name)
        return nodes

    def test_commands(self) -> None:
        a, b, c = self.separate(3)
        self.assertEqual(run(*self.command, "get", "owner"), (0, "n0"))  # it asks no other server
        for words in ["members"], ["watch"], ["export"], ["backup", f"{self.backup}.new"]:
            self.refuses(run(*self.command, *words), "different clusters")
        a.stop()
        self.refuses(run(*self.command, "put", "owner", "mixed"), f"{b.url} and {c.url} belong to different clusters")
        self.assertEqual(b.get("owner"), "n1")
        c.stop()
        self.assertEqual(run(*self.command, "get", "owner"), (0, "n1"))

    def test_empty_nodes_are_clusters_too(self) -> None:
        nodes = self.nodes(3)
        for node in nodes:
            node.settings["seeds"] = None
            node.start()
        command = [f"{BUILD}/conure-repl", "--server", ",".join(node.url for node in nodes)]
        self.refuses(run(*command, "wait"), "different clusters")
        nodes[0].stop()
        for words in ["get", "color"], ["put", "color", "blue"]:
            self.refuses(run(*command, *words), "different clusters")

    def test_a_session_follows_only_a_restore(self) -> None:
        a, b = self.separate(2)
        b.stop()
        shell = self.enterContext(subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                   stderr=subprocess.STDOUT, text=True, bufsize=1))

        def ask(line: str) -> str:
            assert shell.stdin and shell.stdout
            print(line, file=shell.stdin)
            return shell.stdout.readline()
        self.assertEqual(ask("get owner"), "n0\n")
        wipe(a)
        b.start()
        for _ in range(2):
            self.assertIn("different clusters", ask("get owner"))
        wipe(b)
        a.restore(self.backup)
        a.start()
        self.assertEqual(ask("get saved"), "yes\n")


class Places(Case):
    def in_namespace(self, script: str, *words: Any) -> tuple[int, str]:
        """The script runs first, with an /etc of its own."""
        layers = self.enterContext(tempfile.TemporaryDirectory())
        prepare = f"""mount -t tmpfs none {layers}; mkdir {layers}/upper {layers}/work
            mount -t overlay none -o lowerdir=/etc,upperdir={layers}/upper,workdir={layers}/work /etc"""
        if run("unshare", "--mount", "sh", "-ec", prepare)[0]:
            self.skipTest("needs a mount namespace with an overlay")
        return run("unshare", "--mount", "sh", "-ec", f'{prepare}\n{script}\nexec "$@"', "-", *words)

    def test_data_dir_has_changed(self) -> None:
        node, = self.nodes(1)
        node.data = self.cluster.folder / "data"
        node.start().put("live", "yes")
        node.stop()
        old, node.data = node.data, self.cluster.folder / "new"
        self.refuses(launch(node), f"{old} has data of this node", "move its content")
        self.assertFalse(node.data.exists())
        self.refuses(launch(node, "doctor"), f"{old} has data of this node")
        self.refuses(self.in_namespace(f"mount -t tmpfs none /var/lib; cp -rT {self.cluster.folder} /etc/conuredb; "
                                       "sed -i 's/^data_dir.*/data_dir: \"{state_dir}\"/' /etc/conuredb/n0.yaml",
                                       LAUNCH, "--config=/etc/conuredb/n0.yaml"), "/etc/conuredb/data has data")
        self.cluster.add(seeds=None).start()  # the data is not that of this node
        old.rename(node.data)
        self.assertEqual(node.start().get("live"), "yes")

    def node_beside_data(self, source: str, has_seeds: bool = False) -> Node:
        """A node with the same id has run in `data` beside the file of the result, with settings from `source`."""
        node = Node(BUILD, has_etcd=False, http_processes=1, source=source)
        self.addCleanup(node.close)
        node.data, node.settings["seeds"] = node.folder / "data", node.url if has_seeds else None
        node.start().put("first", "yes")
        node.stop()
        node.source, node.data, node.settings["seeds"] = "file", node.data / "n0", None
        return node

    def test_data_of_another_setup_is_no_obstacle(self) -> None:
        for source in "flags", "environment", "file":
            node = self.node_beside_data(source)
            node.config = node.folder / "second.yaml"
            self.assertNotIn("has data of this node", launch(node, "doctor")[1])
            for place, status in ("data/n0", 404), ("other", 404), ("data", 200):
                node.data = node.folder / place
                self.assertEqual(request(node.start().http, "GET /kv/first")[0], status)
                node.stop()

    def test_data_that_may_be_of_this_setup_is_one(self) -> None:
        edited, member = self.node_beside_data("file"), self.node_beside_data("flags", has_seeds=True)
        renamed, unknown = self.node_beside_data("file"), self.node_beside_data("flags")
        renamed.config = renamed.config.rename(renamed.folder / "renamed.yaml")
        (unknown.folder / "data/.invocation").unlink()
        for node in edited, member, renamed, unknown:
            self.refuses(launch(node), "has data of this node")

    def test_unreadable_folder_is_no_obstacle(self) -> None:
        unprivileged = () if os.getuid() else ("setpriv", "--bounding-set=-dac_override,-dac_read_search")
        node = Node(BUILD, has_etcd=False, http_processes=1, source="file", prefix=unprivileged)
        self.addCleanup(node.close)
        (node.folder / "data").mkdir(mode=0)
        self.addCleanup((node.folder / "data").rmdir)
        self.assertTrue(takes_writes(node.start()))

    def test_data_was_moved_aside(self) -> None:
        first, second = self.form(2)
        for node in first, second:
            node.stop()
            node.data.rename(f"{node.data}.old2")
        for node in first.spawn(), second.spawn():
            node.wait_until("the doubt", lambda: "former data of this node" in node.status()["unavailable_reason"])
        first.stop()
        shutil.rmtree(first.data)
        self.succeeds(launch(first, "restore", self.backup))
        self.heal(first)
        self.assertEqual(second.get("saved"), "yes")
        wipe(first, second)
        for node in first, second:
            shutil.rmtree(f"{node.data}.old2")
        self.heal(first, second)

    def test_data_that_was_moved_aside_counts_even_if_it_is_damaged(self) -> None:
        first, _ = self.form(2)
        stop_all(self.cluster.nodes)
        (first.data.rename(f"{first.data}.old") / "raft/hard_state").write_bytes(bytes(100))
        wipe(*self.cluster.nodes)
        for node in self.cluster.nodes:
            node.spawn()
        first.wait_until("the doubt", lambda: "former data of this node" in first.status()["unavailable_reason"])

    def test_volume_is_not_mounted(self) -> None:
        node, = self.nodes(1)
        volume = self.cluster.folder / "volume"
        volume.mkdir()
        node.data = volume / "data"
        listed = f"echo 'none {volume} tmpfs nofail 0 0' > /etc/fstab"
        restore = [LAUNCH, "restore", self.backup, f"--config={node.config}"]
        for command in node.command(), restore:
            self.refuses(self.in_namespace(listed, *command), f"{volume}, which /etc/fstab lists", "Mount it")
        self.assertEqual(os.listdir(volume), [])
        self.succeeds(self.in_namespace(f"{listed}; mount {volume}", *restore))

    def test_root_restores_for_the_owner_of_the_directory(self) -> None:
        if os.geteuid():
            self.skipTest("needs root")
        self.nodes(1)  # only root can read the backup
        volume = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        os.chown(volume, 65534, 65534)
        if run("setpriv", "--ambient-caps=+dac_read_search", "--inh-caps=+dac_read_search", "true")[0]:
            self.skipTest("needs CAP_DAC_READ_SEARCH")
        self.succeeds(run(LAUNCH, "restore", self.backup, f"--data-dir={volume}"))
        self.assertTrue((volume / "store/conure.db").exists())
        self.assertEqual({path.lstat().st_uid for path in volume.rglob("*")}, {65534})


if __name__ == "__main__":
    run_tests()
