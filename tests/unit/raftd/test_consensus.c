#include "tests/unit/raftd/consensus_node.h"

/* ---- tests ---- */

/* A new leader replaces entries that are being written. The end of the write is reported while the
 * update of the core is being carried out. */
START_TEST(test_consensus_replaces_entries_while_they_are_written)
{
    enter_cluster();
    for (uint64_t round = 1; round <= 50; round++) {
        uint64_t term = 2 * round, base = 3 * (round - 1);
        uint64_t base_term = round == 1 ? 0 : term - 1;
        ck_assert_int_eq(append(LEADER, term, base, base_term, 5, base), 0);
        consensus_flush(consensus); /* the write begins */
        ck_assert_int_eq(append(OTHER, term + 1, base, base_term, 3, base), 0);
        ck_assert_uint_eq(truncated_from, base + 1);
        check_log(base + 3);
        if (round % 2)
            wait_persisted(base + 3);
    }
    wait_persisted(150);
    check_log(150);
    teardown();
}
END_TEST

START_TEST(test_consensus_acknowledges_only_durable_entries)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 3, 0), 0);
    ck_assert_uint_eq(sent_count, 0); /* no acknowledgement yet */
    wait_persisted(3);
    ck_assert_int_eq(sent_last.type, RAFT_APPEND_REPLY);
    ck_assert(sent_last.ok);
    ck_assert_uint_eq(sent_last.index, 3);
    ck_assert_uint_eq(consensus_apply_index(consensus), 0);
    ck_assert_int_eq(append(LEADER, 1, 3, 1, 0, 2), 0);
    ck_assert_uint_eq(consensus_apply_index(consensus), 2);
    teardown();
}
END_TEST

START_TEST(test_consensus_reports_a_leader_that_contradicts_committed_entries)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 3, 2), 0);
    wait_persisted(3);
    ck_assert_int_eq(append(OTHER, 2, 2, 1, 1, 0), 0); /* replaces entry 3, which may be lost */
    ck_assert_uint_eq(contradiction.index, 0);
    ck_assert_int_eq(append(OTHER, 2, 1, 1, 1, 0), 0); /* entry 2 is committed */
    ck_assert_uint_eq(contradiction.index, 2);
    ck_assert_uint_eq(contradiction.own_term, 1);
    ck_assert_uint_eq(contradiction.leader_term, 2);
    ck_assert_uint_eq(consensus_apply_index(consensus), 2);
    teardown();
}
END_TEST

/* The leader knows what this node acknowledged before its disk was restored from an older copy. */
START_TEST(test_consensus_tells_the_leader_that_it_has_lost_entries)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 3, 0), 0);
    wait_persisted(3);
    struct raft_message heartbeat = {
        .type = RAFT_HEARTBEAT, .from = LEADER, .to = self(), .term = 1, .index = 3, .log_term = 1};
    consensus_message(consensus, &heartbeat);
    ck_assert_int_eq(sent_last.type, RAFT_HEARTBEAT_REPLY);
    ck_assert(sent_last.ok);
    heartbeat.index = 4;
    consensus_message(consensus, &heartbeat);
    ck_assert(!sent_last.ok);
    ck_assert(raft_lacks_entries(consensus_raft(consensus)));
    teardown();
}
END_TEST

/* A node that is alone needs no timer while it leads, but must lead again after a message with a
 * higher term. */
START_TEST(test_consensus_single_node_leads_again_after_it_was_deposed)
{
    setup(true);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    wait_persisted(1);
    ck_assert(consensus_is_leader(consensus));
    struct raft_message message = {
        .type = RAFT_HEARTBEAT, .from = OTHER, .to = self(), .term = 100};
    consensus_message(consensus, &message);
    ck_assert(!consensus_is_leader(consensus));
    wait_for_role(RAFT_LEADER);
    ck_assert_uint_gt(consensus_raft(consensus)->hard_state.term, 100);
    teardown();
}
END_TEST

START_TEST(test_consensus_only_an_empty_node_leaves_its_cluster)
{
    static const uint8_t other[16] = {8};
    setup(true);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    wait_persisted(1);
    uint64_t number = self();
    ck_assert_uint_eq(invite(cluster, "node9").status, PROTO_STATUS_REFUSED);
    ck_assert(consensus_is_running(consensus));
    /* An old member with a new disk. */
    struct invite wiped = {.number = number + 1, .node_id = "node2"};
    struct invited invited;
    consensus_invited(consensus, &wiped, false, &invited);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
    ck_assert(consensus_is_running(consensus));
    invited = invite(cluster, "node2");
    ck_assert_uint_eq(invited.status, PROTO_STATUS_OK);
    /* Clusters that invited it before may know the old one. */
    ck_assert_uint_ne(invited.number, number);
    ck_assert(!consensus_is_running(consensus));
    /* The store contains an entry of the old cluster. */
    ck_assert_int_eq(place(1, 1), CONSENSUS_EMPTY_STORE);
    ck_assert_uint_eq(invite(cluster, "node2").status, PROTO_STATUS_OK); /* a repeated invitation */
    ck_assert_uint_eq(invite(other, "node2").status, PROTO_STATUS_UNAVAILABLE);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    ck_assert(consensus_is_running(consensus) && !consensus_is_leader(consensus));
    ck_assert_int_eq(memcmp(consensus_identity(consensus)->cluster_id, cluster, 16), 0);
    ck_assert_uint_eq(self(), invited.number);
    ck_assert_uint_eq(log_last_index(consensus_log(consensus)), 0);
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 1, 0), 0);
    wait_persisted(1);
    ck_assert_uint_eq(invite(other, "node2").status, PROTO_STATUS_REFUSED); /* it has data now */
    teardown();
}
END_TEST

/* Anybody who knows the cluster id, which GET /status shows, can send an invitation. */
START_TEST(test_consensus_member_refuses_invitations_without_its_number)
{
    struct invite forged = {.lost_index = 9, .node_id = "node2"};
    struct invited invited;
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 1, 1), 0);
    wait_persisted(1);
    uint64_t number = self();
    memcpy(forged.cluster_id, cluster, sizeof(forged.cluster_id));
    for (uint64_t guess = 0; guess < 2; guess++) {
        forged.number = guess;
        consensus_invited(consensus, &forged, false, &invited);
        ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
        ck_assert_uint_eq(invited.number, 0);
        ck_assert(consensus_is_running(consensus) && self() == number);
    }
    forged.number = number;
    forged.lost_index = 0;
    consensus_invited(consensus, &forged, false, &invited);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(invited.number, number);
    teardown();
}
END_TEST

START_TEST(test_consensus_removed_node_returns_as_a_new_member)
{
    struct invite again = {.node_id = "node2"};
    struct invited invited;
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 1, 1), 0);
    wait_persisted(1);
    uint64_t number = self();
    memcpy(again.cluster_id, cluster, sizeof(again.cluster_id));
    /* It is still a member; another node runs under its id; the invitation is to another cluster. */
    struct invite refused[] = {again, again, again};
    refused[0].number = number;
    refused[1].number = number + 1;
    refused[2].cluster_id[0] ^= 1;
    for (unsigned i = 0; i < sizeof(refused) / sizeof(*refused); i++) {
        consensus_invited(consensus, &refused[i], true, &invited);
        ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
        ck_assert(consensus_is_running(consensus) && self() == number);
    }
    consensus_invited(consensus, &again, true, &invited);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_OK);
    ck_assert(invited.number == self() && invited.number != number);
    ck_assert_uint_eq(log_last_index(consensus_log(consensus)), 1);
    teardown();
}
END_TEST

START_TEST(test_consensus_own_cluster_with_a_command_is_kept)
{
    uint64_t first;
    setup(true);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    wait_persisted(1);
    ck_assert_int_eq(
        consensus_propose(consensus, &(struct bytes){(const uint8_t *)"x", 1}, 1, &first),
        RAFT_DONE);
    struct invited invited = invite(cluster, "node2");
    ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
    ck_assert_ptr_nonnull(strstr(invited.reason, "data"));
    ck_assert(consensus_is_leader(consensus));
    wait_persisted(first);
    teardown();
}
END_TEST

/* ---- the time in the log ---- */

struct clocks {
    uint64_t count, last_index, last_ms;
};

static bool count_clock(void *context, const struct record *record)
{
    struct clocks *clocks = context;
    if (record->kind != ENTRY_CLOCK)
        return true;
    uint64_t ms = wire_load_u64(record->data);
    ck_assert_uint_eq(record->data_bytes, 8);
    ck_assert(!clocks->count || ms - clocks->last_ms >= CONSENSUS_CLOCK_MS);
    *clocks = (struct clocks){clocks->count + 1, record->index, ms};
    return true;
}

static struct clocks clocks_in_log(void)
{
    struct clocks clocks = {0};
    struct log *log = consensus_log(consensus);
    ck_assert_int_eq(log_read(log, 1, log_last_index(log), count_clock, &clocks), 0);
    return clocks;
}

static uint64_t propose_two(void)
{
    const struct bytes commands[] = {{(const uint8_t *)"x", 1}, {(const uint8_t *)"y", 1}};
    uint64_t first;
    ck_assert_int_eq(consensus_propose(consensus, commands, 2, &first), RAFT_DONE);
    ck_assert_uint_eq(first + 1, log_last_index(consensus_log(consensus)));
    return first;
}

/* Each term begins with the time. A later one precedes the commands of a batch, and its index is not
 * that of a command. */
START_TEST(test_consensus_log_contains_the_time)
{
    uint64_t begin_ms = clock_wall_ms(), until_ms = clock_monotonic_ms() + WAIT_MS, first;
    setup(true);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    ck_assert_uint_eq(clocks_in_log().count, 1);
    do {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        consensus_flush(consensus);
        loop_turn(loop, 10);
        first = propose_two();
    } while (clocks_in_log().count < 2);
    struct clocks clocks = clocks_in_log();
    ck_assert_uint_eq(clocks.last_index, first - 1);
    ck_assert(clocks.last_ms >= begin_ms + CONSENSUS_CLOCK_MS && clocks.last_ms <= clock_wall_ms());
    wait_persisted(first + 1);
    teardown();
}
END_TEST

static bool find_last_clock(void *context, const struct record *record)
{
    struct clocks *clocks = context;
    if (record->kind == ENTRY_CLOCK)
        *clocks = (struct clocks){clocks->count + 1, record->index, wire_load_u64(record->data)};
    return true;
}

/* The time that is written before a new command, even if it is the same as the last one. */
static uint64_t time_of_next_command(void)
{
    uint64_t until_ms = clock_monotonic_ms() + 2 * CONSENSUS_CLOCK_MS;
    struct clocks clocks = {0};
    struct log *log = consensus_log(consensus);
    while (clock_monotonic_ms() < until_ms) {
        consensus_flush(consensus);
        loop_turn(loop, 10);
    }
    uint64_t first = propose_two();
    ck_assert_int_eq(log_read(log, 1, log_last_index(log), find_last_clock, &clocks), 0);
    ck_assert_uint_eq(clocks.last_index, first - 1);
    return clocks.last_ms;
}

/* The clock is set back, or another leader's clock was fast. storaged or the log know the last time. */
START_TEST(test_consensus_time_never_decreases)
{
    uint64_t fast_ms = clock_wall_ms() + 3600 * 1000;
    setup(true);
    consensus_on_store_clock(consensus, fast_ms);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    ck_assert_uint_eq(time_of_next_command(), fast_ms);
    consensus_on_store_clock(consensus, 0);
    ck_assert_uint_eq(time_of_next_command(), fast_ms);
    wait_persisted(log_last_index(consensus_log(consensus)));
    crash_and_reopen();
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    ck_assert_uint_eq(time_of_next_command(), fast_ms);
    wait_persisted(log_last_index(consensus_log(consensus)));
    teardown();
}
END_TEST

/* Adds two members that do not vote, so that this node continues to lead. */
static void add_learners(void)
{
    struct membership membership = *consensus_membership(consensus);
    for (unsigned i = 1; i < 3; i++) {
        membership.numbers[i] = LEADER + i;
        membership.servers[i] = (struct raft_server){.raft_address = "h:1", .http_url = "u"};
        snprintf(membership.servers[i].id, sizeof(membership.servers[i].id), "other%u", i);
    }
    membership.count = 3;
    ck_assert_int_eq(consensus_propose_members(consensus, &membership), RAFT_DONE);
}

START_TEST(test_consensus_time_is_that_of_most_clocks)
{
    const uint64_t minutes_ms = 5 * 60 * 1000;
    setup(true);
    ck_assert_int_eq(place(0, 0), CONSENSUS_FEED);
    wait_persisted(1);
    add_learners();
    consensus_on_clock(consensus, LEADER + 1, clock_wall_ms() + minutes_ms);
    ck_assert_uint_lt(time_of_next_command(), clock_wall_ms() + 1); /* one against one */
    consensus_on_clock(consensus, LEADER + 2, clock_wall_ms() - minutes_ms);
    ck_assert_uint_lt(time_of_next_command(), clock_wall_ms() + 1);
    consensus_on_clock(consensus, LEADER + 2, clock_wall_ms() + minutes_ms + 10);
    uint64_t before_ms = clock_wall_ms(), time_ms = time_of_next_command();
    ck_assert_uint_ge(time_ms, before_ms + minutes_ms - 1000);
    ck_assert_uint_le(time_ms, clock_wall_ms() + minutes_ms + 10);
    wait_persisted(log_last_index(consensus_log(consensus)));
    teardown();
}
END_TEST

START_TEST(test_consensus_new_connections_revive_no_lost_leader)
{
    enter_cluster();
    ck_assert_int_eq(append(LEADER, 1, 0, 0, 1, 0), 0);
    wait_persisted(1);
    sent_count = 0;
    consensus_answer_again(consensus, OTHER);
    ck_assert_uint_eq(sent_count, 0);
    consensus_answer_again(consensus, LEADER);
    ck_assert_uint_eq(sent_count, 1);
    consensus_on_process_ended(consensus, LEADER);
    consensus_answer_again(consensus, LEADER);
    ck_assert_uint_eq(consensus_raft(consensus)->leader, 0);
    teardown();
}
END_TEST

UNIT_MAIN("consensus", test_consensus_new_connections_revive_no_lost_leader,
          test_consensus_replaces_entries_while_they_are_written,
          test_consensus_acknowledges_only_durable_entries,
          test_consensus_reports_a_leader_that_contradicts_committed_entries,
          test_consensus_tells_the_leader_that_it_has_lost_entries,
          test_consensus_single_node_leads_again_after_it_was_deposed,
          test_consensus_only_an_empty_node_leaves_its_cluster,
          test_consensus_member_refuses_invitations_without_its_number,
          test_consensus_removed_node_returns_as_a_new_member,
          test_consensus_own_cluster_with_a_command_is_kept, test_consensus_log_contains_the_time,
          test_consensus_time_never_decreases, test_consensus_time_is_that_of_most_clocks)
