#!/usr/bin/env python3
"""Clocks that were ahead or behind: what the doctor says, what reads at a time return, and the ways out.

usage: wrong_clocks.py BUILD [unittest arguments]; Upgraded needs $CONURE_PREVIOUS
"""
import datetime
import json
import os
import pathlib
import re
import struct
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error

from support.lib.cluster import Cluster
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
MANUAL = pathlib.Path(__file__).parents[3] / "deploy/docs/troubleshooting.md"
HOUR_S, DAY_S = 3600, 86400
YEARS_S = 3650 * DAY_S
NODES_MAX = 8  # as in support/harness/wall_clock_shared.h


def now():
    """A time that lies between the changes before and after this call, which are dated to a tenth of a second."""
    time.sleep(0.15)
    moment = datetime.datetime.now(datetime.timezone.utc)
    time.sleep(0.15)
    return moment.strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"


def run(*command, **options):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_S,
                          check=False, **options)


class Clocks(unittest.TestCase):
    """The daemons read their clocks through support/harness/wall_clock_preload.c."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-clocks-")))
        self.shared, self.errors = self.folder / "clocks", {}
        self.shared.write_bytes(bytes(8 + 16 * NODES_MAX))
        self.options = {"source": "file", "environment": {
            "LD_PRELOAD": f"{BUILD}/tests/support/harness/wall_clock_preload.so",
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
            "WALL_CLOCK_CHANGES": str(self.shared)}}

    def new_node(self, **settings):
        node = Node(BUILD, **self.options, **settings)
        self.addCleanup(node.close)
        return node

    def new_cluster(self):
        cluster = Cluster(BUILD, follower_mode="forward", **self.options)
        for node in cluster.nodes[1:]:
            node.settings["seeds"] = f'["{cluster.nodes[0].url}"]'
        return cluster

    def set_clocks(self, error_s, *nodes):
        for node in nodes:
            node.command()  # writes the configuration, by which the library recognizes the node
            self.errors[node.config.stat().st_ino] = int(error_s)
        with open(self.shared, "r+b") as file:
            file.write(bytes(8) + b"".join(struct.pack("Qq", *pair) for pair in self.errors.items()))

    def write(self, node, value):
        """Returns by how much the change is dated ahead."""
        now()
        node.put("key", value)
        node.get("key")
        last = json.loads(node.ask("GET", "/kv/key?versions=true").splitlines()[-2])
        self.assertEqual(last["value"], value)
        return datetime.datetime.fromisoformat(last["time"]).timestamp() - time.time()

    def check_write(self, node, value, ahead_s=0):
        self.assertAlmostEqual(self.write(node, value), ahead_s, delta=PATIENCE_S)

    def check_reads(self, node, expected):
        """`expected` has a value or a status for each time."""
        def read(moment):
            try:
                return node.ask("GET", f"/kv/key?at={moment}")
            except urllib.error.HTTPError as error:
                return error.code
        self.assertEqual({moment: read(moment) for moment in expected}, expected)

    def check_refused(self, node, text, *words):
        done = run(BUILD / "conure-repl", f"--data-dir={node.data}", *words)
        self.assertEqual(done.returncode, 1, done)
        self.assertIn(text, done.stdout)

    def doctor(self, node, **options):
        said = run(BUILD / "conure-launch", "doctor", "--config", node.config, **options).stdout
        return re.search(r"(?m)^\[.\] time .*", said)[0]

    def restore(self, source, *flags, error_s=0):
        node = self.new_node()
        self.set_clocks(error_s, node)
        return node, run(BUILD / "conure-launch", "restore", source, *flags, "--config", node.config,
                         env=node.variables() | {"WALL_CLOCK_ERROR_S": str(int(error_s))})

    def go_ahead(self, nodes, error_s):
        """Returns a time before the wrong period, and one in it."""
        self.check_write(nodes[0], "first")
        before = now()
        self.check_write(nodes[0], "second")
        self.set_clocks(error_s, *nodes)
        wait_for("a misdated change", lambda: self.write(nodes[0], "misdated") > error_s / 2)
        during = now()
        self.set_clocks(0, *nodes)
        self.check_write(nodes[0], "stuck", error_s)
        return before, during


class Lone(Clocks):
    def follow_manual(self, node):
        section = MANUAL.read_text().split("## Changes are dated in the future")[1].split("\n## ")[0]
        script = "".join(re.findall(r"(?s)```sh\n(.*?)```", section)).replace("/var/backups", str(self.folder))
        programs = (f'conure-repl() {{ {BUILD}/conure-repl --data-dir {node.data} "$@"; }}\n'
                    f'conure-launch() {{ {BUILD}/conure-launch "$@" --config {node.config}; }}\n')
        script = script.replace("doctor", r"doctor | grep '^\[+\] time'")  # other checks depend on this machine
        done = run("bash", "-ec", programs + script)
        self.assertEqual(done.returncode, 0, done.stdout)
        node.wait_until_ready()

    def test_the_manual_leads_out(self):
        backups = self.folder / "conuredb"
        backups.mkdir()
        node = self.new_node(name="node1", backup_dir=backups).start()
        self.check_refused(node, "not ahead", "reset-clock")
        before, during = self.go_ahead([node], YEARS_S)
        self.assertRegex(self.doctor(node), r"^\[-\] time +changes are dated")
        self.check_reads(node, {before: "first", during: 409})
        self.check_refused(node, "a clock was or is wrong", "revert", "key", during)
        wait_for("the backup is complete", lambda: node.status()["backup_revision"] == node.status()["applied_index"])

        self.follow_manual(node)
        self.assertRegex(self.doctor(node), r"^\[\+\]")
        self.check_write(node, "good")
        after = now()
        self.check_write(node, "mistake")
        self.check_reads(node, {before: "first", during: 409, after: "good"})
        node.shell("revert", "key", after)
        self.assertEqual(node.get("key"), "good")

        node.stop()
        self.assertIn("clocks were wrong", self.restore(f"{backups}.old", "--at", during)[1].stdout)
        for source, moment, value in (f"{backups}.old", before, "first"), (backups, after, "good"):
            restored, done = self.restore(source, "--at", moment)
            self.assertEqual(done.returncode, 0, done.stdout)
            self.assertEqual(restored.start().get("key"), value)

    def test_minutes_ahead(self):
        node = self.new_node().start()
        before, during = self.go_ahead([node], 300)
        self.check_reads(node, {before: "first", during: 409})
        node.shell("reset-clock")
        reset = now()
        self.check_write(node, "mistake")
        self.check_reads(node, {before: "first", during: 409, reset: "stuck"})

    def test_1970_does_not_reach_the_log(self):
        node = self.new_node().start()
        self.check_write(node, "first")
        last = node.status()["applied_time"]
        self.set_clocks(DAY_S - time.time(), node)
        self.check_write(node, "second")
        self.assertIn("this machine shows 1970", self.doctor(node, env=node.variables()))
        self.check_refused(node, "not set", "reset-clock")
        self.assertGreaterEqual(node.status()["applied_time"], last)

    def test_restore_of_misdated_changes(self):
        node, backup = self.new_node().start(), self.folder / "backup"
        before, during = self.go_ahead([node], DAY_S + HOUR_S)
        node.shell("backup", backup)
        restored, done = self.restore(backup)
        self.assertIn("New changes follow this clock", done.stdout)
        self.check_write(restored.start(), "good")
        self.check_reads(restored, {before: "first", during: 409, now(): "good"})

    def test_restore_with_a_slow_clock_keeps_the_times(self):
        node, backup = self.new_node().start(), self.folder / "backup"
        self.check_write(node, "first")
        before = now()
        self.check_write(node, "second")
        node.shell("backup", backup)
        for error_s in HOUR_S - DAY_S, DAY_S - time.time():
            restored, done = self.restore(backup, error_s=error_s)
            self.assertIn("New changes get the later time", done.stdout)
            self.check_write(restored.start(), "third")
            self.set_clocks(0, restored)
            self.check_reads(restored, {before: "first"})


class Several(Clocks):
    def test_three_nodes(self):
        with self.new_cluster() as cluster:
            nodes = cluster.nodes
            self.set_clocks(YEARS_S, nodes[0])
            self.check_write(nodes[0], "outvoted")
            self.set_clocks(0, nodes[0])
            before, during = self.go_ahead(nodes, YEARS_S)
            nodes[2].stop()  # with a checkpoint, so its raftd learns the wrong time from the store, too
            nodes[2].start()
            cluster.kill(1)
            leader = cluster.leader()
            self.check_write(nodes[leader], "stuck", YEARS_S)
            nodes[2 - leader].shell("reset-clock")
            cluster.revive(1)
            cluster.wait_until_healthy()
            for node in nodes:
                node.shell("transfer", node.name)
                self.check_write(node, node.name)
                self.check_reads(node, {before: "first", during: 409})


class Upgraded(Clocks):
    def test_the_reset_works_in_the_middle_of_an_upgrade(self):
        cluster = self.new_cluster()
        for node in cluster.nodes:
            node.release = os.environ["CONURE_PREVIOUS"]
        with cluster:
            first = cluster.nodes[0]
            before, during = self.go_ahead(cluster.nodes, YEARS_S)
            for index, node in enumerate(cluster.nodes[:-1]):
                node.release = None
                cluster.restart(index)
                node.shell("transfer", node.name)
                self.check_reads(node, {before: "first", during: 409})
            first.shell("reset-clock")
            for node in cluster.nodes:
                node.shell("transfer", node.name)
                self.check_write(node, node.name)


if __name__ == "__main__":
    run_tests()
