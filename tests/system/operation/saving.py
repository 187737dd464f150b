#!/usr/bin/python3
"""A backup has every acknowledged write if a listed server has a quorum, and is verified before it counts.

usage: saving.py BUILD [CLASS[.TEST] ...]
"""
import http.server
import json
import pathlib
import resource
import signal
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.error
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from support.lib.cluster import Cluster
from support.lib.http_client import request
from support.lib.node import Node, new_secret, output_of
from support.lib.ports import free_ports
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
HEADER_BYTES, RECORDS, END = 16, 2, 3
EARLIER = b"an earlier backup"
WARNING = "no listed server has a quorum"
Response = bytes | int | Callable[[], Iterable[bytes]]


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def record(kind: int, body: bytes) -> bytes:
    covered = struct.pack("<I", kind) + body
    return struct.pack("<II", len(body), crc32c(covered)) + covered


def records_of(backup: bytes) -> Iterator[tuple[int, bytes]]:
    at = HEADER_BYTES
    while at < len(backup):
        length, _, kind = struct.unpack_from("<III", backup, at)
        yield kind, backup[at + 12:at + 12 + length]
        at += 12 + length


def forged(backup: bytes, old: bytes, new: bytes) -> bytes:
    """What a node with a damaged page would send: only the state hash disagrees."""
    result = backup[:HEADER_BYTES]
    for kind, body in records_of(backup):
        if kind == RECORDS:
            chunk = body[4:].replace(old, new)
            body = struct.pack("<I", crc32c(chunk)) + chunk
        result += record(kind, body)
    return result


def revision_of(backup: bytes) -> int:
    return int(struct.unpack_from("<Q", backup, HEADER_BYTES + 12)[0])


class Handler(http.server.BaseHTTPRequestHandler):
    """Plays a node. The last response of each list repeats."""
    reads: list[Response]
    backups: list[Response]
    length: int  # that a response in pieces announces

    def do_GET(self) -> None:
        responses = self.backups if self.path == "/backup" else self.reads
        response = responses.pop(0) if len(responses) > 1 else responses[0]
        self.send_response(response if isinstance(response, int) else 200)
        if callable(response):
            self.send_header("Content-Length", str(self.length))
        self.end_headers()
        for piece in response() if callable(response) else [response] if isinstance(response, bytes) else []:
            self.wfile.write(piece)

    def log_message(self, *_: Any) -> None:
        pass


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file, self.partial = self.folder / "backup", self.folder / "backup.partial"
        self.file.write_bytes(EARLIER)

    def save(self, servers: list[str], *words: str, **options: Any) -> tuple[int, bytes, str]:
        command = [f"{BUILD}/conure-repl", "--server", ",".join(servers), "backup", *(words or [str(self.file)])]
        done = subprocess.run(command, stderr=subprocess.PIPE, check=False, **{"stdout": subprocess.PIPE} | options)
        self.assertFalse(self.partial.exists())
        return done.returncode, done.stdout, done.stderr.decode()

    def restored_keys(self, *servers: str, is_stale: bool = False) -> list[str]:
        code, output, errors = self.save([*servers], str(self.file), "--json", *["--stale"] * is_stale)
        self.assertEqual(code, 0, errors)
        self.assertEqual((json.loads(output)["stale"], WARNING in errors), (is_stale, is_stale), errors)
        data = pathlib.Path(tempfile.mkdtemp(dir=self.folder)) / "data"
        output_of(f"{BUILD}/conure-launch", "restore", self.file, "--data-dir", data)
        lines = output_of(f"{BUILD}/conure-storaged", "--dump", data / "store/conure.db").splitlines()
        return [json.loads(line)["key"] for line in lines[:-1]]


def status_and_mark(node: Node, path: str) -> tuple[int, str | None]:
    try:
        with node.open(path) as response:
            response.read()
            return response.status, response.headers["X-Conure-Stale"]
    except urllib.error.HTTPError as error:
        return error.code, None


class Quorum(Case):
    def test_cut_off_node_and_survivors(self) -> None:
        with Cluster(BUILD, has_key=True, barrier_timeout="1s") as cluster:
            cut_off, second, third = cluster.nodes
            cut_off.shell("put", "early", "x")
            cut_off.shell("get", "early")
            cut_off.stop()
            cut_off.settings["cluster_key_file"] = new_secret(BUILD, "key", self.folder / "other.key")
            cut_off.spawn()
            wait_for("it serves its own state", lambda: cut_off.ask("GET", "/kv/early?stale=true"))
            second.shell("put", "late", "x")
            down = f"http://127.0.0.1:{free_ports(1)[0]}"
            self.assertEqual(self.restored_keys(down, cut_off.url, second.url), ["early", "late"])
            self.assertEqual(status_and_mark(second, "/backup"), (200, None))
            self.assertEqual(status_and_mark(cut_off, "/backup"), (503, None))
            self.assertEqual(status_and_mark(cut_off, "/backup?stale=true"), (200, "true"))
            third.kill()
            complete = self.file.read_bytes()
            code, _, errors = self.save([cut_off.url])
            self.assertEqual((code, "add --stale" in errors, self.file.read_bytes()), (5, True, complete), errors)
            self.assertEqual(self.restored_keys(cut_off.url, third.url, second.url, is_stale=True), ["early", "late"])


class Mocked(Case):
    old: bytes
    new: bytes

    @classmethod
    def setUpClass(cls) -> None:
        with Node(BUILD) as node:
            node.put("early", "pay 1000")
            cls.old = request(node.admin_socket, "GET /backup")[1]
            node.put("late", "x")
            cls.new = request(node.admin_socket, "GET /backup")[1]

    def serve(self, *backups: Response, reads: Iterable[Response] = ()) -> str:
        confirmed = b'{"count":0,"more":false,"next":null,"revision":%d}\n' % revision_of(self.new)
        handler = type("Played", (Handler,), {"reads": [*reads, confirmed], "backups": [*backups],
                                              "length": len(self.new)})
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def check_failure(self, servers: list[str], exit_code: int, reason: str, **options: Any) -> None:
        code, _, errors = self.save(servers, **options)
        self.assertEqual(code, exit_code, errors)
        self.assertIn(reason, errors)
        self.assertEqual(self.file.read_bytes(), EARLIER)


class Failures(Mocked):
    def test_failed_server_is_reported_and_the_next_is_tried(self) -> None:
        flipped = self.new.replace(b"pay 1000", b"pay 9000")
        cases: list[tuple[Response, int, str]] = [
            (forged(self.new, b"pay 1000", b"pay 9000"), 1, "do not match its checksum"),
            (forged(self.new, b"early", b"zarly"), 1, "out of order"),
            (flipped, 1, "damaged on its way"),
            (self.new[:-1], 1, "incomplete"),
            (self.new + record(END, b""), 1, "out of order"),
            (b"", 1, "incomplete"),
            (lambda: [self.new[:-1]], 5, "unavailable"),
            (500, 1, "HTTP 500"),
            (503, 5, "HTTP 503"),
        ]
        for response, exit_code, reason in cases:
            with self.subTest(reason):
                self.file.write_bytes(EARLIER)
                bad = self.serve(response)
                self.check_failure([bad], exit_code, reason)
                code, _, errors = self.save([bad, self.serve(self.new)])
                self.assertEqual((code, self.file.read_bytes()), (0, self.new), errors)
                self.assertIn(bad, errors)

    def test_shorter_backup_follows_a_longer_attempt(self) -> None:
        def longer() -> Iterator[bytes]:
            yield self.new[:HEADER_BYTES + 44] + record(99, bytes(len(self.new)))
        self.assertEqual(self.save([self.serve(b"".join(longer())), self.serve(self.new)])[0], 0)
        self.assertEqual(self.file.read_bytes(), self.new)

    def test_lagging_server_of_an_earlier_release_is_awaited(self) -> None:
        self.assertEqual(self.restored_keys(self.serve(self.old, self.old, self.new)), ["early", "late"])
        self.assertEqual(self.save([self.serve(self.old, self.new)], "-")[:2], (0, self.new))

    def test_election_is_awaited(self) -> None:
        self.assertEqual(self.restored_keys(self.serve(self.new, reads=[503, 503])), ["early", "late"])

    def test_file_is_read_back(self) -> None:
        def with_bad_disk() -> Iterator[bytes]:
            yield self.new[:-1]
            wait_for("the value was written", lambda: b"pay 1000" in self.partial.read_bytes())
            with self.partial.open("r+b") as file:
                file.seek(self.new.index(b"1000"))
                file.write(b"9")
            yield self.new[-1:]
        self.check_failure([self.serve(with_bad_disk)], 1, "does not read back")

    def test_full_disk(self) -> None:
        def limit_files() -> None:
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (100, 100))
        self.check_failure([self.serve(self.new)], 1, "cannot write", preexec_fn=limit_files)
        with open("/dev/full", "wb") as full:
            code, _, errors = self.save([self.serve(self.new)], "-", stdout=full)
        self.assertEqual((code, "No space left" in errors), (1, True), errors)

    def test_invalid_backup_on_the_standard_output_has_no_end(self) -> None:
        invalid = forged(self.new, b"pay 1000", b"pay 9000")

        def in_two_pieces() -> Iterator[bytes]:
            yield invalid[:-1]
            wait_for("the output has begun", lambda: self.file.stat().st_size)
            yield invalid[-1:]
        with self.file.open("wb") as output:
            code, _, errors = self.save([self.serve(in_two_pieces), self.serve(self.new)], "-", stdout=output)
        self.assertEqual((code, "the output is incomplete" in errors), (1, True), errors)
        self.assertNotIn(END, [kind for kind, _ in records_of(self.file.read_bytes())])


class Waits(Mocked):
    def test_server_that_stays_behind_is_given_up(self) -> None:
        self.check_failure([self.serve(self.old)], 5, "it has only reached revision")
        self.assertEqual(self.restored_keys(self.serve(self.old), self.serve(self.new)), ["early", "late"])

    def test_leader_without_followers_and_server_that_hangs(self) -> None:
        with Cluster(BUILD, barrier_timeout="10m") as cluster:
            leader = cluster.nodes[cluster.leader()]
            others = [node for node in cluster.nodes if node is not leader]
            leader.shell("put", "early", "x")
            with frozen(*others[0].pids()):
                self.assertEqual(self.restored_keys(others[0].url, leader.url), ["early"])
                with frozen(*others[1].pids()):
                    self.assertEqual(self.restored_keys(leader.url, is_stale=True), ["early"])

    def test_follower_that_redirects(self) -> None:
        with Cluster(BUILD, follower_mode="redirect") as cluster:
            leader = cluster.leader()
            cluster.nodes[leader].put("early", "x")
            self.assertEqual(self.restored_keys(cluster.nodes[leader - 1].url), ["early"])
            self.assertEqual(request(cluster.nodes[leader - 1].admin_socket, "GET /backup")[0], 200)


if __name__ == "__main__":
    run_tests(argv=[sys.argv[0], *sys.argv[2:]])
