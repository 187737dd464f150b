#!/usr/bin/python3
"""The scrub of real nodes: the command, the schedule, restarts, and the page cache.

usage: scrub.py BUILD [CASE]
"""
import concurrent.futures
import json
import os
import pathlib
import signal
import struct
import subprocess
import sys
import threading
import unittest

from support.lib.http_client import request
from support.lib.node import Node
from support.lib.page_cache import cached_pages, evict
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
METRIC = "conure_scrub_timestamp_seconds"


def new_node(**settings):
    return Node(BUILD, has_etcd=False, **settings)


def run(program, *words):
    done = subprocess.run([f"{BUILD}/{program}", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout


def scrub(*nodes):
    return run("conure-repl", "--server=" + ",".join(node.url for node in nodes), "scrub")


def doctor(node):
    _, text = run("conure-launch", "doctor", f"--data-dir={node.data}")
    return next(line for line in text.splitlines() if line[4:].startswith("scrub "))


def report(node):
    return json.loads(node.admin_get("/scrub"))


def flip(path, text):
    """Changes a bit wherever the file has the text."""
    content = path.read_bytes()
    assert text in content
    with open(path, "r+b", buffering=0) as file:
        at = -1
        while (at := content.find(text, at + 1)) >= 0:
            os.pwrite(file.fileno(), bytes([text[0] ^ 1]), at)


def restart(node):
    node.stop()
    node.start()


class Scrub(unittest.TestCase):
    def test_each_server_is_scrubbed_and_the_time_survives_a_restart(self):
        one, other = (self.enterContext(new_node(name=name, scrub_interval=0)) for name in ("n0", "n1"))
        self.assertEqual(report(one), {"node_id": "n0", "state": "none"})
        self.assertNotIn("scrub_time", one.status())
        self.assertEqual(one.figures()[METRIC], 0)
        self.assertRegex(doctor(one), r"^\[\+\].*no scrub has ended yet; scrub_interval is 0")
        self.assertEqual(scrub(one, other), (0, "n0: clean\nn1: clean\n"))
        self.assertEqual(json.loads(one.shell("scrub", "--json"))["state"], "clean")
        time, figure = one.status()["scrub_time"], one.figures()[METRIC]
        self.assertGreater(figure, 1e9)
        del one.settings["scrub_interval"]
        restart(one)
        self.assertEqual((one.status()["scrub_time"], one.figures()[METRIC]), (time, figure))
        self.assertRegex(doctor(one), r"^\[\+\].*the last scrub ended at ")
        one.stop()
        code, text = scrub(one, other)
        self.assertEqual(code, 5)
        self.assertRegex(text, f"(?s)unavailable: {one.url}.*n1: clean")

    def test_a_restart_does_not_postpone_an_overdue_scrub(self):
        node = self.enterContext(new_node())
        for seconds in 1e9, 4e9:  # the second is from a wrong clock
            node.stop()
            (node.data / "raft/scrubbed").write_bytes(struct.pack("<Q", int(seconds * 1000)))
            node.settings["scrub_interval"] = "1d"
            node.start()
            if seconds == 1e9:
                self.assertRegex(doctor(node), r"^\[!\].*ended at 2001.*overdue")
            node.settings["scrub_interval"] = "40s"
            restart(node)
            wait_for("a scrub", lambda: node.figures()[METRIC] != seconds)
            self.assertLess(node.figures()[METRIC] - (node.data / "run/raftd.lock").stat().st_mtime, 39)

    def test_damage_is_found(self):
        node = self.enterContext(new_node())
        flip(node.data / "raft/hard_state", b"n0")
        self.assertRegex(repr(scrub(node)), r"^\(1, .*n0: damaged: raft/hard_state is damaged")
        node.wait_until("it is logged", lambda: "hard_state_damaged" in node.output())
        self.assertEqual(scrub(node)[0], 0)
        (node.data / "raft/hard_state").unlink()
        self.assertEqual([scrub(node)[0], scrub(node)[0]], [1, 0])
        restart(node)

        node.put("key", "in the log")
        flip(max(node.data.glob("raft/0*.log")), b"in the log")
        self.assertRegex(repr(scrub(node)), r"^\(1, .*n0: damaged: raft/\d+.log is damaged at offset")

    def test_the_schedule_finds_a_damaged_page(self):
        node = self.enterContext(new_node())
        node.put("key", "in the store")
        node.settings["scrub_interval"] = "200ms"
        restart(node)
        wait_for("two scrubs", lambda: node.output().count("scrub_ended") >= 2)
        self.assertEqual(report(node)["state"], "none")
        flip(node.data / "store/conure.db", b"in the store")
        wait_for("the damage is found", lambda: "scrub_found_damage" in node.output())
        node.wait_until("it is logged", lambda: "page_damaged" in node.output())
        self.assertRegex(repr(scrub(node)), r"^\(1, .*n0: damaged: page \d+ of store/conure.db")

    def test_repaired_damage_is_not_reported_later(self):
        node = self.enterContext(new_node(scrub_interval="2s"))
        self.assertEqual(scrub(node)[0], 0)
        storaged = node.pid("storaged")
        flip(node.data / "raft/hard_state", b"n0")
        with frozen(storaged):  # the next scheduled scrub repairs the file, but cannot end
            wait_for("the damage is found", lambda: "scrub_found_damage" in node.output())
            self.assertEqual(node.pid("storaged"), storaged)
            self.assertEqual(json.loads(request(node.http, "POST /scrub")[1])["state"], "running")
        wait_for("the scrub ends", lambda: report(node)["state"] != "running")
        self.assertEqual(report(node)["state"], "clean")
        self.assertEqual(node.output().count("scrub_found_damage"), 1)

    def test_no_success_if_a_daemon_ends_meanwhile(self):
        node = self.enterContext(new_node())
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        for daemon in "raftd", "storaged":
            storaged = node.pid("storaged")
            os.kill(storaged, signal.SIGSTOP)
            command = pool.submit(scrub, node)
            wait_for("it runs", lambda: report(node)["state"] == "running")
            self.assertEqual(json.loads(request(node.http, "POST /scrub")[1]), report(node))
            with frozen(node.pid("launch")):  # which would start the daemon again
                os.kill(node.pid(daemon), signal.SIGKILL)
                if daemon == "storaged":
                    self.assertIn("n0: failed: storaged does not answer", command.result()[1])
            self.assertEqual(command.result()[0], 5)
            if daemon == "raftd":
                os.kill(storaged, signal.SIGCONT)
            node.wait_until_ready()
            self.assertNotIn("scrub_time", node.status())
        wait_for("a complete scrub", lambda: scrub(node)[0] == 0)

    def test_the_schedule_waits_until_storaged_is_connected(self):
        node = self.enterContext(new_node(scrub_interval="1ms"))
        with frozen(node.pid("storaged")):
            os.kill(node.pid("raftd"), signal.SIGKILL)
            wait_for("a new raftd", lambda: node.output().count("daemon=raftd event=ready") == 2)
            wait_for("it responds", lambda: request(node.http, "GET /scrub")[0] == 200)
            self.assertEqual([scrub(node)[0] for _ in range(3)], [5] * 3)  # an operator does not wait
            ended = node.output().count("scrub_ended")
        wait_for("a scrub", lambda: node.output().count("scrub_ended") > ended)
        self.assertEqual(node.output().count("scrub_failed"), 3)

    def test_no_false_alarm_under_load(self):
        """Checkpoints, compaction of the file, and recycling of segments."""
        node = self.enterContext(new_node(scrub_interval="1ms", history="1MiB"))
        pool, is_over = self.enterContext(concurrent.futures.ThreadPoolExecutor()), threading.Event()
        self.addCleanup(is_over.set)

        def write():
            while not is_over.is_set():
                for number in range(200):
                    node.put(f"key{number}", os.urandom(200000 if number % 4 else 900))
                node.ask("DELETE", "/kv?prefix=key1")

        writer = pool.submit(write)
        while not writer.done() and node.figures()["conure_raft_first_log_index"] < 600:
            self.assertEqual(scrub(node), (0, "n0: clean\n"))
        is_over.set()
        writer.result()
        self.assertNotRegex(node.output(), "damage|scrub_failed")

    def test_the_page_cache_stays_as_it_is(self):
        node = self.enterContext(new_node())
        if subprocess.check_output(["stat", "-fc%T", node.data], text=True).strip() not in ("ext2/ext3", "xfs"):
            self.skipTest("the file system may not have direct reads")
        for number in range(150):
            last = node.put(f"key{number}", os.urandom(100000))
        wait_for("a checkpoint", lambda: node.status()["durable_index"] >= last)
        files = [node.data / "store/conure.db", *node.data.glob("raft/0*.log")]

        def is_unchanged(prepare):
            for path in files:
                prepare(path)
            before = [cached_pages(path) for path in files]
            self.assertEqual(scrub(node)[0], 0)
            return (all((count < 1000) == (prepare is evict) for count in before) and
                    [cached_pages(path) for path in files] == before)

        # A checkpoint or the kernel may change the cache, too, but not each time.
        wait_for("no page is loaded", lambda: is_unchanged(evict))
        wait_for("no page is evicted", lambda: is_unchanged(pathlib.Path.read_bytes))


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
