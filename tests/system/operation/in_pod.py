#!/usr/bin/env python3
"""The doctor and the self-test in what the Helm chart gives a pod: a volume of root with an fsGroup, secrets of root,
settings in variables, and no writable /tmp. Needs root.

usage: in_pod.py BUILD
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from support.lib.node import Node, new_secret
from support.lib.testing import run_tests

BUILD = os.path.abspath(sys.argv.pop(1))
USER = 10001
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups"]


def read_only(*paths):
    """The prefix of a command for which these directories are read-only. Other mounts in them stay writable."""
    mounts = "".join(f"mount --rbind {path} {path} && mount -o remount,bind,ro {path} && " for path in paths)
    return ["unshare", "--mount", "sh", "-c", mounts + 'exec "$@"', "sh"]


@unittest.skipIf(os.geteuid() or subprocess.run([*read_only("/tmp"), "true"]).returncode, "cannot mount")
class InPod(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.folder.chmod(0o755)
        programs, auth = self.folder / "bin", self.folder / "auth"  # the user may have no access to the build
        programs.mkdir()
        for name in "launch", "admin", "storaged", "raftd", "httpd":
            shutil.copy(f"{BUILD}/conure-{name}", programs)
        auth.mkdir()
        self.node = Node(programs, has_etcd=False, source="environment", folder=self.folder, prefix=AS_USER,
                         cluster_key_file=new_secret(BUILD, "key", auth / "key"),
                         initial_token_file=new_secret(BUILD, "token", auth / "token"))
        self.node.data.mkdir()
        for path, mode in (self.node.data, 0o2775), (auth / "key", 0o440), (auth / "token", 0o440):
            os.chown(path, 0, USER)
            path.chmod(mode)

    def launch(self, command, prefix, **variables):
        done = subprocess.run([*prefix, f"{self.node.build}/conure-launch", command], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True,
                              env=self.node.variables() | {"TMPDIR": ""} | variables)
        return done.returncode, done.stdout

    def test_doctor_accepts_a_volume_of_root(self):
        with self.node:
            for prefix in read_only("/tmp") + AS_USER, []:
                output = self.launch("doctor", prefix)[1]
                self.assertIn("it serves clients", output)
                self.assertNotRegex(output, r"\[-\] (?!disk|memory)")  # these depend on the machine

    def test_self_test_finds_a_writable_directory(self):
        closed = read_only("/tmp", "/dev/shm") + AS_USER
        missing = {"CONURE_DATA_DIR": "/none"}
        for prefix, variables in [(closed, {}), (read_only("/tmp") + AS_USER, missing),
                                  (closed, missing | {"TMPDIR": str(self.node.data)})]:
            code, output = self.launch("self-test", prefix, **variables)
            self.assertEqual(code, 0, output)
            self.assertEqual(os.listdir(self.node.data), [])
        code, output = self.launch("self-test", closed, **missing)
        self.assertEqual(code, 1, output)
        self.assertIn("set TMPDIR", output)


if __name__ == "__main__":
    run_tests()
