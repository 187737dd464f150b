"""The processes of one node of ConureDB or of etcd."""
import asyncio
import contextlib
import json
import os
import pathlib
import select
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "bench"))
import servers  # noqa: E402
import web  # noqa: E402

PROGRESS_INTERVAL = "200ms"
ELECTION_MS = 500
ADMIN_TIMEOUT_S = 3


class Node:
    def __init__(self, name, host, ports, folder, target):
        self.name, self.host, self.target = name, host, target
        self.grpc, self.peer, self.http = (f"{host.address}:{port}" for port in ports)
        self.data, self.log = folder / name, folder / f"{name}.log"
        self.process = None
        self.previous = None  # the build folder of the previous release, while the node runs that
        self.tls = None  # a tls.Tls, in the security mode

    def start(self, nodes):
        with self.log.open("a") as log:
            self.process = subprocess.Popen([*self.host.prefix, "setpriv", "--pdeathsig", "KILL", *self.command(nodes)],
                                            stdout=log, stderr=log, start_new_session=True)

    def pids(self, daemon=""):
        found = []
        for pid in servers.Server.pids_of(self.process) if self.process and self.process.poll() is None else []:
            with contextlib.suppress(OSError):
                if daemon in pathlib.Path(f"/proc/{pid}/comm").read_text():
                    found.append(pid)
        return found

    def kill(self):
        if self.process:
            self.process.send_signal(signal.SIGSTOP)  # so that it starts no further daemon
            pids = self.pids()
            send(pids[::-1], signal.SIGKILL)
            for pid in pids:
                wait_for_exit(pid)
            self.process.wait()

    def snapshots(self):
        return self.log.read_text(errors="replace").count(self.snapshot_line)


class Conure(Node):
    is_conure = True
    snapshot_line = "event=snapshot_installed"
    ballast = (165, 1000_000)  # count and size of entries that exceed LIMIT_LOG_KEPT_BYTES by a segment

    def command(self, nodes):
        launch, scheme = (self.previous or self.target) / "conure-launch", "https" if self.tls else "http"
        return [launch, "--node-id", self.name, "--data-dir", self.data, "--raft-addr", self.peer, "--insecure",
                "--http-addr", self.http, "--etcd-addr", self.grpc, "--etcd-processes", "2", "--http-processes", "2",
                "--seeds", ",".join(f"{scheme}://{node.http}" for node in nodes), "--history", "2GiB",
                "--election-timeout", f"{ELECTION_MS}ms", "--etcd-progress-interval", PROGRESS_INTERVAL,
                *(self.tls.flags if self.tls else [])]

    async def as_admin(self, method, path, body=b""):
        """Uses the admin socket, which needs no token. Returns a web.Response, or None if there is none in time."""
        with contextlib.closing(web.Connection(lambda: asyncio.open_unix_connection(self.data / "run/admin.sock"),
                                               "localhost")) as connection:
            response = await connection.ask(method, path, body, ADMIN_TIMEOUT_S)
            return response if response.is_complete else None

    async def control(self, *words):
        await asyncio.to_thread(subprocess.check_output,
                                [self.target / "conure-launch", "--data-dir", self.data, *words])

    async def has_dropped(self, index):
        """Whether the Raft log no longer has this entry."""
        stats = await self.as_admin("GET", "/raft/stats")
        return stats and stats.status == 200 and int(json.loads(stats.body)["first_log_index"]) > index


class Etcd(Node):
    is_conure = False
    snapshot_line = '"applied snapshot"'
    ballast = (5600, 1)  # etcd keeps 5,000 entries before its last snapshot

    def command(self, nodes):
        return [self.target, "--name", self.name, "--data-dir", self.data, "--logger", "zap", "--pre-vote",
                "--listen-client-urls", f"http://{self.grpc}", "--advertise-client-urls", f"http://{self.grpc}",
                "--listen-peer-urls", f"http://{self.peer}", "--initial-advertise-peer-urls", f"http://{self.peer}",
                "--initial-cluster", ",".join(f"{node.name}=http://{node.peer}" for node in nodes),
                "--election-timeout", str(ELECTION_MS), "--snapshot-count", "500",
                "--experimental-watch-progress-notify-interval", PROGRESS_INTERVAL]

    async def has_dropped(self, index):
        return any(json.loads(line)["compact-index"] > index
                   for line in self.log.read_text().split("\n")[:-1] if '"compacted Raft logs"' in line)


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def wait_for_exit(pid):
    """Until then, the process has its ports and locks."""
    with contextlib.suppress(ProcessLookupError):
        descriptor = os.pidfd_open(pid)
        select.select([descriptor], [], [])
        os.close(descriptor)


def make_nodes(hosts, folder, target):
    kind, ports = Conure if target.is_dir() else Etcd, servers.free_ports(3 * len(hosts))
    return [kind(f"n{i}", host, ports[3 * i:3 * i + 3], folder, target) for i, host in enumerate(hosts)]
