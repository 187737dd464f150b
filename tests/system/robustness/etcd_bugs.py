"""Removes from a history of etcd exactly what its known bugs cause (README.md), so that the rest can be validated."""
import collections

from model import Model


def trim_future_watch(watch, found):
    kept = []
    for response in watch.responses:
        events = [event for event in response.events if event.record.revision >= watch.start]
        found["events before a future start"] += len(response.events) - len(events)
        if response.kind == "progress" and response.revision < watch.start - 1:
            found["progress below a future start"] += 1
        elif events or not response.events:
            kept.append(response._replace(events=events))
    watch.responses = kept


def add_first_prev_kv(history, found):
    model = Model(history.changes)
    for watch in history.watches:
        first = watch.responses[1] if watch.prev_kv and len(watch.responses) > 1 else None
        if not first or any(event.previous for event in first.events):
            continue
        for i, event in enumerate(first.events):
            previous = model.state(event.record.revision - 1).get(event.record.key)
            if previous and event.record.revision > history.compacted(first.time):
                found["no prev_kv in a first response"] += 1
                first.events[i] = event._replace(previous=previous)


def correct_terms(history, found):
    """A snapshot does not change the term in headers; only the next entry does. So it affects only reads."""
    calls = [call for call in history.calls if call.header and call.txn and not call.serializable]
    for node, begun, ended in history.snapshots:
        for call in calls:
            if (call.node, call.method) == (node, "Range") and begun < call.ended and call.begun < ended:
                term = max(other.header.term for other in calls if other.ended < call.begun)
                found["an old term after a snapshot"] += call.header.term < term
                call.header = call.header._replace(term=max(term, call.header.term))


def remove_known(history):
    """Returns how often each bug has occurred."""
    found = collections.Counter()
    for watch in history.watches:
        if any(response.kind == "created" and response.revision < watch.start for response in watch.responses):
            trim_future_watch(watch, found)
    correct_terms(history, found)
    add_first_prev_kv(history, found)
    return +found
