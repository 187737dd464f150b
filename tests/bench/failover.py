#!/usr/bin/env python3
"""Measures how long the failure of one node of three disturbs its clients. README.md has the method.

It needs network namespaces, and the packages of: sh deploy/packages.sh etcd go
"""
import argparse
import contextlib
import dataclasses
import itertools
import math
import os
import pathlib
import random
import shutil
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

from support.lib.cluster import Cluster, EtcdCluster
from support.lib.node import Member, output_of
from support.lib.process import frozen
from support.lib.timing import wait_for
from system.ailments.clients import STALL_S, Go, in_background
from system.robustness.network import make_hosts

PORTS = 2379, 7001, 8081
INTERVAL_S = 0.01  # between the writes of a client, and so the precision of a result
REST_S = 3  # after a recovery, because a node that has just started gives up sooner
CLEAN_S = 2  # without a failed or slow write, after which a client has left a node
LIMIT_S = 30


@dataclasses.dataclass
class Write:
    begun: float
    acknowledged: float = math.inf


class Writer(Go):
    """Writes at a fixed rate, without waiting for responses, so no result depends on its timeout."""
    numbers = itertools.count()

    def __init__(self, nodes: list[Member]) -> None:
        self.name, self.writes, self.is_over = f"writer{next(self.numbers)}", [], threading.Event()
        super().__init__(nodes)
        assert self.request("write", self.key_for("write")) == "ok"
        self.writer = in_background(self.keep_writing)

    def keep_writing(self) -> None:
        while not self.is_over.wait(INTERVAL_S):
            self.writes.append(Write(time.monotonic()))
            in_background(self.write, self.writes[-1], self.key_for("write"))

    def write(self, write: Write, key: str) -> None:
        with contextlib.suppress(BrokenPipeError):  # after close
            if self.send("write", key) == "ok":
                write.acknowledged = time.monotonic()

    def close(self) -> None:
        self.is_over.set()
        self.writer.join()
        self.process.close()

    def resumed_at(self, since: float) -> float:
        """The first acknowledgement of a write that began after this time."""
        return min((write.acknowledged for write in self.writes if write.begun > since), default=math.inf)

    def left_at(self, since: float) -> float:
        """The beginning of the last write that failed or was slow, once no other has followed it."""
        decided = time.monotonic() - STALL_S
        last = max([since, *(write.begun for write in self.writes
                             if write.begun < decided and write.acknowledged > write.begun + STALL_S)])
        return last if decided > last + CLEAN_S else math.inf


@contextlib.contextmanager
def writing(*endpoints: list[Member]) -> Iterator[list[Writer]]:
    with contextlib.ExitStack() as stack:
        writers = [stack.enter_context(contextlib.closing(Writer(nodes))) for nodes in endpoints]
        time.sleep(random.uniform(0.2, 0.4))  # so that the failure does not keep step with heartbeats
        yield writers


@contextlib.contextmanager
def partitioned(node: Member, others: list[Member]) -> Iterator[None]:
    pairs = [pair for other in others for pair in itertools.permutations((node.host, other.host))]
    for source, destination in pairs:
        source.cut(destination)
    yield
    for source, destination in pairs:
        source.heal(destination)


def seconds_until(moment, writers: list[Writer], begun: float) -> float:
    """From `begun` to the latest of the writers' moments. The failure is complete when this is called."""
    since = time.monotonic()
    while (end := max(moment(writer, since) for writer in writers)) == math.inf and time.monotonic() < begun + LIMIT_S:
        time.sleep(0.1)
    return end - begun


def leader_exits(leader: Member, followers: list[Member]) -> float:
    with writing(*([node] for node in followers)) as writers:
        begun = time.monotonic()
        leader.kill()
        return seconds_until(Writer.resumed_at, writers, begun)


def machine_dies(leader: Member, followers: list[Member]) -> float:
    with writing(*([node] for node in followers)) as writers:
        begun = time.monotonic()
        with frozen(*leader.pids()), partitioned(leader, followers):
            seconds = seconds_until(Writer.resumed_at, writers, begun)
            leader.kill()
    return seconds


def node_is_partitioned(node: Member, others: list[Member]) -> float:
    with writing([node, *others]) as writers:
        begun = time.monotonic()
        with partitioned(node, others):
            return seconds_until(Writer.left_at, writers, begun)


# The function, the node's distance from the leader in the list, and whether etcd takes part: its clients never leave.
FAILURES = {"Writes pause after the leader's processes exit": (leader_exits, 0, True),
            "Writes pause after the leader's machine dies": (machine_dies, 0, True),
            "Clients leave a partitioned leader": (node_is_partitioned, 0, False),
            "Clients leave a partitioned follower": (node_is_partitioned, 1, False)}


class Contender:
    """One program's cluster, which recovers during the turns of the others."""

    def __init__(self, name: str, cluster: Cluster, hosts: list) -> None:
        self.name, self.cluster, self.seconds = name, cluster, {failure: [] for failure in FAILURES}
        for host in hosts:
            cluster.add(host=host.address, prefix=host.prefix, ports=PORTS).host = host
        self.recovered_at = math.inf

    def recover(self) -> None:
        for node in self.cluster.nodes:
            if not node.is_running():
                node.spawn()
        self.cluster.wait_until_healthy()
        self.recovered_at = time.monotonic()

    def take_turn(self, failure: str) -> None:
        function, distance, has_etcd = FAILURES[failure]
        if isinstance(self.cluster, EtcdCluster) and not has_etcd:
            return
        self.finish_recovery()
        time.sleep(max(0, self.recovered_at + REST_S - time.monotonic()))
        node = self.cluster.nodes[self.cluster.leader() - distance]
        self.seconds[failure].append(function(node, [each for each in self.cluster.nodes if each is not node]))
        print(f"{self.name}: {failure}: {text_of(self.seconds[failure][-1])}", flush=True)
        self.recovered_at = math.inf
        in_background(self.recover)

    def finish_recovery(self) -> None:
        wait_for(f"the recovery of {self.name}", lambda: self.recovered_at < math.inf)


def text_of(seconds: float) -> str:
    return f"{seconds:.2f}" if seconds < math.inf else f"over {LIMIT_S}"


def print_table(contenders: list[Contender]) -> None:
    print("\n| seconds: median (maximum) |", *(f"{each.name} |" for each in contenders))
    print("|---|" + "--:|" * len(contenders))
    for failure in FAILURES:
        rounds = [each.seconds[failure] for each in contenders]
        print(f"| {failure} |", *(f"{text_of(statistics.median(seconds))} ({text_of(max(seconds))}) |" if seconds
                                  else "|" for seconds in rounds))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("--previous", type=os.path.abspath, metavar="BUILD", help="adds another build to the turns")
    parser.add_argument("--no-etcd", action="store_true", help="leaves out the etcd on the PATH")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error(f"--rounds: invalid value {options.rounds}: use 1 or more")
    if missing := [program for program in ["go"] + ["etcd"] * (not options.no_etcd) if not shutil.which(program)]:
        sys.exit(f"no {', '.join(missing)}; run: sh deploy/packages.sh etcd go")
    hosts = make_hosts(9, False)
    if not hosts[0].can_partition:
        sys.exit(77)
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="conure-failover-")))
        Go.build(folder)
        Go.program = folder / "client"
        clusters = [("ConureDB " + output_of(f"{build}/conure-launch", "--version").split()[1],
                     Cluster(build, "--insecure", hosts=[], has_key=True, parent=folder))
                    for build in (options.build, options.previous) if build]
        if not options.no_etcd:
            clusters.append(("etcd " + output_of("etcd", "--version").split()[2],
                             EtcdCluster(None, "--pre-vote", hosts=[], parent=folder)))
        contenders = [Contender(name, cluster, hosts[3 * i:][:3]) for i, (name, cluster) in enumerate(clusters)]
        for contender in contenders:
            contender.cluster.expect_limits("read_time", "write_time", "backlog")  # in the outages
            stack.enter_context(contender.cluster)
            contender.recover()
        for _, failure, contender in itertools.product(range(options.rounds), FAILURES, contenders):
            contender.take_turn(failure)
        print_table(contenders)
        for contender in contenders:
            contender.finish_recovery()


if __name__ == "__main__":
    main()
