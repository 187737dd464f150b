#!/usr/bin/python3
"""Compares the codec for etcd's messages with python3-protobuf.

usage: messages.py CONVERT

CONVERT is the program convert.c. MESSAGES repeats the fields independently of httpd/etcd/codec/messages.c, so a wrong
number, name or type there is found.
"""

import json
import random
import subprocess
import sys

try:
    from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
except ImportError:
    sys.exit("python3-protobuf is not installed: sh deploy/packages.sh test installs it")

PROTOBUF, JSON = 0, 1
ROUNDS = 40

# ENUM NAME NAME ..., numbered from 0
ENUMS = """
SortOrder NONE ASCEND DESCEND
SortTarget KEY VERSION CREATE MOD VALUE
CompareResult EQUAL GREATER LESS NOT_EQUAL
CompareTarget VERSION CREATE MOD VALUE LEASE
EventType PUT DELETE
PermissionType READ WRITE READWRITE
FilterType NOPUT NODELETE
AlarmAction GET ACTIVATE DEACTIVATE
AlarmType NONE NOSPACE CORRUPT
ServingStatus UNKNOWN SERVING NOT_SERVING SERVICE_UNKNOWN
"""

# MESSAGE NUMBER:NAME:TYPE ..., where "*" is a list and "|" a member of the oneof
MESSAGES = """
ResponseHeader 1:cluster_id:uint64 2:member_id:uint64 3:revision:int64 4:raft_term:uint64
KeyValue 1:key:bytes 2:create_revision:int64 3:mod_revision:int64 4:version:int64 5:value:bytes 6:lease:int64
Event 1:type:EventType 2:kv:KeyValue 3:prev_kv:KeyValue

RangeRequest 1:key:bytes 2:range_end:bytes 3:limit:int64 4:revision:int64 5:sort_order:SortOrder \
6:sort_target:SortTarget 7:serializable:bool 8:keys_only:bool 9:count_only:bool 10:min_mod_revision:int64 \
11:max_mod_revision:int64 12:min_create_revision:int64 13:max_create_revision:int64
RangeResponse 1:header:ResponseHeader 2:kvs:KeyValue* 3:more:bool 4:count:int64
RangeStreamResponse 1:range_response:RangeResponse
PutRequest 1:key:bytes 2:value:bytes 3:lease:int64 4:prev_kv:bool 5:ignore_value:bool 6:ignore_lease:bool
PutResponse 1:header:ResponseHeader 2:prev_kv:KeyValue
DeleteRangeRequest 1:key:bytes 2:range_end:bytes 3:prev_kv:bool
DeleteRangeResponse 1:header:ResponseHeader 2:deleted:int64 3:prev_kvs:KeyValue*
RequestOp 1:request_range:RangeRequest| 2:request_put:PutRequest| 3:request_delete_range:DeleteRangeRequest| \
4:request_txn:TxnRequest|
ResponseOp 1:response_range:RangeResponse| 2:response_put:PutResponse| 3:response_delete_range:DeleteRangeResponse| \
4:response_txn:TxnResponse|
Compare 1:result:CompareResult 2:target:CompareTarget 3:key:bytes 4:version:int64| 5:create_revision:int64| \
6:mod_revision:int64| 7:value:bytes| 8:lease:int64| 64:range_end:bytes
TxnRequest 1:compare:Compare* 2:success:RequestOp* 3:failure:RequestOp*
TxnResponse 1:header:ResponseHeader 2:succeeded:bool 3:responses:ResponseOp*
CompactionRequest 1:revision:int64
CompactionResponse 1:header:ResponseHeader

WatchRequest 1:create_request:WatchCreateRequest| 2:cancel_request:WatchCancelRequest| \
3:progress_request:WatchProgressRequest|
WatchCreateRequest 1:key:bytes 2:range_end:bytes 3:start_revision:int64 4:progress_notify:bool 5:filters:FilterType* \
6:prev_kv:bool 7:watch_id:int64 8:fragment:bool
WatchCancelRequest 1:watch_id:int64
WatchProgressRequest
WatchResponse 1:header:ResponseHeader 2:watch_id:int64 3:created:bool 4:canceled:bool 5:compact_revision:int64 \
6:cancel_reason:string 7:fragment:bool 11:events:Event*

LeaseGrantRequest 1:TTL:int64 2:ID:int64
LeaseGrantResponse 1:header:ResponseHeader 2:ID:int64 3:TTL:int64
LeaseRevokeRequest 1:ID:int64
LeaseRevokeResponse 1:header:ResponseHeader
LeaseKeepAliveRequest 1:ID:int64
LeaseKeepAliveResponse 1:header:ResponseHeader 2:ID:int64 3:TTL:int64
LeaseTimeToLiveRequest 1:ID:int64 2:keys:bool
LeaseTimeToLiveResponse 1:header:ResponseHeader 2:ID:int64 3:TTL:int64 4:grantedTTL:int64 5:keys:bytes*
LeaseLeasesRequest
LeaseStatus 1:ID:int64
LeaseLeasesResponse 1:header:ResponseHeader 2:leases:LeaseStatus*

Member 1:ID:uint64 2:name:string 3:peerURLs:string* 4:clientURLs:string* 5:isLearner:bool
MemberAddRequest 1:peerURLs:string* 2:isLearner:bool
MemberAddResponse 1:header:ResponseHeader 2:member:Member 3:members:Member*
MemberRemoveRequest 1:ID:uint64
MemberRemoveResponse 1:header:ResponseHeader 2:members:Member*
MemberUpdateRequest 1:ID:uint64 2:peerURLs:string*
MemberUpdateResponse 1:header:ResponseHeader 2:members:Member*
MemberListRequest
MemberListResponse 1:header:ResponseHeader 2:members:Member*
MemberPromoteRequest 1:ID:uint64
MemberPromoteResponse 1:header:ResponseHeader 2:members:Member*

AlarmRequest 1:action:AlarmAction 2:memberID:uint64 3:alarm:AlarmType
AlarmMember 1:memberID:uint64 2:alarm:AlarmType
AlarmResponse 1:header:ResponseHeader 2:alarms:AlarmMember*
StatusRequest
StatusResponse 1:header:ResponseHeader 2:version:string 3:dbSize:int64 4:leader:uint64 5:raftIndex:uint64 \
6:raftTerm:uint64 7:raftAppliedIndex:uint64 8:errors:string* 9:dbSizeInUse:int64 10:isLearner:bool \
11:storageVersion:string
DefragmentRequest
DefragmentResponse 1:header:ResponseHeader
HashRequest
HashResponse 1:header:ResponseHeader 2:hash:uint32
HashKVRequest 1:revision:int64
HashKVResponse 1:header:ResponseHeader 2:hash:uint32 4:hash_revision:int64
MoveLeaderRequest 1:targetID:uint64
MoveLeaderResponse 1:header:ResponseHeader

AuthenticateRequest 1:name:string 2:password:string
AuthenticateResponse 1:header:ResponseHeader 2:token:string
UserAddOptions 1:no_password:bool
Permission 1:permType:PermissionType 2:key:bytes 3:range_end:bytes
AuthEnableRequest
AuthEnableResponse 1:header:ResponseHeader
AuthDisableRequest
AuthDisableResponse 1:header:ResponseHeader
AuthUserAddRequest 1:name:string 2:password:string 3:options:UserAddOptions 4:hashedPassword:string
AuthUserAddResponse 1:header:ResponseHeader
AuthUserGetRequest 1:name:string
AuthUserGetResponse 1:header:ResponseHeader 2:roles:string*
AuthUserListRequest
AuthUserListResponse 1:header:ResponseHeader 2:users:string*
AuthUserDeleteRequest 1:name:string
AuthUserDeleteResponse 1:header:ResponseHeader
AuthUserChangePasswordRequest 1:name:string 2:password:string 3:hashedPassword:string
AuthUserChangePasswordResponse 1:header:ResponseHeader
AuthUserGrantRoleRequest 1:user:string 2:role:string
AuthUserGrantRoleResponse 1:header:ResponseHeader
AuthUserRevokeRoleRequest 1:name:string 2:role:string
AuthUserRevokeRoleResponse 1:header:ResponseHeader
AuthRoleAddRequest 1:name:string
AuthRoleAddResponse 1:header:ResponseHeader
AuthRoleGetRequest 1:role:string
AuthRoleGetResponse 1:header:ResponseHeader 2:perm:Permission*
AuthRoleListRequest
AuthRoleListResponse 1:header:ResponseHeader 2:roles:string*
AuthRoleDeleteRequest 1:role:string
AuthRoleDeleteResponse 1:header:ResponseHeader
AuthRoleGrantPermissionRequest 1:name:string 2:perm:Permission
AuthRoleGrantPermissionResponse 1:header:ResponseHeader
AuthRoleRevokePermissionRequest 1:role:string 2:key:bytes 3:range_end:bytes
AuthRoleRevokePermissionResponse 1:header:ResponseHeader
AuthStatusRequest
AuthStatusResponse 1:header:ResponseHeader 2:enabled:bool 3:authRevision:uint64

LockRequest 1:name:bytes 2:lease:int64
LockResponse 1:header:ResponseHeader 2:key:bytes
UnlockRequest 1:key:bytes
UnlockResponse 1:header:ResponseHeader
LeaderKey 1:name:bytes 2:key:bytes 3:rev:int64 4:lease:int64
CampaignRequest 1:name:bytes 2:lease:int64 3:value:bytes
CampaignResponse 1:header:ResponseHeader 2:leader:LeaderKey
LeaderRequest 1:name:bytes
LeaderResponse 1:header:ResponseHeader 2:kv:KeyValue
ResignRequest 1:leader:LeaderKey
ResignResponse 1:header:ResponseHeader
ProclaimRequest 1:leader:LeaderKey 2:value:bytes
ProclaimResponse 1:header:ResponseHeader

HealthCheckRequest 1:service:string
HealthCheckResponse 1:status:ServingStatus
"""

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

Field = descriptor_pb2.FieldDescriptorProto
SCALARS = {name: getattr(Field, f"TYPE_{name.upper()}")
           for name in ("bool", "int64", "uint64", "uint32", "string", "bytes")}


def rows(table):
    return [line.split() for line in table.splitlines() if line]


def describe(field, number, name, kind):
    """Fills in a field, whose type is that of a row of MESSAGES."""
    field.name, field.number = name, int(number)
    field.label = Field.LABEL_REPEATED if kind.endswith("*") else Field.LABEL_OPTIONAL
    if kind.endswith("|"):
        field.oneof_index = 0
    kind = kind.rstrip("*|")
    if kind in SCALARS:
        field.type = SCALARS[kind]
    elif any(kind == enum for enum, *_ in rows(ENUMS)):
        field.type, field.type_name = Field.TYPE_ENUM, f".etcd.{kind}Scope.{kind}"
    else:
        field.type, field.type_name = Field.TYPE_MESSAGE, f".etcd.{kind}"


def load_messages():
    """The classes of all messages by their name."""
    file = descriptor_pb2.FileDescriptorProto(name="etcd.proto", package="etcd", syntax="proto3")
    for enum, *names in rows(ENUMS):  # in a message, because several enums have the same names
        values = file.message_type.add(name=f"{enum}Scope").enum_type.add(name=enum).value
        for number, name in enumerate(names):
            values.add(name=name, number=number)
    for message, *fields in rows(MESSAGES):
        into = file.message_type.add(name=message)
        if any(field.endswith("|") for field in fields):
            into.oneof_decl.add(name="choice")
        for field in fields:
            describe(into.field.add(), *field.split(":"))
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    factory = message_factory.MessageFactory(pool)
    return {message: factory.GetPrototype(pool.FindMessageTypeByName(f"etcd.{message}"))
            for message, *_ in rows(MESSAGES)}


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
    classes = load_messages()
    known = {name: kind for name, kind in classes.items() if name.endswith(("Request", "Response"))}
    for part in ("WatchCreateRequest", "WatchCancelRequest", "WatchProgressRequest"):
        del known[part]  # only in WatchRequest
    check_recorded(sys.argv[1], classes)
    print(f"{check_messages(sys.argv[1], known)} conversions of {len(known)} messages")


if __name__ == "__main__":
    main()
