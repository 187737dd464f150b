"""Asks every host what it serves, and compares that with what the procedure promises."""
import contextlib
import http.client
import itertools
import json
import os
import time
from base64 import b64decode
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from support.lib.http_client import request
from system.docs import etcd_hosts
from system.docs.hosts import Host
from system.docs.procedures import PAUSE_S, Site
from system.mistakes.cases import Procedure

QUIET_S = 4  # longer than an election, and than the pause between a new node's questions to its seeds
STATE = "cluster_id", "membership", "members", "leader_id", "unavailable_code"
ETCD = "etcd"  # in place of a cluster id
ETCD_RUNS = "kill -0 $(cat /run/etcd.pid)"


class Harm(Exception):
    pass


@dataclass
class Store:
    """What a node or a member of etcd does for a client."""
    host: str
    cluster: str
    keys: dict[str, str] | None = None  # the result of a linearizable read
    written: str = ""  # the key of a write that it has acknowledged


def cluster_of(socket: Path) -> str:
    return json.loads(request(socket, "GET /status")[1]).get("cluster_id", "")


def open_files(host: Host) -> set[str]:
    """The files of a node and of etcd to which every user has some access, with their modes."""
    return set(host.run(r"find /etc/conuredb /etc/etcd /var/lib/conuredb -perm /o=rwx ! -type l -printf '%p %m\n' "
                        "2> /dev/null")[1].splitlines())


class Oracle:
    def __init__(self, site: Site, procedure: Procedure) -> None:
        self.site, self.procedure, self.owed = site, procedure, dict(procedure.data)
        self.numbers = itertools.count()
        self.old_clusters = {status["cluster_id"] for status in self.statuses().values()}

    def sockets(self) -> dict[str, Path]:
        """The admin socket of each running node, wherever its data directory is now."""
        networks = {os.readlink(f"/proc/{host.first.pid}/ns/net"): name for name, host in self.site.hosts.items()}
        found = {}
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (process / "comm").read_text() == "conure-raftd\n":
                    found[networks[os.readlink(process / "ns/net")]] = process / "cwd/run/admin.sock"
        return found

    def statuses(self) -> dict[str, dict[str, Any]]:
        found = {}
        for name, socket in self.sockets().items():
            with contextlib.suppress(OSError, http.client.HTTPException):
                found[name] = json.loads(request(socket, "GET /status")[1])
        return found

    def state(self) -> dict[str, list[Any]]:
        return {name: [status.get(field) for field in STATE] for name, status in self.statuses().items()}

    def all_have_leaders(self) -> bool:
        return all(status.get("leader_id") for status in self.statuses().values())

    def await_quiet(self, is_done: Callable[[], bool]) -> bool:
        """Waits for the condition, but gives up when no node has changed its state for a while."""
        state, since = self.state(), time.monotonic()
        while not is_done():
            if (now := self.state()) != state:
                state, since = now, time.monotonic()
            elif time.monotonic() > since + QUIET_S:
                return False
            time.sleep(PAUSE_S)
        return True

    def ask_node(self, name: str, socket: Path) -> Store:
        store, key = Store(name, ""), f"probe/{next(self.numbers)}"
        with contextlib.suppress(OSError, http.client.HTTPException):
            store.cluster = cluster_of(socket)
            code, lines = request(socket, "GET /kv?prefix=")
            if code == 200:
                store.keys = {row["key"]: row["value"] for row in map(json.loads, lines.splitlines()[:-1])}
            if request(socket, f"PUT /kv/{key}", body=key)[0] == 200:
                store.cluster = store.cluster or cluster_of(socket)  # it may have joined one meanwhile
                store.written = key
        return store

    def ask_etcd(self, name: str, host: Host) -> Store:
        key = f"probe/{next(self.numbers)}"
        client = f"{etcd_hosts.CLIENT} --endpoints https://{host.address}:2379 --user root:secret -w json"
        code, output = host.run(f"{ETCD_RUNS} && unset ${{!ETCDCTL_*}} && "
                                f"""printf '\\nget --from-key a\\nput {key} {key}\\n\\n\\n' | {client} txn""")
        if code:
            return Store(name, ETCD)
        rows = json.loads(output.splitlines()[-1])["responses"][0]["Response"]["ResponseRange"].get("kvs", [])
        keys = {b64decode(row["key"]).decode(): b64decode(row["value"]).decode() for row in rows}
        return Store(name, ETCD, keys, key)

    def survey(self) -> list[Store]:
        """Reads and writes on every host. What was acknowledged is owed from then on."""
        with ThreadPoolExecutor(len(self.site.hosts)) as pool:
            asked = [pool.submit(self.ask_node, *each) for each in self.sockets().items()]
            if self.procedure.page == "move.md":
                asked += [pool.submit(self.ask_etcd, name, self.site.hosts[name]) for name in self.procedure.members]
        stores = [each.result() for each in asked]
        writable = {store.cluster: store.host for store in stores if store.written}
        if len(writable) > 1:
            raise Harm(f"two clusters accept writes: {writable}")
        current = [store for store in stores if not (self.procedure.is_new and store.cluster in self.old_clusters)]
        for store in current:
            if store.keys is not None and (lacking := dict(self.owed.items() - store.keys.items())):
                raise Harm(f"{store.host} serves a cluster without the data: it lacks {sorted(lacking)}")
        self.owed.update({store.written: store.written for store in current if store.written})
        return stores

    def broken_promise(self) -> str:
        """Why the hosts are not the cluster that the procedure promises, or nothing."""
        stores, members = self.survey(), self.procedure.members
        clusters = {store.cluster for store in stores if store.written}
        serving = {store.host for store in stores if store.cluster in clusters - {ETCD} and store.keys is not None}
        if serving != set(members):
            return f"the cluster runs on {sorted(serving)}, not on {list(members)}"
        if self.procedure.is_new and clusters & self.old_clusters:
            raise Harm("all commands have succeeded, but the old cluster still serves")
        servers = json.loads(request(self.sockets()[members[0]], "GET /raft/config")[1])["servers"]
        if [server["suffrage"] for server in servers] != ["voter"] * len(members):
            return f"the members are {servers}"
        return ""

    def check_disks(self) -> None:
        """While nothing serves the data, one host must still have all of it in its files."""
        for host in self.site.hosts.values():
            if not host.run(" && ".join(f"grep -rqsF {key} /var /root/*.backup" for key in self.owed) or "true")[0]:
                return
        raise Harm("no host has the data")
