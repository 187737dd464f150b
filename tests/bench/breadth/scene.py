"""One store of one size, with the state that a case is given, and the clock that measures it."""
import argparse
import base64
import contextlib
import json
import os
import time
from collections.abc import Iterator
from typing import Any

from bench.breadth.data import Pairs, to_base64
from bench.breadth.report import Cost
from bench.kubernetes import processes
from support.lib import http_client

ETCD_FLAGS = [f"--quota-backend-bytes={16 << 30}", "--log-level=error", "--max-txn-ops=1024"]
ETCD_COMMIT_S = 0.15  # etcd writes its changes to its file every 100 ms
BATCH_KEYS, BATCH_BYTES = 1000, 500_000


def batches(pairs: Pairs) -> Iterator[list[tuple[str, str]]]:
    """Each batch fits into a transaction of both stores."""
    batch, size = [], 0
    for key, value in pairs.items():
        batch.append((key, value))
        size += len(value)
        if len(batch) == BATCH_KEYS or size > BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


class Scene(contextlib.ExitStack):
    """`fields` are the values of the placeholders in a case, such as {n}. `cost` is that of the last action."""

    def __init__(self, options: argparse.Namespace, is_peer: bool, size: int) -> None:
        super().__init__()
        self.options, self.is_peer, self.size = options, is_peer, size
        kind = ("etcd", 1, options.etcd, None, *ETCD_FLAGS) if is_peer else ("conure", 1, None, options.build)
        self.store = self.enter_context(processes.make_store(*kind))
        self.node, self.folder = self.store.nodes[0], self.store.folder
        self.gateway = self.node.http if is_peer else self.node.etcd
        self.fields: dict[str, Any] = {"n": size, "raft": self.node.raft}
        self.pairs: Pairs = {}  # those over which `each` iterates
        self.leases: list[int] = []
        self.token, self.cost = "", Cost()

    def environment(self) -> dict[str, str]:
        """For a client. It gets no proxy and no settings from the user who runs the benchmark."""
        own = {"HOME": self.folder, "CONURE_SERVER": self.node.url, "CONURE_TOKEN": self.token,
               "ETCDCTL_ENDPOINTS": self.node.etcd, "LANG": "C.UTF-8",
               "PATH": f"{self.options.build}:{self.options.etcd.parent}:{os.environ['PATH']}",
               "NODE_PATH": os.environ["NODE_PATH"], "PYTHONDONTWRITEBYTECODE": 1}
        return {name: str(value) for name, value in own.items() if value}

    @contextlib.contextmanager
    def connection(self, address: str) -> Iterator[Any]:
        """Provides a function that sends a request, and returns the body of a successful response."""
        def ask(method: str, target: str, body: str = "") -> bytes:
            link.request(method, target, body.encode() or None, http_client.bearer(self.token))
            response = link.getresponse()
            text = response.read()
            if response.status != 200:
                raise OSError(f"{method} {target}: {response.status} {text[:200]!r}")
            return text
        with contextlib.closing(http_client.connect(address)) as link:
            yield ask

    def v3(self, path: str, **fields: Any) -> Any:
        with self.connection(self.gateway) as ask:
            return json.loads(ask("POST", f"/v3/{path}", json.dumps(fields)))

    def write(self, pairs: Pairs, **fields: Any) -> None:
        for batch in batches(pairs):
            self.v3("kv/txn", success=[{"request_put": {"key": to_base64(key), "value": to_base64(value), **fields}}
                                       for key, value in batch])

    def read(self, prefix: str) -> Pairs:
        end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
        found = self.v3("kv/range", key=to_base64(prefix), range_end=to_base64(end)).get("kvs", [])
        return {base64.b64decode(entry["key"]).decode(): base64.b64decode(entry.get("value", "")).decode()
                for entry in found}

    def revision(self) -> int:
        return int(self.v3("kv/range", key=to_base64("none"))["header"]["revision"])

    def server_cpu_s(self) -> float:
        return processes.cpu_s(list(self.store.pids()))

    def settle(self) -> float:
        """Lets the store write what it has put off, and returns the CPU time of that."""
        before = self.server_cpu_s()
        if self.is_peer:
            time.sleep(ETCD_COMMIT_S)
        else:
            processes.wait_until_written(self.store)
        return self.server_cpu_s() - before

    @contextlib.contextmanager
    def timed(self) -> Iterator[Cost]:
        """An action does its work in this block, and adds the CPU time of its client."""
        self.cost = Cost()
        before, begun = self.server_cpu_s(), time.monotonic()
        yield self.cost
        self.cost.wall_s = time.monotonic() - begun
        self.cost.server_s = self.server_cpu_s() - before
