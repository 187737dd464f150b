#!/usr/bin/python3
"""Each version of etcdctl on the PATH: keys, transactions, watches, leases, locks, elections and make-mirror."""
import concurrent.futures
import json
import os
import pathlib
import shutil

from support.lib.node import EtcdNode
from support.lib.timing import wait_for
from etcd_compat.programs import harness, install
from etcd_compat.programs.harness import equal


class Checks:
    def __init__(self, program, store, folder):
        self.program, self.store, self.folder = program, store, folder

    def command(self, address):
        return self.program, *harness.etcdctl(*([address] if address else self.store.addresses))[1:]

    def run(self, *arguments, address=None, **options):
        return harness.call(*self.command(address), *arguments, **options).split()

    def start(self, name, *arguments, address=None):
        return harness.Program(name, *self.command(address), *arguments)

    def put(self, key, value):
        return json.loads(self.run("put", key, value, "-w", "json")[0])["header"]["revision"]

    def keys(self):
        revision = self.put("key/a", "1")
        self.put("key/b", "2")
        equal(self.run("put", "key/a", "3", "--prev-kv"), ["OK", "key/a", "1"])
        equal(self.run("get", "--prefix", "key/"), ["key/a", "3", "key/b", "2"])
        equal(self.run("get", "--prefix", "key/", f"--rev={revision}"), ["key/a", "1"])
        equal(self.run("del", "--prefix", "key/"), ["2"])

    def transactions(self):
        text = 'create("seat") = "0"\n\nput seat taken\n\nget seat\n\n'
        equal(self.run("txn", input=text), ["SUCCESS", "OK"])
        equal(self.run("txn", input=text), ["FAILURE", "seat", "taken"])

    def watch_across_restarts(self):
        with self.start("watch", "watch", "watched", f"--rev={self.put('watched', 'before')}") as watch:
            watch.wait_for("before")
            self.store.restart_all()
            self.put("watched", "after")
            self.run("del", "watched")
            watch.wait_for("DELETE\nwatched")
            events = [line for line in watch.output().splitlines() if line.isalpha()]  # without warnings
            equal(events, "PUT watched before PUT watched after DELETE watched".split())

    def leases(self):
        lease = self.run("lease", "grant", "600")[1]
        self.run("put", "leased", "1", f"--lease={lease}")
        equal(self.run("lease", "keep-alive", "--once", lease)[-1], "TTL(600)")
        equal(self.run("lease", "timetolive", "--keys", lease)[-1], "keys([leased])")
        self.run("lease", "revoke", lease)
        equal(self.run("get", "leased"), [])

    def locks(self):
        turns = pathlib.Path(self.folder, "turns")
        turns.write_text("")
        job = "sh", "-c", 'echo in >> "$0"; sleep 0.2; echo out >> "$0"', turns
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: self.run("lock", "--ttl=60", "lock", "--", *job), range(4)))
        equal(turns.read_text().split(), ["in", "out"] * 4)

    def elections(self):
        with self.start("first", "elect", "chair", "first") as first, self.start("see", "elect", "-l", "chair") as see:
            first.wait_for("first")
            see.wait_for("first")
            with self.start("second", "elect", "chair", "second") as second:
                wait_for("two candidates", lambda: "second" in self.run("get", "--prefix", "chair/"))
                equal(second.output(), "")
                first.stop()
                second.wait_for("second")
                see.wait_for("second")

    def mirror(self, prefix, source, target):
        def expect(*words):
            wait_for("the copy", lambda: self.run("get", "--prefix", prefix, address=target) == [*words])
        self.run("put", f"{prefix}old", "1", address=source)
        with self.start("mirror", "make-mirror", f"--prefix={prefix}", f"--dest-prefix={prefix}", target,
                        address=source):
            expect(f"{prefix}old", "1")
            self.run("put", f"{prefix}new", "2", address=source)
            self.run("del", f"{prefix}old", address=source)
            expect(f"{prefix}new", "2")

    def copies_from_and_to_etcd(self):
        with EtcdNode() as etcd:
            self.mirror("from/", etcd.etcd, self.store.addresses[0])
            self.mirror("to/", self.store.addresses[0], etcd.etcd)


def test(store, folder):
    found = filter(None, (shutil.which("etcdctl", path=path) for path in os.get_exec_path()))
    for version, program in {harness.call(each, "version").split()[-1]: each for each in found}.items():
        checks = Checks(program, store, folder)
        for step in (checks.keys, checks.transactions, checks.watch_across_restarts, checks.leases, checks.locks,
                     checks.elections, checks.copies_from_and_to_etcd):
            step()
            yield f"{version}: {step.__name__}"
        checks.run("del", "--prefix", "")


harness.main(test, install.conda("etcd=3.4", "etcd"), install.debian)
