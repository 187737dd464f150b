#!/usr/bin/python3
"""Patroni with three PostgreSQL servers: a restart of the store's leader, switchover and failover. No row is lost."""
import contextlib
import functools
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

from support.lib import servers
from support.lib.http_client import fetch
from support.lib.process import Process
from support.lib.timing import wait_for
from etcd_compat.programs import harness, install
from etcd_compat.programs.harness import equal

TTL_S = 20  # the minimum of Patroni 4
# PostgreSQL refuses to run as root.
USER = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.geteuid() == 0 else {}
MODULES = "usr/lib/python3/dist-packages"
REPLICAS = "select sync_state from pg_stat_replication where state = 'streaming' and application_name like 'pg_'"


@functools.cache
def shared_copy():
    """A copy of the unpacked programs, because USER may be unable to reach the originals. It lasts until the exit."""
    copy = tempfile.TemporaryDirectory(prefix="conure-patroni-")
    os.chmod(copy.name, 0o755)
    subprocess.run(["cp", "-a", "--parents", "usr/bin/patroni", MODULES, "usr/lib/postgresql", "usr/share/postgresql",
                    copy.name], cwd=servers.FOLDER, check=True)
    return copy


def patronictl(member, *words):
    harness.call("env", f"PYTHONPATH={member.root / MODULES}", "patronictl", "-c", member.config, *words)


class Member(Process):
    """Patroni and its PostgreSQL."""

    def __init__(self, name, host, store):
        self.root = pathlib.Path(shared_copy().name)
        super().__init__(name, self.root / "usr/bin/patroni")
        self.store = store
        self.address, self.api = f"{host}:15432", f"{host}:18008"
        self.bin = os.path.dirname(max(self.root.glob("usr/lib/postgresql/*/bin/postgres")))
        self.config = self.folder / "patroni.json"
        self.words.append(self.config)

    def settings(self):
        return {
            "scope": "test", "name": self.name, "etcd3": {"hosts": self.store.addresses},
            "restapi": {"listen": self.api, "connect_address": self.api}, "watchdog": {"mode": "off"},
            "bootstrap": {"initdb": ["no-sync"], "dcs": {
                "ttl": TTL_S, "loop_wait": 1, "retry_timeout": 9, "synchronous_mode": True,
                "postgresql": {"use_pg_rewind": True}}},
            "postgresql": {
                "listen": self.address, "connect_address": self.address, "bin_dir": self.bin,
                "data_dir": f"{self.folder}/data", "pgpass": f"{self.folder}/pgpass",
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "postgres"}},
                "basebackup": [{"checkpoint": "fast"}, "no-sync"],
                "pg_hba": ["host all,replication all 127.0.0.0/8 trust"],
                "parameters": {"shared_buffers": "16MB", "fsync": "off", "unix_socket_directories": str(self.folder)}}}

    def start(self):
        self.config.write_text(json.dumps(self.settings()))
        if USER:
            shutil.chown(self.folder, USER["user"])
        environment = {"PATH": "/usr/bin:/bin", "LANG": "C.UTF-8", "PYTHONPATH": self.root / MODULES}
        self.spawn(cwd=self.folder, env=environment, **USER)

    def stop(self):
        """A crash: Patroni does not release its lease, and the files remain."""
        self.child.kill()
        self.child.wait()
        subprocess.run([f"{self.bin}/pg_ctl", "stop", "--mode=immediate", "--pgdata=data"], cwd=self.folder,
                       capture_output=True, **USER)

    def sql(self, command):
        return harness.call(f"{self.bin}/psql", "-XqtA", f"postgresql://postgres@{self.address}", "-c", command).split()

    def get(self, path):
        return json.loads(fetch(f"http://{self.api}{path}"))


def roles(members):
    """The primary and its synchronous standby, as soon as all other members replicate it."""
    def look():
        time.sleep(0.5)  # the request is expensive
        names = {each["role"]: each["name"] for each in members[0].get("/cluster")["members"]}
        primary, standby = ({each.name: each for each in members}[names[role]] for role in ("leader", "sync_standby"))
        replicas = primary.sql(REPLICAS)
        return len(replicas) == len(members) - 1 and "sync" in replicas and (primary, standby)
    return wait_for("a primary with streaming replicas", look)


def steps(store, members):
    wait_for("the first server", lambda: members[0].get("/health"))
    primary, _ = roles(members)
    primary.sql("create table rows as select 1 as number")
    yield "a primary and two replicas"
    started = primary.sql("select pg_postmaster_start_time()")  # a demotion restarts it
    store.restart(store.leader())
    expiry = time.time() + TTL_S  # of a lease that is no longer renewed
    wait_for("all still use the store",
             lambda: all(each.get("/health")["dcs_last_seen"] > expiry for each in members))
    equal(primary.sql("select pg_postmaster_start_time()"), started)
    primary.sql("insert into rows values (2)")
    yield "a restart of the store's leader causes no failover"
    _, standby = roles(members)
    patronictl(primary, "switchover", "test", "--leader", primary.name, "--candidate", standby.name, "--force")
    wait_for("the candidate is the primary", lambda: standby.get("/primary"))
    primary, standby = roles(members)
    primary.sql("insert into rows values (3)")
    yield "switchover"
    primary.stop()
    wait_for("the standby is the primary", lambda: standby.get("/primary"))
    primary.start()
    equal(roles(members)[0].name, standby.name)
    standby.sql("insert into rows values (4)")
    for member in members:
        wait_for(f"{member.name} has all rows", lambda: sorted(member.sql("table rows")) == list("1234"))
    yield "failover, and the old primary becomes a replica"


def test(store, folder):
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(Member(f"pg{i}", host, store)) for i, host in enumerate(store.hosts)]
        yield from steps(store, members)


if __name__ == "__main__":
    harness.main(test, install.debian, etcd_trust_local_users="true")  # for USER
