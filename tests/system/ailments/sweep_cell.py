"""One cell of the sweep of slow syncs, and what the cells of all sweeps share.

sweep.py starts this as process 1 of new namespaces, so its end cleans up everything.

usage: sweep_cell.py BUILD|etcd PARENT/CELL SEED

That folder gets the logs and result.json. PARENT has the Go client.
"""
import collections
import contextlib
import json
import os
import pathlib
import random
import shutil
import statistics
import sys
import time

from case import CLEAN_S, losses_of, print_disturbances
from clients import Go, in_background
from scene import Scene
from slow_syncs import SlowSyncs, host_of
from support.lib.limit_check import check_limits
from support.lib.node import output_of
from support.lib.process import OPEN
from support.lib.timing import wait_for
from system.robustness.network import make_hosts

SLOW_S = 40
RATE = 2  # writes of a client in a second, and as many reads
RENEWAL_PAUSE_S = 2
STALL_S, BETWEEN_STALLS_S = (0.5, 4), (2, 8)
ROLES = "leader", "follower1", "follower2"  # at the beginning
PLACES = {"follower": ROLES[1:2], "leader": ROLES[:1], "two": ROLES[:2], "all": ROLES}
CELLS = {f"{delay}-{place}": dict.fromkeys(roles, delay)
         for delay in (0.3, 0.7, 1.2, 2, 5, "stalls") for place, roles in PLACES.items()}
CELLS["mixed-all"] = dict(zip(ROLES, (1.2, 0.7, 0.7)))


class OpenLoop(Go):
    """Does not wait for a response before the next request, so a slow server gets as many as a fast one."""
    timeout_s, lease_s = 10, 15

    def __init__(self, name, nodes, seed):
        self.name, self.random = name, random.Random(f"{seed} client {name}")
        self.outcomes = []  # the verb, the result and the seconds
        super().__init__(nodes)
        in_background(self.keep_lease)

    def keep_lease(self):
        while True:
            super().request("renew", "-")
            time.sleep(RENEWAL_PAUSE_S)

    def request(self, verb, key):
        begun = time.monotonic()
        result = super().request(verb, key)
        self.outcomes.append((verb, result, time.monotonic() - begun))

    def work(self, seconds):
        """Each request has a random time within its interval; see PAUSE_S in clients.py."""
        self.outcomes, requests, begun = [], [], time.monotonic()
        for due, verb in sorted(((i + self.random.random()) / RATE, verb)
                                for i in range(seconds * RATE) for verb in ("write", "read")):
            time.sleep(max(0, begun + due - time.monotonic()))
            requests.append(in_background(self.request, verb, self.key_for(verb)))
        for request in requests:
            request.join()

    def summary(self):
        failures = [(verb, result) for verb, result, _ in self.outcomes if result != "ok"]
        latencies = [seconds for verb, result, seconds in self.outcomes if (verb, result) == ("write", "ok")]
        return {"failed_writes": sum(verb == "write" for verb, _ in failures),
                "failed_reads": sum(verb == "read" for verb, _ in failures),
                "median_write_s": round(statistics.median(latencies), 3) if latencies else None,
                "errors": collections.Counter(map(": ".join, failures))}


def random_stalls(seed):
    """A sync waits for the end of the current stall. So each server meets the same ones, however often it syncs."""
    chance, stalls, end = random.Random(seed), [], time.monotonic()
    while end < time.monotonic() + SLOW_S + OpenLoop.timeout_s:
        start = end + chance.uniform(*BETWEEN_STALLS_S)
        end = start + chance.uniform(*STALL_S)
        stalls.append((start, end))

    def delay():
        now = time.monotonic()
        return sum(end - now for start, end in stalls if start <= now < end)
    return delay


def delay_function(delay, seed):
    return random_stalls(seed) if delay == "stalls" else lambda: delay


def work(clients, seconds):
    for client in clients:
        client.writer = in_background(client.work, seconds)
    for client in clients:
        client.writer.join()


def term_of(scene):
    return wait_for("the term", lambda: max(int(node.v3("maintenance/status")["raftTerm"]) for node in scene.nodes))


@contextlib.contextmanager
def slowness(scene, syncs, delays, seed):
    hosts = {role: host_of(node.child.pid) for role, node in zip(ROLES, scene.nodes)}
    syncs.delays = {hosts[role]: delay_function(delay, f"{seed} {role}") for role, delay in delays.items()}
    figures = {}
    yield figures
    syncs.delays = {}
    delayed = figures["delayed_syncs"] = {role: syncs.delayed[hosts[role]] for role in delays}
    assert all(delayed.values()), f"a slow node had no delayed sync: {delayed}"


def measure(scene, clients, disturbance):
    def is_calm():
        work(clients, CLEAN_S)
        return all(result == "ok" for client in clients for _, result, _ in client.outcomes)
    wait_for("a calm start", is_calm)
    term = term_of(scene)
    assert scene.nodes[0].is_leader(), "the leader has changed before the disturbance"
    scene.begin()
    with disturbance as figures:
        work(clients, SLOW_S)
    scene.cluster.wait_until_healthy()
    elections, losses = term_of(scene) - term, losses_of(scene, clients)
    return {"elections": elections, **figures,
            "clients": {client.name: client.summary() | {"losses": losses[client.name]} for client in clients}}


def share_priority():
    """With autogroups, a nice value counts only within a session, and each program has its own; see sched(7)."""
    for process in OPEN:
        with contextlib.suppress(FileNotFoundError):
            pathlib.Path(f"/proc/{process.child.pid}/autogroup").write_text(str(os.nice(0)))


def scene_in_memory(server, hosts, folder, **options):
    (folder / "memory").mkdir()
    output_of("mount", "-t", "tmpfs", "memory", folder / "memory")
    Go.program = folder.parent / "client"
    return Scene(server, server == "etcd", "leader", hosts, folder / "memory", **options)


def run_cell(scene, folder, seed, affected, disturbance):
    """The disturbance is a context manager, whose value has further figures at its end. The watch and the renewals of
    the client with all endpoints begin on one of the affected roles."""
    nodes = dict(zip(ROLES, scene.nodes))
    affected_first = [nodes[role] for role in sorted(ROLES, key=lambda role: role not in affected)]
    scene.patient = affected_first[0]
    clients = [OpenLoop("all", affected_first, seed), *(OpenLoop(role, [node], seed) for role, node in nodes.items())]
    scene.clients = clients
    share_priority()
    result = {"error": "interrupted"}
    try:
        result = measure(scene, clients, disturbance)
        check_limits()
    except Exception as error:
        result = {"error": str(error)}
        raise
    finally:
        (folder / "result.json").write_text(json.dumps(result))
        print_disturbances(scene, clients)
        for log in scene.cluster.folder.glob("*.log"):
            shutil.copy(log, folder)
        OPEN.clear()  # they end with this process


def main(server, folder, seed):
    hosts, delays = make_hosts(3, False), CELLS[folder.name]
    syncs = SlowSyncs()
    scene = scene_in_memory(server, hosts, folder)
    run_cell(scene, folder, seed, delays, slowness(scene, syncs, delays, seed))


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3])
