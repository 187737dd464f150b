"""What the tests of this folder share: the command line, the cluster, and running other programs."""
import argparse
import json
import os
import subprocess
import sys
import tempfile
import time

from support.lib import timing
from support.lib.cluster import HOSTS, Cluster, EtcdCluster
from support.lib.pki import Pki
from support.lib.process import Process
from support.lib.timing import wait_for
from etcd_compat.programs import install

TIMEOUT_S = timing.PATIENCE_S = 300  # large programs start slowly on a busy machine
NAMES = [f"etcd-{i}.test" for i in range(3)]  # in the certificate of the nodes


class Program(Process):
    """It runs until the end of a `with` block."""

    def wait_for(self, text):
        wait_for(f"{self.name} prints {text!r}", lambda: text in self.output())


def call(*command, **options):
    """The output of a program. Raises OSError if it fails, so that wait_for tries again."""
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, **options)
    if result.returncode:
        raise OSError(f"{command}: exit code {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout.strip()


def etcdctl(*addresses, pki=None):
    """The beginning of a command."""
    tls = [f"--cacert={pki.ca}", f"--cert={pki.cert}", f"--key={pki.key}"] if pki else []
    return "etcdctl", f"--endpoints={','.join(addresses)}", "--dial-timeout=60s", "--command-timeout=60s", *tls


def control(store, *arguments, **options):
    return call(*etcdctl(*store.addresses, pki=store.pki), *arguments, **options)


def put(store, values):
    """In one transaction."""
    puts = "".join(f"put {key} {json.dumps(value)}\n" for key, value in values.items())
    control(store, "txn", input=f"\n{puts}\n\n")


def equal(found, expected):
    assert found == expected, f"{found!r} instead of {expected!r}"


def main(test, *needs, mtls=False, **settings):
    """test(store, folder) yields the name of each step when it has ended. The needs are from install.py."""
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the folder with the programs")
    parser.add_argument("--etcd", action="store_true", help="run on the etcd on the PATH instead of ConureDB")
    options = parser.parse_args()
    install.provide(options.build, needs)
    if options.etcd:
        install.require("etcd")
    cluster = EtcdCluster if options.etcd else Cluster
    with tempfile.TemporaryDirectory(prefix="conure-programs-") as folder:
        pki = Pki(folder, HOSTS, NAMES) if mtls else None
        with cluster(options.build, pki=pki, **settings) as store:
            began = time.monotonic()
            for step in test(store, folder):
                print(f"{cluster.name} {time.monotonic() - began:6.1f} s  {step}", flush=True)
                began = time.monotonic()
