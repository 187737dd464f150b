#!/usr/bin/python3
"""Compares the codec for etcd's messages with python3-protobuf.

usage: messages.py CONVERT

CONVERT is the program convert.c. The fields of the messages are in tests/support/lib/etcd_messages.py.
"""

import json
import random
import subprocess
import sys

from support.lib.etcd_messages import TYPES, Field

from google.protobuf import json_format  # second, because etcd_messages explains how to install it

PROTOBUF, JSON = 0, 1
ROUNDS = 40

HEADER = ('"header":{"cluster_id":"4989847324882585737","member_id":"5138483852803829615","revision":"5",'
          '"raft_term":"2"}')
# What etcd 3.4 has answered. The codec writes the same bytes.
ANSWERS = """
PutResponse {HEADER}
RangeResponse {HEADER,"kvs":[{"key":"a2V5","create_revision":"2","mod_revision":"2","version":"1","value":"AQL/"}],\
"more":true,"count":"2"}
LeaseGrantResponse {HEADER,"ID":"77","TTL":"10"}
LeaseTimeToLiveResponse {HEADER,"ID":"77","TTL":"9","grantedTTL":"10"}
LeaseLeasesResponse {HEADER,"leases":[{"ID":"77"}]}
TxnResponse {HEADER,"succeeded":true,"responses":[{"response_put":{"header":{"revision":"4"}}}]}
TxnResponse {HEADER,"responses":[{"response_range":{"header":{"revision":"4"},"kvs":[{"key":"bmV3",\
"create_revision":"4","mod_revision":"4","version":"1","value":"cGcz","lease":"77"}],"count":"1"}},{"response_delete_range":{"header":\
{"revision":"5"},"deleted":"1"}}]}
MemberListResponse {"header":{"cluster_id":"4989847324882585737","member_id":"5138483852803829615","raft_term":"2"},\
"members":[{"ID":"5138483852803829615","name":"default","peerURLs":["http://127.0.0.1:28380"],\
"clientURLs":["http://127.0.0.1:28379"]}]}
StatusResponse {HEADER,"version":"3.4.23","dbSize":"20480","leader":"5138483852803829615","raftIndex":"9",\
"raftTerm":"2","raftAppliedIndex":"9","dbSizeInUse":"16384"}
AlarmResponse {"alarms":[{"memberID":"1","alarm":"NOSPACE"}]}
WatchResponse {HEADER,"created":true}
WatchResponse {HEADER,"watch_id":"-1"}
WatchResponse {HEADER,"events":[{"type":"DELETE","kv":{"key":"c2VydmljZQ==","mod_revision":"36"}}]}
""".replace("HEADER", HEADER)
# What Patroni asks, and variants that etcd or python3-protobuf accept. Patroni compares with 0, but such a number is
# missing in protobuf afterwards (schema.h).
REQUESTS = """
RangeRequest {"key": "L3NlcnZpY2Uv", "range_end": "L3NlcnZpY2Uw", "serializable": true}
RangeRequest {"key":"a2V5","rangeEnd":"a2V6","limit":1,"sort_order":"DESCEND","sortTarget":2,"revision":null,"x":[{}]}
PutRequest {"key": "a2V5Mg", "value": "AQL_-_8=", "lease": "4111120717444716809"}
PutRequest {"key": "a2V5", "value": ""}
TxnRequest {"compare": [{"target": "CREATE", "create_revision": 5, "key": "bGVhZGVy"}], "success": [{"request_put": \
{"key": "bGVhZGVy", "value": "cGcz", "lease": "4111120717444716819"}}]}
TxnRequest {"compare": [{"target": "MOD", "mod_revision": "42", "key": "bGVhZGVy"}], "success": \
[{"request_delete_range": {"key": "bGVhZGVy"}}]}
WatchRequest {"create_request": {"key": "L3NlcnZpY2Uv", "range_end": "L3NlcnZpY2Uw", "start_revision": "103", \
"filters": []}}
WatchRequest {"create_request":{"key":"a2V5","filters":["NOPUT",1]}}
WatchRequest {"progress_request":{}}
LeaseGrantRequest {"TTL": 10}
LeaseKeepAliveRequest {"ID": "4111120717293167879"}
MemberListRequest {}
"""


def random_value(chance, field):
    """A value that is not 0 or empty: in a oneof, the codec does not write such a number."""
    if field.type == Field.TYPE_BOOL:
        return True
    if field.type == Field.TYPE_ENUM:
        return chance.randrange(1, len(field.enum_type.values))
    if field.type == Field.TYPE_BYTES:
        return chance.randbytes(chance.choice((1, 2, 3, 10, 127, 128, 300)))
    if field.type == Field.TYPE_STRING:
        return "".join(chance.choice("aZ0 \"\\/\n\x01\x7f<é€😀") for _ in range(chance.randrange(1, 40)))
    bits = chance.randrange(1, 33 if field.type == Field.TYPE_UINT32 else 65 if field.type == Field.TYPE_UINT64 else 64)
    number = chance.randrange(1, 1 << bits)
    return -number if field.type == Field.TYPE_INT64 and chance.random() < 0.3 else number


def fill(chance, message, depth=0):
    """Sets random fields."""
    for field in message.DESCRIPTOR.fields:
        if chance.random() < 0.4 + 0.1 * depth:
            continue
        if field.label == Field.LABEL_REPEATED:
            values = getattr(message, field.name)
            for _ in range(chance.randrange(0, 4)):
                if field.type == Field.TYPE_MESSAGE:
                    fill(chance, values.add(), depth + 1)
                else:
                    values.append(random_value(chance, field))
        elif field.type == Field.TYPE_MESSAGE:
            getattr(message, field.name).SetInParent()
            fill(chance, getattr(message, field.name), depth + 1)
        else:
            setattr(message, field.name, random_value(chance, field))
    return message


def extreme(message, field, value):
    setattr(message, field.name, value)
    return message


def samples(chance, kind):
    """Messages of this class: empty, each number at its limits, and random ones."""
    limits = {Field.TYPE_INT64: (-1 << 63, -1, (1 << 63) - 1), Field.TYPE_UINT64: ((1 << 64) - 1,),
              Field.TYPE_UINT32: ((1 << 32) - 1,)}
    yield kind()
    for field in kind.DESCRIPTOR.fields:
        for value in limits.get(field.type, ()):
            yield extreme(kind(), field, value)
    for _ in range(ROUNDS):
        yield fill(chance, kind())


def convert(program, calls):
    """Converts all messages, and returns for each whether this was possible, and the result or the reason."""
    request = b"".join(b"%s %d %d %d\n%s" % (name.encode(), source, target, len(content), content)
                       for name, source, target, content in calls)
    output = subprocess.run([program], input=request, stdout=subprocess.PIPE, check=True).stdout
    results = []
    while output:
        line, output = output.split(b"\n", 1)
        outcome, length = line.split()
        results.append((outcome == b"ok", output[:int(length)]))
        output = output[int(length):]
    if len(results) != len(calls):
        sys.exit(f"{len(calls)} messages, but {len(results)} answers")
    return results


def to_json(message, **options):
    return json_format.MessageToJson(message, indent=None, **options).encode()


def check_messages(program, classes):
    """Each message is the same after each conversion, and its JSON is what python3-protobuf writes."""
    chance = random.Random(1)
    cases, calls = [], []
    for name, kind in classes.items():
        for message in samples(chance, kind):
            snake = to_json(message, preserving_proto_field_name=True)
            for source, content in ((PROTOBUF, message.SerializeToString()), (JSON, snake), (JSON, to_json(message))):
                for target in (PROTOBUF, JSON):
                    cases.append((message, snake))
                    calls.append((name, source, target, content))
    for (message, snake), call, (is_ok, result) in zip(cases, calls, convert(program, calls)):
        name, source, target, content = call
        if not is_ok:
            sys.exit(f"{name} is refused: {result.decode()}\n{content}")
        if json.loads(result) != json.loads(snake) if target == JSON else type(message).FromString(result) != message:
            sys.exit(f"{name} has changed:\n{content}\n{result}")
    return len(calls)


def check_recorded(program, classes):
    answers, requests = ([line.split(" ", 1) for line in table.strip().splitlines()] for table in (ANSWERS, REQUESTS))
    calls = [(name, JSON, JSON, text.encode()) for name, text in answers]
    for (_, _, _, text), (_, result) in zip(calls, convert(program, calls)):
        if result != text:
            sys.exit(f"etcd has written\n{text.decode()}\nand the codec\n{result.decode()}")
    calls = [(name, JSON, PROTOBUF, text.encode()) for name, text in requests]
    for (name, _, _, text), (is_ok, result) in zip(calls, convert(program, calls)):
        expected = json_format.Parse(text, classes[name](), ignore_unknown_fields=True)
        if not is_ok or classes[name].FromString(result) != expected:
            sys.exit(f"{name} is not understood:\n{text.decode()}\n{result}")


def main():
    classes = TYPES
    known = {name: kind for name, kind in classes.items() if name.endswith(("Request", "Response"))}
    for part in ("WatchCreateRequest", "WatchCancelRequest", "WatchProgressRequest"):
        del known[part]  # only in WatchRequest
    check_recorded(sys.argv[1], classes)
    print(f"{check_messages(sys.argv[1], known)} conversions of {len(known)} messages")


if __name__ == "__main__":
    main()
