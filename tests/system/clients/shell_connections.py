#!/usr/bin/python3
"""The shell's writes share a connection, and are still applied once and reported truthfully. Usage: BUILD [TEST]"""
import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from support.lib.node import STABLE_LEADER, Node
from support.lib.pki import Pki
from support.lib.relay import PIECE_BYTES, Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = os.path.abspath(sys.argv.pop(1))
IDLE_S = 2.1  # more whole seconds than REPL_WRITE_IDLE_S_MAX


class LossyRelay(Relay):
    before_loss = None

    def lose_response(self, before_loss):
        """Calls the function instead of passing on the next response, and closes that connection."""
        self.has_lost, self.before_loss = threading.Event(), before_loss

    def read(self, source, sink, number, is_response):
        self.client = sink if is_response else source
        while data := source.recv(PIECE_BYTES):
            if is_response and (before_loss := self.before_loss):
                self.before_loss = None
                before_loss()
                self.has_lost.set()
                break
            sink.sendall(data)
        sink.shutdown(socket.SHUT_RDWR)

    def stop_listening(self):
        with socket.socket() as other:  # leaves a socket that Relay can shut down
            other.bind(("127.0.0.1", 0))
            other.listen()
            self.listener.shutdown(socket.SHUT_RDWR)
            self.acceptor.join()
            os.dup2(other.fileno(), self.listener.fileno(), inheritable=False)


class Connections:
    """The cases for both schemes."""
    pki = None

    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(BUILD, *STABLE_LEADER, pki=cls.pki, has_etcd=False))

    def command(self, url):
        tls = [f"--cacert={self.pki.ca}", f"--cert={self.pki.cert}", f"--key={self.pki.key}"] if self.pki else []
        return [f"{BUILD}/conure-repl", f"--server={url}", f"--timeout={PATIENCE_S}s", *tls]

    @contextlib.contextmanager
    def session(self, url):
        """Yields a function that runs a line and returns what it prints. A write has opened the connection."""
        with subprocess.Popen(self.command(url), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as process:
            def run(line):
                print(line, file=process.stdin, flush=True)
                return process.stdout.readline().strip()
            self.assertEqual(run("put first 1"), "OK")
            yield run
        self.exit_code = process.returncode

    def versions(self, key):
        return [json.loads(line)["value"] for line in self.node.shell("log", key, "--json").splitlines()]

    def connections_of(self, lines):
        with Relay(self.node.url) as relay:
            subprocess.run(self.command(relay.url), input="\n".join(lines), text=True, check=True,
                           stdout=subprocess.DEVNULL)
            return relay.connections

    def test_only_deduplicated_writes_share_a_connection(self):
        for line in "put a{} 1", "copy a0 b{}", "lease create 1h", "delete a{}":
            with self.subTest(line):  # a stalled machine may leave a connection idle
                self.assertLess(self.connections_of(line.format(i) for i in range(10)), 4)
        for line in "delete b --prefix", f"lease renew {self.node.grant()}", "finish-upgrade":
            with self.subTest(line):
                self.assertGreaterEqual(self.connections_of(["put c 1", line, line]), 3)

    def test_the_node_restarts_between_writes(self):
        with self.session(self.node.url) as run:
            for value, end in enumerate([self.node.stop, self.node.kill]):
                end()
                self.node.start()
                self.assertEqual(run(f"put restarted {value}"), "OK")
        self.assertEqual(self.versions("restarted"), ["1", "0"])

    def test_an_idle_connection_is_closed(self):
        with LossyRelay(self.node.url) as relay, self.session(relay.url) as run:
            for value in range(8):  # libcurl counts its repetitions across requests, up to five
                relay.client.shutdown(socket.SHUT_RDWR)
                self.assertEqual(run(f"put closed {value}"), "OK")
        self.assertEqual(self.versions("closed"), list("76543210"))

    def test_a_lost_response_does_not_undo_a_later_write(self):
        with LossyRelay(self.node.url) as relay, self.session(relay.url) as run:
            for key, condition in ("lost", ""), ("created", "--if-absent"):
                relay.lose_response(lambda key=key: self.node.put(key, "later"))
                self.assertEqual(run(f"put {key} earlier {condition}"), "OK")
                self.assertEqual(self.versions(key), ["later", "earlier"])

    def check_unknown(self, key, prevent_retry, reason, options=""):
        with LossyRelay(self.node.url) as relay, self.session(relay.url) as run:
            relay.lose_response(lambda: prevent_retry(relay))
            self.assertRegex(run(f"put {key} 1 {options}"), f"outcome unknown.*{reason}")
            self.assertTrue(relay.has_lost.wait(PATIENCE_S))
        self.assertEqual((self.exit_code, self.versions(key)), (5, ["1"]))

    def test_the_retry_finds_no_server(self):
        self.check_unknown("absent", LossyRelay.stop_listening, "", "--timeout 2s")


class Plain(Connections, unittest.TestCase):
    def test_the_retry_is_refused(self):
        for status in 401, 403, 422, 429, 503, 507:
            with self.subTest(status):
                repeats = status == 503
                self.check_unknown(f"refused{status}", lambda relay, status=status: setattr(relay, "status", status),
                                   "" if repeats else f"HTTP {status}", "--timeout 2s" * repeats)

    def test_a_refusal_of_the_first_attempt_is_certain(self):
        with Relay(self.node.url, status=401) as relay:
            done = subprocess.run([*self.command(relay.url), "put", "a", "1"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertNotIn("unknown", done.stderr)

    def test_a_firewall_forgets_an_idle_connection(self):
        with Relay(self.node.url) as relay, self.session(relay.url) as run:
            relay.forget()
            time.sleep(IDLE_S)
            self.assertEqual(run("put forgotten 1"), "OK")


class Tls(Connections, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.pki = Pki(cls.enterClassContext(tempfile.TemporaryDirectory()), ["127.0.0.1"])
        super().setUpClass()


if __name__ == "__main__":
    run_tests()
