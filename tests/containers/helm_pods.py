#!/usr/bin/python3
"""Starts the real Kubernetes of cluster.sh, and runs the steps of helm_steps.py in it. See README.md."""
import argparse
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from helm_steps import STEPS
from programs import install

SOURCE = pathlib.Path(__file__).resolve().parents[2]
STAGED = "deploy/helm", "deploy/docs", "tests/containers", "tests/lib", "tests/programs"
PROGRAMS = "kubeadm kubectl kubelet kube-apiserver kube-controller-manager kube-scheduler kube-proxy helm coredns"
PATH = "/usr/lib/cni:/usr/sbin:/usr/bin:/sbin:/bin"


def namespaces(_):
    probe = "unshare", "--user", "--map-root-user", "--mount", "--pid", "--net", "--cgroup", "--fork", "true"
    if os.geteuid() or subprocess.run(probe).returncode:
        install.skip("Kubernetes needs root and user namespaces")


def previous_release(build):
    """The folder with its programs, or None. Its sources are in ../source."""
    command = SOURCE / "tests/integration/previous_release.sh", build, "printenv", "CONURE_PREVIOUS"
    if "CONURE_PREVIOUS" in os.environ:
        return pathlib.Path(os.environ["CONURE_PREVIOUS"])
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if result.returncode == install.SKIPPED:
        return None
    result.check_returncode()
    return pathlib.Path(result.stdout.strip())


def stage(folder, build, previous):
    """Copies what the cluster runs, because its ids may be unable to read the originals."""
    shutil.rmtree(folder, ignore_errors=True)
    for part in STAGED:
        shutil.copytree(SOURCE / part, folder / part)
    if previous:
        shutil.copytree(previous.parent / "source/deploy/helm", folder / "previous-chart")
    (folder / "bin").mkdir()
    for program in *map(shutil.which, PROGRAMS.split()), *filter(os.path.isfile, build.glob("conure-*")):
        shutil.copy(program, folder / "bin")
    subprocess.run(["chmod", "-R", "a+rX", folder], check=True)


def run(folder, options):
    previous = previous_release(options.build) if "previous_release" in options.steps else None
    staged = folder / "staged"
    folder.chmod(0o755)
    stage(staged, options.build, previous)

    def cluster(*arguments, check=True):
        environment = os.environ | {"CLUSTER_DIR": str(folder), "PATH": f"{staged}/bin:{PATH}"}
        return subprocess.run([staged / "tests/containers/cluster.sh", *arguments], env=environment, check=check)

    cluster(*(["layer", "test", options.build] if options.layer else ["images", SOURCE]))
    if previous:
        cluster("layer", "previous", previous)
    try:
        cluster("up")
        return cluster("run", "env", f"PYTHONPATH={staged}/tests", "python3", "-B",
                       staged / "tests/containers/helm_steps.py", *options.steps, check=False).returncode
    finally:
        cluster("down")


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
        namespaces, lambda folder: install.debian(folder, "kubernetes"), install.conda("kubernetes=1.34", "kubelet"),
        install.conda("kubernetes-helm=4", "helm"), install.conda("coredns=1.8", "coredns")])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    with tempfile.TemporaryDirectory(prefix="conure-kubernetes-") as temporary:
        folder = pathlib.Path(options.folder or temporary)
        folder.mkdir(exist_ok=True)
        sys.exit(run(folder, options))


main()
