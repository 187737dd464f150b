"""One cell of the sweep of network disturbances. It is started as sweep_cell.py is.

usage: network_cell.py BUILD|etcd PARENT/CELL SEED

A cell is a generator that changes the network, and yields the seconds until its next step.
"""
import contextlib
import http.client
import itertools
import os
import pathlib
import random
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from clients import in_background
from support.lib.distance import Mesh
from support.lib.process import send
from sweep_cell import ROLES, run_cell, scene_in_memory
from system.robustness.network import make_hosts

NEAR_S = 0.02  # the round trip of a link that is not disturbed
DOWN = -1
MEGABIT = 1e6 / 8
DEEP_QUEUE_S = 0.3
LARGE_BYTES = 500_000
SESSION_S = 5


class Network:
    """What a cell can do."""

    def __init__(self, scene, mesh, seed):
        self.scene, self.random, self.ended_sessions = scene, random.Random(seed), []
        self.mesh, self.nodes, (self.leader, self.follower, _) = mesh, scene.nodes, scene.nodes
        self.writers, self.large_writes = ThreadPoolExecutor(32), []

    def write_large(self, number):
        try:
            return "header" in self.leader.v3("kv/put", key=b"large/%d" % number, value=os.urandom(LARGE_BYTES))
        except (OSError, http.client.HTTPException):
            return False

    def burst(self, count):
        """Sends large values to the first leader, all at once and without retries."""
        for _ in range(count):
            self.large_writes.append(self.writers.submit(self.write_large, len(self.large_writes)))

    def keep_session(self, client, pause_s):
        time.sleep(pause_s)
        while True:
            if client.send("hold", SESSION_S) == "ok":
                self.ended_sessions.append(client.name)

    def open_sessions(self):
        """Each client keeps a short lease alive, and takes a new one whenever its library has given that one up."""
        for client in self.scene.clients:
            in_background(self.keep_session, client, self.random.uniform(0, 2))

    def drains(self):
        """How often a node has sent the clients of its etcd port away."""
        return sum(node.output().count("daemon=etcdd event=clients_sent_away") for node in self.nodes)

    def heal(self):
        self.mesh.shape(NEAR_S)
        for node in self.nodes:
            send(node.pids(), signal.SIGCONT)


def delay_spikes(network):
    """A queue fills in a second, stays full for four, and drains in one."""
    for _ in range(3):
        yield 3
        for step in *range(1, 10), *[10] * 41, *range(9, -1, -1):
            network.mesh.shape(max(NEAR_S, 0.12 * step))
            yield 0.1
        yield 4


def sudden_spikes(network):
    """A route changes to a long detour and back. The spikes meet the timers in random phases."""
    network.open_sessions()
    for _ in range(4):
        yield network.random.uniform(2, 3)
        network.mesh.shape(1.2)
        yield 4
        network.mesh.shape(NEAR_S)
        yield 3


def stalled_cpus(network):
    """The nodes take turns, so no message is answered at once."""
    for node in network.nodes:
        send(node.pids(), signal.SIGSTOP)
    for node in itertools.cycle(network.nodes):
        send(node.pids(), signal.SIGCONT)
        yield 0.3
        send(node.pids(), signal.SIGSTOP)
        yield 1 / 3 - 0.3


def outage(network, seconds, round_trip_s):
    network.mesh.shape(DOWN, host=network.follower.host)
    yield seconds
    network.mesh.shape(round_trip_s, host=network.follower.host)


def short_outages(network):
    for seconds in [0.8, 1.2] * 3:
        yield 5
        yield from outage(network, seconds, NEAR_S)


def far_outage(network):
    network.mesh.shape(0.55, host=network.follower.host)
    yield 5
    yield from outage(network, 2, 0.55)


def thin_follower(network):
    """The link needs 16 seconds for each burst, so the follower is behind for more than two lives of a lease."""
    network.mesh.shape(NEAR_S, 2 * MEGABIT, DEEP_QUEUE_S, host=network.follower.host)
    for pause in 2, 10:
        yield pause
        network.burst(8)


def thin_leader(network):
    """The link needs six seconds for each burst, and other writes have to wait."""
    network.mesh.shape(NEAR_S, 4 * MEGABIT, DEEP_QUEUE_S, host=network.leader.host)
    for pause in 2, 12, 12:
        yield pause
        network.burst(6)


def forgetful_firewall(network):
    for pause in 3, 12, 12:
        yield pause
        network.mesh.forget_connections()


CELLS = {"spikes": (delay_spikes, ROLES), "sudden-spikes": (sudden_spikes, ROLES),  # with the roles that they affect
         "stalled-cpus": (stalled_cpus, ROLES),
         "short-outages": (short_outages, ["follower1"]), "far-outage": (far_outage, ["follower1"]),
         "thin-follower": (thin_follower, ["follower1"]), "thin-leader": (thin_leader, ["leader"]),
         "firewall": (forgetful_firewall, ROLES)}


def play(steps, is_over):
    """A late step does not shift the following ones."""
    due = time.monotonic()
    for pause in steps:
        due += pause
        if is_over.wait(due - time.monotonic()):
            return


@contextlib.contextmanager
def disturbance(network, cell):
    figures, is_over, before = {}, threading.Event(), network.mesh.sent_bytes()
    drains = network.drains()
    player = ThreadPoolExecutor(1).submit(play, cell(network), is_over)
    try:
        yield figures
    finally:
        is_over.set()
    player.result()
    figures["megabytes"] = round((network.mesh.sent_bytes() - before) / 1e6, 1)
    figures["drains"] = network.drains() - drains
    figures["ended sessions"] = len(network.ended_sessions)
    assert figures["megabytes"], "the packets between members bypass the router"
    network.heal()
    figures["failed large writes"] = sum(not write.result() for write in network.large_writes)


def main(server, folder, seed):
    hosts, (cell, affected) = make_hosts(3, False), CELLS[folder.name]
    mesh = Mesh(hosts)
    mesh.shape(NEAR_S)
    scene = scene_in_memory(server, hosts, folder, has_key=True)
    run_cell(scene, folder, seed, affected, disturbance(Network(scene, mesh, seed), cell))


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3])
