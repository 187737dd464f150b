#!/usr/bin/env python3
"""The nginx configuration of install.md, in front of both ports of a node. Each line of it has a case that needs it.

usage: nginx.py BUILD
"""
import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

from support.lib.http_client import bearer, fetch, request
from support.lib.node import Node
from support.lib.ports import free_port
from support.lib.process import Process
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
PAGE = pathlib.Path(__file__).resolve().parents[3] / "deploy/docs/install.md"
CONFIGURATION = """
daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path cgi; uwsgi_temp_path cgi; scgi_temp_path cgi;
  server { listen %s; %s }
}"""
VALUE_BYTES = 16 << 20  # the highest value_bytes_max
VALUES = 3  # more than fits into the sockets between the node and curl
CURL_PARTIAL_FILE = 18


@unittest.skipUnless(shutil.which("nginx"), "nginx is missing; sh deploy/packages.sh system provides it")
class Recipe(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Node(BUILD, value_bytes_max=VALUE_BYTES))

    def create_token(self):
        return self.node.shell("token", "create", "admin", "--all")

    def start_proxy(self, target):
        """Returns its address."""
        recipe, = re.findall(r"```nginx\n(.*?)```", PAGE.read_text(), re.S)
        address, folder = f"127.0.0.1:{free_port()}", self.node.folder
        (folder / "nginx.conf").write_text(CONFIGURATION % (address, recipe.replace("127.0.0.1:8081", target)))
        nginx = Process("nginx", "nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr", folder=folder)
        self.enterContext(nginx).wait_until("it serves", lambda: fetch(f"http://{address}/readyz"))
        return address

    def test_client_without_token_is_not_local(self):
        """This nginx runs as the node's user."""
        self.assertEqual(request(self.start_proxy(self.node.http), "GET /kv/password")[0], 403)

    def test_interrupted_backup_fails(self):
        token = self.create_token()
        proxy = self.start_proxy(self.node.http)
        for number in range(VALUES):
            self.assertEqual(request(proxy, f"PUT /kv/{number}", token, body=os.urandom(VALUE_BYTES))[0], 200)
        command = "curl", "-fsS", "--max-time", str(PATIENCE_S), "--oauth2-bearer", token, f"http://{proxy}/backup"
        self.assertGreater(len(subprocess.check_output(command)), VALUES * VALUE_BYTES)
        with subprocess.Popen(command, stdout=subprocess.PIPE) as curl:
            self.assertTrue(curl.stdout.read(1))
            self.node.kill()
            self.assertLess(len(curl.stdout.read()), VALUES * VALUE_BYTES)
        self.assertEqual(curl.returncode, CURL_PARTIAL_FILE)

    def test_key_is_not_rewritten(self):
        token = self.create_token()
        self.assertEqual(request(self.start_proxy(self.node.http), "PUT /kv/a//b", token, body="value")[0], 200)
        self.assertEqual(self.node.shell("get", "a//b"), "value")

    def test_json_watch_is_not_held_back(self):
        body = json.dumps({"create_request": {"key": base64.b64encode(b"a").decode()}})
        token, proxy = self.create_token(), self.start_proxy(self.node.etcd)
        with self.node.urlopen(f"http://{proxy}/v3/watch", body, bearer(token)) as watch:
            self.assertTrue(json.loads(watch.readline())["result"]["created"])
            self.node.shell("put", "a", "v" * 100000)  # nginx holds back only an event that exceeds its buffer
            self.assertEqual(len(json.loads(watch.readline())["result"]["events"]), 1)


if __name__ == "__main__":
    run_tests()
