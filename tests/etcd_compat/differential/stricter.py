"""The permissions that ConureDB requires, and etcd 3.4.23 or 3.5.16 does not.
deploy/docs/etcd.md lists them.

etcd still decides whether the user has them: it gets a transaction that needs them and has no effect. If it denies
that, ConureDB must deny the request. Otherwise etcd gets the request.
"""
from fields import mapped
from generator import EVERYTHING
from known import BRANCHES

READ, WRITE = "compare", "failure"  # the fields of that transaction which need these permissions


def keys_of_lease(etcd, lease):
    return [{"key": kv["key"]} for kv in etcd.store if lease and int(kv.get("lease", 0)) == lease]


def of_transaction(txn):
    """etcd overlooks nested transactions, and prev_kv in a put."""
    yield from ((READ, compare) for compare in txn.get("compare", []))
    for kind, request in (item for branch in BRANCHES for one in txn.get(branch, []) for item in one.items()):
        if kind == "request_txn":
            yield from of_transaction(request)
        if kind == "request_range" or request.get("prev_kv"):
            yield READ, request
        if kind in ("request_put", "request_delete_range"):
            yield WRITE, request


def of_leases_in(etcd, txn):
    """A put that is executed needs the keys of its lease. All compares see the state before the transaction."""
    has_succeeded = etcd.client.call("Txn", compare=txn.get("compare", [])).get("succeeded")
    for one in txn.get(BRANCHES[not has_succeeded], []):
        if "request_txn" in one:
            yield from of_leases_in(etcd, one["request_txn"])
        yield from ((WRITE, key) for key in keys_of_lease(etcd, one.get("request_put", {}).get("lease")))


def needed(etcd, user, method, request):
    if user == "nobody":
        return [] if method.startswith("Auth") else [(READ, EVERYTHING)]
    keys = keys_of_lease(etcd, request.get("ID"))
    return {"Txn": of_transaction(request),
            "Compaction": [(WRITE, EVERYTHING)],
            "LeaseLeases": [(READ, EVERYTHING)],
            "LeaseKeepAlive": [(WRITE, key) for key in keys],
            "LeaseTimeToLive": [(READ, key) for key in keys if request.get("keys")]}.get(method, [])


def denial(client, permissions):
    probe = {READ: [], WRITE: []}
    for right, request in permissions:
        if request["key"]:
            keys = {"key": request["key"], "range_end": request.get("range_end", b"")}
            probe[right].append(keys if right == READ else {"request_delete_range": keys})
    for field, parts in probe.items():  # without a compare, `failure` is not executed
        if parts and "error" in (response := client.call("Txn", **{field: parts})):
            return response


def refusal(etcd, method, request, actual):
    """Returns the result that ConureDB must have, or None. `actual` only chooses between two errors that apply."""
    request = mapped(etcd.resolve, request)
    if (user := request.pop("as", "root")) == "root":
        return None
    client, error = etcd.clients[user], actual.get("error")
    if denied := denial(client, needed(etcd, user, method, request)):
        invalid = etcd.client.call("Txn", failure=[{"request_txn": request}]) if method == "Txn" else {}
        return invalid if error and invalid.get("error") == error else denied
    if method == "Txn" and (denied := denial(client, of_leases_in(etcd, request))):
        return denied if error in (None, denied["error"]) else None
