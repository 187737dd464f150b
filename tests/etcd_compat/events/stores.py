"""Three members of etcd or of ConureDB, and what an operator does to them."""
import contextlib
import functools
import subprocess

from clients import Failure, Grpc
from support.lib.cluster import Cluster, EtcdCluster
from support.lib.node import STABLE_LEADER
from support.lib.process import frozen
from support.lib.timing import PATIENCE_S, wait_for

PROGRESS_INTERVAL = "500ms"


class Store:
    def enter(self, mesh, hosts):
        """Before the start, moves the members to these hosts of a distance.Mesh."""
        self.mesh, self.machines = mesh, hosts
        self.nodes.clear()
        for host in hosts:
            self.add(*self.REMOTE, host=host.address, prefix=host.prefix, ports=self.ports)

    def shape(self, round_trip_s, indexes=(0, 1, 2)):
        """Changes the links of these members. With a negative time, all packets are lost."""
        for index in indexes:
            self.mesh.shape(round_trip_s, host=self.machines[index])

    @functools.cached_property
    def operator(self):
        return Grpc(*self.addresses)

    def close(self):
        """Members of etcd that stop together would wait for each other."""
        for node in self.nodes:
            node.kill()
        super().close()

    def do(self, method, /, **fields):
        """A request that sets a scenario up, and is not compared. It is repeated until it succeeds."""
        def attempt():
            try:
                return self.operator.call(method, **fields)
            except Failure as error:
                raise OSError(error) from None
        return wait_for(method, attempt)

    def wait_until_applied(self):
        """Afterwards, each member has applied all earlier changes."""
        for node in self.nodes:
            headers = {"Authorization": self.operator.token} if self.operator.token else {}
            wait_for("a linearizable read", lambda: node.v3("kv/range", headers, key=b"any"))

    def follower(self):
        return (self.leader() + 1) % len(self.nodes)

    def member_id(self, index):
        return int(self.nodes[index].v3("maintenance/status")["header"]["member_id"])

    def move_leader(self):
        target = self.follower()

        def has_moved():
            if (leader := self.leader()) == target:
                return True
            self.nodes[leader].v3("maintenance/transfer-leadership", targetID=self.member_id(target))
        wait_for("the new leader", has_moved)

    def stop_and_start(self, index, while_stopping=lambda: None):
        self.nodes[index].child.terminate()
        while_stopping()
        self.nodes[index].child.wait(PATIENCE_S)
        self.revive(index)
        self.wait_until_healthy()

    def add_member(self):
        node = self.add(*self.JOIN, host=self.hosts[0])
        member = self.do("MemberAdd", peerURLs=[f"http://{node.raft}"], isLearner=True).member.ID
        node.spawn()
        self.do("MemberPromote", ID=member)
        self.wait_until_healthy()

    def remove_member(self, index):
        """Returns the node, whose program is not stopped."""
        member, node = self.member_id(index), self.nodes.pop(index)
        del self.operator
        self.do("MemberRemove", ID=member)
        self.wait_until_healthy()
        return node


class Etcd(Store, EtcdCluster):
    name, JOIN = "etcd", ["--initial-cluster-state=existing"]
    REMOTE = ["--pre-vote"]  # the default since etcd 3.5

    def __init__(self, _, has_stable_leader):
        super().__init__(None, "--bcrypt-cost=4", "--strict-reconfig-check=false",
                         f"--experimental-watch-progress-notify-interval={PROGRESS_INTERVAL}",
                         *["--election-timeout=5000"] * has_stable_leader)

    def reload(self, **_):
        """etcd has no such command."""

    def count_processes(self, _):
        return 1

    def one_process_accepts(self, *_):
        return contextlib.nullcontext()


class ConureDB(Store, Cluster):
    name, JOIN, REMOTE = "ConureDB", [], ["--insecure"]

    def __init__(self, build, has_stable_leader):
        super().__init__(build, *STABLE_LEADER * has_stable_leader, source="file", etcd_processes=2,
                         etcd_progress_interval=PROGRESS_INTERVAL)

    def make_node(self, *flags, **options):
        return super().make_node(*flags, seeds=[self.nodes[0].url] if self.nodes else None, **options)

    def reload(self, **settings):
        """On all nodes at once."""
        for node in self.nodes:
            node.settings |= settings
        commands = [subprocess.Popen([launch, "reload", *flags], stdout=subprocess.PIPE, text=True)
                    for launch, *flags in [node.command() for node in self.nodes]]
        for command in commands:
            assert "applied" in (output := command.communicate()[0]), output
        self.wait_until_healthy()

    def count_processes(self, index):
        return len(self.nodes[index].pids("etcdd"))

    def one_process_accepts(self, index, number=0):
        """Meanwhile, all new connections to the node go to the same etcdd, as when the others are busy."""
        pids = list(self.nodes[index].pids("etcdd"))
        return frozen(*pids[:number], *pids[number + 1:])
