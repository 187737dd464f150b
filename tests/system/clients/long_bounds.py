#!/usr/bin/python3
"""Compares ranges whose bounds exceed the longest key with a model, in both APIs.

usage: long_bounds.py BUILD|--etcd [CLASS[.TEST] ...]

--etcd checks the model against a real etcd.
"""
import base64
import itertools
import json
import subprocess
import sys
import unittest
import urllib.parse
import urllib.request
from collections.abc import Iterator
from typing import Any

import grpc

from support.lib.etcd_clients import TIMEOUT_S, Grpc, Json, RangeStream
from support.lib.etcd_messages import TYPES
from support.lib.http_client import fetch
from support.lib.node import EtcdNode, Node
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
IS_ETCD = BUILD == "--etcd"
LONGEST = 1024
MIDDLE = b"a/".ljust(LONGEST, b"\xe9")
LAST_OF_A = b"a/".ljust(LONGEST, b"\xff")
LAST = b"\xff" * LONGEST
KEYS = [b"a/", MIDDLE[:-1], MIDDLE, MIDDLE[:-1] + b"\xea", LAST_OF_A, b"a0", LAST]
BOUNDS = [b"a/", MIDDLE, MIDDLE + b"\0", MIDDLE + b"\xff" * 500, MIDDLE[:-1] + b"\xea", LAST_OF_A + b"\0", b"a0",
          LAST + b"\0\0"]
OPEN, ONE = b"\0", b""  # as range_end
DESCEND, GREATER = 2, 1


def ranges(*special_ends: bytes) -> Iterator[tuple[bytes, bytes, list[bytes]]]:
    """Each pair of bounds, with the keys between them."""
    for start, end in itertools.product(BOUNDS, [*BOUNDS, *special_ends]):
        yield start, end, [key for key in KEYS if start <= key and (end == OPEN or key < (end or start + b"\0"))]


def keys_of(kvs: Any) -> list[bytes]:
    return [kv.key for kv in kvs]


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(EtcdNode() if IS_ETCD else Node(BUILD))
        self.client = Grpc(self.server.etcd)
        self.revision = self.fill()

    def fill(self) -> int:
        return self.client.call("Txn", success=[{"request_put": {"key": key}} for key in KEYS]).header.revision

    def assert_deleted(self, deleted: list[bytes]) -> None:
        left = self.client.call("Range", key=b"\0", range_end=OPEN).kvs
        self.assertEqual(keys_of(left), [key for key in KEYS if key not in deleted])
        self.fill()


class EtcdApi(Case):
    def test_pages(self) -> None:
        for kind in (Grpc, Json) if IS_ETCD else (Grpc, Json, RangeStream):
            client, start = kind(self.server.etcd), b"\0"
            for number, key in enumerate(KEYS):
                page = client.call("Range", key=start, range_end=OPEN, limit=1)
                self.assertEqual((keys_of(page.kvs), page.count), ([key], len(KEYS) - number))
                start = key + b"\0"
            self.assertEqual(client.call("Range", key=start, range_end=OPEN).count, 0)

    def test_ranges_and_compares(self) -> None:
        self.fill()
        for start, end, keys in ranges(OPEN, ONE):
            bounds = {"key": start, "range_end": end}
            old, reverse = {**bounds, "revision": self.revision}, {**bounds, "sort_order": DESCEND}
            for request, expected in (bounds, keys), (old, keys), (reverse, keys[::-1]):
                self.assertEqual(keys_of(self.client.call("Range", **request).kvs), expected)
                reads = [{"request_range": request}]
                for more in [], [{"request_delete_range": {"key": b"none"}}]:
                    response = self.client.call("Txn", compare=[{**bounds, "result": GREATER, "version": 0}],
                                                success=reads + more, failure=reads)
                    self.assertEqual(response.succeeded, bool(keys))
                    self.assertEqual(keys_of(response.responses[0].response_range.kvs), expected)

    def test_deletes(self) -> None:
        for start, end, keys in ranges(OPEN, ONE):
            response = self.client.call("DeleteRange", key=start, range_end=end, prev_kv=True)
            self.assertEqual((keys_of(response.prev_kvs), response.deleted), (keys, len(keys)))
            self.assert_deleted(keys)

    def test_watches(self) -> None:
        """Each gets one revision from the history and one live."""
        cases = [case for case in ranges(OPEN, ONE) if case[1] in (OPEN, ONE) or case[0] < case[1]]
        requests = [{"create_request": {"key": start, "range_end": end, "start_revision": self.revision,
                                        "watch_id": 1 + number}} for number, (start, end, _) in enumerate(cases)]
        method = self.client.channel.stream_stream("/etcdserverpb.Watch/Watch", None, TYPES["WatchResponse"].FromString)
        responses = method(iter(TYPES["WatchRequest"](**each).SerializeToString() for each in requests),
                           **self.client.options)
        found: list[list[bytes]] = [[] for _ in cases]
        created = 0
        for response in responses:
            self.assertFalse(response.canceled, response.cancel_reason)
            found[response.watch_id - 1] += [event.kv.key for event in response.events]
            created += response.created
            if response.created and created == len(cases):
                self.fill()
            if created == len(cases) and all(len(some) >= 2 * len(case[2]) for some, case in zip(found, cases)):
                break
        responses.cancel()
        self.assertEqual(found, [2 * keys for _, _, keys in cases])

    def test_rights_are_those_of_the_bounds(self) -> None:
        """storaged checks them again with the shortened bounds."""
        def etcdctl(*arguments: str) -> None:
            subprocess.run(["etcdctl", f"--endpoints={self.server.etcd}", *arguments], check=True,
                           capture_output=True)
        for name in "root", "a":
            etcdctl("user", "add", f"{name}:password")
            etcdctl("role", "add", name)
            etcdctl("user", "grant-role", name, name)
        etcdctl("role", "grant-permission", "a", "--prefix", "readwrite", "a/")
        etcdctl("auth", "enable")
        login = fetch(f"http://{self.server.etcd}/v3/auth/authenticate",
                      b'{"name":"a","password":"password"}')
        client = Grpc(self.server.etcd, json.loads(login)["token"])
        for start, end, _ in ranges(ONE):
            if end and start >= end:
                continue
            error = client.start("DeleteRange", key=start, range_end=end, prev_kv=True).exception()
            is_allowed = start < b"a0" and end <= b"a0"
            self.assertEqual(error and error.code(), None if is_allowed else grpc.StatusCode.PERMISSION_DENIED)


@unittest.skipIf(IS_ETCD, "specific to ConureDB")
class HttpApi(Case):
    def ask(self, method: str, start: bytes, end: bytes, **others: Any) -> list[Any]:
        query = urllib.parse.urlencode({"start": start, "end": b"" if end == OPEN else end, **others})
        request = urllib.request.Request(f"{self.server.url}/kv?{query}", method=method)
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            return [json.loads(line) for line in response]

    def scan(self, start: bytes, end: bytes, **others: Any) -> list[bytes]:
        return [line["key"].encode() if "key" in line else base64.b64decode(line["key_base64"])
                for line in self.ask("GET", start, end, **others)[:-1]]

    def test_scans(self) -> None:
        self.fill()
        for start, end, keys in ranges(OPEN):
            for options in {}, {"at": self.revision}, {"leases": "true"}, {"delimiter": "#"}:
                self.assertEqual(self.scan(start, end, **options), keys)
            self.assertEqual(self.scan(start, end, reverse="true"), keys[::-1])

    def test_page_with_three_escaped_keys(self) -> None:
        self.assertEqual(self.scan(MIDDLE, LAST + b"\0", after=LAST_OF_A), [b"a0", LAST])

    def test_deletes(self) -> None:
        for start, end, keys in ranges(OPEN):
            self.assertEqual(self.ask("DELETE", start, end)[0]["deleted"], len(keys))
            self.assert_deleted(keys)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
