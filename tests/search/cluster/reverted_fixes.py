"""Fixes of releases 0.5 and 0.6, reverted in today's code.

A text is matched regardless of white space, and occurs exactly once in its file. The results may cause warnings.
"""

# (name, commit of the fix, "safety" or "liveness", [(file, before, after)])
REVERTED = [
    # ---- release 0.5 ----
    # Repairs came later, so a node under repair stays closed.
    ("a joining node serves data without credentials", "b80ed5a5", "safety", [
        ("raftd/status/availability.c", "!has_applied_join(availability, own->voter)) {", "false) {"),
        ("httpd/backend/status/liveness.c",
         "[LIVENESS_JOINING] = availability_is_joining(front),",
         "[LIVENESS_JOINING] = false,"),
        ("httpd/backend/status/liveness.c",
         "[LIVENESS_DIVERTED] = diversion_reason(front) &&",
         "[LIVENESS_DIVERTED] = diversion_reason(front) && "
         '(!availability_is_joining(front) || strstr(state->reason.code, "repair")) &&'),
        ("httpd/etcd/watch/watch.c",
         "availability_may_be_joining(front)) {",
         'strstr(front->availability.state.reason.code, "repair")) {'),
    ]),
    ("a lagging node denies valid tokens and rights", "602474ec", "safety", [
        ("httpd/backend/auth/access.c",
         "if (request->knowledge == KNOWLEDGE_CURRENT || proof_of(request))", "if (true)"),
        ("httpd/etcd/rpc/call.c", "if (error != &etcd_no_permission || call_is_current(call))", "if (true)"),
        ("httpd/etcd/rpc/duplex.c", "if (duplex->out.request->knowledge == KNOWLEDGE_CURRENT)", "if (true)"),
        ("httpd/etcd/auth/identify.c",
         "if (*text && request->knowledge != KNOWLEDGE_CURRENT && is_ahead(request, text))", "if (false)"),
    ]),
    ("a front end learns too late that a token was deleted", "602474ec", "safety", [
        ("storaged/serve/token_calls.c",
         "if (!code) bus_reply(&each->route, is_asked ? PROTO_TOKENS_OK : PROTO_TOKENS_CHANGED, &copied);",
         "if (!code && is_asked) bus_reply(&each->route, PROTO_TOKENS_OK, &copied);"),
    ]),
    ("a token that cannot be confirmed counts as a wrong guess", "04e13050", "safety", [
        ("httpd/backend/auth/access.c",
         "if (request->knowledge != KNOWLEDGE_CURRENT) return access_deny_invalid(",
         "if (request->knowledge == KNOWLEDGE_LOCAL) return access_deny_invalid("),
    ]),
    ("a lease expires while its renewal waits", "bce1f11f", "safety", [
        ("storaged/serve/lease_times.c", "countdown->due_ms > times->passed_ms;", "false;"),
        ("raftd/requests/leases.c",
         "if (action == LEASE_END || action == LEASE_LEAVE)", "if (action != LEASE_SHOW)"),
    ]),
    ("a late expiry deletes a new lease with the same id", "bce1f11f", "safety", [
        ("raftd/requests/leases.c", "if (!id || !was_named(leases, id)) {", "if (true) {"),
    ]),
    ("a restarted storaged lets leases expire without a barrier", "fe6a2ae6", "safety", [
        ("raftd/requests/lease_barrier.c",
         "if (barrier->is_open && !barrier->leader && storaged->boot_epoch != barrier->call_epoch)", "if (false)"),
        ("storaged/serve/expiry.c",
         "poll->may_save); lease_times_on_barrier(expiry->times, expiry->passed_ms);",
         "poll->may_save); "
         "lease_times_on_barrier(expiry->times, expiry->due_route.server ? expiry->passed_ms : UINT64_MAX);"),
    ]),
    ("leases outlive their time because each poll waits three times", "334ca25f", "liveness", [
        ("raftd/requests/leases.c",
         "if (!may_age || leases->asked_term ||",
         "if (!may_age || leases->asked_term || feed_applied_index(leases->options.feed) < leases->report_index ||"),
        ("raftd/requests/leases.c", ".index_min = leases->poll_index,", ".index_min = raft->terms.last_index,"),
    ]),
    ("a majority of empty seeds creates a second cluster", "e9bb7c57", "safety", [
        ("raftd/formation/formation.c",
         "config->bootstrap_needs_all ? must_wait_for_all(", "false ? must_wait_for_all("),
        ("raftd/formation/formation.c", "answers[i].state == SEED_SILENT && config->bootstrap_needs_all", "false"),
        ("raftd/formation/formation.c",
         "if (answering >= config_seeds_needed(config))", "if (answering > config->seeds_count / 2)"),
        ("raftd/members/seeds.c", "seeds->has_doubt = options->config->bootstrap_needs_all;", ""),
    ]),
    ("empty seeds ignore the members that are no seeds", "8107df69", "safety", [
        ("raftd/formation/formation.c",
         "formation->has_doubt = has_doubt(own, answers, formation);",
         "if (own->seen_member) { "
         "reason_set(&formation->reason, BECAUSE(member_silent), own->seen_member); return true; }"),
        ("raftd/members/seeds.c", "seeds->has_doubt = options->config->bootstrap_needs_all;", ""),
    ]),

    # ---- release 0.6 ----
    ("a client gets the stored result of another client", "8afdc0fd", "safety", [
        ("storaged/store/once.c", "apply->store->version_min >= ONCE_CLIENTS_SINCE ? client : 0);", "0);"),
    ]),
    ("a backup lacks acknowledged writes", "568c615b", "safety", [
        ("httpd/api/backups.c",
         "request->read = &barrier; reads_add(request->front->reads, request);",
         "open_backup(request, false);"),
    ]),
    ("history_max_age deletes recent changes", "0782088e", "safety", [
        ("storaged/history/recorder.c",
         "return recorder->age_ms_max && recorder->begun_ms &&", "return false &&"),
        ("storaged/history/recorder.c",
         ">= now_ms || !peek_next_block(*at, &next)) return false; "
         "uint64_t end_ms = time_of_first_change(recorder, &next);",
         ">= now_ms) return false; uint64_t end_ms = time_of_first_change(recorder, block);"),
    ]),
    # Values with pages of their own are still verified, and so is the state hash of a snapshot.
    ("a page is verified at most once in each process", "3faab9a5", "safety", [
        ("storaged/tree/pager_verify.c",
         "const uint8_t *page = frame->bytes;",
         "const uint8_t *page = frame->bytes; if (pager->sound[ref.number / 8] >> ref.number % 8 & 1) return NULL;"),
    ]),
    ("a record in a damaged page is reported as missing", "d17de4b6", "safety", [
        ("storaged/tree/pager.c", "pager->failed_reads++;", ""),
        ("storaged/serve/expiry.c",
         "if (locks_fence(expiry->store, lease->id, &reply->fence) < 0) return false;",
         "(void)locks_fence(expiry->store, lease->id, &reply->fence);"),
    ]),
    ("an etcd Lock that has ended later holds the lock", "1dc65c53", "liveness", [
        ("httpd/etcd/lock/campaign.c", "(campaign->written || call->write.is_in_doubt))", "campaign->written)"),
    ]),
    ("an HTTP client that has left later holds the lock", "d4dc7f74", "liveness", [
        ("httpd/api/locks.c", "!(data->wait_ms && request_is_disconnected(request)))", "true)"),
    ]),
    ("a node that cannot serve keeps its clients", "02b5a80a", "liveness", [
        ("httpd/backend/status/diversion.c", "is_member ? find_trouble(front) :", "is_member ? NULL :"),
    ]),
    ("a leader with a slow disk does not hand over", "b47ff3a7", "liveness", [
        ("raftd/raftd.c",
         "bool can_store = health == PROTO_STATUS_OK && !fitness_is_disk_late(raftd);",
         "bool can_store = health == PROTO_STATUS_OK;"),
    ]),
    ("a leader whose storaged crashes in a loop does not hand over", "209948a2", "liveness", [
        ("raftd/fitness.c",
         "MAX(feed_silence_ms(raftd->feed), feed_outage_ms(raftd->feed))", "feed_silence_ms(raftd->feed)"),
    ]),
    ("a damaged leader hands over to members that cannot take over", "41494451", "liveness", [
        ("raftd/raftd.c", "if (!successor || !can_take_over(raftd, successor))", "if (!successor)"),
        ("raftd/raftd.c", "(!is_silent || now_ms < raftd->next_sick_transfer_ms)", "!is_silent"),
        ("raftd/replication/snapshot_out.c", "if (out->stream || out->has_met_damage)", "if (out->stream)"),
    ]),
    ("connections between nodes close after a second of silence", "e554b6de", "liveness", [
        ("raftd/raftd.c", "timeouts_silence_ms(raftd->config->election_timeout_ms),", "1000,"),
        ("raftd/peers/link.c",
         "if (peer->links[BULK].client && peer->number != peer->peers->snapshot_receiver)",
         "if (peer->links[BULK].client)"),
        ("raftd/replication/snapshot_in.c",
         "if (in->from == from && !consensus_raft(in->options.consensus)->leader)", "if (false)"),
    ]),
    ("a damaged store is not repaired", "5812ea1f", "liveness", [
        ("storaged/serve/damage.c", "return file_is_present(DATADIR_REPLICATED_PATH);", "return false;"),
        ("raftd/replication/repair.c", "return feed_damage(repair->feed);", "return NULL;"),
    ]),
    # ---- what this simulator has found ----
    ("a node is open again after a power loss", "32d5a98b", "safety", [
        ("storaged/store/checkpointer.c",
         "store_tokens_index(checkpointer->store) > checkpointer->tokens_index", "false"),
    ]),
    ("a member forgets in a power loss that it can be repaired", "47b03d2d", "liveness", [
        ("raftd/consensus/log.c", '(void)file_sync_name("raft.replicated", DATADIR_REPLICATED_PATH);', ""),
    ]),
    ("followers redirect to a leader without httpd", "9a8fe740", "liveness", [
        ("raftd/raftd.c", "transfer_if_without_httpd(raftd);", ""),
    ]),
]
