#!/usr/bin/python3
"""conure-repl pull and env against real nodes, files, processes and nginx.

usage: CONURE_BIN=BUILD pull_env.py [CLASS[.TEST]]

To show that something did not happen, a test makes a later change and waits for that one.
"""
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from support.lib.http_client import fetch
from support.lib.node import Node
from support.lib.ports import free_ports
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(os.environ["CONURE_BIN"])
NGINX = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")


def runs(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0] != "Z"
    return False


class Case(unittest.TestCase):
    flags = ()

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-pull-")))
        self.out, self.nodes = self.folder / "out", []
        self.node = self.add_node(*self.flags)

    def add_node(self, *flags):
        self.nodes.append(self.enterContext(Node(BUILD, *flags, name=f"n{len(self.nodes)}", has_etcd=False)))
        return self.nodes[-1]

    def command(self, *words):
        urls = ",".join(node.http for node in self.nodes)
        return [f"{BUILD}/conure-repl", "--server", urls, "--timeout", "120s", *words]

    def repl(self, *words, code=0, **options):
        result = subprocess.run(self.command(*words), cwd=self.folder, capture_output=True, text=True, errors="replace",
                                timeout=PATIENCE_S, **options)
        self.assertEqual(result.returncode, code, result.stderr)
        return result.stdout + result.stderr

    def spawn(self, command, log="log"):
        with open(self.folder / log, "a") as file:
            process = subprocess.Popen(command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                       preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process

    def put(self, key, value=b"x"):
        self.node.put(key, value)

    def change(self, changes):
        """One revision. None deletes a key."""
        operations = [{"delete": {"key": key}} if value is None else {"put": {"key": key, "value": value}}
                      for key, value in changes.items()]
        self.node.ask("POST", "/txn", json.dumps({"then": operations}))

    def lines(self, name):
        path = self.folder / name
        return path.read_text().split("\n")[:-1] if path.exists() else []

    def expect(self, name, lines):
        wait_for(f"{name} has {lines}", lambda: len(self.lines(name)) >= len(lines))
        self.assertEqual(self.lines(name), lines)

    def expect_log(self, text):
        wait_for(text, lambda: any(text in line for line in self.lines("log")))

    def files(self):
        return {str(path.relative_to(self.out)): path.read_bytes()
                for path in self.out.rglob("*") if path.is_file() and not path.is_symlink()}

    def watch(self, script="echo $(cat out/*) >> runs", *options):
        return self.spawn(self.command("pull", "app", "out", "--watch", *options, "--", "sh", "-c", script))


class Pull(Case):
    def test_files(self):
        files = {"a": b"", "b/c/d": bytes(range(256)), "-n \n*": b"1", "\udcff": b"2", "n" * 255: b"3"}
        for name, value in files.items():
            self.put(b"app/" + os.fsencode(name), value)
        self.put("apple")
        first = json.loads(self.repl("pull", "app", "out", "--json"))
        self.assertEqual((self.files(), first["written"]), (files, 5))
        (self.out / "a").chmod(0o640)
        before = (self.out / "b/c/d").stat()
        self.put("app/a", b"new")
        with open(self.out / "a", "rb") as reader:
            self.assertIn("1 written, 0 deleted", self.repl("pull", "app/", "out"))
            self.assertEqual(reader.read(), b"")  # replaced, not overwritten
        after = (self.out / "b/c/d").stat()
        self.assertEqual((before.st_ino, before.st_ctime_ns), (after.st_ino, after.st_ctime_ns))
        self.assertEqual((self.out / "a").stat().st_mode & 0o777, 0o640)
        self.assertIn("exit code 7", self.repl("pull", "app", "out", "--", "sh", "-c", "exit 7", code=7))
        self.repl("pull", "app", "out", "--at", str(first["revision"]))
        self.assertEqual(self.files(), files)
        self.repl("pull", "app", "out", "true", code=2)
        self.repl("pull", "app", "out", "--watch", "--at", "1", code=2)

    def test_refused_keys(self):
        names = ["../escape", "a/../../escape", "/escape", "a//b", "a/", "", ".git/config", "n" * 256, ".conure-pull.1"]
        self.change({"app/" + name: "x" for name in names + ["good", "nul\0"]})
        printed = self.repl("pull", "app", "out", code=1)
        for name in names + ["nul\\x00"]:
            self.assertIn(f"pull: app/{name}: ", printed)
        self.change({"app/good/below": "x", "app/good": "new"})
        self.assertIn("app/good/below: ", self.repl("pull", "app", "out", code=1))
        self.assertEqual(self.files(), {"good": b"x"})
        self.assertFalse((self.folder / "escape").exists())

    def test_obstacles_hold_back_the_revision(self):
        outside = self.folder / "outside"
        outside.mkdir()
        self.out.mkdir()
        (self.out / "folder_link").symlink_to(outside)
        (self.out / "link").symlink_to(outside / "file")
        (self.out / "folder").mkdir()
        (self.out / "file").write_text("own")
        os.mkfifo(self.out / "pipe")
        self.put("app/a")
        for name in ("folder_link/file", "link", "folder", "file/below", "pipe"):
            self.put("app/" + name)
            self.assertRegex(self.repl("pull", "app", "out", code=1), f"out/{name}: .* is in the way")
            self.assertEqual((self.files(), os.listdir(outside)), ({"file": b"own"}, []))
            self.change({"app/" + name: None})

    def test_missing_parents(self):
        self.put("app/a")
        self.repl("pull", "app", f"{self.out}/x//y/")
        self.assertEqual(self.files(), {"x/y/a": b"x"})
        self.out.chmod(0o555)
        unprivileged = [] if os.geteuid() else ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"]
        self.assertEqual(self.spawn(unprivileged + self.command("pull", "app", "out/new/y")).wait(), 1)
        self.assertEqual(self.lines("log"), ["conure-repl: pull: out/new/y: Permission denied"])

    def test_delete(self):
        self.change({"app/a": "1", "app/b/c": "2", "app/old/x": "3"})
        self.repl("pull", "app", "out")
        (self.out / ".conure-pull.killed").write_text("")
        self.change({"app/old/x": None})
        self.repl("pull", "app", "out")
        self.assertEqual(self.files(), {"a": b"1", "b/c": b"2", "old/x": b"3"})
        for kept in (self.out / ".git", self.folder / "outside"):
            kept.mkdir()
            (kept / "file").write_text("kept")
        (self.out / "link").symlink_to(self.folder / "outside")
        self.assertIn("no key begins with", self.repl("pull", "typo", "out", "--delete", code=3))
        self.put("typo/")
        self.assertIn("no usable key", self.repl("pull", "typo", "out", "--delete", code=1))
        self.change({"app/a": None, "app/a/b": "4", "app/b/c": None, "app/b": "5"})
        self.assertIn("2 written, 3 deleted", self.repl("pull", "app", "out", "--delete"))
        self.assertEqual(self.files(), {"a/b": b"4", "b": b"5", ".git/file": b"kept"})
        self.assertEqual(sorted(os.listdir(self.out)), [".git", "a", "b", "link"])
        self.assertTrue((self.out / "link/file").exists())


class Watch(Case):
    def test_changes(self):
        self.change({"app/a": "1", "app/b": "2"})
        pull = self.watch("echo $(cat out/?) >> runs; exit 3", "--allow-empty")
        self.expect("runs", ["12"])
        (self.out / "foreign").write_text("kept")
        self.change({"app/a": "1", "other": "x", "app/../refused": "x"})
        self.expect_log("app/../refused")
        self.change({"app/a": None, "app/c": "3"})
        self.expect("runs", ["12", "23"])
        (self.out / "x").mkdir()
        self.change({"app/b": "4", "app/x": "5"})
        self.expect_log("a folder is in the way")
        (self.out / "x").rmdir()
        self.expect("runs", ["12", "23", "435"])
        self.repl("delete", "app/", "--prefix")
        self.expect("runs", ["12", "23", "435", ""])
        self.expect_log("sh failed with exit code 3")
        pull.terminate()
        self.assertEqual((pull.wait(), self.files()), (0, {"foreign": b"kept"}))

    def test_pages_show_one_revision(self):
        """The first and the last key are on different pages, and change together all the time."""
        self.change({f"app/m{i}": "" for i in range(1000)})
        self.change({"app/a": "0", "app/z": "0"})
        self.watch("echo $(cat out/a) $(cat out/z) >> runs")
        count = 0
        while len(self.lines("runs")) < 3:
            count += 1
            self.change({"app/a": str(count), "app/z": str(count)})
        wait_for("the last state", lambda: self.lines("runs")[-1] == f"{count} {count}")
        self.assertEqual([line for line in self.lines("runs") if len(set(line.split())) != 1], [])
        self.assertEqual(len(self.files()), 1002)

    def test_signal_stops_the_command(self):
        self.put("app/a")
        self.out.mkdir()
        lock = os.open(self.out, os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_EX)
        pull = self.watch("sleep 600 & echo $! >> pids; wait")
        self.expect_log("waiting for another pull")
        os.close(lock)
        pid, = wait_for("the command", lambda: self.lines("pids"))
        pull.terminate()
        self.assertEqual((pull.wait(), runs(pid), os.listdir(self.out)), (0, False, ["a"]))

    def test_signal_while_writing(self):
        self.change({f"app/{i}": "x" for i in range(1000)})
        pull = self.watch("true")
        wait_for("the first file", lambda: os.listdir(self.out))
        pull.terminate()
        self.assertEqual(pull.wait(), 0)
        self.assertIn(set(os.listdir(self.out)), (set(), {str(i) for i in range(1000)}))

    def test_refused_token(self):
        self.put("app/a", b"1")
        self.node.shell("token", "create", "admin", "--all")
        (self.folder / "token").write_text(self.node.shell("token", "create", "t", "--read", "app/").split()[0])
        pull = self.watch("cat out/a >> runs; echo >> runs", "--token-file", "token", "--delete")
        self.expect("runs", ["1"])
        self.node.shell("token", "delete", "t")
        self.node.shell("put", "app/a", "2")
        self.expect_log("HTTP 401")
        self.repl("pull", "app", "out", "--watch", "--delete", "--token-file", "token", code=1)
        self.assertEqual((pull.poll(), self.files(), self.lines("runs")), (None, {"a": b"1"}, ["1"]))
        (self.folder / "token").write_text(self.node.shell("token", "create", "u", "--read", "app/").split()[0])
        self.expect("runs", ["1", "2"])
        (self.folder / "token").write_text(self.node.shell("token", "create", "v", "--read", "app/").split()[0])
        self.node.shell("token", "delete", "u")
        self.node.shell("put", "app/a", "3")
        self.expect("runs", ["1", "2", "3"])


class Outages(Case):
    flags = "--history", "0"

    def test_restart_restore_and_loss(self):
        self.put("app/a", b"1")
        self.repl("backup", "backup")
        self.node.stop()
        self.repl("pull", "app", "out", "--delete", "--timeout", "100ms", code=5)
        self.assertFalse(self.out.exists())
        pull = self.watch("echo $(cat out/*) >> runs", "--delete")
        self.expect_log("unavailable")
        self.node.start()
        self.expect("runs", ["1"])
        pull.send_signal(signal.SIGSTOP)  # it misses changes that no history has
        self.addCleanup(pull.send_signal, signal.SIGCONT)
        self.node.stop()
        self.node.start()
        self.change({"app/a": None, "app/b": "2"})
        self.node.stop()
        self.node.start()
        pull.send_signal(signal.SIGCONT)
        self.expect("runs", ["1", "2"])
        self.node.stop()
        shutil.rmtree(self.node.data)
        self.node.restore(self.folder / "backup")
        self.node.start()
        self.expect("runs", ["1", "2", "1"])
        self.node.stop()
        shutil.rmtree(self.node.data)
        self.node.start()
        self.expect_log("has none of the keys")
        self.assertEqual(self.files(), {"a": b"1"})
        self.put("app/c", b"3")
        self.expect("runs", ["1", "2", "1", "3"])


@unittest.skipUnless(NGINX, "nginx is not installed")
class Nginx(Case):
    """The first and the last file of a state depend on each other, so nginx would refuse half of one."""
    flags = "--election-timeout", "30s"  # only the kill causes an election

    def push(self, state):
        source, port = self.folder / "source", self.port
        shutil.rmtree(source, ignore_errors=True)
        (source / "conf.d").mkdir(parents=True)
        kinds = "client_body", "proxy", "fastcgi", "uwsgi", "scgi"
        temporary = "".join(f"{kind}_temp_path {kind}; " for kind in kinds)
        (source / "nginx.conf").write_text(
            f"{'' if os.geteuid() else 'user root;'} pid nginx.pid; error_log nginx.log notice; events {{}}\n"
            f"http {{ access_log off; {temporary} include conf.d/*; }}\n")
        (source / f"conf.d/a_{state}").write_text(f"map $uri ${state} {{ default {state}; }}\n")
        for i in range(100):
            (source / f"conf.d/m{i}").write_text(f"# {state}\n")
        (source / "conf.d/z").write_text(f"server {{ listen 127.0.0.1:{port}; return 200 '${state} {state}'; }}\n")
        self.repl("push", "source", "app/", "--delete")
        return {str(path.relative_to(source)): path.read_bytes() for path in source.rglob("*") if path.is_file()}

    def reloads(self):
        """Those that nginx has completed."""
        return sum(line.endswith(": start worker processes") for line in self.lines("nginx.log")) - 1

    def expect_state(self, state, files, reloads):
        def is_served():
            served = fetch(f"http://127.0.0.1:{self.port}/")
            self.assertIn(served, ("blue blue", "green green"))
            return served == f"{state} {state}" and self.reloads() >= reloads and len(self.lines("runs")) >= reloads
        wait_for(state, is_served)
        self.assertEqual((self.files(), self.reloads(), len(self.lines("runs"))), (files, reloads, reloads))

    def test_push_failover_and_revert(self):
        for _ in range(2):
            self.add_node(*self.flags, "--seeds", self.node.url)
        wait_for("three voters", lambda: all(node.voters() == 3 for node in self.nodes))
        self.port, = free_ports(1)
        blue = self.push("blue")
        revision = json.loads(self.repl("pull", "app/", "out", "--json"))["revision"]
        nginx = [NGINX, "-p", str(self.folder), "-c", str(self.out / "nginx.conf"), "-e", "nginx.log"]
        self.spawn([*nginx, "-g", "daemon off;"], "nginx.out")
        self.expect_state("blue", blue, 0)
        self.assertTrue(self.node.is_leader())  # it is also the one that pull watches
        pull = self.spawn(self.command("pull", "app/", "out", "--watch", "--", "sh", "-c",
                                       '"$@" -s reload; echo $? >> runs', "sh", *nginx))
        self.expect_state("blue", blue, 1)
        self.node.kill()
        wait_for("a new leader", lambda: self.nodes[1].get("app/nginx.conf"))
        self.expect_state("green", self.push("green"), 2)
        self.repl("revert", "app/", "--prefix", "--at", str(revision))
        self.expect_state("blue", blue, 3)
        pull.terminate()
        self.assertEqual((pull.wait(), self.lines("runs"), self.reloads()), (0, ["0"] * 3, 3))
        self.assertEqual([line for line in self.lines("nginx.log") if "[emerg]" in line], [])


class Env(Case):
    def test_names(self):
        protected = ["PATH", "ld_preload", "bash/env", "IFS", "pythonpath", "node-options", "conure.token", "all_proxy"]
        self.change({"app/" + name: "from a key" for name in protected + ["db/host", "1st", "a=b", "a b", "inherited"]})
        inherited = {"PATH": os.environ["PATH"], "INHERITED": "old", "KEPT": "kept"}
        refused = self.repl("env", "app", "--allow", "IFS", "--", "echo", "started", code=1).splitlines()
        self.assertEqual((len(refused), sum("--exclude" in line for line in refused)), (10, 10))
        excluded = [f"--exclude={name}" for name in "PATH ld_* bash python* node-* *.token all_proxy 1st a?b".split()]
        printed = self.repl("env", "app", "--allow", "IFS", *excluded, "--", "env", env=inherited).splitlines()
        self.assertEqual([line.split("=")[0] for line in printed if line.endswith("=from a key")],
                         ["DB_HOST", "IFS", "INHERITED"])
        self.assertEqual({"KEPT=kept", "INHERITED=old"} & set(printed), {"KEPT=kept"})

    def test_refusals(self):
        largest = b"x" * (128 * 1024 - len("V=") - 1)
        self.put("app/v", largest)
        self.assertEqual(self.repl("env", "app", "--", "printenv", "V"), largest.decode() + "\n")
        for key, value, reason in (("app/v", largest + b"x", "the limit"), ("app/v", b"a\0b", "NUL"),
                                   ("app/V", b"", "also has the name V")):
            self.put("app/v")
            self.put(key, value)
            self.assertIn(reason, self.repl("env", "app", "--", "touch", "started", code=1))
        for i in range(7):
            self.change({f"large/v{i}_{j}": "x" * 120000 for j in range(8)})
        self.assertIn("the environment needs", self.repl("env", "large", "--", "touch", "started", code=1))
        self.assertFalse((self.folder / "started").exists())

    def test_exit_status(self):
        self.put("app/a")
        for watch in ((), ("--watch",)):
            self.repl("env", "app", *watch, "--", "sh", "-c", "exit 7", code=7)
            self.repl("env", "app", *watch, "--", "sh", "-c", "kill -USR1 $$", code=-signal.SIGUSR1)
            self.repl("env", "app", *watch, "--", "./missing", code=127)
        self.assertEqual(self.repl(input="env app -- printenv A\nget app/a\n"), "x\nx\n")

    def test_programs_inherit_only_the_descriptors_of_the_caller(self):
        self.put("app/a")
        program = "ls", "/proc/self/fd"
        with open(os.devnull) as file:
            passed = {"pass_fds": [fcntl.fcntl(file, fcntl.F_DUPFD, 50)]}
        self.addCleanup(os.close, *passed["pass_fds"])
        expected = subprocess.check_output(program, text=True, **passed).splitlines()
        for words in "env app", "env app --watch", "pull app out", "lock a", "elect a":
            lines = self.repl(*words.split(), "--", *program, **passed).splitlines()
            self.assertEqual([line for line in lines if line.isdigit()], expected, words)

    def test_value_of_one_line(self):
        for value, expected in ((b"a\n", b"a"), (b"\xef\xbb\xbfa \r\n", b"a "), (b"\n", b""), (b"", b""),
                                (b"a\r", b"a\r"), (b"a\n\n", b"a\n\n"), (b"a\r\nb\r\n", b"a\r\nb\r\n")):
            self.put("app/v", value)
            self.repl("env", "app", "--", "sh", "-c", 'printf %s "$V" > value')
            self.assertEqual((self.folder / "value").read_bytes(), expected)

    def service(self, traps):
        script = f"{traps}; (setsid sleep 600 & echo $! >> pids); echo $A >> runs; while :; do sleep 0.05; done"
        return self.spawn(self.command("env", "app", "--watch", "--", "sh", "-c", script))

    def test_restart(self):
        self.put("app/a", b"1")
        env = self.service("trap 'echo hup >> runs' HUP; trap 'exit 9' TERM")
        self.expect("runs", ["1"])
        self.change({"app/a": None, "app/A": "1"})  # the same environment
        self.put("app/path", b"/")
        self.expect_log("--allow PATH")
        self.change({"app/path": None, "app/b": "\0"})
        self.expect_log("NUL")
        self.expect_log("keeps its environment")
        env.send_signal(signal.SIGHUP)
        self.expect("runs", ["1", "hup"])
        self.change({"app/b": None, "app/A": "2"})
        self.expect("runs", ["1", "hup", "2"])
        self.assertEqual([runs(pid) for pid in self.lines("pids")], [False, True])
        env.terminate()
        self.assertEqual((env.wait(), [runs(pid) for pid in self.lines("pids")]), (9, [False, False]))

    def test_stubborn_program(self):
        self.put("app/a", b"1")
        env = self.service("trap '' TERM")
        self.addCleanup(env.kill)
        self.expect("runs", ["1"])
        self.put("app/a", b"2")
        self.expect("runs", ["1", "2"])
        first, second = self.lines("pids")
        self.assertFalse(runs(first))
        env.kill()
        wait_for("the end of the program", lambda: not runs(second))


if __name__ == "__main__":
    run_tests()
