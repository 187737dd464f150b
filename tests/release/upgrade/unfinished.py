#!/usr/bin/python3
"""What finish-upgrade, the status, the doctor and the metrics show in each stage of an upgrade. Usage: BUILD"""
import json
import os
import subprocess
import sys
import unittest

from support.lib.cluster import Cluster
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))


def run(program: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([f"{BUILD}/{program}", *words], capture_output=True, text=True, timeout=PATIENCE_S)


def finish(node: Node, *options: str) -> tuple[int, str, list[str]]:
    """The exit code, the output, and the lines of the errors, except that of the server."""
    done = run("conure-repl", "--server", node.url, "finish-upgrade", *options)
    lines = [line.removeprefix("conure-repl: finish-upgrade: ") for line in done.stderr.splitlines()]
    return done.returncode, done.stdout, [line for line in lines if "HTTP 409" not in line]


class Stages(unittest.TestCase):
    mode = "redirect"

    def upgrade(self, node: Node) -> None:
        node.stop()
        node.release = None
        node.start()
        node.shell("wait", "3")

    def lead(self, node: Node) -> None:
        if not node.is_leader():
            node.shell("transfer", node.name)
        node.shell("wait", "3")

    def wait_for_samples(self, nodes: list[Node]) -> None:
        versions = {node.name: node.status()["version"] for node in nodes}
        for node in nodes:
            wait_for("current samples", lambda: versions == {
                each["id"]: each.get("version") for each in json.loads(node.admin_get("/nodes"))["members"]})

    def expect_state(self, node: Node, older: list[str] | None) -> None:
        """With None, the upgrade is finished."""
        status, figures = json.loads(node.shell("status", "--json")), node.figures()
        self.assertEqual((status["upgrade_finished"], status.get("older_members")), (older is None, older))
        self.assertEqual((figures["conure_upgrade_finished"], figures["conure_upgrade_older_members"]),
                         (older is None, len(older or [])))
        doctor = run("conure-launch", "doctor", f"--data-dir={node.data}").stdout
        self.assertRegex(doctor, r"\[\+] upgrade +all features" if older is None else r"\[!] upgrade .*not finished")
        self.assertNotIn("[-] upgrade", doctor)
        self.assertEqual([line.split()[2] for line in doctor.splitlines() if "older release" in line], older or [])

    def test_each_stage(self) -> None:
        cluster = Cluster(BUILD, has_key=True, has_etcd=False, follower_mode=self.mode)
        nodes = cluster.nodes
        for node in nodes:
            node.release = os.environ["CONURE_PREVIOUS"]
        self.enterContext(cluster)
        old = nodes[0].status()["version"]
        warning = f"warning: the members run {old}, so this finishes only the upgrade to that release"
        self.assertEqual(finish(nodes[1]), (1, "", [warning, "refused; to go on anyway, add --yes"]))
        self.assertEqual(finish(nodes[1], "--yes"), (0, "OK\n", [warning]))

        self.upgrade(nodes[2])
        new = nodes[2].status()["version"]
        self.wait_for_samples(nodes)
        self.expect_state(nodes[2], ["n0", "n1"])
        named = [f"{name} still runs {old}: upgrade it to {new} first" for name in ("n0", "n1")]
        for leader in nodes[0], nodes[2]:
            self.lead(leader)
            for node in nodes:
                self.assertEqual(finish(node), (1, "", named), f"{leader.name} leads, {node.name} is asked")

        self.upgrade(nodes[0])
        self.upgrade(nodes[1])
        self.wait_for_samples(nodes)
        self.expect_state(nodes[2], [])
        self.lead(nodes[2])
        nodes[0].stop()
        nodes[2].wait_until("n0 is missed", lambda: "unreachable" in nodes[2].shell("members"))
        self.assertEqual(finish(nodes[2]), (1, "", ["n0 cannot be reached"]))

        nodes[0].release = os.environ["CONURE_PREVIOUS"]
        nodes[0].start()
        self.wait_for_samples(nodes)
        self.upgrade(nodes[0])  # its last sample still has the previous release
        for node in nodes[1], *nodes:
            self.assertEqual(finish(node), (0, "OK\n", []))
        for node in nodes:
            node.wait_until("it knows the end of the upgrade", lambda: node.status()["upgrade_finished"])
            self.expect_state(node, None)


class Forwarded(Stages):
    mode = "forward"


if __name__ == "__main__":
    run_tests()
