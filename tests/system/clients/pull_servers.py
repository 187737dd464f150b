#!/usr/bin/python3
"""conure-repl pull and env with what servers have: ACLs, mounts, full disks, containers, and commands that fail.

usage: CONURE_BIN=BUILD pull_servers.py [CLASS[.TEST]]
"""
import contextlib
import ctypes
import fcntl
import os
import pathlib
import signal
import socket
import struct
import subprocess

from system.clients import pull_env
from system.clients.pull_env import runs
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

CLONE_NEWNS = 0x20000
GET_FLAGS, SET_FLAGS, IMMUTABLE, APPEND_ONLY = 0x80086601, 0x40086602, 0x10, 0x20
ACCESS_ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"
SERVICE, GROUP = 2001, 2002


def acl(reader, owner=4):
    """As after chmod 400 and setfacl -m u:READER:r. The entries: owner, named user, group, mask, others."""
    entries = (1, owner, -1), (2, 4, reader), (4, 0, -1), (16, 4, -1), (32, 0, -1)
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def access(path):
    status = path.stat()
    return status.st_uid, status.st_gid, status.st_mode, {name: os.getxattr(path, name) for name in os.listxattr(path)}


def children(pid):
    return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


class Case(pull_env.Case):
    wrapper = ()

    def command(self, *words):
        return [*self.wrapper, *super().command(*words)]

    @contextlib.contextmanager
    def needs(self, what):
        try:
            yield
        except (OSError, subprocess.CalledProcessError):
            self.skipTest(f"cannot {what}")

    def drop(self, *capabilities):
        """From here on, the shell lacks these rights of root."""
        if not os.geteuid():
            self.wrapper = "setpriv", "--inh-caps=-all", "--bounding-set=-" + ",-".join(capabilities)

    def begin(self, *names):
        """The folder has these files, between two others. All their keys have a newer value."""
        for value in "old", "new":
            self.change({"app/" + name: value for name in ("a", *names, "z")})
            if value == "old":
                self.repl("pull", "app", "out")

    def expect_refusal(self, *texts, options=(), code=1):
        before = self.files(), sorted(self.out.rglob("*"))
        printed = self.repl("pull", "app", "out", *options, "--", "touch", "reloaded", code=code)
        for text in texts:
            self.assertIn(text, printed)
        self.assertEqual((self.files(), sorted(self.out.rglob("*"))), before)
        self.assertFalse((self.folder / "reloaded").exists())

    def expect_update(self, *options):
        self.repl("pull", "app", "out", *options)
        self.assertEqual(set(self.files().values()), {b"new"})


class Attributes(Case):
    def test_acl_and_attributes_are_kept(self):
        self.begin("secret", "plain")
        secret, plain = self.out / "secret", self.out / "plain"
        plain.chmod(0o640)
        with self.needs("set ACLs and extended attributes"):
            os.setxattr(secret, ACCESS_ACL, acl(SERVICE))
            secret.chmod(0o640)
            os.setxattr(secret, "user.empty", b"")
            os.setxattr(secret, "user.origin", bytes(range(256)))
            secret.chmod(0o440)
            os.setxattr(self.out, DEFAULT_ACL, acl(SERVICE + 1, 7))
        before = access(secret), access(plain)
        self.put("app/added", b"new")
        self.drop("dac_override")
        self.expect_update()
        self.assertEqual((access(secret), access(plain)), before)
        self.assertIn(struct.pack("<HHi", 2, 4, SERVICE + 1), os.getxattr(self.out / "added", ACCESS_ACL))

    def test_label_is_kept_or_refused(self):
        self.begin("m")
        path = self.out / "m"
        with self.needs("set security attributes"):
            os.setxattr(path, "security.test", b"label")
            before = access(path)
            os.setxattr(path, "security.capability", struct.pack("<5I", 0x2000000, 1 << 10, 0, 0, 0))
        self.drop("sys_admin")
        self.expect_refusal("out/m: cannot keep its attribute security.test")
        self.wrapper = ()
        self.expect_update()
        self.assertEqual(access(path), before)

    def test_owner_is_kept_or_refused(self):
        self.begin("m")
        path = self.out / "m"
        with self.needs("change the owner of a file with an ACL"):
            os.chown(path, SERVICE, 0)
            os.setxattr(path, ACCESS_ACL, acl(SERVICE + 1))
        self.drop("chown")
        self.expect_refusal("out/m: cannot keep its owner")
        os.chown(path, 0, GROUP)
        path.chmod(0o644)
        self.expect_refusal("out/m: cannot keep its group")
        os.removexattr(path, ACCESS_ACL)
        os.chown(path, SERVICE, GROUP)
        path.chmod(0o600)
        self.expect_refusal("out/m: cannot keep its owner")
        before, self.wrapper = access(path), ()
        self.expect_update()
        self.assertEqual(access(path), before)
        path.write_text("old")
        path.chmod(0o644)
        self.drop("chown")
        self.expect_update()  # everybody can still read it


class Obstacles(Case):
    def mount(self, *words):
        with self.needs("mount a file system"):
            if ctypes.CDLL(None).unshare(CLONE_NEWNS):
                raise PermissionError
            subprocess.check_call(["mount", "--make-rprivate", "/"])
            subprocess.check_call(["mount", *words])
        self.addCleanup(subprocess.check_call, ["umount", "--lazy", words[-1]])

    def set_flag(self, path, flag):
        fd = os.open(path, os.O_RDONLY)
        self.addCleanup(os.close, fd)
        with self.needs("make a file immutable"):
            former = fcntl.ioctl(fd, GET_FLAGS, bytes(4))
            fcntl.ioctl(fd, SET_FLAGS, struct.pack("I", struct.unpack("I", former)[0] | flag))
        self.addCleanup(fcntl.ioctl, fd, SET_FLAGS, former)

    def test_mounts(self):
        self.begin("file", "gone", "read_only/f", "volume/f")
        for name in "file", "gone", "volume":
            self.mount("--bind", self.out / name, self.out / name)
        self.mount("--bind", "-o", "ro", self.out / "read_only", self.out / "read_only")
        self.change({"app/gone": None, "app/volume/f": None, "app/volume": "new"})
        self.expect_refusal("out/file: a mount point", "out/gone: a mount point", "out/read_only/f: Read-only",
                            "out/volume: a folder is in the way", options=["--delete"])
        self.change({"app/file": "old", "app/gone": "old", "app/read_only/f": "old", "app/read_only/new/f": "new",
                     "app/volume": None, "app/volume/f": "new", "app/volume/new/f": "new"})
        self.expect_refusal("out/read_only/new/f: Read-only")
        self.change({"app/read_only/new/f": None})
        self.assertIn("4 written, 0 deleted", self.repl("pull", "app", "out", "--delete"))

    def test_immutable_and_append_only(self):
        self.begin("fixed", "log", "frozen/f", "growing/f")
        self.change({"app/growing/f": "old", "app/growing/new": "new"})
        for name, flag in ("fixed", IMMUTABLE), ("log", APPEND_ONLY), ("frozen", IMMUTABLE), ("growing", APPEND_ONLY):
            self.set_flag(self.out / name, flag)
        self.expect_refusal(*(f"out/{name}: it or its folder is immutable"
                              for name in ("fixed", "log", "frozen/f", "growing/new")))

    def test_delete_without_the_right(self):
        self.begin("b", "closed/f")
        self.change({"app/closed/f": None, "app/z": None})
        (self.out / "closed").chmod(0o555)
        self.drop("dac_override")
        self.expect_refusal("out/closed/f: Permission denied", options=["--delete"])

    def test_full_disk(self):
        self.out.mkdir()
        self.mount("-t", "tmpfs", "-o", "size=512k,nr_inodes=16", "tmpfs", self.out)
        self.begin()
        self.put("app/m", bytes(600000))
        self.expect_refusal("out/m: No space left")
        self.change({"app/m": None, "app/" + "m/" * 16 + "f": "new"})  # only the folders do not fit
        self.expect_refusal("No space left")

    def test_what_ordinary_folders_contain(self):
        self.begin()
        for name in "lost+found", ".snapshot", ".conure-pull.killed/below":
            (self.out / name).mkdir(parents=True)
            (self.out / name / "file").write_text("new")
        (self.out / "lost+found").chmod(0)
        (self.out / ".#a").symlink_to("user@host.1")
        with socket.socket(socket.AF_UNIX) as listener, contextlib.chdir(self.out):
            listener.bind("socket")
        self.change({"app/": "", "app/db/": "", "app/db/host": "new", "app/empty/": ""})
        self.drop("dac_override", "dac_read_search")
        self.expect_update("--delete")
        self.assertEqual(set(os.listdir(self.out)), {"a", "z", "db", "lost+found", ".snapshot", ".#a", "socket"})
        self.assertTrue((self.out / ".snapshot/file").exists())
        printed = self.repl("env", "app", "--", "env", env={"PATH": os.environ["PATH"]})
        self.assertEqual(printed.splitlines()[1:], ["A=new", "DB_HOST=new", "Z=new"])


class Commands(Case):
    def test_check(self):
        self.begin("b/c")
        self.change({"app/a": "old", "app/z": None, "app/d/e": "new"})
        check = 'cat out/b/c > seen; stat -c %a "$CONURE_NEW" >> seen; cp -r "$CONURE_NEW" copy; exit 7'
        self.expect_refusal("the check failed with exit code 7", options=["--delete", "--check", check], code=7)
        self.assertEqual(self.lines("seen"), ["old700"])
        self.assertEqual({str(path.relative_to(self.folder)): path.read_text()
                          for path in self.folder.glob("copy/**/*") if path.is_file()},
                         {"copy/a": "old", "copy/b/c": "new", "copy/d/e": "new"})
        self.expect_refusal("must use $CONURE_NEW", options=["--check", "test -e out/a"], code=2)
        printed = self.repl("pull", "app", "out", "--delete", "--check", 'cd /; test -e "$CONURE_NEW/d/e"',
                            "--", "ls", "-A", "out")
        self.assertEqual(printed.splitlines()[1:], ["a", "b", "d"])

    def test_check_while_watching(self):
        self.put("app/a", b"1")
        check = """grep -q bad "$CONURE_NEW/a" && exit 1
                   if grep -q hang "$CONURE_NEW/a"; then trap 'exit 0' TERM; echo hangs >> runs; sleep 600 & wait; fi"""
        pull = self.watch("echo $(cat out/*) >> runs", "--check", check)
        self.expect("runs", ["1"])
        self.change({"app/a": "bad", "app/b": "2"})
        self.expect_log("no retry until the next change")
        self.assertEqual((self.out / "a").read_text(), "1")
        self.put("app/a", b"3")
        self.expect("runs", ["1", "32"])
        self.put("app/a", b"hang")
        self.expect("runs", ["1", "32", "hangs"])
        pull.terminate()
        self.assertEqual((pull.wait(), self.files()), (0, {"a": b"3", "b": b"2"}))

    def test_retries(self):
        self.put("app/a")
        printed = self.repl("pull", "app", "out", "--retries", "1", "--", "sh", "-c", "echo >> runs; exit 7", code=7)
        self.assertEqual((len(self.lines("runs")), printed.count("written"), printed.count("retry 1 of 1")), (2, 1, 1))
        self.put("app/a", b"2")
        self.repl("pull", "app", "out", "--retries", "1", "--check", "! mkdir once # CONURE_NEW")
        self.assertEqual(self.files(), {"a": b"2"})

    def test_retries_while_watching(self):
        self.put("app/a", b"1")
        self.watch("echo $(cat out/a) >> runs; ! mkdir once_$(cat out/a)", "--retries", "1")
        self.expect("runs", ["1", "1"])
        self.put("app/a", b"2")
        self.expect("runs", ["1", "1", "2", "2"])
        self.expect_log("the retry has succeeded")

    def test_retries_do_not_delay_a_correction(self):
        self.put("app/a", b"bad")
        self.watch("grep good out/a >> runs", "--retries", "1000")
        self.expect_log("retry 1 of 1000")
        self.put("app/a", b"good")
        self.expect("runs", ["good"])

    def test_timeout(self):
        """The command inherits that SIGTERM is ignored, however late it starts."""
        self.put("app/a")
        printed = self.repl("pull", "app", "out", "--command-timeout", "1s", "--", "sh", "-c",
                            "(setsid sleep 600 & echo $! >> pids); echo $$ >> pids; sleep 600", code=124,
                            preexec_fn=lambda: signal.signal(signal.SIGTERM, signal.SIG_IGN))
        self.assertIn("sh has exceeded --command-timeout", printed)
        self.assertEqual([runs(pid) for pid in self.lines("pids")], [False, False])
        self.put("app/a", b"2")
        check = "trap 'exit 0' TERM; sleep 600 & wait # CONURE_NEW"
        self.expect_refusal("check has exceeded", options=["--command-timeout", "200ms", "--check", check], code=124)

    def test_slow_command_is_reported(self):
        self.put("app/a", b"1")
        self.watch("echo $(cat out/a) >> runs; until [ -e go ]; do sleep 0.5; done")
        self.expect("runs", ["1"])
        self.put("app/a", b"2")
        self.expect_log("later changes wait")
        (self.folder / "go").touch()
        self.expect("runs", ["1", "2"])

    def test_required_keys(self):
        self.change({"app/": "", "other/path": "/"})
        for prefix, code in ("app", 3), ("other", 1), ("", 2):
            for watch in (), ("--watch",):
                self.repl("env", prefix, *watch, "--", "touch", "started", code=code)
        self.assertFalse((self.folder / "started").exists())
        self.assertEqual(self.repl("env", "app", "--allow-empty", "--", "echo", "started"), "started\n")
        self.assertIn("--allow-empty", self.repl("pull", "", "out", code=2))
        self.put("app/a", b"1")
        self.spawn(self.command("env", "app", "--watch", "--", "sh", "-c", "echo $A >> runs; exec sleep 600"))
        self.expect("runs", ["1"])
        self.change({"app/a": None})
        self.expect_log("keeps its environment")
        self.put("app/a", b"2")
        self.expect("runs", ["1", "2"])

    def test_a_deleted_prefix_empties_the_folder_only_on_request(self):
        self.put("app/a", b"1")
        self.watch("echo $(cat out/*) >> runs", "--delete")
        self.spawn(self.command("pull", "app", "all", "--watch", "--delete", "--allow-empty", "--", "sh", "-c",
                                "echo $(ls all) >> lists"), "other.log")
        self.expect("runs", ["1"])
        self.expect("lists", ["a"])
        self.change({"app/a": None})
        self.expect_log("waiting for keys")
        self.expect("lists", ["a", ""])
        self.assertEqual(self.files(), {"a": b"1"})
        self.put("app/b", b"2")
        self.expect("runs", ["1", "2"])


class Container(Case):
    def start(self, *words):
        """The shell as process 1. Returns the process of unshare, and the shell's pid as seen from outside."""
        self.wrapper = "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"
        with self.needs("create a process namespace"):
            subprocess.check_call([*self.wrapper, "true"])
        container = self.spawn(self.command(*words))
        self.addCleanup(container.kill)
        return container, wait_for("process 1", lambda: children(container.pid))[0]

    def expect_reaping(self, first):
        def orphans():
            return [pid for pid in children(first) if pathlib.Path(f"/proc/{pid}/comm").read_text() == "sleep\n"]
        orphan, = wait_for("an orphan", orphans)
        os.kill(orphan, signal.SIGKILL)
        wait_for("the end of the zombie", lambda: not os.path.exists(f"/proc/{orphan}"))

    def test_pull_reaps_daemons(self):
        self.put("app/a")
        container, first = self.start("pull", "app", "out", "--watch", "--", "sh", "-c", "sleep 600 & exit 3")
        self.expect_reaping(first)
        self.expect_log("exit code 3")
        os.kill(first, signal.SIGTERM)
        self.assertEqual(container.wait(PATIENCE_S), 0)

    def test_env_reaps_what_exec_has_left(self):
        self.put("app/a")
        container, first = self.start("env", "app", "--watch", "--", "sh", "-c", "echo >> runs; exec sleep 600")
        self.expect("runs", [""])
        subprocess.check_call(["nsenter", f"--target={first}", "--pid", "sh", "-c", "sleep 600 &"])
        self.expect_reaping(first)
        os.kill(first, signal.SIGTERM)
        self.assertEqual(container.wait(PATIENCE_S), 128 + signal.SIGTERM)

    def test_signal_while_env_waits_for_the_cluster(self):
        self.node.stop()
        container, first = self.start("env", "app", "--watch", "--", "true")
        self.expect_log("unavailable")
        os.kill(first, signal.SIGTERM)
        self.assertEqual(container.wait(PATIENCE_S), 128 + signal.SIGTERM)


if __name__ == "__main__":
    run_tests()
