#!/usr/bin/python3
"""A node without tokens or a key serves only root and its own user. Usage: BUILD [CLASS[.TEST]]"""
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import unittest

from support.lib.cluster import Cluster
from support.lib.node import STABLE_LEADER, Node, new_secret, output_of
from support.lib.ports import free_ports
from support.lib.process import frozen
from support.lib.testing import run_tests
from support.lib.timing import PATIENCE_S, wait_for

BUILD = os.path.abspath(sys.argv.pop(1))
OWNER, OTHER = 4242, 4343
RANGE = json.dumps({"key": "cGFzc3dvcmQ="})


def as_user(user):
    return ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]


def socket_of(user, family=socket.AF_INET):
    os.seteuid(user)
    try:
        created = socket.socket(family)
    finally:
        os.seteuid(0)
    created.settimeout(PATIENCE_S)
    return created


def split(address):
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


def ask_on(connected, line, body=None, **headers):
    """Returns the status and the text."""
    with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
        connection.sock = connected
        connection.request(*line.split(), body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def ask(user, address, line, body=None, **headers):
    connected = socket_of(user, socket.AF_INET6 if "[" in address else socket.AF_INET)
    connected.connect(split(address))
    return ask_on(connected, line, body, **headers)


@unittest.skipUnless(os.geteuid() == 0, "only root can act as other users")
class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """The users get copies of the programs, because they may be unable to reach the build folder."""
        cls.build = cls.enterClassContext(tempfile.TemporaryDirectory())
        os.chmod(cls.build, 0o755)
        for name in "launch", "admin", "storaged", "raftd", "httpd", "etcdd", "repl":
            os.chmod(shutil.copy(f"{BUILD}/conure-{name}", cls.build), 0o755)

    def node_of(self, user, *flags, **options):
        """It is not started."""
        node = Node(self.build, *flags, prefix=as_user(user), **options)
        os.chown(node.folder, user, user)
        self.addCleanup(node.close)
        return node


class Clients(Case):
    def test_only_root_and_the_owner_are_served(self):
        node = self.node_of(OWNER).start()
        node.put("password", "hunter2")
        for user in 0, OWNER:
            self.assertEqual(ask(user, node.http, "GET /kv/password"), (200, "hunter2"))
            self.assertEqual(ask(user, node.etcd, "POST /v3/kv/range", RANGE)[0], 200)
        for line, body in (("GET /kv/password", None), ("PUT /kv/password", "x"), ("GET /backup", None),
                           ("GET /watch", None), ("GET /status", None), ("GET /metrics", None),
                           ("POST /tokens", '{"id":"mine","tokens":true}'), ("POST /join", "{}")):
            status, text = ask(OTHER, node.http, line, body)
            self.assertEqual(status, 403, line)
            self.assertRegex(text, "only root and the node's own user.*conure-repl token create")
        self.assertEqual(ask(OTHER, node.etcd, "POST /v3/kv/range", RANGE)[0], 403)
        self.assertEqual(ask(OTHER, node.etcd, "POST /v3/watch", f'{{"create_request":{RANGE}}}')[0], 403)
        command = "etcdctl", f"--endpoints={node.etcd}", f"--command-timeout={PATIENCE_S}s", "get", "password"
        self.assertEqual(output_of(*as_user(OWNER), *command), "password\nhunter2")
        refused = subprocess.run([*as_user(OTHER), *command], capture_output=True, text=True)
        self.assertEqual((refused.returncode, refused.stdout), (1, ""))
        self.assertIn("token create", refused.stderr)
        for address, line in (node.http, "GET /livez"), (node.http, "GET /readyz"), (node.etcd, "GET /health"):
            self.assertEqual(ask(OTHER, address, line)[0], 200, line)
        token = node.shell("token", "create", "app", "--read", "password")
        self.assertEqual(ask(OTHER, node.http, "GET /kv/password", Authorization=f"Bearer {token}"), (200, "hunter2"))

    def test_each_way_to_connect(self):
        port, raft = free_ports(2)
        self.node_of(OWNER, has_etcd=False, ports=(0, raft, port), http_addr=f":{port}").start()
        on_loopback = socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo"
        ways = [(socket.AF_INET, "127.0.0.1", None), (socket.AF_INET, "127.1.2.3", None),
                (socket.AF_INET, "127.0.0.1", on_loopback)]
        if pathlib.Path("/proc/net/if_inet6").exists():
            ways += [(socket.AF_INET6, "::1", None), (socket.AF_INET6, "::ffff:127.0.0.1", None)]
        for family, host, option in ways:
            for user, expected in (OWNER, 200), (OTHER, 403):
                with self.subTest(host=host, option=option, user=user), socket_of(user, family) as client:
                    if option:
                        client.setsockopt(*option)
                    client.connect((host, port))
                    self.assertEqual(ask_on(client, "PUT /kv/a", "b")[0], expected)

    def test_client_that_has_closed_its_socket_is_not_root(self):
        """httpd sees each request only when its client is gone, or has shut down its sending side."""
        node = self.node_of(OWNER, http_processes=1).start()
        clients = {}
        with frozen(node.pid("httpd")):
            for name, user in ("closed", OTHER), ("reset", OTHER), ("other", OTHER), ("owner", OWNER):
                client = clients[name] = self.enterContext(socket_of(user))
                client.connect(split(node.http))
                client.sendall(f"PUT /kv/{name} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx".encode())
                client.shutdown(socket.SHUT_WR)
            clients["reset"].setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            clients["reset"].close()
            clients["closed"].close()
        self.assertEqual([clients[name].recv(12) for name in ("other", "owner")], [b"HTTP/1.1 403", b"HTTP/1.1 200"])
        node.put("last", "x")
        self.assertEqual([name for name in clients if node.get(name)], ["owner"])

    def test_settings_that_admit_other_users(self):
        for settings, expected in ({"insecure": "true"}, (200, 200)), ({"etcd_trust_local_users": "true"}, (403, 200)):
            with self.subTest(settings), self.node_of(OWNER, **settings) as node:
                self.assertEqual((ask(OTHER, node.http, "PUT /kv/a", "b")[0],
                                  ask(OTHER, node.etcd, "POST /v3/kv/range", RANGE)[0]), expected)
                node.shell("token", "create", "admin", "--all")
                wait_for("a token is needed", lambda: ask(OTHER, node.etcd, "POST /v3/kv/range", RANGE)[0] != 200)

    def test_configuration_from_etcd_keeps_local_applications(self):
        for urls in "http://localhost:2379", "http://0.0.0.0:2379":
            settings = output_of(f"{self.build}/conure-launch", "from-etcd", f"--listen-client-urls={urls}")
            node = self.node_of(OWNER)
            node.config.write_text(settings)
            node.config.chmod(0o644)
            node.flags = ["--config", node.config]
            node.settings["http_advertise_addr"], node.settings["raft_advertise_addr"] = node.http, node.raft
            self.assertEqual(ask(OTHER, node.start().etcd, "POST /v3/kv/range", RANGE)[0], 200, settings)

    def test_user_of_sudo_runs_the_node(self):
        with Node(self.build, environment={"SUDO_UID": str(OWNER)}) as node:
            self.assertEqual([ask(user, node.http, "PUT /kv/a", "b")[0] for user in (OWNER, OTHER)], [200, 403])

    def test_user_namespace(self):
        """As in a container without root, or under systemd's PrivateUsers, other users have no ids."""
        node = self.node_of(OWNER)
        node.prefix += ["unshare", "--user", "--map-root-user"]
        if subprocess.run([*node.prefix, "true"]).returncode:
            self.skipTest("users may not create namespaces")
        node.spawn().wait_until("it serves", lambda: ask(OWNER, node.http, "PUT /kv/a", "b")[0] == 200)
        self.assertEqual(ask(OTHER, node.http, "GET /kv/a")[0], 403)

    def test_kernel_that_names_no_owners(self):
        prefix = ["env", "NO_SOCKET_OWNERS=1", f"{BUILD}/tests/system/integration_no_seccomp"]
        with Node(self.build, prefix=prefix) as node:
            self.assertEqual(ask(OTHER, node.http, "PUT /kv/a", "b")[0], 200)
            doctor = [f"{self.build}/conure-launch", "doctor", f"--data-dir={node.data}"]
            for before, warns in (prefix, True), ([], False):
                text = subprocess.run([*before, *doctor], capture_output=True, text=True).stdout
                self.assertEqual("cannot name the owners of sockets" in text, warns, text)


class Peers(Case):
    def test_other_user_cannot_replace_a_member(self):
        cluster = self.enterContext(Cluster(self.build, *STABLE_LEADER, has_etcd=False))
        leader, member = cluster.nodes[cluster.leader()], cluster.nodes[cluster.leader() - 1]
        leader.put("password", "hunter2")
        member.stop()
        host = split(member.raft)[0]
        intruder = self.node_of(OTHER, "--bootstrap=false", "--insecure", name=member.name, host=host,
                                ports=cluster.ports).spawn()
        intruder.wait_until("it runs", intruder.status)
        leader.wait_until("the refusal", lambda: "run as different users" in leader.output())
        status, text = ask(0, leader.http, "POST /join", json.dumps({"ID": member.name, "RaftAddr": member.raft}))
        self.assertEqual(status, 409)
        self.assertIn("run as different users", text)
        self.assertEqual(intruder.status()["keys"], 0)

    def test_other_user_cannot_add_a_node_to_a_cluster(self):
        node = self.node_of(OWNER, "--bootstrap=false", name="victim").spawn()
        intruder = self.node_of(OTHER, "--insecure").start()
        node.wait_until("it runs", node.status)
        status, text = ask(OTHER, intruder.http, "POST /join", json.dumps({"ID": "victim", "RaftAddr": node.raft}))
        self.assertEqual(status, 409)
        self.assertIn("run as different users", text)
        self.assertFalse(node.status()["cluster_id"])

    def test_other_user_cannot_confirm_that_a_seed_is_empty(self):
        first, second = self.node_of(OWNER, name="first"), self.node_of(OTHER, "--insecure", name="second")
        for node in first, second:
            node.settings["seeds"] = f"{first.url},{second.url}"
            node.spawn()
        first.wait_until("the reason", lambda: "belongs to another user" in first.status()["unavailable_reason"])
        self.assertFalse(first.status()["cluster_id"])

    def test_cluster_key_joins_nodes_of_different_users(self):
        first, second = self.node_of(OWNER, name="first"), self.node_of(OTHER, name="second")
        key = new_secret(self.build, "key", f"{self.build}/key")
        for node, user in (first, OWNER), (second, OTHER):
            node.settings |= {"seeds": first.url, "cluster_key_file": shutil.copy(key, node.folder)}
            os.chown(node.settings["cluster_key_file"], user, user)
            node.start()
        first.put("color", "blue")
        self.assertEqual(ask(OTHER, second.http, "GET /kv/color"), (200, "blue"))


if __name__ == "__main__":
    run_tests()
