#!/usr/bin/python3
"""Moves stores between ConureDB and the etcd on the PATH with snapshots."""
import argparse
import base64
import gzip
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import types
import zipfile

from support.lib.node import EtcdNode, Node, check_store
from support.lib.timing import wait_for

ALL = {"key": b"\0", "range_end": b"\0"}
ETCDUTL = shutil.which("etcdutl") or "etcdctl"
NUMBERS = itertools.count()


def run(*command, fails=False):
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
    assert result.returncode > 0 if fails else result.returncode == 0, f"{command}: {result.stdout}"
    return result.stdout


def contains(text, part):
    assert part in text, f"{part!r} is not in {text!r}"


# ---- servers ----

class Store:
    """What the tests do to a node of either kind."""
    headers = None

    def open(self, path, **message):
        return self.open_v3(path, self.headers, **message)

    def call(self, path, **message):
        return self.v3(path, self.headers, **message)

    def control(self, *arguments, fails=False):
        return run("etcdctl", f"--endpoints={self.etcd}", "--dial-timeout=60s", "--command-timeout=300s",
                   *arguments, fails=fails)

    def save(self, *flags):
        path = f"{next(NUMBERS)}.db"
        self.control(*flags, "snapshot", "save", path)
        return path

    def revision(self):
        return int(self.call("kv/range", key=b"k")["header"]["revision"])

    def watch(self, revision):
        """The first response with events or an error."""
        with self.open("watch", create_request={**ALL, "start_revision": revision}) as lines:
            results = (json.loads(line)["result"] for line in lines)
            return next(result for result in results if "events" in result or "canceled" in result)

    def state(self):
        leases = [self.call("lease/timetolive", ID=lease["ID"], keys=True)
                  for lease in self.call("lease/leases").get("leases", [])]
        return (self.call("kv/range", **ALL).get("kvs"),
                {lease["ID"]: (lease["grantedTTL"], sorted(lease.get("keys", []))) for lease in leases})

    def users(self):
        self.headers = {"Authorization": self.call("auth/authenticate", name="root", password="secret")["token"]}
        return ({name: self.call("auth/user/get", name=name).get("roles")
                 for name in self.call("auth/user/list")["users"]},
                {name: self.call("auth/role/get", role=name).get("perm")
                 for name in self.call("auth/role/list")["roles"]})


class Etcd(Store, EtcdNode):
    def __init__(self, snapshot=None):
        super().__init__("--bcrypt-cost=4", "--heartbeat-interval=10", "--election-timeout=100",
                         "--max-request-bytes=20000000")
        if snapshot:
            run(ETCDUTL, "snapshot", "status", snapshot)  # runs bbolt's check of all pages
            self.restore(snapshot, ETCDUTL)


class Conure(Store, Node):
    def __init__(self, snapshot=None):
        super().__init__(BUILD)
        if snapshot:
            self.report = self.restore(snapshot)
            check_store(BUILD, f"{self.data}/store/conure.db")

    def token(self, name, *rights):
        """Returns the flag of etcdctl."""
        return f"--user={name}:" + self.shell("token", "create", name, *rights)[-43:]


# ---- random stores ----

def change(node, rng, rounds):
    """The keys are so long that sorting them takes several runs."""
    keys = sorted({rng.randbytes(rng.choice([1, 9, 700, 1023, 1024])) for _ in range(100 * rounds)})
    leases = [node.call("lease/grant", TTL=rng.randrange(9000, 10**7), ID=rng.choice([0, rng.getrandbits(63)]))["ID"]
              for _ in range(8)]
    for _ in range(rounds):
        puts = [{"key": key, "value": rng.randbytes(rng.choice([0, 1, 30, 200, rng.randrange(6000)])),
                 "lease": rng.choice([0, rng.choice(leases[1:])])} for key in rng.sample(keys, rng.randint(60, 128))]
        node.call("kv/txn", success=[{"request_put": put} for put in puts])
        first = rng.randrange(len(keys) - 9)
        node.call("kv/deleterange", key=keys[first], range_end=keys[first + 9])
        if rng.random() < 2 / rounds:
            node.call("kv/compaction", revision=node.revision())
    node.call("kv/put", key=rng.choice(keys), value=rng.randbytes(1 << 20))
    node.call("lease/revoke", ID=leases[-1])


def test_round_trip(rng, rounds):
    with Etcd() as etcd:
        change(etcd, rng, rounds)
        state, seen, snapshot = etcd.state(), etcd.revision(), etcd.save()
    with Conure(snapshot) as conure:
        contains(conure.report, f"as of revision {seen}.")
        contains(conure.report, "Authentication is off")
        assert "Warning" not in conure.report and conure.state() == state
        conure.call("kv/put", key=b"new")
        assert conure.watch(seen + 1)["events"] == [{"kv": conure.call("kv/range", key=b"new")["kvs"][0]}]
        assert "events" in conure.watch(seen) and "compact_revision" in conure.watch(seen + 2)
        conure.call("lease/revoke", ID=max(state[1], key=lambda lease: len(state[1][lease][1])))
        change(conure, rng, rounds // 4)
        conure.expect_limits("backups")  # the next download may begin before the node sees the end of the last
        for _ in range(6):  # abandoned downloads leave nothing open
            wait_for("a download begins", lambda: conure.open("maintenance/snapshot")).close()
        state = conure.state()
        with wait_for("a download begins", lambda: conure.open("maintenance/snapshot")) as lines:
            conure.call("kv/deleterange", **ALL)
            parts = [json.loads(line)["result"] for line in lines]
        blobs = [base64.b64decode(part["blob"]) for part in parts]
        assert int(parts[0]["remaining_bytes"]) == sum(map(len, blobs[1:-1]))
        pathlib.Path(snapshot).write_bytes(b"".join(blobs))
        seen = conure.revision()
    for kind in Etcd, Conure:
        with kind(snapshot) as node:
            assert node.state() == state and node.revision() > seen
            assert "compact_revision" in node.watch(seen + 1)
            node.call("kv/deleterange", **ALL)  # etcd merges all pages that ConureDB has written
            node.call("kv/compaction", revision=node.revision(), physical=True)
            run(ETCDUTL, "snapshot", "status", node.save())


def test_users(rng):
    with Etcd() as etcd:
        roles = [f"role {i}" for i in range(4)]
        for role in roles:
            etcd.call("auth/role/add", name=role)
            for _ in range(rng.randrange(5)):
                key = b"r" + rng.randbytes(8)
                etcd.call("auth/role/grant", name=role, perm={
                    "permType": rng.randrange(3), "key": key, "range_end": rng.choice([b"", b"\0", key + b"z"])})
        for name in "root", "app", "CN=no password":
            etcd.call("auth/user/add", name=name, password="secret", options={"no_password": " " in name})
            for role in ["root"] if name == "root" else rng.sample(roles, 2):
                etcd.call("auth/user/grant", user=name, role=role)
        etcd.call("auth/enable")
        users, snapshot = etcd.users(), etcd.save("--user=root:secret")
    for kind in Conure, Etcd:
        with kind(snapshot) as node:
            contains(node.control("get", "k", fails=True), "user name is empty")
            contains(node.control("--user=app:secret", "snapshot", "save", "no.db", fails=True), "permission denied")
            assert node.users() == users
            snapshot = node.save("--user=root:secret")


# ---- single cases ----

def test_tokens():
    with Conure() as conure:
        conure.shell("put", "native", "value", "--ttl=1h")
        state = conure.state()
        user = conure.token("backup", "--cluster", "--read=")
        partial = conure.token("partial", "--cluster", "--read=a")
        contains(conure.control(partial, "snapshot", "save", "no.db", fails=True), "permission denied")
        snapshot = conure.save(user)
        assert b"confState{}" in pathlib.Path(snapshot).read_bytes(), "etcd 3.6 cannot detect the storage version"
        wait_for("the warning", lambda: "snapshot_without_auth" in conure.output())
    with Conure(snapshot) as conure:
        contains(conure.control("get", "native", fails=True), "user name is empty")
        contains(conure.control(user, "get", "native"), "value")
    with Etcd(snapshot) as etcd:  # nobody can revoke a token there, so none comes back
        assert etcd.state() == state
        output = run("conure-launch", "restore", etcd.save(), "--data-dir=no-tokens")
        contains(output, "0 tokens.\nAuthentication is off")
        contains(output, f"as of revision {etcd.revision()}.")


def refuses(snapshot, reason):
    output = run("conure-launch", "restore", snapshot, "--data-dir=refused", fails=True)
    contains(output, reason)
    assert os.listdir("refused") == ["run"]
    return output


def test_limits():
    """One run lists everything, and a refused lease or role causes no further refusals."""
    with Etcd() as etcd:
        keys = [b"a\x1b[2J\xff\"" + b"k" * 3000] + [b"k" * 1024 + b"%03d" % i for i in range(101)]
        etcd.call("kv/txn", success=[{"request_put": {"key": key}} for key in keys + [b"k" * 1024]])
        etcd.call("kv/deleterange", key=keys.pop(1))
        # On a busy machine, this can exceed etcd's fixed request timeout.
        wait_for("the large put", lambda: etcd.call("kv/put", key=b"large", value=bytes((16 << 20) + 1)))
        for lease in 254, 255:
            etcd.call("lease/grant", ID=lease, TTL=366 * 86400 + lease - 254)
        etcd.call("kv/put", key=b"leased", lease=255)
        etcd.call("auth/role/add", name="r" * 257)
        etcd.call("auth/role/grant", name="r" * 257, perm={"key": b"k"})
        for user in "u" * 257, "v" * 257:
            etcd.call("auth/user/add", name=user, password="secret")
            etcd.call("auth/user/grant", user=user, role="r" * 257)
        snapshot = etcd.save()
    lines = refuses(snapshot, "(106 in total)").splitlines()
    assert lines[:-1] == [
        "101 keys longer than the limit of 1024 bytes:",
        '  "a\\x1b[2J\\xff\\x22' + "k" * 2041 + '"... (3007 bytes)',
        *(f'  "{key.decode()}" (1027 bytes)' for key in keys[1:100]),
        "  and 1 more",
        "1 key with a value above the limit of 16 MiB:",
        '  "large" (16777217 bytes)',
        "1 lease with a TTL above the limit of 31622400 seconds:",
        "  00000000000000ff (31622401 seconds)",
        "2 users beyond the limits of users and roles:",
        *(f'  "{letter * 257}" (a name, password hash or key is too long)' for letter in "uv"),
        "1 role beyond the limits of users and roles:",
        f'  "{"r" * 257}" (a name, password hash or key is too long)'], lines


def test_packed():
    with Conure() as conure:
        conure.shell("put", "color", "blue")
        conure.shell("backup", os.path.abspath("own.backup"))
        snapshot = conure.save()
    for path in snapshot, "own.backup":
        content = pathlib.Path(path).read_bytes()
        pathlib.Path("packed.gz").write_bytes(gzip.compress(content))
        with open("packed.zip", "wb") as file:  # k3s cannot seek either, so the sizes follow the data
            with zipfile.ZipFile(types.SimpleNamespace(write=file.write, flush=file.flush), "w",
                                 zipfile.ZIP_DEFLATED) as archive:
                archive.writestr("etcd-snapshot", content)
        for command in ("restore packed.gz", "restore packed.zip", f"restore - < {path}", "restore <(cat packed.zip)",
                        f"restore /dev/stdin < <(cat {path})"):
            data = f"unpacked{next(NUMBERS)}"
            contains(run("bash", "-c", f"conure-launch {command} --data-dir={data}"), "Restored 1 keys")
            assert sorted(os.listdir(data)) == ["raft", "run", "store"]
    pathlib.Path("short.gz").write_bytes(pathlib.Path("packed.gz").read_bytes()[:-1])
    refuses("short.gz", "gzip has failed")
    run("tar", "-czf", "packed.tgz", "own.backup")
    refuses("packed.tgz", "tar -xOf FILE MEMBER | conure-launch restore -")
    with zipfile.ZipFile("packed.zip", "a") as archive:
        archive.writestr("second", "")
    refuses("packed.zip", "unzip -p FILE MEMBER | conure-launch restore -")
    for command, reason in (f"PATH={BUILD} conure-launch restore packed.gz", "gzip is not installed"), \
                           (": | conure-launch restore -", "standard input is empty"):
        contains(run("sh", "-c", f"{command} --data-dir=refused", fails=True), reason)


def test_refusals():
    with Etcd() as etcd:
        etcd.call("kv/put", key=b"color", value=b"blue")
        state, snapshot = etcd.state(), etcd.save()
        refuses(f"{etcd.data}/member/snap/db", "etcd is using this file")
        shutil.copytree(f"{etcd.data}/member/snap", "old/member/snap")
    good = pathlib.Path(snapshot).read_bytes()
    for content, reason in ((good.replace(b"blue", b"glue"), "SHA-256"), (good[:-1], "neither a page nor a checksum"),
                            (good[:-4128], "incomplete"), (good[:40], "incomplete"),
                            (good[:32] + b"\xff" + good[33:], "meta page")):
        pathlib.Path("bad.db").write_bytes(content)
        refuses("bad.db", reason)
    contains(run("conure-launch", "--data-dir=old", f"--raft-addr={etcd.raft}", f"--http-addr={etcd.http}",
                 fails=True), "conure-launch restore etcd.db")
    with Conure("old/member/snap/db") as conure:
        contains(conure.report, "only in etcd's WAL")
        assert conure.state() == state
        contains(run("conure-repl", f"--data-dir={conure.data}", "import", snapshot, fails=True),
                 "conure-launch restore")


def test_remaining_ttl():
    """etcd writes a lease checkpoint only after five minutes, so the test edits the record."""
    with Etcd() as etcd:
        etcd.call("lease/grant", ID=7, TTL=1 << 28)
        content = pathlib.Path(etcd.save()).read_bytes()[:-32]
    pathlib.Path("ttl.db").write_bytes(content.replace(b"\x10\x80\x80\x80\x80\x01", b"\x10\x80\x40\x18\x80\x08"))
    snapshot = "ttl.db"
    for kind in Conure, Conure, Etcd:
        with kind(snapshot) as node:
            lease = node.call("lease/timetolive", ID=7)
            assert lease["grantedTTL"] == "8192" and (0 < int(lease["TTL"]) <= 1024) == (kind is Conure), lease
            snapshot = node.save()


def main():
    global BUILD
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath, help="the folder with the programs")
    parser.add_argument("--long", action="store_true", help="more and larger stores")
    parser.add_argument("--seed", type=int, default=os.environ.get("CONURE_TEST_SEED", random.getrandbits(32)))
    options = parser.parse_args()
    if not shutil.which("etcd"):
        print("skipped: etcd is not on the PATH; sh deploy/packages.sh etcd installs it")
        sys.exit(77)
    BUILD = options.build
    os.environ["PATH"] = f"{BUILD}:{os.environ['PATH']}"
    print(f"--seed {options.seed}", flush=True)
    rng = random.Random(options.seed)
    with tempfile.TemporaryDirectory(prefix="conure-snapshots-") as folder:
        os.chdir(folder)
        test_limits()
        test_packed()
        test_refusals()
        test_tokens()
        test_remaining_ttl()
        for rounds in [8, 20, 50, 100, 300, 1000] if options.long else [50]:
            test_round_trip(rng, rounds)
            test_users(rng)


if __name__ == "__main__":
    main()
