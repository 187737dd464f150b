#!/usr/bin/python3
"""Runs the same scenarios on three members of etcd and of ConureDB, and compares what clients see. See README.md."""
import argparse
import collections
import concurrent.futures
import os
import shutil
import sys
import time

import events
import logins
import network
import options
from accepted import is_accepted
from stores import ConureDB, Etcd
from support.lib.distance import Mesh
from system.robustness.network import make_hosts

SKIPPED = 77
KINDS = Etcd, ConureDB
# The scenarios of a group run in this order on one cluster of each store. With `has_stable_leader`, the election
# timeout is so long that a busy machine causes no election.
Group = collections.namedtuple("Group", "run has_stable_leader scenarios")
GROUPS = {
    "healthy": Group("short", True, [
        options.pages, options.revisions, options.metadata, options.watch_options, options.many_connections,
        logins.enable_auth, logins.tokens, logins.other_permissions, logins.own_permission, logins.outdated_login,
        logins.disable_auth]),
    "restart": Group("short", False, [events.rolling_restart]),
    "quorum": Group("short", False, [events.reload_of_raftd, events.quorum_loss_at_follower]),
    "stable": Group("long", True, [
        options.range_options, options.watch_stream, options.fragments, events.compaction, events.leader_change,
        logins.enable_auth, logins.permission_of_another_watch, logins.password]),
    "failures": Group("long", False, [events.leader_crash, events.quorum_loss_at_leader, events.reload_of_all_daemons]),
    "endpoints": Group("long", False, [events.rolling_restart_with_all_endpoints, events.restart_after_compaction,
                                       events.removed_leader]),
    "members": Group("long", False, [events.fourth_member, events.removed_follower]),
    "partitions": Group("network", False, [network.partition_of_follower, network.partition_of_leader]),
    "spikes": Group("network", False, [network.sudden_spikes]),
}


def observe(store, scenarios, seen):
    """Adds the outcomes to `seen`, by "SCENARIO: OBSERVATION"."""
    with store:
        for scenario in scenarios:
            started = time.monotonic()
            scenario(store, lambda name, *outcomes: seen[f"{scenario.__name__}: {name}"].update(outcomes))
            print(f"{store.name}, {scenario.__name__}: {time.monotonic() - started:.1f} s\n", end="", flush=True)


def make_mesh(count):
    """Executes this program again in a network of its own, and returns that network and its hosts."""
    if not os.path.exists("/dev/net/tun"):
        print("skipped: no /dev/net/tun")
        sys.exit(SKIPPED)
    hosts = make_hosts(count, False)
    if not hosts[0].can_partition:
        sys.exit(SKIPPED)
    mesh = Mesh(hosts)
    mesh.shape(network.NEAR_S)
    return mesh, hosts


def make_stores(build, groups):
    """Returns pairs of a store and its group."""
    remote = [group for group in groups if group.run == "network"]
    mesh, hosts = make_mesh(3 * len(KINDS) * len(remote)) if remote else (None, [])
    pairs = [(kind(build, group.has_stable_leader), group) for group in groups for kind in KINDS]
    for store, group in pairs:
        if group in remote:
            store.enter(mesh, [hosts.pop() for _ in range(3)])
    return pairs


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the folder with the programs")
    parser.add_argument("groups", nargs="*", help=f"of {', '.join(GROUPS)}; by default those of the short run")
    parser.add_argument("--long", dest="run", action="store_const", const="long", default="short",
                        help="run the other groups that need no network namespaces")
    parser.add_argument("--network", dest="run", action="store_const", const="network",
                        help="run the groups that need them")
    parser.add_argument("--verbose", action="store_true", help="also print the accepted outcomes")
    flags = parser.parse_args()
    if not shutil.which("etcd"):
        print("skipped: etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
        return SKIPPED
    names = flags.groups or [name for name, group in GROUPS.items() if group.run == flags.run]
    stores = make_stores(flags.build, [GROUPS[name] for name in names])
    seen = {kind: collections.defaultdict(set) for kind in KINDS}
    with concurrent.futures.ThreadPoolExecutor(len(stores)) as pool:
        runs = [pool.submit(observe, store, group.scenarios, seen[type(store)]) for store, group in stores]
    differences = 0
    for name in sorted(seen[Etcd].keys() & seen[ConureDB].keys()):
        of_etcd, ours = seen[Etcd][name], seen[ConureDB][name]
        is_different = not is_accepted(name, of_etcd, ours)
        differences += is_different
        if is_different or flags.verbose:
            print("!=" if is_different else "==", name)
            print(f"   etcd:     {sorted(of_etcd)}\n   ConureDB: {sorted(ours)}")
    for run in runs:
        run.result()
    print(f"{len(seen[Etcd])} observations, {differences} differences")
    return int(differences > 0)


if __name__ == "__main__":
    sys.exit(main())
