"""Real nodes on loopback for the tests of the console."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))
from ports import free_port  # noqa: E402

BUILD = os.environ.get("CONURE_BIN", "build")
WAIT_S = 120


def wait_for(condition, what):
    """Waits until the function returns something, and returns it."""
    until = time.monotonic() + WAIT_S
    while time.monotonic() < until:
        try:
            found = condition()
            if found:
                return found
        except OSError:
            pass
        time.sleep(0.05)
    raise AssertionError(f"{what}: not within {WAIT_S} s")


class Node:
    def __init__(self, name, folder, flags):
        self.name, self.port, self.raft_port = name, free_port(), free_port()
        self.url = f"http://localhost:{self.port}"
        self.data = os.path.join(folder, name)
        self.flags = flags
        self.launcher = None

    def start(self):
        with open(self.data + ".log", "ab") as log:
            self.launcher = subprocess.Popen(
                [os.path.join(BUILD, "conure-launch"), "--node-id", self.name, "--data-dir", self.data, "--raft-addr",
                 f"127.0.0.1:{self.raft_port}", "--http-addr", f"127.0.0.1:{self.port}", *self.flags], stderr=log)
        wait_for(lambda: self.ask("GET", "/readyz"), f"{self.name} is ready")

    def pid_of(self, daemon):
        with open(os.path.join(self.data, "run", f"{daemon}.lock")) as lock:
            return int(lock.read())

    def kill(self, daemon):
        """The launcher starts it again."""
        os.kill(self.pid_of(daemon), signal.SIGKILL)

    def stop(self):
        if self.launcher:
            self.launcher.terminate()
            self.launcher.wait()
        self.launcher = None

    def ask(self, method, target, body=None, token=None):
        """The answer's text. An error status raises urllib.error.HTTPError."""
        request = urllib.request.Request(self.url + target, method=method,
                                         data=body.encode() if isinstance(body, str) else body)
        if token:
            request.add_header("Authorization", f"Bearer {token}")
        with urllib.request.urlopen(request, timeout=WAIT_S) as answer:
            return answer.read().decode(errors="surrogateescape")

    def put(self, key, value):
        self.ask("PUT", f"/kv?key={urllib.parse.quote(key, safe='')}", value)

    def get(self, key):
        """The value, or None."""
        try:
            return self.ask("GET", f"/kv?key={urllib.parse.quote(key, safe='')}")
        except urllib.error.HTTPError as error:
            if error.code == 404:
                return None
            raise

    def grant(self):
        """The id of a new lease, which outlasts a test."""
        return json.loads(self.ask("POST", "/leases?ttl=5000s"))["id"]

    def lease_of(self, key):
        """The lease of a key that exists, or None."""
        line = self.ask("GET", f"/kv?prefix={urllib.parse.quote(key, safe='')}&leases=true&limit=1").splitlines()[0]
        found = json.loads(line)
        assert found.get("key") == key, line
        return json.loads(self.ask("GET", f"/leases/{found['lease']}")) if "lease" in found else None


class Cluster:
    """Nodes with their data in a new folder. Also a context manager. Further flags are those of conure-launch."""

    def __init__(self, count=1, *flags):
        self.folder = tempfile.mkdtemp(prefix="conure-console-")
        self.nodes = []
        for number in range(count):
            self.add(f"node{number + 1}", *flags)

    def add(self, name, *flags):
        """Starts a further node, which joins the others."""
        seeds = ["--seeds", self.nodes[0].url] if self.nodes else []
        node = Node(name, self.folder, [*seeds, *flags])
        self.nodes.append(node)
        node.start()
        return node

    def leader(self):
        def find():
            for node in self.nodes:
                if node.launcher and json.loads(node.ask("GET", "/status"))["is_leader"]:
                    return node
            return None
        return wait_for(find, "a leader")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in reversed(self.nodes):
            node.stop()
        shutil.rmtree(self.folder, ignore_errors=True)
