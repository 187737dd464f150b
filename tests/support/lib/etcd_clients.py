"""Clients of etcd's API with the same interface for gRPC and JSON, and a relay that makes them read slowly."""
import contextlib
import http.client
import pathlib
import socket
import threading

import grpc
from google.protobuf import json_format

from support.lib.etcd_messages import TYPES

TIMEOUT_S = 120
# For each service, its methods as NAME:PATH_FOR_JSON.
SERVICES = {
    "etcdserverpb.KV": "Range:kv/range RangeStream: Put:kv/put Txn:kv/txn DeleteRange:kv/deleterange "
                       "Compact:kv/compaction",
    "etcdserverpb.Watch": "Watch:watch",
    "etcdserverpb.Lease": "LeaseGrant:lease/grant LeaseRevoke:lease/revoke LeaseKeepAlive:lease/keepalive "
                          "LeaseTimeToLive:lease/timetolive LeaseLeases:lease/leases",
    "etcdserverpb.Cluster": "MemberList:cluster/member/list MemberAdd:cluster/member/add "
                            "MemberRemove:cluster/member/remove MemberUpdate:cluster/member/update "
                            "MemberPromote:cluster/member/promote",
    "etcdserverpb.Maintenance": "Status:maintenance/status Alarm:maintenance/alarm Defragment:maintenance/defragment "
                                "Hash: HashKV:maintenance/hash Snapshot:maintenance/snapshot "
                                "MoveLeader:maintenance/transfer-leadership",
    "etcdserverpb.Auth": "Authenticate:auth/authenticate AuthStatus:auth/status AuthEnable:auth/enable "
                         "AuthDisable:auth/disable UserAdd:auth/user/add UserGet:auth/user/get UserList:auth/user/list "
                         "UserDelete:auth/user/delete UserChangePassword:auth/user/changepw "
                         "UserGrantRole:auth/user/grant UserRevokeRole:auth/user/revoke RoleAdd:auth/role/add "
                         "RoleGet:auth/role/get RoleList:auth/role/list RoleDelete:auth/role/delete "
                         "RoleGrantPermission:auth/role/grant RoleRevokePermission:auth/role/revoke",
    "v3lockpb.Lock": "Lock:lock/lock Unlock:lock/unlock",
    "v3electionpb.Election": "Campaign:election/campaign Proclaim:election/proclaim Leader:election/leader "
                             "Resign:election/resign Observe:election/observe",
}


def message_name(method):
    """Without "Request" or "Response"."""
    return "Compaction" if method == "Compact" else "Auth" * method.startswith(("User", "Role")) + method


# By the name of their messages: the paths for gRPC and for JSON.
METHODS = {message_name(method): (f"/{service}/{method}", path and f"/v3/{path}") for service, row in SERVICES.items()
           for method, path in (word.split(":") for word in row.split())}


def prefix(key, **options):
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1]), **options}


class Grpc:
    """Has a connection of its own."""
    OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1),
               ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)]

    def __init__(self, address, token=None, timeout=TIMEOUT_S, tls=None):
        """For mTLS, `tls` has the files of the CA, the client's certificate and its key."""
        if tls:
            ca, cert, key = (pathlib.Path(path).read_bytes() for path in tls)
            self.channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(ca, key, cert), self.OPTIONS)
        else:
            self.channel = grpc.insecure_channel(address, self.OPTIONS)
        self.options = {"timeout": timeout, "metadata": [("token", token)] if token else []}

    def start(self, name, /, **fields):
        method = self.channel.unary_unary(METHODS[name][0], None, TYPES[f"{name}Response"].FromString)
        return method.future(TYPES[f"{name}Request"](**fields).SerializeToString(), **self.options)

    def call(self, name, /, **fields):
        return self.start(name, **fields).result()


class RangeStream(Grpc):
    def parts(self, **fields):
        method = self.channel.unary_stream(METHODS["RangeStream"][0], None, TYPES["RangeStreamResponse"].FromString)
        return method(TYPES["RangeRequest"](**fields).SerializeToString(), **self.options)

    def call(self, name, /, **fields):
        merged = TYPES[f"{name}Response"]()
        for number, part in enumerate(self.parts(**fields)):
            assert not (merged.HasField("header") or merged.more or merged.count), "only the last message has these"
            assert part.range_response.kvs or not number, "only an empty result has a message without keys"
            merged.MergeFrom(part.range_response)
        assert merged.header.revision, "the last message has a header"
        return merged

    def page(self, **fields):
        """Reads like the API server of Kubernetes: it stops as soon as it has `limit` keys, and takes the revision,
        `more` and `count` from the message at which it stops."""
        kvs, parts = [], self.parts(**fields)
        for part in parts:
            kvs += part.range_response.kvs
            if len(kvs) >= fields["limit"]:
                break
        parts.cancel()
        last = part.range_response
        return TYPES["RangeResponse"](header=last.header, kvs=kvs, more=last.more, count=last.count)


class Json:
    def __init__(self, address, token=None, timeout=TIMEOUT_S):
        self.address, self.timeout, self.headers = address, timeout, {"Authorization": token} if token else {}

    def call(self, name, /, **fields):
        body = json_format.MessageToJson(TYPES[f"{name}Request"](**fields), preserving_proto_field_name=True)
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=self.timeout)) as connection:
            connection.request("POST", METHODS[name][1], body, self.headers)
            response = connection.getresponse()
            text = response.read()
        assert response.status == 200, text
        return json_format.Parse(text, TYPES[f"{name}Response"]())


class Relay:
    """Forwards one connection. After the first bytes of the server, it pauses or is slow until `resume` is set."""
    STEP_BYTES = 32768

    def __init__(self, address, bytes_per_s=0, first_bytes=STEP_BYTES):
        self.is_paused, self.resume = threading.Event(), threading.Event()
        self.bytes_per_s, self.first_bytes = bytes_per_s, first_bytes
        listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self.serve, args=(listener, address), daemon=True).start()

    def serve(self, listener, address):
        with listener, listener.accept()[0] as client, socket.create_connection(address.split(":")) as server:
            requests = threading.Thread(target=self.copy, args=(client, server, False), daemon=True)
            requests.start()
            self.copy(server, client, True)
            requests.join()

    def copy(self, source, target, is_slow):
        copied = 0
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while part := source.recv(self.STEP_BYTES):
                target.sendall(part)
                copied += len(part)
                if is_slow and copied >= self.first_bytes:
                    self.is_paused.set()
                    self.resume.wait(len(part) / self.bytes_per_s if self.bytes_per_s else None)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)
