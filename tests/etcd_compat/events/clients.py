"""A gRPC and a JSON client with the same interface. Each failure raises `Failure`, whose text is its kind."""
import contextlib
import http.client
import json
import queue
import socket

import grpc
from google.protobuf import json_format

from support.lib.etcd_clients import METHODS
from support.lib.etcd_messages import TYPES
from support.lib.timing import PATIENCE_S

REQUIRE_LEADER = {"hasleader": "true"}
NO_LEADER, END = "UNAVAILABLE etcdserver: no leader", "end of stream"
CODES = {code.value[0]: code.name for code in grpc.StatusCode}
MESSAGE_NAMES = {"Observe": "Leader"}  # of methods whose messages have another name


class Failure(Exception):
    pass


def failure(code, message):
    """Of these codes, clients compare only etcd's own texts. They treat "server stopped" as a lost connection."""
    has_text = "etcdserver:" in message and "server stopped" not in message
    return Failure(code if code in ("UNAVAILABLE", "DEADLINE_EXCEEDED") and not has_text else f"{code} {message}")


def outcome(action, /, *arguments, **fields):
    """The text that the action returns, "ok" for another result, or the kind of its failure."""
    try:
        result = action(*arguments, **fields)
    except Failure as error:
        return str(error)
    return result if isinstance(result, str) else "ok"


def message_type(method, suffix):
    return TYPES[MESSAGE_NAMES.get(method, method) + suffix]


class GrpcStream:
    def __init__(self, client, method, request, metadata, timeout):
        self.type, self.requests = message_type(method, "Request"), queue.SimpleQueue()
        self.send(**request)
        if method == "Observe":
            self.requests.put(None)
        start = client.channel.stream_stream(METHODS[method][0], None, message_type(method, "Response").FromString)
        self.call = start(iter(self.requests.get, None), **client.options(metadata, timeout))

    def send(self, **fields):
        self.requests.put(self.type(**fields).SerializeToString())

    def receive(self):
        try:
            return next(self.call)
        except StopIteration:
            raise Failure(END) from None
        except grpc.RpcError as error:
            raise failure(error.code().name, error.details()) from None

    def close(self):
        self.call.cancel()
        self.requests.put(None)


class Grpc:
    """Like etcd's Go client, it uses its addresses in turn, and a call waits for a connection."""
    OPTIONS = {"grpc.max_receive_message_length": -1, "grpc.use_local_subchannel_pool": 1, "grpc.enable_http_proxy": 0,
               "grpc.lb_policy_name": "round_robin", "grpc.initial_reconnect_backoff_ms": 200,
               "grpc.max_reconnect_backoff_ms": 500}

    def __init__(self, *addresses):
        self.channel = grpc.insecure_channel("ipv4:" + ",".join(addresses), list(self.OPTIONS.items()))
        self.token = None

    def options(self, metadata, timeout):
        metadata = {"client-api-version": "3.5"} | ({"token": self.token} if self.token else {}) | dict(metadata)
        return {"metadata": list(metadata.items()), "timeout": timeout, "wait_for_ready": True}

    def call(self, method, metadata=(), timeout=PATIENCE_S, /, **fields):
        start = self.channel.unary_unary(METHODS[method][0], None, message_type(method, "Response").FromString)
        try:
            return start(message_type(method, "Request")(**fields).SerializeToString(),
                         **self.options(metadata, timeout))
        except grpc.RpcError as error:
            raise failure(error.code().name, error.details()) from None

    def stream(self, method, metadata=(), timeout=PATIENCE_S, /, **request):
        return GrpcStream(self, method, request, metadata, timeout)


class JsonStream:
    """A request on a connection of its own, and the messages of its response."""

    def __init__(self, client, method, request, metadata, timeout):
        self.type, self.response = message_type(method, "Response"), None
        self.connection = http.client.HTTPConnection(client.addresses[0], timeout=timeout)
        headers = {f"Grpc-Metadata-{name}": value for name, value in dict(metadata).items()}
        body = json_format.MessageToJson(message_type(method, "Request")(**request), preserving_proto_field_name=True)
        try:
            self.connection.request("POST", METHODS[method][1], body,
                                    headers | ({"Authorization": client.token} if client.token else {}))
        except OSError:
            client.addresses = client.addresses[1:] + client.addresses[:1]
            raise Failure("no connection") from None
        self.socket = self.connection.sock

    def receive(self):
        try:
            self.response = self.response or self.connection.getresponse()
            line = self.response.readline()
            message = json.loads(line) if line else None
        except (OSError, ValueError, http.client.HTTPException):
            raise Failure(END if self.response else "no response") from None
        if not message:
            raise Failure(END)
        if "error" in message or self.response.status != 200:
            error = message["error"] if isinstance(message.get("error"), dict) else message
            kind = failure(CODES[error.get("grpc_code") or error["code"]], error["message"])
            if self.response.status != 200:
                raise Failure(f"HTTP {self.response.status} {kind}")
            raise Failure(END) if str(kind) == "UNAVAILABLE" else kind  # etcd's gateway has lost its own connection
        return json_format.ParseDict(message.get("result", message), self.type(), ignore_unknown_fields=True)

    def close(self):
        """Also ends a `receive` of another thread."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)


class Json:
    """Moves to its next address when it cannot connect."""

    def __init__(self, *addresses):
        self.addresses, self.token = addresses, None

    def call(self, method, metadata=(), timeout=PATIENCE_S, /, **fields):
        with contextlib.closing(JsonStream(self, method, fields, metadata, timeout)) as stream:
            return stream.receive()

    def stream(self, method, metadata=(), timeout=PATIENCE_S, /, **request):
        return JsonStream(self, method, request, metadata, timeout)


def log_in(client, name, password):
    client.token = None
    client.token = client.call("Authenticate", name=name, password=password).token
    return client


def kind_of(response):
    """Of a response to a watch."""
    flags = {"created": response.created, "canceled": response.canceled, "compacted": response.compact_revision,
             f"({response.cancel_reason})": response.cancel_reason, "events": response.events}
    return " ".join(word for word, is_set in flags.items() if is_set) or "progress"
