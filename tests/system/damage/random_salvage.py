#!/usr/bin/env python3
"""Salvages seeded stores with random damage. No key may get a value that it has never had, and each missing
or outdated key must lie in a range that the report names. CONURE_TEST_SEED is the first seed.

usage: random_salvage.py BUILD STORES DAMAGED_COPIES_OF_EACH
"""
import collections
import contextlib
import json
import os
import random
import shutil
import sys

import files
from salvaged import Salvaged, begin_after_restore, values_in
from support.lib.http_client import bearer, exchange, request
from support.lib.node import Node

BUILD, STORES, DAMAGED_COPIES = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
FIRST_SEED = int(os.environ.get("CONURE_TEST_SEED", "1"))
KINDS = ["keys"] * 4 + ["system"] * 2 + ["branch", "value", "history", "meta", "free map", "log", "end of the log"]


class Writer:
    """Each value is unique. `values` is the state, and `held` has all that the keys have ever had."""

    def __init__(self, node, chance):
        self.node, self.chance, self.token, self.count = node, chance, None, 0
        self.keys = [f"{folder}/{i:03}" for folder in ("Lab", "app", "b") for i in range(chance.choice((30, 200)))]
        self.held, self.values, self.leases, self.repeated = collections.defaultdict(set), {}, [], None

    def send(self, method, target, body=None, **headers):
        status, _, text = exchange(self.node.http, method, target, body, bearer(self.token) | headers)
        assert status < 300 or status == 412, (method, target, status, text)
        return text if status < 300 else None

    def pair(self):
        self.count += 1
        return {"key": self.chance.choice(self.keys),
                "value": f"{self.count}.".ljust(self.chance.choice([20, 200, 200, 700] * 4 + [9000]), "x")}

    def note(self, key, value, **_):
        self.held[key].add(value)
        self.values[key] = value

    def put(self):
        lease = {"lease": self.chance.choice(self.leases)} if self.leases else {}
        pairs = [self.pair() | self.chance.choice([{}, {}, lease, {"ttl": 5000}]) for _ in range(8)]
        self.send("POST", "/txn", json.dumps({"then": [{"put": pair} for pair in pairs]}))
        for pair in pairs:
            self.note(**pair)

    def create(self):
        pair = self.pair()
        if self.send("PUT", f"/kv/{pair['key']}", pair["value"], **{"If-None-Match": "*"}) is not None:
            self.note(**pair)

    def transaction(self):
        """Sometimes repeats the last one, which must have no effect."""
        if not self.repeated or self.chance.random() < 0.8:
            key = self.chance.choice(self.keys)
            self.repeated = {"if": [{"key": key, "value": self.values.get(key, "")}],
                             "then": [{"put": self.pair()}], "else": [{"put": self.pair()}]}, str(self.count)
        body, name = self.repeated
        result = json.loads(self.send("POST", "/txn", json.dumps(body), **{"Idempotency-Key": name}))
        self.note(**body["then" if result["succeeded"] else "else"][0]["put"])

    def etcd_transaction(self):
        pairs = self.pair(), self.pair()
        puts = [[{"request_put": {name: text.encode() for name, text in pair.items()}}] for pair in pairs]
        compare = {"key": self.chance.choice(self.keys).encode(), "target": "VERSION", "result": "GREATER",
                   "version": self.chance.randrange(3)}
        result = self.node.v3("kv/txn", bearer(self.token), compare=[compare], success=puts[0], failure=puts[1])
        self.note(**pairs[not result.get("succeeded")])

    def delete(self):
        start = self.chance.choice(self.keys).encode()
        end = start[:-1] + b":" if self.chance.random() < 0.2 else b""
        self.node.v3("kv/deleterange", bearer(self.token), key=start, range_end=end)

    def change_leases(self):
        if len(self.leases) > 4:
            self.send("DELETE", f"/leases/{self.leases.pop(0)}")
        self.leases.append(json.loads(self.send("POST", "/leases?ttl=5000s"))["id"])

    def write(self, count):
        works = self.put, self.create, self.transaction, self.etcd_transaction, self.delete, self.change_leases
        for work in self.chance.choices(works, (8, 3, 4, 4, 2, 1), k=count):
            work()


def build(node, chance, is_large):
    """Returns the writer, and an earlier content of conure.db. A large store has a memtable."""
    writer = Writer(node, chance)
    if chance.random() < 0.9:
        begin_after_restore(node)
    node.start()
    for i in range(140 if is_large else 0):
        node.put(f"large/{i}", "x" * 1_000_000)
    if chance.random() < 0.4:
        writer.token = node.shell("token", "create", "all", "--all")
    for count in 150, 30, chance.choice((0, 0, 5)):  # with 0, the last two commits share their pages
        if count:
            earlier = files.store_of(node).read_bytes()
        writer.write(count)
        node.stop()
        node.start()
    writer.write(chance.choice((5, 100)))
    writer.values = values_in(node.shell("export"))
    chance.choice((node.kill, node.kill, node.stop))()
    return writer, earlier


def damage(node, chance, earlier):
    store, log = files.store_of(node), files.segments_of(node)[-1]
    contents, done = {path: path.read_bytes() for path in (store, log)}, []
    pages = files.pages_by_kind(contents[store]) | {"log": files.pages_of_records(contents[log])}
    pages["end of the log"] = pages["log"][-2:]
    for kind in chance.choices([each for each in KINDS if pages.get(each)], k=chance.choice((1, 1, 2, 4, 8))):
        path, number = log if "log" in kind else store, chance.choice(pages[kind])
        ways = {"flipped": files.flipped(files.page_of(contents[path], number), chance.randrange(8 * files.PAGE)),
                "zeroed": bytes(files.PAGE),
                "overwritten": chance.randbytes(files.PAGE * (1 if kind == "meta" else 3)),
                "misplaced": files.page_of(contents[store], chance.choice(pages["keys"])),
                "lost": files.page_of(earlier if path == store else b"", number).ljust(files.PAGE, b"\0")}
        way = chance.choice(list(ways))
        files.overwrite(path, number * files.PAGE, ways[way])
        done.append(f"{kind} {number} {way}")
    return done


def check_keys(result, writer):
    """Returns the kind of the outcome."""
    for key in result.values.keys() | writer.values.keys():
        value = result.values.get(key)
        if value != writer.values.get(key):
            assert value is None or value in writer.held[key], f"{key!r} has the wrong value {value:.20}"
            assert result.labels(key) - (set() if value is None else {"lost"}), f"{key} is not named:\n{result.report}"
    return "all keys named" if "uncertain: all keys" in result.report else "ranges" if result.ranges else "no loss"


def check_node(node, writer):
    """It requires authentication as before, and its leases end with their keys."""
    assert not writer.token or request(node.http, "GET /kv/first")[0] == 401
    for lease in writer.leases:
        assert request(node.admin_socket, f"DELETE /leases/{lease}")[0] in (200, 404)
    for line in node.admin_get("/kv?leases=true&start=&end=large").splitlines():
        assert json.loads(line).get("lease") not in writer.leases, line
    assert request(node.admin_socket, "PUT /kv/app/001", body="v")[0] == 200
    assert "level=error" not in node.output()


def run_seed(seed, outcomes):
    chance, is_large = random.Random(seed), seed % 10 == 0
    with contextlib.closing(Node(BUILD)) as source:
        writer, earlier = build(source, chance, is_large)
        for _ in range(DAMAGED_COPIES):
            copy, target = (Node(BUILD, name=name, folder=source.folder) for name in ("copy", "target"))
            shutil.copytree(source.data, copy.data, symlinks=True, ignore=shutil.ignore_patterns(
                "*.sock", "*.ipc", "ballast", "next.log"))
            print(f"CONURE_TEST_SEED={seed}: {', '.join(damage(copy, chance, earlier))}", end=": ", flush=True)
            result = Salvaged(target, copy.data)
            outcome = check_keys(result, writer)
            outcomes[outcome] += 1
            print(f"{outcome}, {len(result.values.items() & writer.values.items())} of {len(writer.values)} keys")
            with target:
                check_node(target, writer)
            for node in copy, target:
                shutil.rmtree(node.data)


def main():
    outcomes = collections.Counter()
    for seed in range(FIRST_SEED, FIRST_SEED + STORES):
        run_seed(seed, outcomes)
    print(dict(outcomes))
    assert STORES < 100 or outcomes["all keys named"] < outcomes.total() / 2, "most reports say nothing"


if __name__ == "__main__":
    main()
