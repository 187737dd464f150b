"""Clusters of ConureDB or of etcd. Methods take and return the index of a node in `nodes`."""
import contextlib
import os
import pathlib
import shutil
import tempfile

from support.lib.node import EtcdNode, Node, new_secret
from support.lib.ports import free_ports
from support.lib.process import Service, stop_all
from support.lib.timing import wait_for

HOSTS = [f"127.{1 + os.getpid() // 256 % 254}.{os.getpid() % 256}.{i}" for i in (1, 2, 3)]  # of this test alone


def one_host(count):
    return ["127.0.0.1"] * count


class Cluster(Service):
    """One node for each of the hosts. If these differ, all nodes have the same ports, as in production."""
    name = "conure"

    def __init__(self, build, *flags, hosts=HOSTS, ports=None, snapshot=None, has_key=False, parent=None, **options):
        """The options are those of each node. The cluster has a temporary folder in `parent`."""
        self.build, self.flags, self.hosts, self.snapshot, self.options = build, flags, hosts, snapshot, options
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{self.name}-", dir=parent))
        self.ports = ports or (free_ports(3) if len(set(hosts)) > 1 else None)
        self.pki, self.nodes = options.get("pki"), []
        self.expected_limits = set()
        if has_key:
            options["cluster_key_file"] = new_secret(build, "key", self.folder / "key")
        for host in hosts:
            self.add(host=host, ports=self.ports)

    def add(self, *flags, **options):
        """Returns a further node, which joins the first one when it is started."""
        options = {"name": f"n{len(self.nodes)}", "folder": self.folder} | self.options | options
        self.nodes.append(self.make_node(*self.flags, *flags, **options))
        self.nodes[-1].expect_limits(*self.expected_limits)
        return self.nodes[-1]

    def expect_limits(self, *names):
        """For each node, also for those that are added later."""
        self.expected_limits.update(names)
        for node in self.nodes:
            node.expect_limits(*names)

    def make_node(self, *flags, **options):
        return Node(self.build, *flags, **{"seeds": self.nodes[0].url if self.nodes else None} | options)

    def start(self):
        if self.snapshot:
            self.nodes[0].restore(self.snapshot)
        for node in self.nodes:
            node.start()
        self.wait_until_healthy()

    def close(self):
        stop_all(self.nodes)
        with contextlib.ExitStack() as steps:  # all of them run, also if a node has reached a limit
            steps.callback(shutil.rmtree, self.folder, ignore_errors=True)
            for node in reversed(self.nodes):
                steps.callback(node.close)

    def processes(self):
        return self.nodes

    @property
    def addresses(self):
        """Those of etcd's API."""
        return [node.etcd for node in self.nodes]

    @property
    def urls(self):
        return [node.etcd_url for node in self.nodes]

    def wait_until_healthy(self):
        for node in self.nodes:
            node.wait_until("ready, and all are voters", lambda: node.is_ready() and node.voters() == len(self.nodes))

    def leader(self):
        return wait_for("a leader", lambda: [index for index, node in enumerate(self.nodes)
                                             if node.is_running() and node.is_leader()])[0]

    def pids(self):
        return {pid: name for node in self.nodes for pid, name in node.pids().items()}

    def memory_kib(self):
        """Resident memory of all processes, pages of mapped files included, and without them."""
        sums = {"VmRSS": 0, "RssFile": 0}
        for pid in self.pids():
            for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
                name, value = line.split(":", 1)
                if name in sums:
                    sums[name] += int(value.split()[0])
        return sums["VmRSS"], sums["VmRSS"] - sums["RssFile"]

    def kill(self, index):
        self.nodes[index].kill()

    def revive(self, index):
        """Does not wait, because the node may have no quorum."""
        self.nodes[index].spawn()

    def restart(self, index):
        """Kills its processes, and starts it again when the other nodes have a leader."""
        self.kill(index)
        wait_for("the other nodes serve reads", lambda: self.nodes[index - 1].v3("kv/range", key=b"\0"))
        self.revive(index)
        self.wait_until_healthy()

    def restart_all(self):
        """One node at a time, so every client loses its connection, and the leader changes."""
        for index in range(len(self.nodes)):
            self.restart(index)


class EtcdCluster(Cluster):
    name = "etcd-cluster"

    def make_node(self, *flags, **options):
        node = EtcdNode(*flags, **options)
        node.members = self.nodes
        return node

    def start(self):
        for node in self.nodes if self.snapshot else []:
            node.restore(self.snapshot)
        for node in self.nodes:
            node.spawn()
        self.wait_until_healthy()
