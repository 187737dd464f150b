#!/usr/bin/env python3
"""Runs one large store through its life, for ConureDB and then for etcd. See ../README.md.

A writer sends 100 small puts a second during each step. Each step appends a line of JSON to INTO/scale.jsonl.
The disk needs space for four times the data. Needs golang-go and golang-etcd-server-dev.
"""
import argparse
import contextlib
import json
import os
import pathlib
import select
import shutil
import sys
import tempfile
import time
from typing import Any, Callable, Generator, Iterator

import processes
from support.lib.cluster import HOSTS, Cluster
from processes import Figures
from etcd_compat.programs import debian_etcd

OBJECT_BYTES = 5000
OVERWRITTEN = 0.1  # of the objects
RESERVE_BYTES = 6 << 30  # with less free disk space, a step is given up
SETTLE_S = 5  # for the work that a store does after its response
ETCD_FLAGS = ["--quota-backend-bytes=68719476736", "--backend-bbolt-freelist-type=map"]
# etcd keeps its log in memory. Both are kubeadm's 10,000 writes, because objects arrive in transactions of 50.
ETCD_FILLING, ETCD_SERVING = "--snapshot-count=200", "--snapshot-count=10000"

Step = Generator[Figures, None, None]  # yields while it waits, so that the caller can take samples and end it


def files(folder: pathlib.Path) -> list[pathlib.Path]:
    return [path for path in folder.rglob("*") if path.is_file() and not path.is_symlink()]


def disk_gb(folder: pathlib.Path) -> float:
    blocks = {}
    for path in files(folder):
        with contextlib.suppress(FileNotFoundError):
            status = path.stat()
            blocks[status.st_ino] = status.st_blocks
    return sum(blocks.values()) * 512 / 1e9


def evict(folder: pathlib.Path) -> None:
    for path in files(folder):
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def until(condition: Callable[[], Any]) -> Step:
    while True:
        with contextlib.suppress(OSError):
            if condition():
                return
        yield {}
        time.sleep(0.1)


class Life:
    def __init__(self, store: Cluster, program: pathlib.Path, options: argparse.Namespace) -> None:
        self.store, self.node, self.options = store, store.nodes[0], options
        self.objects = round(options.gb * 1e9 / OBJECT_BYTES)
        self.client, self.writer = processes.Client(program), processes.Client(program)

    def close(self) -> None:
        self.client.close()
        self.writer.close()
        for node in self.store.nodes:
            if node.is_running():
                node.kill()

    def ask(self, client: processes.Client, do: str, **more: Any) -> Step:
        client.send({"do": do, "endpoints": [self.node.etcd_url], "objects": self.objects, "patience": 30, **more})
        while not select.select([client.child.stdout], [], [], processes.SAMPLE_S)[0]:
            yield {}
        figures = client.receive()
        if "error" in figures:
            raise RuntimeError(figures["error"])
        yield figures

    def fill(self) -> Step:
        return self.ask(self.client, "put", overwrites=self.objects)

    def crash(self) -> None:
        """Under the writes of two clients."""
        list(self.ask(self.writer, "start writer"))
        self.client.send({"do": "put", "endpoints": [self.node.etcd_url], "objects": self.objects,
                          "overwrites": self.objects})
        time.sleep(1)
        self.close()
        evict(self.node.data)
        self.node.flags = [ETCD_SERVING if flag == ETCD_FILLING else flag for flag in self.node.flags]

    def start(self) -> Step:
        self.node.spawn()
        return until(self.node.is_ready)

    def list_all(self) -> Step:
        return self.ask(self.client, "list", seconds=self.options.list_seconds)

    def backup(self) -> Step:
        return self.ask(self.client, "backup")

    def overwrite(self) -> Step:
        return self.ask(self.client, "put", overwrites=round(self.objects * OVERWRITTEN))

    def compact(self) -> Step:
        start = time.monotonic()
        yield from self.ask(self.client, "compact")
        answered = time.monotonic()
        yield from until(lambda: time.monotonic() > answered + SETTLE_S)
        yield {"seconds": answered - start}

    def create_leases(self) -> Step:
        return self.ask(self.client, "leases", seconds=0)

    def update_leases(self) -> Step:
        return self.ask(self.client, "leases", seconds=self.options.lease_seconds)

    def change_member(self, how: str, **fields: Any) -> Figures:
        with self.node.urlopen(f"{self.node.url}/v3/cluster/member/{how}", json.dumps(fields)) as response:
            return json.load(response)

    def join(self) -> Step:
        """Until the new member votes and serves."""
        new = self.store.add(host=HOSTS[1])
        if self.store.name == "etcd":
            new.flags = [*self.node.flags, "--initial-cluster-state=existing"]
            learner = self.change_member("add", peerURLs=[new.peer_url()], isLearner=True)["member"]["ID"]
            new.spawn()
            yield from until(lambda: self.change_member("promote", ID=learner))
        else:
            new.spawn()
            yield from until(lambda: self.node.voters() == 2)
        yield from until(new.is_ready)

    def sample(self, peaks: Figures, cpu: dict[int, float]) -> None:
        """Memory is the sum of all members."""
        with contextlib.suppress(OSError):  # a process has just ended
            cpu |= {pid: processes.cpu_s([pid]) for pid in self.store.pids()}
            now = {"anonymous_mib": self.store.memory_kib()[1] / 1024, "peak_disk_gb": disk_gb(self.store.folder),
                   "load": os.getloadavg()[0]}
            peaks |= {name: max(value, peaks.get(name, 0)) for name, value in now.items()}

    def history(self) -> Figures:
        with contextlib.suppress(OSError):
            if self.store.name == "conure":
                return {"history_bytes": self.node.figures().get("conure_store_history_bytes")}
        return {}

    def measure(self, step: Callable[[], Step]) -> Figures:
        figures: Figures = {}
        cpu: dict[int, float] = {}
        if is_serving := self.node.is_running():
            self.sample({}, cpu)
            list(self.ask(self.writer, "start writer"))
        before, start, sampled = sum(cpu.values()), time.monotonic(), 0.0
        try:
            for found in step():
                figures |= found
                if time.monotonic() > sampled + 0.5:
                    self.sample(figures, cpu)
                    sampled = time.monotonic()
                if time.monotonic() > start + self.options.limit:
                    raise RuntimeError(f"not finished after {self.options.limit:.0f} s")
                if processes.available_mib() < processes.RESERVE_MIB:
                    raise RuntimeError("out of memory")
                if shutil.disk_usage(self.store.folder).free < RESERVE_BYTES:
                    raise RuntimeError("out of disk space")
        except (OSError, RuntimeError) as error:
            figures["error"] = str(error)
            self.client.close()
        figures.setdefault("seconds", time.monotonic() - start)
        self.sample(figures, cpu)
        if is_serving:
            figures |= list(self.ask(self.writer, "stop writer"))[-1]
        return figures | {"cpu_s": sum(cpu.values()) - before, "disk_gb": disk_gb(self.node.data)} | self.history()

    def steps(self) -> Iterator[Figures]:
        steps = {"fill": self.fill, "start": self.start, "cold list": self.list_all, "warm list": self.list_all,
                 "backup": self.backup, "first compaction": self.compact, "overwrites": self.overwrite,
                 "compaction": self.compact, "new leases": self.create_leases, "lease updates": self.update_leases,
                 "new member": self.join}
        for name, step in steps.items():
            if name == "start":
                self.crash()
            if name == "warm list":
                processes.warm(self.store)
            figures = self.measure(step)
            yield {"store": self.store.name, "gb": self.options.gb, "step": name} | figures
            if "error" in figures and name in ("fill", "start"):
                return


def parse() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).absolute()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--build", type=path, default="build")
    add("--into", type=path, help="for the results, the logs and the stores' data (BUILD/bench)")
    add("--etcd", type=path, help="the program (that of Debian unstable, unpacked into BUILD/installed)")
    add("--stores", nargs="+", choices=("conure", "etcd"), default=["conure", "etcd"])
    add("--gb", type=float, default=10, help="of values (10)")
    add("--limit", type=float, default=600, help="seconds after which a step is given up (600)")
    add("--list-seconds", type=float, default=180, help="after which a list reports how far it came (180)")
    add("--lease-seconds", type=float, default=20, help="(20)")
    return parser.parse_args()


def main() -> int:
    options, has_failed = parse(), False
    into = options.into or options.build / "bench"
    into.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="scale-", dir=into) as folder, open(into / "scale.jsonl", "a") as results:
        client = processes.build_go("load", pathlib.Path(folder))
        for name in options.stores:
            program = options.etcd or debian_etcd.install(options.build) if name == "etcd" else None
            flags = [*ETCD_FLAGS, ETCD_FILLING] if program else []
            with processes.make_store(name, 1, program, options.build, *flags, parent=folder) as store, \
                    contextlib.closing(Life(store, client, options)) as life:
                for row in life.steps():
                    line = json.dumps({key: round(each, 2) if isinstance(each, float) else each
                                       for key, each in row.items()})
                    print(line, flush=True)
                    print(line, file=results, flush=True)
                    has_failed |= "error" in row or "unfinished" in row
                for log in filter(pathlib.Path.is_file, store.folder.iterdir()):
                    shutil.copy(log, into / f"scale-{name}-{log.name}")
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
