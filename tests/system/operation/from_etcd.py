#!/usr/bin/env python3
"""conure-launch from-etcd: every source of etcd's settings gives the same configuration, with which nodes start.

usage: from_etcd.py BUILD [CLASS[.TEST] ...]
"""
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.error

from support.lib.cluster import HOSTS, Cluster, EtcdCluster
from support.lib.node import EtcdNode, Node, output_of
from support.lib.pki import Pki
from support.lib.ports import free_port, reserve
from support.lib.process import Process
from support.lib.testing import run_tests

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
PLAIN = {"name": "cp1", "listen-client-urls": "https://127.0.0.1:2379,https://192.0.2.1:2379",
         "advertise-client-urls": "https://cp1.example:2379", "listen-peer-urls": "https://192.0.2.1:2380",
         "initial-advertise-peer-urls": "https://192.0.2.1:2380", "election-timeout": "2500",
         "initial-cluster": "cp1=https://192.0.2.1:2380,cp2=https://[2001:db8::2]:2380,cp2=https://cp2.example:2380",
         "experimental-watch-progress-notify-interval": "5s", "auto-compaction-retention": "8", "snapshot-count": "9"}
TLS = {"cert-file": "/pki/my server.crt", "key-file": "/pki/server.key", "trusted-ca-file": "/pki/ca.crt"}
SETTINGS = PLAIN | TLS | {"peer-cert-file": "/pki/peer.crt"}
FLAGS = [f"--{name}={value}" for name, value in SETTINGS.items()]
VARIABLES = {"ETCD_" + name.upper().replace("-", "_"): value for name, value in SETTINGS.items()}
EXPECTED = """\
node_id: "cp1"
data_dir: "/var/lib/conuredb"
etcd_addr: ":2379"
raft_addr: "192.0.2.1:2380"
raft_advertise_addr: "192.0.2.1:2380"
http_addr: ":8081"
http_advertise_addr: "cp1.example:8081"
bootstrap: "false"
seeds:
  - "https://192.0.2.1:8081"
  - "https://[2001:db8::2]:8081"
cluster_key_file: "/etc/conuredb/cluster.key"
tls_cert: "/pki/my server.crt"
tls_key: "/pki/server.key"
tls_client_ca: "/pki/ca.crt"
tls_ca: "/pki/ca.crt"
etcd_trust_client_ca: "true"
etcd_client_cert_auth: "false"
election_timeout: "2500ms"
etcd_progress_interval: "5s"
history_max_age: "8h"
quota: "2GiB"
"""


def lines(form, pairs):
    return "".join(form.format(*pair) + "\n" for pair in pairs.items())


FILES = {
    "yaml": "# a=b\n" + lines("{}: '{}'", PLAIN) + "wal-dir:\nclient-transport-security:\n" + lines("  {}: {}", TLS)
            + "peer-transport-security:\n  cert-file: /pki/peer.crt\n",
    "json": json.dumps(PLAIN | {"client-transport-security": TLS, "peer-transport-security": {"cert-file": "p"}}),
    "pod": "kind: Pod\nspec:\n  containers:\n  - command:\n    - etcd\n" + lines("    - --{}={}", SETTINGS),
    "pod with env": "kind: Pod\nspec:\n  containers:\n  - env:\n" + lines("    - {{name: {}, value: '{}'}}", VARIABLES),
    "variables": "#[Member]: \n" + lines('{} = "{}"', VARIABLES) + "#ETCD_NAME=other\n",
    "script": lines("export {}='{}' # ETCD_NAME=other", VARIABLES),
    "unit": "[Service]\nExecStart=/usr/bin/etcd \\\n# --debug\n" + lines("  --{} '{}' \\", SETTINGS)
            + "\nEnvironment=ETCD_NAME=%H\n",
    "Debian's unit": "[Service]\nExecStart=/usr/bin/etcd $DAEMON_ARGS\n" + lines('Environment="{}={}"', VARIABLES),
    "unit with ${}": "[Service]\nExecStart=-etcd " + " ".join(f"--{name}=${{V{i}}}" for i, name in enumerate(SETTINGS))
                     + "\n" + "".join(f'Environment="V{i}={value}"\n' for i, value in enumerate(SETTINGS.values())),
    "unit with $OPTS": "[Service]\nExecStart=etcd $ETCD_OPTS\nETCD_OPTS=" + lines("--{}='{}' \\", SETTINGS) + "\n",
    "unit and drop-in": "[Service]\nEnvironment=ETCD_DEBUG=1\nExecStart=etcd --name=old\n[Service]\nEnvironment=\n"
                        "ExecStart=\nExecStart=etcd\n" + lines('Environment="{}={}"', VARIABLES),
    "script with command": "#!/bin/sh\nset -eu\nN=cp1\nexec etcd \\\n" + lines("--{}='{}' \\", SETTINGS) + "--name $N",
    "pod with sidecar": "kind: Pod\nspec:\n  containers:\n  - name: log\n  - name: etcd\n"
                        "    env: [{name: NAME, value: cp1}]\n    args:\n"
                        + lines("    - --{}={}", SETTINGS | {"name": "$(NAME)"}),
    "variables without a name": lines("{}='{}'", VARIABLES).replace("ETCD_NAME", "#"),
}
NAMESPACES = ["unshare", "--user", "--map-root-user"]


def convert(*words, **variables):
    return subprocess.run([f"{BUILD}/conure-launch", "from-etcd", *words], env=variables, text=True,
                          capture_output=True)


def keys(*words):
    """Those with a single value."""
    return dict(re.findall(r'^(\w+): "(.*)"$', output_of(f"{BUILD}/conure-launch", "from-etcd", *words), re.M))


def member_ports():
    while not reserve(port := free_port() - 5701):  # the HTTP port follows from it
        continue
    return free_port(), port, port + 5701


def configure(node, *words):
    node.config.write_text(output_of(f"{BUILD}/conure-launch", "from-etcd", *words))
    node.source = None
    node.flags = [f"--config={node.config}", f"--data-dir={node.data}"]


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-from-etcd-")))
        self.path = self.folder / "file"

    def save(self, text, encoding="utf-8", name="file"):
        (self.folder / name).write_bytes(text.encode(encoding))
        return self.folder / name

    def check(self, text, *words, **variables):
        result = convert(*words, **variables)
        self.assertEqual((result.returncode, result.stdout), (2, ""))
        self.assertRegex(result.stderr, f"^conure-launch: .*{text}.*\n$")

    def need_namespaces(self, *flags):
        if subprocess.run([*NAMESPACES, *flags, "true"], capture_output=True).returncode:
            self.skipTest("no user namespaces")
        return [*NAMESPACES, *flags]


class Files(Case):
    def test_all_sources_give_the_same(self):
        expected = convert(*FLAGS).stdout
        self.assertEqual(expected.split("\n#")[0], EXPECTED)
        self.assertRegex(expected, "Not needed:\n# - snapshot-count: .+\n# - peer-cert-file: .+\n\n")
        self.assertEqual(convert(**VARIABLES).stdout, expected)
        self.assertEqual(convert("--name=ignored", "--config-file", self.save(FILES["yaml"])).stdout, expected)
        for name, text in FILES.items():
            for saved in (text, "\ufeff" + text.replace("\n", " \r\n").rstrip()):
                with self.subTest(name):
                    self.assertEqual(convert(self.save(saved), ETCD_DEBUG="true").stdout, expected)
        self.assertIn('node_id: "cp9"', convert(self.path, "-name", "cp9").stdout)

    def test_what_needs_attention_is_also_on_standard_error(self):
        for flag, text in {"client-crl-file=/crl": "REVOKED", "nmae=a": "nmae: not a known", "enable-v2": "v2 API",
                           "listen-client-urls=http://0.0.0.0:2379": "insecure: true",
                           "listen-client-urls=http://localhost:2379,http://localhost:4001": "only one port",
                           "listen-client-urls=http://localhost:2379,http://192.0.2.1:2379": "all addresses",
                           "max-request-bytes=33554432": "16 MiB"}.items():
            result = convert(f"--{flag}")
            self.assertIn(text, result.stderr)
            self.assertTrue(result.stdout.endswith(result.stderr))
            self.assertNotIn("\ninsecure", result.stdout)
        self.assertEqual(convert("--enable-v2=false").stderr, "")

    def test_bad_input_gives_one_error_and_no_configuration(self):
        check = self.check
        check("no setting", self.save("etcd_name: a", name="other"))
        check("No such file", self.path)
        check("directory", self.path.parent)
        check("UTF-16", self.save("name: a", "utf-16"))
        check("not a text", self.save("name: a\0"))
        check("not a text", self.save("name: a\n" * 40_000))
        check("line 2", self.save("name: a\n b: c: d"))
        check("a Pod", self.save("kind: StatefulSet"))
        check("not etcd", self.save("ExecStart=/usr/bin/docker run --name x etcd"))
        check("512 words", self.save("ExecStart=etcd" + " --debug" * 512))
        check("--name.*not expanded", self.save("Environment=ETCD_NAME=%i"))
        check("--election-timeout", "--election-timeout=soon")
        check("expected http", "--listen-peer-urls=localhost:2380")
        check("Unix sockets", "--listen-client-urls=unix://a:0")
        check("needs the CA", "--listen-client-urls=https://localhost:2379", "--client-cert-auth")

    def test_what_could_hide_a_setting_is_refused_by_name(self):
        for text, content in {
            "ETCD_OPTS contains flags": 'ETCD_NAME=a\nETCD_OPTS="--name=b"',
            "OPTIONS contains flags": "ETCD_NAME=a\nOPTIONS=--name b",
            "cannot expand .OPTIONS": "ExecStart=etcd --debug $OPTIONS",
            '"services" is not a section.*--pid': "name: a\nservices:\n  store:\n    command: etcd --name=b",
            "Exec=etcd --name": "[Container]\nEnvironment=ETCD_NAME=a\nExec=etcd --name=b",
            "/etc/more.*scripts are not run.*--pid": "ETCD_NAME=a\n. /etc/more",
            "/bin/sh, not etcd.*--pid": "ExecStart=/bin/sh -c 'etcd --name=b'",
            "etcd-wrapper, not etcd": "ExecStart=/usr/bin/etcd-wrapper --name=b",
            "ETCD_INITIAL_CLUSTER.*not understood": 'ETCD_INITIAL_CLUSTER="a=http://a:1,\nb=http://b:1"',
            "a:1, b=.*not understood": "ETCD_INITIAL_CLUSTER=a=http://a:1, b=http://b:1",
            "UnsetEnvironment": "[Service]\nEnvironment=ETCD_NAME=a\nUnsetEnvironment=ETCD_NAME",
            "absent: cannot be read": f"EnvironmentFile={self.folder}/absent\nExecStart=etcd --name=a",
            "envFrom": "kind: Pod\nspec:\n  containers:\n  - envFrom: []",
            "--name.*does not tell": "ETCD_INITIAL_CLUSTER=a=http://a:1,b=http://b:1",
            "--client-cert-auth.*not expanded": "ETCD_LISTEN_CLIENT_URLS=https://a:1\nETCD_CLIENT_CERT_AUTH=$ON",
            "--auto-compaction-mode": "auto-compaction-mode: hourly",
        }.items():
            with self.subTest(text):
                self.check(text, self.save(content))
        self.check("ETCD_OPTS contains flags", ETCD_OPTS="--name=b")
        self.check("--pid is for a running member", self.path, "--pid=1")

    def test_a_unit_with_its_other_files(self):
        unit = self.save(f"[Service]\nEnvironment=ETCD_NAME=%H\nEnvironmentFile=-{self.folder}/%p.conf\n"
                         "ExecStart=/usr/bin/etcd $DAEMON_ARGS\n", name="etcd.service")
        self.assertEqual(keys(unit)["node_id"], socket.gethostname())
        self.assertIn("etcd.conf is not on this machine", convert(unit).stderr)
        self.save("ETCD_NAME=named", name="etcd.conf")
        self.assertEqual(keys(unit)["node_id"], "named")
        self.assertEqual(keys(self.save("ETCD_NAME=passed"), unit)["node_id"], "passed")
        (self.folder / "etcd.service.d").mkdir()
        drop_in = self.save("[Service]\nExecStart=\nExecStart=etcd --name=${ETCD_NAME}2", name="etcd.service.d/a.conf")
        self.check("drop-in .*a.conf", unit)
        self.assertEqual(keys(unit, drop_in)["node_id"], "named2")

    def test_durations(self):
        for given, expected in {"1h30m": "90m", "30m0s": "30m", "1.5h": "90m", "2": "2h", "0h0m0s": None}.items():
            self.assertEqual(keys(f"--auto-compaction-retention={given}").get("history_max_age"), expected)
        for given in "1h30", "-1h", "h", "1e3s", "1d", "9" * 30 + "h":
            self.check("--auto-compaction-retention", f"--auto-compaction-retention={given}")

    def test_quota(self):
        for given, expected in {8 << 30: "8589934592", 0: "2GiB", -1: "0", 1: "64KiB", 2 ** 63 - 1: "1024GiB"}.items():
            self.assertEqual(keys(f"--quota-backend-bytes={given}")["quota"], expected)
        for given in "8GB", "-", "1.5":
            self.check("--quota-backend-bytes", f"--quota-backend-bytes={given}")

    def test_any_address_includes_both_families(self):
        for host in "0.0.0.0", "[::]":
            found = keys(f"--listen-client-urls=http://{host}:2379", f"--listen-peer-urls=http://{host}:2380")
            self.assertEqual([found[f"{key}_addr"] for key in ("etcd", "raft", "http")], [":2379", ":2380", ":8081"])

    def test_peers_get_an_address_that_they_can_reach(self):
        found = keys("--listen-peer-urls=http://127.0.0.1:2380,http://192.0.2.1:2380",
                     "--advertise-client-urls=http://localhost:2379")
        self.assertEqual(found["raft_advertise_addr"], "192.0.2.1:2380")
        self.assertEqual(found["http_advertise_addr"], "192.0.2.1:8081")
        anywhere, cluster = "--listen-peer-urls=http://0.0.0.0:2380", "--initial-cluster=a=http://a:1,b=http://b:1"
        self.assertEqual(keys(anywhere, cluster, "--name=b")["raft_advertise_addr"], "b:1")
        self.check("--initial-advertise-peer-urls", anywhere, cluster, "--name=c")
        self.assertIn("raft_advertise_addr: set it", convert(anywhere).stderr)

    def test_a_member_that_may_have_peers_never_creates_a_cluster(self):
        for flags in (["--listen-peer-urls=http://192.0.2.1:2380"], ["--listen-peer-urls=http://127.0.0.1:12380"],
                      ["--name=a", "--initial-cluster=a=http://192.0.2.1:2380"]):
            result = convert(*flags)
            self.assertIn('\nbootstrap: "false"\n', result.stdout)
            self.assertRegex(result.stderr, "seeds: no other member.*\n.*TCP port")
        self.assertNotIn("bootstrap", keys("--name=a"))


@unittest.skipUnless(shutil.which("etcd"), "etcd is not installed")
class Compared(Case):
    def test_certificates_name_users_only_with_client_cert_auth(self):
        pki, ports = Pki(self.folder, ["127.0.0.1"]), member_ports()
        root = pki.issue("root", "-CA", pki.ca, "-CAkey", self.folder / "etcd-ca.key")
        member = EtcdNode(pki=pki, ports=ports, folder=self.folder, name="etcd")
        member.flags = ["--client-cert-auth=false"]
        node = Node(BUILD, pki=pki, ports=ports, folder=self.folder)
        configure(node, *member.command()[1:])
        for server in member, node:
            with self.subTest(server.name), server:
                server.context.load_cert_chain(*root)
                server.v3("kv/put", key=b"a")
                server.v3("auth/user/add", name="root", password="secret")
                server.v3("auth/user/grant", user="root", role="root")
                server.v3("auth/enable")
                token = server.v3("auth/authenticate", name="root", password="secret")["token"]
                self.assertEqual(server.v3("kv/range", {"Authorization": token}, key=b"a")["count"], "1")
                with self.assertRaises(urllib.error.HTTPError) as refusal:
                    server.v3("kv/range", key=b"a")
                self.assertIn(b"user name is empty", refusal.exception.read())
        self.assertNotIn("etcd_client_cert_auth", keys(*member.command()[1:], "--client-cert-auth"))

    def test_every_flag_of_the_installed_etcd_is_known(self):
        usage = subprocess.run(["etcd", "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
        flags = re.findall(r"^\s+(--[\w-]+)", usage, re.M)
        self.assertGreater(len(flags), 50)
        self.assertEqual([flag for flag in flags if "not a known" in convert(flag).stdout], [])


@unittest.skipUnless(shutil.which("etcd"), "etcd is not installed")
class Running(Case):
    def test_three_members_with_mtls_give_one_cluster(self):
        """The last node gets the data, and starts after the others."""
        options = {"ports": member_ports(), "pki": Pki(self.folder, HOSTS)}
        cluster, etcd = Cluster(BUILD, has_key=True, **options), EtcdCluster(None, **options)
        self.addCleanup(cluster.close)
        with etcd:
            first = etcd.nodes[0]
            first.stop()
            first.members = [first]  # as in the manifest of kubeadm's first member
            first.start().wait_until("a write", lambda: first.v3("kv/put", key=b"a"))
            for node, member in zip(cluster.nodes, etcd.nodes):
                member.wait_until("it has caught up", lambda: member.v3("kv/range", key=b"a"))
                configure(node, f"--pid={member.child.pid}")
                node.flags.append(f"--cluster-key-file={cluster.folder}/key")
                self.assertEqual(sorted(re.findall('  - "(.*)"', node.config.read_text())),
                                 [each.url for each in cluster.nodes])
                self.assertIn('\nbootstrap: "false"\n', node.config.read_text())
            output_of("etcdctl", f"--endpoints={first.etcd_url}", f"--cacert={first.pki.ca}",
                      f"--cert={first.pki.cert}", f"--key={first.pki.key}", "snapshot", "save", self.path)
            self.check("is not the member n0", f"--pid={first.child.pid}", f"--endpoints={etcd.urls[1]}")
        for node in cluster.nodes[:2]:
            node.spawn()
        output_of(f"{BUILD}/conure-launch", "restore", self.path, *cluster.nodes[2].flags)
        cluster.nodes[2].spawn()
        cluster.wait_until_healthy()
        for node in cluster.nodes:
            found = node.wait_until("a read", lambda: node.v3("kv/range", key=b"a"))
            self.assertEqual(found["count"], "1")
        members = cluster.nodes[0].v3("cluster/member/list")["members"]
        self.assertEqual(sorted(member["clientURLs"][0] for member in members), cluster.urls)

    def test_a_learner(self):
        """It lists the members only at its peer URL, which has mTLS. A voter can be asked instead."""
        pki = Pki(self.folder, [*HOSTS, "127.0.0.1"])  # etcd also checks the source address
        tls = f"--peer-cert-file={pki.server_cert}", f"--peer-key-file={pki.server_key}", \
            f"--peer-trusted-ca-file={pki.ca}", "--peer-client-cert-auth"
        ports = member_ports()
        voter, learner = (EtcdNode(*tls, f"--listen-peer-urls=https://{host}:{ports[1]}", name=name, host=host,
                                   ports=ports) for name, host in zip(("voter", "learner"), HOSTS))
        for member in voter, learner:
            member.peer_url = lambda member=member: f"https://{member.raft}"
        self.enterContext(voter)
        added = voter.v3("cluster/member/add", peerURLs=[learner.peer_url()], isLearner=True)["member"]
        learner.members, learner.is_ready = [voter, learner], lambda: "learner" in [
            member.get("name") for member in voter.v3("cluster/member/list")["members"]]
        learner.flags.append("--initial-cluster-state=existing")
        self.enterContext(learner)
        pid = f"--pid={learner.child.pid}"
        expected = convert(pid, f"--endpoints={voter.etcd_url}").stdout
        self.assertIn(f'raft_advertise_addr: "{learner.raft}"', expected)
        self.assertIn(f"member {int(added['ID']):x} is a learner, but its node will vote", expected)
        learner.wait_until("the same from the learner", lambda: convert(pid).stdout == expected)

    def test_a_member_in_a_container(self):
        """It has a configuration file, relative paths, a directory of the host, and a file of its own."""
        namespaces = self.need_namespaces("--mount")
        for name in "pki", "inside", "private":
            (self.folder / name).mkdir()
        pki = Pki(self.folder / "pki", ["127.0.0.1"])
        member = EtcdNode(pki=pki, folder=self.folder, environment={"ETCD_CONFIG_FILE": "../private/etcd.json"})
        settings = dict(flag[2:].split("=", 1) for flag in member.command()[1:8])
        self.save(json.dumps(settings | {"election-timeout": 1200, "client-transport-security": {
            "cert-file": f"{self.folder}/inside/server.pem", "key-file": "server.key",
            "trusted-ca-file": f"{self.folder}/private/etcd-ca.pem"}}), name="etcd.json")
        member.command = lambda: [*namespaces, "sh", "-ec", f"""cd {self.folder}; mount --bind pki inside
            mount -t tmpfs none private; cp etcd.json pki/etcd-ca.pem private; cd inside; exec etcd"""]
        with member:
            words = f"--pid={member.child.pid}", "--name=other"
            found = keys(*words)
            self.assertEqual([found[key] for key in ("node_id", "election_timeout", "tls_cert", "tls_key", "tls_ca")],
                             ["other", "1200ms", pki.server_cert, pki.server_key, "/etc/conuredb/tls/ca.pem"])
            self.assertRegex(convert(*words).stderr, "copy /proc/.*/private/etcd-ca.pem to /etc/conuredb/tls/ca.pem")

    def test_seeds_have_the_address_that_the_certificate_names(self):
        """Peers use another address. Only the peer certificate is fit for a client."""
        namespaces = self.need_namespaces("--net")
        pki = Pki(self.folder, ["192.0.2.1"])
        cert, key = pki.issue("only", "-CA", pki.ca, "-CAkey", self.folder / "etcd-ca.key", "-addext",
                              "extendedKeyUsage=serverAuth", "-addext", "subjectAltName=IP:192.0.2.1")
        members = [Process(f"m{i}", "etcd", f"--name=m{i}", f"--data-dir={self.folder}/m{i}", f"--cert-file={cert}",
                           f"--key-file={key}", f"--trusted-ca-file={pki.ca}", f"--peer-cert-file={pki.cert}",
                           f"--peer-key-file={pki.key}", f"--listen-client-urls=https://0.0.0.0:{i}379",
                           f"--advertise-client-urls=https://192.0.2.1:{i}379",
                           f"--listen-peer-urls=http://192.0.2.9:{i}380",
                           f"--initial-advertise-peer-urls=http://192.0.2.9:{i}380",
                           "--initial-cluster=m2=http://192.0.2.9:2380,m3=http://192.0.2.9:3380") for i in (2, 3)]
        network = self.enterContext(Process("network", *namespaces, "sh", "-ec", """ip link set lo up
            ip address add 192.0.2.1 dev lo; ip address add 192.0.2.9 dev lo; echo ready; exec sleep infinity"""))
        network.wait_until("addresses", lambda: "ready" in network.output())
        enter = ["nsenter", f"--target={network.child.pid}", "--user", "--net", "--preserve-credentials"]
        for member in members:
            member.prefix = enter
            self.enterContext(member)
        command = [*enter, f"{BUILD}/conure-launch", "from-etcd", f"--pid={members[0].child.pid}"]
        members[0].wait_until("both seeds", lambda: sorted(re.findall('  - "(.*)"', subprocess.run(
            command, capture_output=True, text=True).stdout)) == ["https://192.0.2.1:8081", "https://192.0.2.1:9081"])

    def test_the_search_for_the_process(self):
        """In a namespace of its own, it sees only the processes of this test."""
        namespaces = self.need_namespaces("--pid", "--kill-child", "--mount-proc")

        def search(script):
            return subprocess.run([*namespaces, "bash", "-c", f"""
                as() {{ read < <(exec -a "$1" bash <<< 'echo; kill -STOP $$'); }}
                {script}
                {BUILD}/conure-launch from-etcd"""], text=True, capture_output=True, env={"PATH": os.environ["PATH"]})
        self.assertIn("found no etcd process", search("as etcdctl").stderr)
        self.assertIn("k3s/server/db/etcd/config", search("as 'k3s server'").stderr)
        self.assertRegex(search("as etcd; as /bin/etcd-3.5.1").stderr, r"several .*\(\d+, \d+\).*--pid")
        member = EtcdNode(folder=self.folder)
        start = f"""{shlex.join(member.command())} &> {member.log} &
            until etcdctl --endpoints={member.etcd} get a &> /dev/null; do kill -0 $! || exit; sleep 0.1; done"""
        self.assertIn(f'etcd_addr: "{member.etcd}"', search(start).stdout)
        self.check("is not a member of etcd", f"--pid={os.getpid()}")
        self.check("there is no process", "--pid=2000000000")
        self.check("--pid: invalid", "--pid=12 13")
        self.check("--pid: invalid", "--pid=")


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
