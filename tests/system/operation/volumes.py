#!/usr/bin/python3
"""A node whose volumes come late, are replaced, or never respond. Only root can mount them.

usage: volumes.py BUILD [CLASS[.CASE]]
"""
import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess
import sys
import unittest

from support.lib.node import Node, output_of
from support.lib.process import send
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
LIBC = ctypes.CDLL(None)
CLONE_NEWNS, MNT_DETACH = 0x20000, 2
SILENT = "does not respond"


def unmount(point):
    LIBC.umount2(os.fsencode(point), MNT_DETACH)


class Case(unittest.TestCase):
    def setUp(self):
        if LIBC.unshare(CLONE_NEWNS) or subprocess.call(["mount", "--make-rprivate", "/"]):
            self.skipTest("this needs a mount namespace")
        self.node = Node(BUILD, has_etcd=False, source="file")
        self.addCleanup(self.node.close)
        self.point, self.volume = self.node.folder / "mnt", self.node.folder / "volume"
        self.point.mkdir()
        (self.volume / "backups").mkdir(parents=True)
        self.node.settings["backup_dir"] = self.point / "backups"

    def mount(self, *words):
        output_of("mount", *words)
        self.addCleanup(unmount, words[-1])

    def launch(self, *words):
        return subprocess.run([f"{BUILD}/conure-launch", *words, f"--config={self.node.config}"], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_S)

    def put(self, key):
        return wait_for("a write", lambda: self.node.put(key, "v"))

    def await_problem(self, text):
        self.node.wait_until(text, lambda: text in self.node.status().get("backup_problem", ""))
        self.node.wait_until("the metric", lambda: self.node.figures()["conure_backup_healthy"] == 0)

    def await_backup(self, revision):
        def is_complete():
            status = self.node.status()
            return not status.get("backup_problem") and status.get("backup_revision", 0) >= revision
        self.node.wait_until("the backup", is_complete)

    def assert_restores(self, revision, keys):
        self.await_backup(revision)
        copy = Node(BUILD, name=f"at{revision}", folder=self.node.folder)
        report = copy.restore(self.point / "backups", f"--at={revision}")
        self.assertIn(f"Restored {keys} keys", report)
        self.assertNotIn("Start this node", report)  # it would be a second cluster


class Mounts(Case):
    def test_a_late_volume_costs_no_restart_and_no_revision(self):
        self.mount("--bind", self.volume, self.point)
        self.node.start()
        self.await_backup(self.put("before"))
        self.node.stop()
        unmount(self.point)
        storaged = self.node.start().pid("storaged")
        first, second = self.put("first"), self.put("second")
        self.await_problem("No such file")
        self.mount("--bind", self.volume, self.point)
        self.assert_restores(first, 2)
        self.assert_restores(second, 3)
        self.assertEqual(self.node.pid("storaged"), storaged)
        self.assertEqual(len([*self.volume.glob("backups/*/base-*")]), 1)

    def test_a_volume_that_covers_the_directory_gets_the_backup(self):
        (self.point / "backups").mkdir()
        self.node.start()
        self.await_backup(self.put("before"))
        self.mount("--bind", self.volume, self.point)
        self.assert_restores(self.put("after"), 2)

    def test_a_stop_writes_to_a_volume_that_has_just_returned(self):
        self.mount("--bind", self.volume, self.point)
        self.node.start()
        self.await_backup(self.put("before"))
        unmount(self.point)
        self.put("meanwhile")
        self.await_problem("No such file")
        self.mount("--bind", self.volume, self.point)
        self.node.stop()
        copy = Node(BUILD, name="copy", folder=self.node.folder)
        self.assertIn("Restored 2 keys", copy.restore(self.point / "backups"))

    def test_deleted_files_are_replaced(self):
        self.mount("--bind", self.volume, self.point)
        self.node.start()
        self.await_backup(self.put("before"))
        for keys, kind in enumerate(("base", "log"), 2):
            for path in self.volume.glob(f"backups/*/{kind}-*"):
                path.unlink()
            self.assert_restores(self.put(kind), keys)

    def test_a_killed_writer_is_replaced(self):
        self.mount("--bind", self.volume, self.point)
        self.node.start()
        self.await_backup(self.put("before"))
        spawner, writer = self.node.pids("conure-backup")
        self.assertIn("Seccomp:\t2", pathlib.Path(f"/proc/{writer}/status").read_text())
        send([writer], signal.SIGKILL)
        self.assert_restores(self.put("after"), 2)
        send([spawner], signal.SIGKILL)
        self.put("without a spawner")
        self.await_problem("run conure-launch restart storaged")
        self.assertEqual(self.launch("restart", "storaged").returncode, 0)
        self.assert_restores(self.put("last"), 4)

    def test_a_link_into_the_data_gets_no_backup(self):
        (self.node.data / "inside").mkdir(parents=True)
        (self.point / "backups").symlink_to(self.node.data / "inside")
        self.node.start()
        self.await_problem("must not be in data_dir")
        self.assertEqual(os.listdir(self.node.data / "inside"), [])

    def test_the_sandbox_keeps_proc_when_the_kernel_drops_its_cache(self):
        (self.point / "backups").mkdir()
        self.mount("-t", "proc", "proc", "/proc")
        self.node.start()
        output_of("mount", "-o", "remount", "/proc")  # drops the names of only this mount
        for daemon in "storaged", "raftd", "httpd":
            self.assertRegex(self.node.admin_get("/metrics"), f'conure_daemon_memory_bytes{{daemon="{daemon}"}} [1-9]')


class Silence(Case):
    @contextlib.contextmanager
    def without_server(self):
        """Each access to a FUSE volume waits for as long as nobody reads its descriptor."""
        try:
            device = open("/dev/fuse", "r+b", buffering=0)
        except OSError:
            self.skipTest("this kernel has no FUSE")
        with device:
            options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
            self.assertEqual(LIBC.mount(b"none", bytes(self.point), b"fuse", 0, options.encode()), 0)
            try:
                yield
            finally:
                unmount(self.point)

    def assert_stops(self):
        self.node.child.terminate()
        self.assertEqual(self.node.child.wait(PATIENCE_S), 0)
        self.assertNotIn("level=error", self.node.output())

    def test_a_dead_server(self):
        self.mount("--bind", self.volume, self.point)
        with self.without_server():
            self.node.spawn().wait_until("the doubt", lambda: self.node.status()["unavailable_code"] == "backup_unread")
            self.assert_stops()
        self.node.start().stop()
        with self.without_server():
            self.node.start()
            self.put("before")
            for words in ["ready"], ["reload"], ["restart", "httpd"]:
                self.assertEqual(self.launch(*words).returncode, 0, words)
            self.assertRegex(self.launch("doctor").stdout, rf"\[-\] backup .*{SILENT}")
            self.await_problem(SILENT)
            self.assert_stops()
            self.node.start()
        self.assert_restores(self.put("after"), 2)

    def test_a_write_that_cannot_be_killed(self):
        if not os.path.exists("/dev/loop-control"):
            self.skipTest("this kernel has no loop devices")
        image = self.node.folder / "image"
        output_of("mke2fs", "-q", "-t", "ext4", "-d", self.volume, image, "64M")
        self.mount("-o", "loop", image, self.point)
        self.node.start()
        self.await_backup(self.put("before"))
        output_of("fsfreeze", "--freeze", self.point)
        try:
            self.put("frozen")
            self.await_problem(SILENT)
            self.assert_stops()
            self.node.start()
            self.put("restarted")
        finally:
            output_of("fsfreeze", "--unfreeze", self.point)
        self.assert_restores(self.put("thawed"), 4)


if __name__ == "__main__":
    run_tests()
