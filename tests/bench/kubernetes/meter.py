"""What the processes in cgroups of version 1 use during one step of life.py."""
import collections
import contextlib
import os
import pathlib
import resource
import time

import cold
from processes import Figures
from support.lib.node import Node
from support.lib.page_cache import Limits

TICK_S = 1 / os.sysconf("SC_CLK_TCK")
Usage = tuple[float, float, float]  # user seconds, system seconds, written bytes


def counters(path: pathlib.Path) -> collections.Counter[str]:
    """Of a file whose lines end with a name and a number."""
    found: collections.Counter[str] = collections.Counter()
    for *_, name, number in map(str.split, path.read_text().splitlines()):
        found[name] += int(number)
    return found


def usage_of(pid: int) -> Usage:
    user, system = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
    return int(user) * TICK_S, int(system) * TICK_S, counters(pathlib.Path(f"/proc/{pid}/io"))["write_bytes:"]


class Meter:
    """It counts from its creation. Peaks, and the usage of a daemon that ends, are those of the samples."""

    def __init__(self, nodes: list[Node], limits: dict[str, Limits], folder: pathlib.Path) -> None:
        self.nodes, self.limits = nodes, limits
        self.disk = pathlib.Path(f"/sys/dev/block/{cold.disk_of(folder)}/stat")
        self.usage: dict[tuple[str, int], Usage] = {}  # by name and pid
        self.anonymous: dict[str, int] = {}
        self.sample()
        self.usage_before, self.before, self.start = dict(self.usage), self.totals(), time.monotonic()

    def totals(self) -> collections.Counter[str]:
        sums = collections.Counter({"disk_written": int(self.disk.read_text().split()[6]) * 512})
        for memory, blkio in ((each.groups["memory"], each.groups["blkio"]) for each in self.limits.values()):
            sums.update(oom_kills=counters(memory / "memory.oom_control")["oom_kill"],
                        reads=counters(blkio / "blkio.throttle.io_serviced")["Read"],
                        read=counters(blkio / "blkio.throttle.io_service_bytes")["Read"])
        return sums

    def sample(self) -> None:
        for node in self.nodes:
            for pid, name in node.pids("conure-").items():
                with contextlib.suppress(OSError):  # it has just ended
                    self.usage[f"{node.name} {name.removeprefix('conure-')}", pid] = usage_of(pid)
        for name, limits in self.limits.items():
            memory = counters(limits.groups["memory"] / "memory.stat")
            self.anonymous[name] = max(memory["rss"] + memory["shmem"], self.anonymous.get(name, 0))

    def add_tool(self, name: str, pid: int, used: resource.struct_rusage) -> None:
        self.usage[name, pid] = used.ru_utime, used.ru_stime, used.ru_oublock * 512

    def figures(self) -> Figures:
        self.sample()
        programs: dict[str, list[float]] = {}
        for key, usage in self.usage.items():
            grown = zip(programs.get(key[0], (0, 0, 0)), usage, self.usage_before.get(key, (0, 0, 0)))
            programs[key[0]] = [others + now - before for others, now, before in grown]
        user, system, written = (sum(each[column] for each in programs.values()) for column in range(3))
        totals = self.totals() - self.before
        return {"seconds": time.monotonic() - self.start, "cpu_s": user + system, "user_s": user, "system_s": system,
                "programs": {name: [round(seconds, 2) for seconds in each[:2]] for name, each in programs.items()},
                "anonymous_mib": {name: size >> 20 for name, size in self.anonymous.items() if size >> 20},
                "oom_kills": totals["oom_kills"], "reads": totals["reads"], "read_mb": totals["read"] / 1e6,
                "written_mb": written / 1e6, "disk_written_mb": totals["disk_written"] / 1e6}
