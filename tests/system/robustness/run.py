#!/usr/bin/python3
"""Checks the guarantees of watches, transactions and locks on three nodes with faults. See README.md."""
import argparse
import asyncio
import contextlib
import functools
import os
import pathlib
import pickle
import random
import shutil
import signal
import sys
import tempfile
import time

os.environ.update(GRPC_ENABLE_FORK_SUPPORT="0", GRPC_VERBOSITY="NONE", no_proxy="*")
import access  # noqa: E402
import corruptions  # noqa: E402
import etcd_bugs  # noqa: E402
import faults  # noqa: E402
import security  # noqa: E402
import shaped  # noqa: E402
import upgrade  # noqa: E402
from history import History  # noqa: E402
from network import make_hosts  # noqa: E402
from nodes import make_nodes  # noqa: E402
from support.lib.distance import Mesh  # noqa: E402
from transactions import FEATURES  # noqa: E402
from validators import validate  # noqa: E402
from world import Abort, World  # noqa: E402

ROUND_S = 120  # limits the size of a history
SHOWN, SHOWN_CHARACTERS = 3, 900
# A round goes on until it has these counts.
MINIMUM = {"Put": 200, "DeleteRange": 20, "Range": 100, "serializable Range": 300, "true compares": 20,
           "false compares": 20, "large revisions": 5, "LeaseKeepAlive": 10, "LeaseRevoke": 10, "contended locks": 20,
           "Compact": 2, "watch events": 1000, "watch fragment": 1, "watch compacted": 1, "events with prev_kv": 300,
           "progress responses": 30, "progress notifications": 10, "watches from now": 20, "watches from the past": 20,
           "watches from the future": 20, "resumes on another node": 30, "key not found": 5,
           **dict.fromkeys(FEATURES, 20)}
NATIVE_MINIMUM = {"native events": 200, "native resumes within a revision": 2}


async def inject(world, name, fault):
    leader = await world.leader()
    node = world.chance.choice([leader, leader, *world.others(leader)])
    print(f"{time.monotonic():.3f} revision {world.history.complete}: {name} {node.name}"
          f"{' (leader)' * (node is leader)}", flush=True)
    await fault(world, node)
    await world.settle()
    await world.more_writes(8)
    world.history.counts[f"fault {name}"] += 1


async def exercise(world, seconds, options):
    """Injects each fault once, and then random ones until the time is over."""
    def lacking():
        return {name: count for name, count in minimum.items() if world.history.counts[name] < count}

    minimum = security.MINIMUM if options.security else MINIMUM | (NATIVE_MINIMUM if world.is_conure else {})
    minimum = shaped.MINIMUM if options.shaped else minimum
    end, possible = time.monotonic() + seconds, (shaped if options.shaped else faults).possible(world.nodes[0])
    names = options.fault or list(possible)
    if not set(names) <= set(possible):
        sys.exit(f"--fault: use one of {', '.join(possible)}")
    await world.start()
    once = world.chance.sample(names, len(names))
    for name in security.ordered(once) if options.security else once:
        await inject(world, name, possible[name])
    while time.monotonic() < end:
        name = world.chance.choice(names)
        await inject(world, name, possible[name])
    await world.until(lambda: f"the counts {lacking()}", lambda: not lacking(), "exercised")
    if not options.security and not options.shaped:
        await inject(world, "remove_node", faults.remove_node)
    await world.finish()


async def record_round(kind, nodes, seed, seconds, options):
    world = kind(History(not nodes[0].is_conure), nodes, seed, options.patience)
    try:
        with contextlib.suppress(Abort):
            if options.upgrade:
                await upgrade.exercise(world, pathlib.Path(os.environ["CONURE_PREVIOUS"]).resolve())
            else:
                await exercise(world, seconds, options)
    finally:
        for node in nodes:
            node.kill()
        await world.close()
        for node in nodes:
            node.close()
    return world.history


def passes(history):
    print(", ".join(f"{name}: {count}" for name, count in sorted(history.counts.items())))
    if history.is_of_etcd:
        print("known bugs of etcd:", dict(etcd_bugs.remove_known(history)))
    violations = validate(history)
    for name, texts in violations.items():
        print(f"VIOLATED {name}: {len(texts)}", *(text[:SHOWN_CHARACTERS] for text in texts[:SHOWN]), sep="\n    ")
    return not violations


async def run_rounds(kind, hosts, target, options):
    rounds = max(1, round(options.seconds / (security.ROUND_S if options.security else ROUND_S)))
    undetected = access.undetected if options.security else corruptions.undetected
    if options.shaped:  # its short rounds may lack what the other corruptions need
        undetected = functools.partial(undetected, only="at_most_once")
    for seed in range(options.seed, options.seed + rounds):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="conure-robustness-"))
        print(f"seed {seed} in {folder}", flush=True)
        history = await record_round(kind, make_nodes(hosts, folder, target), seed, options.seconds / rounds, options)
        (folder / "history.pickle").write_bytes(pickle.dumps(history))
        if not passes(history):
            return f"seed {seed} has failed; the logs, data and history are in {folder}"
        if seed == options.seed and (names := list(undetected(history))):
            return f"the validators do not detect {names}"
        if not os.environ.get("CONURE_KEEP"):
            shutil.rmtree(folder)
    print(f"passed; rounds: {rounds}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("target", help="a build folder, an etcd program, or a history.pickle to validate again")
    parser.add_argument("--seconds", type=float, default=0, help="run at least so long (default: each fault once)")
    parser.add_argument("--seed", type=int, default=os.environ.get("CONURE_TEST_SEED", random.randrange(10**9)))
    parser.add_argument("--fault", action="append", help="inject only these faults, before a node is removed")
    parser.add_argument("--patience", type=float, default=120, help="seconds to wait for a condition (default 120)")
    parser.add_argument("--loopback", action="store_true", help="use no network namespaces, and skip partitions")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--upgrade", action="store_true", help="no faults, but a rolling upgrade from $CONURE_PREVIOUS")
    mode.add_argument("--security", action="store_true", help="check access control while rights change")
    mode.add_argument("--shaped", action="store_true", help="use slow links, with restarts and drains of nodes")
    options = parser.parse_args()
    if options.upgrade and "CONURE_PREVIOUS" not in os.environ:
        parser.error("--upgrade: set CONURE_PREVIOUS to a build folder of the previous release")
    target = pathlib.Path(shutil.which(options.target) or options.target).resolve()
    if not target.exists():
        parser.error(f"{options.target} does not exist")
    if target.suffix == ".pickle":
        return not passes(pickle.loads(target.read_bytes()))
    if (options.security or options.shaped) and not target.is_dir():
        parser.error("--security, --shaped: the target must be a build folder")
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    hosts, kind = make_hosts(3, options.loopback), security.SecureWorld if options.security else World
    if options.shaped:
        if not hosts[0].can_partition or not os.access("/dev/net/tun", os.R_OK | os.W_OK):
            print("skipped: shaped links need network namespaces and /dev/net/tun")
            return 77
        kind = functools.partial(shaped.ShapedWorld, mesh=Mesh(hosts))
    return asyncio.run(run_rounds(kind, hosts, target, options))


if __name__ == "__main__":
    sys.exit(main())
