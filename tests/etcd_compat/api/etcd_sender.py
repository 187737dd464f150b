#!/usr/bin/python3
"""The thread that encrypts large responses on a large machine (httpd/http/outbox.h), with a real client.

usage: etcd_sender.py BUILD
"""
import pathlib
import random
import sys
import tempfile
import unittest

from support.lib.etcd_clients import Grpc, Relay, prefix
from support.lib.node import STABLE_LEADER, Node
from support.lib.pki import Pki
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv.pop(1)
VALUES = {b"/big/%d" % number: random.Random(number).randbytes(400_000) for number in range(8)}


class Sender(unittest.TestCase):
    def start(self, cores):
        self.pki = Pki(self.enterContext(tempfile.TemporaryDirectory()), ["127.0.0.1"])
        self.node = self.enterContext(Node(BUILD, "--etcd-processes=1", "--http-processes=1", *STABLE_LEADER,
                                           pki=self.pki, environment={"CONURE_TEST_CORES": str(cores)}))
        client = self.client(self.node.etcd)
        for key, value in VALUES.items():
            client.call("Put", key=key, value=value)
        return client

    def client(self, address):
        client = Grpc(address, tls=(self.pki.ca, self.pki.cert, self.pki.key))
        self.addCleanup(client.channel.close)
        return client

    def check(self, call):
        self.assertTrue({kv.key: kv.value for kv in call.result().kvs} == VALUES)

    def download(self, client):
        for call in [client.start("Range", **prefix(b"/big/")) for _ in range(8)]:
            self.check(call)

    def response_bytes(self):
        """They include those of this request."""
        return self.node.figures()["conure_http_response_bytes"]

    def sleeps(self):
        """How often each further thread of etcdd has waited."""
        pid = self.node.pid("etcdd")
        return {task: int(self.field(task, "voluntary_ctxt_switches"))
                for task in pathlib.Path(f"/proc/{pid}/task").iterdir() if task.name != str(pid)}

    def field(self, task, name):
        return dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())[name].strip()

    def threads_that_work(self, client):
        """Those of nng have a name of their own."""
        before = self.sleeps()
        self.download(client)
        return [task for task, count in self.sleeps().items()
                if count > before[task] and self.field(task, "Name") == "conure-etcdd"]

    def test_small_machine_has_none(self):
        self.assertEqual(self.threads_that_work(self.start(cores=3)), [])

    def test_it_works_in_the_sandbox(self):
        sender, = self.threads_that_work(self.start(cores=4))
        for name in "Seccomp", "NoNewPrivs", "CapEff":
            self.assertEqual(self.field(sender, name), self.field(sender.parent.parent, name))

    def test_clients_stall_and_leave_in_mid_response(self):
        client = self.start(cores=4)
        pid, idle_bytes = self.node.pid("etcdd"), self.response_bytes()
        relays = [Relay(self.node.etcd, first_bytes=300_000) for _ in range(4)]
        stalled = [self.client(relay.address) for relay in relays]
        calls = [each.start("Range", **prefix(b"/big/")) for each in stalled]
        wait_for("the clients to stall", lambda: all(relay.is_paused.is_set() for relay in relays))
        self.download(client)
        calls[0].cancel()
        stalled[1].channel.close()
        for relay in relays:
            relay.resume.set()
        for call in calls[2:]:
            self.check(call)
        self.download(stalled[0])
        wait_for("the memory to be free", lambda: self.response_bytes() <= idle_bytes)
        self.assertEqual(self.node.pid("etcdd"), pid)


run_tests()
