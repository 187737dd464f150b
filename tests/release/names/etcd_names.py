"""The methods and paths that a node serves at etcd_addr. It cannot list them, so each one below is tried, with a
message that cannot be decoded. The test etcd_messages checks the names and numbers of the fields."""
import re
import subprocess

METHODS = {
    "etcdserverpb.KV": "Range RangeStream Put Txn DeleteRange Compact",
    "etcdserverpb.Watch": "Watch",
    "etcdserverpb.Lease": "LeaseGrant LeaseKeepAlive LeaseRevoke LeaseTimeToLive LeaseLeases",
    "etcdserverpb.Cluster": "MemberList MemberAdd MemberRemove MemberUpdate MemberPromote",
    "etcdserverpb.Maintenance": "Status Alarm Defragment Hash HashKV MoveLeader Snapshot Downgrade",
    "etcdserverpb.Auth": "Authenticate AuthStatus",
    "v3lockpb.Lock": "Lock Unlock",
    "v3electionpb.Election": "Campaign Proclaim Leader Resign Observe",
    "grpc.health.v1.Health": "Check Watch",
}
JSON_PATHS = {
    "v3": "watch",
    "v3/kv": "range put txn deleterange compaction lease/revoke lease/timetolive lease/leases",
    "v3/lease": "grant keepalive revoke timetolive leases",
    "v3/cluster/member": "list add remove update promote",
    "v3/maintenance": "status alarm defragment hash transfer-leadership snapshot downgrade",
    "v3/auth": "authenticate status",
    "v3/lock": "lock unlock",
    "v3/election": "campaign proclaim leader resign observe",
    "v3alpha/kv": "range",
    "v3beta/kv": "range",
}
GRPC = ("--http2-prior-knowledge", "-H", "content-type: application/grpc", "-H", "te: trailers")
BODY = ("--data-binary", "@-")
UNIMPLEMENTED = 12


def paths_of(table):
    return [f"/{service}/{name}" for service, names in table.items() for name in names.split()]


def names_at(address):
    def headers(path, *options, body=b""):
        return subprocess.run(["curl", "-s", "--noproxy", "*", "-m", "10", "-o", "/dev/null", "-D", "-", *options,
                               f"http://{address}{path}"], input=body, stdout=subprocess.PIPE).stdout.decode()

    for path in paths_of(METHODS):
        status = re.search(r"grpc-status: (\d+)", headers(path, *GRPC, *BODY, body=b"\0\0\0\0\1\xff"))
        if status and int(status[1]) != UNIMPLEMENTED:
            yield f"etcd gRPC {path}"
    for path in paths_of(JSON_PATHS):
        if re.match(r"HTTP/1.1 [24]00", headers(path, *BODY, body=b"{?}")):
            yield f"etcd POST {path}"
    yield from (f"etcd GET {path}" for path in ("/version", "/health") if headers(path).startswith("HTTP/1.1 200"))
