"""Bugs that the simulator finds late or never, each with a test of CI that fails for it.

A bug that the simulator no longer finds moves here. The patches have the form of reverted_fixes.py.
"""

# (name, commit of the fix or None, test program, its case or scenario, [(file, before, after)])
MISSES = [
    # Repairs came later, so a node under repair stays closed.
    ("a joining node serves data without credentials", "b80ed5a5",
     "tests/system/clients/joining.py", "Joining.test_tokens", [
         ("raftd/status/availability.c", "!has_applied_join(availability, votes)) {", "false) {"),
         ("httpd/backend/status/liveness.c",
          "[LIVENESS_JOINING] = availability_is_joining(front),",
          "[LIVENESS_JOINING] = false,"),
         ("httpd/backend/status/liveness.c",
          "[LIVENESS_DIVERTED] = drain_ends_watches(front, conditions),",
          "[LIVENESS_DIVERTED] = drain_ends_watches(front, conditions) && "
          '(!availability_is_joining(front) || strstr(state->reason.code, "repair")),'),
         ("httpd/etcd/watch/watch.c",
          "availability_may_be_joining(front) ||",
          'strstr(front->availability.state.reason.code, "repair") ||'),
     ]),
    ("a front end learns too late that a token was deleted", "602474ec",
     "tests/unit/storaged/storaged_test_fronts", "test_fronts_get_a_second_change_before_newer_data", [
         ("storaged/serve/token_calls.c",
          "bus_reply(&each->route, is_asked ? PROTO_TOKENS_OK : PROTO_TOKENS_CHANGED, &copied);",
          "{ if (is_asked) bus_reply(&each->route, PROTO_TOKENS_OK, &copied); }"),
     ]),
    ("a token that cannot be confirmed counts as a wrong guess", "04e13050",
     "tests/unit/httpd/test_access", "test_access_unconfirmed_tokens_are_not_counted", [
         ("httpd/backend/auth/access.c",
          "if (request->knowledge != KNOWLEDGE_CURRENT) return access_deny_invalid(",
          "if (request->knowledge == KNOWLEDGE_LOCAL) return access_deny_invalid("),
     ]),
    ("a restarted storaged lets leases expire without a barrier", "fe6a2ae6",
     "tests/unit/raftd/whole/raftd_test_lease_races", "test_restart_of_storaged_cancels_the_barrier", [
         ("raftd/requests/lease_barrier.c",
          "if (storaged->boot_epoch != barrier->call_epoch)", "if (false)"),
         ("storaged/serve/expiry.c",
          "poll->may_save); lease_times_on_barrier(expiry->times, expiry->passed_ms);",
          "poll->may_save); "
          "lease_times_on_barrier(expiry->times, expiry->due_route.server ? expiry->passed_ms : UINT64_MAX);"),
     ]),
    ("leases outlive their time because each poll waits three times", "334ca25f",
     "tests/unit/raftd/whole/raftd_test_lease_races", "test_poll_waits_for_the_whole_log", [
         ("raftd/requests/leases.c",
          "if (!may_age || leases->poll ||",
          "if (!may_age || leases->poll || feed_applied_index(leases->options.feed) < leases->report_index ||"),
         ("raftd/requests/leases.c", ".index_min = leases->poll_index,", ".index_min = raft->terms.last_index,"),
     ]),
    ("a page is verified at most once in each process", "3faab9a5",
     "tests/unit/storaged/storaged_test_rot", "test_rot_leaf_that_this_process_wrote_gets_no_new_checksum", [
         ("storaged/tree/pager_verify.c",
          "const uint8_t *page = frame->bytes;",
          "const uint8_t *page = frame->bytes; if (pager->sound[ref.number]) return NULL;"),
     ]),
    ("a record in a damaged page is reported as missing", "d17de4b6",
     "tests/unit/storaged/storaged_test_damaged_pages", "test_damaged_page_changes_no_reply", [
         ("storaged/tree/pager.c", "pager->failed_reads++;", ""),
         ("storaged/serve/expiry.c",
          "if (locks_fence(expiry->store, lease->id, &reply->fence) < 0) return -EBADMSG;",
          "(void)locks_fence(expiry->store, lease->id, &reply->fence);"),
     ]),
    ("an HTTP client that has left later holds the lock", "d4dc7f74",
     "tests/unit/httpd/test_locks", "test_locks_that_are_free_are_not_given_to_disconnected_clients", [
         ("httpd/api/locks.c", "!(data->wait_ms && request_is_disconnected(request)))", "true)"),
     ]),
    ("a leader whose storaged crashes in a loop does not hand over", "209948a2",
     "tests/unit/raftd/whole/raftd_test_health", "test_leader_whose_storaged_crashes_in_a_loop_hands_over", [
         ("raftd/replication/feed.c", "feed->outages_ms + now_ms", "now_ms"),
     ]),
    ("a damaged leader hands over to members that cannot take over", "41494451",
     "tests/system/damage/repair.py", "SeveralStores.test_intact_node_needs_a_snapshot", [
         ("raftd/handover.c", "if (!can_take_over(raftd, successor))", "if (!successor)"),
         ("raftd/handover.c", "(!is_useless || now_ms < handover->next_damaged_ms)", "!is_useless"),
         ("raftd/replication/snapshot_out.c", "|| out->has_met_damage", ""),
     ]),
    ("connections between nodes close after a second of silence", "e554b6de",
     "tests/system/cluster/slow_links.py", "Stalls.test_stall_within_the_election_timeout_closes_no_connection", [
         ("raftd/raftd.c", "timeouts_silence_ms(raftd->config->election_timeout_ms),", "1000,"),
         ("raftd/peers/ping.c", "peer->number != peer->peers->snapshot_receiver)", "true)"),
         ("raftd/replication/snapshot_in.c",
          "if (in->from == from && !consensus_raft(in->options.consensus)->leader)", "if (false)"),
     ]),
    ("a node is open again after a power loss", "32d5a98b",
     "tests/unit/storaged/storaged_test_tokens", "test_tokens_are_checkpointed_at_once", [
         ("storaged/store/checkpointer.c",
          "store_tokens_index(checkpointer->store) > checkpointer->tokens_index", "false"),
     ]),
    ("a member forgets in a power loss that it can be repaired", "47b03d2d",
     "tests/unit/raftd/whole/raftd_test_member_edits", "test_second_voter_is_noted_durably", [
         ("raftd/consensus/log.c", '(void)file_sync_name("raft.replicated", DATADIR_REPLICATED_PATH);', ""),
     ]),
    ("followers redirect to a leader without httpd", "9a8fe740",
     "tests/unit/raftd/whole/raftd_test_health", "test_leader_without_httpd_hands_over_to_a_member_with_one", [
         ("raftd/handover.c", "transfer_if_without_httpd(raftd);", ""),
     ]),
    ("a vote is not saved", None,
     "tests/unit/raftd/raftd_test_consensus_snapshot", "test_consensus_keeps_its_vote_after_a_crash", [
         ("raftd/consensus/consensus.c",
          "consensus->hard_state.raft = consensus->raft.hard_state;",
          "consensus->hard_state.raft.term = consensus->raft.hard_state.term;"),
     ]),
    ("a slow leader steps down among slow followers", "c8ea9a5c",
     "tests/unit/scenarios/conure-scenario", "tests/unit/scenarios/slow_leader.txt", [
         ("raftd/core/roles.c", "if (is_disk_hung(raft))", "if (raft->disk_ms >= raft->timing.disk_ms)"),
     ]),
    ("a repair takes a snapshot without acknowledged entries", None,
     "tests/unit/raftd/whole/raftd_test_repair_offer", "test_snapshot_for_a_repair_contains_the_whole_log", [
         ("raftd/replication/repair.c",
          "snapshot_wanted_message(consensus_raft(repair->consensus)->terms.last_index));",
          "snapshot_wanted_message(feed_applied_index(repair->feed)));"),
     ]),
    ("a call for a chunk gets no reply if its scan is closed", None,
     "tests/unit/storaged/storaged_test_long_reads", "test_long_call_is_answered_if_its_scan_is_closed", [
         ("storaged/serve/scans.c", "if (session->work.is_queued) answer_status(", "if (false) answer_status("),
     ]),
    ("a result in storaged's queue counts as delivered", None,
     "tests/unit/storaged/storaged_test_answers", "test_answers_behind_a_full_socket_are_left_to_raftd", [
         ("storaged/serve/answers.c", "&& bus_server_deliver(server, call.front))", ")"),
     ]),
]
