#!/usr/bin/python3
"""Starts the real Kubernetes of cluster.sh, and runs undo_steps.py in it. See README.md."""
import argparse
import os
import pathlib
import sys

import real_cluster
from etcd_compat.programs import install


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=lambda path: pathlib.Path(path).resolve(), help="the folder with the programs")
    parser.add_argument("--folder", type=os.path.abspath, help="keeps the image and the logs")
    options = parser.parse_args()
    install.provide(options.build, [*real_cluster.NEEDS, lambda folder: install.debian(folder, "etcd")])
    with real_cluster.prepared(options.folder, options.build, "etcdctl") as cluster:
        if not (cluster.folder / "images/pause-test.tar").exists():
            cluster.call("pause")
        cluster.call("up")
        sys.exit(cluster.run("undo_steps.py"))


main()
