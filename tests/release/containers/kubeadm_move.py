#!/usr/bin/python3
"""Builds the images that kubeadm needs, starts the node of cluster.sh, and runs kubeadm_steps.py on it.
See README.md.
"""
import argparse
import os
import pathlib
import shutil
import sys

import real_cluster
from etcd_compat.programs import debian_etcd, install
from etcd_compat.programs.harness import call
from system.docs import procedures


def build_images(cluster, programs, etcd):
    """Those that the kubeadm in the folder `programs` lists, except the add-ons."""
    version = call(programs / "kubeadm", "version", "--output=short")
    contents = {"etcd": etcd, "pause": cluster.folder / "build/pause"}
    for image in call(programs / "kubeadm", "config", "images", "list", f"--kubernetes-version={version}").split():
        name, tag = image.split("/")[-1].split(":")
        if name == "etcd":
            tag = debian_etcd.version(etcd)
        if name not in ("coredns", "kube-proxy") and not (cluster.folder / f"images/{name}-{tag}.tar").exists():
            cluster.call("wrap", f"{name}:{tag}", contents.get(name, programs / name))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=lambda path: pathlib.Path(path).resolve(), help="the folder with the programs")
    parser.add_argument("--folder", type=os.path.abspath, help="keeps the images and the logs")
    options = parser.parse_args()
    install.provide(options.build, real_cluster.NEEDS)
    newer = pathlib.Path(shutil.which("kubeadm")).parent
    install.provide(options.build, [install.conda("kubernetes=1.33", "kubeadm")])
    older = pathlib.Path(shutil.which("kubeadm")).parent
    if older == newer:
        install.skip("two versions of Kubernetes need micromamba")
    etcd = debian_etcd.install(options.build)
    with real_cluster.prepared(options.folder, options.build, etcd.with_name("etcdutl")) as cluster:
        (cluster.staged / "newer").mkdir()
        for program in "kubeadm", "kubelet", "kubectl":
            shutil.copy(newer / program, cluster.staged / "newer")
        archive = procedures.pack(options.build, cluster.staged)
        call("chmod", "-R", "a+rX", cluster.staged)
        if not (cluster.folder / "images/pause-test.tar").exists():
            cluster.call("pause")
        for programs in older, newer:
            build_images(cluster, programs, etcd)
        cluster.call("up", "kubeadm")
        sys.exit(cluster.run("kubeadm_steps.py", archive, debian_etcd.version(etcd)))


main()
