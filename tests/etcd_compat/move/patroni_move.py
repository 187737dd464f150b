#!/usr/bin/python3
"""Patroni, as a user whose role has only its keys, keeps its primary while its store moves. See README.md."""
import contextlib
import os
import subprocess
import sys
import time

from support.lib.etcd_clients import prefix
from support.lib.timing import wait_for
from etcd_compat.move.command import MOVED
from etcd_compat.move.stores import Stores
from etcd_compat.programs import harness, install, patroni
from etcd_compat.programs.harness import equal
from etcd_compat.programs.patroni import patronictl

KEYS = prefix(b"/service/test/")
FENCED_S = 2  # so that each Patroni runs its loop under the fence


class Member(patroni.Member):
    def settings(self):
        settings = super().settings()
        settings["etcd3"] |= {"username": "patroni", "password": "of patroni"}
        return settings


def state(stores, cluster, members):
    """A demotion restarts PostgreSQL, and a lost lease creates the leader's key again."""
    leader, = stores.call(cluster, "Range", key=b"/service/test/leader").kvs
    primary, standby = patroni.roles(members)
    return (primary.name, standby.name, leader.value, leader.create_revision, leader.lease,
            [each.sql("select pg_postmaster_start_time()") for each in members])


def test(stores, members):
    wait_for("the first server", lambda: members[0].get("/health"))
    primary, standby = patroni.roles(members)
    primary.sql("create table rows as select 1 as number")
    before = state(stores, stores.etcd, members)

    patronictl(primary, "pause", "--wait", "test")  # as the manual says: a renewal may still carry etcd's login
    command = stores.move("--yes")
    command.hold_at("drain")
    time.sleep(FENCED_S)
    primary.sql("insert into rows values (2)")
    equal(command.finish(), MOVED)
    print(command.output().splitlines()[-1], flush=True)
    expiry = time.time() + patroni.TTL_S  # of a lease that is no longer renewed
    wait_for("all use ConureDB", lambda: all(each.get("/health")["dcs_last_seen"] > expiry for each in members))
    patronictl(primary, "resume", "--wait", "test")
    equal(state(stores, stores.conure, members), before)
    primary.sql("insert into rows values (3)")

    patronictl(primary, "switchover", "test", "--leader", primary.name, "--candidate", standby.name, "--force")
    wait_for("the candidate is the primary", lambda: standby.get("/primary"))
    equal(sorted(standby.sql("table rows")), list("123"))
    outside = harness.etcdctl(*stores.addresses) + ("--user=patroni:of patroni", "put", "/service/other", "value")
    assert "permission denied" in subprocess.run(outside, capture_output=True, text=True).stderr


def main():
    build = os.path.abspath(sys.argv[1])
    install.provide(build, [install.debian])
    install.require("etcd")
    with Stores(build) as stores, contextlib.ExitStack() as stack:
        stores.add_user("patroni", "of patroni", KEYS)
        stores.enable_users()
        test(stores, [stack.enter_context(Member(f"pg{i}", host, stores)) for i, host in enumerate(stores.etcd.hosts)])


main()
