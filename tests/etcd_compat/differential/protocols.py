"""gRPC and JSON clients whose responses, errors included, are dicts with exactly the fields that were sent."""
import base64
import contextlib
import http.client
import json
import socket

import grpc

from fields import mapped
from support.lib import etcd_clients
from support.lib.etcd_clients import METHODS, TIMEOUT_S
from support.lib.etcd_messages import TYPES


def from_protobuf(message):
    def convert(field, value):
        if field.enum_type:
            return field.enum_type.values_by_number[value].name
        return from_protobuf(value) if field.message_type else value
    return {field.name: [convert(field, each) for each in value] if field.label == field.LABEL_REPEATED
            else convert(field, value) for field, value in message.ListFields()}


class Grpc(etcd_clients.Grpc):
    def call(self, name, /, **fields):
        try:
            return from_protobuf(super().call(name, **fields))
        except grpc.RpcError as error:
            return {"error": f"{error.details()} ({error.code().name})"}

    def watch(self, requests):
        """Returns an iterator of the responses, and a function that ends it."""
        def responses():
            with contextlib.suppress(grpc.RpcError):
                yield from map(from_protobuf, call)
        method = self.channel.stream_stream("/etcdserverpb.Watch/Watch", None, TYPES["WatchResponse"].FromString)
        call = method((TYPES["WatchRequest"](**request).SerializeToString() for request in requests),
                      metadata=self.options["metadata"])
        return responses(), call.cancel


def to_json(request):
    return json.dumps(request, default=lambda value: base64.b64encode(value).decode()).encode()


def from_json(text):
    def convert(name, value):
        if name in ("key", "keys", "value"):
            return base64.b64decode(value)
        return int(value, 10) if name.endswith(("revision", "TTL")) else value
    response = mapped(convert, json.loads(text))
    return response.get("result", response)


class Json:
    def __init__(self, address, token=None):
        self.headers = {"Authorization": token} if token else {}
        self.address, self.connection = address, http.client.HTTPConnection(address, timeout=TIMEOUT_S)

    def call(self, name, /, **fields):
        self.connection.request("POST", METHODS[name][1], to_json(fields), self.headers)
        response = self.connection.getresponse()
        body = from_json(response.read())
        if response.status != 200:
            return {"error": f"{body['message']} (code {body['code']}, HTTP {response.status})"}
        if error := body.get("error"):  # within a stream
            return {"error": f"{error['message']} (code {error['grpc_code']}, HTTP {error['http_code']})"}
        return body

    def watch(self, requests):
        def responses():
            with contextlib.closing(connection), contextlib.suppress(OSError, ValueError, http.client.HTTPException):
                yield from map(from_json, connection.getresponse())

        def end():
            with contextlib.suppress(OSError):
                stream.shutdown(socket.SHUT_RDWR)
        connection = http.client.HTTPConnection(self.address)
        connection.request("POST", "/v3/watch", b"\n".join(map(to_json, requests)), self.headers)
        stream = connection.sock
        return responses(), end
