#!/usr/bin/python3
"""One etcd cluster with users, under writes: a dry run, attempts that are given up, and a move with standbys.

See README.md.
"""
import os
import re
import shutil
import signal
import socket
import sys

import grpc

from support.lib.etcd_clients import prefix
from support.lib.node import STABLE_LEADER
from etcd_compat.move.command import MOVED, UNCHANGED
from etcd_compat.move.outcome import check_moved, check_unmoved, is_fenced
from etcd_compat.move.stores import PASSWORD, Stores, eventually
from etcd_compat.move.workload import Workload
from etcd_compat.programs import install


def dry_run(stores):
    long_keys, alarm = [b"a" * 2000, b"b" * 2000], {"memberID": 1, "alarm": "NOSPACE"}
    for key in long_keys:
        stores.call(stores.etcd, "Put", key=key)
    stores.call(stores.etcd, "Alarm", action="ACTIVATE", **alarm)
    revision = stores.call(stores.etcd, "Range", key=b"any").header.revision
    host, port = stores.target.http.split(":")
    settings, files = stores.target.config.read_text(), set(stores.conure.folder.rglob("*"))
    stores.target.config.write_text(re.sub("cluster_key_file: .*", "", settings))
    with socket.create_server((host, int(port))):
        command = stores.move("--dry-run")
        assert command.finish() == UNCHANGED
    problems = set(re.findall(r"^\[-\] (\w+)", command.output(), re.MULTILINE))
    assert problems == {"ports", "alarms", "users", "snapshot", "standbys"}
    assert all(text in command.output() for text in ("aaaa", "bbbb", "NOSPACE"))
    assert stores.call(stores.etcd, "Range", key=b"any").header.revision == revision
    assert [each.memberID for each in stores.call(stores.etcd, "Alarm", action="GET").alarms] == [1]

    stores.target.config.write_text(settings)
    stores.call(stores.etcd, "Alarm", action="DEACTIVATE", **alarm)
    for key in long_keys:
        stores.call(stores.etcd, "DeleteRange", key=key)
    assert stores.move("--dry-run").finish() == 0
    assert not stores.insist(stores.etcd, is_fenced)
    assert set(stores.conure.folder.rglob("*")) == files


def without_the_word(stores, load):
    command = stores.move()
    command.hold_at("ready")
    command.type("yes")
    command.child.stdin.close()
    assert command.finish() == UNCHANGED and "Fencing" not in command.output()
    check_unmoved(stores, load)


def fenced(stores):
    command = stores.move("--yes")
    command.hold_at("drain")
    assert stores.insist(stores.etcd, is_fenced)
    return command


def ctrl_c(stores, load):
    command = fenced(stores)
    os.killpg(command.child.pid, signal.SIGINT)
    assert stores.obey(command) is stores.etcd
    if "Reconnecting" not in command.output():  # after a timeout, it cannot know whether the fence is gone
        assert command.finish() == UNCHANGED and "etcd serves as before" in command.output()
    check_unmoved(stores, load)


def undo(stores, load):
    command = fenced(stores)
    command.child.kill()
    command.finish()
    assert stores.insist(stores.etcd, is_fenced)
    as_in_the_manual = "env", "--unset=ETCDCTL_PASSWORD", f"ETCDCTL_USER=root:{PASSWORD}"
    for text, prefix_words in ("The fence is lifted", as_in_the_manual), ("etcd has no fence", ()):
        again = stores.run(*prefix_words, "sh", "-c", command.undo_command())
        assert again.finish() == 0 and text in again.output()
    check_unmoved(stores, load)


def move(stores, load):
    command = stores.move()
    command.hold_at("follow")
    load.each_operation()
    command.type("move")
    command.hold_at("hint")
    load.each_operation()  # only the drain brings these writes
    assert command.finish() == MOVED
    assert int(command.last(r"paused for (\d+) ms")) < 10_000, "the first election has waited for STABLE_LEADER"

    def put_as_app(key):
        try:
            return stores.client(stores.addresses[1], name="app", password="of app").call("Put", key=key, lease=1)
        except grpc.RpcError as error:
            if error.code() in (grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.NOT_FOUND):
                return error.details()
            raise
    assert eventually("a write", lambda: put_as_app(b"app/a")) == "etcdserver: requested lease not found"
    assert eventually("a write", lambda: put_as_app(b"other")) == "etcdserver: permission denied"
    assert check_moved(stores, load, command) > 0


def main():
    if not shutil.which("etcd"):
        install.skip("etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
    with Stores(os.path.abspath(sys.argv[1]), "--election-timeout=5000", node_flags=STABLE_LEADER) as stores:
        stores.add_user("app", "of app", prefix(b"app/"))
        stores.enable_users()
        dry_run(stores)
        with Workload(stores, seed=1, compacts=False) as load:
            for step in without_the_word, ctrl_c, undo, move:
                print(step.__name__, flush=True)
                step(stores, load)


main()
