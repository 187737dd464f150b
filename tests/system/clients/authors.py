#!/usr/bin/python3
"""The history of every node names the same authors as a model, whatever the client and whatever happens to the nodes.

usage: authors.py BUILD [CLASS[.TEST] ...]

The class Upgrade needs the previous release in $CONURE_PREVIOUS (previous_release.sh).
"""
import base64
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import pty
import re
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.parse

from google.protobuf import json_format

from support.lib.cluster import HOSTS, Cluster
from support.lib.etcd_clients import METHODS, Grpc
from support.lib.etcd_messages import TYPES
from support.lib.http_client import bearer, connect, exchange, request
from support.lib.node import STABLE_LEADER, Node, output_of
from support.lib.pki import Pki
from support.lib.testing import run_tests
from support.lib.timing import wait_for

BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
FLAGS = *STABLE_LEADER, "--follower-mode=forward"
COMMON_NAME = "kube-apiserver-etcd-client"  # of the client in a Pki
PROBE = "probe"  # a key that the model does not have
FILES_OF_0_4 = os.path.join(os.path.dirname(__file__), "../../release/names/files/0.4.0-06e1927a.tar.xz")
USER = 'zoë\t"<b>\x1b[2J'


class Model:
    """For each key, its changes in order: (put, delete or expire, author)."""

    def __init__(self):
        self.changes = collections.defaultdict(list)
        self.ignored_keys = {PROBE}

    def add(self, kind, author, *keys):
        for key in keys:
            self.changes[key].append((kind, author))


class Client:
    def __init__(self, model, node, author):
        self.model, self.node, self.author = model, node, author

    def did(self, kind, *keys):
        self.model.add(kind, self.author, *keys)


class Http(Client):
    def __init__(self, model, node, author, token=None):
        super().__init__(model, node, author)
        self.address, self.token = node.admin_socket if author == "admin" else node.http, token

    def ask(self, line, body=None):
        status, text = request(self.address, line, self.token, body, self.node.context)
        assert status == 200, (self.author, line, status, text)
        return text

    def put(self, key, query=""):
        self.ask(f"PUT /kv/{key}?{query}", "v")
        self.did("put", key)

    def put_expiring(self, key):
        self.put(key, "ttl=1s")

    def write(self, other):
        """Each kind of change. The other client deletes what this one has written."""
        self.put("plain")
        other.ask("DELETE /kv/plain")
        other.did("delete", "plain")

        branch = [{"put": {"key": key, "value": "v"}} for key in ("range/1", "range/2", "range/3")]
        self.ask("POST /txn", json.dumps({"if": [{"key": "plain", "exists": True}], "then": [],
                                          "else": [*branch, {"delete": {"key": "range/3"}}]}))
        self.did("put", "range/1", "range/2", "range/3")
        self.did("delete", "range/3")
        other.ask("DELETE /kv?prefix=range/")
        other.did("delete", "range/1", "range/2")

        lease = json.loads(self.ask("POST /leases?ttl=5000s"))["id"]
        self.put("leased", f"lease={lease}")
        other.ask(f"DELETE /leases/{lease}")
        other.did("delete", "leased")

        lease = json.loads(self.ask("POST /locks/lock?ttl=5000s"))["lease"]
        self.put("locked", f"lease={lease}")
        other.ask(f"DELETE /locks/lock?lease={lease}")
        other.did("delete", "locked")


class Etcd(Client):
    def __init__(self, model, node, author, name=None, password=None):
        super().__init__(model, node, author)
        self.headers = {}
        if name:
            self.headers = {"Authorization": self.ask("auth/authenticate", name=name, password=password)["token"]}

    def ask(self, path, /, **fields):
        return self.node.v3(path, self.headers, **fields)

    def grant(self, ttl=5000):
        return int(self.ask("lease/grant", TTL=ttl)["ID"])

    def put(self, key, **fields):
        self.ask("kv/put", key=key.encode(), value=b"v", **fields)
        self.did("put", key)

    def write(self, other):
        self.put("plain")
        other.ask("kv/deleterange", key=b"plain")
        other.did("delete", "plain")

        puts = [{"request_put": {"key": key}} for key in (b"range/1", b"range/2")]
        absent = {"key": b"range/1", "target": "MOD", "mod_revision": 0}
        for client in self, other:  # the second compare-and-swap fails
            client.ask("kv/txn", compare=[absent], success=[puts[0], {"request_txn": {"success": puts[1:]}}])
        self.did("put", "range/1", "range/2")
        other.ask("kv/deleterange", key=b"range/", range_end=b"range0", prev_kv=True)
        other.did("delete", "range/1", "range/2")

        lease = self.grant()
        self.ask("lock/lock", name=b"lock", lease=lease)
        self.did("put", f"lock/{lease:x}")
        other.give_up_waiting()
        other.ask("lock/unlock", key=f"lock/{lease:x}".encode())
        other.did("delete", f"lock/{lease:x}")

        leader = self.ask("election/campaign", name=b"election", lease=lease, value=b"1")["leader"]
        self.ask("election/proclaim", leader=leader, value=b"2")
        self.did("put", *[f"election/{lease:x}"] * 2)
        other.ask("election/resign", leader=leader)
        other.did("delete", f"election/{lease:x}")

        self.put("leased", lease=lease)
        other.ask("lease/revoke", ID=lease)
        other.did("delete", "leased")

    def give_up_waiting(self):
        """The node deletes the key of a client that disconnects while it waits for a lock."""
        lease = self.grant()
        key, body = f"lock/{lease:x}", {"name": base64.b64encode(b"lock").decode(), "lease": lease}
        with contextlib.closing(connect(self.node.etcd, self.node.context)) as connection:
            connection.request("POST", "/v3/lock/lock", json.dumps(body), self.headers)
            wait_for("the client waits", lambda: exists(self.node, key))
        wait_for("the client has left the queue", lambda: not exists(self.node, key))
        self.did("put", key)
        self.did("delete", key)


class EtcdGrpc(Etcd):
    """The same requests and responses, but over gRPC."""
    NAMES = {json_path: name for name, (_, json_path) in METHODS.items()}

    def ask(self, path, /, **fields):
        name, pki = self.NAMES[f"/v3/{path}"], self.node.pki
        text = json.dumps(fields, default=lambda data: base64.b64encode(data).decode())
        message = json_format.Parse(text, TYPES[f"{name}Request"]())
        client = Grpc(self.node.etcd, self.headers.get("Authorization"), tls=pki and (pki.ca, pki.cert, pki.key))
        with client.channel:
            response = client.call(name, **{field.name: value for field, value in message.ListFields()})
        return json_format.MessageToDict(response, preserving_proto_field_name=True)


def exists(node, key):
    return json.loads(node.admin_get(f"/kv?prefix={key}&count_only=true"))["count"]


def add_users(manager, *names):
    manager.ask("auth/role/add", name="root")
    for name in names:
        manager.ask("auth/user/add", name=name, password="secret")
        manager.ask("auth/user/grant", user=name, role="root")
    manager.ask("auth/enable")


def events_of(node, until):
    lines = node.admin_get(f"/watch?prefix=&from=1&until={until}&authors=true").split("\n")
    return [json.loads(line.removeprefix("data: ")) for line in lines if line.startswith("data: ")]


def change_of(line):
    is_put = "value" in line
    return "put" if is_put else "expire" if line.get("expired") else "delete", line["author"]


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.model = Model()

    def write(self, *groups):
        """The clients of a group use the same API."""
        for clients in groups:
            for index, client in enumerate(clients):
                client.write(clients[index - 1])

    def write_without_credentials(self, nodes):
        authors = [(node, f"cert:{COMMON_NAME}" if node.pki else "anonymous") for node in nodes]
        self.write([Http(self.model, node, each) for node, author in authors for each in (author, "admin")],
                   [kind(self.model, node, author) for node, author in authors for kind in (Etcd, EtcdGrpc)])

    def let_a_key_expire(self, node):
        Http(self.model, node, "admin").put_expiring("ttl")
        wait_for("the key expires", lambda: not exists(node, "ttl"))
        self.model.add("expire", "expiry", "ttl")

    def check(self, nodes):
        """Each node answers from its own store."""
        revision = json.loads(nodes[0].admin_get("/kv?prefix=&count_only=true"))["revision"]
        for node in nodes:
            events = collections.defaultdict(list)
            for event in events_of(node, revision):
                if event["key"] not in self.model.ignored_keys:
                    events[event["key"]].append(change_of(event))
            self.assertEqual(dict(events), dict(self.model.changes), node.name)
            for key, changes in self.model.changes.items():
                lines = node.admin_get(f"/kv/{urllib.parse.quote(key)}?versions=true&stale=true").split("\n")[:-2]
                self.assertEqual([change_of(json.loads(line)) for line in lines], changes, (node.name, key))

    def restore(self, cluster):
        """The log of the new cluster lacks the changes, so its second node needs a snapshot."""
        backup = cluster.folder / "backup"
        cluster.nodes[0].shell("backup", backup)
        restored = self.enterContext(Cluster(BUILD, *FLAGS, hosts=HOSTS[:2], snapshot=backup, has_key=True))
        wait_for("it has a snapshot", lambda: "event=snapshot_installed" in restored.nodes[1].output())
        return restored

    def check_format(self, node):
        """A history with authors has its own format version. Stops the node."""
        node.stop()
        figures = output_of(f"{BUILD}/conure-storaged", "--stat", node.data / "store/conure.db")
        self.assertRegex(figures, r"format_version +5\b", node.name)


class Lifetime(Case):
    def new_folder(self):
        return self.enterContext(tempfile.TemporaryDirectory(prefix="conure-authors-"))

    def start(self):
        """Only the last node asks for certificates, so that the others have anonymous clients."""
        pki = Pki(self.new_folder(), HOSTS)
        cluster = Cluster(BUILD, *FLAGS, hosts=HOSTS[:2], has_key=True)
        cluster.nodes[0].settings["backup_dir"] = self.new_folder()
        cluster.add(host=HOSTS[2], ports=cluster.ports, pki=pki)
        return self.enterContext(cluster)

    def write_with_tokens(self, nodes, tokens):
        clients = [(node, name, token) for node in nodes for name, token in tokens.items()]
        self.write([Http(self.model, node, f"token:{name}", token) for node, name, token in clients],
                   [kind(self.model, node, f"token:{name}", name, token[-43:])
                    for kind, (node, name, token) in zip((Etcd, EtcdGrpc, Etcd), clients[::2])])

    def add_reader(self, nodes, name):
        """Returns its token when all front ends know it, and so all earlier credentials."""
        token = nodes[0].shell("token", "create", name, "--read", "range/")
        for node in nodes:
            wait_for("the token is valid", lambda: node.ask("GET", "/kv?prefix=range/&stale=true", token=token))
            wait_for("it is valid for etcd's API", lambda: Etcd(None, node, None, name, token[-43:]))
        return token

    def check_rights(self, node, reader):
        for target in "/kv/{}?versions=true", "/watch?key={}&from=1&until=now&authors=true":
            for key, expected in ("range/1", (200, True)), ("plain", (403, False)):
                status, _, body = exchange(node.http, "GET", target.format(key), headers=bearer(reader))
                self.assertEqual((status, b'"author":"token:deploy"' in body), expected, (target, key))

    def check_shell(self, node):
        expected = [[kind, author.replace("\t", r"\x09").replace("\x1b", r"\x1b")] + ["v"] * (kind == "put")
                    for kind, author in self.model.changes["plain"]]
        command = [f"{BUILD}/conure-repl", f"--data-dir={node.data}"]

        def columns(text):
            return [[cell.rstrip(" ") for cell in line.split("\t")[2:]] for line in reversed(text.splitlines())]

        self.assertEqual(columns(node.shell("log", "plain", "--authors")), expected)
        self.assertEqual(columns(node.shell("log", "plain")), [[kind, *value] for kind, _, *value in expected])
        self.assertEqual(columns(on_terminal([*command, "log", "plain"])), expected)
        with subprocess.Popen([*command, "watch", "plain", "--at=1", "--authors"], stdout=subprocess.PIPE) as watch:
            lines = [watch.stdout.readline().decode().rstrip("\n").split("\t") for _ in expected]
            watch.kill()
        self.assertEqual(lines, [[kind, author, "plain", *value] for kind, author, *value in expected])

    def check_live_watches(self, node):
        """Watches with and without authors share one stream of changes from the store."""
        client, streams = Http(self.model, node, "admin"), {}
        for query, expected in ("", None), ("&authors=true", "admin"):
            connection = self.enterContext(contextlib.closing(connect(node.admin_socket)))
            connection.request("GET", f"/watch?key=live{query}")
            streams[expected] = connection.getresponse()
            for _ in range(3):
                client.put("live")
                for author, stream in streams.items():
                    line = next(line for line in stream if line.startswith(b"data: "))
                    self.assertEqual(json.loads(line.removeprefix(b"data: ")).get("author"), author)

    def check_continuous_backup(self, node):
        folder = node.settings["backup_dir"]
        revision = json.loads(node.shell("put", PROBE, "v", "--json"))["revision"]

        def last_revision():
            text = output_of(f"{BUILD}/conure-launch", "restore", folder, "--list")
            return max(map(int, re.findall(r"\(revision (\d+)\)", text)), default=0)

        wait_for("the backup has all changes", lambda: last_revision() >= revision)
        with Cluster(BUILD, *FLAGS, hosts=HOSTS[:1], snapshot=folder) as restored:
            self.check(restored.nodes)

    def test_authors_agree_with_the_model(self):
        cluster, model = self.start(), self.model
        nodes = cluster.nodes
        self.check_live_watches(nodes[1])
        self.write_without_credentials(nodes)
        self.let_a_key_expire(nodes[1])
        self.check(nodes)

        tokens = {name: nodes[0].shell("token", "create", name, "--all") for name in ("deploy", "ci")}
        self.add_reader(nodes, "reader-1")
        self.write_with_tokens(nodes, tokens)
        cluster.restart(cluster.leader())  # it is killed, so it replays its log
        self.write_with_tokens(nodes, tokens)
        self.let_a_key_expire(nodes[2])
        self.check(nodes)

        add_users(Etcd(model, nodes[0], None, "ci", tokens["ci"][-43:]), "root", USER, COMMON_NAME)
        nodes[0].shell("token", "delete", "deploy")
        reader = self.add_reader(nodes, "reader-2")
        self.write([*(Etcd(model, node, f"user:{USER}", USER, "secret") for node in nodes),
                    EtcdGrpc(model, nodes[0], f"user:{USER}", USER, "secret"),
                    *(kind(model, nodes[2], f"user:{COMMON_NAME}") for kind in (Etcd, EtcdGrpc))])
        follower = nodes[cluster.leader() - 1]
        follower.stop()  # so it reads the history from its file, and catches up from the leader's log
        others = [node for node in nodes if node is not follower]
        self.write([Http(model, others[0], "token:ci", tokens["ci"]), Http(model, others[1], "admin")])
        self.let_a_key_expire(others[0])
        follower.start()
        self.check(nodes)
        self.check_rights(nodes[1], reader)
        self.check_shell(nodes[1])
        self.check_continuous_backup(nodes[0])

        restored = self.restore(cluster)
        self.check_format(nodes[0])
        nodes = restored.nodes
        self.check(nodes)
        tokens = {"ci": tokens["ci"], "new": nodes[0].shell("token", "create", "new", "--all")}
        self.add_reader(nodes, "reader-3")
        self.write_with_tokens(nodes, tokens)
        self.check(nodes)

        new = restored.add(host=HOSTS[2], ports=restored.ports)
        new.start()
        wait_for("it has a snapshot", lambda: "event=snapshot_installed" in new.output())
        self.check([nodes[0], new])
        self.check_format(new)  # all its names are from the snapshot


class Daemons(Case):
    def keep_writing(self, client, counts, done):
        """Writes may fail while a daemon is away. The key is the expected author."""
        while not done.is_set():
            with contextlib.suppress(AssertionError, OSError, ValueError, http.client.HTTPException):
                client.put(client.author)
                counts[client.author] += 1
            done.wait(0.002)

    def test_no_change_lacks_its_author_while_they_restart(self):
        node = self.enterContext(Node(BUILD))
        token = node.shell("token", "create", "ci", "--all")
        add_users(wait_for("a login", lambda: Etcd(self.model, node, None, "ci", token[-43:])), "root")
        clients = [Http(self.model, node, "token:ci", token), Http(self.model, node, "admin"),
                   Etcd(self.model, node, "user:root", "root", "secret")]
        counts, done = {client.author: 0 for client in clients}, threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            writers = [pool.submit(self.keep_writing, client, counts, done) for client in clients]
            try:
                for daemon in "httpd", "etcdd", "storaged", "raftd":
                    output_of(f"{BUILD}/conure-launch", "restart", daemon, f"--data-dir={node.data}")
                    before = dict(counts)
                    wait_for("all clients write", lambda: all(counts[name] > before[name] + 2 for name in counts))
            finally:
                done.set()
        for writer in writers:
            writer.result()
        self.assertEqual({(event["key"], event["author"]) for event in events_of(node, "now")},
                         {(author, author) for author in counts})


def on_terminal(command):
    """What the command prints there."""
    master, terminal = pty.openpty()
    with subprocess.Popen(command, stdout=terminal), open(master, "rb", buffering=0) as screen:
        os.close(terminal)
        text = b""
        with contextlib.suppress(OSError):  # EIO is the end
            while part := screen.read(4096):
                text += part
    return text.decode()


class Upgrade(Case):
    def switch(self, cluster, node, release):
        node.stop()
        node.release = release
        node.start()
        cluster.wait_until_healthy()

    def work(self, nodes):
        self.write_without_credentials(nodes)
        self.let_a_key_expire(nodes[-1])
        self.check(nodes)

    def test_authors_continue_through_an_upgrade(self):
        """The cluster was created by 0.4, which has no authors, and finish-upgrade never ran."""
        cluster = Cluster(BUILD, *FLAGS, has_key=True)
        nodes, previous = cluster.nodes, os.environ["CONURE_PREVIOUS"]
        for node in nodes:
            node.release = previous
        nodes[0].name = "node1"  # as in the archive
        nodes[0].data.mkdir()
        output_of("tar", "-xf", FILES_OF_0_4, "-C", nodes[0].data, "--no-same-owner", "--strip-components=1", "node1")
        self.enterContext(cluster)
        self.model.ignored_keys |= {event["key"] for event in events_of(nodes[0], "now")}
        self.work(nodes)
        for node in reversed(nodes):
            self.switch(cluster, node, None)
            self.work(nodes)
        self.switch(cluster, nodes[0], previous)  # it must still understand all entries and files
        self.work(nodes)
        self.switch(cluster, nodes[0], None)

        nodes[0].shell("wait", "3")
        nodes[0].shell("finish-upgrade")
        self.work(nodes)
        cluster.restart(cluster.leader())
        self.work(nodes)
        self.check(self.restore(cluster).nodes)


if __name__ == "__main__":
    run_tests(argv=[sys.argv[0], *sys.argv[2:]])
