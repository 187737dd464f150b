#!/usr/bin/python3
"""Root moves into nodes that run as the user of the service, with data_dir on another disk.

usage: owners.py BUILD [CLASS[.TEST] ...]
"""
import contextlib
import ctypes
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from support.lib.testing import run_tests
from etcd_compat.move.command import MOVED, NODES_ARE_DOWN, UNCHANGED
from etcd_compat.move.outcome import is_fenced
from etcd_compat.move.stores import START, STOP, Stores

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
CLONE_NEWNS, USER = 0x20000, 4242
UNIT = pathlib.Path(__file__).parents[3] / "deploy/conuredb.service.in"
SYSTEMCTL = "systemctl enable --now conuredb"
WARNING = r"\[!\] data_dir +the service could not use the data.*\n.*Run as root: install -d.*\n +Unless"


def owners_in(folder):
    """The node is running, so a file may be deleted or renamed after it was listed."""
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            yield path.lstat().st_uid


@unittest.skipUnless(shutil.which("etcd"), "etcd is not on the PATH")
class Owners(unittest.TestCase):
    def setUp(self):
        """The user gets copies of the programs, because it may be unable to reach the build folder."""
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) or subprocess.call(["mount", "--make-rprivate", "/"]):
            self.skipTest("this needs a mount namespace")
        self.programs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "launch", "admin", "storaged", "raftd", "httpd", "etcdd", "repl":
            shutil.copy(BUILD / f"conure-{name}", self.programs)
        (self.programs / "systemctl").symlink_to(shutil.which("false"))
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.programs}:{os.environ['PATH']}"))
        self.stores = self.enterContext(Stores(self.programs, "--heartbeat-interval=20", "--election-timeout=200"))
        self.nodes = self.stores.conure.nodes
        self.stores.call(self.stores.etcd, "Put", key=b"key", value=b"kept")
        subprocess.run(["chmod", "-R", "a+rX", self.programs, *(node.config for node in self.nodes)], check=True)
        for node in self.nodes:
            node.folder.chmod(0o755)
            os.chown(node.settings["cluster_key_file"], USER, USER)
            node.prefix = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "env", "--chdir=/"]

    def install_service(self):
        """In a copy of /etc, which only this test sees."""
        etc = self.programs / "etc"
        etc.mkdir(0o755)
        shutil.copy("/etc/ld.so.cache", etc)
        (etc / "passwd").write_text(f"root:x:0:0::/:/bin/sh\nconuredb:x:{USER}:{USER}::/:/bin/false\n")
        (etc / "conuredb").symlink_to(self.nodes[0].folder)
        self.unit = etc / "systemd/system/conuredb.service"
        self.unit.parent.mkdir(parents=True)
        self.unit.write_text(UNIT.read_text().replace("@bindir@", "/opt/conuredb/bin")
                             .replace("@sysconfdir@", "/opt/conuredb/etc"))
        subprocess.run(["mount", "--bind", etc, "/etc"], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", "/etc"], check=True)

    def create_directories(self):
        for node in self.nodes:
            node.data.mkdir(0o700)
            os.chown(node.data, USER, USER)

    def output(self, command, code):
        self.assertEqual(command.finish(), code, command.output())
        return command.output()

    def refusal(self, *flags, **hooks):
        return self.output(self.stores.move(*flags, **{"start": SYSTEMCTL, **hooks}), UNCHANGED)

    def check_move(self, owner=USER, **hooks):
        self.output(self.stores.move("--yes", **hooks), MOVED)  # only root can stop this etcd
        self.assertEqual({uid for node in self.nodes for uid in owners_in(node.data)}, {owner})
        self.assertEqual(self.stores.call(self.stores.conure, "Range", key=b"key").kvs[0].value, b"kept")

    def test_the_printed_commands_lead_to_a_move(self):
        self.assertIn("could not use the copy", self.output(self.stores.move("--dry-run"), 0))
        key = self.nodes[0].settings["cluster_key_file"]
        shutil.chown(key, "nobody")
        self.assertIn("install -d -m 700 -o nobody", self.refusal("--dry-run"))
        os.chown(key, USER, USER)
        self.install_service()
        missing, of_root, of_another = self.nodes
        of_root.data.mkdir()
        of_another.data.mkdir()
        os.chown(of_another.data, USER + 1, USER + 1)
        commands = re.findall(r"Run as root: (install .*)", self.refusal("--yes"))
        self.assertEqual(len(commands), 3)
        self.assertFalse(missing.data.exists())
        subprocess.run(" && ".join(commands), shell=True, check=True)
        relative = self.refusal("--dry-run", standby=f"CONURE_DATA_DIR=data {self.stores.standby}")
        self.assertIn("absolute path", relative)
        self.check_move()

    def test_what_the_user_cannot_do_fails_before_the_fence(self):
        self.create_directories()
        (self.nodes[1].data / "run").mkdir()
        output = self.output(self.stores.move("--dry-run"), UNCHANGED)
        subprocess.run(re.search(r"chown -R \S+ \S+", output)[0], shell=True, check=True)
        for path in self.programs, self.nodes[0].folder:
            path.chmod(0o700)
            self.assertNotIn("Fencing", self.output(self.stores.move("--yes"), UNCHANGED))
            path.chmod(0o755)
        (self.programs / "members").touch(0o600)
        flags = [f"--members-file={self.programs}/members"]
        if int(pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text()) > 443:
            flags.append("--http-addr=127.0.0.1:443")
        for flag in flags:
            command = self.stores.move("--dry-run", standby=f"{self.stores.standby} {flag}")
            self.assertIn("Permission denied", self.output(command, UNCHANGED))
        self.check_move()

    def test_a_hook_may_set_the_owner_itself(self):
        self.install_service()
        self.check_move(start=f"chown -R conuredb {self.nodes[0].folder}/{{name}} && {START}")

    def test_a_script_may_prepare_the_start(self):
        self.install_service()
        script, closed = self.programs / "start.sh", self.programs / "closed"
        closed.mkdir(0o700)
        for node in self.nodes:
            node.data = node.settings["data_dir"] = closed / node.name
            node.settings["members_file"] = closed / f"{node.name}.members"
            node.command()  # writes the configuration
        script.write_text(f"printf '%s\\n' {' '.join(node.name for node in self.nodes)} > {closed}/$1.members && "
                          f"chown conuredb {closed} && chown -R conuredb {closed}/$1* && touch $1.start")
        self.check_move(start=f"sh {script} {{name}}")

    def test_root_may_run_the_node_of_the_service(self):
        self.install_service()
        for node in self.nodes:
            node.prefix = []
            os.chown(node.settings["cluster_key_file"], 0, 0)
        self.assertIn("the user of the node cannot read it", self.refusal("--dry-run"))
        self.check_move(owner=0)

    def test_the_doctor_accepts_root_as_the_user_of_a_new_node(self):
        self.install_service()
        node = self.nodes[0]
        os.chown(node.settings["cluster_key_file"], 0, 0)

        def doctor():
            command = self.stores.run(self.programs / "conure-launch", "doctor", "--config", node.config, "--seeds=")
            command.finish()  # etcd has the ports, which is a problem of its own
            return command.output()
        output = doctor()
        self.assertNotRegex(output, r"\[-\] (config|data_dir|key)|cannot write")
        subprocess.run(re.search(r"\[!\] data_dir.*\n +Run as root: (.*)", output)[1], shell=True, check=True)
        self.assertRegex(doctor(), r"\[-\] key .* the user of the node cannot read it")

    def test_only_a_start_that_must_fail_is_refused(self):
        self.install_service()
        override = self.unit.parent / "conuredb.service.d/override.conf"
        override.parent.mkdir()
        override.write_text("[Unit]\nRequiresMountsFor=/srv\n[Service]\nLimitNOFILE=9999\n"
                            f"#{' ' * 1000}WorkingDirectory=/srv\n")
        for hooks in ({"stop": "touch /etc/etcd/moved && systemctl kill --signal KILL etcd"},
                      {"stop": "mv etcd.yaml .. && cd /var/lib/etcd && { fuser -sk -KILL db; sync .; }"},
                      {"start": f"systemctl  daemon-reload &&{' ' * 5000}{SYSTEMCTL};\n"},
                      {"start": "ssh {host} sudo /usr/bin/systemctl start conuredb.service"}):
            self.assertIn("install -d", self.refusal("--dry-run", **hooks))
        for stop, start in ((f"{STOP}; ./prepare", SYSTEMCTL), (STOP, f"./prepare && {SYSTEMCTL}"),
                            (STOP, f"{SYSTEMCTL}-root"), (f"{STOP}; mv root.conf conuredb.service.d", SYSTEMCTL)):
            self.assertRegex(self.output(self.stores.move("--dry-run", stop=stop, start=start), 0), WARNING)
        without_hooks = self.stores.run(self.programs / "conure-launch", "restore", "--dry-run", "--follow",
                                        self.stores.etcd.urls[0], "--config", self.nodes[0].config,
                                        "--standby", self.stores.standby)
        self.assertRegex(self.output(without_hooks, 0), WARNING)
        for path, text in ((override, "[Service]\r\n User = root\r\n"), (override, "[Unit]\nRequires=prepare.service"),
                           (self.unit, self.unit.read_text().replace("\nUser=conuredb", ""))):
            path.write_text(text)
            self.assertRegex(self.output(self.stores.move("--dry-run", start=SYSTEMCTL), 0), WARNING)
            path.unlink()
        self.assertIn("install -d", self.refusal("--dry-run"))  # the package has no unit in /etc

    def test_the_way_back(self):
        self.create_directories()
        self.output(self.stores.move("--yes", stop="exit 1"), UNCHANGED)
        command = self.stores.move("--yes")
        command.hold_at("verify")
        command.child.send_signal(signal.SIGKILL)
        self.assertIs(self.stores.obey(command), self.stores.etcd)
        command = self.stores.move("--yes", start="exit 1")
        self.output(command, NODES_ARE_DOWN)
        self.stores.start_etcd()
        self.output(self.stores.run("sh", "-c", command.undo_command()), 0)
        self.assertFalse(self.stores.insist(self.stores.etcd, is_fenced))
        self.check_move()


run_tests()
