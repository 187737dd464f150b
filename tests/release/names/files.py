#!/usr/bin/env python3
"""Checks that this build opens the data directories and restores the backups that the releases have written.

usage: files.py BUILD                checks all archives in files/
       files.py BUILD --write NAME   creates files/NAME.tar.xz; do this with the build of each release

An archive contains a data directory whose last changes are only in the Raft log, a backup and a continuous backup if
the release had them, and the responses of the release to some reads. If it has users.json, etcd's auth is enabled
in all of them (users.py). Never replace an archive.
"""
import base64
import contextlib
import json
import lzma
import pathlib
import re
import subprocess
import sys
import tempfile

import names
import users
from support.lib.node import check_store
from support.lib.timing import wait_for

ARCHIVES = pathlib.Path(__file__).resolve().parent / "files"
BACKUPS = ("backup", "continuous")
SIZES = [*range(1, 200, 5), 2100, 4096, 4097, 20000]  # in leaves, and in runs of pages
CHANGING = {"remaining_s"}
VERSIONS = "?versions=true"
ETCD = "etcd:"  # such a target is a key that is read with etcd's API


@contextlib.contextmanager
def running(build, folder, status=200, **settings):
    with names.make_node(build, folder, "node1", **settings) as node:
        names.wait_for_status(node, status)
        yield node


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def succeed(node, method, target, body=None):
    status, _, text = names.ask(node, method, target, body)
    assert status == 200, f"{method} {target}: {status} {text}"
    return text


def write_keys(node, prefix):
    """Returns the targets that read them."""
    targets = [f"/kv?key={prefix}/{size}" for size in SIZES]
    for target, size in zip(targets, SIZES):
        succeed(node, "PUT", target, (f"{size}." * size)[:size])
    succeed(node, "DELETE", targets[0])
    return targets


def write_others(node, prefix):
    """The same for a lease, a lock, and the history with its authors."""
    lease = json.loads(succeed(node, "POST", "/leases?ttl=1h"))["id"]
    succeed(node, "POST", f"/locks/{prefix}?ttl=1h")
    succeed(node, "PUT", f"/kv/{prefix}", "old")
    revision = json.loads(succeed(node, "GET", "/kv?prefix=&count_only=true"))["revision"]
    succeed(node, "PUT", f"/kv/{prefix}?lease={lease}", "new")
    return [f"/leases/{lease}", f"/locks/{prefix}", f"/kv/{prefix}", f"/kv/{prefix}?at={revision}",
            f"/kv/{prefix}{VERSIONS}"]


def call_etcd(node, method, **fields):
    return node.v3(f"kv/{method}", **{name: text.encode() for name, text in fields.items()})


def write_versions(node, prefix):
    """The same for keys with create revisions and versions. The third size just fits a leaf."""
    targets = [f"{ETCD}{prefix}/{number}" for number in range(5)]
    for version, (target, size) in enumerate(zip(targets, (1, 10, 2014 - len(targets[0]), 5000, 0)), 1):
        for _ in range(version):
            call_etcd(node, "put", key=target, value="v" * size)
    return targets


def read(node, target):
    if target.startswith(ETCD):
        return call_etcd(node, "range", key=target)["kvs"][0]
    if target.endswith(VERSIONS):  # the last line has the current revision
        versions = map(json.loads, succeed(node, "GET", target).splitlines()[:-1])
        return {str(version["revision"]): version for version in versions}
    status, _, text = names.ask(node, "GET", target)
    return status if status != 200 else json.loads(text) if text.startswith("{") else text


def back_up(build, node, folder):
    shell = [f"{build}/conure-repl", "--data-dir", node.data]
    run(*shell, "backup", folder / "backup")
    revision = json.loads(run(*shell, "put", "backed-up", "1", "--json"))["revision"]

    def newest():  # the node may add entries of its own after the put
        listing = names.run(build, "conure-launch", "restore", folder / "continuous", "--list")
        return max(map(int, re.findall(r"\(revision (\d+)\)", listing)), default=0)

    wait_for(f"the continuous backup has revision {revision}", lambda: newest() >= revision)


def write(build, archive, folder):
    targets = []
    (folder / "continuous").mkdir()
    for prefix in ("checkpointed", "logged"):
        with running(build, folder, backup_dir=folder / "continuous") as node:
            targets += write_keys(node, prefix) + write_others(node, prefix) + write_versions(node, prefix)
            if prefix == "logged":
                (folder / "reads.json").write_text(json.dumps({target: read(node, target) for target in targets}))
            users.write(node, prefix)
            (folder / "users.json").write_text(json.dumps(users.read(node)))
            if prefix == "logged":
                back_up(build, node, folder)
                run(f"{build}/conure-repl", "--data-dir", node.data, "put", "last", "1")
                node.kill()
            else:
                users.disable(node)
    run("tar", "-cJf", archive, "-C", folder, "--exclude=node1/run", "node1", "reads.json", *BACKUPS, "users.json")


def contains(found, expected):
    """A later release may add fields."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return all(contains(found.get(name), expected[name]) for name in expected.keys() - CHANGING)
    return found == expected


def check_counting_continues(build, node, reads):
    records = {target: record for target, record in reads.items() if target.startswith(ETCD)}
    if records:
        run(f"{build}/conure-repl", "--server", node.url, "finish-upgrade")
    for target, old in records.items():
        call_etcd(node, "put", key=target, value=base64.b64decode(old.get("value", "")).decode())
        new = read(node, target)
        assert (new["create_revision"], int(new["version"])) == (old["create_revision"], int(old["version"]) + 1), new


def check_node(build, folder, reads, known_users):
    check_store(build, next(folder.glob("node1/**/conure.db")).resolve())  # 0.1 has no folder store
    with running(build, folder, 401 if known_users else 200) as node:
        if known_users:
            users.check(node, known_users)
            names.wait_for_status(node)
        for target, expected in reads.items():
            found = read(node, target)
            assert contains(found, expected), f"GET {target}: {found} instead of {expected}"
        write_keys(node, "new")
        check_counting_continues(build, node, reads)
    check_store(build, f"{node.data}/store/conure.db")


def check(build, archive, folder):
    run("tar", "-xf", archive, "-C", folder, "--no-same-owner")
    reads = json.loads((folder / "reads.json").read_text())
    known_users = json.loads((folder / "users.json").read_text()) if (folder / "users.json").exists() else {}
    print(f"{archive.name}: data directory", flush=True)
    check_node(build, folder, reads | {"/kv?key=last": "1"}, known_users)
    for name in BACKUPS:
        if (folder / name).exists():
            print(f"{archive.name}: {name}", flush=True)
            restored = folder / f"from-{name}"
            restored.mkdir()
            run(f"{build}/conure-launch", "restore", folder / name, "--node-id=node1", f"--data-dir={restored}/node1")
            check_node(build, restored, reads, known_users)


def check_own(build, folder):
    """The formats that the next release will have."""
    for step in (write, check):
        (folder / step.__name__).mkdir()
        step(build, folder / "this-build.tar.xz", folder / step.__name__)


def check_memtable(build):
    """Only large stores get format version 3, so this small one was written with store_use_memtable(). Its log has
    each kind of operation, and --check compares the resulting keys with the state hash in the file."""
    with tempfile.NamedTemporaryFile(prefix="conure-files-") as file:
        file.write(lzma.decompress((ARCHIVES / "0.3.0-memtable.db.xz").read_bytes()))
        file.flush()
        check_store(build, file.name)


def main():
    is_written = "--write" in sys.argv
    archives = [ARCHIVES / f"{sys.argv[3]}.tar.xz"] if is_written else sorted(ARCHIVES.glob("*.tar.xz"))
    if is_written and archives[0].exists():
        sys.exit(f"{archives[0]} exists, and must never be replaced")
    for archive in archives:
        with tempfile.TemporaryDirectory(prefix="conure-files-") as folder:
            (write if is_written else check)(sys.argv[1], archive, pathlib.Path(folder))
    if not is_written:
        with tempfile.TemporaryDirectory(prefix="conure-files-") as folder:
            check_own(sys.argv[1], pathlib.Path(folder))
        check_memtable(sys.argv[1])


if __name__ == "__main__":
    main()
