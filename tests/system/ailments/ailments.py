"""The table of ailments. Each is a generator: it harms `scene.patient`, yields while that lasts, and then cures it."""
import contextlib
import dataclasses
import fcntl
import os
import pathlib
import signal
import struct
import time
import typing

from clients import ask
from support.lib.node import output_of
from support.lib.process import Process, send
from support.lib.timing import wait_for
from system.damage import files

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
LOG_MEGABYTES = 60  # more than two segments of the log and the reserve of a node


# ---- disks ----

def failed_disk(scene, is_dead):
    """Everything fails with EIO, or ext4 turns read-only after an error. The cure is a reboot."""
    node = scene.patient
    if is_dead:
        folder = os.open(node.data, os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        os.close(folder)
    else:
        device = os.path.basename(output_of("findmnt", "--noheadings", "--output=SOURCE", node.data))
        pathlib.Path("/sys/fs/ext4", device, "trigger_fs_error").write_text("test")
    yield
    node.kill()
    output_of("umount", node.data)
    scene.mount(node)
    node.spawn()


def full_disk(scene, fills_log):
    """Another program also takes all space that becomes free. The log has some reserved, which can be used up too."""
    path = scene.patient.data / "filler"
    scene.cluster.expect_limits("disk_space")  # the other nodes forward writes to a leader

    def fill():
        for size in 1 << 24, 1 << 18, 1 << 12:
            with contextlib.suppress(OSError), open(path, "ab") as file:
                while True:
                    os.posix_fallocate(file.fileno(), path.stat().st_size, size)
    with scene.repeating(fill):
        if fills_log:
            scene.write_ballast(LOG_MEGABYTES)
            scene.begin()
        yield
    path.unlink()


def slow_disk(scene):
    calls, pids = "fsync,fdatasync", [f"--attach={pid}" for pid in scene.patient.pids()]
    command = "strace", "--follow-forks", f"--trace={calls}", f"--inject={calls}:delay_enter=5s", *pids
    strace = Process("strace", *command, folder=scene.cluster.folder).spawn()
    yield
    assert "DELAYED" in strace.output(), strace.output()
    strace.stop()


# ---- daemons; etcd has only one ----

def frozen(scene, daemon):
    """The watchdog must not end the ailment, so the process that it starts instead freezes at once."""
    program, script = f"{scene.patient.build}/conure-{daemon}", scene.cluster.folder / "freeze"
    script.write_text("#!/bin/sh\nkill -STOP $$\n")
    script.chmod(0o755)
    if not scene.is_etcd:
        output_of("mount", "--bind", script, program)
    send(scene.pids(daemon), signal.SIGSTOP)
    yield
    output_of("umount", "--lazy", program)
    send(scene.pids(daemon), signal.SIGCONT)


def crashing(scene, daemon):
    """Each new process lives for half a second, in which it can attract clients."""
    def crash():
        if not scene.patient.is_running():
            time.sleep(1)  # as systemd would restart etcd
            scene.patient.spawn()
        if pids := scene.pids(daemon):
            time.sleep(0.5)
            send(pids, signal.SIGKILL)
    send(scene.pids(daemon), signal.SIGKILL)
    with scene.repeating(crash):
        yield


def stopped(scene, daemon):
    launch = f"{scene.patient.build}/conure-launch", f"--data-dir={scene.patient.data}"
    output_of(*launch, "stop", daemon)
    yield
    output_of(*launch, "start", daemon)


# ---- links to the peers; the clients still reach the node ----

def cut(scene, *directions):
    links = scene.links(*directions)
    for source, destination in links:
        source.cut(destination)
    yield
    for source, destination in links:
        source.heal(destination)


def behind(scene, was_down):
    """The node needs more than a minute for the entries that it lacks."""
    with scene.slow_link():
        if was_down:
            scene.patient.kill()
        scene.write_ballast()
        if was_down:
            scene.revive()
        yield


# ---- the node's data ----

def damaged(scene, may_repair):
    """The snapshot for the repair needs more than a minute."""
    node, text, record = scene.patient, b"this text rots", scene.patient.data / "raft/repairs"
    scene.write_ballast()
    revision = node.put("rotten", text.ljust(5000))
    node.wait_until("a checkpoint", lambda: node.status()["durable_index"] >= revision)
    record.write_text("" if may_repair else "an earlier repair\n" * 8)
    with scene.slow_link():
        scene.begin()
        assert files.flip_text(files.store_of(node), text)
        node.wait_until("the damage is noticed", lambda: ask(node.http, "GET /kv/rotten?stale=true")[0] != 200)
        yield
    record.unlink()


def diverged(scene):
    """A bug is simulated by a changed hash in the store."""
    node = scene.patient
    node.stop()
    files.flip_state_hash(node)
    scene.revive()
    yield
    scene.wipe()
    node.spawn()


def emptied(scene):
    """The node has a new disk, and its first snapshot or its log needs more than a minute."""
    scene.write_ballast()
    with scene.slow_link():
        scene.wipe()
        scene.revive()
        yield


def displaced(scene):
    """The node has a new disk and no seeds, and someone has written to its own cluster."""
    node = scene.patient
    scene.wipe()
    alone = cut(scene, "in", "out")
    next(alone)
    node.host.cut(scene.clients_host)
    seeds = node.settings.pop("seeds")
    node.spawn().wait_until("its own cluster", lambda: node.status()["is_leader"])
    node.shell("put", "own", "1")
    next(alone, None)
    node.wait_until("displaced", lambda: node.status()["membership"] == "displaced")
    node.host.heal(scene.clients_host)
    scene.begin()
    yield
    node.settings["seeds"] = seeds
    scene.wipe()
    node.spawn()


# ---- membership ----

def removed(scene):
    scene.remove()
    yield
    scene.wipe()
    scene.patient.spawn()


def learner(scene):
    node = scene.patient
    scene.remove()
    scene.wipe()
    wait_for("a leader", lambda: scene.healthy.v3("kv/put", key=b"led"))  # without one, the next call hangs on etcd
    member = wait_for("a learner", lambda: scene.healthy.v3(
        "cluster/member/add", peerURLs=[f"http://{node.raft}"], isLearner=True))["member"]["ID"]
    node.flags += ["--initial-cluster-state=existing"] * scene.is_etcd
    scene.revive()
    yield
    wait_for("the promotion", lambda: scene.healthy.v3("cluster/member/promote", ID=member))


@dataclasses.dataclass
class Row:
    text: str  # for RESULTS.md
    ailment: typing.Callable
    arguments: tuple = ()
    code: str = ""  # of reasons.def; the node must show it
    leader_code: str = ""  # if a leader shows another one
    has_etcd: bool = False
    roles: tuple = ("leader", "follower")


ROWS = {
    "disk_dead": Row("each access fails", failed_disk, (True,), "raftd_down", has_etcd=True),
    "disk_read_only": Row("ext4 has seen an error", failed_disk, (False,), "raftd_down", has_etcd=True),
    "disk_full": Row("another program takes all space", full_disk, (False,), "store_unhealthy", has_etcd=True),
    "log_full": Row("the log has also used up its reserve", full_disk, (True,), "store_unhealthy"),
    "disk_slow": Row("each fsync takes 5 s", slow_disk, (), "disk_slow", leader_code="raftd_down", has_etcd=True),
    "raftd_frozen": Row("also after a restart", frozen, ("raftd",), "raftd_down"),
    "storaged_frozen": Row("also after a restart", frozen, ("storaged",), "storaged_down"),
    "httpd_frozen": Row("also after a restart", frozen, ("httpd",)),
    "etcdd_frozen": Row("also after a restart", frozen, ("etcdd",), has_etcd=True),
    "raftd_crashing": Row("0.5 s after each start", crashing, ("raftd",), "raftd_down"),
    "storaged_crashing": Row("0.5 s after each start", crashing, ("storaged",), "storaged_down"),
    "httpd_crashing": Row("0.5 s after each start", crashing, ("httpd",), "front_end_fails"),
    "etcdd_crashing": Row("0.5 s after each start", crashing, ("etcdd",), has_etcd=True),
    "httpd_stopped": Row("by an operator", stopped, ("httpd",), "front_end_stopped"),
    "etcdd_stopped": Row("by an operator", stopped, ("etcdd",), "front_end_stopped"),
    "cut_incoming": Row("packets from its peers are lost", cut, ("in",), "quorum_unreachable", has_etcd=True),
    "cut_outgoing": Row("packets to its peers are lost", cut, ("out",), "quorum_unreachable", has_etcd=True),
    "cut_both": Row("in both directions", cut, ("in", "out"), "quorum_unreachable", has_etcd=True),
    "falling_behind": Row("12 MB are written; it gets 1 Mbit/s", behind, (False,), "lagging", has_etcd=True,
                          roles=("follower",)),  # a leader has every entry
    "far_behind": Row("it restarts 12 MB behind, at 1 Mbit/s", behind, (True,), "catching_up", has_etcd=True),
    "repairing": Row("a damaged store, repaired at 1 Mbit/s", damaged, (True,), "repairing"),
    "repairs_stopped": Row("a damaged store, after 8 repairs", damaged, (False,), "repairs_stopped"),
    "state_differs": Row("it restarts with another state hash", diverged, (), "state_differs"),
    "emptied": Row("it joins again with a new disk, at 1 Mbit/s", emptied, (), "added"),
    "displaced": Row("it has created a cluster of its own", displaced, (), "displaced"),
    "removed": Row("but it still runs", removed, (), "removed", has_etcd=True),
    "learner": Row("it is added again, and not promoted", learner, has_etcd=True),
}

# Why the other codes of reasons.def have no row.
WITHOUT_ROW = {
    "the node is in no cluster yet, so no client depends on it":
        """no_cluster cluster_may_exist asking_seeds no_bootstrap seeds_in_two_clusters seed_in_other_cluster
        seed_listed_twice seed_has_own_id seeds_have_same_id seeds_differ too_few_seeds first_seed_without_bootstrap
        first_seed_silent first_seed_waits member_silent node_has_data just_started members_file_unread
        listed_node_silent seed_excluded seed_silent seed_has_doubt seed_refuses certificate_flawed seed_needs_key
        seed_of_other_user seed_needs_certificate seed_has_other_ca seed_tls_fails seeds_need_token join_failed
        join_refused data_aside backup_exists backup_unread no_cluster_found""",
    "the node has no other member to send its clients to": "founding seed_is_rival still_a_member",
    "it concerns the whole cluster, so no node is better":
        "quorum_without_data awaits_token awaits_upgrade state_disputed",
    "it ends by itself": "shutting_down",
    "the node serves as usual": "certificate_expires client_certificate_expires",
    "it is another sentence for the state of a row without a leader":
        "election no_leader awaits_leader quorum_incompatible",
    "it is another sentence for the state of storaged_frozen": "awaits_storaged leader_without_storaged",
    "it is another sentence for the state of emptied": "learning",
    "it needs remove_dead_after and a dead member, as in cluster/dead_members.py": "awaits_place",
    "it is another sentence for the state of removed": "removed_until_listed",
    "it precedes the state of repairing": "credentials_outdated",
    "it is the error of one request":
        """cluster_without_leader needs_https needs_http certificate_refused not_listed node_unreachable key_rejected
        tls_not_negotiated unhealthy address_taken not_learner learner_lags peer_without_cluster known_copy
        versions_differ release_ruled_out no_such_path""",
}
