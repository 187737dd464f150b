"""Scenarios in which permissions and passwords change while a user's streams and calls are open."""
import concurrent.futures
import contextlib
import re

from applications import TTL_S, unique
from clients import END, Grpc, Json, log_in, outcome
from options import all_clients, responses, watch_responses
from support.lib.etcd_clients import prefix
from support.lib.timing import wait_for

PASSWORD = "secret"
RESUMES_MAX = 6


class User:
    """Has a role for its own keys and for other keys, and a spare role. Its clients share one login."""

    def __init__(self, store):
        self.store, self.keys, self.other_keys = store, unique("own"), unique("other")
        self.name, self.spare = unique("user")[:-1].decode(), unique("spare")[:-1].decode()
        self.password = PASSWORD
        store.do("AuthUserAdd", name=self.name, password=PASSWORD)
        for role, ranges in (self.name, [self.keys, self.other_keys]), (self.spare, [unique("spare")]):
            store.do("AuthRoleAdd", name=role)
            store.do("AuthUserGrantRole", user=self.name, role=role)
            for keys in ranges:
                store.do("AuthRoleGrantPermission", name=role, perm=prefix(keys, permType="READWRITE"))
        self.token = log_in(Grpc(store.addresses[0]), self.name, PASSWORD).token
        store.wait_until_applied()

    def new_clients(self):
        clients = all_clients(self.store)
        for client in clients:
            client.token = self.token
        return clients

    def change_password(self):
        self.password = "new"
        self.change("AuthUserChangePassword", name=self.name, password=self.password)

    def change(self, method, **request):
        self.store.do(method, **request)
        self.store.wait_until_applied()

    def follow(self, client, stream, **request):
        """What a watch gets up to its next event or its end. It resumes after UNAVAILABLE, and logs in again."""
        kinds = [responses(stream, 1)]
        while len(kinds) < RESUMES_MAX and re.search(f"UNAVAILABLE|{END}|invalid auth token|^created$", kinds[-1]):
            if "invalid auth token" in kinds[-1]:
                log_in(client, self.name, self.password)
            if kinds[-1] != "created":
                stream.close()
                stream = client.stream("Watch", create_request=request)
            kinds.append(responses(stream, 1))
        stream.close()
        return ", ".join(kinds)

    @contextlib.contextmanager
    def watching(self, report, *more_keys):
        """Reports what open watches of its keys get when such a key is written after the block. The gRPC streams also
        have a watch for each of `more_keys`."""
        clients = self.new_clients()
        streams = [client.stream("Watch", create_request=prefix(self.keys)) for client in clients]
        for client, stream in zip(clients, streams):
            assert responses(stream, 1) == "created"
            for keys in more_keys if isinstance(client, Grpc) else []:
                stream.send(create_request=prefix(keys))
                assert responses(stream, 1) == "created"
        yield
        revision = self.store.do("Put", key=self.keys + b"key").header.revision
        for client, stream in zip(clients, streams):
            report(f"open {type(client).__name__} watch",
                   self.follow(client, stream, **prefix(self.keys, start_revision=revision)))

    @contextlib.contextmanager
    def holding_and_waiting(self, report):
        """The same for a keep-alive stream, and for a call that waits for a lock."""
        client, name = self.new_clients()[0], self.keys + b"lock"
        holder, lease = (client.call("LeaseGrant", TTL=TTL_S).ID for _ in range(2))
        key = client.call("Lock", name=name, lease=holder).key
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with contextlib.closing(client.stream("LeaseKeepAlive", ID=holder)) as renewals:
                renewals.receive()
                waiter = pool.submit(outcome, client.call, "Lock", name=name, lease=lease)
                wait_for("the waiter is queued", lambda: self.store.do("Range", **prefix(name + b"/")).count > 1)
                yield
                renewals.send(ID=holder)
                report("open keep-alive", outcome(renewals.receive))
            self.store.do("Unlock", key=key)
            report("waiting lock", waiter.result())

    def report_new_requests(self, report):
        for client in self.new_clients():
            name = f"new {type(client).__name__}"
            report(f"{name} put", outcome(client.call, "Put", key=self.keys + b"new"))
            report(f"{name} watch", watch_responses(client, 1, key=self.keys))


def enable_auth(store, _):
    """Must precede the other scenarios of this file."""
    store.do("AuthUserAdd", name="root", password=PASSWORD)
    store.do("AuthRoleAdd", name="root")
    store.do("AuthUserGrantRole", user="root", role="root")
    store.do("AuthEnable")
    operator = wait_for("a login", lambda: store.nodes[0].v3("auth/authenticate", name="root", password=PASSWORD))
    store.operator.token = operator["token"]
    store.wait_until_applied()


def tokens(store, report):
    token = store.operator.token
    for protocol in Grpc, Json:
        for name, text in {"plain": token, "Bearer": f"Bearer {token}", "wrong": "wrong.1", "no": None}.items():
            client = protocol(store.addresses[1])
            client.token = text
            report(f"{protocol.__name__} put with {name} token", outcome(client.call, "Put", key=b"a"))
            report(f"{protocol.__name__} watch with {name} token", watch_responses(client, 1, key=b"a"))
    client = Grpc(store.addresses[2])
    report("token as authorization", outcome(client.call, "Put", {"authorization": token}, key=b"a"))


def other_permissions(store, report):
    user = User(store)
    with user.holding_and_waiting(report), user.watching(report):
        user.change("AuthRoleRevokePermission", role=user.name, **prefix(user.other_keys))
        user.change("AuthUserRevokeRole", name=user.name, role=user.spare)
        user.change("AuthRoleDelete", role=user.spare)
    user.report_new_requests(report)


def own_permission(store, report):
    user = User(store)
    with user.watching(report):
        user.change("AuthRoleRevokePermission", role=user.name, **prefix(user.keys))
    user.report_new_requests(report)


def permission_of_another_watch(store, report):
    user = User(store)
    with user.watching(report, user.other_keys):
        user.change("AuthRoleRevokePermission", role=user.name, **prefix(user.other_keys))


def password(store, report):
    user = User(store)
    with user.holding_and_waiting(report), user.watching(report):
        user.change_password()


def outdated_login(store, report):
    user = User(store)
    user.change_password()
    user.report_new_requests(report)
    with contextlib.closing(user.new_clients()[1].stream("Watch", create_request=prefix(user.keys))) as stream:
        responses(stream, 1)
        stream.send(create_request=prefix(user.keys))
        report("next Grpc watch on the stream", responses(stream, 1))


def disable_auth(store, report):
    """Must follow the other scenarios of this file. The streams have begun without a valid login."""
    streams = []
    for address in store.addresses:
        for token in None, "wrong.1":
            client = Grpc(address)
            client.token = token
            streams.append(client.stream("Watch", create_request={"key": b"a"}))
            report("first watch", responses(streams[-1], 1))
    store.do("AuthDisable")
    store.operator.token = None
    store.wait_until_applied()
    for stream in streams:
        with contextlib.closing(stream):
            stream.send(create_request={"key": b"a"})
            report("next watch on the stream", responses(stream, 1))
