"""The site on which examples.py runs the manual's procedures: its hosts, its faults, and a client that keeps writing.

README.md describes how a page uses them.
"""
import re
import shlex
import shutil
import signal
import sys
import tarfile
import threading
import time
from datetime import datetime, timezone
from pathlib import Path

from support.lib import servers
from system.docs import etcd_hosts, hosts
from support.lib.timing import PATIENCE_S, wait_for

SOURCE = Path(__file__).resolve().parents[3]
INSTALL = "tar -xzf conuredb-*.tar.gz && conuredb-*/install.sh"
NODES = ["node1", "node2", "node3"]
PAUSE_S = 0.2
TIMESTAMP_S = 0.2  # twice the resolution of the times in a backup


class Failure(Exception):
    pass


def pack(build, folder):
    """An archive with the layout of the real one. Its programs use the libraries of this machine."""
    top = folder / "conuredb-test"
    (top / "lib/systemd/system").mkdir(parents=True)
    unit = (SOURCE / "deploy/conuredb.service.in").read_text()
    unit = unit.replace("@bindir@", "/opt/conuredb/bin").replace("@sysconfdir@", "/etc")
    (top / "lib/systemd/system/conuredb.service").write_text(unit)
    path = folder / "conuredb-test-linux.tar.gz"
    with tarfile.open(path, "w:gz", compresslevel=0, dereference=True) as archive:
        archive.add(top, top.name)
        archive.add(SOURCE / "deploy/archive/install.sh", f"{top.name}/install.sh")
        for page in SOURCE.glob("deploy/man/*.[158]"):
            archive.add(page, f"{top.name}/share/man/man{page.suffix[1:]}/{page.name}")
        for program in Path(build).glob("conure-*"):
            if program.is_file():
                archive.add(program, f"{top.name}/bin/{program.name}")
    return path


class Writer(threading.Thread):
    """Writes new keys through each of the nodes in turn, with the administrator's current settings. A write has only
    one server, so that a failover cannot hide a node that refuses it."""

    def __init__(self, admin, nodes, prefix):
        super().__init__(daemon=True)
        self.admin, self.nodes, self.prefix = admin, nodes, prefix
        self.written, self.slowest_s, self.error, self.is_stopping = 0, 0.0, None, False
        self.is_awaited = threading.Event()
        self.start()

    def shell(self, node, words):
        return self.admin.run(f"conure-repl --server https://{hosts.ADDRESSES[node]}:8081 --timeout 1m {words}")

    def run(self):
        while not self.is_stopping:
            node, began = self.nodes[self.written % len(self.nodes)], time.monotonic()
            code, output = self.shell(node, f"put {self.prefix}{self.written:06} {self.written}")
            if code:
                self.error = f"write {self.written} through {node} failed: {output}"
                return
            self.written += 1
            self.slowest_s = max(self.slowest_s, time.monotonic() - began)
            self.is_awaited.wait(PAUSE_S)

    def await_round(self):
        """Returns once each node has taken a write that began after this call."""
        goal = self.written + 1 + len(self.nodes)
        self.is_awaited.set()
        wait_for("writes", lambda: self.error or self.written >= goal)
        self.is_awaited.clear()
        if self.error:
            raise Failure(self.error)

    def check(self, nodes):
        self.await_round()
        self.is_stopping = True
        self.join()
        if self.error:
            raise Failure(self.error)
        expected = {f"{self.prefix}{number:06}\t{number}" for number in range(self.written)}
        for node in nodes:
            code, output = self.shell(node, f"scan {self.prefix}")
            if code or set(output.splitlines()) != expected:
                raise Failure(f"{node} does not have exactly the {self.written} acknowledged writes:\n{output}")
        print(f"{self.written} writes, none failed or lost; the slowest took {self.slowest_s:.1f} s")


class Site:
    """The hosts start at the first command for one of them. Without a real archive, they get one from the build."""

    def __init__(self, folder, build, real_archive):
        self.folder, self.build, self.real_archive = Path(folder, "hosts"), build, real_archive
        self.archive, self.hosts, self.writer, self.writers_count = None, {}, None, 0
        self.moments = {}  # for a time that the page shows, the real one

    def __enter__(self):
        return self

    def __exit__(self, kind, error, traceback):
        if error:
            for host in self.hosts.values():
                print(f"--- log of {host.name}", *host.log().splitlines()[-12:], sep="\n")
        if kind is Failure:
            sys.exit(f"failed: {error}")
        if self.writer and not error:
            sys.exit("failed: the page lacks the event 'check writes'")

    def reset(self):
        self.destroy(list(self.hosts))

    def boot(self):
        if not self.archive:
            self.folder.mkdir()
            self.archive = Path(shutil.copy(self.real_archive or pack(self.build, self.folder.parent), self.folder))
            hosts.create_network(self.folder)
        self.hosts = {name: hosts.Host(self.folder, name, self.archive) for name in hosts.ADDRESSES}

    def with_real_times(self, command):
        for shown, real in self.moments.items():
            command = command.replace(shown, real)
        return command

    def type(self, name, command, is_expected):
        """What the command prints; with the name "nodes", on the first node where that is not the expected text."""
        if not self.hosts:
            self.boot()
        command = self.with_real_times(command)
        for each in NODES if name == "nodes" else [name]:
            printed = self.type_on(self.hosts[each], command, is_expected)
            if not is_expected(printed):
                break
        if self.writer:
            self.writer.await_round()
        return printed

    def type_on(self, host, command, is_expected=lambda _: True):
        until = time.monotonic() + PATIENCE_S
        while True:
            code, printed = host.run(command)
            if "# repeat" not in command or (not code and is_expected(printed)) or time.monotonic() > until:
                break
            time.sleep(PAUSE_S)
        if code:
            raise Failure(f"{host.name}: {command}\n{printed}(exit code {code})")
        if re.match("(export|umask) ", command):
            host.profile += command + "\n"
        return printed

    def cause(self, event):
        for words, action in EVENTS.items():
            if event.startswith(words + " "):
                return action(self, event[len(words):].split())
        raise Failure(f"unknown event '{event}': use one of {list(EVENTS)}, and names of hosts")

    def destroy(self, names):
        for name in names:
            self.hosts.pop(name).destroy()

    def renew(self, names):
        self.destroy([name for name in names if name in self.hosts])
        self.hosts.update({name: hosts.Host(self.folder, name, self.archive) for name in names})

    def isolate(self, names):
        """The hosts run on, and reach only each other. Empty hosts take their addresses."""
        hosts.ip("link add name island up type bridge")
        for name in names:
            self.hosts[f"old-{name}"] = old = self.hosts[name]
            old.name = f"old-{name}"
            for words in f"{name} down", f"{name} name {old.name} master island", f"{old.name} up":
                hosts.ip(f"link set {words}")
            self.hosts[name] = hosts.Host(self.folder, name, self.archive)

    def keep_only(self, paths):
        """Deletes what else is in the folder of the path, on the administrator's host."""
        kept = self.hosts["admin"].disk / "root" / paths[0]
        for other in set(kept.parent.iterdir()) - {kept}:
            shutil.rmtree(other)

    def install(self, names):
        if not self.hosts:
            self.boot()
        for name in names:
            self.type_on(self.hosts[name], INSTALL)

    def start_default_node(self, names):
        for name in names:
            self.type_on(self.hosts[name], "conure-launch > default.log 2>&1 &")
            self.type_on(self.hosts[name], "conure-launch ready http://localhost:8081 --wait")

    def start_open_cluster(self, names):
        self.install([*names, "admin"])
        seeds = ", ".join(f"http://{hosts.ADDRESSES[name]}:8081" for name in names)
        for name in names:
            settings = (f"node_id: {name}\ndata_dir: /var/lib/conuredb\nraft_addr: {hosts.ADDRESSES[name]}:7001\n"
                        f"seeds: [{seeds}]\ninsecure: true")
            self.type_on(self.hosts[name],
                         f"echo '{settings}' > /etc/conuredb/conuredb.yaml && systemctl start conuredb")
        admin, shell = self.hosts["admin"], f"conure-repl --server {seeds.replace(' ', '')} --timeout 1m"
        self.type_on(admin, f"{shell} wait {len(names)} && {shell} put greeting hello")

    def delete_after(self, words):
        """Returns once the continuous backup of node1 has the delete."""
        key, shown = words[0], words[-1]
        self.type_on(self.hosts["admin"], f"conure-repl put {key} 10")
        time.sleep(TIMESTAMP_S)
        self.moments[shown] = datetime.now(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        time.sleep(TIMESTAMP_S)
        log = self.type_on(self.hosts["admin"], f"conure-repl delete {key} > /dev/null && conure-repl log {key}")
        saved = "conure-repl --data-dir /var/lib/conuredb status | sed -n 's/^backup_revision//p'"
        self.type_on(self.hosts["node1"], f"test $({saved}) -ge {log.split()[0]} # repeat")

    def start_etcd(self, names):
        self.boot()
        etcd_hosts.set_up([self.hosts[name] for name in names])

    def start_nginx(self, names):
        """Without Debian's default site, which needs IPv6."""
        if not (servers.FOLDER / "etc/nginx").exists():
            print("skipped: nginx is missing; sh deploy/packages.sh system provides it")
            sys.exit(77)
        for name in names:
            self.type(name, "rm -rf /etc/nginx && cp -r /run/servers/etc/nginx /etc && nginx", bool)

    def start_balancer(self, names):
        """HAProxy on the host web stands for a provider's load balancer, which knows the group's machines."""
        if not shutil.which("haproxy"):
            print("skipped: haproxy is missing; sh deploy/packages.sh balancers provides it")
            sys.exit(77)
        lines = ["listen group", "bind :8081", "timeout connect 1s", "timeout client 1m", "timeout server 1m",
                 "option redispatch 1", "option httpchk GET /readyz",
                 "default-server check inter 500ms fall 2 rise 1 check-ssl verify none",
                 *(f"server {name} {hosts.ADDRESSES[name]}:8081" for name in names)]
        self.type_on(self.hosts["web"], f"printf '%s\\n' {shlex.join(lines)} > haproxy.cfg")
        self.type_on(self.hosts["web"], "haproxy -db -f haproxy.cfg > haproxy.log 2>&1 &")

    def kill_move(self, words):
        """The stop command runs while etcd is fenced. The standbys outlive the move, so they do not get its output."""
        name, endpoint = words
        config = "--config /etc/conuredb/conuredb.yaml"
        for node in NODES:  # the way back has removed the drop-in, without which the page's standbys do not run
            self.hosts[node].run("touch /etc/systemd/system/etcd.service.d/moved.conf")
        code, output = self.hosts[name].run(f"conure-launch restore --follow {endpoint} --yes --start false {config} "
                                            f"--standby 'ssh {{host}} conure-launch standby {config} 2> /dev/null' "
                                            "--stop 'kill -KILL $(cat /var/lib/conuredb/run/move.lock)'")
        if "Stopping etcd" not in output or code not in (-signal.SIGKILL, 128 + signal.SIGKILL):
            raise Failure(f"the move was not killed:\n{output}(exit code {code})")

    def refuse_owner(self, words):
        name, endpoint = words
        code, output = self.hosts[name].run(f"conure-launch restore --follow {endpoint} --config $CONFIG --dry-run")
        remedies = [f"chown conuredb /etc/conuredb/{file}" for file in ("cluster.key", "tls/server.key")]
        if not code or not all(remedy in output for remedy in remedies):
            raise Failure(f"the dry run accepts files of root:\n{output}(exit code {code})")

    def start_writing(self, names):
        self.writers_count += 1
        self.writer = Writer(self.hosts["admin"], names, f"writer{self.writers_count}/")
        self.writer.await_round()

    def check_writes(self, names):
        self.writer.check(names)
        self.writer = None


EVENTS = {"destroy": Site.destroy, "new machine for": Site.renew, "isolate": Site.isolate, "keep only": Site.keep_only,
          "the archive is installed on": Site.install, "a default node runs on": Site.start_default_node,
          "an open cluster runs on": Site.start_open_cluster, "delete": Site.delete_after,
          "etcd runs on": Site.start_etcd, "kill a fenced move on": Site.kill_move,
          "files of root fail the dry run on": Site.refuse_owner, "nginx runs on": Site.start_nginx,
          "a load balancer for": Site.start_balancer,
          "keep writing through": Site.start_writing, "check writes on": Site.check_writes}
