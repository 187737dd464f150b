#!/usr/bin/env python3
"""conure-launch init, the clusters that it describes, and the settings of the shell.

usage: init_cluster.py BUILD Files Running Expiry Settings
       previous_release.sh BUILD init_cluster.py BUILD Previous
"""
import fcntl
import http.client
import http.server
import json
import os
import pathlib
import re
import resource
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from support.lib.http_client import exchange, request
from support.lib.pki import issue
from support.lib.ports import free_ports
from support.lib.process import Process
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
CHANGELOG = pathlib.Path(__file__).resolve().parents[3] / "deploy/CHANGELOG.md"
TRUST = "etcd_trust_client_ca: true"
THREE = "n1=10.0.0.1", "n2=DB2.example.com", "n3=fd00:0::3"  # only written into files


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        return True
    except OSError:
        return False


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="conure-init-")))
        self.cluster, self.admin = self.folder / "cluster", self.folder / "cluster/admin"

    def run_program(self, *words, code=0, variables=None, **options):
        """Returns stdout, or after a failure stderr. With code=None, a failure returns None."""
        environment = {"PATH": f"{BUILD}:{os.environ['PATH']}", "HOME": str(self.folder), **(variables or {})}
        result = subprocess.run(words, cwd=self.folder, env=environment, capture_output=True, text=True,
                                timeout=PATIENCE_S, **options)
        if code is None:
            return None if result.returncode else result.stdout
        self.assertEqual(result.returncode, code, f"{words}: {result.stdout}{result.stderr}")
        return result.stderr if code else result.stdout

    def init(self, *words, **options):
        return self.run_program("conure-launch", "init", "cluster", *words, **options)

    def trusting_nodes(self):
        return {path.parent.name for path in self.cluster.glob("*/conuredb.yaml") if TRUST in path.read_text()}

    def trust_as_release_0_5(self, *folders):
        for config in (folder / "conuredb.yaml" for folder in folders):
            config.write_text(config.read_text().replace("etcd_trust_client_ca: false", TRUST))

    def files(self):
        return {str(path.relative_to(self.folder)): path.is_file() and path.read_bytes()
                for path in self.folder.rglob("*")}

    def refuse(self, words, reason, code=2, **options):
        with self.subTest(words):
            before = self.files()
            error = self.run_program("conure-launch", "init", *words.split(), code=code, **options)
            self.assertIn(reason, error)
            self.assertEqual(error.count("\n"), 1, error)
            self.assertEqual(self.files(), before)


class Files(Case):
    def test_layout_and_modes(self):
        self.init(*THREE, "--client", "kube", umask=0)
        node = "conuredb.yaml tls/ca.pem tls/node.pem tls/node.key secrets/cluster.key secrets/initial.token"
        client = "ca.pem client.pem client.key"
        expected = {"n1": node, "n2": node, "n3": node, "kube": client,
                    "admin": f"{client} ca.key cluster.key admin.token shell.yaml cluster.txt"}
        self.assertEqual({path for path, content in self.files().items() if content},
                         {f"cluster/{folder}/{name}" for folder, names in expected.items() for name in names.split()})
        for path in self.folder.rglob("*"):
            self.assertEqual(path.stat().st_mode & 0o777, 0o700 if path.is_dir() else 0o600, path)

    def test_certificates_and_addresses(self):
        self.init(*THREE, "--name", "lb.example.com", "--days", "30")
        for name, check, host in (("n1", "ip", "10.0.0.1"), ("n2", "hostname", "db2.example.com"),
                                  ("n3", "ip", "fd00::3"), ("n1", "hostname", "lb.example.com"), ("n2", "ip", "::1")):
            self.run_program("openssl", "verify", "-x509_strict", "-purpose", "sslserver", f"-verify_{check}", host,
                             "-CAfile", "cluster/admin/ca.pem", f"cluster/{name}/tls/node.pem")
        self.run_program("openssl", "verify", "-purpose", "sslserver", "-CAfile", "cluster/admin/ca.pem",
                         "cluster/admin/client.pem", code=2)
        for days, code in (29, 0), (31, 1):
            self.run_program("openssl", "x509", "-in", "cluster/n1/tls/node.pem", "-checkend", str(days * 86400),
                             "-noout", code=code)
        config = (self.cluster / "n2/conuredb.yaml").read_text()
        self.assertIn('raft_addr: ":7001"\nraft_advertise_addr: "db2.example.com:7001"\n', config)
        self.assertIn('seeds: ["https://10.0.0.1:8081", "https://db2.example.com:8081", "https://[fd00::3]:8081"]\n'
                      "bootstrap_quorum: all\n", config)
        self.assertNotIn("etcd_addr", config)

    def test_local_nodes_start_from_their_folders(self):
        for host in "127.0.0.1", "127.0.0.2", "localhost", "LocalHost", "[::1]":
            with self.subTest(host):
                shutil.rmtree(self.cluster, ignore_errors=True)
                for words, started in ((f"a={host}:1:2:8 b=127.0.0.1:3:4 --client kube", "ab"),
                                       (f"--add c={host}:5:6:7", "c"), ("--replace a", "a"), ("--remove b", ""),
                                       ("--new-ca", ""), ("--renew", ""), ("--drop-old-ca", "")):
                    advice = self.init(*words.split())
                    self.assertNotRegex(advice, "scp|its host|other hosts|systemctl")
                    self.assertEqual(re.findall(r"conure-launch --config (.*)", advice),
                                     [f"cluster/{name}/conuredb.yaml" for name in started])
                self.assertIn(" cluster/a/tls/* /etc/conuredb/tls/", advice)

    def test_single_local_node_can_be_the_service(self):
        self.assertIn("sudo cp -rT cluster/a /etc/conuredb", self.init("a=localhost"))

    def test_remote_nodes_are_copied(self):
        self.refuse("cluster a=127.0.0.1 b=10.0.0.2", "loopback addresses for all nodes or for none")
        self.init("a=127.0.0.1")
        self.refuse("cluster --add b=10.0.0.2", "loopback addresses for all nodes or for none")
        self.assertIn("  scp -r cluster/a 10.0.0.1:\n  conure-launch --config a/conuredb.yaml\n",
                      self.init("--replace", "a=10.0.0.1"))
        self.assertIn("on the other hosts", self.init("--add", "b=10.0.0.2"))
        self.assertIn("  scp cluster/a/tls/* 10.0.0.1:a/tls/\n", self.init("--renew"))

    def test_only_a_client_makes_nodes_trust_the_ca(self):
        for flags in "", "--etcd", "--mtls", "--etcd --mtls", "--client kube", "--etcd --mtls --client kube":
            with self.subTest(flags):
                shutil.rmtree(self.cluster, ignore_errors=True)
                for words in f"n1=a n2=b {flags}", "--add n3=c", "--replace n1":
                    self.assertEqual("every certificate" in self.init(*words.split()), "kube" in flags)
                self.assertEqual(self.trusting_nodes(), {"n1", "n2", "n3"} if "kube" in flags else set())

    def test_nodes_wait_for_a_restore_if_all_are_replaced(self):
        self.init(*THREE)
        for names, waits in (["n1", "n2"], False), (["n1", "n2", "n3"], True):
            self.assertEqual("conure-launch restore" in self.init("--replace", *names), waits)
            self.assertEqual("\nbootstrap: false\n" in (self.cluster / "n1/conuredb.yaml").read_text(), waits)

    def test_group_knows_only_its_balancer(self):
        for place in "10.0.0.5:0", "10.0.0.5:1:2", "https://lb", "":
            self.refuse(f"cluster --balancer={place}", "--balancer: invalid value")
        self.refuse("cluster --balancer=a --balancer=b", "--balancer is given twice")
        self.assertIn("conure-launch bootstrap", self.init("--balancer", "[fd00::5]:443", "--client", "kube"))
        for words in ["--new-ca"], ["--renew"], ["--drop-old-ca"], ["--add", "a=10.0.0.1"], ["--add", "b=10.0.0.2"]:
            self.assertNotIn("Set these lines", self.init(*words))
        config = (self.cluster / "b/conuredb.yaml").read_text()
        self.assertIn('seeds: ["https://[fd00::5]:443"]\nbootstrap: false\n', config)
        self.assertIn('server: ["https://[fd00::5]:443"]\n', (self.admin / "shell.yaml").read_text())
        self.assertIn("does match", self.run_program("openssl", "x509", "-noout", "-checkip", "fd00::5",
                                                     "-in", "cluster/b/tls/node.pem"))

    def test_trust_begins_with_the_first_client_and_ends_with_the_last(self):
        self.init(*THREE, "--etcd", "--mtls")
        self.assertIn(f"{TRUST}  # on n3", self.init("--add", "--client", "a", "--client", "b"))
        self.assertNotIn("etcd_trust_client_ca", self.init("--remove", "a"))
        self.assertIn("etcd_trust_client_ca: false  # on n3", self.init("--remove", "b"))

    def test_replace_warns_if_it_restores_the_trust(self):
        self.init("n1=10.0.0.1", "--etcd", "--mtls", "--client", "kube")
        self.assertNotIn("Warning: with that", self.init("--replace", "n1"))
        config = self.cluster / "n1/conuredb.yaml"
        config.write_text(config.read_text().replace(TRUST, "etcd_trust_client_ca: false"))
        self.assertIn("Warning: with that, every certificate", self.init("--replace", "n1"))

    def test_limited_client_needs_no_trust_and_is_no_ordinary_client(self):
        self.init(*THREE, "--etcd", "--limited-client", "shop")
        self.assertEqual(self.trusting_nodes(), set())
        self.assertIn("tls_client_ca", (self.cluster / "n1/conuredb.yaml").read_text())
        for flag in "--renew", "--new-ca", "--renew", "--drop-old-ca":
            self.init(flag)
            verify = "openssl", "verify", "-x509_strict", "-CAfile", "cluster/admin/ca.pem"
            self.run_program(*verify, "cluster/shop/client.pem")
            self.run_program(*verify, "-purpose", "sslclient", "cluster/shop/client.pem", code=2)
            self.run_program(*verify, "-purpose", "sslclient", "cluster/admin/client.pem", "cluster/n1/tls/node.pem")
        self.refuse("cluster --add --limited-client initial", "has all permissions")
        self.refuse("cluster --add --client shop", "shop is taken")
        self.assertIn("token delete", self.init("--remove", "shop"))

    def test_later_commands_warn_of_trust_without_a_client(self):
        self.init(*THREE, "--etcd", "--mtls")
        self.trust_as_release_0_5(self.cluster / "n1", self.cluster / "n2")
        shutil.rmtree(self.cluster / "n3")
        for words in "--replace n1", "--add n4=h", "--new-ca", "--renew", "--drop-old-ca", "--remove n3":
            warning = self.init(*words.split()).partition("Warning:")[2]
            self.assertEqual(re.findall(r"cluster/(.*)/conuredb.yaml", warning), ["n2"], words)
        self.assertEqual(self.trusting_nodes(), {"n2"})

    def test_wrong_first_command(self):
        (self.folder / "used").mkdir()
        (self.folder / "used/notes").write_text("mine")
        for host in ("", "10.0.0.256", "10.0.1", "0.0.0.0", "::", "[::1", "https://h", "h:0", "h:65536", "h:",
                     "h:1:2:3:4", "a..b", "a,b", "fe80::1%eth0", "h" * 300):
            self.refuse(f"c a={host}", "a: invalid host")
        for words, reason in {
            "": "name the folder first", "a=h b=g": "name the folder first", "c": "1 to 16 nodes",
            "c " + " ".join(f"n{i}=h{i}" for i in range(17)): "1 to 16 nodes",
            "c h": "use NAME=HOST", "c =h": "invalid name", "c ..=h": "invalid name", "c a/b=h": "invalid name",
            f"c {'a' * 65}=h": "invalid name", "c admin=h": "needs the folder admin", "c a=h a=g": "a is taken",
            "c a=h --client a": "a is taken", "c a=h b=H": "a and b would use port 8081 of h twice",
            "c a=h:7001": "a would use port 7001", "c a=h b=h:1:2 --etcd": "port 2379",
            "c a=localhost b=127.0.0.1": "port 8081", "c a=localhost b=h": "cannot reach each other",
            "c a=h --days 0": "use 1 to 3650", "c a=h --days": "value is missing", "c a=h --name h:1": "without a port",
            "c a=h --tls": "unknown flag --tls", "c a=h -xy": "unknown flag -x", "used a=h": "used is not empty",
            "c --renew": "c/admin/cluster.txt does not exist", "used --add a=h": "does not exist",
        }.items():
            self.refuse(words, reason)
        self.refuse("no/c a=h", "cannot create no/c", code=1)
        self.refuse("used/notes a=h", "Not a directory", code=1)

    def test_wrong_later_command(self):
        self.init(*THREE)
        (self.cluster / "notes").mkdir()
        for words, reason in {
            "n4=h": "already has a cluster", "--add": "needs a node", "--add n1=h": "or --replace",
            "--add notes=h": "the folder notes exists", "--add n4=10.0.0.1": "port 8081",
            "--replace n4=h": 'no node "n4": admin/cluster.txt has n1 n2 n3', "--replace n1 n1": "given twice",
            "--remove n1 n2 n3": "1 to 16 nodes", "--renew n1": "applies to all nodes", "--renew --new-ca": "not both",
            "--renew --etcd": "cannot be used with --renew", "--drop-old-ca": "only one CA",
        }.items():
            self.refuse(f"cluster {words}", reason)
        self.init("--new-ca")
        self.refuse("cluster --new-ca", "already being replaced")
        self.refuse("cluster --drop-old-ca", "use --renew")
        lock = os.open(self.cluster, os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.refuse("cluster --renew", "another conure-launch init", code=1)
        os.close(lock)
        (self.admin / "admin.token").write_text("")
        self.refuse("cluster --add n4=h", "admin/admin.token: expected one token")
        shutil.copy(self.admin / "client.key", self.admin / "ca.key")
        self.refuse("cluster --renew", "belongs to no certificate", code=1)
        (self.admin / "ca.key").unlink()
        self.refuse("cluster --renew", "admin/ca.key is missing", code=1)

    def test_new_ca_needs_no_old_key(self):
        self.init(*THREE)
        key, bundle = self.admin / "ca.key", self.cluster / "n1/tls/ca.pem"
        verify = "openssl", "verify", "-CAfile", bundle, "cluster/n1/tls/node.pem"
        for lose in key.unlink, lambda: key.write_text("x"), lambda: shutil.copy(self.admin / "client.key", key):
            lose()
            for flag in "--new-ca", "--renew":
                self.init(flag)
                self.run_program(*verify)
        self.init("--drop-old-ca")
        self.run_program(*verify)
        self.assertEqual(bundle.read_text().count("BEGIN"), 1)
        (self.admin / "ca.pem").unlink()
        self.refuse("cluster --new-ca", "admin/ca.pem is missing", code=1)

    def test_failed_write_leaves_nothing(self):
        def limit():  # keys fit, certificates do not
            resource.setrlimit(resource.RLIMIT_FSIZE, (400, 400))
        self.refuse("cluster a=h", "cannot write admin/ca.pem", code=1, preexec_fn=limit)
        self.init(*THREE)
        self.refuse("cluster --new-ca", "cannot write admin/ca.pem", code=1, preexec_fn=limit)

    def test_interrupted_command_is_completed(self):
        self.init(*THREE)
        shutil.rmtree(self.cluster / "n2")
        (self.cluster / "n2").touch()
        self.assertIn("will complete this command", self.init("--renew", code=1))
        (self.cluster / "n2").unlink()
        self.assertIn("completed the previous command", self.init("--new-ca", code=1))
        for name in "n1", "n2", "n3":
            tls = self.cluster / name / "tls"
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(tls / "node.pem", tls / "node.key")
        self.assertFalse([*self.cluster.glob(".*")])

    def test_later_commands_lose_nothing(self):
        self.init(*THREE)
        with open(self.cluster / "n1/conuredb.yaml", "a") as config:
            config.write("history: 1GiB\n")
        for number, words in enumerate(("--replace n1=h", "--renew", "--add --client kube", "--remove n2"), 1):
            before = self.files()
            self.assertIn(f"cluster/old/{number}.", self.init(*words.split()))
            after = self.files()
            for path, content in before.items():
                self.assertIn(content, (after[path], after.get(path.replace("/", f"/old/{number}/", 1))), path)
        self.assertIn('server: ["https://h:8081", "https://[fd00::3]:8081"]', (self.admin / "shell.yaml").read_text())

    def test_replace_keeps_what_was_added(self):
        self.init(*THREE, "--etcd")
        config = self.cluster / "n1/conuredb.yaml"
        edited = config.read_text().replace('"{state_dir}"', "/srv/db").replace('":2379"', '"10.0.0.1:2379"')
        edited = f"---\n{edited}\n# Ask Zoë.\nhttp_hosts:\n- a.example  # the proxy\n- b.example\n\"audit\" : writes\n"
        edited += "raft_advertise_addr: 192.0.2.1:7001\n"
        for begin, line_break, end in ("", "\n", "\n"), ("\ufeff", "\r\n", ""), ("", "\n", "\n...\n"):
            config.write_text(begin + edited.rstrip().replace("\n", line_break) + end, "utf-8", newline="")
            self.assertNotIn("other settings", self.init("--replace", "n1"))
            self.assertEqual(config.read_bytes(), edited.replace("\n", line_break).encode())

        seeds = "seeds:  # all three\n  - https://10.0.0.1:8081\n# the second\n  - https://db2.example.com:8081\n"
        config.write_text(re.sub("seeds: .*\n", seeds, edited), "utf-8", newline="\r\n")
        self.init("--add", "--client", "kube")
        advice = self.init("--replace", "n1=10.0.0.9")
        self.assertIn('n1/conuredb.yaml: set etcd_addr: ":2379"', advice)
        self.assertIn("n1/conuredb.yaml: removed raft_advertise_addr: 192.0.2.1:7001\n", advice)
        text = config.read_bytes().decode()
        self.assertNotRegex(text, r"10\.0\.0\.1|192\.0\.2\.1|[^\r]\n|- https")
        for kept in ("data_dir: /srv/db", "# all three", "# the second", "- a.example  # the proxy\r\n- b.example",
                     'raft_addr: "10.0.0.9:7001"', 'seeds: ["https://10.0.0.9:8081", ', "tls_client_ca: ", TRUST):
            self.assertEqual(text.count(kept), 1, kept)
        self.assertIn("/srv/db", self.run_program("conure-launch", "--config", config, "ready", code=1))

    def test_replace_refuses_a_file_that_it_cannot_keep(self):
        self.init(*THREE)
        for content, reason, code in (
                (b'{"node_id": "n1"}', "first column", 2), (b"--- {node_id: n1}", "first column", 2),
                (b"  node_id: n1\n", "first column", 2), ("node_id: n1".encode("utf-16"), "UTF-8", 2),
                (b"#" * (1 << 20) + b"\n", "cannot read n1/conuredb.yaml", 1)):
            (self.cluster / "n1/conuredb.yaml").write_bytes(content)
            self.refuse("cluster --replace n1", reason, code=code)

    def test_other_commands_keep_what_was_added(self):
        self.init(*THREE)
        config, shell = self.cluster / "n1/conuredb.yaml", self.admin / "shell.yaml"
        edited = config.read_text() + "audit: writes\n"
        config.write_text(edited)
        shell.write_text(shell.read_text().replace("admin.token", "~/mine.token  # not the first one"))
        for words in "--add n4=h --client kube", "--renew", "--new-ca", "--replace n2=g", "--remove n3":
            self.init(*words.split())
        self.assertEqual(config.read_text(), edited)
        self.assertIn('server: ["https://10.0.0.1:8081", "https://g:8081", "https://h:8081"]\ncacert: ca.pem\n'
                      "token_file: ~/mine.token  # not the first one\ncert: client.pem\n", shell.read_text())

    def test_service_keeps_its_data_in_var(self):
        prefix = ["unshare", "--map-root-user", "--mount", "sh", "-ec"]
        mounts = "mount -t tmpfs none /etc; mount -t tmpfs none /var/lib; "
        if self.run_program(*prefix, mounts, code=None) is None:
            self.skipTest("no user namespaces")
        self.init(*THREE)
        script = "cp -rT cluster/n1 /etc/conuredb; conure-launch --config /etc/conuredb/conuredb.yaml ready"
        self.assertIn("/var/lib/conuredb", self.run_program(*prefix, mounts + script, code=1))


class Nodes(Case):
    """Each node runs from a copy of its folder, with another working directory."""

    def setUp(self):
        super().setUp()
        self.http, self.etcd, self.homes, self.nodes = {}, {}, {}, {}

    def place(self, name, host):
        ports = free_ports(3)
        self.http[name], self.etcd[name] = f"{host}:{ports[0]}", f"{host}:{ports[2]}"
        return f"{name}={host}:{ports[0]}:{ports[1]}:{ports[2]}"

    def start(self, name, build=BUILD):
        home = pathlib.Path(tempfile.mkdtemp(prefix="host ", dir=self.folder)) / name
        shutil.copytree(self.cluster / name, home)
        self.homes[name] = home
        self.nodes[name] = Process(name, build / "conure-launch", "--config", f"{name}/conuredb.yaml")
        self.addCleanup(self.nodes[name].spawn(cwd=home.parent).close)

    def launch(self, name, *words, **options):
        return self.run_program("conure-launch", "--config", self.homes[name] / "conuredb.yaml", *words, **options)

    def shell(self, *words, **options):
        return self.run_program("conure-repl", "--settings", "cluster/admin/shell.yaml", "--timeout", "100s", *words,
                                **options)

    def wait_for_voters(self):
        for name, node in self.nodes.items():
            node.wait_until("ready", lambda: self.launch(name, "ready", code=None))

        def voters():
            rows = [line.split() for line in (self.shell("members", code=None) or "").splitlines()]
            return {row[0] for row in rows if row[1] in ("leader", "voter")}
        wait_for("all nodes vote", lambda: voters() == set(self.nodes))

    def context(self, client):
        context = ssl.create_default_context(cafile=self.admin / "ca.pem")
        context.load_cert_chain(client / "client.pem", client / "client.key")
        return context

    def served_certificate(self, name):
        host, port = self.http[name].rsplit(":", 1)
        with socket.create_connection((host.strip("[]"), int(port))) as plain:
            with self.context(self.admin).wrap_socket(plain, server_hostname=host.strip("[]")) as secure:
                return secure.getpeercert(True)

    def status(self, name, client):
        token = (self.admin / "admin.token").read_text().strip()
        return request(self.http[name], "GET /kv/greeting", token, context=self.context(client))[0]

    def roll_out(self, flag):
        self.init(flag)
        for name, home in self.homes.items():
            shutil.copytree(self.cluster / name / "tls", home / "tls", dirs_exist_ok=True)
            expected = ssl.PEM_cert_to_DER_cert((home / "tls/node.pem").read_text())
            wait_for(f"{name} has its certificate", lambda: self.served_certificate(name) == expected)
            wait_for(f"{name} admits the administrator", lambda: self.status(name, self.admin) == 200)
        self.shell("put", "step", flag.strip("-"))

    def etcdctl(self, name, *words):
        return wait_for(f"etcdctl {words}", lambda: self.run_program(
            "etcdctl", "--endpoints", f"https://{self.etcd[name]}", "--cacert", "cluster/kube/ca.pem", "--cert",
            "cluster/kube/client.pem", "--key", "cluster/kube/client.key", "--command-timeout=100s", *words, code=None))

    def start_with_limited_token(self):
        self.start("n1")
        self.wait_for_voters()
        self.shell("token", "create", "shop", "--read", "shop/", "--write", "shop/")
        issue(self.folder, "shop", "-CA", self.admin / "ca.pem", "-CAkey", self.admin / "ca.key",
              "-addext", "basicConstraints=CA:false")

    def etcdctl_as(self, certificate, words, **options):
        return self.run_program("etcdctl", f"--endpoints=https://{self.etcd['n1']}", "--cacert=cluster/admin/ca.pem",
                                f"--cert={certificate}.pem", f"--key={certificate}.key", "--dial-timeout=100s",
                                "--command-timeout=100s", *words.split(), **options)

    def expect_limited_rights(self):
        wait_for("the token's prefix is writable", lambda: self.etcdctl_as("shop", "put shop/a b", code=None))
        for words in "get payroll", "del payroll", "user add root:password":
            self.assertIn("PermissionDenied", self.etcdctl_as("shop", words, code=1))
        self.assertIn("user name is empty", self.etcdctl_as("cluster/n1/tls/node", "get payroll", code=1))


class Running(Nodes):
    def test_certificate_has_the_rights_of_its_token(self):
        advice = self.init(self.place("n1", "127.0.0.1"), "--etcd", "--mtls")
        self.start_with_limited_token()
        self.expect_limited_rights()
        self.shell(*re.search(r"conure-repl (token create admin .*)", advice)[1].split())
        wait_for("the admin can write", lambda: self.etcdctl_as("cluster/admin/client", "put payroll 1", code=None))

    def shell_as(self, client, words, **options):
        """Without a token."""
        return self.run_program("conure-repl", "--server", f"https://{self.http['n1']}", "--timeout", "100s",
                                "--cacert", f"cluster/{client}/ca.pem", "--cert", f"cluster/{client}/client.pem",
                                "--key", f"cluster/{client}/client.key", *words.split(), **options)

    def expect_no_rights(self, client, reason):
        wait_for("the refusal", lambda: reason in self.shell_as(client, f"put {client}/a b", code=1))
        self.assertIn("PermissionDenied", self.etcdctl_as(f"cluster/{client}/client", f"get {client}/a", code=1))

    def expect_only_its_prefix(self, client):
        files = f"cluster/{client}/client"
        wait_for("the prefix is writable", lambda: self.etcdctl_as(files, f"put {client}/a b", code=None))
        self.assertEqual(self.shell_as(client, f"get {client}/a"), "b")
        for words in "get payroll", "del payroll", "user add root:password":
            self.assertIn("PermissionDenied", self.etcdctl_as(files, words, code=1))
        for words in "get payroll", "put payroll 1", "token create mine --all":
            self.assertIn("lacks the permission", self.shell_as(client, words, code=1))

    def test_limited_client_beside_kubernetes(self):
        self.init(self.place("n1", "127.0.0.1"), "--client", "kube")
        self.start("n1")
        self.wait_for_voters()
        advice = self.init("--add", "--limited-client", "shop", "--limited-client", "admin2")
        self.assertNotRegex(advice, "kube-apiserver|Set these lines")
        self.expect_no_rights("shop", "needs a token 'shop'")
        self.shell("token", "create", "admin2", "--all")
        self.expect_no_rights("admin2", "without the permission 'tokens'")
        self.shell(*re.search(r"conure-repl (token create shop .*) >", advice)[1].split())
        self.expect_only_its_prefix("shop")
        self.assertEqual(self.etcdctl("n1", "put", "payroll", "1"), "OK\n")
        for headers, status in ({}, 200), ({"Origin": "https://other.example"}, 403):
            response = exchange(self.http["n1"], "PUT", "/kv/shop/a", "c", headers, self.context(self.cluster / "shop"))
            self.assertEqual(response[0], status)
        self.init("--renew")
        self.expect_only_its_prefix("shop")
        self.shell("token", "delete", "shop")
        self.expect_no_rights("shop", "needs a token 'shop'")

    def test_limited_client_has_no_rights_in_an_open_cluster(self):
        self.init(self.place("n1", "127.0.0.1"), "--client", "kube", "--limited-client", "shop")
        config = self.cluster / "n1/conuredb.yaml"
        config.write_text(re.sub("initial_token_file.*", "", config.read_text()))
        self.start("n1")
        self.assertEqual(self.etcdctl("n1", "put", "payroll", "1"), "OK\n")
        self.expect_no_rights("shop", "needs a token 'shop'")

    def test_changelog_corrects_a_folder_of_release_0_5(self):
        self.init(self.place("n1", "127.0.0.1"), "--etcd", "--mtls")
        self.trust_as_release_0_5(self.cluster / "n1")
        self.start_with_limited_token()
        wait_for("any key is writable", lambda: self.etcdctl_as("shop", "put payroll 1", code=None))
        script, = re.findall(r"```sh\n([^`]*etcd_trust_client_ca[^`]*)```", CHANGELOG.read_text())
        self.run_program("sh", "-ec", script.replace("/etc/conuredb", f"'{self.homes['n1']}'"))
        self.expect_limited_rights()
        self.assertEqual(self.trusting_nodes(), set())

    def test_life_of_a_cluster(self):
        self.init(self.place("n1", "127.0.0.1"), self.place("n2", "localhost"),
                  self.place("n3", "[::1]" if has_ipv6() else "127.0.0.1"), "--client", "kube")
        for name in self.http:
            self.start(name)
        self.wait_for_voters()
        self.assertEqual(self.shell("put", "greeting", "hello"), "OK\n")
        wait_for("a certificate without a token is refused",
                 lambda: request(self.http["n1"], "GET /kv/greeting", context=self.context(self.admin))[0] == 401)
        self.assertTrue((self.homes["n1"] / "data/raft").is_dir())
        self.assertEqual(self.etcdctl("n1", "put", "/registry/a", "b"), "OK\n")
        self.assertEqual(self.etcdctl("n3", "get", "greeting"), "greeting\nhello\n")
        revision = json.loads(self.etcdctl("n2", "get", "a", "-w=json"))["header"]["revision"]
        self.etcdctl("n2", "compaction", str(revision))
        for node in self.nodes.values():
            self.assertNotIn("missing=cluster_key_file", node.output())

        self.nodes["n1"].kill()
        self.assertEqual(self.shell("put", "failover", "yes"), "OK\n")
        advice = self.init("--replace", self.place("n1", "127.0.0.1"))
        self.assertRegex(advice, f'seeds: ."https://{self.http["n1"]}".* # on n2')
        self.start("n1")
        self.wait_for_voters()

        shutil.copytree(self.admin, self.folder / "former")
        self.roll_out("--renew")
        self.roll_out("--new-ca")
        self.roll_out("--renew")
        wait_for("the old CA is still trusted", lambda: self.status("n2", self.folder / "former") == 200)
        self.roll_out("--drop-old-ca")
        for name in self.nodes:
            wait_for("the old CA is refused", lambda: self.status(name, self.folder / "former") == 403)

        self.init("--add", self.place("n4", "127.0.0.1"))
        self.start("n4")
        self.wait_for_voters()
        self.assertEqual(self.etcdctl("n4", "get", "failover"), "failover\nyes\n")


class Expiry(Nodes):
    METRIC = "conure_client_certificate_expires_timestamp_seconds"

    def samples(self, token):
        page = request(self.http["n1"], "GET /metrics", token, context=self.context(self.admin))[1]
        return re.findall(rf"^{self.METRIC}(\S*) \d+$", page.decode(), re.M)

    def context_until(self, name, end_s):
        """Only openssl ca takes a time instead of days."""
        key = self.admin / "client.key"
        (self.folder / "index").touch()
        (self.folder / "ca.conf").write_text("[own]\ndatabase=index\nserial=serial\npolicy=any\n[any]\nCN=supplied\n")
        self.run_program("openssl", "req", "-new", "-key", key, "-subj", f"/CN={name}", "-out", "request")
        self.run_program("openssl", "ca", "-batch", "-config", "ca.conf", "-name", "own", "-md", "sha256",
                         "-rand_serial", "-cert", self.admin / "ca.pem", "-keyfile", self.admin / "ca.key",
                         "-in", "request", "-outdir", ".",
                         "-enddate", time.strftime("%Y%m%d%H%M%SZ", time.gmtime(end_s)), "-out", f"{name}.pem")
        context = ssl.create_default_context(cafile=self.admin / "ca.pem")
        context.load_cert_chain(self.folder / f"{name}.pem", key)
        return context

    def test_warning_lasts_from_use_to_renewal(self):
        self.init(self.place("n1", "127.0.0.1"), "--etcd", "--mtls")
        self.init("--add", "--limited-client", "shop", "--limited-client", "unused", "--days", "2")
        self.init("--replace", "n1", "--days", "2")  # raftd uses this certificate, but is no client
        self.start("n1")
        self.wait_for_voters()
        admin = (self.admin / "admin.token").read_text().strip()
        scraper = self.shell("token", "create", "prometheus", "--read", "prometheus/").strip()
        self.shell("token", "create", "shop", "--read", "shop/")
        self.assertEqual(self.samples(admin), [])

        context = self.context_until("quiet", time.time() + 14 * 86400 + 3)  # too late for a warning at its request
        connection = http.client.HTTPSConnection(self.http["n1"], context=context)
        self.addCleanup(connection.close)
        connection.request("GET", "/watch?prefix=a", headers={"Authorization": f"Bearer {admin}"})
        self.assertEqual(connection.getresponse().status, 200)
        wait_for("shop can read", lambda: self.etcdctl_as("cluster/shop/client", "get shop/a", code=None) == "")

        quiet, shop = ('{name="%s",address="127.0.0.1"}' % name for name in ("quiet", "shop"))
        wait_for("both have a sample", lambda: sorted(self.samples(admin)) == [quiet, shop])
        line = 'event=client_certificate_expires days_left=1 name="shop" address=127.0.0.1'
        wait_for("the log warns", lambda: line in self.nodes["n1"].output())
        doctor = subprocess.run([BUILD / "conure-launch", "--config", self.homes["n1"] / "conuredb.yaml", "doctor"],
                                capture_output=True, text=True, check=False)
        self.assertRegex(doctor.stdout, r'\[!\] .*"shop" at 127.0.0.1 expires in 1 days')
        self.assertEqual(self.samples(scraper), [""])
        self.assertNotIn(b"shop", request(self.http["n1"], "GET /readyz?verbose", context=self.context(self.admin))[1])

        self.init("--renew")
        renewed = self.context(self.cluster / "shop")
        self.assertEqual(request(self.http["n1"], "GET /kv/shop/a", context=renewed)[0], 404)
        wait_for("only the other one remains", lambda: self.samples(admin) == [quiet])
        self.assertEqual(self.nodes["n1"].output().count(line), 1)


class Previous(Nodes):
    def test_previous_release_confines_a_limited_client(self):
        previous = pathlib.Path(os.environ["CONURE_PREVIOUS"])
        self.init(self.place("n1", "127.0.0.1"), "--client", "kube", "--limited-client", "shop")
        self.start("n1", previous)
        self.assertEqual(self.etcdctl("n1", "put", "payroll", "1"), "OK\n")
        self.shell("token", "create", "shop", "--read", "shop/", "--write", "shop/")
        self.assertEqual(self.etcdctl_as("cluster/shop/client", "put shop/a 1"), "OK\n")
        self.assertIn("permission denied", self.etcdctl_as("cluster/shop/client", "get payroll", code=1))
        self.run_program(previous / "conure-launch", "init", "cluster", "--renew")


class Recorder(http.server.BaseHTTPRequestHandler):
    """Each value is the name of the server and the token that it has received."""

    def do_GET(self):
        body = f"{self.server.name} {self.headers.get('Authorization', 'Bearer none')[7:]}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Settings(Case):
    def serve(self, name):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Recorder)
        server.name = name
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def setUp(self):
        super().setUp()
        self.a, self.b, self.other = self.serve("a"), self.serve("b"), self.serve("other")
        self.admin.mkdir(parents=True)
        self.file = self.admin / "shell.yaml"
        self.text = f"# café\nserver:\n  - {self.a}\n  - http://{self.b}/\ntoken_file: token\n"
        self.file.write_text(self.text)
        (self.admin / "token").write_text("conure_file_x\n")
        (self.folder / "mine").write_text("conure_flag_x\n")
        (self.folder / ".config/conure").mkdir(parents=True)
        (self.folder / ".config/conure/shell.yaml").symlink_to(self.file)

    def get(self, *words, code=0, **variables):
        return self.run_program("conure-repl", *words, "get", "k", code=code, variables=variables).strip()

    def test_flags_override_variables_which_override_the_file(self):
        self.assertEqual(self.get(), "a conure_file_x")
        self.assertEqual(self.get(XDG_CONFIG_HOME="/none", CONURE_SETTINGS=str(self.file)), "a conure_file_x")
        self.assertEqual(self.get("--settings", self.admin, CONURE_SETTINGS="none"), "a conure_file_x")
        self.assertEqual(self.get(CONURE_SERVER=self.b, CONURE_TOKEN="conure_variable_x"), "b conure_variable_x")
        self.assertEqual(self.get("--server", self.b, CONURE_SERVER=self.other), "b conure_file_x")
        self.assertEqual(self.get("--token-file", "mine", CONURE_TOKEN="conure_variable_x"), "a conure_flag_x")
        self.assertIn("unset it", self.get("--settings", self.file, CONURE_SERVER=self.other, code=2))

    def test_token_stays_with_its_servers(self):
        self.assertEqual(self.get("--server", self.other), "other none")
        self.assertEqual(self.get("--server", f"{self.other},{self.a}"), "other none")
        self.assertEqual(self.get(CONURE_SERVER=self.other), "other none")
        self.assertEqual(self.get("--server", self.other, CONURE_TOKEN="conure_variable_x"), "other conure_variable_x")
        script = f"get k --server {self.other}\nget k\nget k --token-file mine --server {self.other}\n"
        self.assertEqual(self.run_program("conure-repl", input=script).splitlines(),
                         ["other none", "a conure_file_x", "other conure_flag_x"])

    def test_any_editor(self):
        for encoding in "utf-8-sig", "utf-16":
            self.file.write_bytes(self.text.replace("\n", " \r\n").encode(encoding))
            self.assertEqual(self.get(), "a conure_file_x")
        self.file.write_text(f"server: {self.b},{self.a}\ntoken_file: ~/mine")
        self.assertEqual(self.get(), "b conure_flag_x")

    def test_wrong_file(self):
        server = f"server: {self.a}\n"
        for text, reason in {
            "": "server is missing", "servers: a": ':1: unknown key "servers": did you mean "server"?',
            "server: ftp://a": "invalid server", server + server: ":2: the key server occurs twice",
            server + "cacert: none": "cacert: cannot read", server + "token_file: none": "No such file",
            server + "token_file: shell.yaml": "must contain one token", "server: [": "invalid YAML",
        }.items():
            self.file.write_text(text)
            self.assertIn(reason, self.get(code=2))
        self.run_program("conure-repl", "--help")
        self.assertIn("admin.sock", self.get("--data-dir", ".", code=5))
        self.assertIn("No such file", self.get("--settings", "none", code=2))


if __name__ == "__main__":
    run_tests()
