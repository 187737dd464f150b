"""The settings of the nodes of a round, and what the faults need to know about them."""
import asyncio
import contextlib
import json
import subprocess

import web
from support.lib.node import EtcdNode, Node

PROGRESS_INTERVAL = "200ms"
ELECTION_MS = 500
ADMIN_TIMEOUT_S = 3


class Peer:
    """What a round needs of a node of either kind."""
    tls = None  # a tls.Tls, in the security mode

    def snapshots(self):
        return self.output().count(self.snapshot_line)


class Conure(Peer, Node):
    is_conure = True
    front_ends = 2  # of each kind
    snapshot_line = "event=snapshot_installed"
    ballast = (165, 1000_000)  # count and size of entries that exceed LIMIT_LOG_KEPT_BYTES by a segment

    def command(self):
        scheme = "https" if self.tls else "http"
        return [*super().command(), "--insecure",
                f"--etcd-processes={self.front_ends}", f"--http-processes={self.front_ends}",
                "--seeds", ",".join(f"{scheme}://{node.http}" for node in self.members), "--history", "2GiB",
                "--election-timeout", f"{ELECTION_MS}ms", "--etcd-progress-interval", PROGRESS_INTERVAL,
                *(self.tls.flags if self.tls else [])]

    async def as_admin(self, method, path, body=b""):
        """Uses the admin socket, which needs no token. Returns a web.Response, or None if there is none in time."""
        with contextlib.closing(web.Connection(lambda: asyncio.open_unix_connection(self.admin_socket),
                                               "localhost")) as connection:
            response = await connection.ask(method, path, body, ADMIN_TIMEOUT_S)
            return response if response.is_complete else None

    async def control(self, *words):
        await asyncio.to_thread(subprocess.check_output,
                                [self.build / "conure-launch", "--data-dir", self.data, *words])

    async def has_dropped(self, index):
        """Whether the Raft log no longer has this entry."""
        stats = await self.as_admin("GET", "/raft/stats")
        return stats and stats.status == 200 and int(json.loads(stats.body)["first_log_index"]) > index


class Etcd(Peer, EtcdNode):
    is_conure = False
    snapshot_line = '"applied snapshot"'
    ballast = (5600, 1)  # etcd keeps 5,000 entries before its last snapshot

    def command(self):
        return [*super().command(), "--logger", "zap", "--pre-vote",
                "--election-timeout", str(ELECTION_MS), "--snapshot-count", "500",
                "--experimental-watch-progress-notify-interval", PROGRESS_INTERVAL]

    async def has_dropped(self, index):
        return any(json.loads(line)["compact-index"] > index
                   for line in self.log.read_text().split("\n")[:-1] if '"compacted Raft logs"' in line)


def make_nodes(hosts, folder, target):
    nodes = []
    for host in hosts:
        options = {"name": f"n{len(nodes)}", "host": host.address, "folder": folder,
                   "prefix": [*host.prefix, "setpriv", "--pdeathsig", "KILL"]}
        nodes.append(Conure(target, **options) if target.is_dir() else Etcd(program=target, **options))
        nodes[-1].host, nodes[-1].members = host, nodes
    return nodes
