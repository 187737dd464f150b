"""What a store costs with few or no requests, and the size of its file.

These figures are counts, and most of their time is spent waiting, so all stores run at once instead of in turns.
"""
import collections
import contextlib
import os
import pathlib
import re
import tempfile
import time
from typing import Iterator

import processes
from processes import Client, Figures
from support.lib.cluster import Cluster
from support.lib.node import Node, output_of
from support.lib.timing import wait_for

Sample = tuple[str, str, Figures]  # a workload, the name of a store, and one round
CONURE_SIZE, ETCD_SIZE = "conure_store_file_bytes", "etcd_mvcc_db_total_size_in_bytes"  # without preallocation
DAY_S = 86400
SECTOR_BYTES = 512
REST_S = 7  # longer than the pause between ConureDB's checkpoints
LATE_S = 2  # a writer that ends later has not kept its rate


@contextlib.contextmanager
def disk(parent: pathlib.Path) -> Iterator[pathlib.Path]:
    """A file system on a loop device, which counts what is written. /proc/PID/io would miss the journal, and charges
    a whole large folio for one changed block. It needs root.
    """
    folder = pathlib.Path(tempfile.mkdtemp(dir=parent))
    image = folder.with_suffix(".img")
    # The kernel would otherwise write the inode tables during the measurement.
    output_of("mkfs.ext4", "-q", "-T", "largefile", "-E", "lazy_itable_init=0,lazy_journal_init=1", image, "16G")
    output_of("mount", "-o", "loop", image, folder)
    try:
        image.unlink()
        yield folder
    finally:
        output_of("umount", "--lazy", folder)


def total(store: Cluster, files: str, field: str) -> int:
    """The sum of a field in files of /proc/PID."""
    paths = (path for pid in store.pids() for path in pathlib.Path(f"/proc/{pid}").glob(files))
    return sum(int(re.search(rf"(?m)^{field}:\s*(\d+)", path.read_text())[1]) for path in paths)


def counters(store: Cluster) -> Figures:
    """Each is scaled so that its increase per second has the unit in its name."""
    found = collections.Counter(cpu_percent=100 * processes.cpu_s(list(store.pids())),
                                wakeups=total(store, "task/*/status", "voluntary_ctxt_switches"))
    for node in store.nodes:
        device = node.data.stat().st_dev
        fields = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
        found.update(daily_gb=int(fields[6]) * SECTOR_BYTES * DAY_S / 1e9, flushes=int(fields[15]))
    return found


def observe(workload: str, stores: list[Cluster], rounds: int, seconds: float) -> Iterator[Sample]:
    """The mean of each store's nodes. Rounds follow without a gap, so work that a store defers counts in the next."""
    pids = [store.pids() for store in stores]
    last = {store: (time.monotonic(), counters(store)) for store in stores}
    for _ in range(rounds):
        time.sleep(seconds)
        if [store.pids() for store in stores] != pids:
            raise RuntimeError("a process of a store has ended")
        for store, (start, before) in last.items():
            end, after = last[store] = time.monotonic(), counters(store)
            sums = {name: (after[name] - before[name]) / (end - start) for name in after}
            sums["pss_mib"] = total(store, "smaps_rollup", "Pss") / 1024
            sums["anonymous_mib"] = sums["pss_mib"] - total(store, "smaps_rollup", "Pss_File") / 1024
            yield workload, store.name, {name: value / len(store.nodes) for name, value in sums.items()}


def succeeded(store: Cluster, figures: Figures) -> Figures:
    if "error" in figures:
        raise RuntimeError(f"{store.name}: {figures['error']}")
    return figures


def wait_until_at_rest(stores: list[Cluster]) -> None:
    """ConureDB shrinks its file over several checkpoints. etcd has finished when it responds."""
    nodes = [node for store in stores for node in store.nodes if isinstance(node, Node)]
    first_seen: dict[float, float] = {}

    def rests() -> bool:
        time.sleep(processes.SAMPLE_S)
        figures = [node.figures() for node in nodes]
        since = first_seen.setdefault(sum(each["conure_store_checkpoints_total"] for each in figures), time.monotonic())
        return time.monotonic() - since > REST_S and not any(each["conure_store_unwritten_bytes"] for each in figures)
    wait_for("the last checkpoint", rests)


def quiet(client: Client, stores: list[Cluster], objects: int, rounds: int, seconds: float) -> Iterator[Sample]:
    """Each node has its data on a `disk` of its own."""
    for store in stores:
        succeeded(store, client.run(store, "scatter", objects=objects))
    wait_until_at_rest(stores)
    output_of("sync", "--file-system", *(node.data for store in stores for node in store.nodes))
    yield from observe("idle", stores, rounds, seconds / 2)
    with contextlib.ExitStack() as stack:
        writers = {store: stack.enter_context(contextlib.closing(Client(client.program))) for store in stores}
        for store, writer in writers.items():
            writer.send({"do": "trickle", "objects": objects, "seconds": (rounds + 0.5) * seconds,
                         **processes.access(store)})
        time.sleep(seconds / 4)  # the writers begin before the first round, and end after the last
        yield from observe("ten writes a second", stores, rounds, seconds)
        for store, writer in writers.items():
            if succeeded(store, writer.receive())["late_s"] > LATE_S:
                yield "ten writes a second", store.name, {"error": "the writer has not kept its rate"}


def files(client: Client, contents: dict[Cluster, Figures]) -> Iterator[Sample]:
    """Each store is one empty node, and gets so many "objects": "pods", or random values of so many "bytes"."""
    for phase, command in ("fresh", "create"), ("90% deleted", "thin out"):
        data = {store: succeeded(store, client.run(store, command, **each)) for store, each in contents.items()}
        wait_until_at_rest(list(contents))
        for store, each in contents.items():
            file, = processes.database_files(store)
            reported = store.nodes[0].figures()[ETCD_SIZE if store.name == "etcd" else CONURE_SIZE]
            values = "pods" if each["pods"] else f"{each['bytes']:,} bytes"
            yield f"{values}, {phase}", store.name, {
                "data_mb": data[store]["data_mb"], "size_mb": reported / 1e6, "file_mb": file.stat().st_size / 1e6}
