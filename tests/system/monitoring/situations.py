#!/usr/bin/python3
"""Runs a real Prometheus with the supplied rules through real faults, and expects exactly the alerts in SITUATIONS.

usage: situations.py BUILD http|etcd [SITUATION...]     (as root, because the nodes get small disks)

Each situation begins with a new, healthy cluster of three, and lasts until no alert is pending. Then a critical alert
must fire if and only if the requests of the clients still fail.
"""
import contextlib
import os
import subprocess
import sys
import time

from prometheus import Prometheus, dashboard_queries
from support.lib.cluster import Cluster
from support.lib.node import output_of
from support.lib.timing import wait_for
from traffic import EtcdClient, HttpClient, Traffic

RANGE_S = 14  # after this time, the shortened rates show nothing of what was before
QUOTA_MIB = 64


def take_space(folder):
    disk = os.statvfs(folder)
    output_of("mount", "-o", f"remount,size={(disk.f_blocks - disk.f_bfree) * disk.f_frsize}", folder)


class Scene:
    """The nodes are `leader`, `follower` and `other`, by their roles at the start."""

    def __init__(self, cluster, prometheus):
        self.cluster, self.nodes, self.prometheus = cluster, cluster.nodes, prometheus
        self.leader = self.nodes[cluster.leader()]
        self.follower, self.other = (node for node in self.nodes if node is not self.leader)

    def name_of(self, labels):
        roles = {getattr(self, role).name: f"@{role}" for role in ("leader", "follower", "other")}
        return labels["alertname"].removeprefix("Conure") + roles.get(labels.get("instance"), "")

    def healthy(self):
        pass

    def rolling_restart(self):
        for node in self.nodes:
            node.stop()
            node.start().shell("wait")

    def node_lost(self):
        self.leader.kill()

    def node_vanishes(self):
        self.prometheus.discover([self.leader, self.other])
        wait_for("two targets", lambda: len(self.prometheus.query("up")) == 2)
        self.follower.kill()

    def quorum_lost(self):
        self.leader.kill()
        self.follower.kill()

    def all_lost(self):
        for node in self.nodes:
            node.kill()

    def all_vanish(self):
        self.prometheus.discover([])
        wait_for("no target", lambda: not self.prometheus.query("up"))
        self.all_lost()

    def no_raftd(self):
        for node in self.nodes:
            output_of(f"{node.build}/conure-launch", "stop", "raftd", f"--data-dir={node.data}")

    def slow_down(self, node, delay):
        node.stop()
        node.prefix = ["strace", "-Df", "--seccomp-bpf", "-o/dev/null", "-etrace=fdatasync",
                       f"-einject=fdatasync:delay_exit={delay}"]
        node.spawn()

    def one_disk_slow(self):
        self.slow_down(self.follower, "1300ms")

    def all_disks_slow(self):
        for node in self.nodes:
            self.slow_down(node, "600ms")
            node.wait_until_ready()

    def fill_disks(self, *nodes):
        self.cluster.expect_limits("disk_space")
        for node in nodes:
            take_space(node.data)

    def one_disk_full(self):
        self.fill_disks(self.follower)

    def two_disks_full(self):
        self.fill_disks(self.follower, self.leader)

    def all_disks_full(self):
        self.fill_disks(*self.nodes)

    def quota(self):
        self.cluster.expect_limits("quota")
        for number in range(QUOTA_MIB * 2):
            with contextlib.suppress(OSError):
                self.leader.put(f"large/{number}", bytes(1 << 20))

    def broken_backup(self):
        take_space(self.follower.settings["backup_dir"])


def on_all(*alerts):
    return " ".join(f"{alert}@{role}" for alert in alerts for role in ("leader", "follower", "other"))


SITUATIONS = {
    "healthy": "",
    "rolling_restart": "",
    "node_lost": "NodeDown@leader",
    "node_vanishes": "TargetsMissing MemberUnreachable@leader MemberUnreachable@other",
    "quorum_lost": "NoLeader@other RequestsFail NodeDegraded@other NodeDown@leader NodeDown@follower",
    "all_lost": f"ClusterDown {on_all('NodeDown')}",
    "all_vanish": "ClusterDown",
    "no_raftd": f"ClusterDown RequestsFail {on_all('DaemonDown')}",
    "one_disk_slow": "DiskSlow@follower NodeDegraded@follower",  # its client has left at the restart
    "all_disks_slow": f"RequestsSlow {on_all('DiskSlow')}",
    "one_disk_full": "DiskAlmostFull@follower NodeDegraded@follower",
    "two_disks_full": "DiskAlmostFull@follower NodeDegraded@follower DiskAlmostFull@leader NodeDegraded@leader",
    "all_disks_full": f"RequestsFail {on_all('DiskFull', 'DiskAlmostFull', 'NodeDegraded')}",
    "quota": f"RequestsFail {on_all('QuotaReached')}",
    "broken_backup": "BackupIncomplete@follower",
}
ALSO_ON_THE_ETCD_PORT = {"quorum_lost": "RequestsSlow"}  # as in etcd, each request waits 7 s for a leader


@contextlib.contextmanager
def cluster_on_small_disks(build):
    cluster, disks = Cluster(build, quota=f"{QUOTA_MIB}MiB", follower_mode="forward"), []
    for node in cluster.nodes:
        node.settings["backup_dir"] = cluster.folder / f"{node.name}-backup"
        disks += node.data, node.settings["backup_dir"]
    for folder in disks:
        folder.mkdir()
        output_of("mount", "-t", "tmpfs", "-o", "size=9g,mode=700", "tmpfs", folder)
    with cluster:
        try:
            yield cluster
        finally:
            output_of("umount", "--lazy", *disks)


def settle(prometheus, scene, expected):
    """Waits until the expected alerts fire and no other is pending, or until another one fires."""
    until = time.monotonic() + RANGE_S

    def has_settled():
        time.sleep(0.5)
        alerts = prometheus.alerts()
        firing = {scene.name_of(each["labels"]) for each in alerts if each["state"] == "firing"}
        is_final = time.monotonic() > until and all(each["state"] == "firing" for each in alerts)
        return firing - expected or (is_final and firing == expected)

    with contextlib.suppress(RuntimeError):  # the caller reports the difference
        wait_for("the alerts", has_settled)


def check_dashboard(prometheus):
    for query in dashboard_queries(f"{RANGE_S}s"):
        values = [each["value"][1] for each in prometheus.query(query)]
        assert values and "NaN" not in values, f"{query} returns {values}"


def run(build, client_type, name):
    """Returns whether the alerts have told the truth."""
    expected = {*SITUATIONS[name].split()}
    if client_type is EtcdClient:
        expected.update(ALSO_ON_THE_ETCD_PORT.get(name, "").split())
    with cluster_on_small_disks(build) as cluster, Prometheus(cluster.nodes) as prometheus, \
            Traffic(cluster.nodes, client_type) as traffic:
        scene, began = Scene(cluster, prometheus), time.monotonic()
        wait_for("requests", lambda: len(prometheus.query("rate(conure_client_requests_total[5s]) > 0")) > 1)
        getattr(scene, name)()
        settle(prometheus, scene, expected)
        failed, served = traffic.failed, traffic.served
        wait_for("more requests", lambda: traffic.failed > failed + 2 or traffic.served > served + 20)
        do_clients_fail, fired = traffic.failed > failed, prometheus.fired_since(began)
        for alert in prometheus.alerts():
            print("   ", alert["state"], alert["labels"]["severity"], alert["annotations"]["summary"])
            assert "<" not in alert["annotations"]["summary"], "the template is wrong"
        if name == "healthy":
            check_dashboard(prometheus)
    found = {scene.name_of(labels) for labels in fired}
    is_critical = any(labels["severity"] == "critical" for labels in fired)
    is_true = found == expected and is_critical == do_clients_fail
    print("ok" if is_true else f"FAILED: expected {sorted(expected)}; found", f"{name}: {sorted(found)};",
          "clients fail" if do_clients_fail else "clients are served", flush=True)
    return is_true


def main():
    build, api, *names = sys.argv[1:]
    if not os.environ.get("CONURE_HAS_MOUNTS"):
        if subprocess.run(["unshare", "--mount", "true"]).returncode:
            print("skipped: it needs root, to mount small disks")
            return
        os.environ["CONURE_HAS_MOUNTS"] = "1"
        os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv])
    client_type = {"http": HttpClient, "etcd": EtcdClient}[api]
    sys.exit(not all([run(os.path.abspath(build), client_type, name) for name in names or SITUATIONS]))


if __name__ == "__main__":
    main()
