"""The store as a list of changes: its state at each revision, and what a transaction does to such a state."""
import bisect
import collections

from history import Event, Record, includes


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
        state, revision, results, changes = dict(self.state(after)), after + 1, [], []
        succeeded = all((state[key].revision if key in state else 0) == wanted for key, wanted in txn.compares)
        for kind, keys, *rest in txn.success if succeeded else txn.failure:
            if kind == "put":
                old = state.get(keys, Record(keys, 0, None, revision, 0, 0))
                result, records = None, [Record(keys, revision, rest[0], old.created, old.version + 1, rest[1])]
            elif kind == "delete":
                records = [deletion(record.key, revision) for record in select(state, keys)]
                result = len(records)
            else:
                result, records = select(state, keys), []
            apply(state, records)
            results.append(result)
            changes += records
        return (succeeded, results), changes

    def is_lock_or_lease(self, revision):
        """Whether the revision changes one key of the lock, or deletes exactly the keys of one lease."""
        records, before = self.changes[revision], self.state(revision - 1)
        if len(records) == 1 and records[0].key.startswith(b"/lock/"):
            return True
        lease = records[0].key in before and before[records[0].key].lease
        return lease and set(records) == {deletion(key, revision) for key in before if before[key].lease == lease}
