#!/usr/bin/env python3
"""Counts the instructions that the daemons of one node execute for a request with a token. It needs valgrind.

usage: instructions.py BUILD [BUILD ...]

One client sends one request at a time, so nothing is batched, and the counts hardly depend on the load of the machine.
Timers add a little, so the lowest of three rounds counts. Later builds are compared with the first.
"""
import base64
import http.client
import json
import pathlib
import re
import subprocess
import sys
import tempfile

import servers

REQUESTS, ROUNDS = 1000, 3
VALUE = "v" * 100


class Counted(servers.Conure):
    def __init__(self, folder, build):
        self.etcd = f"127.0.0.1:{servers.free_ports(1)[0]}"
        self.token = subprocess.check_output(["sh", "-c", '"$0" new-token "$1" > /dev/null 2>&1 && cat "$1"',
                                              f"{build}/conure-launch", f"{folder}/token"], text=True).strip()
        self.flags = ["--etcd-addr", self.etcd, "--http-processes=1", "--etcd-processes=1", "--election-timeout=10s",
                      f"--initial-token-file={folder}/token"]
        super().__init__(folder, 1, build)

    def spawn(self, *command):
        super().spawn("valgrind", "--tool=callgrind", "--trace-children=yes", "--quiet", "--vgdb-poll=50",
                      f"--callgrind-out-file={self.folder}/counts.%p", *command)

    def is_complete(self):
        return servers.fetch(f"http://{self.etcd}/health")

    def control(self, command):
        """Without ptrace, which can hang a daemon. Each sees the command when its timers have run for a while."""
        controls = [subprocess.Popen(["vgdb", "--max-invoke-ms=0", f"--pid={pid}", command], stdout=subprocess.DEVNULL,
                                     stderr=subprocess.DEVNULL) for pid in self.pids_of(self.children[0])[1:]]
        assert not any([control.wait(30) for control in controls])

    def count(self, address, request):
        connection = http.client.HTTPConnection(address)
        self.control("zero")
        for number in range(REQUESTS):
            connection.request(*request(f"key{number:013}"), {"Authorization": f"Bearer {self.token}"})
            response = connection.getresponse()
            body = response.read()
            assert response.status == 200 and (address != self.etcd or json.loads(body)["succeeded"]), body
        self.control("dump")
        total = 0
        for path in pathlib.Path(self.folder).glob("counts.*.*"):
            total += int(re.search(r"^summary: (\d+)", path.read_text(), re.MULTILINE)[1])
            path.unlink()
        return total / REQUESTS


def compare_and_swap(key):
    key, value = (base64.b64encode(text.encode()).decode() for text in (key, VALUE))
    return "POST", "/v3/kv/txn", json.dumps({"compare": [{"key": key, "target": "VALUE", "value": value}],
                                             "success": [{"request_put": {"key": key, "value": value}}]})


def measure(build):
    with tempfile.TemporaryDirectory(prefix="conure-instructions-") as folder:
        node = Counted(folder, str(pathlib.Path(build).resolve()))
        try:
            cases = {"PUT": (node.address, lambda key: ("PUT", f"/kv/{key}", VALUE)),
                     "GET": (node.address, lambda key: ("GET", f"/kv/{key}", None)),
                     "compare-and-swap": (node.etcd, compare_and_swap)}
            return {name: min(node.count(*case) for _ in range(ROUNDS)) for name, case in cases.items()}
        finally:
            node.stop()


def main():
    first = None
    for build in sys.argv[1:] or sys.exit(__doc__):
        counts = measure(build)
        first = first or counts
        print(f"{build}:", ", ".join(f"{name} {count:,.0f} ({count / first[name] - 1:+.1%})"
                                     for name, count in counts.items()))


main()
