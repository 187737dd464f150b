"""Sends requests to the shop at a steady rate, and observes its processes."""
import asyncio
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import threading
import time

TIMEOUT_S = 60  # of a request
NORMAL_S = 0.5  # the longest normal latency
CALM_S = 3  # of normal responses, after which the shop has recovered


@dataclasses.dataclass
class Visit:
    line: str
    due: float
    ended: float | None = None
    status: int = 0  # no response
    discount: int | None = None


def memory_mib(pid):
    return int(re.search(r"VmRSS:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1]) // 1024


def connections(pids, ports):
    """The number of sockets of these processes that lead to one of the ports, also while they connect."""
    files = set()
    for path in [path for pid in pids for path in pathlib.Path(f"/proc/{pid}/fd").iterdir()]:
        with contextlib.suppress(FileNotFoundError):
            files.add(os.readlink(path))
    rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:])
    return len({row[9] for row in rows if f"socket:[{row[9]}]" in files and int(row[2][-4:], 16) in ports})


class Load(contextlib.AbstractContextManager):
    """The rate does not fall when the shop is slow. Each tenth request is a write. The end waits for all."""

    def __init__(self, shop, rate, ports):
        self.shop, self.rate, self.ports = shop, rate, ports
        self.visits, self.has_ended = [], threading.Event()
        self.peak_connections = self.peak_mib = 0
        self.threads = [threading.Thread(target=asyncio.run, args=[self.send()], daemon=True),
                        threading.Thread(target=self.observe, daemon=True)]
        for thread in self.threads:
            thread.start()

    def __exit__(self, *_):
        self.has_ended.set()
        for thread in self.threads:
            thread.join()

    async def send(self):
        began = time.monotonic()
        async with asyncio.TaskGroup() as tasks:
            while not self.has_ended.is_set():
                number = len(self.visits)
                visit = Visit("GET /stock" if number % 10 else f"PUT /orders/{number}", began + number / self.rate)
                await asyncio.sleep(visit.due - time.monotonic())
                self.visits.append(visit)
                tasks.create_task(self.make(visit))

    async def make(self, visit):
        with contextlib.suppress(OSError, ValueError):
            async with asyncio.timeout(TIMEOUT_S):
                reader, writer = await asyncio.open_connection(*self.shop.address.split(":"))
                with contextlib.closing(writer):
                    writer.write(f"{visit.line} HTTP/1.0\r\n\r\n".encode())
                    head, body = (await reader.read()).split(b"\r\n\r\n")
            visit.discount, visit.status = json.loads(body)["discount"], int(head.split()[1])
        visit.ended = time.monotonic()

    def observe(self):
        while not self.has_ended.wait(0.5):
            with contextlib.suppress(OSError, TypeError):  # a process has ended, which the test checks
                pids = self.shop.pids()
                self.peak_connections = max(self.peak_connections, connections(pids, self.ports))
                self.peak_mib = max([self.peak_mib, *map(memory_mib, pids)])

    def seconds_until_normal(self, since):
        """Waits for that. It is the end of the last request that has failed or was slow."""
        def troubles():
            now = time.monotonic()
            return [since] + [visit.ended or now for visit in self.visits
                              if (visit.ended or now) - visit.due > NORMAL_S or visit.ended and visit.status != 200]
        self.shop.wait_until("normal latency", lambda: time.monotonic() - CALM_S > max(troubles()))
        return max(troubles()) - since
