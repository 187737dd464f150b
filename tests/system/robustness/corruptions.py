"""Tests the validators: each must reject a real history after one thing in it was falsified."""
import copy
import dataclasses

from history import KEY_NOT_FOUND, NOT_CAPABLE, Compare, Response
from validators import Validators


def within_large_revision(validators):
    """The responses of a watch, and the index of one that begins with several events of one revision."""
    return next((watch.responses, i) for watch in validators.history.watches for i, r in enumerate(watch.responses)
                if len(r.events) > 2 and r.events[0].record.revision == r.events[2].record.revision)


def replacing(make):
    def corrupt(validators):
        responses, i = within_large_revision(validators)
        responses[i:i + 1] = make(responses[i])
    return corrupt


def without_events(response, kind, revision):
    return Response(response.time, kind, revision, [], response.header)


def delaying(method, serializable):
    """An early call seems to have been made last. Its result still matches its revision."""
    def corrupt(validators):
        call = next(c for c in validators.answered if (c.method, c.serializable) == (method, serializable))
        call.begun = call.ended = max(other.ended for other in validators.answered) + 1
    return corrupt


def ignore_compare(validators):
    call = next(call for call in validators.writes if call.txn.compares and call.result[0])
    call.txn = call.txn._replace(compares=[Compare(b"/idle", 1)])


def refusing(refusal):
    def corrupt(validators):
        validators.writes[0].header, validators.writes[0].refusal = None, refusal
    return corrupt


def lose_previous(validators):
    next(call for call in validators.writes if call.method == "Put" and call.result[1][0]).result = (True, [[]])


def lose_write(validators):
    validators.history.changes.remove(validators.model.changes[validators.writes[0].header.revision][0])


def plain_put(validators):
    return next(call for call in validators.writes if call.method == "Put" and call.txn.success[0].keys == b"/mark")


def repeat_write(validators):
    record, = validators.model.changes[plain_put(validators).header.revision]
    validators.history.changes.append(record._replace(revision=validators.history.complete + 1))


def deny_write(validators):
    call = plain_put(validators)
    call.header, call.is_unprocessed = None, True


def lower_term(validators):
    call = validators.linearized[-1]
    call.header = call.header._replace(term=-1)


def overlap_holds(validators):
    holds = validators.history.holds
    holds[0] = holds[0]._replace(ended=holds[1].ended)


ALL = {
    "a lost event": ("gapless", replacing(lambda r: [r._replace(events=r.events[1:])])),
    "repeated events": ("gapless", replacing(lambda r: [r, r])),
    "a split revision": ("atomic", replacing(lambda r: [r._replace(events=e) for e in (r.events[:1], r.events[1:])])),
    "early progress": ("exact_progress", replacing(lambda r: [without_events(r, "progress", r.revision), r])),
    "old progress": ("exact_progress", replacing(lambda r: [r, without_events(r, "progress", 1)])),
    "a false compaction": ("isolated", replacing(lambda r: [without_events(r, "compacted", 1 << 60)])),
    "events after the end": ("live_or_ended", replacing(lambda r: [without_events(r, "canceled", 1), r])),
    "an older state": ("never_back_in_time", delaying("Range", True)),
    "a missing write": ("shows_acknowledged", delaying("Range", True)),
    "an old header": ("true_headers", replacing(lambda r: [r._replace(revision=1)])),
    "a future header": ("true_headers", replacing(lambda r: [r._replace(revision=1 << 60)])),
    "an old term": ("true_headers", lower_term),
    "a stale read": ("linearizable", delaying("Range", False)),
    "an ignored compare": ("linearizable", ignore_compare),
    "a write without a call": ("linearizable", lambda v: v.history.calls.remove(v.writes[0])),
    "a lost write": ("linearizable", lose_write),
    "a lost prev_kv": ("linearizable", lose_previous),
    "a refusal with an effect": ("linearizable", refusing(KEY_NOT_FOUND)),
    "a write that is applied twice": ("at_most_once", repeat_write),
    "an unprocessed write with an effect": ("at_most_once", deny_write),
    "a false error": ("justified_refusals", refusing(KEY_NOT_FOUND)),
    "an unsupported put": ("justified_refusals", refusing(NOT_CAPABLE)),
    "two holders": ("mutual_exclusion", overlap_holds),
}


def undetected(history, only=None):
    """`only` names the one guarantee whose corruptions are tried."""
    references = [watch for watch in history.watches if watch.keys == b"/" and not watch.fragment]
    for name, (guarantee, corrupt) in ALL.items():
        if only not in (None, guarantee):
            continue
        false = dataclasses.replace(
            history, calls=list(map(copy.copy, history.calls)), changes=history.changes[:], holds=history.holds[:],
            watches=[dataclasses.replace(watch, responses=watch.responses[:]) for watch in references])
        corrupt(Validators(false))
        if not any(getattr(Validators(false), guarantee)()):
            yield name
