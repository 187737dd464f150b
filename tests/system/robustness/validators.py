"""One validator for each guarantee. Each yields its violations as texts. Times are only used to order things."""
import bisect
import collections
import itertools
import math

from access import Access
from history import Event, paths
from model import Model, select

# Something between two moments that has shown a revision or a term.
Sight = collections.namedtuple("Sight", "begun ended value source")


def regressions(earlier, later):
    """Those of `later` that show less than one of `earlier` that had ended before they began."""
    earlier = sorted(earlier, key=lambda sight: sight.ended)
    highest = list(itertools.accumulate(earlier, lambda a, b: b if b.value > a.value else a))
    for sight in later:
        count = bisect.bisect_left(earlier, sight.begun, key=lambda one: one.ended)
        if count and sight.value < (top := highest[count - 1]).value:
            yield f"{sight.value} in {sight.source} after {top.value} in {top.source}"


def regressions_by_node(earlier, later):
    for node in sorted({sight.source.node for sight in later}):
        yield from regressions(*([one for one in sights if one.source.node == node] for sights in (earlier, later)))


def sights_of(calls, field="revision", offset=0):
    return [Sight(call.begun, call.ended, getattr(call.header, field) + offset, call) for call in calls]


def has_written(txn, outcome):
    succeeded, results = outcome
    return any(has_written(one.txn, result) if one.txn else one.kind == "put" or one.kind == "delete" and result[0]
               for one, result in zip(txn.success if succeeded else txn.failure, results))


def may_explain(call, records):
    """Rules out most puts without executing them. Outages leave thousands with an unknown outcome."""
    return call.method != "Put" or call.txn.success[0].value in (None, records[0].value)


def as_seen_by(watch, event):
    records = event.record, event.previous if watch.prev_kv else None
    return Event(*(r._replace(created=0, version=0, lease=0) if r and watch.native else r for r in records))


class Validators:
    def __init__(self, history):
        self.history, self.model = history, Model(history.changes)
        self.answered = [call for call in history.calls if call.header]
        # The reference lags only if the round was aborted.
        known = [call for call in history.calls
                 if call.header and call.txn and call.header.revision <= history.complete]
        self.local_reads = [call for call in known if call.serializable]
        self.linearized = [call for call in known if not call.serializable]
        self.writes = [call for call in self.linearized if has_written(call.txn, call.result)]
        self.responses = [(watch, response) for watch in history.watches for response in watch.responses]

    def watch_sights(self, *kinds):
        return [Sight(watch.begun, r.time, r.revision, watch) for watch, r in self.responses if r.kind in kinds]

    def local_sights(self):
        """Serializable reads, and where watches "from now" have begun."""
        return sights_of(self.local_reads) + [one for one in self.watch_sights("created") if not one.source.start]

    def above_the_store(self, sights):
        """A revision did not exist yet if a write that began afterwards got it, or a lower one."""
        return regressions(sights, sights_of(self.writes, offset=-1))

    def walk(self):
        """Yields (watch, response, its expected events, revision of the next event), up to each watch's first gap."""
        for watch in self.history.watches:
            expected, count = self.model.expected(watch), 0
            for response in watch.responses:
                if response.events and response.events[-1].record.revision > self.history.complete:
                    break
                wanted = [as_seen_by(watch, event) for event in expected[count:count + len(response.events)]]
                count += len(response.events)
                is_aligned = [e.record for e in wanted] == [e.record for e in response.events]
                following = expected[count].record.revision if is_aligned and count < len(expected) else math.inf
                yield watch, response, wanted, following
                if not is_aligned:
                    break

    def gapless(self):
        for watch, response, wanted, _ in self.walk():
            for got, event in itertools.zip_longest(response.events, wanted):
                if got == event:
                    continue
                may_lack_previous = not watch.native and got.record.revision <= self.history.compacted(response.time)
                if not (event and may_lack_previous and got == Event(event.record, None)):
                    yield f"{got} instead of {event} in {watch}"
                    break

    def atomic(self):
        for watch, response, _, following in self.walk():
            if response.kind == "fragment" and not watch.fragment:
                yield f"a fragment in {watch}"
            if response.kind == "events" and response.events[-1].record.revision == following:
                yield f"revision {following} is split in {watch}"

    def exact_progress(self):
        reached = {}
        for watch, response, _, following in self.walk():
            floor = reached.get(watch, watch.first() - 1)
            if response.events:
                reached[watch] = response.events[-1].record.revision
            elif response.kind == "progress":
                reached[watch] = max(floor, response.revision)
                if response.revision < floor:
                    yield f"progress {response.revision} is below {floor} in {watch}"
                if response.revision >= following:
                    yield f"progress {response.revision} precedes the event {following} in {watch}"
        yield from self.above_the_store(self.watch_sights("progress"))

    def isolated(self):
        """Only a compaction of what a watch needs may cancel it. faults.pause_clients checks for delays."""
        for watch, response in self.responses:
            if response.kind == "canceled":
                yield f"{watch} was canceled"
            if response.kind == "compacted":
                compacted = 0 if watch.native else self.history.compacted(response.time)
                if not watch.position() < response.revision <= compacted:
                    yield (f"{watch} ended at {watch.position()} with compact_revision {response.revision}, "
                           f"and the last compaction is {compacted}")

    def live_or_ended(self):
        """A watch that has ended is silent. World.settle and faults.ending check the others during the run."""
        for watch in self.history.watches:
            if any(response.kind in ("compacted", "canceled") for response in watch.responses[:-1]):
                yield f"a response after the end of {watch}"

    def never_back_in_time(self):
        for call in self.local_reads:
            yield from self.wrong_result(call)
        reads = sights_of(call for call in self.linearized if call.method == "Range")
        shown = reads + self.local_sights() + self.watch_sights("events", "fragment", "progress")
        yield from regressions_by_node(shown, self.local_sights())

    def shows_acknowledged(self):
        return regressions_by_node(sights_of(self.writes), self.local_sights())

    def true_headers(self):
        # etcd has no revision in the response that reports a compaction.
        headers = [(watch, r.header) for watch, r in self.responses if r.header and r.kind != "compacted"]
        headers += [(call, call.header) for call in self.answered]
        identities = {}
        for source, header in headers:
            if not all(header) or identities.setdefault(source.node, header[2:]) != header[2:]:
                yield f"{header} in {source}"
        for watch, response in self.responses:
            if response.events and response.events[-1].record.revision > response.revision:
                yield f"{response.events[-1]} is newer than its header {response.revision} in {watch}"
        yield from self.above_the_store(sights_of(self.answered) + self.watch_sights("created", "events", "fragment"))
        terms = sights_of(self.linearized, "term")
        statuses = sights_of((call for call in self.answered if call.method == "Status"), "term")
        yield from (f"term {text}" for text in (*regressions(terms, terms), *regressions_by_node(statuses, terms)))

    def wrong_result(self, call):
        revision, wrote = call.header.revision, has_written(call.txn, call.result)
        expected = self.model.execute(call.txn, revision - wrote)
        actual = call.result, self.model.changes.get(revision) if wrote else []
        if actual != expected:
            yield f"{call} has the result and changes {actual} instead of {expected}"

    def linearizable(self):
        """The revisions claim an order, so no search is needed: it must explain all results and respect real time."""
        for call in self.linearized:
            yield from self.wrong_result(call)
        authors = collections.Counter(call.header.revision for call in self.writes)
        unknown = [call for call in self.history.calls
                   if call.txn and not call.header and not call.refusal and call.method != "Range"]
        later = sights_of(self.linearized) + sights_of(self.writes, offset=-1)
        for revision, records in self.model.changes.items():
            if authors[revision] > 1:
                yield f"{authors[revision]} writes have the revision {revision}"
            if authors[revision] or self.model.is_lock_or_lease(revision):
                continue
            call = next((call for call in unknown if may_explain(call, records)
                         and self.model.execute(call.txn, revision - 1)[1] == records), None)
            if call:
                unknown.remove(call)
                later.append(Sight(call.begun, call.ended, revision - 1, call))
            else:
                yield f"no call explains {records}"
        yield from regressions(sights_of(self.linearized), later)

    def at_most_once(self):
        """Each put has its own value. It appears once, or never if the client was told that nothing was done."""
        calls, kept = {}, set()
        for call in (call for call in self.history.calls if call.txn):
            for one in (one for path in paths(call.txn) for one in path if one.kind == "put"):
                if one.value is None:
                    kept.add(one.keys)  # ignore_value repeats a value of this key
                else:
                    calls[one.keys, one.value] = call
        revisions = collections.defaultdict(list)
        for record in self.history.changes:
            if record.key not in kept and (record.key, record.value) in calls:
                revisions[record.key, record.value].append(record.revision)
        for pair, found in revisions.items():
            if len(found) > 1 or calls[pair].is_unprocessed:
                yield f"the revisions {found} have applied {calls[pair]}"

    def justified_refusals(self):
        """A state during the call must explain its refusal. `linearizable` checks that it had no effect."""
        for call in (call for call in self.history.calls if call.refusal):
            first = max((one.header.revision for one in self.writes if one.ended < call.begun), default=0)
            end = min((one.header.revision for one in self.writes if one.begun > call.ended), default=None)
            if end and all(self.model.execute(call.txn, after)[0] != call.refusal for after in range(first, end)):
                yield f"no revision from {first} to {end - 1} explains {call.refusal} for {call}"

    def mutual_exclusion(self):
        for first, second in itertools.pairwise(sorted(self.history.holds)):
            if second.begun < first.ended:
                yield f"{first} overlaps {second}"
        for hold in self.history.holds:
            for call in (call for call in self.writes if hold.begun < call.begun and call.ended < hold.ended):
                queue = sorted(select(self.model.state(call.header.revision), b"/lock/"), key=lambda r: r.created)
                if not queue or queue[0].key != hold.key:
                    yield f"{hold} is not the first of {queue} at revision {call.header.revision}"


GUARANTEES = ["gapless", "atomic", "exact_progress", "isolated", "live_or_ended", "never_back_in_time",
              "shows_acknowledged", "true_headers", "linearizable", "at_most_once", "justified_refusals",
              "mutual_exclusion"]


def validate(history):
    """The violations by guarantee."""
    validators, names = (Access(history), Access.GUARANTEES) if history.rights else (Validators(history), GUARANTEES)
    found = {name: list(getattr(validators, name)()) for name in names}
    for name, text in history.missed:
        found.setdefault(name, []).append(text)
    return {name: texts for name, texts in found.items() if texts}
