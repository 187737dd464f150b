"""The load of the estimate for large machines. All stores get the same requests, in short turns, so that a change in
the machine's speed affects them alike. Every burst counts."""
import contextlib
import math
import time

import method
import processes
import stages
from processes import Client, Figures
from support.lib.cluster import Cluster

# The bursts in a round, for each of --large-seconds. The ratios of reads are near 1, so they need more samples.
READS_PER_SECOND, WRITES_PER_SECOND = 4, 2
COMMIT_S = 0.15  # etcd commits its writes every 100 ms


def count(client: Client, contents: dict[Cluster, Figures], workload: str, connections: int, seconds: float,
          patience: float) -> dict[str, Figures]:
    """The CPU time per request of each store and of its stages. It includes the work that a store defers."""
    requests, errors = (method.READS | method.WRITES)[workload], {}
    bursts = math.ceil(seconds * (READS_PER_SECOND if workload in method.READS else WRITES_PER_SECOND))

    def send(stores: list[Cluster], operations: int) -> None:
        for store in (each for each in stores if each.name not in errors):
            figures = client.run(store, "measure", workload=workload, connections=connections, operations=operations,
                                 patience=patience, **contents[store])
            if "error" in figures:
                errors[store.name] = figures

    def working() -> list[Cluster]:
        return [store for store in contents if store.name not in errors]

    def finish_writes() -> None:
        if workload in method.WRITES:
            time.sleep(COMMIT_S)
            for store in working():
                processes.wait_until_written(store)

    for store in contents:
        processes.warm(store)
    send(working(), requests // 4)  # opens the connections, and lets the heaps grow
    finish_writes()
    with contextlib.ExitStack() as stack:
        counters = {store: stack.enter_context(stages.counter(store)) for store in working()}
        for number in range(bursts):
            send(method.order([*contents], number), requests)
        finish_writes()
        for store in working():
            counters[store].stop()
        return {store.name: counters[store].figures(bursts * requests, connections) for store in working()} | errors
