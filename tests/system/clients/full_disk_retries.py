#!/usr/bin/python3
"""Deletes with an Idempotency-Key are applied at most once on a full disk, and still free it.

usage: CONURE_BIN=BUILD full_disk_retries.py [CLASS[.TEST]]
"""
import concurrent.futures
import contextlib
import json
import os
import uuid

from support.lib.http_client import connect
from support.lib.testing import run_tests
from support.lib.timing import wait_for
from system.clients.large_deletes import SmallDisk, count, delete_in_shell, fill, grant, meanwhile, names

SPACE_BYTES, KEY_BYTES = 4 << 20, 255  # at most; ONCE_KEY_BYTES_MAX
RESULTS_MAX = SPACE_BYTES // (2 * KEY_BYTES)  # the key is stored twice
LARGE_BYTES = 4096
CLIENTS = 8


def send(connection, line, key=None, body=None, condition=None):
    connection.request(*line.split(), body, ({"Idempotency-Key": key} if key else {}) | (condition or {}))
    response = connection.getresponse()
    return response.status, response.read()


class Retries(SmallDisk):
    def begin(self, keys):
        """Another program fills the disk, and also takes the space that the node gives back."""
        def take_space():
            free = os.statvfs(disk)
            with open(self.filler, "ab") as file, contextlib.suppress(OSError):
                os.posix_fallocate(file.fileno(), file.tell(), free.f_bavail * free.f_frsize - (256 << 10))

        disk = self.disk()
        self.node, = self.start(disk)
        self.node.expect_limits("disk_space")
        self.filler, self.filling = f"{disk}/filler", self.enterContext(contextlib.ExitStack())
        fill(self.node, keys, 1500)
        lease = grant(self.node)
        fill(self.node, ["large/key", "large/txn", "large/conditional"], LARGE_BYTES)
        fill(self.node, [f"large/range/{number}" for number in range(200)], 0)
        fill(self.node, [f"large/lease/{number}" for number in range(200)], 0, lease=lease)
        self.filling.enter_context(meanwhile(take_space))
        wait_for("a full disk", lambda: self.send(f"PUT /kv/rest/{uuid.uuid4()}", body="v" * 100_000)[0] == 503)
        return lease

    def send(self, *arguments, **options):
        with contextlib.closing(connect(self.node.http)) as connection:
            return send(connection, *arguments, **options)

    def delete_until_refused(self, targets, condition=None):
        """Returns how many deletes were applied. The condition must fail."""
        def client(own):
            with contextlib.closing(connect(self.node.http)) as connection:
                for done, target in enumerate(own):
                    key = uuid.uuid4().hex.ljust(KEY_BYTES, "x")
                    status, text = send(connection, f"DELETE /kv{target}", key, condition=condition)
                    if status != (412 if condition else 200):
                        self.assertEqual((status, b"so do larger deletes" in text), (503, True), text)
                        return done
            return len(own)
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            return sum(pool.map(client, [targets[first::CLIENTS] for first in range(CLIENTS)]))

    def test_retry_spares_a_newer_write(self):
        self.begin(["k/a", "k/b", "k/c"])
        deletes = [("DELETE /kv/k/a", "key"), ("DELETE /kv/k/d", "missing"), ("DELETE /kv?prefix=k/b", "range"),
                   ("POST /txn", "txn", json.dumps({"then": [{"delete": {"key": "k/c"}}]}))]
        responses = [self.send(*each) for each in deletes]
        self.assertEqual(([status for status, _ in responses], count(self.node)), ([200] * 4, 0))
        self.filling.close()
        os.unlink(self.filler)
        fill(self.node, ["k/a", "k/b", "k/c", "k/d"])
        self.assertEqual(([self.send(*each) for each in deletes], count(self.node)), (responses, 4))

    def test_results_are_limited_and_deletes_still_free_the_disk(self):
        keys = names(2000)
        lease = self.begin(keys)
        self.assertIn(self.delete_until_refused(["/missing"] * RESULTS_MAX), range(100, RESULTS_MAX))
        self.assertEqual(self.send(f"DELETE /kv/{keys[0]}")[0], 200)
        txn = {"then": [{"delete": {"key": "large/txn"}}]}
        for line, body in (("DELETE /kv/large/key", None), ("DELETE /kv?prefix=large/range", None),
                           (f"DELETE /leases/{lease}", None), ("POST /txn", json.dumps(txn))):
            self.delete_until_refused(["?prefix=missing"] * RESULTS_MAX)
            self.delete_until_refused(["/large/conditional"] * RESULTS_MAX, {"If-Match": '"1"'})
            response = self.send(line, line, body)
            self.assertEqual(response[0], 200, line)
            self.assertEqual(self.send(line, line, body), response)
        self.assertEqual(delete_in_shell(self.node), len(keys) - 1)
        wait_for("space for a result", lambda: self.send("DELETE /kv/missing", "later")[0] == 200)
        index = self.node.status()["applied_index"]
        wait_for("a checkpoint", lambda: self.node.status()["durable_index"] >= index)
        self.assertNotIn("checkpoint_failed", self.node.output())

    def test_deletes_that_free_space_are_not_limited(self):
        self.begin(names(RESULTS_MAX))
        self.assertEqual(self.delete_until_refused([f"/{key}" for key in names(RESULTS_MAX)]), RESULTS_MAX)


if __name__ == "__main__":
    run_tests()
