"""Three nodes with default timeouts, each with its own network namespace and disk. One of them is the patient."""
import contextlib
import os
import shutil
import subprocess
import threading
import time
import types

from clients import in_background
from support.lib.cluster import Cluster, EtcdCluster
from support.lib.node import output_of
from support.lib.timing import wait_for

PORTS = 2379, 7001, 8081
DISK_BYTES = 600 << 20
BALLAST_MEGABYTES = 12  # which need 96 seconds on the slow link
SLOW_LINK = """qdisc add dev {port} root handle 1: htb
class add dev {port} parent 1: classid 1:1 htb rate 1mbit
filter add dev {port} parent 1: u32 match ip src 10.77.0.0/30 flowid 1:1
"""


class Scene:
    clients_host = types.SimpleNamespace(address="10.77.0.100")

    def __init__(self, build, is_etcd, role, hosts, folder, **options):
        """The options are those of a cluster of ConureDB."""
        self.is_etcd, self.role, self.begun, self.clients = is_etcd, role, None, []
        if is_etcd:
            self.cluster = EtcdCluster(build, "--pre-vote", hosts=[], parent=folder)  # the default since etcd 3.5
        else:
            self.cluster = Cluster(build, "--insecure", hosts=[], parent=folder, follower_mode="forward", **options)
        for host in hosts:
            node = self.cluster.add(host=host.address, prefix=host.prefix, ports=PORTS)
            node.host = host
            node.data.mkdir()
            output_of("truncate", f"--size={DISK_BYTES}", f"{node.data}.img")
            output_of("mkfs.ext4", "-m0", f"{node.data}.img")
            self.mount(node)
        self.cluster.start()
        first = self.cluster.leader() + (role == "follower")
        self.nodes = [self.cluster.nodes[(first + i) % 3] for i in range(3)]
        self.patient, self.healthy = self.nodes[0], self.nodes[2]
        for node in self.nodes:
            node.settings["seeds"] = ",".join(each.url for each in self.cluster.nodes)

    @staticmethod
    def mount(node):
        output_of("mount", "-o", "loop,errors=remount-ro", f"{node.data}.img", node.data)
        node.data.chmod(0o700)

    def begin(self):
        """Starts the clock. An ailment calls this again if it has needed preparations."""
        self.begun = time.monotonic()

    def revive(self):
        """The ailment begins when the node starts again. Leaving and restarting are not measured."""
        self.patient.spawn()
        self.begin()

    def pids(self, daemon):
        return self.patient.pids("" if self.is_etcd else daemon)

    def wipe(self):
        self.patient.kill()
        for path in self.patient.data.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def remove(self):
        def is_removed():  # a retry must not fail because an earlier attempt has succeeded
            members = self.healthy.v3("cluster/member/list")["members"]
            return all(self.healthy.v3("cluster/member/remove", ID=member["ID"])
                       for member in members if member["name"] == self.patient.name)
        wait_for("the removal", is_removed)

    def write_ballast(self, megabytes=BALLAST_MEGABYTES):
        for i in range(megabytes):
            wait_for("ballast", lambda: self.healthy.v3("kv/put", key=b"ballast/%d" % i, value=os.urandom(10**6)))

    def links(self, *directions):
        """Pairs of a source and a destination."""
        own = self.patient.host
        return [(node.host, own) if way == "in" else (own, node.host) for way in directions for node in self.nodes[1:]]

    @contextlib.contextmanager
    def slow_link(self):
        """From the peers to the patient."""
        port = f"port{self.cluster.nodes.index(self.patient) + 1}"
        subprocess.run(["tc", "-batch", "-"], input=SLOW_LINK.format(port=port), text=True, check=True)
        yield
        output_of("tc", "qdisc", "del", "dev", port, "root")

    @staticmethod
    @contextlib.contextmanager
    def repeating(action):
        def repeat():
            while not is_over.wait(0.02):
                action()
        is_over = threading.Event()
        thread = in_background(repeat)
        yield
        is_over.set()
        thread.join()
