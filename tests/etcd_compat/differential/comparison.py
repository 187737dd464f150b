"""Runs one sequence on both servers, and groups the differences by kind."""
import collections
import contextlib
import re

import gateway
import known
import stricter
from fields import abridged, payload_bytes
from generator import EVERYTHING, KEYS
from replay import Replay
from users import DECIDED, USERS

Difference = collections.namedtuple("Difference", "steps number expected actual")
LARGE_BYTES = 256 * 1024  # above this size, ConureDB streams a result
# Each watch that can get events gets a last one, so no earlier event is still in transit.
ENDING = [("Txn", {"success": [{"request_put": {"key": key}} for key in [b"\0", *KEYS]]}), ("DeleteRange", EVERYTHING)]


def differing_fields(expected, actual, path=""):
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name in sorted(expected.keys() | actual.keys()):
            yield from differing_fields(expected.get(name), actual.get(name), f"{path}.{name}")
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for pair in zip(expected, actual):
            yield from differing_fields(*pair, path)
    elif expected != actual:
        yield path


def kinds_of(method, expected, actual):
    if expected.get("error") != actual.get("error"):
        return {f"{method}: {actual.get('error', 'success')} instead of {expected.get('error', 'success')}"}
    # Neither the depth of nesting nor the field within a list of records makes another kind.
    details = r"\.responses\.response_txn(?=\.responses)|(?<=kvs)\..*|(?<=created)\..*|(?<=store)\..*"
    return {method + re.sub(details, "", path) for path in differing_fields(expected, actual)}


def compare(clients, etcd_version, counts, steps):
    """Returns the differences by kind. `clients` are those of etcd and ConureDB. It stops if their stores differ."""
    found, all_steps = {}, steps + ENDING
    with contextlib.closing(Replay(clients[0], True)) as etcd, contextlib.closing(Replay(clients[1], False)) as conure:
        for number, (method, request) in enumerate(all_steps):
            conure.step(method, request)
            equivalent = known.request_for_etcd(etcd, method, request, counts)
            etcd.step(method, equivalent, stricter.refusal(etcd, method, equivalent, conure.results[-1]))
            known.drop_replaced_permission(etcd, method, request, counts)
            counts["steps"] += number < len(steps)
            if have_diverged := etcd.named(etcd.store) != conure.named(conure.store):
                break
        if not have_diverged:
            etcd.collect_events()
            conure.collect_events()
    for number, watch in etcd.watches.items():
        known.drop_status_from_reason(watch)
        known.drop_status_from_reason(conure.watches[number])
        known.drop_cancel_revision(conure.watches[number], counts)
        known.drop_lost_deletes(etcd_version, [watch, conure.watches[number]], counts)
    for number, (expected, actual) in enumerate(zip(etcd.named(etcd.results), conure.named(conure.results))):
        method = all_steps[number][0]
        gateway.check(expected)
        known.update_http_status(etcd_version, expected)
        counts["errors"] += "error" in expected
        if all_steps[number][1].get("as") in USERS and method in DECIDED:
            counts[f"{'denied' if 'permission denied' in str(abridged(expected)) else 'permitted'} {method}"] += 1
        counts["transactions without error"] += method == "Txn" and "error" not in expected and number < len(steps)
        if payload_bytes({**expected, "store": None}) > LARGE_BYTES:
            counts[f"large {method}"] += 1
        for kind in kinds_of(method, expected, actual):
            needed = steps if method == "Watch" else steps[:number + 1]
            found.setdefault(kind, Difference(needed, number, expected, actual))
    return found
