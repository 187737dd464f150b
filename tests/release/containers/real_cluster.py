"""The Kubernetes of cluster.sh, seen from outside its namespaces."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from etcd_compat.programs import install
from support.lib import servers

SOURCE = pathlib.Path(__file__).resolve().parents[3]
STAGED = ("deploy/helm", "deploy/docs", "tests/release/containers", "tests/support/lib", "tests/etcd_compat/programs",
          "tests/system/docs")
PROGRAMS = ("kubeadm kubectl kubelet kube-apiserver kube-controller-manager kube-scheduler kube-proxy "
            "containerd containerd-shim-runc-v2 ctr").split()
PATH = "/usr/lib/cni:/usr/sbin:/usr/bin:/sbin:/bin"


def namespaces(_):
    probe = "unshare", "--user", "--map-root-user", "--mount", "--pid", "--net", "--cgroup", "--fork", "true"
    if os.geteuid() or subprocess.run(probe).returncode:
        install.skip("Kubernetes needs root and user namespaces")


NEEDS = (namespaces, lambda folder: install.debian(folder, "build quick kubernetes"),
         install.conda("kubernetes=1.34", "kubelet"))


class RealCluster:
    """It runs copies of the scripts and programs, because its ids may be unable to read the originals."""

    def __init__(self, folder, programs):
        self.folder, self.staged = folder, folder / "staged"
        shutil.rmtree(self.staged, ignore_errors=True)
        (self.staged / "bin").mkdir(parents=True)
        folder.chmod(0o755)
        for program in programs:
            shutil.copy(program, self.staged / "bin")
        for part in STAGED:
            self.stage(SOURCE / part, part)

    def stage(self, source, name):
        shutil.copytree(source, self.staged / name)
        subprocess.run(["chmod", "-R", "a+rX", self.staged], check=True)

    def call(self, *arguments, check=True):
        """Runs cluster.sh."""
        environment = os.environ | {"CLUSTER_DIR": str(self.folder), "PATH": f"{self.staged}/bin:{PATH}"}
        return subprocess.run([self.staged / "tests/release/containers/cluster.sh", *arguments], env=environment,
                              check=check)

    def run(self, script, *arguments):
        """Runs a script of this folder on the node, and returns its exit code."""
        variables = f"PYTHONPATH={self.staged}/tests", f"CONURE_BENCH={os.environ.get('CONURE_BENCH', '')}"
        return self.call("run", "env", *variables, "python3", "-B",
                         self.staged / "tests/release/containers" / script, *arguments, check=False).returncode


@contextlib.contextmanager
def prepared(folder, build, *programs):
    """Ends the cluster afterwards. `folder` is None for a temporary one. `programs` are further ones on the PATH."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    servers.add_to_path()
    files = *map(shutil.which, (*PROGRAMS, *programs)), *filter(os.path.isfile, build.glob("conure-*"))
    with tempfile.TemporaryDirectory(prefix="conure-kubernetes-") as temporary:
        cluster = RealCluster(pathlib.Path(folder or temporary), files)
        try:
            yield cluster
        finally:
            cluster.call("down")
