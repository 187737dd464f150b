#!/usr/bin/env python3
"""Checks that the previous release restores the backups of this build correctly, or refuses them.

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
from lib.timing import wait_for

BUILD, PREVIOUS = sys.argv[1], os.environ["CONURE_PREVIOUS"]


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


def start_and_be_refused(folder: pathlib.Path) -> None:
    with contextlib.closing(names.make_node(PREVIOUS, folder, "node1", backup_dir=folder / "continuous")) as node:
        node.log.unlink()
        node.spawn()
        wait_for("the refusal", lambda: all(event in node.output() for event in ("storaged_refused", "backup_opened")))


def check(folder: pathlib.Path) -> None:
    backup, continuous = folder / "backup", folder / "continuous"
    continuous.mkdir()
    with files.running(PREVIOUS, folder, backup_dir=continuous) as node:
        for key in "ab":
            files.succeed(node, "PUT", f"/kv/{key}", "1")
        files.back_up(BUILD, node, folder)
    with files.running(BUILD, folder, backup_dir=continuous) as node:
        files.succeed(node, "DELETE", "/kv?prefix=a")
    check_restores(PREVIOUS, continuous, {"a": 404, "b": 200})
    with files.running(BUILD, folder, backup_dir=continuous) as node:
        files.succeed(node, "POST", "/finish-upgrade")
    with files.running(BUILD, folder, backup_dir=continuous) as node:
        files.succeed(node, "DELETE", "/kv?prefix=b")  # with a work limit and an author
        backup.unlink()
        files.back_up(BUILD, node, folder)
    check_restores(PREVIOUS, backup, {"a": 404, "b": 404})
    advice = re.search(r"add --at (\d+)", restore(PREVIOUS, continuous)[1])
    assert advice, "the previous release has restored commands that it does not know"
    check_restores(PREVIOUS, continuous, {"a": 404, "b": 200}, "--at", advice[1])
    start_and_be_refused(folder)  # which must leave the backup as it is
    check_restores(BUILD, continuous, {"a": 404, "b": 404, "backed-up": 200})


with tempfile.TemporaryDirectory(prefix="conure-previous-") as temporary:
    check(pathlib.Path(temporary))
