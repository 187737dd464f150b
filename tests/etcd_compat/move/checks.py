#!/usr/bin/python3
"""What the checks before a move find, and what they cost etcd.

usage: checks.py BUILD [CLASS[.TEST] ...]
"""
import pathlib
import shutil
import sys
import unittest

from support.lib.cluster import HOSTS
from support.lib.node import EtcdNode
from support.lib.pki import self_signed
from support.lib.testing import run_tests
from etcd_compat.move.command import MOVED, UNCHANGED, Command
from etcd_compat.move.stores import Stores, eventually

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
MIB = 1 << 20
FAST = "--heartbeat-interval=20", "--election-timeout=200"


@unittest.skipUnless(shutil.which("etcd"), "etcd is not on the PATH")
class Checks(unittest.TestCase):
    def output(self, command: Command, code: int) -> str:
        self.assertEqual(command.finish(), code, command.output())
        return str(command.output())

    def test_etcd_loads_no_values(self) -> None:
        """The alarm ends the command before the snapshot, which passes through etcd's memory in small parts."""
        stores = self.enterContext(Stores(BUILD, *FAST, hosts=HOSTS[:1]))
        for i in range(48):
            stores.call(stores.etcd, "Put", key=b"%d" % i, value=bytes(MIB))
        stores.call(stores.etcd, "Alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        before = stores.etcd.nodes[0].figures()["go_memstats_alloc_bytes_total"]
        self.assertIn("The checks found 1 problem", self.output(stores.move("--yes"), UNCHANGED))
        self.assertLess(stores.etcd.nodes[0].figures()["go_memstats_alloc_bytes_total"] - before, 32 * MIB)

    def test_key_above_the_limit_of_the_node(self) -> None:
        stores = self.enterContext(Stores(BUILD, *FAST, hosts=HOSTS[:1]))
        stores.call(stores.etcd, "Put", key=b"k" * 101)
        for flag in "--dry-run", "--yes":
            self.assertIn("longest key has 101 bytes, and key_bytes_max is 100",
                          self.output(stores.move(flag, "--key-bytes-max=100"), UNCHANGED))
        self.assertNotIn("patronictl", self.output(stores.move("--dry-run", "--key-bytes-max=101"), 0))

    def test_control_characters_in_the_name_of_a_member(self) -> None:
        stores = Stores(BUILD, *FAST, hosts=HOSTS[:1])
        stores.etcd.nodes[0].name = "n\x1b[2J\u202e"
        self.enterContext(stores)
        for flags in [], ["--standby=false {name}"], ["--standby=false"]:
            command = stores.move("--dry-run", *flags)
            command.finish()
            self.assertIn(r"n\x1b[2J\xe2\x80\xae", command.output())
            self.assertNotRegex(command.output(), "[\x1b\u202e]")

    def test_copied_certificate(self) -> None:
        stores = self.enterContext(Stores(BUILD, *FAST, hosts=HOSTS[:1]))
        own, other = (self_signed(stores.folder, "-addext", "subjectAltName=IP:127.0.0.1") for _ in range(2))
        self.enterContext(EtcdNode(*FAST, **own))
        copy = own | {"tls_cert": shutil.copy(own["tls_cert"], stores.folder)}
        for files in own, other, copy:
            command = stores.move("--dry-run", f"--tls-cert={files['tls_cert']}", f"--tls-key={files['tls_key']}")
            command.finish()
            self.assertEqual("is a copy of etcd's certificate" in command.output(), files is copy, command.output())

    def test_learner_and_logins(self) -> None:
        """A learner refuses logins and most calls. Its node votes."""
        stores = self.enterContext(Stores(BUILD, *FAST, hosts=HOSTS[:2]))
        voter, learner = stores.etcd.nodes
        for member in stores.etcd.nodes:
            member.kill()
            shutil.rmtree(member.data)
        voter.members = [voter]
        voter.start()
        voter.v3("cluster/member/add", peerURLs=[learner.peer_url()], isLearner=True)
        learner.flags.append("--initial-cluster-state=existing")
        learner.spawn()
        stores.note_pids()
        stores.enable_users()
        stores.call(stores.etcd, "Put", key=b"a")
        learner.wait_until("it serves", lambda: learner.v3("maintenance/status"))

        output = self.output(stores.move("--dry-run", f"--follow={voter.etcd_url}"), 0)
        self.assertIn("n1 is a learner, but its node will vote", output)
        self.assertIn("patronictl pause", output)
        self.assertIn("URLs of running voters", self.output(stores.move("--dry-run"), UNCHANGED))
        self.output(stores.move("--yes", f"--follow={voter.etcd_url}"), MOVED)
        self.assertEqual(stores.target.voters(), 2)
        self.assertEqual(eventually("a read", lambda: stores.client(learner.etcd).call("Range", key=b"a")).count, 1)


run_tests()
