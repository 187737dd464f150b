"""What the tests of this folder share: the command line, the cluster, and running other programs."""
import argparse
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

import install

sys.path[:0] = [str(pathlib.Path(__file__).parents[1] / folder) for folder in ("bench", "lib")]
import servers  # noqa: E402
import stores  # noqa: E402
from pki import Pki  # noqa: E402

TIMEOUT_S = servers.READY_S = 300  # large programs start slowly on a busy machine
NAMES = [f"etcd-{i}.test" for i in range(3)]  # in the certificate of the nodes


class Program(servers.Server):
    def __init__(self, folder, name, command):
        self.name, self.command = name, command
        super().__init__(folder, 1, None)

    def start(self):
        self.spawn(*self.command)

    def output(self):
        return pathlib.Path(self.folder, "log0").read_text()

    def wait_for(self, text):
        servers.wait_for(f"{self.name} prints {text!r}", lambda: text in self.output())


def background(folder, name, *command):
    """Runs a program until the end of the `with` block."""
    return stores.running(Program(folder, name, command))


def call(*command, **options):
    """The output of a program. Raises OSError if it fails, so that servers.wait_for tries again."""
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


def main(test, *needs, mtls=False, from_etcd=False):
    """test(store, folder) yields the name of each step when it has ended. The needs are from install.py.
    from_etcd: the store is etcd, and a third argument is the class of the cluster under test.
    """
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the folder with the programs")
    parser.add_argument("--etcd", action="store_true", help="run on the etcd on the PATH instead of ConureDB")
    options = parser.parse_args()
    install.provide(options.build, needs)
    if options.etcd or from_etcd:
        install.require("etcd")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    cluster = stores.EtcdCluster if options.etcd else stores.ConureCluster
    with tempfile.TemporaryDirectory(prefix="conure-programs-") as folder:
        pki = Pki(folder, cluster.HOSTS, NAMES) if mtls else None
        with stores.running((stores.EtcdCluster if from_etcd else cluster)(folder, options.build, pki)) as store:
            began = time.monotonic()
            for step in test(store, folder, cluster) if from_etcd else test(store, folder):
                print(f"{cluster.name} {time.monotonic() - began:6.1f} s  {step}", flush=True)
                began = time.monotonic()
