"""The cases in which etcd contradicts its documentation, or two errors apply.
tests/etcd_compat/README.md summarises them.

ConureDB always gets the original request. Where possible, etcd gets one that is equivalent by its documentation and
avoids the bug, so the responses must still be equal.
"""
import itertools

from fields import covers, mapped
from generator import FILTERS

BRANCHES = ("success", "failure")


def limit_before_sort(name, request):
    if (name in ("Range", "request_range") and request.get("limit", 0) > 0
            and request.get("sort_target", "KEY") != "KEY" and not request.keys() & {"sort_order", *FILTERS}):
        return {**request, "sort_order": "ASCEND"}


def negative_revision(name, request):
    if name == "request_range" and request.get("revision") == -1:
        return {**request, "revision": 0}


def open_ended_watch(name, request):
    """etcd checks only the permission for the first key. No key or permission of the test ends after this end."""
    if name == "Watch" and request.get("as", "root") != "root" and request.get("range_end") == b"\0":
        return {**request, "range_end": b"\xff\xff\xff"}


def within(operation, kind):
    """The requests of this kind at any depth."""
    if kind in operation:
        yield operation[kind]
    for branch in BRANCHES:
        for inner in operation.get("request_txn", {}).get(branch, []):
            yield from within(inner, kind)


def overlooked_duplicate(name, request):
    """etcd misses an open-ended delete, and one in a nested transaction after another one with the put."""
    for branch in BRANCHES if name in ("Txn", "request_txn") else ():
        for (i, first), (j, second) in itertools.permutations(enumerate(request.get(branch, [])), 2):
            is_later_sibling = i < j and "request_txn" in first and "request_txn" in second
            for put, delete in itertools.product(within(first, "request_put"), within(second, "request_delete_range")):
                if covers(delete, put["key"]) and (is_later_sibling or delete.get("range_end") == b"\0"):
                    return {**request, branch: [*request[branch], {"request_delete_range": {"key": put["key"]}}]}


def lacks_key_and_lease(etcd, put):
    """The key is missing, and the lease is missing too, or may have keys that the user must not write."""
    if not ("ignore_value" in put and "lease" in put and "ignore_lease" not in put
            and all(kv["key"] != put["key"] for kv in etcd.store)):
        return False
    lease = etcd.require("LeaseTimeToLive", ID=put["lease"], keys=True)
    return lease["TTL"] == -1 or (put.get("as", "root") != "root" and bool(lease.get("keys")))


def request_for_etcd(etcd, method, request, counts):
    def change(name, value):
        for case in (limit_before_sort, negative_revision, open_ended_watch, overlooked_duplicate):
            if equivalent := case(name, value):
                counts[f"known {case.__name__}"] += 1
                value = equivalent
        return value
    if method == "Put" and lacks_key_and_lease(etcd, request):
        counts["known lacks_key_and_lease"] += 1
        return {**request, "lease": 0}
    return mapped(change, request, method)


def drop_replaced_permission(etcd, method, request, counts):
    """A grant replaces one for the same range. etcd keeps both if an earlier one has the same key and another end."""
    if method == "AuthRoleGrantPermission" and "error" not in etcd.results[-1]:
        role, granted = request["name"], request["perm"]
        ranges = [(one["key"], one.get("range_end")) for one in etcd.require("AuthRoleGet", role=role)["perm"]]
        if len(set(ranges)) < len(ranges):
            counts["known replaced_permission"] += 1
            etcd.require("AuthRoleRevokePermission", role=role, key=granted["key"],
                         range_end=granted.get("range_end", b""))
            etcd.require(method, name=role, perm=granted)


def drop_cancel_revision(watch, counts):
    """etcd sends no revision when it cancels a watch of a compacted one. That of ConureDB must not be stale."""
    header = watch.result.get("header", {})
    if watch.start < watch.compacted <= header.get("revision", 0):
        counts["known cancel_revision"] += 1
        del header["revision"]


def drop_status_from_reason(watch):
    """etcd 3.5 puts the text of Go's status before the reason for which it refuses a watch."""
    if "cancel_reason" in (created := watch.result.get("created", {})):
        created["cancel_reason"] = created["cancel_reason"].removeprefix("rpc error: code = PermissionDenied desc = ")


def drop_lost_deletes(etcd_version, watches, counts):
    """Older releases can lose the deletes of the compacted revision. No request avoids that."""
    for watch in watches:
        if etcd_version < (3, 5, 16) and watch.start == watch.compacted:
            events = watch.result["events"]
            kept = [e for e in events if (e.get("type"), e["kv"]["mod_revision"]) != ("DELETE", watch.start)]
            counts["known lost_deletes"] += len(events) - len(kept)
            watch.result["events"] = kept


def update_http_status(etcd_version, result):
    """etcd 3.5 has changed the HTTP status of FAILED_PRECONDITION."""
    if etcd_version < (3, 5) and "error" in result:
        result["error"] = result["error"].replace("(code 9, HTTP 412)", "(code 9, HTTP 400)")
