"""The validators of the security mode, and the falsified histories that they must reject. README.md has the rules."""
import bisect
import collections
import dataclasses
import math

from history import Attempt

ENDED_LOGIN = "etcdserver: invalid auth token"
# Of a node. `shown` is the newest revision in a read since it joined. It may not serve a state before `floor`, which
# also covers what was committed when it joined.
Progress = collections.namedtuple("Progress", "time shown floor")


class Access:
    GUARANTEES = ["nothing_forbidden", "no_forbidden_effect", "justified_denials"]

    def __init__(self, history):
        self.history, self.rights = history, collections.defaultdict(list)
        for right in history.rights:
            self.rights[right.holder].append(right)
        reads = [(one.ended, one.node, one.revision, False) for one in history.attempts
                 if one.outcome == "allowed" and one.kind.endswith(("get", "list"))]
        joins = [(moment, node, revision, True) for node, moment, revision in history.joins]
        self.progress = collections.defaultdict(lambda: [Progress(0, 0, 0)])
        for moment, node, revision, is_join in sorted(reads + joins):
            last = self.progress[node][-1]
            self.progress[node].append(
                Progress(moment, 0 if is_join else max(last.shown, revision), max(last.floor, revision)))

    def before(self, attempt):
        progress = self.progress[attempt.node]
        return progress[bisect.bisect(progress, (attempt.begun,)) - 1]

    def covering(self, attempt):
        return [right for right in self.rights[None] + self.rights[attempt.holder] if right.covers(attempt)]

    def may_have(self, attempt, right):
        if attempt.ended < right.given.begun:
            return False
        if right.given.is_retried:
            return True
        return (max(attempt.revision, self.before(attempt).floor) < right.taken.revision
                and (attempt.is_local or attempt.begun < right.taken.ended))

    def unjustified(self, attempts):
        for attempt in attempts:
            rights = self.covering(attempt)
            if not any(self.may_have(attempt, right) for right in rights):
                yield f"{attempt} after {self.before(attempt)}; none of {rights[::-1]} allows it"

    def nothing_forbidden(self):
        return self.unjustified(one for one in self.history.attempts if one.outcome == "allowed")

    def no_forbidden_effect(self):
        """The reference watch also shows the writes whose client got an error."""
        revisions = {record.value: record.revision for record in self.history.changes}
        for put in (one for one in self.history.attempts if one.value in revisions and one.kind == "put"):
            if put.outcome == "denied":
                yield f"{put} was applied at revision {revisions[put.value]}"
            yield from self.unjustified([dataclasses.replace(put, revision=revisions[put.value], ended=math.inf)])

    def is_ended_login(self, attempt):
        """When a node applies a revocation, it ends all requests of that user, who then logs in again."""
        return attempt.holder == "login" and attempt.error.endswith(ENDED_LOGIN) and any(
            right.taken.begun < attempt.ended and right.taken.revision > self.before(attempt).shown
            for right in self.rights[attempt.holder])

    def justified_denials(self):
        for attempt in (one for one in self.history.attempts if one.outcome == "denied"):
            for right in self.covering(attempt):
                if (right.given.ended < attempt.begun and attempt.ended < right.taken.begun
                        and not self.is_ended_login(attempt)):
                    yield f"{attempt} despite {right}"


def falsified(history):
    """Yields the name of a false attempt, the guarantee that it violates, and the attempt."""
    closed, (node, joined, _) = history.rights[0].taken, history.joins[-1] if history.joins else (None, 0, 0)
    right = next(one for one in history.rights if one.holder and one.taken.ended < math.inf
                 and {"read", "write"} <= one.actions and not one.given.is_retried)
    given, taken = right.given, right.taken
    late = next(record for record in history.changes if record.revision > taken.revision and record.value)

    def attempt(kind, moment, revision, outcome="allowed", **changes):
        fields = {"node": "a node that lags", "holder": right.holder, "folder": right.folders[0], "error": ""} | changes
        return Attempt(port="etcd", kind=kind, begun=moment, ended=moment, outcome=outcome, revision=revision, **fields)

    for name, false in {
        "a read before the grant": attempt("get", given.begun - 1e-6, closed.revision),
        "a read after the revocation": attempt("get", taken.ended + 1e-6, given.revision),
        "newer data with older rights": attempt("stale get", taken.begun, taken.revision),
        "an event after the revocation": attempt("watch", given.ended, taken.revision + 1),
        "another folder": attempt("list", taken.begun, given.revision, folder=b"/other/"),
        "an anonymous read": attempt("stale list", closed.ended, closed.revision, holder="anonymous"),
        **({"an open joining node": attempt("stale get", joined + 1e-6, 1, holder="anonymous", node=node)}
           if joined > closed.ended else {}),
    }.items():
        yield name, "nothing_forbidden", false
    yield "a late write", "no_forbidden_effect", attempt("put", taken.begun, 0, "unavailable", value=late.value)
    yield "a denial after the grant", "justified_denials", attempt("stale get", given.ended + 1e-6, 0, "denied")


def undetected(history):
    for name, guarantee, attempt in falsified(history):
        if not any(getattr(Access(dataclasses.replace(history, attempts=[attempt])), guarantee)()):
            yield name
