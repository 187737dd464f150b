#!/usr/bin/python3
"""Starts the real Kubernetes of cluster.sh, and runs the steps of helm_steps.py in it. See README.md."""
import argparse
import os
import pathlib
import subprocess
import sys

import real_cluster
from helm_steps import STEPS
from etcd_compat.programs import install
from real_cluster import SOURCE


def previous_release(build):
    """The folder with its programs, or None. Its sources are in ../source."""
    command = SOURCE / "tests/release/previous_release.sh", build, "printenv", "CONURE_PREVIOUS"
    if "CONURE_PREVIOUS" in os.environ:
        return pathlib.Path(os.environ["CONURE_PREVIOUS"])
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if result.returncode == install.SKIPPED:
        return None
    result.check_returncode()
    return pathlib.Path(result.stdout.strip())


def run(cluster, options):
    previous = previous_release(options.build) if "previous_release" in options.steps else None
    cluster.call(*(["layer", "test", options.build] if options.layer else ["images", SOURCE]))
    if previous:
        cluster.stage(previous.parent / "source/deploy/helm", "previous-chart")
        cluster.call("layer", "previous", previous)
    cluster.call("up")
    return cluster.run("helm_steps.py", *options.steps)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=lambda path: pathlib.Path(path).resolve(), help="the folder with the programs")
    parser.add_argument("steps", nargs="*", default=list(STEPS), help=f"default: {' '.join(STEPS)}")
    parser.add_argument("--folder", type=os.path.abspath, help="keeps the images and the logs there")
    parser.add_argument("--layer", action="store_true", help="puts the programs on the image of an earlier run")
    options = parser.parse_args()
    if unknown := set(options.steps) - set(STEPS):
        parser.error(f"unknown steps: {' '.join(unknown)}")
    install.provide(options.build, [
        *real_cluster.NEEDS, install.conda("kubernetes-helm=4", "helm"), install.conda("coredns=1.8", "coredns")])
    with real_cluster.prepared(options.folder, options.build, "helm", "coredns") as cluster:
        sys.exit(run(cluster, options))


main()
