"""The page cache of a file, and cgroups that limit the memory and the disk of a node."""
import ctypes
import mmap
import os
import pathlib
import re
import unittest

from support.lib.timing import wait_for


def cached_pages(path):
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY) as mapped:
        pages = (ctypes.c_ubyte * -(-len(mapped) // mmap.PAGESIZE))()
        start = ctypes.addressof(ctypes.c_char.from_buffer(mapped))
        if ctypes.CDLL(None).mincore(ctypes.c_void_p(start), ctypes.c_size_t(len(mapped)), pages):
            raise OSError("mincore failed")
        return sum(page & 1 for page in pages)


def evict(path):
    """Pages that a process has mapped stay."""
    with open(path, "rb") as file:
        os.fdatasync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def major_faults(pid):
    """Of the main thread alone."""
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/stat").read_text().rsplit(")", 1)[1].split()[9])


class Limits:
    """A cgroup of version 1 for each controller. The test is skipped without the right to create them."""

    def __init__(self, name):
        self.groups = {}
        try:
            for controller in "memory", "blkio":
                own = re.search(f":{controller}:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
                if not own:
                    raise OSError(f"version 1 has no controller {controller}")
                group = pathlib.Path(f"/sys/fs/cgroup/{controller}{own[1]}", f"conure-test-{os.getpid()}-{name}")
                group.mkdir()
                self.groups[controller] = group
        except OSError as error:
            self.close()
            raise unittest.SkipTest(f"cannot create a cgroup: {error}") from error
        self.prefix = ["sh", "-c", 'echo $$ > "$0" && echo $$ > "$1" && shift && exec "$@"',
                       *(group / "cgroup.procs" for group in self.groups.values())]

    def cap_memory(self, size):
        (self.groups["memory"] / "memory.limit_in_bytes").write_text(str(size))

    def throttle(self, folder, way, iops, bytes_per_s):
        """Limits the way "read" or "write" on the disk that has the folder. 0 is no limit."""
        number = os.stat(folder).st_dev
        device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
        if not device.exists():
            raise unittest.SkipTest(f"{folder} is not on a block device")
        disk = (device / ("../dev" if (device / "partition").exists() else "dev")).read_text().strip()
        for unit, rate in ("iops", iops), ("bps", bytes_per_s):
            (self.groups["blkio"] / f"blkio.throttle.{way}_{unit}_device").write_text(f"{disk} {rate}")

    def close(self):
        for group in self.groups.values():
            wait_for("the cgroup is removed", lambda: group.rmdir() is None)
