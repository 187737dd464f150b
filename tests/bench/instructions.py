#!/usr/bin/env python3
"""Counts the instructions that the daemons of one node execute for a request with a token. It needs valgrind.

usage: instructions.py BUILD [BUILD ...]

One client sends one request at a time, so nothing is batched, and the counts hardly depend on the load of the machine.
A run without these requests is subtracted. Later builds are compared with the first.
"""
import base64
import json
import pathlib
import re
import subprocess
import sys
import tempfile

from support.lib.http_client import bearer, connect
from support.lib.node import STABLE_LEADER, Node, new_secret

KEYS, REQUESTS, PROCESSES = 100, 5000, 5
VALUE = "v" * 100


def counted_node(folder, build):
    # The daemons' seccomp filter would also apply to valgrind, which then cannot write its counts.
    stub = f"{folder}/no_seccomp.so"
    subprocess.run(["cc", "-shared", "-x", "c", "-o", stub, "-"], input=b"int seccomp_load(void) { return 0; }",
                   check=True)
    valgrind = ["env", f"LD_PRELOAD={stub}", "valgrind", "--tool=callgrind", "--trace-children=yes", "--quiet",
                "--vgdb=no", f"--callgrind-out-file={folder}/counts.%p"]
    return Node(build, "--http-processes=1", "--etcd-processes=1", *STABLE_LEADER, prefix=valgrind,
                initial_token_file=new_secret(build, "token", pathlib.Path(folder, "token")))


def send(node, address, request, count):
    connection, headers = connect(address), bearer(node.settings["initial_token_file"].read_text().strip())
    for number in range(count):
        connection.request(*request(f"key{number % KEYS:013}"), headers)
        response = connection.getresponse()
        body = response.read()
        assert response.status == 200 and (address != node.etcd or json.loads(body)["succeeded"]), body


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
        with counted_node(folder, pathlib.Path(build).resolve()) as node:
            send(node, node.http, put, KEYS)
            send(node, node.etcd if request is compare_and_swap else node.http, request, requests)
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
