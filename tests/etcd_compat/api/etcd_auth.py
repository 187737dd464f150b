#!/usr/bin/python3
"""Users and roles on three nodes. usage: etcd_auth.py BUILD [--large] [--etcd]; --etcd runs etcd 3.5 from the PATH."""
import contextlib
import sys

import grpc

from support.lib.cluster import Cluster, EtcdCluster
from support.lib.etcd_clients import Grpc, Json
from support.lib.etcd_messages import TYPES
from support.lib.http_client import connect, exchange, fetch
from support.lib.node import STABLE_LEADER
from support.lib.timing import wait_for


@contextlib.contextmanager
def refused(text):
    try:
        yield
    except (grpc.RpcError, OSError) as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"not refused with {text!r}")


def log_in(store, name, password="secret", kind=Grpc):
    """At one node, for use at another."""
    token = kind(store.addresses[0]).call("Authenticate", name=name, password=password).token
    return kind(store.addresses[1], token)


def check_setup(store):
    anyone = Grpc(store.addresses[0])
    with refused("root user does not exist"):
        anyone.call("AuthEnable")
    for name in ("root", "a b"):
        anyone.call("AuthUserAdd", name=name, password="secret")
    anyone.call("AuthUserGrantRole", user="root", role="root")
    for role, key, end in (("1", b"a", b"c"), ("2", b"c", b"e"), ("3", b"k", b"")):
        anyone.call("AuthRoleAdd", name=role)
        anyone.call("AuthRoleGrantPermission", name=role, perm={"permType": 2, "key": key, "range_end": end})
        anyone.call("AuthUserGrantRole", user="a b", role=role)
    anyone.call("AuthEnable")
    with refused("user name is empty"):
        anyone.call("Put", key=b"a")
    for _ in ("before the first login", "after it"):
        with refused("authentication failed"):
            log_in(store, "root", "wrong")
        assert log_in(store, "root", kind=Json).call("AuthUserList").users == ["a b", "root"]


def check_rights(store):
    root, user = log_in(store, "root"), log_in(store, "a b")
    user.call("Range", key=b"a", range_end=b"e")
    assert user.call("AuthUserGet", name="a b").roles == ["1", "2", "3"]
    lease = user.call("LeaseGrant", TTL=600).ID
    for client, key in ((user, b"a"), (user, b"k"), (user, b"b"), (root, b"f")):
        client.call("Put", key=key, lease=lease)
    for name, fields in (("Range", {"key": b"a", "range_end": b"e\0"}), ("Put", {"key": b"k\0"}),
                         ("Put", {"key": b"c", "lease": lease}), ("LeaseRevoke", {"ID": lease}),
                         ("AuthUserGet", {"name": "root"}), ("AuthRoleGet", {"role": "root"}),
                         ("AuthUserGrantRole", {"user": "a b", "role": "root"}), ("AuthDisable", {})):
        with refused("permission denied"):
            user.call(name, **fields)
    root.call("AuthRoleDelete", role="3")
    with refused("permission denied"):
        user.call("Put", key=b"k")
    root.call("AuthUserChangePassword", name="a b", password="secret")
    with refused("invalid auth token"):
        user.call("Put", key=b"a")


def check_tokens_of_etcd(store):
    """After a move, many clients on one machine bring them. Each must be able to log in again."""
    for token in ("sjUsGbtUoPhcFvYr.17", "eyJhbGciOiJSUzI1NiJ9.eyJ1c2VybmFtZSI6InJvb3QifQ.c2ln") * 15:
        with refused("invalid auth token"):
            Grpc(store.addresses[0], token).call("Range", key=b"a")
    log_in(store, "root").call("Range", key=b"a")


def put_with(address, *fields):
    """The response of the JSON gateway. The same name may occur in several fields."""
    body = b'{"key": "eg=="}'
    with contextlib.closing(connect(address)) as connection:
        connection.putrequest("POST", "/v3/kv/put")
        for field in ("Content-Length", len(body)), *fields:
            connection.putheader(*field)
        connection.endheaders(body)
        return connection.getresponse().read().decode()


def check_metadata_of_the_gateway(store):
    """Only root may write the key, so the response shows which login counts."""
    root, user = (Json(store.addresses[1]).call("Authenticate", name=name, password="secret").token
                  for name in ("root", "a b"))
    token, authorization = "Grpc-Metadata-Token", "Grpc-Metadata-Authorization"
    for expected, *fields in (("revision", (token, root)),
                              ("revision", (token.upper(), root)),
                              ("revision", (authorization, root)),
                              ("revision", ("Authorization", "Basic cHJveHk6cHJveHk="), (token, root)),
                              ("revision", (token, root), (token, user)),
                              ("revision", (token + "s", user), ("Authorization", root)),
                              ("permission denied", (token, user), (token, root)),
                              ("permission denied", ("Authorization", root), (token, user)),
                              ("permission denied", (authorization, root), (token, user)),
                              ("invalid auth token", (token, "x" + root), ("Authorization", root)),
                              ("user name is empty", ("Token", root)),
                              ("user name is empty", ("Grpc-Metadata-Grpc-Metadata-Token", root))):
        response = put_with(store.addresses[1], *fields)
        assert expected in response, (fields, response)


def stream(client, path, name, /, **fields):
    message = TYPES[f"{name}Request"](**fields).SerializeToString()
    method = client.channel.stream_stream(path, None, TYPES[f"{name}Response"].FromString)
    return method(iter([message]), **client.options)


def watch(client, **create):
    return stream(client, "/etcdserverpb.Watch/Watch", "Watch", create_request=create)


def wait_for_lock(root, user, name):
    """Returns the key of the owner, and the user's call."""
    owner, waiter = root.call("Lock", name=name).key, user.start("Lock", name=name)
    wait_for("it waits", lambda: root.call("Range", key=name + b"/", range_end=name + b"0").count == 2)
    return owner, waiter


def check_lost_permission(store):
    """The user loses the keys from a to c, and keeps those from c to e."""
    root, user = log_in(store, "root"), log_in(store, "a b")
    (_, lost_waiter), (owner, kept_waiter) = (wait_for_lock(root, user, name) for name in (b"b", b"d"))
    lost = [watch(user, key=b"a"), watch(user, key=b"b", range_end=b"d")]
    kept = watch(user, key=b"c", range_end=b"e")
    assert not any(next(each).canceled for each in (*lost, kept))
    observers = [stream(user, "/v3electionpb.Election/Observe", "Leader", name=name) for name in (b"b", b"d")]
    assert all(next(each).kv.key for each in observers)
    root.call("AuthRoleRevokePermission", role="1", key=b"a", range_end=b"c")
    for key in b"a", b"b", b"c":
        root.call("Put", key=key)
    for each in *lost, observers[0]:
        with refused("UNAVAILABLE"):  # before any event
            next(each)
    assert "invalid auth token" in lost_waiter.exception().details()
    assert "permission denied" in next(watch(user, key=b"a")).cancel_reason
    assert any(event.kv.key == b"c" for response in kept for event in response.events)
    root.call("Unlock", key=owner)
    assert next(observers[1]).kv.key == kept_waiter.result().key

    root.call("AuthUserChangePassword", name="a b", password="secret")
    root.call("Put", key=b"cc")
    with refused("UNAVAILABLE"):
        assert all(event.kv.key != b"cc" for response in kept for event in response.events)
    for client, reason in (user, "invalid auth token"), (Grpc(store.addresses[1]), "user name is empty"):
        response = next(watch(client, key=b"c", start_revision=1))
        assert response.canceled and reason in response.cancel_reason and not response.events


def check_restart(store):
    token = Json(store.addresses[0]).call("Authenticate", name="root", password="secret").token
    store.kill(2)
    store.revive(2)
    store.wait_until_healthy()
    assert Json(store.addresses[2], token).call("AuthRoleList").roles == ["1", "2"]


def check_limit(store):
    store.nodes[1].expect_limits("tokens")
    root = log_in(store, "root")
    for first in range(2, 20000, 99):
        for call in [root.start("AuthUserAdd", name=f"u{i}", options={"no_password": True})
                     for i in range(first, first + 99)]:
            call.result()
    with refused("20000 users"):
        root.call("AuthUserAdd", name="more", password="secret")
    assert len(root.call("AuthUserList").users) == 20000
    root.call("AuthUserDelete", name="u2")  # a later check adds one


def try_login(client, name, password):
    try:
        return client.call("Authenticate", name=name, password=password) and "OK"
    except grpc.RpcError as error:
        return error.details()


def check_status_without_login(store):
    """As in etcd 3.7."""
    for kind in Grpc, Json:
        assert kind(store.addresses[1]).call("AuthStatus").enabled
    with refused("invalid auth token"):
        Grpc(store.addresses[1], "wrong.1").call("AuthStatus")


def check_flood_of_logins(store):
    """One user overfills the queue of a process. Another one on the same connection is served meanwhile."""
    store.nodes[0].expect_limits("backlog")
    log_in(store, "root").call("AuthUserAdd", name="busy", password="secret")
    client = Grpc(store.addresses[0])
    assert try_login(client, "busy", "secret") == "OK"
    calls = [client.start("Authenticate", name="busy", password="secret") for _ in range(400)]
    assert "too many requests" in calls[-1].exception().details()
    assert try_login(client, "root", "secret") == "OK"
    assert sum(not call.done() for call in calls) > 100
    for call in calls:
        call.cancel()


def check_old_password(store):
    """It locks out only its own user. A guesser who goes on to another user gets one attempt."""
    store.nodes[2].expect_limits("wrong_tokens")
    client = Grpc(store.addresses[2])
    names = ["nobody"] * 20 + ["busy"]  # an unknown name counts too, and needs no hash
    wait_for("the throttle", lambda: "too many wrong" in [try_login(client, name, "old") for name in names][-1])
    assert "too many wrong" in try_login(client, "busy", "secret")
    assert try_login(client, "root", "secret") == "OK"
    assert "too many wrong" in try_login(client, "root", "guess")
    assert "too many wrong" in try_login(client, "root", "secret")


def check_tokens(store):
    with refused("401"):
        fetch(f"{store.nodes[0].url}/kv/a")
    token = store.nodes[0].shell("token", "create", "rescue", "--all")
    node = store.nodes[0]
    assert "revision" in put_with(node.etcd, ("Grpc-Metadata-Token", token))
    for name in "Grpc-Metadata-Token", "Grpc-Metadata-Authorization":  # the HTTP API has no metadata
        assert exchange(node.http, "GET", "/kv/a", headers={name: f"Bearer {token}"})[0] == 401
    Grpc(store.addresses[0], token).call("AuthUserChangePassword", name="root", password="new")
    root = log_in(store, "root", "new")
    root.call("AuthDisable")
    with refused("invalid auth token"):
        root.call("Range", key=b"a")
    with refused("user name is empty"):
        Grpc(store.addresses[1]).call("Range", key=b"a")


def main():
    is_etcd = "--etcd" in sys.argv
    with EtcdCluster(None) if is_etcd else Cluster(sys.argv[1], *STABLE_LEADER) as store:
        large = [check_limit] if "--large" in sys.argv else []
        own = [] if is_etcd else [check_lost_permission, *large, check_restart, check_status_without_login,
                                  check_flood_of_logins, check_old_password, check_tokens]
        for check in [check_setup, check_rights, check_tokens_of_etcd, check_metadata_of_the_gateway, *own]:
            check(store)
            print("ok", check.__name__, flush=True)


main()
