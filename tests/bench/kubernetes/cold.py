"""A start as after a reboot: nothing in the page cache, and the disk of a cloud provider. It needs root."""
import contextlib
import os
import pathlib
import time
from typing import Iterator

from support.lib.cluster import Cluster
from processes import Figures

READS, BYTES = 3000, 125_000_000  # per second
# Linux reports freed pages to a hypervisor in passes, 2 s apart. These can stall every sync, which a reboot would not.
SETTLE_S = 8
CGROUPS = pathlib.Path("/sys/fs/cgroup")
OBJECT_BYTES = 5000
NODES = 10_000  # of the simulated cluster, so 1,000 Leases are renewed a second
RENEWAL_BYTES = 470  # in the log of ConureDB's memtable


def renewals(data_bytes: int) -> int:
    """So many nearly fill the log of the memtable, which is then cut back. A reboot just before is the slowest."""
    return int(0.9 * min(data_bytes / 8, 256 << 20) / RENEWAL_BYTES)


def disk_of(folder: pathlib.Path) -> str:
    """MAJOR:MINOR. A partition cannot be throttled, only its disk."""
    number = folder.stat().st_dev
    device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}")
    return (device / ("../dev" if (device / "partition").exists() else "dev")).read_text().strip()


@contextlib.contextmanager
def throttle(folder: pathlib.Path) -> Iterator[list[str]]:
    """Yields a command that runs a program with limited reads from the disk of the folder."""
    disk, name = disk_of(folder), f"bench-{os.getpid()}"
    if (CGROUPS / "blkio").exists():
        group = CGROUPS / "blkio" / name
        limits = {"blkio.throttle.read_iops_device": READS, "blkio.throttle.read_bps_device": BYTES}
    else:
        group, limits = CGROUPS / name, {"io.max": f"riops={READS} rbps={BYTES}"}
    group.mkdir()
    try:
        for file, limit in limits.items():
            (group / file).write_text(f"{disk} {limit}")
        yield ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
    finally:
        group.rmdir()


def evict(store: Cluster) -> None:
    """Drops only the store's files from the page cache, so the programs still start from memory."""
    for path in filter(pathlib.Path.is_file, store.folder.rglob("*")):
        with open(path, "rb") as file:
            os.fsync(file.fileno())  # dirty pages would stay
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def start(store: Cluster, prefix: list[str]) -> Figures:
    """Starts the only node, which has been stopped."""
    node, = store.nodes
    evict(store)
    time.sleep(SETTLE_S)
    node.prefix, started = prefix, time.time()
    node.start()
    return {"started": started, "ready_s": time.time() - started}


def read_mb(store: Cluster) -> float:
    """What its processes have read from the disk."""
    texts = (pathlib.Path(f"/proc/{pid}/io").read_text() for pid in store.pids())
    return sum(int(text.split("read_bytes:")[1].split()[0]) for text in texts) / 1e6
