"""Fixes of releases 0.5 to 0.9, reverted in today's code.

A text is matched regardless of white space, and occurs exactly once in its file. The results may cause warnings.
"""

# (name, commit of the fix, pattern of the violation that counts, [(file, before, after)])
REVERTED = [
    # ---- release 0.5 ----
    ("a lagging node denies valid tokens and rights", "602474ec", "responds with 40[13]", [
        ("httpd/backend/auth/access.c",
         "if (request->knowledge == KNOWLEDGE_CURRENT || proof_of(request))", "if (true)"),
        ("httpd/etcd/rpc/call.c", "if (error != &etcd_no_permission || call_is_current(call))", "if (true)"),
        ("httpd/etcd/rpc/duplex.c", "if (duplex->out.request->knowledge == KNOWLEDGE_CURRENT)", "if (true)"),
        ("httpd/etcd/auth/identify.c",
         "if (*text && request->knowledge != KNOWLEDGE_CURRENT && is_ahead(request, text))", "if (false)"),
    ]),
    ("a lease expires while its renewal waits", "bce1f11f", "while its renewal waits", [
        ("storaged/serve/lease_times.c", "countdown->due_ms > times->passed_ms;", "false;"),
        ("raftd/requests/leases.c",
         "if (action == LEASE_END || action == LEASE_LEAVE)", "if (action != LEASE_SHOW)"),
    ]),
    ("a late expiry deletes a new lease with the same id", "bce1f11f", "early", [
        ("raftd/requests/leases.c", "if (!id || !was_named(leases, id)) {", "if (true) {"),
    ]),
    ("a majority of empty seeds creates a second cluster", "e9bb7c57", "second cluster", [
        ("raftd/formation/formation.c",
         "config->bootstrap_needs_all ? must_wait_for_all(", "false ? must_wait_for_all("),
        ("raftd/formation/formation.c", "answers[i].state == SEED_SILENT && config->bootstrap_needs_all", "false"),
        ("raftd/formation/formation.c",
         "if (answering >= config_seeds_needed(config))", "if (answering > config->seeds_count / 2)"),
        ("raftd/members/seeds.c", "seeds->has_doubt = options->config->bootstrap_needs_all;", ""),
    ]),
    ("empty seeds ignore the members that are no seeds", "8107df69", "second cluster", [
        ("raftd/formation/formation.c",
         "formation->has_doubt = has_doubt(own, answers, formation);",
         "if (own->seen_member) { "
         "reason_set(&formation->reason, BECAUSE(member_silent), own->seen_member); return true; }"),
        ("raftd/members/seeds.c", "seeds->has_doubt = options->config->bootstrap_needs_all;", ""),
    ]),
    # ---- release 0.6 ----
    ("a client gets the stored result of another client", "8afdc0fd", "expects 422", [
        ("storaged/store/once.c", "apply->store->version_min >= ONCE_CLIENTS_SINCE ? client : 0);", "0);"),
    ]),
    ("a backup lacks acknowledged writes", "568c615b", "a linearizable read", [
        ("httpd/api/backups.c",
         "request->read = &barrier; reads_add(request->front->reads, request);",
         "open_backup(request, false);"),
    ]),
    ("history_max_age deletes recent changes", "0782088e", "too early", [
        ("storaged/history/recorder.c",
         "return recorder->age_ms_max && recorder->begun_ms &&", "return false &&"),
        ("storaged/history/recorder.c",
         ">= now_ms || !peek_next_block(*at, &next)) return false; "
         "uint64_t end_ms = time_of_first_change(recorder, &next);",
         ">= now_ms) return false; uint64_t end_ms = time_of_first_change(recorder, block);"),
    ]),
    ("an etcd Lock that has ended later holds the lock", "1dc65c53", "has left", [
        ("httpd/etcd/lock/campaign.c", "(campaign->written || call->write.is_in_doubt))", "campaign->written)"),
    ]),
    ("a node that cannot serve keeps its clients", "02b5a80a", "stalls|stays ready", [
        ("httpd/backend/status/grace.c", "return condition_if(has_choice, conditions);", "return 0;"),
    ]),
    ("a leader with a slow disk does not hand over", "b47ff3a7", "does not serve", [
        ("raftd/handover.c", "condition_if(pace->sync_ms >= PACE_LATE_SYNC_MS &&", "condition_if(false &&"),
    ]),
    ("a damaged store is not repaired", "5812ea1f", "exits with 125|no other member", [
        ("storaged/serve/damage.c", "return file_is_present(DATADIR_REPLICATED_PATH);", "return false;"),
        ("raftd/replication/repair.c", "return feed_damage(repair->feed);", "return NULL;"),
    ]),
    # ---- release 0.7 ----
    ("elections time out while votes are saved", "c8ea9a5c", "slow nodes", [
        ("raftd/core/roles.c", "candidate_tick(raft, event->elapsed_ms, update);", "(void)0;"),
        ("raftd/core/votes.c", "raft->hard_state.vote ? 2 * elapsed_ms : 0;", "0;"),
    ]),
    ("a node whose disk has long hung accepts a watch", "18ceb8e3", "drill.* expects 503|stalls", [
        ("httpd/backend/status/liveness.c", "|| (conditions & MISSES_COMMITS))", ")"),
    ]),
    # ---- release 0.8 ----
    ("one late PING closes both connections", "6894940a", "disturbance", [
        ("raftd/peers/ping.c", "pings->count == PEERS_PINGS_MAX ||", "pings->count ||"),
        ("raftd/peers/link.c", "if (!peer->spares[link->kind]->client) {", "if (true) {"),
    ]),
    # ---- release 0.9 ----
    ("the distance of a member counts as a delay", "4a7dac12", "does not end: pacing", [
        ("raftd/peers/ping.c", "peer_note_distance(peer, us);", ""),
    ]),
]
