#!/usr/bin/env python3
"""conure-launch from-etcd: every source of etcd's settings gives the same configuration, with which nodes start.

usage: from_etcd.py BUILD [CLASS[.TEST] ...]
"""
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from lib.cluster import Cluster, EtcdCluster
from lib.node import output_of
from lib.ports import free_port, reserve
from lib.testing import run_tests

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
seeds:
  - "https://192.0.2.1:8081"
  - "https://[2001:db8::2]:8081"
cluster_key_file: "/etc/conuredb/cluster.key"
tls_cert: "/pki/my server.crt"
tls_key: "/pki/server.key"
tls_client_ca: "/pki/ca.crt"
tls_ca: "/pki/ca.crt"
etcd_trust_client_ca: "true"
election_timeout: "2500ms"
etcd_progress_interval: "5s"
history_max_age: "8h"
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
}


def convert(*words, **variables):
    return subprocess.run([f"{BUILD}/conure-launch", "from-etcd", *words], env=variables, text=True,
                          capture_output=True)


@contextlib.contextmanager
def converted_cluster():
    """Nodes whose configuration is made from the flags of three members."""
    while not reserve(port := free_port() - 5701):  # the HTTP port follows from it
        continue
    ports = free_port(), port, port + 5701
    cluster, etcd = Cluster(BUILD, ports=ports, has_key=True), EtcdCluster(None, ports=ports)
    for node, member in zip(cluster.nodes, etcd.nodes):
        node.config.write_text(output_of(f"{BUILD}/conure-launch", "from-etcd", *member.command()[1:]))
        node.source = None
        node.flags = [f"--config={node.config}", f"--data-dir={node.data}", f"--cluster-key-file={cluster.folder}/key"]
    etcd.close()
    with contextlib.closing(cluster):
        for node in cluster.nodes:  # each has all others as seeds
            node.spawn()
        cluster.wait_until_healthy()
        yield cluster


class FromEtcd(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-from-etcd-"))) / "file"

    def save(self, text, encoding="utf-8"):
        self.path.write_bytes(text.encode(encoding))
        return self.path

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
        def check(text, *words):
            result = convert(*words)
            self.assertEqual((result.returncode, result.stdout), (2, ""))
            self.assertRegex(result.stderr, f"^conure-launch: .*{text}.*\n$")
        check("no setting")
        check("No such file", self.path)
        check("directory", self.path.parent)
        check("UTF-16", self.save("name: a", "utf-16"))
        check("not a text", self.save("name: a\0"))
        check("not a text", self.save("name: a\n" * 40_000))
        check("line 2", self.save("name: a\n b: c: d"))
        check("a Pod", self.save("kind: StatefulSet"))
        check("not etcd", self.save("ExecStart=/usr/bin/docker run --name x etcd"))
        check("512 words", self.save("ExecStart=etcd" + " --debug" * 512))
        check("--name.*not expanded", self.save("Environment=ETCD_NAME=%H"))
        check("--election-timeout", "--election-timeout=soon")
        check("expected http", "--listen-peer-urls=localhost:2380")
        check("Unix sockets", "--listen-client-urls=unix://a:0")
        check("needs the CA", "--listen-client-urls=https://localhost:2379", "--client-cert-auth")

    def test_every_flag_of_the_installed_etcd_is_known(self):
        if not shutil.which("etcd"):
            print("\nskipped: etcd is not installed")
            return
        usage = subprocess.run(["etcd", "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
        flags = re.findall(r"^\s+(--[\w-]+)", usage, re.M)
        self.assertGreater(len(flags), 50)
        self.assertEqual([flag for flag in flags if "not a known" in convert(flag).stdout], [])

    def test_the_flags_of_three_members_give_a_cluster(self):
        cluster = self.enterContext(converted_cluster())
        members = cluster.nodes[0].v3("cluster/member/list")["members"]
        self.assertEqual(sorted(member["clientURLs"][0] for member in members), cluster.urls)


if __name__ == "__main__":
    run_tests(argv=sys.argv[1:], verbosity=2, warnings="ignore")
