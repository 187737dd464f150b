/* What raftd finds out about itself and the other members (raftd/health/), and when it hands over. */
#include "tests/unit/raftd/whole/world.h"

#include "common/datadir.h"
#include "common/file.h"
#include "raftd/consensus/private.h"

#include <sys/stat.h>
#include <unistd.h>

static const struct health *const found = &raftd.health;

/* Both other members report this for so long. */
static void report(uint16_t health, uint64_t applied_index, uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STEP_MS) {
        for (uint64_t number = OTHER; number <= OTHER + 1; number++)
            events_on_state(&raftd, number,
                            &(struct peer_state){.health = health, .applied_index = applied_index});
        world_advance(STEP_MS);
    }
}

START_TEST(test_lone_node_has_no_others_and_probes_nothing)
{
    world_start(1);
    world_advance(HEALTH_REPORT_MS_MAX);
    ck_assert_uint_eq(found->others, OTHERS_NONE);
    ck_assert(!loop_timer_is_set(&raftd.health.timer));
    world_stop();
}
END_TEST

START_TEST(test_others_may_serve_unless_they_have_just_denied_it)
{
    world_start(3);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE);
    report(PROTO_STATUS_NO_SPACE, 0, STEP_MS);
    world_advance(HEALTH_REPORT_MS_MAX - STEP_MS);
    ck_assert_uint_eq(found->others, OTHERS_UNABLE);
    world_advance(1);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE);
    world_stop();
}
END_TEST

/* The members hear no pre-votes, and go on reporting good health. */
START_TEST(test_followers_of_a_leader_that_has_stepped_down_cannot_serve)
{
    world_start(3);
    members.are_silent = true;
    while (core()->leader)
        report(PROTO_STATUS_OK, 0, STEP_MS);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE); /* so far, it may be a partition */
    report(PROTO_STATUS_OK, 0, STEP_MS);
    ck_assert_uint_eq(found->others, OTHERS_UNABLE);
    world_advance(HEALTH_REPORT_MS_MAX);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE); /* their reports no longer arrive */
    report(PROTO_STATUS_OK, 0, STEP_MS);
    ck_assert_uint_eq(found->others, OTHERS_UNABLE);
    events_on_message(&raftd, &(struct raft_message){.type = RAFT_PREVOTE_REPLY,
                                                     .from = OTHER,
                                                     .to = core()->self,
                                                     .term = core()->hard_state.term + 1});
    world_settle();
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE); /* they have elected another leader */
    world_stop();
}
END_TEST

/* The second follower has a longer timeout than this node. */
START_TEST(test_a_follower_believes_its_leader_that_it_has_stepped_down)
{
    world_start(3);
    members.are_silent = true;
    members_lead(core()->hard_state.term + 1);
    while (core()->leader)
        report(PROTO_STATUS_OK, 0, STEP_MS);
    report(PROTO_STATUS_OK, 0, STEP_MS);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE);
    events_on_state(
        &raftd, OTHER,
        &(struct peer_state){.health = PROTO_STATUS_UNAVAILABLE, .conditions = IS(no_leader)});
    world_settle();
    ck_assert_uint_eq(found->others, OTHERS_UNABLE);
    world_stop();
}
END_TEST

START_TEST(test_lag_is_measured_against_the_others)
{
    world_start(3);
    report(PROTO_STATUS_OK, storaged.applied_index, 6 * ELECTION_MS);
    ck_assert_uint_eq(found->own.conditions, 0);
    uint64_t ahead = storaged.applied_index + 1;
    report(PROTO_STATUS_OK, ahead, 4 * ELECTION_MS - STEP_MS);
    ck_assert_uint_eq(found->own.conditions, 0);
    report(PROTO_STATUS_OK, ahead, STEP_MS);
    ck_assert_uint_eq(found->own.conditions, IS(lagging));
    ck_assert_uint_eq(found->own.health, PROTO_STATUS_UNAVAILABLE);
    ck_assert_uint_eq(status_of(call_propose(1, 16)), PROTO_STATUS_OK);
    ck_assert_uint_eq(found->own.conditions, 0);
    world_stop();
}
END_TEST

static void report_hash(uint64_t member, uint8_t hash)
{
    events_on_state(&raftd, member,
                    &(struct peer_state){.applied_index = storaged.applied_index, .hash = {hash}});
}

START_TEST(test_leader_that_differs_hands_over_and_serves_nothing)
{
    world_start(3);
    world_advance(HEALTH_REPORT_MS_MAX);
    report_hash(OTHER, 1);
    world_advance(HEALTH_DISPUTE_MS);
    ck_assert_uint_eq(found->own.conditions, IS(state_disputed));
    ck_assert_uint_eq(health_mismatch_index(found), storaged.applied_index);
    ck_assert(!core()->transfer_to && writes_are_accepted(&raftd.writes));
    report_hash(OTHER + 1, 1);
    world_settle();
    ck_assert_uint_eq(found->own.conditions, IS(state_differs));
    ck_assert(core()->transfer_to && !writes_are_accepted(&raftd.writes));
    snapshot_out_begin(raftd.snapshot_out, OTHER);
    ck_assert_uint_eq(snapshot_out_receiver(raftd.snapshot_out), 0);
    world_stop();
}
END_TEST

static bool sends_snapshot(void)
{
    world_settle();
    snapshot_out_begin(raftd.snapshot_out, OTHER + 1);
    return snapshot_out_receiver(raftd.snapshot_out);
}

START_TEST(test_disputed_state_is_not_copied_until_the_opponent_has_stopped)
{
    world_start(3);
    world_advance(HEALTH_REPORT_MS_MAX);
    ck_assert(sends_snapshot());
    for (unsigned i = 0; i < 3; i++) {
        report_hash(OTHER, 1);
        ck_assert(!sends_snapshot());
        world_advance(HEALTH_DISPUTE_MS);
    }
    world_advance(1);
    ck_assert(sends_snapshot());
    world_stop();
}
END_TEST

START_TEST(test_member_that_differs_is_no_successor)
{
    world_start(3);
    world_advance(HEALTH_REPORT_MS_MAX);
    report_hash(OTHER + 1, 0);
    report_hash(OTHER, 1);
    ck_assert_uint_eq(found->differences, 1);
    members.down = 1u << (OTHER + 1);
    world_advance(2 * HEALTH_DISPUTE_MS);
    ck_assert_uint_eq(found->own.conditions, 0);
    ck_assert_uint_eq(changes_successor(raftd.changes), 0);
    world_stop();
}
END_TEST

static bool differs(void)
{
    world_settle();
    return found->own.conditions & IS(state_differs);
}

START_TEST(test_verdict_of_another_member_is_believed)
{
    world_start(3);
    ck_assert(!differs());
    events_on_diverged(&raftd, OTHER, storaged.applied_index);
    ck_assert(differs());
    world_stop();
}
END_TEST

START_TEST(test_verdict_ends_only_when_the_store_is_replaced)
{
    world_start(3);
    events_on_diverged(&raftd, OTHER, storaged.applied_index);
    for (unsigned restarts = 0; restarts < 2; restarts++) {
        world_advance(HEALTH_REPORT_MS_MAX);
        report_hash(OTHER, 0);
        report_hash(OTHER + 1, 0);
        ck_assert(differs() && file_is_present(DATADIR_DIFFERS_PATH));
        world_restart();
    }
    world_advance(HEALTH_REPORT_MS_MAX);
    feed_on_installed(raftd.feed);
    events_on_diverged(&raftd, OTHER, storaged.applied_index); /* it was on its way */
    ck_assert(!differs() && !file_is_present(DATADIR_DIFFERS_PATH));
    events_on_diverged(&raftd, OTHER, storaged.applied_index + 1);
    ck_assert(differs());
    world_stop();
}
END_TEST

START_TEST(test_mark_is_written_as_soon_as_possible_and_outlasts_other_conditions)
{
    world_start(3);
    ck_assert_int_eq(mkdir(DATADIR_DIFFERS_PATH ".new", 0700), 0);
    events_on_diverged(&raftd, OTHER, storaged.applied_index);
    ck_assert(differs() && !file_is_present(DATADIR_DIFFERS_PATH));
    ck_assert_int_eq(rmdir(DATADIR_DIFFERS_PATH ".new"), 0);
    world_advance(HEALTH_MARK_RETRY_MS);
    ck_assert(file_is_present(DATADIR_DIFFERS_PATH));
    events_on_contradiction(&raftd, 1, 1, 2);
    world_settle();
    ck_assert(file_is_present(DATADIR_DIFFERS_PATH));
    world_stop();
}
END_TEST

/* The log of this world is never slow, so the test edits what the core knows of it, for one flush. No
 * successor takes over, so the transfer ends after an election timeout. */
static bool hands_over(uint64_t own_ms, uint64_t second_ms, uint64_t third_ms)
{
    struct raft *raft = (struct raft *)(uintptr_t)core();
    events_on_state(&raftd, OTHER, &(struct peer_state){.sync_ms = second_ms});
    events_on_state(&raftd, OTHER + 1, &(struct peer_state){.sync_ms = third_ms});
    raft->disk_ms = own_ms;
    raftd_flush(&raftd);
    raft->disk_ms = 0;
    bool has_begun = raft->transfer_to != 0;
    world_advance(2 * ELECTION_MS);
    return has_begun;
}

START_TEST(test_slow_leader_hands_over_to_a_faster_quorum_and_later_each_time)
{
    const uint64_t lasting_ms = PACE_LASTING * ELECTION_MS;
    world_start(3);
    ck_assert(!hands_over(lasting_ms, lasting_ms / 2, lasting_ms / 2));
    ck_assert(!hands_over(lasting_ms, 0, lasting_ms));
    for (unsigned i = 0; i <= HANDOVER_DOUBLINGS_MAX + 1; i++) {
        uint64_t needed_ms = lasting_ms << MIN(i, HANDOVER_DOUBLINGS_MAX);
        ck_assert(!hands_over(needed_ms - 1, 0, 0));
        ck_assert(hands_over(needed_ms, 0, 0));
    }
    world_advance(HANDOVER_FORGET_MS);
    ck_assert(hands_over(lasting_ms, 0, 0));
    world_stop();
}
END_TEST

/* No single outage is long enough. */
START_TEST(test_leader_whose_storaged_crashes_in_a_loop_hands_over)
{
    world_start(3);
    for (unsigned crashes = 0; !raftd.handover.next_ms; crashes++) {
        ck_assert_uint_le(crashes, ELECTION_MS / STEP_MS);
        storaged_stop();
        report(PROTO_STATUS_OK, 0, STEP_MS);
        storaged_start_again();
    }
    world_stop();
}
END_TEST

static void receive_steady_sample(uint64_t from)
{
    struct buffer message = {0};
    struct message_list samples;
    node_samples_begin(&message);
    node_samples_add(&message, &(struct node_sample){.time_ms = 60000});
    struct wire_reader body = wire_reader_of(message.bytes, message.length);
    ck_assert_int_eq(node_samples_decode(&body, &samples), 0);
    nodes_on_samples(raftd.nodes, from, samples);
    buffer_free(&message);
}

START_TEST(test_leader_without_httpd_hands_over_to_a_member_with_one)
{
    world_start(3);
    config.follower_mode = FOLLOWER_REDIRECT;
    report(PROTO_STATUS_OK, 0, 4 * NODE_SAMPLE_MS);
    ck_assert_uint_eq(core()->transfer_to, 0);
    receive_steady_sample(3);
    for (unsigned i = 0; i < 10 && !core()->transfer_to; i++)
        report(PROTO_STATUS_OK, 0, STEP_MS);
    ck_assert_uint_eq(core()->transfer_to, 3);
    world_stop();
}
END_TEST

/* A node has no member number while it waits for its seeds. After that, the next sample of another
 * member may arrive before its own. */
START_TEST(test_httpd_counts_as_steady_after_a_late_bootstrap)
{
    world_start(3);
    config.follower_mode = FOLLOWER_REDIRECT;
    report(PROTO_STATUS_OK, 0, 4 * NODE_SAMPLE_MS);
    uint64_t self = core()->self;
    raftd.consensus->raft.self = 0;
    nodes_on_own(raftd.nodes, &(struct node_sample){.time_ms = 60000});
    raftd.consensus->raft.self = self;
    receive_steady_sample(3);
    report(PROTO_STATUS_OK, 0, NODE_SAMPLE_MS);
    ck_assert_uint_eq(raftd.handover.next_ms, 0);
    world_advance(2 * NODE_SAMPLE_MS);
    ck_assert(!nodes_has_steady_httpd(raftd.nodes, self));
    world_stop();
}
END_TEST

/* A removal moves each later member to the position of another one. */
START_TEST(test_steady_httpd_is_remembered_when_members_change)
{
    world_start(4);
    world_advance(10 * NODE_SAMPLE_MS);
    ck_assert(!nodes_has_steady_httpd(raftd.nodes, 3));
    receive_steady_sample(3);
    ck_assert_uint_eq(status_of(call_remove(OTHER)), PROTO_STATUS_OK);
    receive_steady_sample(4);
    ck_assert(nodes_has_steady_httpd(raftd.nodes, 3));
    world_stop();
}
END_TEST

UNIT_MAIN("health", test_leader_whose_storaged_crashes_in_a_loop_hands_over,
          test_lone_node_has_no_others_and_probes_nothing,
          test_others_may_serve_unless_they_have_just_denied_it,
          test_followers_of_a_leader_that_has_stepped_down_cannot_serve,
          test_a_follower_believes_its_leader_that_it_has_stepped_down,
          test_lag_is_measured_against_the_others,
          test_leader_that_differs_hands_over_and_serves_nothing,
          test_member_that_differs_is_no_successor,
          test_disputed_state_is_not_copied_until_the_opponent_has_stopped,
          test_verdict_of_another_member_is_believed,
          test_verdict_ends_only_when_the_store_is_replaced,
          test_mark_is_written_as_soon_as_possible_and_outlasts_other_conditions,
          test_slow_leader_hands_over_to_a_faster_quorum_and_later_each_time,
          test_leader_without_httpd_hands_over_to_a_member_with_one,
          test_httpd_counts_as_steady_after_a_late_bootstrap,
          test_steady_httpd_is_remembered_when_members_change)
