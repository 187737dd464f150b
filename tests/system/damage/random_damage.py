#!/usr/bin/env python3
"""Damages the files of a cluster under load, once for each case. No client may get a wrong value, each backup
must fail or restore exactly, and the cluster must return to three good copies.

The test only starts the scrub, which would otherwise take a day to come. CONURE_TEST_SEED chooses the damage.

usage: random_damage.py BUILD CASES
"""
import collections
import http.client
import itertools
import json
import os
import random
import shutil
import subprocess
import sys
import threading
import time

import files
from support.lib.cluster import Cluster
from support.lib.http_client import exchange, request
from support.lib.process import frozen
from support.lib.timing import wait_for

BUILD, CASES = sys.argv[1], int(sys.argv[2])
SEED = int(os.environ.get("CONURE_TEST_SEED", "1"))
KINDS = ["keys", "value", "history", "free map", "log", "branch", "meta"]
WAYS = ["flipped bit", "zeroed page", "misplaced page", "lost write"]
KEYS = [f"k/{number:04}" for number in range(400)]
FAILURES = (OSError, http.client.HTTPException)


def value_of(key, version):
    """Each byte can be checked. Every tenth key has a large value."""
    return (f"{key}={version};" * 1000)[:9000 if key.endswith("0") else 120]


class Clients:
    """One writer changes the first 50 keys. Readers of all kinds check each value."""

    def __init__(self, nodes):
        self.nodes, self.errors, self.counts, self.is_stopping = nodes, [], collections.Counter(), False
        self.begun, self.acknowledged = dict.fromkeys(KEYS, 0), dict.fromkeys(KEYS, 0)
        self.unknown = set()  # writes without a response, which may still be applied
        self.written = [(nodes[0].put(key, value_of(key, 0)), key, 0) for key in KEYS]
        self.threads = [threading.Thread(target=self.repeat, args=(work,), daemon=True)
                        for work in (self.write, self.get, self.get_stale, self.get_old, self.list, self.watch)]
        for thread in self.threads:
            thread.start()

    def repeat(self, work):
        chance = random.Random(f"{SEED} {work.__name__}")
        while not self.is_stopping:
            try:
                status = work(chance.choice(self.nodes), chance)
                assert status == 200 or status >= 500, f"status {status}"
            except FAILURES:
                status = 500
            except Exception as error:
                self.errors.append(f"{work.__name__}: {error!r:.600}")
                return
            self.counts[work.__name__, "checked" if status == 200 else "refused"] += 1
            time.sleep(0.05 if work in (self.list, self.watch) else 0.004)  # leaves the cores to the nodes

    def lists(self):
        return self.counts["list", "checked"] + self.counts["list", "refused"]

    def stop(self):
        self.is_stopping = True
        for thread in self.threads:
            thread.join()

    def check(self, key, value, oldest):
        version = int(value.split(";")[0].removeprefix(f"{key}="))
        assert value == value_of(key, version), f"{key} is {value}"
        assert oldest <= version <= self.begun[key] or (key, version) in self.unknown, f"{key} has version {version}"

    def write(self, node, chance):
        key = chance.choice(KEYS[:50])
        version = self.begun[key] = self.begun[key] + 1
        self.unknown.add((key, version))
        status, headers, _ = exchange(node.http, "PUT", f"/kv/{key}", value_of(key, version))
        if status == 200:
            self.unknown.remove((key, version))
            self.acknowledged[key] = version
            self.written.append((int(headers["ETag"].strip('"')), key, version))
        return status

    def get(self, node, chance, query=""):
        key = chance.choice(KEYS)
        oldest = 0 if query else self.acknowledged[key]
        status, _, body = exchange(node.http, "GET", f"/kv/{key}{query}")
        if status == 200:
            self.check(key, body.decode(), oldest)
        return status

    def get_stale(self, node, chance):
        return self.get(node, chance, "?stale=true")

    def get_old(self, node, chance):
        revision, key, version = chance.choice(self.written[-1000:])
        status, _, body = exchange(node.http, "GET", f"/kv/{key}?at={revision}")
        assert status != 200 or body.decode() == value_of(key, version), f"{key} at {revision} is {body}"
        return status

    def list(self, node, _):
        oldest = dict(self.acknowledged)
        status, _, body = exchange(node.http, "GET", "/kv?prefix=k/")
        *records, summary = map(json.loads, body.splitlines()) if status == 200 else [{}]
        for key, record in zip(KEYS, records):
            assert record["key"] == key, f"{record['key']} instead of {key}"
            self.check(key, record["value"], oldest[key])
        assert "count" not in summary or len(records) == len(KEYS), f"{len(records)} keys"
        return status if "count" in summary else max(status, 500)

    def watch(self, node, chance):
        first = chance.randrange(max(len(self.written) - 1000, 0), len(self.written))
        wanted = self.written[first:first + 100]
        target = f"/watch?prefix=k/&from={wanted[0][0]}&until={wanted[-1][0]}&previous=true"
        status, _, body = exchange(node.http, "GET", target)
        events = [json.loads(line[6:]) for line in body.splitlines() if line.startswith(b'data: {"key"')]
        for event in events:
            for record in filter(None, (event, event.get("previous"))):
                self.check(event["key"], record["value"], 0)
        got = {(event["revision"], event["key"], event["value"]) for event in events}
        for revision, key, version in wanted:
            assert not events or revision > events[-1]["revision"] or (revision, key, value_of(key, version)) in got, \
                f"no event for revision {revision}"
        return status if events else max(status, 500)


def damage(node, kind, way, chance, earlier):
    """Returns a description, or None if the node has no such page now. `earlier` has old copies of files."""
    with frozen(node.pid("raftd" if kind == "log" else "storaged")):
        path = chance.choice(files.segments_of(node)) if kind == "log" else files.store_of(node)
        data = files.read_from_disk(path)
        numbers = files.pages_of_records(data) if kind == "log" else files.pages_by_kind(data).get(kind, [])
        end = files.offsets_of_records(data)[-1] if kind == "log" else len(data)
        for number in chance.sample(numbers, len(numbers)):
            old = files.page_of(data, number)
            other = chance.choice(numbers if len(numbers) > 1 else range(2, len(data) // files.PAGE))
            new = {"flipped bit": files.flipped(old, chance.randrange(8 * files.PAGE)),
                   "zeroed page": bytes(files.PAGE),
                   "misplaced page": files.page_of(data, other),
                   "lost write": files.page_of(earlier.get(path, b""), number).ljust(files.PAGE, b"\0")}[way]
            if new[:end - number * files.PAGE] != old[:end - number * files.PAGE]:
                earlier[path] = data
                files.write_to_disk(path, number, new)
                return f"{way}, page {number} of {path.name}"
    return None


def run(program, *words):
    return subprocess.run([f"{BUILD}/conure-{program}", *map(str, words)], capture_output=True, text=True)


def save_with_shell(node, path):
    return not run("repl", f"--data-dir={node.data}", "--timeout=1s", "backup", path).returncode


def save_with_http(node, path):
    """Unlike the shell, this neither retries nor verifies."""
    try:
        status, body = request(node.http, "GET /backup")
    except FAILURES:
        return False
    path.write_bytes(body)
    return status == 200


def save_with_etcdctl(node, path):
    return not subprocess.run(["etcdctl", f"--endpoints={node.etcd}", "--dial-timeout=1s", "--command-timeout=5s",
                               "snapshot", "save", path], capture_output=True).returncode


def take_backups(node, folder, chance):
    """From the damaged node alone. Returns the files of those that succeed."""
    savers = chance.sample([save_with_shell, save_with_http, save_with_etcdctl], 3)
    return [folder / save.__name__ for save in savers if save(node, folder / save.__name__)]


def check_backup(path, node):
    """The restored keys are the cluster's state at the newest revision among them."""
    data = path.with_name("restored")
    done = run("launch", "restore", path, f"--data-dir={data}")
    assert not done.returncode, f"{path.name} succeeded, but cannot be restored: {done.stdout}{done.stderr}"
    assert not run("storaged", "--check", data / "store/conure.db").returncode
    restored = [json.loads(line) for line in run("storaged", "--dump", data / "store/conure.db").stdout.splitlines()]
    restored = [record for record in restored if "key" in record]
    revision = max(record["revision"] for record in restored)
    wanted = wait_for("a list", lambda: node.ask("GET", f"/kv?prefix=k/&at={revision}"))
    wanted = [json.loads(line) for line in wanted.splitlines()]
    assert [(each["key"], each["value"], each["revision"]) for each in restored] == \
           [(each["key"], each["value"], each["revision"]) for each in wanted[:-1]], f"{path.name} differs"
    shutil.rmtree(data)
    path.unlink()


def is_intact(node):
    return node.is_ready() and not run("repl", f"--data-dir={node.data}", "scrub").returncode and node.is_ready()


def run_case(cluster, clients, kind, way, chance, earlier):
    """Returns whether the node had to repair itself. A page can also be replaced before anybody reads it."""
    is_leader = chance.random() < 0.5
    node = cluster.nodes[(cluster.leader() + (0 if is_leader else chance.choice((1, 2)))) % 3]
    what = wait_for(f"a page of {kind}", lambda: damage(node, kind, way, chance, earlier))
    print(f"{node.name}, {'leader' if is_leader else 'follower'}, {kind}: {what}", end="", flush=True)
    lists = clients.lists() + chance.choice((0, 3, 30))  # so that either a backup or a client meets the damage first
    wait_for("further lists", lambda: clients.errors or clients.lists() >= lists)
    backups = take_backups(node, cluster.folder, chance)
    for each in [node, *cluster.nodes]:
        each.wait_until("intact", lambda: clients.errors or is_intact(each))
    assert not clients.errors, clients.errors
    for path in backups:
        check_backup(path, node)
    clients.counts["backup", "checked"] += len(backups)
    clients.counts["backup", "refused"] += 3 - len(backups)
    assert not any(each.status()["repairs"] for each in cluster.nodes if each is not node), "a false alarm"
    repairs = node.status()["repairs"]
    (node.data / "raft/repairs").unlink(missing_ok=True)  # as an operator who has checked the disk
    print(f": {repairs} repairs, {len(backups)} backups")
    return repairs > 0


def main():
    print(f"CONURE_TEST_SEED={SEED}")
    chance, earlier, repaired = random.Random(SEED), {}, collections.Counter()
    kinds, ways = itertools.cycle(KINDS), itertools.cycle(chance.sample(WAYS, len(WAYS)))
    with Cluster(BUILD, follower_mode="forward", history="8MiB") as cluster:
        members = [(node.data / "raft/hard_state").read_bytes()[16:40] for node in cluster.nodes]
        clients = Clients(cluster.nodes)
        for kind, way, _ in zip(kinds, ways, range(CASES)):
            repaired[kind] += run_case(cluster, clients, kind, way, chance, earlier)
        clients.stop()
        assert not clients.errors, clients.errors
        assert not files.crashes_of(cluster.nodes), files.crashes_of(cluster.nodes)
        wait_for("equal states", lambda: len({node.status()["state_hash"] for node in cluster.nodes}) == 1)
        for node in cluster.nodes:
            wait_for("a whole list", lambda: clients.list(node, chance) == 200)
            assert request(node.http, "GET /readyz")[0] == 200
        assert members == [(node.data / "raft/hard_state").read_bytes()[16:40] for node in cluster.nodes]
    print(f"cases with a repair: {dict(repaired)}\nrequests: {dict(sorted(clients.counts.items()))}")
    assert sum(repaired.values()) >= CASES // 2, "most of the damage has not reached the nodes"


if __name__ == "__main__":
    main()
