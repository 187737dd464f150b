#!/usr/bin/env python3
"""A node whose release is too far from that of its peers: /readyz and the doctors of both sides name that cause.

usage: skipped_release.py BUILD
"""
import pathlib
import shutil
import subprocess
import sys
import unittest

from support.lib.cluster import Cluster
from support.lib.http_client import request
from support.lib.node import Node
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
WRONG = "cluster_key_file|firewall|network|raft_addr, in both"


def install_later(folder: pathlib.Path) -> pathlib.Path:
    folder.mkdir()
    for name in "launch", "admin":
        shutil.copy(BUILD / f"conure-{name}", folder)
    for name in "storaged", "raftd", "httpd":
        shutil.copy(BUILD / f"tests/system/integration_later_{name}", folder / f"conure-{name}")
    return folder


def doctor(node: Node) -> str:
    return subprocess.run([BUILD / "conure-launch", "doctor", f"--data-dir={node.data}"], stdout=subprocess.PIPE,
                          text=True, timeout=PATIENCE_S, check=False).stdout


def await_code(node: Node, code: str) -> None:
    node.wait_until(code, lambda: node.status().get("unavailable_code") == code)


def await_blame(node: Node, *others: Node) -> str:
    def report() -> str:
        text = doctor(node)
        return text if all(f"{other.name} runs a release that cannot work with" in text for other in others) else ""
    return node.wait_until("the doctor", report)


class SkippedRelease(unittest.TestCase):
    def test_cause_and_remedy(self) -> None:
        with Cluster(BUILD, has_key=True, has_etcd=False, http_processes=1) as cluster:
            first, second, ahead = cluster.nodes
            ahead.stop()
            ahead.release = install_later(cluster.folder / "later")
            ahead.spawn()
            await_code(ahead, "quorum_incompatible")
            self.assertNotRegex(await_blame(ahead, first, second), WRONG)
            status, body = request(ahead.http, "GET /readyz")
            self.assertEqual(status, 503)
            self.assertRegex(body.decode(), "cannot work with that of 2 of 3 members.*install that one here")
            self.assertNotRegex(await_blame(first, ahead), WRONG)

            second.stop()
            await_code(first, "quorum_incompatible")
            ahead.stop()  # a member that does not run has no release
            await_code(first, "quorum_unreachable")

            ahead.release = None
            ahead.spawn()
            second.spawn()
            cluster.wait_until_healthy()
            self.assertNotIn("incompatible", first.admin_get("/raft/config"))


if __name__ == "__main__":
    run_tests()
