"""A gRPC connection to one node, which records its calls in the history."""
import asyncio
import pathlib
import runpy
import time

import grpc

from history import Call, Header, Record, Txn, digest

TIMEOUT_S = 10
RETRY_S = 0.05
OPTIONS = {"use_local_subchannel_pool": 1, "enable_http_proxy": 0, "enable_retries": 0,
           "max_receive_message_length": -1, "initial_reconnect_backoff_ms": 100, "max_reconnect_backoff_ms": 200,
           "http2.bdp_probe": 0}  # the window stays small, so the server notices a paused client
SERVICES = {"etcdserverpb.KV": "Range Put DeleteRange Txn Compact", "etcdserverpb.Watch": "Watch",
            "etcdserverpb.Lease": "LeaseGrant LeaseRevoke LeaseKeepAlive", "v3lockpb.Lock": "Lock Unlock",
            "etcdserverpb.Maintenance": "Status", "etcdserverpb.Cluster": "MemberList MemberRemove"}
PATHS = {method: f"/{service}/{method}" for service, methods in SERVICES.items() for method in methods.split()}
OPERATIONS = {"get": ("Range", "range"), "put": ("Put", "put"), "delete": ("DeleteRange", "delete_range")}


def load_messages():
    """The test of the codec describes etcd's messages."""
    script = pathlib.Path(__file__).parents[1] / "unit/httpd/etcd/messages.py"
    return runpy.run_path(str(script))["load_messages"]()


MESSAGES = load_messages()


def signature(method):
    name = "Compaction" if method == "Compact" else method
    return (PATHS[method], lambda fields: MESSAGES[f"{name}Request"](**fields).SerializeToString(),
            MESSAGES[f"{name}Response"].FromString)


def range_of(keys):
    return {"key": keys, "range_end": keys[:-1] + b"0" if keys.endswith(b"/") else b""}


def header_of(response):
    header = response.header
    return Header(header.revision, header.raft_term, header.member_id, header.cluster_id)


def record_of(kv, is_deleted=False):
    return Record(kv.key, kv.mod_revision, None if is_deleted else digest(kv.value), kv.create_revision, kv.version,
                  kv.lease)


def request_of(kind, keys, value=None, lease=0):
    return {"key": keys, "value": value, "lease": lease} if kind == "put" else range_of(keys)


def result_of(kind, response):
    return [record_of(kv) for kv in response.kvs] if kind == "get" else getattr(response, "deleted", None)


def digested(operations):
    return [(*one[:2], digest(one[2]), one[3]) if one[0] == "put" else one for one in operations]


class Client:
    def __init__(self, history, node):
        self.history, self.node = history, node
        self.channel = grpc.aio.insecure_channel(node.grpc, [(f"grpc.{k}", v) for k, v in OPTIONS.items()])
        self.error = None  # the status of the last call that failed

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        await self.channel.close()

    def stream(self, method, **options):
        return self.channel.stream_stream(*signature(method))(**options)

    async def send(self, method, **fields):
        """Returns the response, or None after an error. Nothing is recorded."""
        try:
            return await self.channel.unary_unary(*signature(method))(fields, timeout=TIMEOUT_S)
        except grpc.RpcError as error:
            self.error = error.code()
            await asyncio.sleep(RETRY_S)

    async def record(self, call, fields):
        self.history.calls.append(call)
        response = await self.send(call.method, **fields)
        if response:
            call.ended, call.header = time.monotonic(), header_of(response)
            self.history.counts["serializable Range" if call.serializable else call.method] += 1
        return response

    async def call(self, method, **fields):
        return await self.record(Call(self.node.name, method), fields)

    async def do(self, *operation, **options):
        call = Call(self.node.name, OPERATIONS[operation[0]][0], Txn([], digested([operation]), []), **options)
        response = await self.record(call, {**request_of(*operation), **options})
        if response:
            call.result = (True, [result_of(operation[0], response)])
        return response

    async def txn(self, compares, success, failure=()):
        call = Call(self.node.name, "Txn", Txn(compares, digested(success), digested(failure)))
        fields = {branch: [{f"request_{OPERATIONS[one[0]][1]}": request_of(*one)} for one in operations]
                  for branch, operations in (("success", success), ("failure", failure))}
        fields["compare"] = [{"key": key, "target": "MOD", "mod_revision": revision} for key, revision in compares]
        response = await self.record(call, fields)
        if response:
            pairs = zip(success if response.succeeded else failure, response.responses)
            call.result = (response.succeeded,
                           [result_of(kind, getattr(part, f"response_{OPERATIONS[kind][1]}"))
                            for (kind, *_), part in pairs])
            if compares:
                self.history.counts["true compares" if response.succeeded else "false compares"] += 1
        return response
