#!/usr/bin/python3
"""What conure-launch prints for unusual URLs, IPv6 addresses, and programs that are missing or killed.

usage: odd_inputs.py BUILD [CLASS[.TEST] ...]
"""
import gzip
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

from support.lib.node import EtcdNode, Node
from support.lib.pki import self_signed
from support.lib.ports import free_port, port_of
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S
from etcd_compat.move.command import MOVED, UNCHANGED
from etcd_compat.move.stores import Stores

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.programs = BUILD

    def check(self, code, text, *words, **options):
        done = subprocess.run([self.programs / "conure-launch", *words], cwd=self.folder, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_S, **options)
        self.assertIn(text, done.stdout)
        self.assertEqual(done.returncode, code, done.stdout)


class Programs(Case):
    def setUp(self):
        super().setUp()
        self.programs = self.folder / "a b"
        self.programs.mkdir()
        for name in "conure-launch", "conure-admin":
            shutil.copy(BUILD / name, self.programs)
        (self.folder / "backup").write_text("x")
        (self.folder / "backup.gz").write_bytes(gzip.compress(b"x"))

    def install(self, name, script):
        (self.programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.programs / name).chmod(0o755)

    def check_doctor(self, text):
        (self.folder / "data/store").mkdir(parents=True)
        (self.folder / "data/store/conure.db").touch()
        self.check(1, text, "doctor", "--data-dir=data", f"--http-addr=127.0.0.1:{free_port()}",
                   f"--raft-addr=127.0.0.1:{free_port()}")

    def test_missing_daemon(self):
        self.check(1, f"conure-launch: cannot run {self.programs}/conure-storaged\n", "restore", "backup")

    def test_killed_daemon(self):
        self.install("conure-storaged", "kill -KILL $$")
        self.check(1, "conure-launch: conure-storaged was ended by signal 9\n", "restore", "backup")

    def test_daemon_gets_its_task_and_no_settings(self):
        self.install("conure-storaged", 'echo "$* <$CONURE_HISTORY>" >&2; exit 7')
        self.check(7, f"--node-id a --data-dir restoring --restore {self.folder}/backup --at 5 <>\n", "restore",
                   "backup", "--at=5", "--node-id=a", env=os.environ | {"CONURE_HISTORY": "1MiB"})

    def test_output_beyond_the_limit_is_dropped(self):
        self.install("conure-storaged", "echo index=1 term=1 keys=3; head -c 1000000 /dev/zero")
        self.install("conure-raftd", "")
        self.check(0, "Restored 3 keys", "restore", "backup")

    def test_failure_is_noticed_if_sigchld_is_ignored(self):
        self.install("conure-storaged", "echo index=1 term=1 keys=3; exit 7")
        self.check(7, "", "restore", "backup", preexec_fn=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN))

    def test_missing_and_killed_decompressor(self):
        variables = {"PATH": str(self.programs)}
        self.check(125, "and gzip is not installed.", "restore", "backup.gz", env=variables)
        self.install("gzip", "kill -KILL $$")
        self.check(125, "and gzip has failed.", "restore", "backup.gz", env=variables)

    def test_doctor_shows_the_first_line_of_errors(self):
        self.install("conure-storaged", "echo first >&2; echo second; exit 1")
        self.check_doctor("[-] store        first: if the other members work")

    def test_doctor_names_a_missing_daemon(self):
        self.check_doctor(f"[-] store        conure-launch: cannot run {self.programs}/conure-storaged: if the")


@unittest.skipUnless(has_ipv6(), "this machine has no IPv6")
class Urls(Case):
    def test_ready(self):
        node = self.enterContext(Node(BUILD, host="[::1]"))
        for url in node.url, node.http, node.url.upper(), f"http://[0::1]:{port_of(node.http)}":
            self.check(0, "ready\n", "ready", url)
        self.check(1, "conure-launch: 404, ", "ready", f"{node.url}/path")

    def test_first_seed_is_compared_as_it_is_spelled(self):
        def check(code, text, seed, own):
            self.check(code, text, "restore", "--if-new", "none", f"--seeds={seed}", f"--http-advertise-addr={own}")
        port = free_port()
        for seed in f"http://[0::1]:{port}", f"http://[::1]:{port}/path", "http://[::1]":
            check(0, f"the first seed, {seed}, is not", seed, f"[::1]:{port}")
        check(1, "none: No such file", f"http://[::1]:{port}/", f"[::1]:{port}")
        check(1, "none: No such file", f"http://LOCALHOST:{port}", f"localhost:{port}")

    def test_from_etcd(self):
        for url, code, text in (("http://[::1]:2379", 0, 'etcd_addr: "[::1]:2379"'),
                                ("http://[::]:2379", 0, 'etcd_addr: ":2379"'),
                                ("http://LocalHost:2379", 0, 'etcd_addr: "LocalHost:2379"'),
                                ("HTTP://[::1]:2379", 2, "expected http://HOST:PORT"),
                                ("[::1]:2379", 2, "expected http://HOST:PORT"),
                                ("http://[::1]", 2, "use host:port"),
                                ("http://[::1]:2379/path", 2, "use host:port"),
                                ("unix://etcd.sock:0", 2, "Unix sockets are not supported")):
            self.check(code, text, "from-etcd", f"--listen-client-urls={url}")


TRUST = "--etcd-trust-local-users=true"  # as etcd does


@unittest.skipUnless(has_ipv6() and shutil.which("etcd"), "this needs IPv6, and etcd on the PATH")
class Move(Case):
    def test_endpoints(self):
        etcd = self.enterContext(EtcdNode(host="[::1]"))
        node = f"--etcd-addr={etcd.etcd}", f"--raft-addr={etcd.raft}", f"--http-addr={etcd.http}", TRUST
        for url in etcd.etcd_url, etcd.etcd, etcd.etcd_url.upper(), f"{etcd.etcd_url}/":
            self.check(0, f"{url} responds", "restore", "--dry-run", "--follow", url, *node)
        self.check(1, "[-] endpoints", "restore", "--dry-run", "--follow", f"{etcd.etcd_url}/path", *node)
        self.check(0, f'etcd_addr: "{etcd.etcd}"', "from-etcd", f"--pid={etcd.child.pid}")

    def test_https_in_upper_case(self):
        tls = self_signed(self.folder, "-addext", "subjectAltName=IP:127.0.0.1")
        etcd = self.enterContext(EtcdNode(**tls))
        self.check(0, "etcd uses TLS, but tls_cert is not set", "restore", "--dry-run", "--follow",
                   etcd.etcd_url.upper(), f"--cacert={tls['tls_cert']}", f"--etcd-addr={etcd.etcd}",
                   f"--raft-addr={etcd.raft}", f"--http-addr={etcd.http}", TRUST)

    def test_hooks_and_the_way_back(self):
        stores = self.enterContext(Stores(BUILD, hosts=["[::1]"]))
        for stop, text in (("kill -KILL $$", "the command of --stop has failed with status 137\n"),
                           ("./missing", "the command of --stop has failed with status 127\n"),
                           ("cat; echo '<{name} {host}>' $0 $PWD", f"<n0 ::1> sh {stores.folder}\n")):
            command = stores.move("--yes", stop=stop)
            self.assertEqual(command.finish(), UNCHANGED)
            self.assertIn(text, command.output())
            self.assertIn("still accepts connections", command.output())
        self.assertEqual(stores.move("--yes").finish(), MOVED)
        node = stores.target
        self.check(1, f"would be lost ({node.etcd}: 200, ", "to-etcd", "etcd.db", "--config", node.config)
        self.check(0, "", "stop", "etcdd", "--config", node.config)
        self.check(0, rf"n0=http://\[::1\]:{port_of(node.raft)} ", "to-etcd", "etcd.db", "--config", node.config)

    def test_doctor_probes_the_members(self):
        stores = self.enterContext(Stores(BUILD, hosts=["[::1]"] * 3))
        self.assertEqual(stores.move("--yes").finish(), MOVED)
        first, _, last = stores.conure.nodes
        last.kill()
        for text in "n1 answers\n", f"n2 does not run at {last.raft} (Connection refused): start it\n":
            self.check(1, text, "doctor", "--config", first.config)


run_tests()
