#!/usr/bin/python3
"""Sends the same random requests to ConureDB and to the etcd on the PATH, and compares the results. See README.md."""
import argparse
import collections
import functools
import json
import os
import random
import shutil
import sys

import gateway
import users
from comparison import compare
from fields import abridged
from generator import Generator
from support.lib.cluster import Cluster
from support.lib.http_client import fetch
from support.lib.node import STABLE_LEADER, EtcdNode
from protocols import Grpc, Json
from shrink import shrink

SKIPPED = 77
LENGTH = 100  # of a sequence
ROUTES = [(protocol, role) for protocol in (Grpc, Json) for role in ("leader", "follower")]  # by seed
LARGE_RESULTS = {f"large {method}" for method in ("Range", "Put", "DeleteRange", "Txn", "Watch")}
DECISIONS = {f"{decision} {method}" for decision in ("permitted", "denied") for method in users.DECIDED}
COVERING_STEPS = 3000  # a run of this length must have seen all of them


def report(kind, seed, occurrences, difference):
    protocol, role = ROUTES[seed % len(ROUTES)]
    print(f"\n== {kind}\n   in {occurrences} sequences, such as --seed {seed} ({protocol.__name__}, {role})")
    for number, (method, request) in enumerate(difference.steps):
        print(" >" if number == difference.number else "  ", method, abridged(request))
    print("   etcd:    ", abridged(difference.expected))
    print("   ConureDB:", abridged(difference.actual), flush=True)


def run(etcd, cluster, options):
    def compare_at(seed, counts, steps):
        protocol, role = ROUTES[seed % len(ROUTES)]
        addresses = etcd.etcd, cluster.addresses[leader() - (role == "follower")]
        clients = [{user: protocol(address, token) for user, token in tokens.items()}
                   for address, tokens in zip(addresses, logins)]
        attempt = functools.partial(compare, clients, tuple(map(int, version.split("."))), steps=steps)
        return gateway.repeat_if_truncated(attempt, counts)

    def leader():
        statuses = (Json(address, logins[1]["root"]).call("Status") for address in cluster.addresses)
        return next(i for i, status in enumerate(statuses) if status["leader"] == status["header"]["member_id"])

    logins = [users.enable(address) if options.users else {"root": None}
              for address in (etcd.etcd, cluster.addresses[0])]
    generator = users.Generator if options.users else Generator
    version = json.loads(fetch(f"http://{etcd.etcd}/version"))["etcdserver"]
    print(f"seed {options.seed}, etcd {version}", flush=True)
    by_kind, counts = collections.defaultdict(dict), collections.Counter()
    for seed, _ in enumerate(range(0, options.steps, LENGTH), options.seed):
        for kind, difference in compare_at(seed, counts, generator(seed).sequence(LENGTH)).items():
            by_kind[kind][seed] = difference
    for kind, by_seed in sorted(by_kind.items()):
        seed = min(by_seed, key=lambda each: by_seed[each].number)
        again = functools.partial(compare_at, seed, collections.Counter())
        report(kind, seed, len(by_seed), shrink(again, kind, by_seed[seed], options.shrink_seconds))
    print(", ".join(f"{name}: {count}" for name, count in sorted(counts.items())))
    if by_kind:
        return f"{len(by_kind)} kinds of differences"
    wanted = DECISIONS if options.users else LARGE_RESULTS
    if options.steps >= COVERING_STEPS and (missing := wanted - counts.keys()):
        return f"the run has not covered {missing}"
    print("no differences")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the folder with the programs")
    parser.add_argument("--seed", type=int, default=os.environ.get("CONURE_TEST_SEED", random.randrange(10**9)),
                        help=f"of the first {LENGTH} steps; each further sequence has the next number")
    parser.add_argument("--steps", type=int, default=COVERING_STEPS)
    parser.add_argument("--shrink-seconds", type=float, default=20, help="for each kind of difference")
    parser.add_argument("--cold", action="store_true", help="pages of the stores seem to be missing at random")
    parser.add_argument("--users", action="store_true", help="enable auth, change roles, and send requests as users")
    options = parser.parse_args()
    if not shutil.which("etcd"):
        print("skipped: etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
        return SKIPPED
    cold = {"LD_PRELOAD": f"{options.build}/tests/support/harness/cold_store_preload.so", "CONURE_COLD": "1",
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"} if options.cold else {}
    with EtcdNode() as etcd, Cluster(options.build, *STABLE_LEADER, environment=cold) as cluster:
        return run(etcd, cluster, options)


if __name__ == "__main__":
    sys.exit(main())
