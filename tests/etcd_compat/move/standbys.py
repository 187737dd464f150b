#!/usr/bin/python3
"""What standbys refuse before a move, and how a move goes on or back when a part of it fails.

usage: standbys.py BUILD [CLASS[.TEST] ...]
"""
import os
import pathlib
import pty
import re
import shlex
import shutil
import signal
import socket
import sys
import time
import unittest
from typing import Any

from support.lib.cluster import HOSTS
from support.lib.node import Node, new_secret
from support.lib.pki import Pki, self_signed
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from etcd_compat.move.command import ETCD_IS_DOWN, MOVED, NODES_ARE_DOWN, UNCHANGED, Command
from etcd_compat.move.outcome import is_fenced
from etcd_compat.move.stores import START, STOP, Stores, eventually

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
FAST = "--heartbeat-interval=20", "--election-timeout=200"
STANDBY = f"{BUILD}/conure-launch standby --config {{name}}.yaml"
NOBODY = 65534
VALUE = b"the value in etcd"


def on_n2(command: str) -> str:
    return f"if [ {{name}} = n2 ]; then {command}; else {STANDBY}; fi"


@unittest.skipUnless(shutil.which("etcd"), "etcd is not on the PATH")
class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.stores = self.enterContext(Stores(BUILD, *FAST))
        self.etcd, self.nodes = self.stores.etcd, self.stores.conure.nodes
        self.stores.call(self.etcd, "Put", key=b"key", value=VALUE)

    def check(self, command: Command, code: int, *texts: str) -> str:
        self.assertEqual(command.finish(), code, command.output())
        for text in texts:
            self.assertIn(text, command.output())
        return str(command.output())

    def undo(self, command: Command, code: int, *texts: str) -> None:
        self.check(self.stores.run("sh", "-c", command.undo_command()), code, *texts)

    def copies(self) -> list[str]:
        return [node.name for node in self.nodes if (node.data / "store").exists()]

    def check_unmoved(self) -> None:
        self.assertFalse(self.stores.insist(self.etcd, is_fenced))
        self.assertEqual(self.copies(), [])

    def check_moved(self, count: int = 3) -> None:
        for node in self.nodes[:count]:
            wait_for(f"{node.name} serves", lambda: self.stores.supervise() or node.is_running() and node.is_ready())
            response = eventually("a read", lambda: self.stores.client(node.etcd).call("Range", key=b"key"))
            self.assertEqual(response.kvs[0].value, VALUE)


class Refusals(Case):
    def refuse(self, check: str, text: str, flags: str = "", **options: Any) -> str:
        hook = {"standby": on_n2(f"{STANDBY} {flags}")} if flags else {}
        output = self.check(self.stores.move("--yes", **hook, **options), UNCHANGED, "nothing was changed")
        self.assertRegex(output, rf"(?m)^\[-\] {check} .*{text}")
        return output

    def test_channels(self) -> None:
        for command, text in ((f"echo Welcome; {STANDBY}", 'has printed "Welcome"'),
                              ("./missing", "has not begun"),
                              (f"{STANDBY} < /dev/null", "has ended, or its input was closed"),
                              ("echo conure-launch standby 0.1; cat", "has release 0.1")):
            output = self.refuse("standbys", f"the standby of n2 {text}", standby=on_n2(command))
            self.assertIn("The checks found 1 problem:", output)
        self.refuse("member", "was run for n2, but has found the configuration of n1",
                    standby=on_n2(STANDBY.format(name="n1")))
        self.refuse("standbys", "have the same name or address", standby=STANDBY.format(name="n0"))
        self.check(self.stores.move("--dry-run", "--node-id=other"), UNCHANGED, "no standby is that of other")
        self.check(self.stores.move("--yes", "--data-dir=other"), UNCHANGED, "no standby uses other")
        terminal = os.ttyname(pty.openpty()[1])
        self.assertIn("as with ssh -t", self.refuse("standbys", "n2", standby=on_n2(f"{STANDBY} < {terminal}")))
        self.check_unmoved()

    def test_configurations(self) -> None:
        last = self.nodes[2]
        host, port = last.http.split(":")
        key = new_secret(BUILD, "key", self.stores.folder / "other.key")
        self.refuse("standbys", "have different cluster keys", f"--cluster-key-file={key}")
        self.refuse("standbys", "have different seeds", f"--seeds={last.url}")
        self.refuse("key", "does not exist", "--cluster-key-file=missing")
        self.refuse("network", "n0 cannot reach n2 at .*refused", f"--raft-advertise-addr={host}:1")
        self.refuse("network", "n1 cannot reach n2 at http:", f"--http-advertise-addr={host}:1")
        with socket.create_server((host, int(port))):
            self.refuse("ports", f"http_addr {last.http}: Address already in use")
        (last.data / "store").mkdir(parents=True)
        self.assertIn("rename the directory", self.refuse("data_dir", f"{last.data} contains the data of a node"))
        self.stores.call(self.etcd, "Alarm", action="ACTIVATE", memberID=1, alarm="CORRUPT")
        self.assertNotIn("rename", self.refuse("data_dir", "may be the only current data"))

    def test_seed_of_a_running_cluster(self) -> None:
        with Node(BUILD, cluster_key_file=self.nodes[0].settings["cluster_key_file"]) as rehearsal:
            rehearsal.put("key", "of a rehearsal")
            self.check(self.stores.move("--yes", f"--seeds={rehearsal.url}"), UNCHANGED, "would create a second one")
        self.check_unmoved()

    def test_certificates(self) -> None:
        pki = Pki(self.stores.folder, HOSTS)
        self.refuse("standbys", "only one of n0 and n2 uses TLS",
                    f"--tls-cert={pki.server_cert} --tls-key={pki.server_key}")
        for node in self.nodes:
            node.settings |= pki.settings() | {"seeds": [f"https://{each.http}" for each in self.nodes]}
            node.command()
        self.check(self.stores.move("--dry-run"), 0, "n0 reaches", "n2 reaches")
        names = f"subjectAltName=IP:{HOSTS[2]}"
        for files, text in ((self_signed(self.stores.folder, "-addext", names).values(), "n0 cannot reach n2"),
                            (pki.issue("other", *pki.leaf, "subjectAltName=DNS:other"), "n0 cannot reach n2"),
                            (pki.issue("only", *pki.leaf, names, "-addext", "extendedKeyUsage=serverAuth"),
                             "n2 cannot reach n0 .* 403")):
            self.refuse("network", text, "--tls-cert={} --tls-key={}".format(*files))


class BeforeTheStop(Case):
    def test_lost_standby(self) -> None:
        for step in "follow", "drain":
            command = self.stores.move("--yes")
            command.hold_at(step)
            os.kill(self.stores.standby_pid(2), signal.SIGKILL)
            self.check(command, UNCHANGED, "the standby of n2 has ended", "etcd serves as before")
            self.check_unmoved()

    def test_different_copy(self) -> None:
        """The channel changes a value."""
        program = "import os\nwhile part := os.read(0, 1 << 20): os.write(1, part.replace(b'correct', b'damaged'))"
        command = self.stores.move(standby=on_n2(f"{sys.executable} -c {shlex.quote(program)} | {STANDBY}"))
        command.hold_at("ready")
        self.stores.call(self.etcd, "Put", key=b"other", value=b"correct")
        command.type("move")
        self.assertNotIn("Fencing", self.check(command, UNCHANGED, "differ"))
        self.check_unmoved()


class AfterTheStop(Case):
    def test_lost_terminal(self) -> None:
        """The standby of n2 looks at etcd's ports only when the other nodes have taken them."""
        terminal = "until [ -e {name}.told ]; do sleep 0.01; done; exec touch {name}.lost <&-"
        stop = f"touch {{name}}.told; until [ -e go ]; do sleep 0.01; done; echo stopping && {STOP}"
        command = self.stores.move("--yes", stop=stop, standby=f"exec 3>&1; {STANDBY} 2>&1 >&3 | ({terminal})")
        command.hold_at("confirm")
        wait_for("all terminals are lost", lambda: len(list(self.stores.folder.glob("*.lost"))) == 3)
        command.child.kill()
        command.child.wait()
        for index in range(3):
            os.kill(self.stores.standby_pid(index), signal.SIGHUP)
        with frozen(self.stores.standby_pid(2)):
            (self.stores.folder / "go").touch()
            self.check_moved(2)
        self.check_moved()

        self.stores.call(self.stores.conure, "Put", key=b"first")
        self.nodes[0].kill()
        self.assertEqual(self.stores.call(self.stores.conure, "Range", key=b"first").count, 1)

    def test_stop_hangs(self) -> None:
        hang = "[ {name} != n2 ] || while [ -e n2.yaml ]; do sleep 0.1; done"
        command = self.stores.move("--yes", stop=f"{STOP}; {hang}")
        self.check(command, MOVED, "n2: etcd is gone, but --stop has not ended")
        self.check_moved()
        output = self.check(self.stores.move("--yes"), UNCHANGED, "the migration is complete")
        self.assertNotRegex(output, "rename|another address")

        for node in self.nodes:
            node.kill()
        self.stores.start_etcd()
        self.undo(command, NODES_ARE_DOWN, "may have served")
        self.assertNotIn("rename", self.check(self.stores.move("--yes"), UNCHANGED, "may be the only current data"))
        self.assertTrue(self.stores.insist(self.etcd, is_fenced))
        self.assertEqual(len(self.copies()), 3)

    def give_away(self, folder: pathlib.Path, user: int) -> None:
        """As systemd does before it starts a node."""
        for path in [folder, *folder.rglob("*")] if os.geteuid() == 0 else []:
            os.chown(path, user, user)

    def test_way_back(self) -> None:
        """One node has started, but has no quorum."""
        command = self.stores.move("--yes", start="echo no such unit; exit 5")
        self.check(command, NODES_ARE_DOWN, "no such unit", "n2: the command of --start has failed with status 5")
        self.undo(command, NODES_ARE_DOWN, "first stop any other member of etcd", "start the ConureDB nodes")
        first = self.nodes[0]
        first.spawn()
        first.wait_until("it runs", lambda: list(first.data.glob("raft/*.log")) and first.admin_socket.exists())
        self.undo(command, NODES_ARE_DOWN, "ConureDB runs on n0")
        first.kill()
        self.stores.start_etcd()

        without_hook = re.sub(" --standby '.*?'", "", command.undo_command())
        self.check(self.stores.run("sh", "-c", without_hook), ETCD_IS_DOWN, "only 1 of 3", "add the --standby")
        self.assertTrue(self.stores.insist(self.etcd, is_fenced))
        self.assertEqual(len(self.copies()), 3)
        elsewhere = self.stores.move("--undo", f"--config={self.nodes[1].config}", standby=on_n2("false"))
        self.check(elsewhere, 0, "The fence is lifted", "may still have a copy")
        self.assertEqual(self.copies(), ["n2"])
        self.etcd.kill(0)  # as at a boot, at which the node's service may be first
        self.assertNotEqual(first.spawn().child.wait(PATIENCE_S), 0)
        self.assertIn("the migration to this node was undone", first.output())
        self.stores.start_etcd()
        self.give_away(self.nodes[2].data, NOBODY)
        self.undo(command, 0, "copies of the data were removed", "etcd has no fence")
        self.give_away(self.nodes[2].data, 0)
        self.check(self.stores.move("--yes", stop="exit 1"), UNCHANGED, "still accepts connections",
                   *(f" http://{member.raft}" for member in self.etcd.nodes))
        self.check_unmoved()


class Members(Case):
    def test_several_members_need_standbys(self) -> None:
        """Nothing else would find the data of a rehearsal on the other machines."""
        self.stores.standby = None
        for flag in "--dry-run", "--yes":
            self.assertNotIn("Fencing", self.check(self.stores.move(flag), UNCHANGED, "Add --standby"))
        self.check_unmoved()

    def test_leases_wait_for_all_members(self) -> None:
        command = self.stores.move("--yes", start=f"[ {{name}} = n2 ] || {START}")
        command.hold_at("hint")
        lease = self.stores.call(self.etcd, "LeaseGrant", TTL=2).ID
        self.stores.call(self.etcd, "Put", key=b"leased", lease=lease)
        command.hold_at("vote")
        wait_for("two nodes vote", lambda: command.run_for(0.1) or "n1 votes" in command.output())
        command.run_for(3)
        self.assertEqual(self.stores.call(self.stores.conure, "Range", key=b"leased").count, 1)
        self.nodes[2].spawn()
        self.assertRegex(self.check(command, MOVED), r"Writes paused for \d+ ms.\n$")
        wait_for("the lease expires", lambda: not self.stores.call(self.stores.conure, "Range", key=b"leased").count)


class Slow(Case):
    """Each waits for a time limit."""

    def test_stalled_standby(self) -> None:
        command = self.stores.move("--yes")
        command.hold_at("drain")
        os.kill(self.stores.standby_pid(2), signal.SIGSTOP)
        self.check(command, UNCHANGED, "the standby of n2 has been silent for 10 s")
        self.check_unmoved()

    def test_stalled_copy(self) -> None:
        command = self.stores.move("--yes")
        command.hold_at("drain")
        os.kill(int((self.nodes[2].data / "restoring/run/storaged.lock").read_text()), signal.SIGSTOP)
        self.check(command, UNCHANGED, "the standby of n2 has not answered within 10 s")
        self.check_unmoved()

    def test_standbys_stop_waiting(self) -> None:
        command = self.stores.move("--yes", stop="true")
        command.hold_at("confirm")
        command.child.kill()
        for index in range(3):
            pid = self.stores.standby_pid(index)
            wait_for("the standby has ended", lambda: not os.path.exists(f"/proc/{pid}/cwd"))
        self.assertEqual(len(self.copies()), 3)
        self.assertEqual(list(self.stores.folder.glob("*.start")), [])

    def test_login_hangs(self) -> None:
        self.check(self.stores.move("--yes", standby=on_n2("sleep 1000")), UNCHANGED, "n2 has been silent for 30 s")

    def test_stop_misses_one(self) -> None:
        command = self.stores.move("--yes", stop=f"[ {{name}} != n2 ] && {STOP}")
        self.check(command, ETCD_IS_DOWN, "To complete the migration instead, stop all members of etcd")
        self.etcd.kill(2)
        self.stores.start_nodes()
        self.check_moved()

    def test_undo_ends_the_standbys_of_a_killed_move(self) -> None:
        command = self.stores.move("--yes", stop="true")
        command.hold_at("confirm")
        command.child.kill()
        self.undo(command, 0, "The fence is lifted")
        self.check_unmoved()

    def test_leases_expire_without_a_member(self) -> None:
        command = self.stores.move("--yes", start=f"[ {{name}} = n2 ] || {START}")
        command.hold_at("hint")
        self.stores.call(self.etcd, "Put", key=b"leased", lease=self.stores.call(self.etcd, "LeaseGrant", TTL=3).ID)
        began = time.monotonic()
        self.check(command, NODES_ARE_DOWN, "n2 is not connected", "Start the others, which have the data")
        wait_for("the lease expires", lambda: not self.stores.call(self.stores.conure, "Range", key=b"leased").count)
        self.assertGreater(time.monotonic() - began, 60)


run_tests()
