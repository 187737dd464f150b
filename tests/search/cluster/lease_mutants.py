"""Deliberate bugs in leases and locks, in the form of reverted_fixes.py.

Races that the simulator seldom reaches have unit tests instead: test_lease_races.c and test_lease_times.c.
"""

LEASE_VIOLATION = "lease|lock|l/"

# (name, [(file, before, after)])
LEASE_MUTANTS = [
    ("a new leadership continues the countdowns of the one before", [
        ("storaged/serve/expiry.c",
         "expiry_reset(expiry); expiry->leadership = leadership;",
         "if (expiry->leadership) { expiry->leadership = leadership; return; } expiry->leadership = leadership;"),
    ]),
    ("a leader renews a lease without a majority", [
        ("raftd/requests/leases.c",
         "outcome = consensus_read(leases->options.consensus, pending->read, request->forwarder, request->term);",
         "outcome = consensus_is_leader(leases->options.consensus) ? RAFT_DONE : RAFT_NOT_LEADER; if (outcome == "
         "RAFT_DONE) (void)leases_on_index(leases, pending->read, "
         "consensus_raft(leases->options.consensus)->commit_index);"),
    ]),
    ("a lease expires without a barrier", [
        ("storaged/serve/lease_times.c", "countdown->due_ms > times->passed_ms;", "false;"),
    ]),
    ("a barrier does not wait for the followers", [
        ("raftd/requests/lease_barrier.c",
         "is_awaited = !leader && name && name != raft->self;",
         "is_awaited = false;"),
    ]),
    ("a barrier ends with the first answer", [
        ("raftd/requests/lease_barrier.c", "&& answer->state == BARRIER_PASSED)", ")"),
    ]),
    ("a front end passes the barrier when its renewals are sent", [
        ("httpd/backend/writes/renewals.c",
         "bool has_passed = !oldest ||",
         "bool has_passed = !oldest || oldest->is_sent ||"),
    ]),
    ("a front end passes the barrier before it has read new connections", [
        ("httpd/backend/writes/renewals.c", "renewals->is_new = true;", ""),
    ]),
    ("an expiry is proposed although its id was granted again", [
        ("raftd/requests/leases.c", "if (!id || !was_named(leases, id)) {", "if (true) {"),
    ]),
    ("an id can be granted while storaged is asked about it", [
        ("raftd/requests/leases.c", "if (id == leases->doubted_id) return false;", ""),
    ]),
    ("a doubted expiry is proposed whatever storaged says", [
        ("raftd/requests/leases.c", "&& wire_get_u16(body) == PROTO_STATUS_NOT_FOUND)", ")"),
    ]),
    ("a lease is renewed after its expiration was reported", [
        ("storaged/serve/expiry.c", "|| lease_times_is_expired(expiry->times, lease->id);", "|| false;"),
    ]),
    ("a renewal leaves the saved deadline", [
        ("storaged/serve/lease_times.c", "return !lease->deadline_ms;", "return true;"),
    ]),
    ("a leader loads deadlines before it has applied its log", [
        ("raftd/requests/leases.c", ".index_min = leases->poll_index,", ".index_min = 0,"),
    ]),
    ("the lease clock is that of the leader's machine", [
        ("storaged/serve/lease_times.c",
         "times->offset_ms = times->clock.time_ms - now_ms(times);",
         "times->offset_ms = 0;"),
    ]),
    ("the next leader ignores saved deadlines", [
        ("storaged/serve/lease_times.c", "if (!lease->deadline_ms || leases_clock(times->store, &clock))", "if (true)"),
    ]),
    ("the clock runs while storaged hangs", [
        ("storaged/serve/lease_times.c",
         "latest_ms == UINT64_MAX ? UINT64_MAX : latest_ms + POLL_LATE_MS;",
         "UINT64_MAX;"),
    ]),
    ("the second revocation of an owner's lease passes the lock on again", [
        ("storaged/store/leases.c",
         "int code = lease_get(store, revoke->id, &lease);",
         "int code = lease_get(store, revoke->id, &lease); if (code == STORE_NOT_FOUND) return "
         "locks_on_lease_deleted(store, revoke->id, apply->index);"),
        ("storaged/store/locks.c",
         "code = system_remove(store, system_bytes(&key)); if (!code) code = system_remove(store, "
         "system_bytes(&position));",
         "(void)key; code = system_remove(store, system_bytes(&position)); code = code < 0 ? code : 0;"),
    ]),
    ("the next owner gets the fence number of the one before", [
        ("storaged/store/locks.c",
         "promote_next(store, name_of(&membership), index);",
         "promote_next(store, name_of(&membership), membership.fence);"),
    ]),
    ("a client that stops waiting passes the lock on", [
        ("storaged/store/locks.c", "if (!code && membership.fence)", "if (!code)"),
    ]),
]
