"""The servers that compare.py compares: how each is started, when it is ready, and which resources it has used.

Every server runs on loopback, with its data in a folder of its own. Owner: tests/bench.
"""
import os
import socket
import time

from support.lib.cluster import Cluster, EtcdCluster, one_host
from support.lib.ports import free_address, port_of
from support.lib.process import Process, cpu_s_of


class Server(Cluster):
    """It runs from its creation until it is closed. `address` is the one for requests."""

    dialect = "conure"
    has_stale = True
    is_ceiling = False  # no store at all
    nodes_most = 3
    program = None  # that has to be installed
    flags = []  # further ones for each node

    def __init__(self, folder, nodes, build, **options):
        os.makedirs(folder, exist_ok=True)
        super().__init__(build, *self.flags, hosts=one_host(nodes), parent=folder, **options)
        self.__enter__()

    def restart_s(self):
        """Kills all processes, and returns the time from their new start until the server answers."""
        for node in self.nodes:
            node.kill()
        begun = time.monotonic()
        for node in self.nodes:
            node.spawn()
        self.nodes[0].wait_until_ready()
        return time.monotonic() - begun

    def cpu_s(self):
        """CPU time used so far, user and system, by program. Threads that have ended are not counted."""
        used = {}
        for pid, name in self.pids().items():
            used[name] = used.get(name, 0.0) + cpu_s_of(pid)
        return used

    def descriptors(self):
        return sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in self.pids())

    def disk_bytes(self):
        """Bytes written to the disk with its data, by all processes. /proc counts too much for a single process."""
        device = os.stat(self.folder).st_dev
        with open(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat") as stat:
            return int(stat.read().split()[6]) * 512

    def counters(self):
        """Since the start: `syncs` of the log and `messages` between processes, where they can be had."""
        return {}


class Conure(Server):
    def __init__(self, folder, nodes, build, has_etcd=False, **options):
        super().__init__(folder, nodes, build, has_etcd=has_etcd, **options)
        self.address = self.nodes[0].http

    def counters(self):
        now = self.nodes[0].figures()
        return {"syncs": now["conure_raft_log_syncs_total"],
                "messages": now["conure_http_backend_calls_total"] + now.get("conure_raft_peer_messages_sent_total", 0)}


class Previous(Conure):
    name = "previous"


class Etcd(Server, EtcdCluster):
    """One program behind two dialects: etcd2 (v2 HTTP), etcd3 (v3 JSON gateway)."""

    program = "etcd"
    flags = ["--enable-v2", "--log-level=error"]

    def start(self):
        super().start()
        self.first_leader = self.nodes[self.leader()]
        self.address = self.first_leader.etcd

    def counters(self):
        return {"syncs": self.first_leader.figures()["etcd_disk_wal_fsync_duration_seconds_count"]}


class Etcd2(Etcd):
    name = dialect = "etcd2"


class Etcd3(Etcd):
    name = dialect = "etcd3"


class Listener(Server):
    """Another program, which is ready when it listens. `command` returns the words that start a node."""

    has_stale = False
    nodes_most = 1

    def make_node(self, name, folder, **_):
        node = Process(name, folder=folder)
        node.address = free_address()
        return node

    def start(self):
        node, = self.nodes
        self.address, node.words = node.address, self.command(node)
        node.spawn().wait_until("it listens", lambda: socket.create_connection(self.address.split(":")))


class Redis(Listener):
    name = dialect = "redis"
    program = "redis-server"

    def command(self, node):
        return ["redis-server", "--port", str(port_of(node.address)), "--bind", "127.0.0.1", "--dir", self.folder,
                "--appendonly", "yes", "--appendfsync", "always", "--save", ""]


class Responder(Listener):
    """A fixed answer to everything that arrives: no server with one thread can be faster."""

    name = "responder"
    is_ceiling = True

    def command(self, node):
        return [os.path.join(self.build, "tests/bench/bench_responder"), str(port_of(node.address))]


ALL = (Conure, Etcd2, Etcd3, Redis, Responder)
