#!/usr/bin/python3
"""Moves three etcd members to ConureDB, and back with the commands in deploy/docs/etcd.md.

usage: move_back.py BUILD

Only the example's addresses, member names and data directory are replaced, by those of the test's members.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from lib.cluster import HOSTS, Cluster, EtcdCluster
from lib.pki import Pki
from lib.ports import free_ports
from lib.timing import wait_for

SOURCE = pathlib.Path(__file__).resolve().parents[2]

MEMBERS = range(len(HOSTS))


def manual_blocks(ports: dict[str, int]) -> list[str]:
    """`ports` has the port of this test for each one in the manual."""
    section = (SOURCE / "deploy/docs/etcd.md").read_text().split("### Move back with a snapshot")[1].split("\n#")[0]
    section = re.sub(r"(?<=:)\d+", lambda port: str(ports[port[0]]), section)
    section = re.sub(r"10\.0\.0\.(\d)", lambda host: HOSTS[int(host[1]) - 1], section)
    section = re.sub(r"infra(\d)", lambda name: f"n{int(name[1]) - 1}", section)
    if not shutil.which("etcdutl"):
        section = section.replace("etcdutl", "etcdctl")
    return re.findall(r"```sh\n(.*?)```", section, re.S)


def for_member(commands: str, member: int, data: str) -> str:
    first, rest = commands.split("\n", 1)
    first = first.replace("=n0", f"=n{member}").replace(HOSTS[0], HOSTS[member])
    return first + "\n" + rest.replace("/var/lib/etcd", data)


def shell(commands: str) -> str:
    return subprocess.run(["sh", "-ec", commands], stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout


def put(cluster: Cluster, member: int, key: bytes) -> None:
    wait_for("a write", lambda: cluster.nodes[member].v3("kv/put", key=key, value=key))


def read_all(cluster: Cluster, member: int) -> list[dict]:
    return wait_for("a read", lambda: cluster.nodes[member].v3("kv/range", key=b"\0", range_end=b"\0")["kvs"])


def change_etcd_port(conure: Cluster, port: int) -> None:
    for node in MEMBERS:
        conure.nodes[node].etcd = f"{HOSTS[node]}:{port}"
        conure.restart(node)


def knows_client_urls(etcd: Cluster, member: int) -> bool:
    return all(each.get("clientURLs") for each in etcd.nodes[member].v3("cluster/member/list")["members"])


def check_one_cluster(etcd: Cluster, listing: str, keys: list[dict]) -> None:
    for member in MEMBERS:
        assert listing.count(f"started, n{member}, http://{etcd.nodes[member].raft}") == len(MEMBERS), listing
        assert read_all(etcd, member) == keys
    for member in MEMBERS:
        put(etcd, member, b"after %d" % member)
    for member in MEMBERS:
        assert len(read_all(etcd, member)) == len(keys) + len(MEMBERS), "the members are separate clusters"


def move(build: str, folder: str) -> None:
    certificates = Pki(folder, HOSTS + ["127.0.0.1"])
    for name, path in ("ca.pem", certificates.ca), ("client.pem", certificates.cert), ("client.key", certificates.key):
        os.symlink(path, name)
    *ports, hidden_port = free_ports(4)
    save, restore, verify = manual_blocks({"2379": ports[0], "2380": ports[1], "12379": hidden_port})
    exports = save.splitlines()[0] + "\n"
    with EtcdCluster(None, pki=certificates, ports=ports) as etcd:
        put(etcd, 0, b"from etcd")
        shell(f"{exports}etcdctl --endpoints {etcd.urls[0]} snapshot save etcd.db")
        for member in MEMBERS:
            etcd.kill(member)
        with Cluster(build, pki=certificates, ports=ports, snapshot="etcd.db") as conure:
            put(conure, 2, b"from ConureDB")
            keys = read_all(conure, 2)
            assert len(keys) == 2
            change_etcd_port(conure, hidden_port)
            shell(save)
        for member in MEMBERS:
            shell(exports + for_member(restore, member, str(etcd.nodes[member].data)))
        for member in MEMBERS:
            etcd.revive(member)
        wait_for("the members have started", lambda: all(knows_client_urls(etcd, each) for each in MEMBERS))
        check_one_cluster(etcd, shell(exports + verify), keys)


def main() -> None:
    if not shutil.which("etcd"):
        print("skipped: etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
        sys.exit(77)
    build = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="conure-move-back-") as folder:
        os.chdir(folder)
        move(build, folder)


if __name__ == "__main__":
    main()
