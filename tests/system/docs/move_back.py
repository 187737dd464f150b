#!/usr/bin/python3
"""Moves three etcd members to ConureDB, and back with the commands that conure-launch to-etcd prints.

usage: move_back.py BUILD
"""
import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading

from support.lib.cluster import HOSTS, Cluster, EtcdCluster
from support.lib.node import output_of
from support.lib.pki import Pki
from support.lib.ports import free_ports
from support.lib.timing import PATIENCE_S, wait_for

MEMBERS = range(len(HOSTS))
SNAPSHOT = "it's back.db"


def put(cluster, member, key):
    wait_for("a write", lambda: cluster.nodes[member].v3("kv/put", key=key, value=key))


def read_all(cluster, member):
    kvs = wait_for("a read", lambda: cluster.nodes[member].v3("kv/range", key=b"\0", range_end=b"\0")["kvs"])
    return {base64.b64decode(kv["key"]): int(kv["mod_revision"]) for kv in kvs}


def keep_writing(node, acknowledged, is_over):
    for number in itertools.count():
        key = f"{node.name}/{number}".encode()
        try:
            acknowledged[key] = int(node.v3("kv/put", key=key)["header"]["revision"])
        except (OSError, ValueError, http.client.HTTPException):
            pass
        if is_over.wait(0.02):
            return


def launch(node, *words):
    return subprocess.run([f"{node.build}/conure-launch", *words, f"--data-dir={node.data}", *(
        f"--{key.replace('_', '-')}={value}" for key, value in node.pki.settings().items())],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=5 * PATIENCE_S)


def check_proof(node, down):
    """A port that fails the request proves nothing; a node that is down refuses connections."""
    def hang_up(listener):
        with contextlib.suppress(OSError):
            while True:
                listener.accept()[0].close()

    def saves(path, *words):
        return launch(node, "to-etcd", path, *words).returncode == 0
    wait_for("a snapshot without the node that is down", lambda: saves("down.db"))
    for address in down.etcd, down.raft:  # the second one is like a firewall that rejects only etcd's port
        host, port = address.split(":")
        with socket.create_server((host, int(port))) as listener:
            threading.Thread(target=hang_up, args=[listener], daemon=True).start()
            refusal = launch(node, "to-etcd", "unproved.db", f"--assume-stopped={down.name}0").stdout
            assert f"{down.name} may still serve" in refusal and not os.path.exists("unproved.db"), refusal
            wait_for("a snapshot on trust", lambda: saves(f"{port}.db", f"--assume-stopped=other,{down.name}"))
            listener.shutdown(socket.SHUT_RDWR)


def save(conure, data_dir):
    """Returns what to-etcd prints."""
    first, second, last = conure.nodes
    words = "to-etcd", SNAPSHOT, "--peer-scheme=http", f"--etcd-data-dir={data_dir}"
    for node in first, second:
        assert launch(node, "stop", "etcdd").returncode == 0
    refusal = launch(first, *words)
    assert refusal.returncode == 1 and f"{last.name} may still serve etcd clients" in refusal.stdout, refusal.stdout
    assert not os.path.exists(SNAPSHOT)
    assert launch(last, "stop", "etcdd").returncode == 0
    printed = wait_for("a quorum", lambda: "cannot catch up" not in (text := launch(first, *words).stdout) and text)
    assert printed.startswith("Saved"), printed
    assert "File exists" in launch(first, *words).stdout and os.stat(SNAPSHOT).st_mode & 0o777 == 0o600
    last.kill()
    check_proof(first, last)
    second.kill()
    refusal = launch(first, "to-etcd", "late.db").stdout  # without a quorum, the node cannot know that it has all
    assert "cannot catch up" in refusal and not os.path.exists("late.db"), refusal
    return printed


def check_one_cluster(etcd, acknowledged):
    before = read_all(etcd, 0)
    assert acknowledged.items() <= before.items() and b"from etcd" in before
    for member in MEMBERS:
        put(etcd, member, b"after %d" % member)
    for member in MEMBERS:
        assert len(read_all(etcd, member)) == len(before) + len(MEMBERS), "the members are separate clusters"


def move(build, folder):
    pki, ports, acknowledged, is_over = Pki(folder, HOSTS + ["127.0.0.1"]), free_ports(3), {}, threading.Event()
    with EtcdCluster(None, pki=pki, ports=ports) as etcd:
        put(etcd, 0, b"from etcd")
        output_of("etcdctl", f"--cacert={pki.ca}", f"--cert={pki.cert}", f"--key={pki.key}",
                  f"--dial-timeout={PATIENCE_S}s", f"--endpoints={etcd.urls[0]}", "snapshot", "save", "etcd.db")
        for member in MEMBERS:
            etcd.kill(member)
            shutil.rmtree(etcd.nodes[member].data)
        with Cluster(build, pki=pki, ports=ports, snapshot="etcd.db") as conure, \
                concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(keep_writing, node, acknowledged, is_over) for node in conure.nodes]
            try:
                wait_for("writes", lambda: len({key[:2] for key in list(acknowledged)}) == len(MEMBERS))
                printed = save(conure, etcd.folder / "{name}")
            finally:
                is_over.set()
            for writer in writers:
                writer.result()
        commands = dict(re.findall(r"^# (.*)\n(.*)", printed, re.M))
        for node in etcd.nodes:
            output_of("sh", "-c", commands.pop(node.name))
        assert not commands
        for member in MEMBERS:
            etcd.revive(member)
        check_one_cluster(etcd, acknowledged)


def main():
    if not shutil.which("etcd"):
        print("skipped: etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
        sys.exit(77)
    build = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="conure-move-back-") as folder:
        os.chdir(folder)
        move(build, folder)


if __name__ == "__main__":
    main()
