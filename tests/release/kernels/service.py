#!/usr/bin/env python3
"""The life of one node from the Debian packages, on Debian 13 with its own kernel, systemd and volumes.

A single node has no peer that could bring back a lost write, or keep it from founding an empty cluster.
"""
import os
import random
import re

from release.kernels.guest import PATIENCE_S, SOURCE, Guest, check_memory_metrics, check_sandboxes, expect, prepare

DATA, BACKUPS = "/srv/conuredb", "/var/backups"  # the mount points
CONFIG = "/etc/conuredb/conuredb.yaml"
GROUP = "/sys/fs/cgroup/system.slice/conuredb.service"
SHELL = "conure-repl --timeout 2m"
CURL = "curl -sS --fail-with-body"
METRICS = f"{CURL} localhost:8081/metrics"
JOURNAL = "journalctl --quiet --no-pager --boot --unit conuredb"
WRITERS_COUNT = 4

chance = random.Random(os.environ.get("CONURE_TEST_SEED", "1"))
acknowledged = {}  # the keys below keys/, with their values


def from_manual(page, beginning):
    """The one command on the page that begins like this."""
    text = (SOURCE / "deploy/docs" / page).read_text()
    [command] = re.findall(rf"^(?:sudo |node1# )({re.escape(beginning)}.*)", text, re.MULTILINE)
    return command


def unit(guest, name):
    return guest.run(f"systemctl show conuredb --value --property {name}")


def put(guest, name):
    expect(guest.run(f"{SHELL} put keys/{name} {name}"), "OK")
    acknowledged[f"keys/{name}"] = name


def check_data(guest):
    guest.until(f"{CURL} localhost:8081/readyz")
    found = dict(line.split("\t") for line in guest.run(f"{SHELL} scan keys/").splitlines())
    lost = [key for key, value in acknowledged.items() if found.get(key) != value]
    assert not lost, f"{len(lost)} of {len(acknowledged)} acknowledged writes are lost: {lost[:10]}"


def wait_for_backup(guest, name):
    """Writes a key, and waits until the backup's files have it."""
    put(guest, name)
    revision = int(guest.run(f"{SHELL} log keys/{name}").split()[0])
    guest.until(f"{METRICS} | grep -x 'conure_backup_healthy 1'")
    guest.until(f"rm -rf past; conure-launch restore {BACKUPS}/conuredb --at {revision} --data-dir past")
    guest.run(f"conure-storaged --dump past/store/conure.db | grep '\"keys/{name}\"'")


def wait_for_failed_backup(guest):
    guest.until(f"{METRICS} | grep -x 'conure_backup_healthy 0'")


def install(guest, folder):
    """Returns the version of the packages."""
    guest.run(f"DEBIAN_FRONTEND=noninteractive apt-get install -y -qq /files/{folder}/*.deb")
    return guest.run(f"dpkg-deb --field /files/{folder}/conuredb_*.deb Version").split("~")[0]


def check_version(guest, version):
    expect(guest.run(f"{SHELL} status | grep '^version '").split(), ["version", version])


def mount_the_volumes(guest):
    """With nofail, as is usual in a cloud, the boot does not wait for a volume."""
    print(guest.run("uname -a; systemctl --version | head -n 1"))
    expect(guest.run("stat --file-system --format %T /sys/fs/cgroup"), "cgroup2fs")
    for label, path in ("data", DATA), ("backups", BACKUPS):
        guest.run(f"echo LABEL={label} {path} ext4 nofail,x-systemd.device-timeout=0 0 2 >> /etc/fstab")
    guest.run(f"systemctl daemon-reload; systemctl start {DATA} {BACKUPS}")


def install_the_previous_release(guest):
    version = install(guest, "previous")
    guest.run(from_manual("install.md", "install -d"))
    guest.run(f"sed -i 's|^data_dir:.*|data_dir: {DATA}|' {CONFIG}")
    guest.run(from_manual("backup-restore.md", "install -d"))
    guest.run(from_manual("backup-restore.md", "echo 'backup_dir"))
    guest.run("systemctl set-property conuredb MemoryMax=1200M")
    guest.run(from_manual("install.md", "systemctl enable"))
    wait_for_backup(guest, "previous")
    check_version(guest, version)


def upgrade(guest):
    version = install(guest, "current")
    check_data(guest)
    check_version(guest, version)
    expect(guest.run(f"{SHELL} finish-upgrade"), "OK")
    wait_for_backup(guest, "upgraded")
    check_sandboxes(guest, 3)
    expect(guest.attempt(f"{JOURNAL} | grep -E 'event=(child_restart|sandbox_incomplete)'"), (1, ""))


def drop_the_caches(guest):
    check_memory_metrics(guest, METRICS)


def reload_a_good_and_a_bad_file(guest):
    request, launcher = f"{CURL} -H 'Host: db.example' localhost:8081/kv/keys/upgraded", unit(guest, "MainPID")
    guest.refuse(request)
    guest.run(f"printf '%s\\n' 'http_hosts: [db.example]' 'history: 32MiB' >> {CONFIG}; systemctl reload conuredb")
    expect(guest.run(request), "upgraded")
    guest.until(f"{JOURNAL} | grep 'history: applied'")
    guest.run(f"sed -i s/^http_hosts/http_hots/ {CONFIG}")
    guest.refuse("systemctl reload conuredb")
    guest.until(f"{JOURNAL} | grep 'unknown key \"http_hots\"'")
    expect(guest.run(request), "upgraded")
    guest.run(f"sed -i s/^http_hots/http_hosts/ {CONFIG}; systemctl reload conuredb")
    expect(unit(guest, "MainPID"), launcher)


def kill_the_launcher_of_a_hung_daemon(guest):
    """Only SIGKILL ends a process in a frozen cgroup. After a mere SIGSTOP, the kernel would continue the orphan."""
    daemon = int(guest.run(f"cat {DATA}/run/storaged.lock"))
    guest.run(f"mkdir {GROUP}/hung; cd {GROUP}/hung; echo {daemon} > cgroup.procs; echo 1 > cgroup.freeze")
    guest.until(f"grep -x 'frozen 1' {GROUP}/hung/cgroup.events")
    guest.run(f"kill -KILL {unit(guest, 'MainPID')}")
    guest.until(f"test ! -e /proc/{daemon}; systemctl is-active conuredb")
    check_data(guest)
    wait_for_backup(guest, "killed")


def write_until_power_cut(guest, name):
    """The clients report each response to the host at once. grep keeps their lines from mixing."""
    guest.run("sync")  # the operator's files
    values = [str(writer) * 8 ** (writer + 1) for writer in range(WRITERS_COUNT)]
    guest.send("".join(f"curl -s -X PUT -d {value} -w '%{{stderr}}%{{http_code}} %{{url}}\\n' "
                       f"'localhost:8081/kv/keys/{name}/{writer}/[1-1000000]' 2>&1 > /dev/null | "
                       "grep --line-buffered . & " for writer, value in enumerate(values)) + "wait")
    lines = [next(guest.lines) for _ in range(chance.randrange(500, 3000))]
    guest.kill()
    lines += [line for line in guest.lines if line.endswith("\n")]
    for line in lines:
        response = re.fullmatch(r"20[01] \S+/kv/(keys/\w+/(\d)/\d+)\n", line)
        assert response, line
        acknowledged[response[1]] = values[int(response[2])]
    print(len(lines), "writes were acknowledged")


def cut_the_power_under_writes(guest):
    write_until_power_cut(guest, "first")
    guest.boot()
    check_data(guest)
    guest.run(f"{SHELL} scrub")
    wait_for_backup(guest, "recovered")


def boot_without_the_data_volume(guest):
    """The node could write to the bare mount point, as when the operator has created it before mounting."""
    guest.run(f"systemctl stop conuredb; umount {DATA}")
    guest.run(from_manual("install.md", "install -d"))
    guest.send("systemctl poweroff")
    expect(guest.child.wait(PATIENCE_S), 0)
    guest.boot(without=["data"])
    guest.until(f"{JOURNAL} | grep 'is not mounted'")
    guest.refuse(f"{CURL} localhost:8081/livez")
    expect(guest.run(f"ls -A {DATA}"), "")
    guest.attach("data")
    check_data(guest)


def cut_the_power_and_boot_without_both_volumes(guest):
    """Now only a mount unit describes the data volume, so the service needs the line of the manual."""
    [line] = re.findall(r"`(RequiresMountsFor=/srv.*?)`", (SOURCE / "deploy/docs/install.md").read_text())
    guest.run(f"""sed -i /^LABEL=data/d /etc/fstab; cd /etc/systemd/system
        printf '%s\\n' [Mount] What=/dev/disk/by-label/data Where={DATA} Options=nofail > srv-conuredb.mount
        printf '%s\\n' [Unit] {line} | systemctl edit --stdin conuredb""")
    write_until_power_cut(guest, "second")
    guest.boot(without=["data", "backups"])
    guest.until("systemctl is-active network-online.target")
    guest.run("systemctl list-jobs conuredb.service | grep 'start *waiting'")
    expect(guest.run(f"ls -A {DATA}"), "")
    guest.attach("data")
    check_data(guest)


def mount_the_backup_volume_late(guest):
    launcher = unit(guest, "MainPID")
    put(guest, "unmounted")
    wait_for_failed_backup(guest)
    guest.run(f"test ! -e {BACKUPS}/conuredb")
    guest.attach("backups")
    wait_for_backup(guest, "mounted")
    expect(unit(guest, "MainPID"), launcher)


def restore_onto_a_new_data_volume(guest):
    guest.run(f"systemctl stop conuredb {DATA}; mkfs.ext4 -qF -L data $(findfs LABEL=data)")
    guest.run(f"udevadm settle; systemctl start {DATA}")
    guest.run(from_manual("install.md", "install -d"))
    guest.run(f"conure-launch restore {BACKUPS}/conuredb --config {CONFIG}; systemctl start conuredb")
    check_data(guest)
    put(guest, "restored")


def back_up_to_nfs(guest):
    guest.run(f"""systemctl stop conuredb; umount {BACKUPS}; sed -i /^LABEL=backups/d /etc/fstab
        install -d -o conuredb -g conuredb -m 700 /export/conuredb
        echo '/export 127.0.0.1(rw,no_root_squash,no_subtree_check)' > /etc/exports
        nfsconf --set nfsd grace-time 10; nfsconf --set nfsd lease-time 10; systemctl restart nfs-server
        mount -t nfs4 -o hard 127.0.0.1:/export {BACKUPS}; systemctl start conuredb""")
    wait_for_backup(guest, "nfs")


def promptly(guest, command):
    """The bound is on the guest's clock. systemd would kill the node after 90 seconds."""
    lines = guest.run(f"date +%s; timeout 45 {command}; date +%s").splitlines()
    print(f"{command}: {int(lines[-1]) - int(lines[0])} s")


def stop_the_nfs_server(guest):
    guest.run("systemctl stop nfs-server")
    put(guest, "outage")
    wait_for_failed_backup(guest)
    for name in "stopped", "stopped_again":
        promptly(guest, "systemctl stop conuredb")
        expect(unit(guest, "Result"), "success")
        promptly(guest, "systemctl start conuredb")
        promptly(guest, "conure-launch ready --wait")
        put(guest, name)
        check_data(guest)
        wait_for_failed_backup(guest)
    guest.run("systemctl start nfs-server")
    wait_for_backup(guest, "resumed")


def reach_the_memory_limit(guest):
    """A node allows a connection for each 256 KiB of its memory, so that figure shows which limit it has found."""
    expect(guest.run(f"{METRICS} | grep ^conure_http_connections_max"), f"conure_http_connections_max {1200 * 4}")
    guest.run(f"sed -i /^backup_dir/d {CONFIG}; systemctl set-property conuredb MemoryMax=256M")
    guest.run("systemctl restart conuredb; conure-launch ready --wait; head -c 1M /dev/urandom > large")
    urls = "'localhost:8081/kv/large/[1-300]'"
    guest.run(f"{CURL} --fail-early --rate 10/s -T large {urls}")
    expect(guest.run(f"{CURL} {urls} | cksum"), guest.run("for i in $(seq 300); do cat large; done | cksum"))
    check_data(guest)
    events = dict(line.split() for line in guest.run(f"cat {GROUP}/memory.events").splitlines())
    assert events["max"] != "0" and events["oom_kill"] == "0", events


STEPS = [mount_the_volumes, install_the_previous_release, upgrade, drop_the_caches, reload_a_good_and_a_bad_file,
         kill_the_launcher_of_a_hung_daemon, cut_the_power_under_writes, boot_without_the_data_volume,
         cut_the_power_and_boot_without_both_volumes, mount_the_backup_volume_late, restore_onto_a_new_data_volume,
         back_up_to_nfs, stop_the_nfs_server, reach_the_memory_limit]

if __name__ == "__main__":
    prepare("amd64")
    with Guest("amd64", volumes=["data", "backups"]) as machine:
        machine.perform(STEPS, logs=f"{JOURNAL} --lines 80")
