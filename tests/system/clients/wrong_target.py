#!/usr/bin/python3
"""The shell notices that it is not talking to the node that the user means. Usage: BUILD [TEST]

With $CONURE_PREVIOUS, the node of the class NotFound runs the previous release.
"""
import http.server
import os
import subprocess
import sys
import threading
import unittest
from collections.abc import Callable

from support.lib.distance import HOST, enter_network
from support.lib.http_client import exchange
from support.lib.node import Node
from support.lib.ports import free_ports
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S

BUILD = os.path.abspath(sys.argv.pop(1))
FOREIGN = "probably not ConureDB's HTTP API"
HTML = b"<html><head><title>404 Not Found</title></head><body><hr><center>nginx</center></body></html>"
BODIES = {
    "nginx": HTML,
    "Consul": b"",
    "FastAPI": b'{"detail":"Not Found"}',
    "etcd's gateway": b'{"error":"Not Found","code":5,"message":"Not Found"}',
    "Spring": b'{"type":"about:blank","title":"Not Found","status":404,"detail":"No static resource kv."}',
    "ASP.NET": b'{"title":"Not Found","status":404}',
}
ABSENT = ["get missing", "get missing --at 1", "log missing", "revert missing", "copy missing b", "lease show 7",
          "lease renew 7", "lease delete 7", "put a b --lease 7", "token delete missing", "remove missing"]
OTHERS = ["put a b", "delete a", "delete a --prefix --yes", "scan", "export", "du", "watch a", "diff a", "lease list",
          "locks", "lock a -- true", "elect a -- true", "token list", "env a/ -- true", "pull a/ folder", "status",
          "members", "backup -", "finish-upgrade", "import keys.csv --dry-run"]


def run(node: Node, program: str, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([f"{BUILD}/{program}", *words], env={"PATH": os.environ["PATH"]} | variables, text=True,
                          cwd=node.folder, capture_output=True, stdin=subprocess.DEVNULL, timeout=PATIENCE_S)


class NotFound(unittest.TestCase):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = Node(BUILD)
        cls.node.release = os.environ.get("CONURE_PREVIOUS")
        cls.enterClassContext(cls.node)
        cls.node.put("color", "blue")
        (cls.node.folder / "keys.csv").write_text("key,value\na,b\n")

    def serve(self, respond: Callable[[str, str, bytes], tuple[int, bytes]]) -> str:
        """Returns the URL of a web server. The function gets the method, the target and the body."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, body = respond(self.command, self.path, sent)
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(body)
            do_PUT = do_POST = do_DELETE = do_GET

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def proxy(self, error_page: bytes | None) -> str:
        def respond(method: str, target: str, sent: bytes) -> tuple[int, bytes]:
            status, _, body = exchange(self.node.http, method, target.removeprefix("/db"), sent or None)
            if error_page and not target.startswith(("/db/kv", "/db/leases")):
                return 404, error_page
            return status, error_page if error_page and status >= 400 else body
        return self.serve(respond) + "/db"

    def expect(self, url: str, lines: list[str], exit_code: int) -> None:
        for line in lines:
            with self.subTest(line, url=url):
                done = run(self.node, "conure-repl", "--server", url, *line.split())
                self.assertEqual((done.returncode, FOREIGN in done.stderr), (exit_code, exit_code == 1), done.stderr)

    def test_what_is_absent_gives_3_also_through_a_proxy(self) -> None:
        self.expect(self.node.url, ABSENT, 3)
        for error_page in None, HTML:
            self.expect(self.proxy(error_page), [line for line in ABSENT if line.split()[0] in ("get", "lease")], 3)

    def test_the_etcd_port_and_a_wrong_path_give_1(self) -> None:
        for url in self.node.etcd_url, self.node.url + "/v1":
            self.expect(url, ABSENT + OTHERS, 1)
        self.expect(self.proxy(None) + "/v1", ["get color"], 1)

    def test_other_web_servers_give_1(self) -> None:
        for name, body in BODIES.items():
            with self.subTest(name):
                url = self.serve(lambda _, target, __: (200, b"OK\n") if target == "/livez" else (404, body))
                self.expect(url, ["get color", "lease renew 7"], 1)

    def test_a_missing_key_needs_one_request(self) -> None:
        targets = []

        def respond(method: str, target: str, _: bytes) -> tuple[int, bytes]:
            targets.append(target)
            return exchange(self.node.http, method, target)[::2]
        self.expect(self.serve(respond), ["get missing"], 3)
        self.assertEqual(targets, ["/kv?key=missing"])


class Variable(unittest.TestCase):
    """It runs in a network of its own, where the shell's default port belongs to this test."""

    def test_the_shell_follows_the_variable_of_the_clients(self) -> None:
        local = self.enterContext(Node(BUILD, ports=[*free_ports(2), 8081], has_etcd=False))
        meant = self.enterContext(Node(BUILD, has_etcd=False))
        local.put("name", "local")
        meant.put("name", "meant")
        settings = local.folder / "shell.yaml"
        settings.write_text("server: http://localhost:8081\n")
        for options, variables, expected in (
                ("", {}, "meant"), ("", {"SERVERS": f" http://127.0.0.1:1/ , {meant.url} "}, "meant"),
                ("", {"SERVER": meant.http}, "meant"), ("", {"SETTINGS": str(settings)}, "meant"),
                ("--server :8081", {"SERVER": ":1"}, "local"), (f"--data-dir {local.data}", {"SERVERS": ""}, "local"),
                ("", {"SERVER": local.url}, ""), ("", {"SERVERS": ""}, ""), (f"--settings {settings}", {}, "")):
            with self.subTest(options, **variables):
                named = {f"CONURE_{name}": value for name, value in ({"SERVERS": meant.url} | variables).items()}
                done = run(local, "conure-repl", *options.split(), "get", "name", **named)
                self.assertEqual((done.stdout.strip(), done.returncode, "CONURE_SERVERS" in done.stderr),
                                 (expected, 0 if expected else 2, not expected), done.stderr)
        launcher = run(meant, "conure-launch", "status", f"--data-dir={meant.data}", CONURE_SERVERS=meant.url)
        self.assertEqual((launcher.returncode, launcher.stderr), (0, ""))

    def test_a_token_for_another_machine_implies_https(self) -> None:
        """Nothing listens, so the error shows the URL."""
        node = self.enterContext(Node(BUILD, has_etcd=False))
        token, remote = {"CONURE_TOKEN": "conure_a_b"}, f"{HOST}:1"
        (node.folder / "token").write_text("conure_a_b\n")
        (node.folder / "bare.yaml").write_text(f"server: {remote}\ntoken_file: token\n")
        (node.folder / "full.yaml").write_text(f"server: https://{remote}\ntoken_file: token\n")
        for options, variables, url in (
                (f"--server {remote}", token, f"https://{remote}"), (f"--server {remote}", {}, f"http://{remote}"),
                (f"--server {remote} --token-file token", {}, f"https://{remote}"),
                (f"--server {remote} --cacert token", {}, f"https://{remote}"),
                ("", token | {"CONURE_SERVER": remote}, f"https://{remote}"),
                ("", token | {"CONURE_SERVERS": f":1,{remote}"}, f"https://{remote}"),
                ("--settings bare.yaml", {}, f"https://{remote}"),
                (f"--settings full.yaml --server {remote}", {}, f"https://{remote}"),
                (f"--server http://{remote}", token, f"http://{remote}"),
                *((f"--server {host}:1", token, f"http://{host}:1") for host in ("localhost", "127.0.0.2", "[::1]"))):
            with self.subTest(options, **variables):
                self.assertIn(f"unavailable: {url}: ", run(node, "conure-repl", *options.split(), "get", "a",
                                                           **variables).stderr)
        script = subprocess.run([f"{BUILD}/conure-repl", "--server", remote], input="get a --token-file token",
                                cwd=node.folder, env={}, text=True, capture_output=True)
        self.assertIn(f"unavailable: https://{remote}: ", script.stderr)


if __name__ == "__main__":
    if any(name.startswith("Variable") for name in sys.argv[1:] or ["Variable"]):
        enter_network()
    run_tests()
