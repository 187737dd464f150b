"""For tests that run on ConureDB or on etcd, with one node or three. `address` is that of etcd's API."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "bench"))
import servers  # noqa: E402

LOG_LINES = 20
STABLE_LEADER = ["--election-timeout=10s"]  # for tests that allow no error, also on a busy machine


class Conure(servers.Conure):
    def __init__(self, folder, build, *flags):
        address = f"127.0.0.1:{servers.free_ports(1)[0]}"
        self.flags = ["--etcd-addr", address, *flags]
        super().__init__(folder, 1, build)
        self.address = address


class Etcd(servers.Etcd):
    name = "etcd"

    def __init__(self, folder):
        super().__init__(folder, 1, None)


class Cluster(servers.Server):
    """Three nodes, with etcd's API at `addresses`. As in production, they have different hosts and the same ports."""
    HOSTS = [f"127.{1 + os.getpid() // 256 % 254}.{os.getpid() % 256}.{i}" for i in (1, 2, 3)]  # of this test alone

    def __init__(self, folder, build, pki=None, ports=None, snapshot=None, flags=()):
        """With a pki.Pki, clients need mTLS. The snapshot has etcd's format."""
        self.pki, self.ports, self.snapshot, self.flags = pki, ports or servers.free_ports(3), snapshot, [*flags]
        self.scheme = "https" if pki else "http"
        self.addresses, self.peers, self.http = ([f"{host}:{port}" for host in self.HOSTS] for port in self.ports)
        self.urls = [f"{self.scheme}://{address}" for address in self.addresses]
        try:
            super().__init__(folder, len(self.HOSTS), build)
            self.wait_until_healthy()
        except BaseException:
            with running(self):
                raise

    def post(self, node, path):
        return json.loads(servers.fetch(f"{self.urls[node]}/v3/{path}", b"{}"))

    def wait_until_healthy(self):
        def is_healthy(node):
            voters = [each for each in self.post(node, "cluster/member/list")["members"] if not each.get("isLearner")]
            return len(voters) == self.nodes and servers.fetch(f"{self.urls[node]}/health")
        servers.wait_for("all nodes are healthy voters", lambda: all(map(is_healthy, range(self.nodes))))

    def leader(self):
        """The index of the node."""
        def leads(node):
            status = self.post(node, "maintenance/status")
            return status["leader"] == status["header"]["member_id"]
        return servers.wait_for("a leader", lambda: list(filter(leads, range(self.nodes))))[0]

    def kill(self, node):
        for pid in self.pids_of(self.children[node]):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.children[node].wait()

    def revive(self, node):
        with open(f"{self.folder}/log{node}", "a") as log:
            self.children[node] = subprocess.Popen(self.commands[node], stdout=log, stderr=log, start_new_session=True)

    def restart(self, node):
        """Kills its processes, and starts it again when the other nodes have a leader."""
        self.kill(node)
        servers.wait_for("two nodes serve reads",
                         lambda: servers.fetch(f"{self.urls[node - 1]}/v3/kv/range", b'{"key": "AA=="}'))
        self.revive(node)
        self.wait_until_healthy()

    def restart_all(self):
        """One node at a time, so every client loses its connection, and the leader changes."""
        for node in range(self.nodes):
            self.restart(node)


class ConureCluster(Cluster):
    name = "conure"

    def start(self):
        if pki := self.pki:
            self.flags += [f"--tls-cert={pki.server_cert}", f"--tls-key={pki.server_key}", f"--tls-ca={pki.ca}",
                           f"--tls-client-ca={pki.ca}", "--etcd-trust-client-ca=true"]
        if self.snapshot:
            subprocess.run([f"{self.build}/conure-launch", "restore", self.snapshot, "--node-id=n0",
                            f"--data-dir={self.folder}/n0"], check=True)
        for i, http in enumerate(self.http):
            self.spawn(f"{self.build}/conure-launch", f"--node-id=n{i}", f"--data-dir={self.folder}/n{i}",
                       f"--raft-addr={self.peers[i]}", f"--http-addr={http}", f"--etcd-addr={self.addresses[i]}",
                       *self.flags, *([f"--seeds={self.scheme}://{self.http[0]}"] if i else []))
            servers.wait_for("the node is ready", lambda: servers.fetch(f"{self.scheme}://{http}/readyz"))


class EtcdCluster(Cluster):
    name = "etcd-cluster"
    program = "etcd"

    def start(self):
        members = ",".join(f"n{i}=http://{peer}" for i, peer in enumerate(self.peers))
        nodes = [(f"--name=n{i}", f"--data-dir={self.folder}/n{i}", f"--initial-cluster={members}",
                  f"--initial-advertise-peer-urls=http://{peer}") for i, peer in enumerate(self.peers)]
        if pki := self.pki:
            self.flags += [f"--cert-file={pki.server_cert}", f"--key-file={pki.server_key}",
                           f"--trusted-ca-file={pki.ca}", "--client-cert-auth"]
        if self.snapshot:
            restores = [subprocess.Popen(["etcdctl", "snapshot", "restore", self.snapshot, *node]) for node in nodes]
            assert not any([each.wait() for each in restores]), "etcd refuses the snapshot"
        for node, url, peer in zip(nodes, self.urls, self.peers):
            self.spawn(self.program, *node, *self.flags, f"--listen-client-urls={url}",
                       f"--advertise-client-urls={url}", f"--listen-peer-urls=http://{peer}")


@contextlib.contextmanager
def running(server):
    """Stops the server at the end, and prints the end of its logs after a failure."""
    try:
        yield server
    except BaseException:
        for log in sorted(pathlib.Path(server.folder).glob("log*")):
            lines = log.read_text(errors="replace").splitlines()
            print(f"---- {log.name} of {server.name}:", *lines[-LOG_LINES:], sep="\n", flush=True)
        raise
    finally:
        server.stop()
