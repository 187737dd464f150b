#!/usr/bin/env python3
"""Counts the instructions that the daemons of one node execute for a request with a token. It needs valgrind.

usage: instructions.py BUILD [BUILD ...]

One client sends one request at a time, so nothing is batched, and the counts hardly depend on the load of the machine.
A run without these requests is subtracted. Later builds are compared with the first.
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

KEYS, REQUESTS, PROCESSES = 100, 5000, 5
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
        # The daemons' seccomp filter would also apply to valgrind, which then cannot write its counts.
        stub = f"{self.folder}/no_seccomp.so"
        subprocess.run(["cc", "-shared", "-x", "c", "-o", stub, "-"], input=b"int seccomp_load(void) { return 0; }",
                       check=True)
        super().spawn("env", f"LD_PRELOAD={stub}", "valgrind", "--tool=callgrind", "--trace-children=yes", "--quiet",
                      "--vgdb=no", f"--callgrind-out-file={self.folder}/../counts.%p", *command)

    def is_complete(self):
        return servers.fetch(f"http://{self.etcd}/health")

    def send(self, address, request, count):
        connection = http.client.HTTPConnection(address, timeout=30)
        for number in range(count):
            connection.request(*request(f"key{number % KEYS:013}"), {"Authorization": f"Bearer {self.token}"})
            response = connection.getresponse()
            body = response.read()
            assert response.status == 200 and (address != self.etcd or json.loads(body)["succeeded"]), body


def put(key):
    return "PUT", f"/kv/{key}", VALUE


def get(key):
    return "GET", f"/kv/{key}", None


def compare_and_swap(key):
    key, value = (base64.b64encode(text.encode()).decode() for text in (key, VALUE))
    return "POST", "/v3/kv/txn", json.dumps({"compare": [{"key": key, "target": "VALUE", "value": value}],
                                             "success": [{"request_put": {"key": key, "value": value}}]})


def count(build, request, requests):
    """The instructions of a node's life, in which it gets the keys and then the requests."""
    with tempfile.TemporaryDirectory(prefix="conure-instructions-") as folder:
        node = Counted(folder, str(pathlib.Path(build).resolve()))
        try:
            node.send(node.address, put, KEYS)
            node.send(node.etcd if request is compare_and_swap else node.address, request, requests)
        finally:
            node.stop()
        counts = [re.search(r"^summary: (\d+)", path.read_text(), re.MULTILINE)
                  for path in pathlib.Path(folder).glob("counts.*")]
        assert len(counts) == PROCESSES and all(counts), "a process was restarted, or has not written its count"
        return sum(int(found[1]) for found in counts)


def measure(build):
    idle = count(build, put, 0)
    return {request.__name__: (count(build, request, REQUESTS) - idle) / REQUESTS
            for request in (put, get, compare_and_swap)}


def main():
    first = None
    for build in sys.argv[1:] or sys.exit(__doc__):
        counts = measure(build)
        first = first or counts
        print(f"{build}:", ", ".join(f"{name} {count:,.0f} ({count / first[name] - 1:+.1%})"
                                     for name, count in counts.items()))


main()
