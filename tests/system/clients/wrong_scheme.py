#!/usr/bin/env python3
"""A client whose URL has the wrong scheme is told so, on both ports.

usage: wrong_scheme.py BUILD
"""
import socket
import subprocess
import sys
import tempfile
import unittest

from support.lib.node import Node, output_of
from support.lib.pki import self_signed
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = sys.argv.pop(1)
NEEDS_HTTPS, NEEDS_HTTP = "use https:// instead of http://", "use http:// instead of https://"


def shell_error(url, *words):
    done = subprocess.run([f"{BUILD}/conure-repl", "--server", url, *words], capture_output=True, text=True)
    assert done.returncode, done
    return done.stderr


def exchange(address, sent):
    """All that the node sends until it closes the connection."""
    with socket.create_connection(address.split(":"), PATIENCE_S) as stream:
        stream.sendall(sent)
        return stream.makefile("rb").read().decode()


class WrongScheme(unittest.TestCase):
    def test_plain_http_meets_tls(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        node = self.enterContext(Node(BUILD, **self_signed(folder)))
        for address in node.http, node.etcd:
            self.assertIn(NEEDS_HTTPS, output_of("curl", "-sS", "--noproxy", "*", f"http://{address}/readyz"))
            self.assertIn(NEEDS_HTTPS, shell_error(f"http://{address}", "members"))
            self.assertIn(NEEDS_HTTPS, shell_error(f"http://{address}", "put", "a", "b"))
            # Neither this request nor the next one is served, and a long body does not cost the response.
            put = b"PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n" + b"x" * 100000
            self.assertEqual(exchange(address, put + put).count("HTTP/1.1 "), 1)
            self.assertRegex(exchange(address, put), "^HTTP/1.1 400 ")
        self.assertIsNone(node.get("a"))
        self.assertEqual(output_of(f"{BUILD}/conure-launch", "ready", f"--data-dir={node.data}"), "ready")

    def test_tls_meets_a_plain_port(self):
        node = self.enterContext(Node(BUILD))
        for address in node.http, node.etcd:
            self.assertIn(NEEDS_HTTP, shell_error(f"https://{address}", "members"))
            self.assertIn(NEEDS_HTTP, exchange(address, b"\x16\x03\x01"))


if __name__ == "__main__":
    run_tests()
