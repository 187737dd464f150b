"""A gRPC connection to one node, which records its calls in the history."""
import asyncio
import time

import grpc

from history import NOT_CAPABLE, Call, Compare, Header, Operation, Record, Txn, digest
from support.lib.etcd_clients import METHODS, message_name
from support.lib.etcd_messages import TYPES

TIMEOUT_S = 10
RETRY_S = 0.05
OPTIONS = {"use_local_subchannel_pool": 1, "enable_http_proxy": 0, "enable_retries": 0,
           "max_receive_message_length": -1, "initial_reconnect_backoff_ms": 100, "max_reconnect_backoff_ms": 200,
           "http2.bdp_probe": 0}  # the window stays small, so the server notices a paused client
OPERATIONS = {"get": ("Range", "range"), "put": ("Put", "put"), "delete": ("DeleteRange", "delete_range"),
              "txn": ("Txn", "txn")}
REFUSALS = {"INVALID_ARGUMENT", "UNIMPLEMENTED", "OUT_OF_RANGE"}
UNPROCESSED = {"etcdserver: no leader", "etcdserver: too many requests", "etcdserver: server stopped"}


def signature(method):
    name = message_name(method)
    return (METHODS[name][0], lambda fields: TYPES[f"{name}Request"](**fields).SerializeToString(),
            TYPES[f"{name}Response"].FromString)


def range_of(keys):
    return {"key": keys, "range_end": keys[:-1] + b"0" if keys.endswith(b"/") else b""}


def header_of(response):
    header = response.header
    return Header(header.revision, header.raft_term, header.member_id, header.cluster_id)


def record_of(kv, is_deleted=False):
    return Record(kv.key, kv.mod_revision, None if is_deleted else digest(kv.value), kv.create_revision, kv.version,
                  kv.lease)


def request_of(one):
    if one.txn:
        fields = {branch: [{f"request_{OPERATIONS[inner.kind][1]}": request_of(inner)}
                           for inner in getattr(one.txn, branch)] for branch in ("success", "failure")}
        fields["compare"] = [{**range_of(keys), "target": target.split("_")[0].upper(), target: operand,
                              "result": relation} for keys, operand, target, relation in one.txn.compares]
        return fields
    if one.kind == "put":
        return {"key": one.keys, "value": one.value or b"", "lease": one.lease or 0, "prev_kv": one.prev_kv,
                "ignore_value": one.value is None, "ignore_lease": one.lease is None}
    return range_of(one.keys) | ({"prev_kv": True} if one.prev_kv else {})


def result_of(one, response):
    if one.txn:
        pairs = zip(one.txn.success if response.succeeded else one.txn.failure, response.responses, strict=True)
        return response.succeeded, [result_of(inner, getattr(part, f"response_{OPERATIONS[inner.kind][1]}"))
                                    for inner, part in pairs]
    if one.kind == "put":
        return [record_of(response.prev_kv)] * response.HasField("prev_kv")
    if one.kind == "delete":
        return response.deleted, [record_of(kv) for kv in response.prev_kvs]
    return [record_of(kv) for kv in response.kvs]


def digested(txn):
    return Txn(txn.compares, *([one._replace(value=one.value and digest(one.value), txn=one.txn and digested(one.txn))
                                for one in branch] for branch in (txn.success, txn.failure)))


class Client:
    def __init__(self, history, node, certificate="root", timeout_s=TIMEOUT_S, options=None):
        """The certificate is only used if the node has TLS."""
        self.history, self.node, self.timeout_s = history, node, timeout_s
        options = [(f"grpc.{k}", v) for k, v in (OPTIONS | (options or {})).items()]
        self.channel = (grpc.aio.secure_channel(node.etcd, node.tls.for_grpc[certificate], options) if node.tls
                        else grpc.aio.insecure_channel(node.etcd, options))
        self.error = None  # the status of the last call that failed

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        await self.channel.close()

    def stream(self, method, **options):
        return self.channel.stream_stream(*signature(method))(**options)

    async def send(self, method, call=None, **fields):
        """Returns the response, or None after an error. `call` records an error that rules out an effect."""
        try:
            return await self.channel.unary_unary(*signature(method))(fields, timeout=self.timeout_s)
        except grpc.RpcError as error:
            self.error = error.code()
            status = self.error.name, error.details()
            if call and call.txn and (self.error.name in REFUSALS or status == NOT_CAPABLE):
                call.ended, call.refusal = time.monotonic(), status
                self.history.counts[error.details().removeprefix("etcdserver: ")] += 1
            if call and not self.history.is_of_etcd:
                call.is_unprocessed = error.details() in UNPROCESSED
            await asyncio.sleep(RETRY_S)

    async def record(self, call, fields):
        self.history.calls.append(call)
        response = await self.send(call.method, call, **fields)
        if response:
            call.ended, call.header = time.monotonic(), header_of(response)
            self.history.counts["serializable Range" if call.serializable else call.method] += 1
        return response

    async def call(self, method, **fields):
        return await self.record(Call(self.node.name, method), fields)

    async def do(self, *operation, **options):
        one = Operation(*operation)
        call = Call(self.node.name, OPERATIONS[one.kind][0], digested(Txn([], [one], [])), **options)
        response = await self.record(call, {**request_of(one), **options})
        if response:
            call.result = (True, [result_of(one, response)])
        return response

    async def txn(self, compares, success, failure=()):
        branches = ([Operation(*one) for one in branch] for branch in (success, failure))
        whole = Operation("txn", txn=Txn([Compare(*one) for one in compares], *branches))
        call = Call(self.node.name, "Txn", digested(whole.txn))
        response = await self.record(call, request_of(whole))
        if response:
            call.result = result_of(whole, response)
            if compares:
                self.history.counts["true compares" if response.succeeded else "false compares"] += 1
        return response
