#!/usr/bin/python3
"""What a client with few rights can do and learn, as .github/SECURITY.md states it.

usage: limited_clients.py BUILD [CLASS[.TEST] ...]

With SHOW=1, the class Responses prints all that these clients get.
"""
import contextlib
import ctypes
import json
import os
import pathlib
import re
import shutil
import struct
import sys
import unittest

import grpc

import support.lib.cluster
from support.lib.etcd_clients import Grpc, prefix
from support.lib.etcd_messages import TYPES
from support.lib.http_client import bearer, exchange
from support.lib.node import STABLE_LEADER, Node
from support.lib.testing import run_tests
from support.lib.timing import wait_for

SOURCE = pathlib.Path(__file__).parents[3]
BUILD = sys.argv[1] if len(sys.argv) > 1 else sys.exit(__doc__)
WRITE, READ_WRITE = 1, 2


class Case(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Node(BUILD))
        self.etcd, self.root = self.node.etcd, Grpc(self.node.etcd)

    def token(self, *arguments):
        return self.node.shell("token", "create", *arguments)

    def web(self, method, target, token, body=None, address=None, **headers):
        """Returns the status, the headers and the body."""
        status, fields, text = exchange(address or self.node.http, method, target, body, headers | bearer(token))
        return status, str(fields), text

    def log_in(self, name):
        return Grpc(self.etcd, Grpc(self.etcd).call("Authenticate", name=name, password="secret").token)

    def enable_auth(self):
        self.root.call("AuthUserAdd", name="root", password="secret")
        self.root.call("AuthUserGrantRole", user="root", role="root")
        self.root.call("AuthEnable")
        self.root = self.log_in("root")

    def user(self, name, *permissions):
        self.root.call("AuthUserAdd", name=name, password="secret")
        self.root.call("AuthRoleAdd", name=name)
        self.root.call("AuthUserGrantRole", user=name, role=name)
        for call in [self.root.start("AuthRoleGrantPermission", name=name, perm=each) for each in permissions]:
            call.result()
        return self.log_in(name)

    def assert_denied(self, function, *arguments, **fields):
        with self.assertRaises(grpc.RpcError) as caught:
            function(*arguments, **fields)
        self.assertEqual(caught.exception.code(), grpc.StatusCode.PERMISSION_DENIED)


def renew(client, *leases):
    """On one stream. Returns the times to live."""
    method = client.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive", None,
                                          TYPES["LeaseKeepAliveResponse"].FromString)
    requests = [TYPES["LeaseKeepAliveRequest"](ID=lease).SerializeToString() for lease in leases]
    return [response.TTL for response in method(iter(requests), **client.options)]


class Leases(Case):
    def test_user_needs_the_right_to_write_each_key(self):
        self.enable_auth()
        owner, guest = self.user("owner", prefix(b"a/", permType=WRITE)), self.user("guest")
        reader = self.user("reader", prefix(b"a/"))
        lease = owner.call("LeaseGrant", TTL=600).ID
        self.assertEqual(renew(guest, lease, lease + 1), [600, 0])
        owner.call("Put", key=b"a/leader", lease=lease)
        for client in guest, reader:
            self.assert_denied(renew, client, lease)
        self.assertEqual(renew(owner, lease), [600])
        self.root.call("Put", key=b"b", lease=lease)
        self.assert_denied(renew, owner, lease)
        self.assertEqual(renew(self.root, lease), [600])
        self.root.call("DeleteRange", key=b"b")
        self.assertEqual(renew(owner, lease), [600])

    def test_denied_renewals_do_not_delay_the_expiry(self):
        self.enable_auth()
        guest = self.user("guest")

        def attach():
            """On a busy machine, the lease may expire first."""
            lease = self.root.call("LeaseGrant", TTL=2).ID
            return not self.root.start("Put", key=b"leader", lease=lease).exception() and lease
        lease = wait_for("a lease with a key", attach)

        def has_expired():
            with contextlib.suppress(grpc.RpcError):
                return renew(guest, lease) == [0]
        wait_for("the lease expires", has_expired)

    def test_leases_and_locks_of_a_token(self):
        self.enable_auth()
        guest = self.user("guest", prefix(b"b/", permType=READ_WRITE))
        owner, other = (self.token(name, "--read", "", "--write", f"{name}/") for name in "ab")
        for target, field in ("/leases?ttl=600s", "id"), ("/locks/a/lock?ttl=600s", "lease"):
            lease = json.loads(self.web("POST", target, owner)[2])[field]
            self.assertEqual([self.web("POST", f"/leases/{lease}", each)[0] for each in (owner, other)], [200, 403])
            for client in guest, Grpc(self.etcd, other):
                self.assert_denied(renew, client, lease)

    def test_more_expensive_checks_than_one_call_allows(self):
        """Each lease takes 1,000 steps, and a call 65,536. All get a response nevertheless."""
        self.enable_auth()
        keys = [b"%03d/" % number for number in range(250)]
        user = self.user("user", *(prefix(key + b"a", permType=WRITE) for key in keys))
        leases = range(1, 201)
        for lease in leases:
            self.root.call("LeaseGrant", ID=lease, TTL=600)
            self.root.call("Txn", success=[{"request_put": {"key": b"%sa%d" % (key, lease), "lease": lease}}
                                           for key in keys])
        body = "".join(f'{{"ID": {lease}}}\n' for lease in leases)  # in one piece, so that they share a call
        text = self.web("POST", "/v3/lease/keepalive", None, body, self.etcd,
                        Authorization=dict(user.options["metadata"])["token"])[2]
        self.assertEqual([json.loads(line).get("result", {}).get("TTL") for line in text.splitlines()],
                         ["600"] * len(leases))


class Puts(Case):
    def test_keeping_the_value_or_the_lease_needs_only_the_right_to_write(self):
        self.enable_auth()
        user = self.user("user", prefix(b"a/", permType=WRITE))
        lease = user.call("LeaseGrant", TTL=600).ID
        user.call("Put", key=b"a/1", value=b"old", lease=lease)
        for put in {"value": b"new", "ignore_lease": True}, {"ignore_value": True, "lease": lease}:
            self.assertFalse(user.call("Put", key=b"a/1", **put).HasField("prev_kv"))
            self.assertNotIn(b"new", user.call("Txn", success=[{"request_put": {"key": b"a/1", **put}}])
                             .SerializeToString())
            self.assert_denied(user.call, "Put", key=b"a/1", prev_kv=True, **put)
            self.assert_denied(user.call, "Put", key=b"b", **put)
        record = self.root.call("Range", key=b"a/1").kvs[0]
        self.assertEqual((record.value, record.lease, record.version), (b"new", lease, 5))

    def test_keeping_the_value_does_not_reach_the_lease_of_another_user(self):
        """The missing key is reported first, but only to a user who may write it."""
        self.enable_auth()
        user = self.user("user", prefix(b"a/", permType=WRITE))
        lease = self.root.call("LeaseGrant", TTL=600).ID
        self.root.call("Put", key=b"b", lease=lease)
        user.call("Put", key=b"a/old")
        with self.assertRaisesRegex(grpc.RpcError, "key not found"):
            user.call("Put", key=b"a/missing", ignore_value=True, lease=lease)
        for key in b"a/old", b"b/missing":
            self.assert_denied(user.call, "Put", key=key, ignore_value=True, lease=lease)
        self.assertEqual(self.root.call("LeaseTimeToLive", ID=lease, keys=True).keys, [b"b"])


def record_hash(key, value, revision):
    """The low 32 bits of what a new key adds to the sum (storaged/tree/state_hash.h)."""
    class Hash(ctypes.Structure):
        _fields_ = [("low", ctypes.c_uint64), ("high", ctypes.c_uint64)]
    function = ctypes.CDLL("libxxhash.so.0").XXH3_128bits
    function.restype = Hash
    record = struct.pack("<IIQ", len(key), len(value), revision) + key + value
    return function(record, ctypes.c_size_t(len(record))).low % 2**32


class Hashes(Case):
    def status(self, token):
        return json.loads(self.web("GET", "/status", token)[2])

    def confirms_guess(self, read_hash):
        key = os.urandom(4).hex().encode()
        self.root.call("Put", key=b"first")
        before = read_hash()
        revision = self.root.call("Put", key=key, value=b"4711").header.revision
        after = read_hash()
        self.assertNotEqual(before, after)
        return (after - before) % 2**32 == record_hash(key, b"4711", revision)

    def check_both_ports(self, client, token, is_confirmed):
        def of_status():
            return int.from_bytes(bytes.fromhex(self.status(token)["state_hash"]), "little")
        self.assertEqual(self.confirms_guess(lambda: client.call("HashKV").hash), is_confirmed)
        self.assertEqual(self.confirms_guess(of_status), is_confirmed)

    def test_hash_confirms_a_guess_only_in_an_open_cluster(self):
        self.check_both_ports(self.root, None, True)
        self.root = Grpc(self.etcd, self.token("admin", "--all"))
        token = self.token("app", "--read", "app/")
        self.check_both_ports(Grpc(self.etcd, token), token, False)

    def test_restored_cluster_shows_the_same_hash(self):
        admin = self.token("admin", "--all")
        self.assertEqual(self.web("PUT", "/kv/key", admin, "value")[0], 200)
        before = self.status(admin)["state_hash"]
        backup = self.node.folder / "backup"
        backup.write_bytes(self.web("GET", "/backup", admin)[2])
        self.node.stop()
        shutil.rmtree(self.node.data)
        self.node.restore(backup)
        self.node.start()
        self.assertEqual(self.web("GET", "/kv/key", admin)[0], 200)
        self.assertEqual(self.status(admin)["state_hash"], before)

    def test_password_of_root_is_a_key(self):
        self.enable_auth()
        guest = self.user("guest")
        self.assertFalse(self.confirms_guess(lambda: guest.call("HashKV").hash))

    def test_client_that_may_know_the_key_gets_no_hash(self):
        token = self.token("app", "--read", "app/", "--write", "")
        self.assertNotIn("state_hash", self.status(token))
        self.assert_denied(Grpc(self.etcd, token).call, "HashKV")
        self.assertIn("state_hash", self.node.shell("status"))
        self.token("reader", "--read", "")
        self.assertIn("state_hash", self.status(token))


class Cluster(unittest.TestCase):
    def test_nodes_show_the_same_hash(self):
        """Only one node has derived the key before the second token, and one has restarted since."""
        cluster = self.enterContext(support.lib.cluster.Cluster(BUILD, *STABLE_LEADER, has_key=True))
        for name in "ab":
            token = cluster.nodes[0].shell("token", "create", name, "--all")
            Grpc(cluster.addresses[0], token).call("HashKV")
        cluster.kill(2)
        cluster.revive(2)

        def hashes_at_one_revision():
            with contextlib.suppress(grpc.RpcError):
                responses = [Grpc(address, token).call("HashKV") for address in cluster.addresses]
                return len({each.hash_revision for each in responses}) == 1 and {each.hash for each in responses}
        self.assertEqual(len(wait_for("the nodes have the same revision", hashes_at_one_revision)), 1)


class Responses(Case):
    """The names and values of others contain "hidden". No request does."""

    def http_requests(self, lease):
        paths = json.loads((SOURCE / "httpd/api/openapi.json").read_text())["paths"]
        for path, methods in paths.items():
            target = re.sub(r"\{\w+\}", str(lease), path)
            yield from ((method.upper(), target) for method in methods if method != "parameters")
        for target in ("/readyz?verbose", "/nodes?since=0", "/kv?prefix=", "/kv?prefix=&delimiter=/", "/locks?prefix=a",
                       f"/kv?lease={lease}", f"/kv?prefix=app/&lease={lease}", "/kv?prefix=app/&leases=true",
                       "/kv?start=app/", "/kv?prefix=app/&after=a", "/kv?prefix=app/&after=z&reverse=true",
                       "/kv?prefix=app/&at=1", "/locks?prefix=app/", "/locks?prefix=app/&after=a",
                       "/watch?prefix=app/&from=1&until=9", "/kv/app/1?versions=true"):
            yield "GET", target
        yield "DELETE", f"/locks/app/lock?lease={lease}"
        yield "PUT", f"/kv/app/1?lease={lease}"

    def grpc_requests(self, lease):
        routes = (SOURCE / "httpd/etcd/routes.c").read_text()
        paths = ([f"/etcdserverpb.{name}" for name in re.findall(r'(?:METHOD|STATUS)\("([\w/]+)"', routes)]
                 + [f"/etcdserverpb.Auth/{name}" for name in re.findall(r'AUTH\("(\w+)"', routes)]
                 + re.findall(r'CALL\("(/v3\w+pb\.[\w/]+)"', routes))
        self.assertGreater(len(paths), 45)
        everything = {"key": b"\0", "range_end": b"\0"}
        bodies = (TYPES["RangeRequest"](), TYPES["RangeRequest"](**everything),
                  TYPES["LeaseTimeToLiveRequest"](ID=lease, keys=True), TYPES["LeaseTimeToLiveRequest"](ID=lease))
        watch = TYPES["WatchRequest"](create_request={**everything, "start_revision": 1})
        return [(path, body.SerializeToString()) for path in paths
                for body in ([watch] if path.endswith("/Watch") else bodies)]

    def ask_grpc(self, client, path, body):
        """A stream of watches stays open, so it is cancelled after it has refused the watch."""
        call = client.channel.stream_stream(path)(iter([body]), **client.options)
        messages = []
        with contextlib.suppress(grpc.RpcError):
            for message in call:
                messages.append(message)
                if path.endswith("/Watch"):
                    self.assertTrue(TYPES["WatchResponse"].FromString(message).canceled)
                    call.cancel()
        return call.code().name, call.details(), call.initial_metadata(), call.trailing_metadata(), messages

    def check(self, *exchange):
        if os.environ.get("SHOW"):
            print(*exchange)
        self.assertNotIn("hidden", repr(exchange))

    def test_nothing_names_the_data_of_others(self):
        self.enable_auth()
        self.user("hidden-user", prefix(b"hidden/", permType=READ_WRITE))
        admin = self.token("hidden-token", "--all")
        lease = json.loads(self.web("POST", "/locks/another/hidden?ttl=600s&client=hidden", admin)[2])["lease"]
        plain = self.root.call("LeaseGrant", TTL=600).ID
        for key, its_lease in (b"hidden/1", lease), (b"hidden/2", plain), (b"another/hidden", 0):
            self.root.call("Put", key=key, value=b"hidden", lease=its_lease)
        wait_for("a busy prefix", lambda: self.root.call("Range", key=b"hidden/1")
                 and b"hidden" in self.web("GET", "/status", admin)[2])
        tokens = {"anonymous": None, "app": self.token("app", "--read", "app/", "--write", "app/")}
        clients = {name: Grpc(self.etcd, token) for name, token in tokens.items()}
        clients.update(guest=self.user("guest"), user=self.user("user", prefix(b"app/", permType=READ_WRITE)))
        for name, token in tokens.items():
            for method, target in dict.fromkeys([*self.http_requests(lease), *self.http_requests(plain)]):
                self.check(name, method, target, *self.web(method, target, token))
        for target in "/version", "/health", "/livez?verbose", "/readyz?verbose", "/metrics":
            self.check("anonymous", "etcd", target, *self.web("GET", target, None, address=self.etcd))
        for name, client in clients.items():
            for path, body in dict.fromkeys([*self.grpc_requests(lease), *self.grpc_requests(plain)]):
                self.check(name, path, body, *self.ask_grpc(client, path, body))
        self.assertEqual(self.root.call("Range", **prefix(b"hidden/")).count, 2)

    def test_idempotency_key_of_another_client_gives_no_result(self):
        admin, app = self.token("admin", "--all"), self.token("app", "--read", "app/", "--write", "app/")
        self.assertEqual(self.web("PUT", "/kv/hidden", admin, "hidden")[0], 200)
        for token, key in (admin, "hidden"), (app, "app/1"):
            body = json.dumps({"then": [{"get": {"key": key}}, {"put": {"key": "app/2", "value": ""}}]})
            status, _, text = self.web("POST", "/txn", token, body, **{"Idempotency-Key": "same"})
            self.assertEqual((status, b"hidden" in text), (200, True) if token == admin else (422, False), text)


if __name__ == "__main__":
    run_tests(argv=sys.argv[:1] + sys.argv[2:], warnings="ignore")
