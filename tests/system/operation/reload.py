#!/usr/bin/env python3
"""What conure-launch reload applies, and its exit status, for every configuration key.

usage: reload.py BUILD [unittest arguments]
"""
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from support.lib.node import Node, output_of
from support.lib.pki import self_signed
from support.lib.ports import free_ports
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
LAUNCH = BUILD / "conure-launch"


class Reload(unittest.TestCase):
    def setUp(self):
        self.tls = self_signed(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-reload-")))
        self.node = Node(BUILD, source="file", http_processes=1, etcd_processes=1, **self.tls)
        self.node.settings["raft_advertise_addr"] = self.node.raft
        self.addCleanup(self.node.close)
        self.node.start()
        self.unused = f"127.0.0.1:{free_ports(1)[0]}"

    def expect(self, status, text, **changes):
        """The changes last until the next call."""
        settings = self.node.configuration() | changes
        self.node.config.write_text("".join(f"{key}: {value}\n" for key, value in settings.items()))
        done = subprocess.run([LAUNCH, "reload", f"--data-dir={self.node.data}"], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.returncode, status, done)
        self.assertRegex(done.stderr if status else done.stdout, text)

    def test_every_key(self):
        path, private_key = self.node.folder / "other", self.tls["tls_key"]
        waiting = {
            "node_id": "other", "insecure": "true", "follower_mode": "forward", "bootstrap": "false",
            "bootstrap_quorum": "all", "http_processes": 2, "etcd_processes": 2, "election_timeout": "7s",
            "heartbeat_interval": "70ms", "history": "7MiB", "history_max_age": "7d", "backup_size": "7GiB",
            "quota": "7GiB",
            "scrub_interval": "7d",
            **dict.fromkeys(("raft_addr", "http_addr", "etcd_addr", "raft_advertise_addr", "http_advertise_addr"),
                            self.unused),
            **dict.fromkeys(("data_dir", "backup_dir", "tls_cert", "tls_ca", "cluster_key_file", "initial_token_file",
                             "members_file"), path)}
        applied = {
            "tls_key": shutil.copy(private_key, f"{private_key}.copy"), "tls_client_ca": self.tls["tls_cert"],
            "etcd_trust_client_ca": "true", "etcd_client_cert_auth": "false", "etcd_progress_interval": "7s",
            "audit": "writes", "barrier_timeout": "7s", "http_hosts": ["other"], "key_bytes_max": 7,
            "value_bytes_max": 7, "connections_max": 77}
        flags = re.findall(r"^  --(\w[\w-]*)", output_of(LAUNCH, "reload", "--help"), re.M)
        self.assertEqual({flag.replace("-", "_") for flag in flags} - {"config", "json", "help", "version"},
                         {*waiting, *applied, "seeds"})
        for key, value in waiting.items():
            with self.subTest(key):
                self.expect(1, rf"\b{key}\b.*restart", **{key: value})
        for key, value in applied.items():
            self.node.settings[key] = value
            self.expect(0, f"^{key}: applied$")

    def test_seeds_never_fail(self):
        self.node.settings["seeds"] = [self.node.url]
        self.expect(0, "^seeds: restart the node")
        self.node.stop()
        self.node.start()
        self.expect(0, "^seeds: applied$", seeds=[self.node.url, f"https://{self.unused}"])
        self.expect(0, "^seeds: restart the node", seeds=[])

    def test_it_applies_the_rest_and_fails_until_the_restart(self):
        httpd = self.node.pid("httpd")
        self.node.settings |= {"audit": "writes", "http_processes": 2}
        self.expect(1, "audit: applied; http_processes: restart the node")
        self.assertNotEqual(self.node.pid("httpd"), httpd)
        self.expect(1, ": http_processes: restart the node")
        self.node.stop()
        self.node.start()
        self.expect(0, "has not changed")

    def test_missing_file_leaves_the_front_ends_running(self):
        httpd = self.node.pid("httpd")
        for key in "tls_key", "tls_client_ca":
            self.expect(1, "nothing was changed: .*missing", **{key: self.node.folder / "missing"})
        self.expect(0, "has not changed")
        self.assertEqual(self.node.pid("httpd"), httpd)


if __name__ == "__main__":
    run_tests()
