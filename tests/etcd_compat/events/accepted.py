"""The only outcomes of ConureDB that may differ from those of etcd in the same run.

Both tables select observations by a regular expression for "SCENARIO: OBSERVATION".
"""
import re

from clients import END, NO_LEADER

TIMED_OUT = "UNAVAILABLE etcdserver: request timed out"
COMPACTED = "OUT_OF_RANGE etcdserver: mvcc: required revision has been compacted"
FUTURE = "OUT_OF_RANGE etcdserver: mvcc: required revision is a future revision"
INVALID_TOKEN = "UNAUTHENTICATED etcdserver: invalid auth token"
REFUSED_LOGIN = "created canceled (rpc error: code = Unauthenticated desc = etcdserver: invalid auth token)"
REFUSED_KEYS = "created canceled (etcdserver: permission denied)"
MEMBER_ENDS = "(.*restart.*|leader_crash|removed_.*)"

# What etcd can give, depending on the timing or on its version: observations, outcomes, reason.
VARIABLE = [
    (f"{MEMBER_ENDS}: (.*watch|keep-alive|lock|campaign)", {"UNAVAILABLE", END},
     "The member ends while a stream or a long call is open."),
    (f"{MEMBER_ENDS}: JSON .*", {"no connection", "no response"},
     "The member is down, or closes its listener at that moment."),
    ("rolling_restart: connection .*", {"no connection"}, "The listener closes before or after the streams."),
    ("(leader_crash|removed_.*): (.*put|.*list)", {"UNAVAILABLE"},
     "The member ends without completing its requests."),
    (f"({MEMBER_ENDS}|leader_change|quorum_loss.*|sudden_spikes): (.*put|list|lock|campaign)|partition.*put",
     {TIMED_OUT, f"HTTP 503 {TIMED_OUT}"}, "A request is lost with the old leader."),
    (f"{MEMBER_ENDS}: (.*hasleader watch|keep-alive)", {NO_LEADER, f"HTTP 503 {NO_LEADER}"},
     "The stream resumes during an election."),
    ("partition.*: all members, (.*hasleader watch|keep-alive)", {NO_LEADER, f"HTTP 503 {NO_LEADER}"},
     "The client has chosen the partitioned member."),
    ("quorum_loss.*: .* deadline .*", {"DEADLINE_EXCEEDED"}, "The client or the member notices the deadline first."),
    ("(.*all_endpoints|removed_.*): serializable list", {FUTURE}, "The next page comes from a member that lags."),
    (".*compaction: .*list", {COMPACTED}, "The compaction happens between two pages."),
    ("restart_after_compaction: .*watch", {"canceled compacted", "events"},
     "The compaction may follow the last event."),
    ("(tokens: .*Bearer token|metadata: .*auth is disabled.*|disable_auth: next.*)", {"ok", "created"},
     'etcd accepts "Bearer" since 3.6, and ignores a token without auth since 3.5.'),
]

# Where ConureDB differs on purpose: observations, whether it may ALSO give the outcomes or must give them INSTEAD of
# etcd's, outcomes, reason.
ALSO, INSTEAD = "also", "instead"
DELIBERATE = [
    ("own_permission: open Grpc watch", INSTEAD, {f"UNAVAILABLE, {REFUSED_KEYS}"}, "Safety: no event is sent."),
    ("own_permission: open Json watch", INSTEAD, {f"{END}, {REFUSED_KEYS}"}, "Safety: no event is sent."),
    ("own_permission: new .* watch", INSTEAD, {REFUSED_KEYS},
     "Real clients do better: without etcd's prefix, Go's client recognises the reason."),
    ("permission_of_another_watch: open Grpc watch", INSTEAD, {"UNAVAILABLE, created, events"},
     "Safety: the stream ends, and the permitted watch resumes."),
    ("password: open Grpc watch", INSTEAD, {f"UNAVAILABLE, {REFUSED_LOGIN}, created, events"},
     "Safety: the old login gets no event."),
    ("password: open Json watch", INSTEAD, {f"{END}, HTTP 401 {INVALID_TOKEN}, created, events"},
     "Safety: the old login gets no event."),
    ("password: open keep-alive", INSTEAD, {"UNAVAILABLE"}, "Safety: the old login renews no lease."),
    ("password: waiting lock", INSTEAD, {INVALID_TOKEN},
     "Real clients log in again after this code; etcd sends the same text with UNKNOWN."),
    ("outdated_login: new Json watch|tokens: Json watch with wrong token", INSTEAD, {f"HTTP 401 {INVALID_TOKEN}"},
     "Real clients do better: Patroni ignores a cancellation."),
    ("tokens: Json watch with no token", INSTEAD, {"HTTP 400 INVALID_ARGUMENT etcdserver: user name is empty"},
     "Real clients do better: Patroni ignores a cancellation."),
    ("quorum_loss.*: (new (Grpc|Json) )?(put|JSON put|range|list|grant|lock|time to live|keep-alive)", ALSO,
     {NO_LEADER, f"HTTP 503 {NO_LEADER}"}, "Safety: unlike etcd's timeouts, the error says that nothing was done."),
    ("partition.*, JSON (quiet )?watch", ALSO, {END},
     "Real clients do better: they resume at another member, whereas etcd's watch stays silent."),
    ("partition.*, JSON put", ALSO, {"no response"},
     "Real clients do better: Patroni stays with a node that responds."),
    ("partition.*, (put|lock|campaign)", ALSO, {"UNAVAILABLE"},
     "Real clients do better: they can ask another member at once, whereas etcd lets them wait."),
    ("restart_after_compaction: .*watch", ALSO, {"progress"},
     "Real clients do better: the watch resumes, where etcd cancels it as compacted."),
    ("reload_.*: .*put", ALSO, {TIMED_OUT, f"HTTP 503 {TIMED_OUT}"},
     "A stated limit: raftd restarts. etcd would have to restart as a whole."),
    ("reload_of_all_daemons: (.*watch|keep-alive|lock|campaign)", ALSO, {"UNAVAILABLE", END},
     "A stated limit: etcdd restarts. etcd would have to restart as a whole."),
]


def is_accepted(name, of_etcd, ours):
    possible = of_etcd.union(*(outcomes for pattern, outcomes, _ in VARIABLE if re.fullmatch(pattern, name)))
    for pattern, mode, outcomes, _ in DELIBERATE:
        if re.fullmatch(pattern, name):
            possible = outcomes if mode == INSTEAD else possible | outcomes
    return bool(ours) and ours <= possible
