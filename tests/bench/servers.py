"""The servers that compare.py compares: how each is started, when it is ready, and which resources it has used.

Every server runs on loopback, with its data in a folder of its own. Owner: tests/bench.
"""
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))
from ports import free_port  # noqa: E402

READY_S = 60


def fetch(url, body=None):
    with urllib.request.urlopen(urllib.request.Request(url, data=body), timeout=10) as answer:
        return answer.read().decode()


def wait_for(what, is_true):
    until = time.monotonic() + READY_S
    while time.monotonic() < until:
        try:
            found = is_true()
            if found:
                return found
        except (OSError, ValueError, KeyError):
            pass
        time.sleep(0.05)
    raise RuntimeError(f"{what}: not within {READY_S} s")


def free_ports(count):
    return [free_port() for _ in range(count)]


def cpu_s_of(pid):
    """CPU time of the threads of a process. It is exact to a nanosecond; /proc/PID/stat has steps of 10 ms."""
    return sum(int(open(f"/proc/{pid}/task/{thread}/schedstat").read().split()[0])
               for thread in os.listdir(f"/proc/{pid}/task")) / 1e9


def figures(text):
    """Prometheus text: the sum over the labels of each name."""
    sums = {}
    for line in text.splitlines():
        if line and not line.startswith("#"):
            name, value = line.rsplit(" ", 1)
            name = name.split("{")[0]
            sums[name] = sums.get(name, 0.0) + float(value)
    return sums


class Server:
    """The processes of a server, and the address for requests."""

    dialect = "conure"
    has_stale = True
    is_ceiling = False  # no store at all
    nodes_most = 3
    program = None  # that has to be installed

    def __init__(self, folder, nodes, build):
        self.folder = os.path.join(folder, self.name)
        self.nodes, self.build = nodes, build
        self.children, self.commands = [], []
        os.makedirs(self.folder)
        self.start()

    def spawn(self, *command):
        log = open(os.path.join(self.folder, f"log{len(self.children)}"), "w")
        self.children.append(subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True))
        self.commands.append(command)

    def restart_s(self):
        """Kills all processes, and returns the time from their new start until the server answers."""
        children, commands = self.children, self.commands
        self.children, self.commands = [], []
        for pid in [pid for child in children for pid in self.pids_of(child)]:
            os.kill(pid, signal.SIGKILL)
        for child in children:
            child.wait()
        begun = time.monotonic()
        for command in commands:
            self.spawn(*command)
        wait_for(self.name, lambda: fetch(f"http://{self.address}{self.health}"))
        return time.monotonic() - begun

    @staticmethod
    def pids_of(child):
        with open(f"/proc/{child.pid}/task/{child.pid}/children") as listing:
            return [child.pid] + [int(pid) for pid in listing.read().split()]

    def pids(self):
        """The pid and the program's name of each process."""
        found = [pid for child in self.children for pid in self.pids_of(child)]
        return {pid: open(f"/proc/{pid}/comm").read().strip() for pid in found}

    def cpu_s(self):
        """CPU time used so far, user and system, by program. Threads that have ended are not counted."""
        used = {}
        for pid, name in self.pids().items():
            used[name] = used.get(name, 0.0) + cpu_s_of(pid)
        return used

    def memory_kib(self):
        """Resident memory of all its processes, pages of mapped files included, and without them."""
        sums = {"VmRSS": 0, "RssFile": 0}
        for pid in self.pids():
            with open(f"/proc/{pid}/status") as status:
                for line in status:
                    name, value = line.split(":", 1)
                    if name in sums:
                        sums[name] += int(value.split()[0])
        return sums["VmRSS"], sums["VmRSS"] - sums["RssFile"]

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

    def stop(self):
        for child in self.children:
            child.send_signal(signal.SIGTERM)
        for child in self.children:
            try:
                child.wait(20)
            except subprocess.TimeoutExpired:
                child.kill()
                child.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


class Conure(Server):
    name = "conure"
    health = "/readyz"
    flags = []  # further ones for each node
    scheme = "http"

    def start(self):
        self.http, raft = free_ports(self.nodes), free_ports(self.nodes)
        for i in range(self.nodes):
            self.spawn(os.path.join(self.build, "conure-launch"), "--node-id", f"n{i}", "--data-dir",
                       os.path.join(self.folder, f"n{i}"), "--raft-addr", f"127.0.0.1:{raft[i]}", "--http-addr",
                       f"127.0.0.1:{self.http[i]}", *self.flags,
                       *(["--seeds", f"{self.scheme}://127.0.0.1:{self.http[0]}"] if i else []))
            wait_for("conure", lambda: fetch(f"{self.scheme}://127.0.0.1:{self.http[i]}/readyz"))
        wait_for("conure's members", self.is_complete)
        self.address = f"127.0.0.1:{self.http[0]}"

    def is_complete(self):
        members = json.loads(fetch(f"{self.scheme}://127.0.0.1:{self.http[0]}/raft/config"))["servers"]
        return sum(member["suffrage"] == "voter" for member in members) == self.nodes

    def figure(self, name):
        return figures(fetch(f"http://{self.address}/metrics"))[name]

    def counters(self):
        now = figures(fetch(f"http://{self.address}/metrics"))
        return {"syncs": now["conure_raft_log_syncs_total"],
                "messages": now["conure_http_backend_calls_total"] + now.get("conure_raft_peer_messages_sent_total", 0)}


class Previous(Conure):
    name = "previous"


class Etcd(Server):
    """One program behind two dialects: etcd2 (v2 HTTP), etcd3 (v3 JSON gateway)."""

    program = "etcd"
    health = "/health"

    def start(self):
        client, peer = free_ports(self.nodes), free_ports(self.nodes)
        cluster = ",".join(f"n{i}=http://127.0.0.1:{peer[i]}" for i in range(self.nodes))
        for i in range(self.nodes):
            self.spawn("etcd", "--name", f"n{i}", "--data-dir", os.path.join(self.folder, f"n{i}"), "--enable-v2",
                       "--listen-client-urls", f"http://127.0.0.1:{client[i]}",
                       "--advertise-client-urls", f"http://127.0.0.1:{client[i]}",
                       "--listen-peer-urls", f"http://127.0.0.1:{peer[i]}",
                       "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer[i]}", "--initial-cluster", cluster,
                       "--log-level", "error")
        self.address = wait_for("etcd's leader", lambda: next(
            (f"127.0.0.1:{port}" for port in client
             if figures(fetch(f"http://127.0.0.1:{port}/metrics")).get("etcd_server_is_leader") == 1), None))

    def counters(self):
        now = figures(fetch(f"http://{self.address}/metrics"))
        return {"syncs": now["etcd_disk_wal_fsync_duration_seconds_count"]}


class Etcd2(Etcd):
    name = dialect = "etcd2"


class Etcd3(Etcd):
    name = dialect = "etcd3"


class Redis(Server):
    name = dialect = "redis"
    has_stale = False
    nodes_most = 1
    program = "redis-server"

    def start(self):
        port, = free_ports(1)
        self.spawn("redis-server", "--port", str(port), "--bind", "127.0.0.1", "--dir", self.folder, "--appendonly", "yes",
                   "--appendfsync", "always", "--save", "")
        self.address = f"127.0.0.1:{port}"
        wait_for("redis", lambda: socket.create_connection(("127.0.0.1", port)))


class Responder(Server):
    """A fixed answer to everything that arrives: no server with one thread can be faster."""

    name = "responder"
    has_stale = False
    is_ceiling = True
    nodes_most = 1

    def start(self):
        port, = free_ports(1)
        self.spawn(os.path.join(self.build, "tests/bench/bench_responder"), str(port))
        self.address = f"127.0.0.1:{port}"
        wait_for("the responder", lambda: socket.create_connection(("127.0.0.1", port)))


ALL = (Conure, Etcd2, Etcd3, Redis, Responder)
