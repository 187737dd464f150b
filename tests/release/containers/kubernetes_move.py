#!/usr/bin/python3
"""Starts the real Kubernetes of cluster.sh on a filled etcd, and runs move_steps.py in it. See README.md."""
import argparse
import base64
import json
import os
import pathlib
import shutil
import sys

import real_cluster
from support.lib.etcd_clients import Grpc
from support.lib.node import EtcdNode
from etcd_compat.programs import debian_etcd, install
from etcd_compat.programs.harness import call, etcdctl

OBJECTS_PER_MB = 40


def etcd_3_5(folder):
    """etcdutl has come with 3.5."""
    if not shutil.which("etcdutl"):
        os.environ["PATH"] = f"{debian_etcd.install(folder.parent).parent}:{os.environ['PATH']}"


def report(name):
    """A custom resource as the API server stores it. Unlike a ConfigMap, the controllers do not cache its content."""
    content = base64.b64encode(os.urandom(750_000 // OBJECTS_PER_MB)).decode()
    metadata = {"name": name, "uid": name, "generation": 1, "creationTimestamp": "2025-01-01T00:00:00Z"}
    value = json.dumps({"apiVersion": "example.com/v1", "kind": "Report", "metadata": metadata, "content": content})
    return {"key": f"/registry/example.com/reports/{name}".encode(), "value": value.encode()}


def fill(snapshot, megabytes):
    with EtcdNode("--unsafe-no-fsync", "--snapshot-count=100", f"--quota-backend-bytes={8 << 30}") as etcd:
        client = Grpc(etcd.etcd)
        for batch in range(megabytes):
            client.call("Txn", success=[{"request_put": report(f"r-{batch}-{i}")} for i in range(OBJECTS_PER_MB)])
        call(*etcdctl(etcd.etcd), "--command-timeout=30m", "snapshot", "save", snapshot)
    snapshot.chmod(0o644)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=lambda path: pathlib.Path(path).resolve(), help="the folder with the programs")
    parser.add_argument("--megabytes", type=int, default=1000, help="of objects in etcd; default: 1000")
    parser.add_argument("--folder", type=os.path.abspath, help="keeps the image, the filled snapshot and the logs")
    options = parser.parse_args()
    install.provide(options.build, [*real_cluster.NEEDS, etcd_3_5])
    with real_cluster.prepared(options.folder, options.build, "etcd", "etcdctl", "etcdutl") as cluster:
        snapshot = cluster.folder / f"filled-{options.megabytes}.db"
        if not snapshot.exists():
            fill(snapshot, options.megabytes)
        if not (cluster.folder / "images/pause-test.tar").exists():
            cluster.call("pause")
        cluster.call("up", snapshot)
        sys.exit(cluster.run("move_steps.py", str(options.megabytes * OBJECTS_PER_MB)))


main()
