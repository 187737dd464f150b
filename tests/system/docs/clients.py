#!/usr/bin/python3
"""Runs the programs in deploy/docs/examples on three nodes, under contention and while leaders are killed.

usage: clients.py BUILD python|typescript|openapi

`openapi` only lints openapi.json.
"""
import contextlib
import http.server
import json
import os
import pathlib
import queue
import signal
import subprocess
import sys
import tempfile
import threading
import uuid

import requests

from support.lib.cluster import Cluster
from support.lib.node import Node
from support.lib.pki import self_signed
from support.lib.relay import Relay
from support.lib.timing import PATIENCE_S, wait_for
from etcd_compat.programs import install
from etcd_compat.programs.harness import equal
from system.libraries import languages

OPENAPI = pathlib.Path(__file__).resolve().parents[3] / "httpd/api/openapi.json"


class Program:
    def __init__(self, command, servers):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8",
                                        stderr=subprocess.STDOUT,
                                        env=os.environ | {"CONURE_SERVERS": ",".join(servers)})
        self.lines = queue.SimpleQueue()
        threading.Thread(target=self.collect, daemon=True).start()

    def collect(self):
        for line in self.process.stdout:
            if not line.startswith("resuming after"):
                self.lines.put(line)
        self.lines.put(None)

    def read(self):
        line = self.lines.get(timeout=PATIENCE_S)
        try:
            return json.loads(line)
        except (TypeError, ValueError):
            raise AssertionError(f"{self.process.args}: {line}{self.end()[1] if line else ''}") from None

    def write(self, line):
        print(line, file=self.process.stdin, flush=True)

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def end(self):
        """Closes the input. Returns the exit code and the remaining output."""
        self.process.stdin.close()
        output = "".join(iter(lambda: self.lines.get(timeout=PATIENCE_S), None))
        return self.process.wait(PATIENCE_S), output

    def stop(self):
        self.process.kill()
        self.process.wait()


class World(contextlib.ExitStack):
    def __init__(self, cluster, command):
        super().__init__()
        self.cluster, self.command = cluster, command
        self.urls = [node.url for node in cluster.nodes]

    def start(self, name, *arguments, servers=None):
        """By default, the program first connects to the leader."""
        leader = self.cluster.leader()
        program = Program([*self.command(name), *arguments], servers or self.urls[leader:] + self.urls[:leader])
        self.callback(program.stop)
        return program

    def ask(self, method, target, **options):
        headers = {"Idempotency-Key": str(uuid.uuid4())}

        def attempt():
            for url in self.urls:
                with contextlib.suppress(requests.ConnectionError):
                    response = requests.request(method, url + target, headers=headers, timeout=PATIENCE_S, **options)
                    return response.status_code < 500 and [response]
        return wait_for(f"{method} {target}", attempt)[0]

    def change(self, values):
        """In one transaction. None deletes a key."""
        steps = [{"delete": {"key": key}} if value is None else {"put": {"key": key, "value": value}}
                 for key, value in values.items()]
        return self.ask("POST", "/txn", json={"then": steps}).json()["revision"]

    @contextlib.contextmanager
    def without_leader(self, leader=None):
        leader = self.cluster.leader() if leader is None else leader
        self.cluster.kill(leader)
        yield
        self.cluster.revive(leader)
        self.cluster.wait_until_healthy()


def cached_config(world):
    def state(i):
        return {"app/a": f"ü\u2028: {i}", "app/b": str(i), "app/empty": ""}

    world.change(state(0) | {"app/old": "x", "other": "x"})
    leader = world.cluster.leader()  # `relisting` must lose its connection, even if another node leads by then
    resuming, relisting = programs = [world.start("cached_config", "app/", servers=servers)
                                      for servers in (None, [world.urls[leader]])]
    for program in programs:
        equal(program.read(), state(0) | {"app/old": "x"})
    world.change(state(1) | {"app/old": None, "other": "y"})
    for program in programs:
        equal(program.read(), state(1))
        program.pause()

    with world.without_leader(leader):
        for i in range(2, 12):
            world.change(state(i) | {"other": str(i)})
        resuming.resume()
        for i in range(2, 12):
            equal(resuming.read(), state(i))

    revision = world.change({"app/a": None, "app/b": "last"})
    equal(resuming.read(), {"app/b": "last", "app/empty": ""})
    wait_for("the history is trimmed", lambda: world.change({"filler": "x" * 40_000}) and is_gone(world, revision))
    relisting.resume()
    equal(relisting.read(), {"app/b": "last", "app/empty": ""})
    world.change({"app/b": None})
    equal(relisting.read(), {"app/empty": ""})


def failed_machine(world):
    with Relay(world.urls[0]) as first:
        program = world.start("cached_config", "vanish/", servers=[first.url, world.urls[1]])
        equal(program.read(), {})
        wait_for("it watches", lambda: b"X-Conure-Heartbeat" in first.received)
        first.vanish()
        world.change({"vanish/a": "1"})
        equal(program.read(), {"vanish/a": "1"})


def is_gone(world, revision):
    """Reads only the status. While the cache of watches has the revision, the body has all later changes."""
    def status(url):
        with requests.get(f"{url}/watch?from={revision}&until=now", timeout=PATIENCE_S, stream=True) as response:
            return response.status_code

    return all(status(url) == 410 for url in world.urls)


def compare_and_swap(world):
    programs, count = [world.start("compare_and_swap", "counter", "20") for _ in range(3)], 3 * 20
    values = []
    for program in programs:
        values.append(program.read())
        program.pause()
    with world.without_leader():
        for program in programs:
            program.resume()
        for program in programs:
            code, output = program.end()
            assert code == 0, output
            values += map(int, output.split())
    equal(sorted(values), list(range(1, count + 1)))
    equal(world.ask("GET", "/kv/counter").text, str(count))


def lost_response(world):
    """A proxy passes a write to the cluster, but closes the connection instead of returning the response."""
    class Proxy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(world.ask("GET", self.path).content)

        def do_PUT(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            headers = {name: self.headers[name] for name in ("Idempotency-Key", "If-None-Match")}
            requests.put(world.urls[0] + self.path, body, headers=headers, timeout=PATIENCE_S)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        program = world.start("compare_and_swap", "once", "1",
                              servers=[f"http://127.0.0.1:{proxy.server_port}", *world.urls])
        equal(program.end(), (0, "1\n"))
        proxy.shutdown()
    equal(world.ask("GET", "/kv/once").text, "1")


def lock_state(world):
    return world.ask("GET", "/locks/job").json()


def wait_for_renewal(world):
    seen = [lock_state(world)["owner"]["remaining_s"]]

    def has_grown():
        seen.append(lock_state(world)["owner"]["remaining_s"])
        return seen[-1] > seen[-2]
    wait_for("the lease is renewed", has_grown)


def lock(world):
    first = world.start("lock", "job", "journal")
    fences = {first.read(): "a"}
    others = {name: world.start("lock", "job", "journal") for name in "bc"}
    for name, program in others.items():
        for i in range(3):
            program.write(f"{name}{i}")
        program.process.stdin.close()
    wait_for("two clients wait", lambda: len(lock_state(world)["queue"]) == 2)
    first.write("a0")
    wait_for_renewal(world)
    with world.without_leader():
        first.write("a1")
        wait_for_renewal(world)
        first.write("a2")
        equal(first.end(), (0, ""))
        for name, program in others.items():
            fences[program.read()] = name
            equal(program.end(), (0, ""))
    lines = [f"{fences[fence]}{i}" for fence in sorted(fences) for i in range(3)]
    equal(world.ask("GET", "/kv/journal").json(), {"fence": max(fences), "lines": lines})
    equal(lock_state(world)["owner"], None)


def lost_lock(world):
    """The owner is paused, and loses its lease. Its next write is rejected, by its own check or by the token."""
    paused = world.start("lock", "job", "fenced")
    paused.read()
    paused.pause()
    world.ask("DELETE", f"/leases/{lock_state(world)['owner']['lease']}")
    successor = world.start("lock", "job", "fenced")
    fence = successor.read()
    successor.write("new")
    wait_for("the successor has written", lambda: world.ask("GET", "/kv/fenced").ok)
    paused.write("old")
    paused.resume()
    code, output = paused.end()
    assert code and "LockLost" in output, output
    equal(world.ask("GET", "/kv/fenced").json(), {"fence": fence, "lines": ["new"]})
    equal(lock_state(world)["owner"]["fence"], fence)

    world.ask("PUT", "/kv/fenced", json={"fence": fence + 1, "lines": []})  # only the token can reject this write
    successor.write("late")
    code, output = successor.end()
    assert code and "a later owner has written" in output, output


def unknown_ca(world):
    """The program ends instead of retrying, unless most nodes are trusted."""
    first = world.cluster.nodes[0]
    with Node(first.build, has_etcd=False, **self_signed(first.folder)) as node:
        code, output = world.start("cached_config", "ca/", servers=[node.url]).end()
        assert code and "name their CA?" in output, output
        equal(world.start("cached_config", "ca/", servers=[node.url, *world.urls]).read(), {})


def streamed_fetch(world):
    script = """const body = new Blob(["from ", "node"]).stream();
                fetch(process.argv[1], {method: "PUT", body, duplex: "half"}).then(r => console.log(r.status))"""
    url = world.urls[world.cluster.leader() - 1] + "/kv/streamed"
    wait_for("the write succeeds", lambda: subprocess.check_output(["node", "-e", script, url]).count(b"200"))
    equal(world.ask("GET", "/kv/streamed").text, "from node")


def run(build, command, *more):
    with Cluster(build, "--history=256KiB") as cluster:
        for test in (cached_config, failed_machine, compare_and_swap, lost_response, lock, lost_lock, unknown_ca,
                     *more):
            with World(cluster, command) as world:
                test(world)
            print("passed:", test.__name__, flush=True)


def python(build, folder):
    run(build, languages.python(folder))


def typescript(build, folder):
    run(build, languages.typescript(folder), streamed_fetch)


def openapi(build, folder):
    """The strict rules are the default ones, with warnings as errors."""
    install.provide(build, [install.npm("@redocly/cli@2.101.1")])
    redocly = f"{os.environ['NODE_PATH']}/.bin/redocly"
    subprocess.run([redocly, "lint", "--extends=recommended-strict", OPENAPI], cwd=folder, check=True,
                   env=os.environ | {"REDOCLY_TELEMETRY": "off", "REDOCLY_SUPPRESS_UPDATE_NOTICE": "true"})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="conure-clients-") as temporary:
        {"python": python, "typescript": typescript, "openapi": openapi}[sys.argv[2]](
            os.path.abspath(sys.argv[1]), os.path.realpath(temporary))
