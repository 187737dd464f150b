#!/usr/bin/env python3
"""Three nodes from the archive, with TLS and their sandboxes, on Debian's arm64 kernel with pages of 16 KiB."""
import lzma
import shutil
import subprocess

from release.kernels.guest import HERE, Guest, check_memory_metrics, check_sandboxes, expect, prepare

HOSTS = {"a": "127.0.0.1", "b": "127.0.0.2", "c": "127.0.0.3"}
SHELL = "conure-repl --settings lab/admin/shell.yaml --timeout 2m"
CURL = 'curl -sS --fail-with-body --cacert lab/admin/ca.pem -H "Authorization: Bearer $(cat lab/admin/admin.token)"'
ETCDCTL = ('etcdctl --cacert lab/admin/ca.pem --user "app:$(tail -c 44 app.token)" --dial-timeout 2m '
           '--command-timeout 2m --endpoints https://127.0.0.2:2379')
KEYS_COUNT = 3000


class BusyBoxGuest(Guest):
    """Its packages are only unpacked, so Debian has made no initrd."""

    def start(self):
        content, self.initrd = self.folder / "initrd", self.folder / "initrd.cpio"
        (content / "modules").mkdir(parents=True)
        shutil.copy(HERE / "init.sh", content / "init")
        shutil.copy(self.system / "usr/bin/busybox", content)
        needed = subprocess.check_output(
            ["modprobe", "--config=/dev/null", "-d", self.system, "-S", self.release, "--show-depends", "--all",
             "virtio_pci", "virtio_blk", "virtio_console", "virtio_rng", "crc32c_generic", "ext4"], text=True)
        paths = dict.fromkeys(line.split()[1] for line in needed.splitlines() if line.startswith("insmod"))
        for number, path in enumerate(paths):
            with lzma.open(path) as module:
                (content / f"modules/{number:02}.ko").write_bytes(module.read())
        subprocess.run("find . | cpio --quiet -o -H newc > ../initrd.cpio", shell=True, cwd=content, check=True)
        super().start()


def start(guest, *nodes):
    for node in nodes:
        guest.run(f"conure-launch --config lab/{node}/conuredb.yaml >> {node}.log 2>&1 & echo $! > {node}.pid")


def stop_all(guest):
    guest.run("kill $(cat *.pid)")
    guest.until("for pid in $(cat *.pid); do test ! -e /proc/$pid; done")


def check_data(guest):
    expect(guest.run(f"{SHELL} wait 3"), "healthy: 3 voters")
    for host in HOSTS.values():
        guest.run(f"{SHELL} --server https://{host}:8081 scan keys/ | tr '\\t' , | cmp - keys.csv")
        guest.run(f"{CURL} https://{host}:8081/kv/large | cmp - large")
    expect(guest.run(f"{ETCDCTL} get app/color --print-value-only"), "green")
    guest.run(f"{SHELL} scrub")


def the_kernel_has_large_pages(guest):
    print(guest.run("uname -a"))
    expect(guest.run("uname -m"), "aarch64")
    expect(guest.run("grep -m 1 KernelPageSize /proc/self/smaps").split()[1:], ["16", "kB"])


def create_the_cluster(guest):
    guest.run("conure-launch init lab --etcd " + " ".join(f"{node}={host}" for node, host in HOSTS.items()))
    start(guest, *HOSTS)
    expect(guest.run(f"{SHELL} wait 3"), "healthy: 3 voters")
    check_sandboxes(guest, 4 * len(HOSTS))


def use_http(guest):
    guest.run("head -c 1000000 /dev/urandom > large")
    expect(guest.run(f"{CURL} -T large https://127.0.0.1:8081/kv/large"), "OK")
    guest.run(f"{CURL} https://127.0.0.3:8081/kv/large | cmp - large")


def use_the_shell(guest):
    """Some values take up to eight of the store's pages of 4 KiB, of which four share a page of the kernel."""
    guest.run(f"""for i in $(seq {KEYS_COUNT}); do
        printf "keys/%04d,%0$((i % 40 ? 100 : i * 10))d\\n" $i $i
    done > keys.csv""")
    guest.run(f"{SHELL} import --csv keys.csv")


def use_grpc(guest):
    guest.run(f"{SHELL} token create app --read '' --write app/ > app.token")
    expect(guest.run(f"{ETCDCTL} put app/color blue"), "OK")
    watcher = guest.run(f"{ETCDCTL} watch --prefix app/ --rev 1 > events 2>&1 & echo $!")
    guest.until("grep blue events")
    transaction = 'value("app/color") = "blue"\n\nput app/color green\n\n'
    expect(guest.run(f"echo '{transaction}' | {ETCDCTL} txn").split(), ["SUCCESS", "OK"])
    lease = guest.run(f"{ETCDCTL} lease grant 3600").split()[1]
    guest.run(f"{ETCDCTL} put app/session open --lease {lease}; {ETCDCTL} lease revoke {lease}")
    guest.until("grep -A 1 DELETE events | grep app/session")
    expect(guest.run(f"cat events; kill {watcher}").split(),
           "PUT app/color blue PUT app/color green PUT app/session open DELETE app/session".split())
    guest.run(f"tr , '\\n' < keys.csv > lines; {ETCDCTL} get --prefix keys/ | cmp - lines")


def drop_the_caches(guest):
    for host in HOSTS.values():
        check_memory_metrics(guest, f"{CURL} https://{host}:8081/metrics")


def restart_with_a_cold_cache(guest):
    stop_all(guest)
    guest.run("sync; echo 3 > /proc/sys/vm/drop_caches")
    start(guest, *HOSTS)
    check_data(guest)


def restore_a_backup(guest):
    guest.run(f"{SHELL} backup lab.backup")
    stop_all(guest)
    guest.run("rm -r lab/*/data; conure-launch restore lab.backup --config lab/a/conuredb.yaml")
    start(guest, *HOSTS)
    check_data(guest)


def no_daemon_has_crashed_or_lacked_its_sandbox(guest):
    stop_all(guest)
    expect(guest.attempt("grep -E 'event=(child_restart|sandbox_incomplete)' *.log"), (1, ""))


STEPS = [the_kernel_has_large_pages, create_the_cluster, use_http, use_the_shell, use_grpc, drop_the_caches,
         restart_with_a_cold_cache, restore_a_backup, no_daemon_has_crashed_or_lacked_its_sandbox]

if __name__ == "__main__":
    prepare("arm64")
    with BusyBoxGuest("arm64") as machine:
        machine.perform(STEPS, logs="tail -n 30 *.log")
