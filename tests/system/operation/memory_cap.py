#!/usr/bin/python3
"""In a cgroup with 1 GiB, a node imports ten million keys. Then it serves lists, watches and a backup while keys are
overwritten, and no daemon restarts. Skipped without the right to create a cgroup."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import threading
import time
import urllib.request

from support.lib.node import Node

BUILD = os.environ["CONURE_BIN"]
KEYS = 10_000_000
OVERWRITTEN = range(0, KEYS, 50)
WATCHES = 8
SKIP = 77


def make_cgroup(stack):
    """In version 2, a cgroup that has processes cannot limit its children."""
    own = re.search(r":memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
    group = pathlib.Path("/sys/fs/cgroup" + (f"/memory{own[1]}" if own else ""), f"conure-test-{os.getpid()}")
    try:
        group.mkdir()
        stack.callback(group.rmdir)
        with open(group / ("memory.limit_in_bytes" if own else "memory.max"), "r+") as limit:
            limit.write(str(1 << 30))
    except OSError as error:
        print(f"skipped: cannot create a cgroup: {error}")
        sys.exit(SKIP)
    return group


def import_keys(node, numbers, letter):
    path = node.folder / "keys.csv"
    with open(path, "w") as file:
        file.write("key,value\n")
        file.writelines(f"key/{number:07},{letter * 200}\n" for number in numbers)
    subprocess.run([f"{BUILD}/conure-repl", "--server", node.url, "import", path], check=True)


def get(node, target):
    return urllib.request.urlopen(node.url + target, timeout=600)


@contextlib.contextmanager
def measured(group, what):
    """The page cache fills the rest of the cgroup, so only anonymous memory is of interest."""
    began, done, samples = time.monotonic(), threading.Event(), [0]

    def sample():
        while not done.wait(0.1):
            samples.append(int(re.search(r"^(rss|anon) (\d+)", (group / "memory.stat").read_text(), re.M)[2]))
    threading.Thread(target=sample, daemon=True).start()
    try:
        yield
    finally:
        done.set()
        print(f"{what}: {time.monotonic() - began:.0f} s, at most {max(samples) >> 20} MiB", flush=True)


def check_list(node, prefix, keys):
    """In pages, because a single list expires after two minutes."""
    lines, end = 0, {"more": True, "next": prefix}
    while end["more"]:
        page = get(node, f"/kv?prefix={prefix}&limit=100000&after={end['next']}").read()
        lines += page.count(b"\n") - 1
        end = json.loads(page[-1000:].splitlines()[-1])
    assert lines == keys, (lines, end)


def check_watch(response, digit):
    events = (json.loads(line[5:]) for line in response if line.startswith(b"data:"))
    for number in OVERWRITTEN:
        if number * 10 // KEYS == digit:
            event = next(events)
            assert (event.get("key"), event.get("value")) == (f"key/{number:07}", "b" * 200), event


def check_backup(response):
    """The response of an incomplete backup has no end, which raises an exception."""
    assert sum(map(len, iter(lambda: response.read(1 << 20), b""))) > 200 * KEYS


def main(stack):
    pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(WATCHES + 3))
    group = make_cgroup(stack)
    enter = "sh", "-c", 'echo $$ > "$0" && exec "$@"', group / "cgroup.procs"
    node = stack.enter_context(Node(BUILD, prefix=enter, has_etcd=False))
    stack.callback(lambda: print(node.output()))
    pids = node.pids()
    with measured(group, "import"):
        import_keys(node, range(KEYS), "a")
    with measured(group, "lists, watches, a backup and writes"):
        jobs = [pool.submit(check_watch, get(node, f"/watch?prefix=key/{digit}"), digit) for digit in range(WATCHES)]
        jobs += [pool.submit(check_backup, get(node, "/backup")), pool.submit(check_list, node, "key/", KEYS),
                 pool.submit(check_list, node, "key/7", KEYS // 10)]
        import_keys(node, OVERWRITTEN, "b")
        for job in jobs:
            job.result()
    assert node.pids() == pids, "a daemon has restarted"


if __name__ == "__main__":
    with contextlib.ExitStack() as cleanups:
        main(cleanups)
