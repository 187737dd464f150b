#!/usr/bin/python3
"""Disturbs a move in each of its steps, and then does only what the command says. See README.md."""
import argparse
import concurrent.futures
import contextlib
import fnmatch
import functools
import os
import random
import shutil
import signal
import subprocess
import sys
import time

import grpc

from support.lib.cluster import HOSTS
from support.lib.node import output_of
from support.lib.process import frozen, send, with_descendants
from support.lib.timing import wait_for
from etcd_compat.move.command import ETCD_IS_DOWN, MOVED, NODES_ARE_DOWN, STEPS, UNCHANGED
from etcd_compat.move.outcome import check_moved, check_unmoved, is_fenced
from etcd_compat.move.stores import START, STOP, Stores, eventually
from etcd_compat.move.workload import Workload
from etcd_compat.programs import install

RESET_S, STALL_S = 2, 15


def steps_until(last):
    return list(STEPS)[:list(STEPS).index(last) + 1]


# ---- the faults, which happen while the command is held in a step ----

def sigkill(case):
    case.command.child.kill()


def sigint(case):
    os.killpg(case.command.child.pid, signal.SIGINT)


def kill_member(stores, index):
    stores.etcd.kill(index)
    stores.note_pids()


def member(case):
    """The first endpoint, which the command uses."""
    kill_member(case.stores, 0)


def leader(case):
    kill_member(case.stores, case.leader)


def outage(case):
    """The links are down until the command has ended."""
    case.stores.kill_links()
    case.command.finish()


def reset(case):
    case.stores.kill_links()
    case.command.run_for(case.chance.uniform(0, RESET_S))
    if not case.command.has_begun("stop"):
        case.stores.start_links()


def stall(case):
    """What the command sends meanwhile arrives late, perhaps after it has given up."""
    links = case.stores.links[:case.chance.choice([1, 3])]
    with frozen(*(link.child.pid for link in links if link.is_running())):
        case.command.run_for(STALL_S)


def compaction(case):
    """It overtakes the watch of the command, whose links are down."""
    case.stores.kill_links()
    case.load.wait()
    with contextlib.suppress(grpc.RpcError):  # a writer may have compacted further
        case.load.compact(case.stores.client(case.stores.etcd.addresses[0]), None, lag=0)
    case.stores.start_links()


def user(case):
    case.stores.add_user("late", "of late")


def password(case):
    case.stores.call(case.stores.etcd, "AuthUserChangePassword", name="app", password="new")
    case.password = "new"


def late_lift(case):
    """The request that has lifted the fence of one attempt arrives again, just before --stop of the next one."""
    alarm, = case.stores.call(case.stores.etcd, "Alarm", action="GET").alarms
    password(case)
    case.command.hold_at("stop")
    case.stores.call(case.stores.etcd, "Alarm", action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)
    case.stores.insist(case.stores.etcd, lambda client: is_fenced(client) or case.load.wait())
    (case.stores.folder / "go").touch()


def standby_pids(case):
    """Those of one standby, with its storaged and its hooks."""
    return list(with_descendants(case.stores.standby_pid(case.chance.randrange(3))))


def standby(case):
    send(standby_pids(case), signal.SIGKILL)


def freeze(case):
    with frozen(*standby_pids(case)):
        case.command.run_for(STALL_S)


def machine(index, case):
    """It is lost with its disk as soon as ConureDB has acknowledged a write. An empty one replaces it."""
    stores, load, lost = case.stores, case.load, case.stores.conure.nodes[index]

    def has_written():
        case.command.run_for(0.001)
        for address in stores.conure.addresses:
            with contextlib.suppress(grpc.RpcError):
                load.put_all(stores.client(address, timeout=0.3), [load.new(b"first")])
            if load.acknowledged[-1][0] != load.acknowledged[0][0]:
                return True
    wait_for("the first write", has_written)
    lost.kill()
    send(with_descendants(stores.standby_pid(index)), signal.SIGKILL)
    if lost is stores.target:
        sigkill(case)
    (stores.folder / f"{lost.name}.start").unlink(missing_ok=True)
    shutil.rmtree(lost.data)
    wait_for("the others have started", lambda: stores.supervise() or
             all(node.is_running() for node in stores.conure.nodes if node is not lost))
    load.wait()
    stores.start_nodes()


# Each with the steps in which it can happen. No call shows a change of users after the step "verify" has read them.
FAULTS = {sigkill: STEPS, sigint: STEPS, member: steps_until("stop"), leader: steps_until("stop"),
          reset: steps_until("stop"), stall: steps_until("stop"), outage: ["follow", "fence", "drain", "verify"],
          compaction: ["follow", "ready", "hint"], user: steps_until("leases"), password: steps_until("leases")}
NEED_LINKS = reset, stall, outage, compaction
# Commands of the operator, each with the exit code that the move must have.
MISTAKES = {
    "stop-fails": ({"stop": "exit 1"}, UNCHANGED),
    "stop-does-nothing": ({"stop": "true"}, UNCHANGED),
    "stop-hangs": ({"stop": "sleep 1000"}, UNCHANGED),
    "stop-misses-one": ({"stop": f"[ {{name}} = n1 ] || {STOP}"}, ETCD_IS_DOWN),
    "stop-only-freezes": ({"stop": STOP.replace("KILL", "STOP")}, ETCD_IS_DOWN),
    "stop-works-and-fails": ({"stop": f"{STOP}; exit 1"}, MOVED),
    "start-fails": ({"start": "exit 1"}, NODES_ARE_DOWN),
    "start-misses-first": ({"start": f"[ {{name}} != n0 ] && {START}"}, NODES_ARE_DOWN),
    "start-misses-last": ({"start": f"[ {{name}} != n2 ] && {START}"}, NODES_ARE_DOWN),
    "none": ({}, MOVED),
}
CASES = {f"{fault.__name__}-{step}": (fault, step, {}, None) for fault, steps in FAULTS.items() for step in steps}
CASES |= {name: (None, None, *row) for name, row in MISTAKES.items()}
CASES["late-lift"] = late_lift, "drain", {"stop": f"until [ -e go ]; do sleep 0.1; done; {STOP}"}, MOVED
STANDBY_FAULTS = {standby: list(STEPS)[1:], freeze: ["load", "hint", "drain", "commit", "stop", "confirm"]}
CASES |= {f"{fault.__name__}-{step}": (fault, step, {}, None)
          for fault, steps in STANDBY_FAULTS.items() for step in steps}
CASES |= {f"machine-n{index}": (functools.partial(machine, index), "confirm", {}, None) for index in range(3)}


class Case:
    def __init__(self, build, name, seed, hosts):
        self.fault, self.step, self.commands, self.code = CASES[name]
        self.chance, self.password = random.Random(f"{seed} {name}"), "of app"
        has_links = self.fault in NEED_LINKS
        self.stores = Stores(build, has_links=has_links, keeps_addresses=self.chance.random() < 0.5 and not has_links,
                             hosts=hosts)
        self.load = Workload(self.stores, self.chance.random())
        self.command = self.leader = None

    def run(self):
        with self.stores as stores:
            if self.chance.random() < 0.5 or self.fault in (user, password, late_lift):
                stores.add_user("app", self.password)
                stores.enable_users()
            with self.load:
                self.load.wait()
                return self.check(self.disturb())

    def disturb(self):
        """Returns the cluster that serves in the end."""
        stores = self.stores
        self.leader = stores.leader()
        self.command = stores.move("--yes", **self.commands)
        if steps := [step for step in ("follow", "compare", "hint") if step in steps_until(self.step or "vote")]:
            self.command.hold_at(self.chance.choice(steps))
            self.load.each_operation()
        if self.fault:
            self.command.hold_at(self.step)
            time.sleep(self.chance.choice([0, 0.002, 0.02, 0.2]) * self.chance.random())  # in the step, or at its end
            self.fault(self)
        code = self.command.finish()
        assert self.code in (None, code), f"exit code {code} instead of {self.code}"
        send([each.child.pid for each in stores.etcd.nodes if each.is_running()], signal.SIGCONT)
        if self.fault is outage and code != MOVED:
            stores.start_links()
        return stores.obey(self.command)

    def check(self, cluster):
        stores, load = self.stores, self.load
        result = f"exit code {self.command.finish()}, {cluster.name} serves"
        if stores.has_users:
            address = next(node.etcd for node in cluster.nodes if node.is_running())
            eventually("the password works", lambda: stores.client(address, name="app", password=self.password))
        if cluster is stores.etcd:
            check_unmoved(stores, load)
            if self.chance.random() < 0.7:
                load.stop()
                load.check(cluster)
                return result
            self.command = stores.move("--yes")
            assert self.command.finish() == MOVED, "a further attempt has failed"
        check_moved(stores, load, self.command)
        return result


def run_apart(options, name):
    """Each process has loopback addresses of its own."""
    words, began = [sys.argv[0], options.build, "--seed", str(options.seed), name], time.monotonic()
    words += ["--ipv6"] * options.ipv6
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    result = f"FAILED: {' '.join(words)}\n{done.stdout}" if done.returncode else done.stdout.splitlines()[-1]
    print(f"{name:22}{time.monotonic() - began:5.0f} s  {result}", flush=True)
    return done.returncode == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"The cases: {' '.join(CASES)}")
    parser.add_argument("build", type=os.path.abspath, help="the folder with the programs")
    parser.add_argument("cases", nargs="*", default=["*"], help="names, or patterns such as '*-fence' (default: all)")
    parser.add_argument("--seed", type=int, default=os.environ.get("CONURE_TEST_SEED", random.randrange(10**6)))
    parser.add_argument("--jobs", type=int, default=3, help="cases at a time (default: 3)")
    parser.add_argument("--ipv6", action="store_true", help="run all members and nodes on ::1")
    options = parser.parse_intermixed_args()
    names = [name for name in CASES if any(fnmatch.fnmatch(name, pattern) for pattern in options.cases)]
    if not names:
        parser.error("no case has this name")
    if not shutil.which("etcd"):
        install.skip("etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
    print(f"seed {options.seed}, {output_of('etcd', '--version').splitlines()[0]}", flush=True)
    if len(names) == 1:
        hosts = ["[::1]"] * 3 if options.ipv6 else HOSTS
        return print(Case(options.build, names[0], options.seed, hosts).run())
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda name: run_apart(options, name), names))
    failed = [name for name, has_passed in zip(names, results) if not has_passed]
    print(f"{len(names) - len(failed)} of {len(names)} cases have passed")
    return f"failed: {' '.join(failed)}" if failed else None


sys.exit(main())
