#!/usr/bin/env python3
"""What conure-launch reload applies, and its exit status, for every configuration key.

usage: reload.py BUILD [unittest arguments]
"""
import concurrent.futures
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

from support.lib.cluster import Cluster
from support.lib.http_client import request
from support.lib.node import STABLE_LEADER, Node, new_secret, output_of
from support.lib.pki import self_signed
from support.lib.ports import free_ports
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
LAUNCH = BUILD / "conure-launch"
FRONTS = {"httpd", "etcdd"}
QUOTA = 7 << 30
NEW_MS = 5000  # LAUNCH_NEW_MS


def launch(node, *words):
    return subprocess.run([LAUNCH, *words, f"--data-dir={node.data}"], capture_output=True, text=True,
                          timeout=PATIENCE_S)


def edit(node, **changes):
    """The changes last until the next call."""
    settings = node.configuration() | changes
    node.config.write_text("".join(f"{key}: {value}\n" for key, value in settings.items()))


def daemons(node, field="pid"):
    return {each["name"]: each[field] for each in json.loads(launch(node, "status", "--json").stdout)["daemons"]}


class Reload(unittest.TestCase):
    def setUp(self):
        self.tls = self_signed(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-reload-")))
        self.node = Node(BUILD, source="file", http_processes=1, etcd_processes=1, **self.tls)
        self.node.settings["raft_advertise_addr"] = self.node.raft
        self.addCleanup(self.node.close)
        self.node.start()
        self.unused = f"127.0.0.1:{free_ports(1)[0]}"

    def expect(self, status, text, **changes):
        edit(self.node, **changes)
        done = launch(self.node, "reload")
        self.assertEqual(done.returncode, status, done)
        self.assertRegex(done.stderr if status else done.stdout, text)

    def expect_quota(self):
        self.node.wait_until("the quota", lambda: self.node.status().get("quota_bytes") == QUOTA)

    def crash_each(self):
        for name, pid in daemons(self.node).items():
            os.kill(pid, signal.SIGKILL)
            self.node.wait_until(f"a new {name}", lambda name=name, pid=pid: daemons(self.node)[name] != pid and
                                 daemons(self.node, "state")[name] == "ready" and self.node.is_ready())

    def test_every_key(self):
        path, private_key = self.node.folder / "other", self.tls["tls_key"]
        members = pathlib.Path(private_key).with_name("members")
        members.write_text(self.node.name)
        waiting = {
            "node_id": "other", "insecure": "true", "follower_mode": "forward",
            **dict.fromkeys(("http_addr", "etcd_addr", "raft_advertise_addr", "http_advertise_addr"), self.unused),
            **dict.fromkeys(("data_dir", "backup_dir", "tls_cert", "cluster_key_file", "initial_token_file"), path)}
        of_fronts = {
            "tls_key": shutil.copy(private_key, f"{private_key}.copy"), "tls_client_ca": self.tls["tls_cert"],
            "etcd_trust_client_ca": "true", "etcd_trust_local_users": "true", "etcd_client_cert_auth": "false",
            "etcd_progress_interval": "7s",
            "audit": "writes", "barrier_timeout": "7s", "http_hosts": ["other"], "key_bytes_max": 7,
            "value_bytes_max": 7, "connections_max": 77, "http_processes": 2, "etcd_processes": 2}
        applied = [
            ({"storaged"}, {"history": "7MiB", "history_max_age": "7d", "backup_size": "7GiB", "quota": QUOTA}),
            ({"raftd"}, {"bootstrap": "false", "heartbeat_interval": "70ms", "scrub_interval": "7d",
                         "remove_dead_after": "7m",
                         "raft_addr": self.unused, "tls_ca": self.tls["tls_cert"], "members_file": members}),
            ({"raftd", *FRONTS}, {"election_timeout": "2s", "bootstrap_quorum": "majority"}),
            (FRONTS, of_fronts)]
        self.assertEqual(set(re.findall(r"^  (\w+) ", output_of(LAUNCH, "help", "settings"), re.M)),
                         {*waiting, *(key for _, keys in applied for key in keys), "seeds"})
        for key, value in waiting.items():
            with self.subTest(key):
                self.expect(1, rf"\b{key}\b.*restart", **{key: value})
        for restarted, keys in applied:
            for key, value in keys.items():
                before = daemons(self.node)
                self.node.settings[key] = value
                self.expect(0, f"^{key}: applied$")
                changed = daemons(self.node).items() - before.items()
                self.assertEqual({name.rstrip("-.2") for name, _ in changed}, restarted, key)
                self.assertEqual(set(daemons(self.node, "state").values()), {"ready"})

    def test_seeds_never_fail(self):
        self.node.settings["seeds"] = [self.node.url]
        self.expect(0, "^seeds: restart the node")
        self.node.stop()
        self.node.start()
        self.expect(0, "^seeds: applied$", seeds=[self.node.url, f"https://{self.unused}"])
        self.expect(0, "^seeds: restart the node", seeds=[])

    def test_number_of_processes(self):
        for count in 3, 1, 2:
            self.expect(0, "^http_processes: applied$", http_processes=count)
            self.assertEqual(len(self.node.pids("conure-httpd")), count)
            self.assertEqual(launch(self.node, "restart", "httpd").returncode, 0)
            self.assertEqual(list(daemons(self.node, "state").values()), ["ready"] * (3 + count))

    def test_restart_before_or_after(self):
        self.expect(0, "^history: applied$", history="7MiB")
        edit(self.node, quota=QUOTA)
        self.assertEqual(launch(self.node, "restart", "storaged").returncode, 0)
        self.expect_quota()
        self.expect(0, "has not changed", quota=QUOTA)

    def test_stopped_daemon_stays_stopped(self):
        launch(self.node, "stop", "storaged")
        self.expect(0, "^quota: applied$", quota=QUOTA)
        self.assertEqual(daemons(self.node, "state")["storaged"], "stopped")
        launch(self.node, "start", "storaged")
        self.expect_quota()

    def test_it_waits_for_an_earlier_reload(self):
        before = daemons(self.node)
        edit(self.node, quota=QUOTA, scrub_interval="7d")
        with socket.socket(socket.AF_UNIX) as second:
            with frozen(before["raftd"]):
                os.kill(self.node.pid("launch"), signal.SIGHUP)
                self.node.wait_until("a restart", lambda: daemons(self.node, "state")["raftd"] == "restarting")
                second.connect(str(self.node.data / "run/launch.sock"))
                second.sendall(b"reload\n")
                self.assertEqual(daemons(self.node), before)
                self.assertRaises(BlockingIOError, second.recv, 1, socket.MSG_DONTWAIT)
            second.settimeout(PATIENCE_S)
            self.assertTrue(json.loads(second.recv(4096))["ok"])
        self.assertEqual({name for name, _ in daemons(self.node).items() & before.items()}, FRONTS)
        self.expect_quota()

    def test_refused_file_changes_nothing(self):
        self.expect(0, "applied", quota=QUOTA)
        for key in "tls_key", "tls_client_ca", "members_file", "history", "data_dir":
            before = daemons(self.node)
            self.expect(1, "nothing was changed: .*missing|nothing is applied", **{key: self.node.folder / "missing"})
            self.assertEqual(daemons(self.node), before)
            if key in ("tls_key", "history"):
                self.crash_each()
                self.expect_quota()
        self.expect(0, "has not changed", quota=QUOTA)

    def test_every_named_file_is_checked(self):
        folder = self.node.folder
        files = {key: folder / key for key in ("tls_cert", "tls_key", "tls_ca", "tls_client_ca", "members_file",
                                               "cluster_key_file", "initial_token_file")}
        for key in "tls_cert", "tls_key", "tls_ca":
            shutil.copy(self.tls.get(key, self.tls["tls_cert"]), files[key])
        files["members_file"].write_text(f"{self.node.name}\n")
        new_secret(BUILD, "key", files["cluster_key_file"])
        new_secret(BUILD, "token", files["initial_token_file"])
        shutil.copy(files["tls_ca"], files["tls_client_ca"])
        self.expect(1, "nothing was changed: cannot read tls_ca .*No such file", tls_ca=folder / "missing")
        self.node.stop()
        self.node.settings |= files
        self.node.spawn()  # is_ready has no client certificate
        self.node.wait_until("ready", lambda: "ready" in launch(self.node, "ready").stdout.split())
        before = daemons(self.node)
        flaws = {"missing": lambda path: None, "folder": pathlib.Path.mkdir, "empty": lambda path: path.touch(0o600),
                 "garbage": lambda path: (path.touch(0o600), path.write_text("-----BEGIN CERTIFICATE-----\n? ?\n"))}
        for flaw, make in flaws.items():
            with self.subTest(key="tls_ca", flaw=flaw):
                make(path := folder / flaw)
                self.expect(1, rf"\Aconure-launch: [^\n]*nothing was changed: [^\n]*{path}[^\n]*\n\Z", tls_ca=path)
        ca = files.pop("tls_ca")
        for (key, path), (flaw, make) in itertools.product(files.items(), flaws.items()):
            with self.subTest(key=key, flaw=flaw):
                kept = path.rename(folder / "kept")
                make(path)
                try:  # this setting concerns raftd and the front ends
                    self.expect(1, rf"\Aconure-launch: [^\n]*nothing was changed: [^\n]*{path}[^\n]*\n\Z",
                                bootstrap_quorum="majority")
                finally:
                    path.rmdir() if path.is_dir() else path.unlink(missing_ok=True)
                    kept.rename(path)
        self.assertEqual(daemons(self.node), before)
        trusted = folder / "trusted"
        trusted.write_text(output_of("openssl", "x509", "-trustout", "-in", files["tls_cert"]))
        for path in trusted, ca:
            self.expect(0, "tls_ca: applied", tls_ca=path)
        ca.unlink()  # an unchanged one does not stop a reload, as in 0.7
        files["initial_token_file"].unlink()  # only daemons that start need it
        self.expect(0, "quota: applied", quota=QUOTA)

    def test_restart_passes_a_refused_file_to_no_other_daemon(self):
        self.expect(1, "nothing was changed", tls_key=self.node.folder / "missing", quota=QUOTA)
        for command in "start httpd", "restart storaged":
            self.assertEqual(launch(self.node, *command.split()).returncode, 0)
        self.crash_each()
        self.expect_quota()

    def test_corrected_file_starts_a_failed_daemon(self):
        self.node.wait_until("all run", lambda: set(daemons(self.node, "state").values()) == {"ready"})
        until_ms = daemons(self.node, "uptime_ms")["raftd"] + NEW_MS
        self.node.wait_until("a failure no longer ends the node",
                             lambda: daemons(self.node, "uptime_ms")["raftd"] > until_ms)
        edit(self.node, misspelt=1)
        self.assertEqual(launch(self.node, "restart", "storaged").returncode, 1)
        self.expect(0, "has not changed")
        self.assertEqual(set(daemons(self.node, "state").values()), {"ready"})

    def test_change_that_only_some_daemons_got_is_taken_back(self):
        edit(self.node, quota=QUOTA, value_bytes_max=7)
        launch(self.node, "restart", "httpd")
        self.expect(0, "^value_bytes_max: applied; quota: applied$")

    def test_files_of_editors_are_kept_for_a_crash(self):
        edit(self.node, quota=QUOTA)
        text = self.node.config.read_text()
        for content in text.replace("\n", "\r\n").encode("utf-16"), text.encode().ljust((64 << 10) - 1, b"#"):
            self.node.config.write_bytes(content)
            self.assertEqual(launch(self.node, "reload").returncode, 0)
            edit(self.node, misspelt=1)
            self.crash_each()
            self.expect_quota()

    def test_file_that_is_too_large_for_a_copy(self):
        edit(self.node, quota=QUOTA)
        self.node.config.write_text("#" * (64 << 10) + "\n" + self.node.config.read_text())
        self.assertEqual(launch(self.node, "reload").stdout, "quota: applied\n")
        self.crash_each()
        self.expect_quota()

    def test_rollback_if_a_daemon_does_not_start(self):
        self.expect(0, "applied", quota=QUOTA)
        storaged_starts = self.node.output().count("event=child_started child=storaged")
        with socket.create_server(("127.0.0.1", 0)) as taken:
            self.expect(1, "nothing was changed: raftd did not start", raft_addr=f"127.0.0.1:{taken.getsockname()[1]}",
                        http_processes=2)
            self.assertEqual(list(daemons(self.node, "state").values()), ["ready"] * 4)
            before_rollback = self.node.wait_until("the log", lambda: self.node.output().rpartition("did not start")[0])
            self.assertEqual(before_rollback.count("event=child_started child=storaged"), storaged_starts)
            self.crash_each()
        self.expect_quota()
        self.expect(0, "has not changed", quota=QUOTA)


class InCluster(unittest.TestCase):
    def start(self, *flags):
        cluster = Cluster(BUILD, *flags, source="file", follower_mode="forward")
        for node in cluster.nodes[1:]:
            node.settings["seeds"] = [cluster.nodes[0].url]
        return self.enterContext(cluster)

    def reload(self, node, days=7):
        edit(node, history_max_age=f"{days}d", scrub_interval=f"{days}d", barrier_timeout=f"{days}m")
        done = launch(node, "reload")
        self.assertEqual((done.returncode, done.stdout.count("applied")), (0, 3), done)

    def test_leader_responds_meanwhile_and_loses_no_write(self):
        cluster = self.start(*STABLE_LEADER)
        leader, has_ended = cluster.nodes[cluster.leader()], threading.Event()

        def use():
            """Without raftd, a node responds with 503, or with 504 if it has passed the write on."""
            written = set()
            for number in itertools.count():
                status = request(leader.http, f"PUT /kv/{number}", body="v")[0]
                self.assertIn(status, (200, 503, 504))
                if status == 200:
                    written.add(str(number))
                if has_ended.is_set():
                    return written

        with concurrent.futures.ThreadPoolExecutor() as pool:
            client = pool.submit(use)
            try:
                self.reload(leader)
            finally:
                has_ended.set()
        leader.shell("put", "after", "v")
        self.assertLessEqual(client.result(), set(leader.shell("scan").split()))

    def test_all_at_once_and_without_a_quorum(self):
        cluster = self.start()
        first = cluster.nodes[0]
        first.shell("put", "key", "value")
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(self.reload, cluster.nodes))
        self.assertEqual(first.shell("get", "key"), "value")
        cluster.kill(1)
        cluster.kill(2)
        self.reload(first, days=8)


if __name__ == "__main__":
    run_tests()
