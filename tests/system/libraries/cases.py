"""What the tests of single calls share. Their arguments are BUILD python|asyncio|typescript [CLASS[.TEST]]."""
import contextlib
import functools
import http.server
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import textwrap
import threading
import unittest

from support.lib.node import Node
from support.lib.pki import Pki
from support.lib.relay import Relay
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for
from system.libraries.languages import LANGUAGES, WITHOUT_CAS, Driver, Failure, with_transport

BUILD, LANGUAGE = os.path.abspath(sys.argv[1]), sys.argv[2]
FOLDER = tempfile.TemporaryDirectory(prefix="conure-libraries-")
COMMAND = LANGUAGES[LANGUAGE](FOLDER.name)
PKI = Pki(FOLDER.name, ["127.0.0.1"])
UNTIL = """
import os, sys, threading, time
def until(condition):
    while not condition():
        time.sleep(0.01)
"""


def only_in(language):
    return lambda test: test if LANGUAGE == language else None


class Case(unittest.TestCase):
    def driver(self, *servers, environment=None, **options):
        options, environment = with_transport(options, environment or {}, PKI.ca)
        db = self.enterContext(Driver(COMMAND("driver"), environment))
        db.connect(servers=[getattr(server, "url", server) for server in servers], **options)
        return db

    @contextlib.contextmanager
    def raises(self, kind, text=""):
        with self.assertRaisesRegex(Failure, text) as caught:
            yield
        self.assertRegex(caught.exception.kind, f"^({kind})$", caught.exception)

    def check_types(self, name, text, *command):
        pathlib.Path(FOLDER.name, name).write_text(textwrap.dedent(text))
        done = subprocess.run([*command, name], cwd=FOLDER.name, stdout=subprocess.PIPE, text=True)
        self.assertEqual(done.returncode, 0, done.stdout)

    def mypy(self, text):
        self.check_types("typed.py", text, "mypy", "--strict", "--follow-imports=silent", "--ignore-missing-imports")

    def server(self, respond, port=0):
        """Its `requests` are the methods and the tokens. `respond` returns a status, headers and perhaps a body,
        or None to hang up."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                server.requests.append((self.command, self.headers["Authorization"]))
                self.body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                if response := respond(self):
                    status, headers, body, *_ = *response, b""
                    self.send_response_only(status)
                    for field in {"Content-Length": len(body), "Connection": "close", **headers}.items():
                        self.send_header(*field)
                    with contextlib.suppress(ConnectionError):
                        self.end_headers()
                        self.wfile.write(body)
            do_PUT = do_POST = do_DELETE = do_GET

            def log_message(self, *_):
                pass

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler))
        server.url, server.requests = f"http://127.0.0.1:{server.server_port}", []
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.shutdown)
        return server


class Secure(Case):
    """The client's token has only the prefix app/."""

    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Node(BUILD, "--history=256KiB", has_etcd=False, tls_cert=PKI.server_cert,
                                              tls_key=PKI.server_key))
        cls.token = cls.node.shell("token", "create", "app", "--read", "app/", "--write", "app/")

    def client(self, *servers, **options):
        return self.driver(*servers or [self.node], **{"token": self.token, "ca": PKI.ca} | options)

    def stalling_relay(self):
        """For a case in which the relay stalls or vanishes, so that the TLS handshakes of new connections time out."""
        self.node.expect_limits("request_time")
        return self.enterContext(Relay(self.node.url))

    def setUp(self):
        self.key = f"app/{self._testMethodName}"

    @functools.cached_property
    def db(self):
        return self.client()

    def admin(self, target):
        return json.loads(self.node.admin_get(target).splitlines()[0])

    def lease_of(self, key):
        return self.admin(f"/leases/{self.admin(f'/kv?prefix={key}&leases=true')['lease']}")

    def wait_for_watches(self, count):
        wait_for(f"the node has {count} watches", lambda: self.node.figures()["conure_http_watches"] == count)

    def program(self, text, first="", **environment):
        """Runs a program with `conuredb`, the client `db` and `key`, after the line `first`. It must exit by itself.
        Returns its output."""
        if LANGUAGE != "typescript":
            name, start = "program.py", f"import conuredb\ndb, key = conuredb.Client(), {self.key!r}\n"
        else:
            name, start = "program.ts", ("import assert from 'node:assert/strict';\n"
                                         "import * as conuredb from './conuredb.ts';\n"
                                         f"const db = new conuredb.Client(), key = {self.key!r};\n")
        pathlib.Path(FOLDER.name, name).write_text(f"{first}\n{start}{textwrap.dedent(text)}")
        settings = {"CONURE_SERVERS": self.node.url, "CONURE_TOKEN": self.token, "CONURE_CACERT": PKI.ca}
        done = subprocess.run(COMMAND("program"), env=WITHOUT_CAS | settings | environment, cwd=FOLDER.name, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def run_python(self, text, **environment):
        return self.program(UNTIL + "if True:" + text, **environment)


def main():
    with FOLDER:
        run_tests(argv=[sys.argv[0], *sys.argv[3:]])
