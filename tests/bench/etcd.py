#!/usr/bin/env python3
"""Compares the API for programs written for etcd with etcd itself, both through etcd's own client (gRPC).

usage: etcd.py [--build build] [--nodes 1] [--clients 1 64 256] [--operations put get] [--connections N] [--cores N]

Both servers are measured in turns. Prints the medians for ConureDB and etcd, and the median of their ratios in the
same round: requests per second, duration in ms, and the CPU time of all processes of the server for each request. Each
client has a connection of its own unless --connections is smaller. `watch` measures a put until the client that watches
its key has the event, and `scan` an answer of 10 MB while others write; both show the memory, too.

With one client, `limits` are the ratios of requests and CPU time for a server that only syncs each put, on as many
nodes as necessary, and answers (etcd_responder.go). No server can be much faster with this client and this disk.

--cores gives both servers so many cores, each a tenth of a real one (cores.py).

Needs golang-go, golang-etcd-server-dev and etcd-server.
"""
import argparse
import os
import shutil
import socket
import statistics
import subprocess
import tempfile
import time

import servers
from cores import limited


class Conure(servers.Conure):
    def __init__(self, folder, nodes, build):
        super().__init__(folder, nodes, build, has_etcd=True)
        self.address = self.nodes[0].etcd


class Responder(servers.Listener):
    name = "responder"

    def start(self):
        program, (leader, *followers) = build_go("etcd_responder", self.folder), self.nodes
        for node in followers:
            entries = self.folder / f"{node.name}.entries"
            node.words = [program, "follow", node.address, entries]
            node.spawn().wait_until("its file", entries.exists)
        self.address = leader.address
        leader.words = [program, "lead", self.address, self.folder / "entries", *(node.address for node in followers)]
        leader.spawn().wait_until("it listens", lambda: socket.create_connection(self.address.split(":")))


def build_go(name, folder):
    program = os.path.join(folder, name)
    source = os.path.join(os.path.dirname(os.path.abspath(__file__)), f"{name}.go")
    subprocess.run(["go", "build", "-o", program, source], check=True,
                   env={**os.environ, "GOPATH": "/usr/share/gocode", "GO111MODULE": "off"})
    return program


def load(program, server, operation, clients, arguments):
    """Requests per second, two durations, CPU time for each request in us, and memory in MiB."""
    connections = min(clients, arguments.connections or clients)
    before = sum(server.cpu_s().values())
    running = subprocess.Popen([program, operation, server.address, str(clients), str(connections),
                                str(arguments.seconds)], stdout=subprocess.PIPE, text=True)
    time.sleep(arguments.seconds)
    memory = server.memory_kib()[0] / 1024
    count, median, slow = running.communicate()[0].split()
    cpu_us = (sum(server.cpu_s().values()) - before) * 1e6 / int(count)
    return int(count) / arguments.seconds, float(median), float(slow), cpu_us, memory


def compare(program, all_servers, operation, clients, arguments):
    """The servers are ConureDB, etcd and the responder."""
    has_limit = clients == 1 and operation in ("put", "get")
    rounds = [[load(program, server, operation, clients, arguments) for server in all_servers[:3 if has_limit else 2]]
              for _ in range(arguments.rounds)]
    print(f"{operation}, {clients} clients".ljust(20), end="")
    for figure in range(5 if operation in ("watch", "scan") else 4):
        ours, theirs = ([each[i][figure] for each in rounds] for i in range(2))
        ratio = statistics.median(a / b for a, b in zip(ours, theirs))
        print(f" {statistics.median(ours):8,.4g} {statistics.median(theirs):8,.4g} {ratio:5.2f}", end="")
    limits = [statistics.median(each[2][i] / each[1][i] for each in rounds) for i in (0, 3) if has_limit]
    print("  limits {:.2f}, CPU {:.2f}".format(*limits) if limits else "", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 64, 256])
    parser.add_argument("--operations", nargs="+", default=["put", "get"], choices=("put", "get", "watch", "scan"))
    parser.add_argument("--connections", type=int)
    parser.add_argument("--cores", type=int)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2)
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    folder = tempfile.mkdtemp(prefix="etcd-", dir=arguments.build)
    all_servers = []
    try:
        program = build_go("etcd_load", folder)
        Conure.flags = ["--etcd-processes", str(arguments.cores)] if arguments.cores else []
        for kind in (Conure, servers.Etcd3, Responder):
            all_servers.append(kind(folder, arguments.nodes, arguments.build))
        print(" " * 20 + "".join(f" {title:>23}" for title in ("per second", "median ms", "99 % ms", "CPU us", "MiB")))
        with limited(all_servers, arguments.cores):
            for operation in arguments.operations:
                for clients in arguments.clients:
                    compare(program, all_servers, operation, clients, arguments)
    finally:
        for server in all_servers:
            server.close()
        shutil.rmtree(folder, ignore_errors=True)


main()
