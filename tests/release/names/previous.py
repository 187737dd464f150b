#!/usr/bin/env python3
"""Checks that the previous release uses the backups and data of this build correctly, or refuses them.

usage: previous.py BUILD   with the folder of the previous release in $CONURE_PREVIOUS
"""
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import files
import names
from support.lib.node import output_of
from support.lib.timing import wait_for

BUILD, PREVIOUS = sys.argv[1], os.environ["CONURE_PREVIOUS"]
SEAL_BYTES = 40
REFUSAL = re.compile(r"the entries after revision (\d+) need a later release")


def restore(build: str, backup: pathlib.Path, *options: str) -> tuple[pathlib.Path, str]:
    """Returns the folder of the new node, and the error, if there is one."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=backup.parent))
    command = [f"{build}/conure-launch", "restore", str(backup), "--node-id=node1", f"--data-dir={folder}/node1"]
    done = subprocess.run([*command, *options], capture_output=True, text=True, check=False)
    return folder, done.stderr if done.returncode else ""


def check_restores(build: str, backup: pathlib.Path, expected: dict[str, int], *options: str) -> None:
    """`expected` has the status of a read for each key."""
    folder, error = restore(build, backup, *options)
    assert not error, error
    with files.running(build, folder) as node:
        found = {key: names.ask(node, "GET", f"/kv/{key}")[0] for key in expected}
        for key in expected:
            status, _, text = names.ask(node, "GET", f"/kv/{key}?versions=true")
            assert status in (200, 404), f"{backup}: the history cannot be read: {text}"
    assert found == expected, f"{backup}: {found} instead of {expected}"


def contents(folder: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path: path.read_bytes() for name in ("node1/store", "node1/raft", "continuous")
            for path in (folder / name).rglob("*") if path.is_file()}


def check_data_is_refused(folder: pathlib.Path, cluster_id: str) -> None:
    before = contents(folder)
    command = [f"{PREVIOUS}/conure-launch", "recover", "--node-id=node1", f"--data-dir={folder}/node1"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, input="yes\n")
    assert done.returncode and REFUSAL.search(done.stderr), done
    after = contents(folder)
    changed = [path for path in before | after if before.get(path) != after.get(path)]
    # recover first notes its intent, which the next start discards (raftd/new_cluster.h), and that the node must look
    # for a rival while it is alone (raftd/members/founding.h).
    log = folder / "node1/raft/00000000000000000001.log"
    assert set(changed) == {log, folder / "node1/raft/hard_state", folder / "node1/raft/founding"}, changed
    # Closing the log seals it, in the zeros after its records (raftd/disk/README.md).
    records = before[log].rstrip(b"\0")
    assert after[log].startswith(records) and len(after[log][len(records):].strip(b"\0")) <= SEAL_BYTES
    with contextlib.closing(names.make_node(PREVIOUS, folder, "node1", backup_dir=folder / "continuous")) as node:
        node.log.unlink()
        node.spawn()
        wait_for("the refusal", lambda: "event=storaged_refused" in node.output())
    with files.running(BUILD, folder, backup_dir=folder / "continuous") as node:
        assert [files.read(node, f"/kv/{key}") for key in "abc"] == [404, 404, "1"]
        assert files.read(node, "/status")["cluster_id"] == cluster_id


def check_backup_is_refused(backup: pathlib.Path) -> str:
    """Returns the last revision that the previous release can restore."""
    folder, error = restore(PREVIOUS, backup)
    refusal = REFUSAL.search(error)
    assert refusal, error or "the previous release has applied entries that may contain unknown commands"
    assert not (folder / "node1/store/conure.db").exists()
    return refusal[1]


def check_ways_back(backup: pathlib.Path, expected: dict[str, int]) -> None:
    """Neither a dump nor a snapshot in etcd's format has the history."""
    folder, dump, snapshot = restore(BUILD, backup)[0], backup.with_name("dump"), backup.with_name("etcd.db")
    dump.write_text(files.run(f"{BUILD}/conure-storaged", "--dump", folder / "node1/store/conure.db"))
    with files.running(BUILD, folder) as node:
        output_of("etcdctl", f"--endpoints={node.etcd}", "snapshot", "save", snapshot)
    for source in dump, snapshot:
        check_restores(PREVIOUS, source, expected)


def check(folder: pathlib.Path) -> None:
    backup, continuous = folder / "backup", folder / "continuous"
    continuous.mkdir()
    with files.running(PREVIOUS, folder, backup_dir=continuous) as node:
        for key in "abc":
            files.succeed(node, "PUT", f"/kv/{key}", "1")
        files.back_up(BUILD, node, folder)
    with files.running(BUILD, folder, backup_dir=continuous) as node:
        files.succeed(node, "DELETE", "/kv?prefix=a")
        backup.unlink()
        files.back_up(BUILD, node, folder)
    check_restores(PREVIOUS, backup, {"a": 404, "b": 200})
    check_restores(PREVIOUS, continuous, {"a": 404, "b": 200})
    with files.running(BUILD, folder, backup_dir=continuous) as node:
        files.succeed(node, "POST", "/finish-upgrade")
    with files.running(BUILD, folder, backup_dir=continuous) as node:
        files.succeed(node, "DELETE", "/kv?prefix=b")
        backup.unlink()
        files.back_up(BUILD, node, folder)
        cluster_id = files.read(node, "/status")["cluster_id"]
        node.kill()  # so recover must apply entries
    expected = {"a": 404, "b": 404, "c": 200}
    # Both releases have the same formats for the state.
    check_restores(PREVIOUS, backup, expected)
    check_restores(PREVIOUS, restore(BUILD, backup)[0] / "node1/store/conure.db", expected)
    check_ways_back(backup, expected)
    check_restores(PREVIOUS, continuous, {"a": 404, "b": 200}, "--at", check_backup_is_refused(continuous))
    check_data_is_refused(folder, cluster_id)
    check_restores(BUILD, continuous, {"a": 404, "b": 404, "backed-up": 200})


with tempfile.TemporaryDirectory(prefix="conure-previous-") as temporary:
    check(pathlib.Path(temporary))
