#!/usr/bin/env python3
"""Runs one large store through its life, on a small machine with a cloud's disk. See ../README.md.

Each step appends a line of JSON to INTO/life.jsonl. The exit code is 1 if a step has failed.
Needs root, cgroups of version 1, zstd, golang-go and golang-etcd-server-dev.
"""
import argparse
import contextlib
import json
import math
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any, Generator

import cold
import life_table
import processes
import scale
from meter import Meter
from processes import Figures
from scale import Step, until
from support.lib.cluster import Cluster
from support.lib.node import Node
from support.lib.page_cache import Limits
from support.lib.ports import free_ports
from support.lib.process import Process
from support.lib.timing import wait_for

STEPS = ("load", "renew", "reboot", "serve", "scrub", "join", "delete", "shrink", "backup", "salvage", "restore")
WITH_WRITER = ("load", "renew", "serve", "scrub", "join", "backup", "delete", "shrink")
OBJECT_BYTES = 11 << 10  # the mean
PARTS, ATTEMPTS = 20, 5  # of the load and of the deletes, and for each part
COMPACTION_S = 300  # as Kubernetes' API server
QUIET_CHECKPOINTS = 4  # a file is truncated three checkpoints after its last pages were freed
FREED_MB = 24  # at most, by the writer in the last checkpoints
STUCK_S, STUCK_READS = 120, 10_000  # a file that does not shrink for so long, with fewer reads, never will


def expect(found: Any, expected: Any, what: str) -> None:
    if found != expected:
        raise RuntimeError(f"{what}: {found} instead of {expected}")


class Life(scale.Life):
    def __init__(self, folder: pathlib.Path, program: pathlib.Path, limits: dict[str, Limits],
                 options: argparse.Namespace) -> None:
        """The folder may have the store and the backup of an earlier run."""
        self.folder, self.limits, self.saved = folder, limits, folder / "state.json"
        self.backup_file = folder / "backup.zst"
        self.state = json.loads(self.saved.read_text()) if self.saved.exists() else {
            "gb": options.gb, "ports": free_ports(3), "objects": 0}
        store = Cluster(options.build, hosts=[], parent=folder)
        store.folder.rmdir()
        store.folder = folder
        store.add(ports=self.state["ports"], prefix=limits["n0"].prefix)
        super().__init__(store, program, options)
        self.objects = round(self.state["gb"] * 1e9 / OBJECT_BYTES)
        self.renewals = 0  # of the writer
        self.revision, self.compacted = 0, time.monotonic()

    # ---- parts of steps ----

    def remember(self, **changes: int) -> None:
        self.state |= changes
        self.saved.write_text(json.dumps(self.state))

    def check_keys(self, node: Node) -> None:
        expect(node.status()["keys"], self.state["objects"] + cold.NODES, f"keys of {node.name}")

    def write(self) -> int:
        """Returns the revision."""
        written = self.node.v3("kv/put", key=b"/registry/leases/kube-node-lease/00000000", value=b"renewed")
        return int(written["header"]["revision"])

    def compact_to_previous(self) -> None:
        """To the revision of the previous call. Two calls leave no history."""
        previous, self.revision = self.revision, 0  # a repeated compaction would be refused
        if previous:
            self.node.v3("kv/compaction", revision=previous)
        self.revision, self.compacted = self.write(), time.monotonic()

    def in_parts(self, do: str, count: int) -> Step:
        """A compaction follows each part, so that the history has the same share of a store of any size."""
        seconds, failures = [], []
        for part in range(PARTS):
            start, numbers = time.monotonic(), {"from": count * part // PARTS, "to": count * (part + 1) // PARTS}
            for attempt in range(1, ATTEMPTS + 1):
                try:
                    yield from self.ask(self.client, do, nodes=cold.NODES, **numbers)
                    self.compact_to_previous()
                    break
                except (OSError, RuntimeError) as error:
                    if attempt == ATTEMPTS:
                        raise
                    failures.append(str(error))
                    yield {"repeated_after": failures}
                    yield from until(self.node.is_ready)
            seconds.append(round(time.monotonic() - start, 1))
            yield {"parts_s": seconds}

    def tool(self, name: str, *words: Any, prefix: Any = (), **options: Any) -> Generator[Figures, None, str]:
        """Returns its output. The options are those of subprocess.Popen."""
        tool = Process(name, self.options.build / words[0], *words[1:], folder=self.folder, prefix=prefix)
        tool.log.unlink(missing_ok=True)
        with contextlib.closing(tool.spawn(**options)):
            child: Any = tool.child
            while not (ended := os.wait4(child.pid, os.WNOHANG))[0]:
                yield {}
                time.sleep(0.05)
            child.returncode = os.waitstatus_to_exitcode(ended[1])
        self.meter.add_tool(name, ended[0], ended[2])
        expect(child.returncode, 0, f"{tool.output()[-500:]}\nexit code")
        return tool.output()

    def shell(self, *words: str, **options: Any) -> Generator[Figures, None, str]:
        return self.tool(words[0], "conure-repl", f"--data-dir={self.node.data}", f"--timeout={self.options.limit}s",
                         *words, **options)

    def create(self, name: str, objects: int, *source: Any) -> Generator[Figures, None, str]:
        """Creates a data directory with a cold page cache, and deletes it again."""
        target = self.folder / "created"
        try:
            scale.evict(self.folder)
            self.start_meter()
            output = yield from self.tool(name, "conure-launch", "restore", *source, f"--data-dir={target}",
                                          prefix=self.node.prefix)
            yield self.meter.figures() | {"objects": objects, "file_mb": file_mb(target)}
        finally:
            shutil.rmtree(target, ignore_errors=True)
        expect(f"Restored {objects + cold.NODES} keys" in output, True, output)
        return output

    def start_meter(self) -> None:
        self.meter = Meter(self.store.nodes, self.limits, self.folder)

    def is_ready(self, node: Node) -> bool:
        expect(node.is_running(), True, f"{node.name} is running")
        return node.is_ready()

    def boot(self) -> Step:
        """Unless it runs. Cached pages would not count as the node's memory."""
        if not self.node.is_running():
            scale.evict(self.folder)
            self.node.spawn()
        yield from until(lambda: self.is_ready(self.node))

    # ---- steps; one that yields the meter's figures excludes the work that follows ----

    def load(self) -> Step:
        expect(self.state["objects"], 0, "objects before the load")
        yield from self.ask(self.client, "renew", nodes=cold.NODES, to=cold.NODES)
        yield from self.in_parts("put mixed", self.objects)
        self.remember(objects=self.objects)
        self.check_keys(self.node)

    def renew(self) -> Step:
        """Fills the log of the memtable, as the writer would in about ten minutes."""
        yield from self.in_parts("renew", max(cold.renewals(self.state["objects"] * OBJECT_BYTES) - self.renewals, 0))
        self.check_keys(self.node)

    def reboot(self) -> Step:
        yield from self.boot()
        yield from self.ask(self.writer, "start writer", nodes=cold.NODES)
        time.sleep(1)
        self.close()
        scale.evict(self.folder)
        time.sleep(cold.SETTLE_S)
        self.start_meter()
        yield from self.boot()
        yield {"ready_s": self.meter.figures()["seconds"]}
        yield from until(self.write)
        self.check_keys(self.node)

    def serve(self) -> Step:
        """Only the writer."""
        end = time.monotonic() + self.options.serve_seconds
        yield from until(lambda: time.monotonic() > end)

    def scrub(self) -> Step:
        output = yield from self.shell("scrub")
        expect(output.splitlines()[-1], "n0: clean", "scrub")

    def join(self) -> Step:
        new = self.store.add(prefix=self.limits["n1"].prefix)
        try:
            new.spawn()
            yield from until(lambda: self.is_ready(new) and self.node.voters() == 2)
            yield self.meter.figures() | {"file_mb": file_mb(new.data)}
            self.check_keys(new)
        finally:
            with contextlib.suppress(subprocess.CalledProcessError):  # it has not become a member
                self.node.shell("remove", new.name)
            self.store.nodes.pop().kill()
            new.close()
        expect(self.node.voters(), 1, "voters after the removal")

    def backup(self) -> Step:
        """The compressed backup takes no space while it waits for the restore, which verifies it."""
        self.remember(saved_objects=0)
        with subprocess.Popen(["zstd", "-1qfo", self.backup_file], stdin=subprocess.PIPE) as zstd:
            yield from self.shell("backup", "-", stdout=zstd.stdin)
        expect(zstd.returncode, 0, "exit code of zstd")
        self.remember(saved_objects=self.state["objects"])

    def delete(self) -> Step:
        expect(self.state["objects"], self.objects, "objects before the deletes")
        yield from self.in_parts("delete scattered", self.objects // 2)
        self.remember(objects=self.objects - self.objects // 2)
        self.check_keys(self.node)

    def shrink(self) -> Step:
        """From the last compaction to the last truncation. A store keeps up to a fifth of its file free."""
        self.compact_to_previous()
        self.compact_to_previous()
        yield self.meter.figures()
        least = [math.inf] * 3
        since = reads = changed = 0.0
        while True:
            status = wait_for("the status", lambda: self.node.v3("maintenance/status") | self.node.figures())
            pages, used = (int(status[name]) / 1e6 for name in ("dbSize", "dbSizeInUse"))
            sizes, free = (used, pages, file_mb(self.node.data)), pages - used  # they fall in this order
            checkpoints, now = status["conure_store_checkpoints_total"], self.meter.figures()
            if any(size < 0.99 * before for size, before in zip(sizes, least)):
                least, changed = [*map(min, sizes, least)], checkpoints
                since, reads = now["seconds"], now["reads"]
                yield now
            elif now["reads"] > reads + STUCK_READS:
                since, reads = now["seconds"], now["reads"]
            yield {"used_mb": used, "free_mb": free}
            if checkpoints >= changed + QUIET_CHECKPOINTS and free < used / 4 + FREED_MB:
                break
            if now["seconds"] > since + STUCK_S:
                raise RuntimeError("the file has stopped shrinking, although more than a fifth of it is free")
            time.sleep(0.25)
        self.check_keys(self.node)

    def salvage(self) -> Step:
        self.node.stop()
        output = yield from self.create("salvage", self.state["objects"], "--salvage", self.node.data)
        expect("No key is lost or uncertain" in output, True, output)

    def restore(self) -> Step:
        """The store is deleted first, unless it is to be kept."""
        expect(bool(self.state.get("saved_objects")), True, "there is a backup")
        self.node.stop()
        if not self.options.store:
            shutil.rmtree(self.node.data)
        plain = self.folder / "backup"
        try:
            with subprocess.Popen(["zstd", "-dqf", "--no-sparse", self.backup_file]) as zstd, \
                    contextlib.ExitStack() as stack:
                stack.callback(zstd.kill)
                yield from until(lambda: zstd.poll() is not None)
            yield {"backup_mb": plain.stat().st_size / 1e6}
            yield from self.create("restore", self.state["saved_objects"], plain)
        finally:
            plain.unlink(missing_ok=True)

    # ---- measuring ----

    def watch(self, step: Step, figures: Figures) -> None:
        """Runs the step, unless it takes too long or too much space."""
        start = time.monotonic()
        with contextlib.closing(step):
            for found in step:
                figures |= found
                self.meter.sample()
                if time.monotonic() > start + self.options.limit:
                    raise RuntimeError(f"not finished after {self.options.limit} s")
                if shutil.disk_usage(self.folder).free < (self.options.reserve_gb + 1) * 1e9:
                    raise RuntimeError("out of disk space")
                if self.writer.child and time.monotonic() > self.compacted + COMPACTION_S:
                    self.compacted = time.monotonic()
                    with contextlib.suppress(OSError):
                        self.compact_to_previous()

    def run(self, name: str) -> Figures:
        figures: Figures = {}
        row = {"gb": self.state["gb"], "step": name, "file_before_mb": file_mb(self.node.data)}
        daemons = {}
        self.start_meter()
        try:
            if name in WITH_WRITER:
                self.watch(self.boot(), {})
                self.watch(self.ask(self.writer, "start writer", nodes=cold.NODES), {})
                daemons = self.node.pids()
                self.start_meter()
            self.watch(getattr(self, name)(), figures)
        except Exception as error:  # whatever it is, the other steps of a long run should follow
            figures["error"] = f"{type(error).__name__}: {error}"
            self.client.close()
        whole = self.meter.figures()
        row |= {"objects": self.state["objects"], "file_mb": file_mb(self.node.data)} | whole | figures
        if daemons:
            with contextlib.suppress(OSError, RuntimeError):
                row |= list(self.ask(self.writer, "stop writer"))[-1]
                self.renewals += row["writes"]
        self.writer.close()
        if (self.folder / "n1").exists():  # deleting a large file stalls all syncs on its disk, also the writer's
            shutil.rmtree(self.folder / "n1")
            os.sync()
        if whole["oom_kills"] or daemons.keys() - self.node.pids().keys():
            row.setdefault("error", "a process has ended")
        return row | {"oom_kills": whole["oom_kills"], "share": row["objects"] / self.objects,
                      "load_average": os.getloadavg()[0]}


def file_mb(data: pathlib.Path) -> float:
    path = data / "store/conure.db"
    return path.stat().st_size / 1e6 if path.exists() else 0


def rows(options: argparse.Namespace) -> Generator[Figures, None, None]:
    with contextlib.ExitStack() as stack:
        temporary = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="life-", dir=options.into)))
        folder = options.store or temporary / "store"
        folder.mkdir(parents=True, exist_ok=True)
        limits = {name: stack.enter_context(contextlib.closing(Limits(name))) for name in ("n0", "n1")}
        for each in limits.values():
            each.cap_memory(options.memory_mib << 20)
            each.throttle(folder, "read", cold.READS, cold.BYTES)
        life = Life(folder, processes.build_go("load", temporary), limits, options)
        stack.callback(life.node.close)
        stack.callback(life.close)
        if not life.state["objects"] and options.steps[0] != "load":
            sys.exit("the store is empty: begin with the step load, or name a loaded --store")
        for name in options.steps:
            yield life.run(name)
            for log in folder.glob("*.log"):
                shutil.copy(log, options.into / f"life-{life.state['gb']:g}-{log.name}")
            if not life.state["objects"]:
                return
        life.node.stop()


def parse() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).absolute()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--build", type=path, default="build")
    add("--into", type=path, help="for the results, the logs and the store's data (BUILD/bench)")
    add("--gb", type=float, default=2, help="of values (2); a loaded --store keeps its size")
    add("--steps", nargs="+", choices=STEPS, default=STEPS, metavar="STEP", help=f"in any order ({' '.join(STEPS)})")
    add("--store", type=path, metavar="DIR", help="keep the store and its backup there, or continue with them")
    add("--memory-mib", type=int, default=2048, help="of each node (2048)")
    add("--limit", type=int, default=3600, help="seconds after which a step is given up (3600)")
    add("--reserve-gb", type=float, default=15, help="a step is given up before less disk space is free (15)")
    add("--serve-seconds", type=float, default=15, help="for the step serve (15)")
    add("--report", action="store_true", help="measure nothing, and print the table of INTO/life.jsonl")
    options = parser.parse_args()
    options.into = options.into or options.build / "bench"
    return options


def main() -> int:
    options, has_failed = parse(), False
    results = options.into / "life.jsonl"
    if options.report:
        print(life_table.table([json.loads(line) for line in results.read_text().splitlines()]))
        return 0
    options.into.mkdir(parents=True, exist_ok=True)
    with open(results, "a") as file, contextlib.closing(rows(options)) as measured:
        for row in measured:
            line = json.dumps({key: round(each, 3) if isinstance(each, float) else each for key, each in row.items()})
            print(line, file=file, flush=True)
            print(line, flush=True)
            has_failed |= "error" in row
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
