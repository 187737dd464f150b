"""Three members of one store behind the balancers, and their faults."""
import concurrent.futures
import contextlib
import fcntl
import os
import struct

from etcd_compat.balancers import clients
from etcd_compat.balancers.proxies import Haproxy, Nginx
from support.lib.node import output_of
from support.lib.ports import port_of
from support.lib.timing import wait_for

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
DISK_BYTES = 600 << 20
CLIENTS = 3  # of each protocol in a round, so that a round-robin balancer uses each member once
WATCHES = 6  # so that a member without connections has the fewest, even while a client of another one is closing
PARTITION = """add table ip {table}
add chain ip {table} input {{ type filter hook input priority 0; }}
add rule ip {table} input tcp dport {port} drop
add rule ip {table} input tcp sport {port} drop"""


def in_parallel(function, items):
    """The result for each item."""
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return dict(zip(items, pool.map(function, items)))


class Store(contextlib.ExitStack):
    def __init__(self, name, cluster):
        super().__init__()
        self.name, self.cluster, self.addresses = name, cluster, {}
        self.leader, self.followers = None, []

    def start(self):
        self.callback(self.cluster.close)
        for node in self.cluster.nodes:
            self.make_disk(node)
            self.callback(node.kill)  # etcd stops slowly without a quorum
        self.cluster.expect_limits("read_time", "write_time", "backlog")  # in the outages
        self.cluster.start()
        self.followers = list(self.cluster.nodes)
        self.leader = self.followers.pop(self.cluster.leader())
        for proxy in Haproxy(self.cluster), Nginx(self.cluster):
            self.callback(proxy.close)
            self.addresses |= proxy.start().addresses
        for balancer, address in self.addresses.items():
            for _ in range(WATCHES * ("leastconn" in balancer.name)):
                self.enter_context(clients.quiet_watch(address))

    def make_disk(self, node):
        image = f"{node.data}.img"
        node.data.mkdir()
        output_of("truncate", f"--size={DISK_BYTES}", image)
        output_of("mkfs.ext4", "-m0", image)
        output_of("mount", "-o", "loop", image, node.data)
        self.callback(output_of, "umount", "--lazy", node.data)
        node.data.chmod(0o700)

    def round(self, balancers, request=clients.PUT):
        """For each balancer and protocol, the errors of new clients. Those of one balancer run in sequence."""
        def errors(balancer):
            return {protocol: [error for _ in range(CLIENTS)
                               if (error := clients.error_of(protocol, self.addresses[balancer], request))]
                    for protocol in balancer.protocols}
        return {(balancer, protocol): found for balancer, each in in_parallel(errors, balancers).items()
                for protocol, found in each.items()}

    def kill_leader(self):
        self.leader.kill()

    def break_disk(self):
        """Each access of a follower to its disk fails with EIO."""
        folder = os.open(self.followers[0].data, os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(folder)

    def remove_follower(self):
        def is_removed():  # etcd refuses until its members have been connected for 5 s
            return all(self.leader.v3("cluster/member/remove", ID=member["ID"])
                       for member in self.leader.v3("cluster/member/list")["members"]
                       if member["name"] == self.followers[0].name)
        wait_for("the removal", is_removed)

    @contextlib.contextmanager
    def without_followers(self):
        for node in self.followers:
            node.kill()
        self.await_no_leader([self.leader])
        yield
        for node in self.followers:
            node.spawn()
        self.await_writes()

    @contextlib.contextmanager
    def partition(self):
        """No member reaches another one, but clients reach all."""
        port = port_of(self.leader.raft)
        output_of("nft", PARTITION.format(table=self.name, port=port))
        self.await_no_leader(self.cluster.nodes)
        yield
        output_of("nft", f"delete table ip {self.name}")
        self.await_writes()

    @staticmethod
    def await_no_leader(nodes):
        for node in nodes:
            node.wait_until("no leader", lambda: "leader" not in node.v3("maintenance/status"))

    def await_writes(self):
        for node in self.cluster.nodes:
            node.wait_until("a write", lambda: node.is_ready() and node.v3("kv/put", key=b"key"))
