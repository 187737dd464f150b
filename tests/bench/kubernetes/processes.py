"""The processes of the benchmark: the stores, the client, and the resources that they use."""
import contextlib
import json
import os
import pathlib
import select
import socket
import subprocess
import time
from typing import Any, Optional

from support.lib import http_client, timing
from support.lib.cluster import HOSTS, Cluster, EtcdCluster
from support.lib.http_client import request
from support.lib.node import EtcdNode, Member, Node
from support.lib.pki import Pki
from support.lib.timing import wait_for

HERE = pathlib.Path(__file__).resolve().parent

Figures = dict[str, Any]  # or only "error"
GO = {"GOPATH": "/usr/share/gocode", "GO111MODULE": "off"}
SAMPLE_S = 0.25
RESERVE_MIB = 1024  # with less available memory, a store is killed before the kernel picks a process
timing.PATIENCE_S = 300


def build_go(name: str, folder: pathlib.Path) -> pathlib.Path:
    program = folder / "programs" / name
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=HERE / name, env=os.environ | GO, check=True)
    return program


def cpu_s(pids: list[int]) -> float:
    """Reads the clocks of clock_getcpuclockid(3), which include the threads that have ended."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def clocks(pids: dict[int, str]) -> dict[tuple[str, str], float]:
    """The CPU seconds of each program, as (name, ""), and of each of its threads, as (name, thread)."""
    found = {(name, ""): cpu_s([pid for pid in pids if pids[pid] == name]) for name in pids.values()}
    for pid, name in pids.items():
        for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
                found[name, thread.name] = int((thread / "schedstat").read_text().split()[0]) / 1e9
    return found


def stages(before: dict[tuple[str, str], float], after: dict[tuple[str, str], float], requests: int) -> Figures:
    """The CPU time per request of each program and of the busiest thread, from two readings of the clocks."""
    used = [((seconds - before.get((name, thread), 0)) * 1e6 / requests, name.removeprefix("conure-"), thread)
            for (name, thread), seconds in after.items()]
    thread_us, busiest = max(((us, name) for us, name, thread in used if thread), default=(0, ""))
    return {f"{name}_us": us for us, name, thread in used if not thread} | {"thread_us": thread_us, "busiest": busiest}


def available_mib() -> float:
    return int(pathlib.Path("/proc/meminfo").read_text().split("MemAvailable:")[1].split()[0]) / 1024


def database_files(store: Cluster) -> list[pathlib.Path]:
    return list(store.folder.glob("n*/*/**/*db"))


def warm(store: Cluster) -> None:
    """Reads its database files into the page cache, from which some virtual machines evict idle pages."""
    with open(os.devnull, "wb") as nowhere:
        for path in database_files(store):
            with open(path, "rb") as file:
                while os.sendfile(nowhere.fileno(), file.fileno(), None, 1 << 30):
                    pass


def wait_until_written(store: Cluster) -> None:
    """ConureDB writes its last changes to the tree some seconds later, which would be in another store's turn.
    After a change of roles, it writes them at once."""
    if isinstance(first := store.nodes[0], Node):
        with contextlib.suppress(OSError):  # older releases have no roles
            first.v3("auth/role/add", name="checkpoint")
            first.v3("auth/role/delete", role="checkpoint")
        for node in store.nodes:  # they know the metric only by this name
            node.wait_until("a checkpoint", lambda: node.figures()["conure_store_unwritten_bytes"] == 0)


def make_pki(folder: pathlib.Path) -> Pki:
    return Pki(folder, HOSTS)


class Ceiling(Cluster):
    REVISIONS = {"first": 1, "old": 1}

    def make_node(self, *flags: str, program: pathlib.Path, **options: Any) -> Member:
        node = Member(None, **options)
        tls = [self.pki.ca, self.pki.server_cert, self.pki.server_key] if self.pki else []
        node.words = [program, node.etcd, self.folder / "entries", *flags, *tls]
        return node

    def wait_until_healthy(self) -> None:
        wait_for("the ceiling", lambda: socket.create_connection(self.addresses[0].split(":")))


class GrpcEtcdNode(EtcdNode):
    """Its client port serves only gRPC. With TLS, a port that also serves HTTP is much slower, and etcd warns of it."""

    def command(self) -> list[Any]:
        return [*super().command(), f"--listen-client-http-urls={self.url}"]

    def figures(self) -> Figures:
        return http_client.figures(request(self.http, "GET /metrics", context=self.context)[1].decode())

    def is_ready(self) -> bool:
        return request(self.http, "GET /health", context=self.context)[0] == 200


class Etcd(EtcdCluster):
    def make_node(self, *flags: str, **options: Any) -> Member:
        node = GrpcEtcdNode(*flags, **options)
        node.members = self.nodes
        return node

    def wait_until_healthy(self) -> None:
        for node in self.nodes:
            node.wait_until_ready()


KINDS = {"conure": Cluster, "etcd": Etcd, "ceiling": Ceiling, "previous": Cluster, "short": Cluster}


def make_store(name: str, nodes: int, program: Optional[pathlib.Path], build: Any, *flags: str,
               **options: Any) -> Cluster:
    """The options are those of Cluster."""
    store = KINDS[name](build, *flags, hosts=HOSTS[:nodes], **options, **{"program": program} if program else {})
    store.name = name
    return store


def recover(store: Cluster) -> None:
    """Starts the nodes that have ended, so that one failure does not spoil the remaining workloads."""
    ended = [node for node in store.nodes if not node.is_running()]
    for node in ended:
        node.spawn()
    if ended:
        store.wait_until_healthy()


def kill_largest(candidates: set[Cluster]) -> Cluster:
    """It need not be the store that is measured, because an idle one keeps its memory for a while."""
    alive = [store for store in candidates if all(node.is_running() for node in store.nodes)]
    largest = max(alive, key=lambda store: store.memory_kib()[1])
    for node in largest.nodes:
        node.kill()
    return largest


def access(store: Cluster) -> Figures:
    """The part of a command with which the client connects."""
    tls = {"ca": store.pki.ca, "cert": store.pki.cert, "key": store.pki.key} if store.pki else {}
    return {"endpoints": store.urls, **tls}


class Client:
    """The program in load/. After a failure, the next command starts it again."""

    def __init__(self, program: pathlib.Path, uses_pods: bool = False) -> None:
        self.program, self.uses_pods = program, uses_pods
        self.child: Any = None
        self.stores: set[Cluster] = set()

    def close(self) -> None:
        if self.child:
            self.child.kill()
            self.child.communicate()
        self.child = None

    def send(self, command: Figures) -> None:
        self.child = self.child or subprocess.Popen([self.program], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                    bufsize=0, env=os.environ | {"GOMEMLIMIT": "4GiB"})
        self.child.stdin.write(json.dumps({"pods": self.uses_pods} | command).encode() + b"\n")

    def receive(self) -> Figures:
        if line := self.child.stdout.readline():
            return json.loads(line)
        raise RuntimeError("the client has ended")

    def observe(self, store: Cluster, command: Figures) -> Figures:
        pids = list(store.pids())
        store_s, client_s = cpu_s(pids), cpu_s([self.child.pid]) if self.child else 0
        before = clocks(store.pids())
        self.send(command)
        samples = [store.memory_kib()]
        while not select.select([self.child.stdout], [], [], SAMPLE_S)[0]:
            if available_mib() < RESERVE_MIB and kill_largest(self.stores) is store:
                raise RuntimeError("out of memory")
            if not all(node.is_running() for node in store.nodes):
                raise RuntimeError("a node has ended")
            samples.append(store.memory_kib())
        figures = self.receive()
        if list(store.pids()) != pids:
            raise RuntimeError("a process of the store has ended")
        if command["do"] == "measure" and isinstance(store.nodes[0], Node) and "error" not in figures:
            figures |= stages(before, clocks(store.pids()), figures["operations"])
        resident, anonymous = map(max, zip(store.memory_kib(), *samples))
        return figures | {"cpu_s": cpu_s(pids) - store_s, "client_cpu_s": cpu_s([self.child.pid]) - client_s,
                          "rss_mib": resident / 1024, "anonymous_mib": anonymous / 1024}

    def run(self, store: Cluster, do: str, **command: Any) -> Figures:
        """The result of a command, with the CPU time and the peak memory of all processes of the store."""
        self.stores.add(store)
        try:
            recover(store)
            figures = self.observe(store, {"do": do, **access(store), **command})
        except (OSError, RuntimeError, ValueError) as error:
            self.close()
            figures = {"error": str(error)}
        return {"error": figures["error"]} if "error" in figures else figures
