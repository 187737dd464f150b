"""Removes from a history of etcd exactly what its known bugs cause (README.md), so that the rest can be validated."""
import collections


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


def remove_known(history):
    """Returns how often each bug has occurred."""
    found = collections.Counter()
    for watch in history.watches:
        if any(response.kind == "created" and response.revision < watch.start for response in watch.responses):
            trim_future_watch(watch, found)
    return +found
