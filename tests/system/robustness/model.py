"""The store as a list of changes: its state at each revision, and what a transaction does to such a state."""
import bisect
import collections
import operator

from history import KEY_NOT_FOUND, Event, Record, includes

RELATIONS = {"EQUAL": operator.eq, "NOT_EQUAL": operator.ne, "LESS": operator.lt, "GREATER": operator.gt}
FIELDS = {"mod_revision": "revision", "create_revision": "created"}


class KeyNotFound(Exception):
    """A put wants to keep the value or the lease of a missing key."""


def deletion(key, revision):
    return Record(key, revision, None, 0, 0, 0)


def apply(state, records):
    for record in records:
        if record.value is None:
            state.pop(record.key, None)
        else:
            state[record.key] = record


def select(state, keys):
    return sorted(record for key, record in state.items() if includes(keys, key))


def holds(state, compare):
    """It must hold for each key. Without keys, all numbers are 0, and no compare of the value holds."""
    values = [getattr(record, FIELDS.get(compare.target, compare.target))
              for record in select(state, compare.keys) or [deletion(b"", 0)]]
    return all(value is not None and RELATIONS[compare.relation](value, compare.operand) for value in values)


def perform(one, state, revision):
    """Returns the result and the changes of a get, put or delete."""
    found = select(state, one.keys)
    if one.kind == "get":
        return found, []
    if one.kind == "delete":
        return (len(found), found * one.prev_kv), [deletion(record.key, revision) for record in found]
    if not found and None in (one.value, one.lease):
        raise KeyNotFound
    old = state.get(one.keys, Record(one.keys, 0, None, revision, 0, 0))
    given = {name: getattr(one, name) for name in ("value", "lease") if getattr(one, name) is not None}
    return found * one.prev_kv, [old._replace(revision=revision, version=old.version + 1, **given)]


class Model:
    def __init__(self, changes):
        self.changes = collections.defaultdict(list)  # by revision
        for record in changes:
            self.changes[record.revision].append(record)
        self.revisions, self.states, self.events, self.filtered = sorted(self.changes), [{}], [], {}
        for revision in self.revisions:
            state = dict(self.states[-1])
            self.events += [Event(record, state.get(record.key)) for record in self.changes[revision]]
            apply(state, self.changes[revision])
            self.states.append(state)

    def state(self, revision):
        return self.states[bisect.bisect_right(self.revisions, revision)]

    def expected(self, watch):
        """All events that the watch would deliver if it never ended."""
        if watch.keys not in self.filtered:
            self.filtered[watch.keys] = [event for event in self.events if includes(watch.keys, event.record.key)]
        events = self.filtered[watch.keys]
        return events[bisect.bisect_left(events, watch.first(), key=lambda e: e.record.revision) + watch.skip:]

    def execute(self, txn, after):
        """Returns the result and the changes of a transaction that directly follows the revision `after`."""
        before = self.state(after)  # all compares see it, also the nested ones
        state, changes = dict(before), []

        def run(txn):
            succeeded, results = all(holds(before, compare) for compare in txn.compares), []
            for one in txn.success if succeeded else txn.failure:
                result, records = (run(one.txn), []) if one.txn else perform(one, state, after + 1)
                apply(state, records)
                results.append(result)
                changes.extend(records)
            return succeeded, results
        try:
            return run(txn), changes
        except KeyNotFound:
            return KEY_NOT_FOUND, []

    def is_lock_or_lease(self, revision):
        """Whether the revision changes one key of the lock, or deletes exactly the keys of one lease."""
        records, before = self.changes[revision], self.state(revision - 1)
        if len(records) == 1 and records[0].key.startswith(b"/lock/"):
            return True
        lease = records[0].key in before and before[records[0].key].lease
        return lease and set(records) == {deletion(key, revision) for key in before if before[key].lease == lease}
