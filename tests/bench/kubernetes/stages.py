"""The CPU time of the serial stages of a store: the parts of its work that cannot use a second core.

Each thread of ConureDB is a stage, and has a clock. etcd's stages are goroutines, which have none. The time of such a
stage is its share of etcd's CPU profile, multiplied by the CPU time of the process.
"""
import collections
import contextlib
import http.client
import re
import socket
import subprocess
import tempfile

import processes
from processes import Figures
from support.lib.cluster import Cluster
from support.lib.http_client import connect

# The first pattern that matches a stack names its stage. The garbage collector's work counts as parallel, also where a
# serial goroutine assists it. etcd's commit holds the lock that its apply needs, so these two are one stage.
GOROUTINES = {"profiler": r"runtime/pprof|http/pprof",
              "parallel": r"gcAssistAlloc",
              "writer": r"loopyWriter\)\.run",
              "reader": r"http2Server\)\.HandleStreams\n",
              "apply": r"fifo\)\.run|backend\)\.run",
              "log": r"raftNode\)\.start",
              "raft": r"\(\*node\)\.run",
              "read index": r"[lL]inearizableReadLoop"}
PER_CONNECTION = ("reader", "writer")
PROFILE_S = 3600  # it is ended earlier
LEAST_SHARE = 0.01  # of the total; a smaller stage cannot be the limit, and is not saved

Clocks = dict[tuple[str, str], float]  # see processes.clocks


def of_threads(before: Clocks, after: Clocks, pids: dict[int, str]) -> tuple[float, dict[str, float]]:
    """The seconds in total and of each thread. Threads of one role are numbered from the busiest: etcdd, etcdd #2.
    Those of a program that have ended count together, because only the program's clock has their time."""
    used = {key: seconds - before.get(key, 0) for key, seconds in after.items()}
    programs = {name: seconds for (name, thread), seconds in used.items() if not thread}
    ended, roles = dict(programs), collections.defaultdict(list)
    for (name, thread), seconds in used.items():
        if thread:
            roles[name if int(thread) in pids else f"{name} worker"].append(seconds)
            ended[name] -= seconds
    roles.update({f"{name} ended threads": [seconds] for name, seconds in ended.items()})
    return sum(programs.values()), {
        role.removeprefix("conure-") + f" #{rank}" * (rank > 1): seconds
        for role, times in roles.items() for rank, seconds in enumerate(sorted(times, reverse=True), 1)}


def count_samples(traces: str) -> collections.Counter[str]:
    """For each stage, from the output of `pprof -traces`."""
    samples: collections.Counter[str] = collections.Counter()
    for stack in re.split(r"-+\+-+\n", traces)[1:-1]:
        stage = next((name for name, pattern in GOROUTINES.items() if re.search(pattern, stack)), "parallel")
        samples[stage] += int(stack.split()[0])
    return samples


def of_goroutines(seconds: float, samples: collections.Counter[str],
                  connections: int) -> tuple[float, dict[str, float]]:
    """The seconds in total, without the profiler's, and of each stage."""
    times = {stage: seconds * count / samples.total() / (connections if stage in PER_CONNECTION else 1)
             for stage, count in samples.items() if stage != "parallel"}
    return seconds - times.pop("profiler", 0), times


class Threads:
    """Counts the CPU time of a ConureDB from its creation until `stop`."""

    def __init__(self, store: Cluster) -> None:
        self.pids = store.pids()
        self.before = processes.clocks(self.pids)

    def stop(self) -> None:
        self.after = processes.clocks(self.pids)

    def figures(self, requests: int, connections: int) -> Figures:
        return per_request(*of_threads(self.before, self.after, self.pids), requests)

    def close(self) -> None:
        pass


class Goroutines(Threads):
    """The same for an etcd with --enable-pprof."""

    def __init__(self, store: Cluster) -> None:
        node, = store.nodes
        self.connection = connect(node.http, node.context)
        self.connection.request("GET", f"/debug/pprof/profile?seconds={PROFILE_S}")
        super().__init__(store)

    def profile(self) -> bytes:
        """Go ends the profile and sends it when the client closes its half of the connection."""
        socket.socket.shutdown(self.connection.sock, socket.SHUT_WR)  # that of an SSLSocket would end TLS
        response = self.connection.getresponse()
        if response.status != 200:
            raise http.client.HTTPException(f"status {response.status}: {response.read().decode()}")
        return response.read()

    def figures(self, requests: int, connections: int) -> Figures:
        try:
            with tempfile.NamedTemporaryFile() as file:
                file.write(self.profile())
                file.flush()
                samples = count_samples(subprocess.check_output(
                    ["go", "tool", "pprof", "-traces", "-symbolize=none", "-sample_index=0", file.name], text=True))
        except (OSError, http.client.HTTPException, subprocess.CalledProcessError) as error:
            return {"error": f"cannot read its CPU profile: {error}"}
        if not samples.keys() & GOROUTINES.keys() - {"profiler", "parallel"}:
            return {"error": "its CPU profile has none of the goroutines that stages.py knows"}
        seconds, _ = of_threads(self.before, self.after, self.pids)
        return per_request(*of_goroutines(seconds, samples, connections), requests) | {"samples": samples.total()}

    def close(self) -> None:
        self.connection.close()


def per_request(total: float, times: dict[str, float], requests: int) -> Figures:
    return {"cpu_us": total * 1e6 / requests,
            "stages": {stage: float(f"{seconds * 1e6 / requests:.4g}") for stage, seconds in times.items()
                       if seconds >= total * LEAST_SHARE}}


def counter(store: Cluster) -> contextlib.closing[Threads]:
    return contextlib.closing((Goroutines if store.name == "etcd" else Threads)(store))
