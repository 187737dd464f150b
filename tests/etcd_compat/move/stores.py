"""Three members of etcd, the three nodes that replace them, and their operator."""
import contextlib
import pathlib
import sys

import grpc

from support.lib.cluster import HOSTS, Cluster, EtcdCluster
from support.lib.etcd_clients import Grpc
from support.lib.ports import free_ports, port_of
from support.lib.process import Process, Service
from support.lib.timing import wait_for
from etcd_compat.move.command import ETCD_IS_DOWN, MOVED, NODES_ARE_DOWN, UNCHANGED, Command

PASSWORD = "of root"
STOP = "kill -KILL $(cat {name}.pids)"
START = "touch {name}.start"  # Stores.supervise is the service manager


def client_of(address, has_users, timeout=10, name="root", password=PASSWORD):
    client = Grpc(address, timeout=timeout)
    if has_users:
        client.options["metadata"] = [("token", client.call("Authenticate", name=name, password=password).token)]
    return client


def eventually(what, request):
    """Repeats a request until it has no error."""
    def attempt():
        try:
            return [request()]
        except grpc.RpcError as error:
            raise OSError(error) from error
    return wait_for(what, attempt)[0]


class Link(Process):
    """It has the client address that a member advertises."""

    def __init__(self, member, port):
        self.address = f"{member.etcd.rsplit(':', 1)[0]}:{port}"
        super().__init__(f"link-{member.name}", sys.executable, pathlib.Path(__file__).with_name("link.py"),
                         self.address, member.etcd, folder=member.folder)
        member.flags.append(f"--advertise-client-urls=http://{self.address}")

    def start(self):
        self.log.write_text("")
        return super().start()

    def is_ready(self):
        return "listening" in self.output()


class Stores(Service):
    def __init__(self, build, *etcd_flags, node_flags=(), has_links=False, keeps_addresses=True, hosts=HOSTS):
        """Only with addresses of its own can ConureDB serve beside an etcd that still runs."""
        self.etcd = EtcdCluster(build, "--bcrypt-cost=4", *etcd_flags, hosts=hosts)
        self.conure = Cluster(build, *node_flags, hosts=[], source="file", bootstrap="false", has_key=True,
                              etcd_trust_local_users="true")
        own_ports = free_ports(3) if self.etcd.ports else None  # on a single host, each node has its own
        for host, member in zip(hosts, self.etcd.nodes):
            ports = [port_of(each) for each in (member.etcd, member.raft, member.http)]
            self.conure.add(host=host, ports=ports if keeps_addresses else own_ports)
        self.links = [Link(member, *free_ports(1)) for member in self.etcd.nodes if has_links]
        self.build, self.folder, self.has_users, self.commands = build, self.etcd.folder, False, []
        self.addresses = sorted({*self.etcd.addresses, *self.conure.addresses})
        for node in self.conure.nodes:
            node.settings["seeds"] = [each.url for each in self.conure.nodes]
            node.command()  # writes the configuration
        self.target = self.conure.nodes[0]  # the command has its configuration
        self.standby = f"{build}/conure-launch standby --config {{name}}.yaml" if hosts[1:] else None
        for node in self.conure.nodes:
            (self.folder / node.config.name).symlink_to(node.config)

    def processes(self):
        return [*self.etcd.nodes, *self.conure.nodes, *self.commands]

    def start(self):
        self.start_etcd()

    def close(self):
        for process in *self.processes(), *self.links:
            process.kill()  # after SIGTERM, etcd's leader would look for a successor
        for each in *self.commands, *self.links, self.conure, self.etcd:
            each.close()

    def client(self, address, **options):
        return client_of(address, self.has_users, **options)

    def insist(self, cluster, operation):
        """Calls it with a client of the first node that runs, after a linearizable read: etcd lists leases locally."""
        def attempt():
            client = self.client(next(node.etcd for node in cluster.nodes if node.is_running()))
            client.call("Range", key=b"any")
            return operation(client)
        return eventually(f"a response of {cluster.name}", attempt)

    def call(self, cluster, name, /, **fields):
        return self.insist(cluster, lambda client: client.call(name, **fields))

    def leader(self):
        """The index of etcd's."""
        def leads(address):
            status = eventually("the status", lambda: self.client(address).call("Status"))
            return status.leader == status.header.member_id
        return wait_for("a leader", lambda: [index for index, each in enumerate(self.etcd.addresses) if leads(each)])[0]

    def add_user(self, name, password, *ranges):
        """With a role of the same name, which may read and write the ranges."""
        calls = [("AuthUserAdd", {"name": name, "password": password}), ("AuthRoleAdd", {"name": name}),
                 *(("AuthRoleGrantPermission", {"name": name, "perm": {"permType": "READWRITE", **each}})
                   for each in ranges),
                 ("AuthUserGrantRole", {"user": name, "role": name})]

        def call(client):
            try:
                client.call(method, **fields)
            except grpc.RpcError as error:
                if "already exists" not in error.details():  # from an attempt that has timed out
                    raise
        for method, fields in calls:
            self.insist(self.etcd, call)

    def enable_users(self):
        self.add_user("root", PASSWORD)
        Grpc(self.etcd.addresses[0]).call("AuthEnable")
        self.has_users = True

    # ---- the service manager ----

    def note_pids(self):
        for index, member in enumerate(self.etcd.nodes):
            pids = [each.child.pid for each in (member, *self.links[index:index + 1]) if each.is_running()]
            (self.folder / f"{member.name}.pids").write_text(" ".join(map(str, pids)))

    def start_etcd(self):
        """Starts the members that do not run. Their /health fails under the fence, so this waits for a read."""
        for member in self.etcd.nodes:
            if not member.is_running():
                member.spawn()
        self.start_links()
        for member in self.etcd.nodes:
            eventually("a read", lambda: self.client(member.etcd).call("Range", key=b"any"))

    def start_links(self):
        for link in self.links:
            if not link.is_running():
                link.start()
        self.note_pids()

    def kill_links(self):
        for link in self.links:
            link.kill()
        self.note_pids()

    def start_nodes(self):
        for node in self.conure.nodes:
            if not node.is_running():
                node.spawn()
        self.conure.wait_until_healthy()

    def standby_pid(self, index):
        """Once the checks have passed."""
        return int((self.conure.nodes[index].data / "run/standby.lock").read_text())

    def supervise(self):
        for node in self.conure.nodes:
            with contextlib.suppress(FileNotFoundError):
                (self.folder / f"{node.name}.start").unlink()
                node.spawn()

    # ---- the operator ----

    def run(self, *words):
        command = Command(*words, meanwhile=self.supervise, prefix=["env", f"--chdir={self.folder}"],
                          environment={"ETCDCTL_PASSWORD": PASSWORD} if self.has_users else {})
        self.commands.append(command.start())
        return command

    def move(self, *flags, stop=STOP, start=START, standby=None):
        """`standby` replaces the usual hook."""
        if hook := standby or self.standby:
            flags = "--standby", hook, *flags
        endpoints = [f"http://{link.address}" for link in self.links] or self.etcd.urls
        return self.run(f"{self.build}/conure-launch", "restore", "--follow", ",".join(endpoints), "--stop", stop,
                        "--start", start, "--config", self.target.config, *["--user", "root"] * self.has_users, *flags)

    def obey(self, command):
        """Does what the command says at its end, and nothing else. Returns the cluster that then serves."""
        code, undo = command.finish(), command.undo_command()
        if code == MOVED:
            return self.conure
        if code < 0 and undo:  # it was killed
            command = self.run("sh", "-c", undo)
            code = command.finish()
            assert code != UNCHANGED, "--undo has refused"
        if code == ETCD_IS_DOWN:
            assert "Start its members, and run" in command.output()
            self.start_etcd()
            assert self.run("sh", "-c", command.undo_command()).finish() == 0, "--undo has failed"
        elif code == NODES_ARE_DOWN:
            assert "start the ConureDB nodes" in command.output()
            self.start_nodes()
            return self.conure
        else:
            assert code <= UNCHANGED, f"exit code {code}"
        if "To remove it later, run" in command.output():
            assert self.run("sh", "-c", undo).finish() == 0, "--undo has failed"
        return self.etcd
