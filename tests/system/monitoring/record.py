#!/usr/bin/env python3
"""Records /metrics of three nodes during faults, for the test of the alert rules (check.py).

usage: record.py BUILD FILE     (as root, because the nodes get a small disk; about seven minutes)

A follower is stopped, the leader is killed, a daemon is killed again and again, and the disk becomes full. Each line of
the file has a series and its values in the notation of promtool, or an event and its time in seconds. Run this again
if an alert or the dashboard uses a metric that is not recorded.
"""

import ctypes
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request

from support.lib.cluster import Cluster

INTERVAL_S = 5
CLONE_NEWNS, MS_REC, MS_PRIVATE = 0x20000, 0x4000, 0x40000


def request(url, body=None, timeout=2):
    one = urllib.request.Request(url, data=body, method="PUT" if body else "GET")
    with urllib.request.urlopen(one, timeout=timeout) as answer:
        return answer.read().decode()


def free_mib(folder, mib):
    """Changes the size of the disk so that this much is free."""
    status = os.statvfs(folder)
    used = (status.f_blocks - status.f_bfree) * status.f_frsize
    subprocess.run(["mount", "-o", f"remount,size={used + mib * 1048576}", folder], check=True)


class Recording:
    def __init__(self, nodes):
        self.nodes = nodes
        self.series, self.events, self.count, self.is_over = {}, [], 0, False
        self.began = time.monotonic()

    def scrape(self):
        for node in self.nodes:
            where = f'instance="{node.name}",job="conuredb"'
            try:
                lines = request(f"{node.url}/metrics", timeout=1).splitlines()
            except OSError:
                lines = None
            self.add(f"up{{{where}}}", "1" if lines else "0")
            for line in lines or []:
                if not line.startswith("#"):
                    name, value = line.rsplit(" ", 1)
                    name, labels = re.fullmatch(r"(\w+)(?:\{(.*)\})?", name).groups()
                    self.add(f"{name}{{{where}{',' + labels if labels else ''}}}", value)
        self.count += 1

    def add(self, series, value):
        values = self.series.setdefault(series, [])
        values += [None] * (self.count - len(values)) + [value]

    def run(self):
        while not self.is_over:
            self.scrape()
            time.sleep(max(0, self.began + self.count * INTERVAL_S - time.monotonic()))

    def event(self, name):
        self.events.append((name, round(time.monotonic() - self.began)))
        print(*self.events[-1], flush=True)


def write_continuously(recording):
    """A few writes and reads per second, on any node that runs."""
    number = 0
    while not recording.is_over:
        number += 1
        try:
            request(f"{recording.nodes[number % 3].url}/kv/app/{number % 100}", b"x" * 1000)
        except urllib.error.HTTPError as error:
            if error.code == 307:
                try:
                    request(error.headers["Location"], b"x")
                except OSError:
                    pass
        except OSError:
            pass
        time.sleep(0.2)


def notation(values, count):
    """The values as promtool reads them: 5+0x3 is four times 5, and _ a value that is missing."""
    parts, values = [], values + [None] * (count - len(values))
    for i, value in enumerate(values):
        if value is None:
            value = "stale" if i > 0 and values[i - 1] is not None else "_"
        if parts and parts[-1][0] == value and value != "stale":
            parts[-1][1] += 1
        else:
            parts.append([value, 0])
    texts = []
    for value, more in parts:
        repeated = f"_x{more + 1}" if value == "_" else f"{value}+0x{more}"
        texts.append(repeated if more else value)
    return " ".join(texts)


def is_used(series):
    """Whether an alert or the dashboard uses the metric. Of the requests, those for keys are enough."""
    folder = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../deploy/monitoring")
    text = "".join(open(f"{folder}/{name}").read() for name in ("alerts.yml", "dashboard.json"))
    path = re.search(r'path="([^"]*)"', series)
    return series.split("{")[0] in re.findall(r"\w+", text) and (not path or path[1].startswith("/kv"))


def faults(cluster, folder, recording):
    time.sleep(30)
    recording.event("all_well")
    follower = cluster.nodes[cluster.leader() - 1]
    follower.stop()
    recording.event("follower_stopped")
    time.sleep(90)
    follower.spawn()
    recording.event("follower_started")
    time.sleep(30)
    leader = cluster.leader()
    cluster.kill(leader)
    recording.event("leader_killed")
    time.sleep(20)
    cluster.revive(leader)
    time.sleep(20)
    recording.event("leader_replaced")
    for _ in range(4):
        os.kill(cluster.nodes[0].pid("storaged"), signal.SIGKILL)
        time.sleep(6)
    recording.event("storaged_killed_four_times")
    time.sleep(10)
    free_mib(folder, 1000)
    recording.event("disk_almost_full")
    time.sleep(80)
    free_mib(folder, 5)
    recording.event("disk_full")
    time.sleep(90)
    free_mib(folder, 8000)
    recording.event("disk_has_space")
    time.sleep(90)
    recording.event("end")


def main():
    build, target = map(os.path.abspath, sys.argv[1:3])
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNS) or libc.mount(b"none", b"/", None, MS_REC | MS_PRIVATE, None):
        sys.exit("cannot create a mount namespace")
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=9g", "tmpfs", folder], check=True)
        cluster = Cluster(build, hosts=[], parent=folder, has_etcd=False)
        recording = Recording([cluster.add(name=f"node{number}") for number in (1, 2, 3)])
        with cluster:
            threads = [threading.Thread(target=recording.run),
                       threading.Thread(target=write_continuously, args=(recording,))]
            recording.began = time.monotonic()
            for thread in threads:
                thread.start()
            faults(cluster, folder, recording)
            recording.is_over = True
            for thread in threads:
                thread.join()
        subprocess.run(["umount", folder], check=True)
    with open(target, "w") as file:
        for name, seconds in recording.events:
            file.write(f"event {name} {seconds}\n")
        for series, values in sorted(recording.series.items()):
            if is_used(series):
                file.write(f"{series} {notation(values, recording.count)}\n")


if __name__ == "__main__":
    main()
