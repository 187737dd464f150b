"""Gives servers the processors of a larger machine. Owner: tests/bench.

By default a core is a tenth of a real one, so that eight of them fit beside the load generator. This needs root and
cgroups of version 1. Disk and network are not slowed down.
"""
import contextlib
import os

PERIOD_US, CORE_US = 20000, 2000
CGROUPS = "/sys/fs/cgroup/cpu"


def write(folder, file, value):
    with open(os.path.join(CGROUPS, folder, file), "w", encoding="ascii") as control:
        control.write(str(value))


def threads(server):
    return [thread for pid in server.pids() for thread in os.listdir(f"/proc/{pid}/task")]


@contextlib.contextmanager
def limited(servers, cores, period_us=PERIOD_US):
    """The processes of each server share `cores`. As on a real machine, a thread of ConureDB can use only one of them.
    The other servers start threads later, which would have to share the core of an older one. So theirs can use all."""
    groups = []

    def limit(name, share):
        os.mkdir(os.path.join(CGROUPS, name))
        groups.append(name)
        write(name, "cpu.cfs_period_us", period_us)
        write(name, "cpu.cfs_quota_us", CORE_US * share)

    try:
        for server in servers if cores else []:
            group = f"bench-{os.getpid()}-{server.name}"
            limit(group, cores)
            for pid in server.pids():
                write(group, "cgroup.procs", pid)
            for thread in threads(server) if server.name == "conure" else []:
                limit(f"{group}/{thread}", 1)
                write(f"{group}/{thread}", "tasks", thread)
        yield
    finally:
        for group in reversed(groups):
            with open(os.path.join(CGROUPS, group, "tasks"), encoding="ascii") as inside:
                for thread in inside.read().split():
                    write("", "tasks", thread)
            os.rmdir(os.path.join(CGROUPS, group))
