/* What raftd finds out about itself and the other members (raftd/fitness.h). */
#include "tests/unit/raftd/whole/world.h"

static const struct availability_fitness *const found = &raftd.fitness.current;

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
    world_advance(FITNESS_REPORT_MS_MAX);
    ck_assert_uint_eq(found->others, OTHERS_NONE);
    ck_assert(!loop_timer_is_set(&raftd.fitness.timer));
    world_stop();
}
END_TEST

START_TEST(test_others_may_serve_unless_they_have_just_denied_it)
{
    world_start(3);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE);
    report(PROTO_STATUS_NO_SPACE, 0, STEP_MS);
    world_advance(FITNESS_REPORT_MS_MAX - STEP_MS);
    ck_assert_uint_eq(found->others, OTHERS_UNABLE);
    world_advance(1);
    ck_assert_uint_eq(found->others, OTHERS_MAY_SERVE);
    world_stop();
}
END_TEST

START_TEST(test_lag_is_measured_against_the_others)
{
    world_start(3);
    report(PROTO_STATUS_OK, storaged.applied_index, 3 * ELECTION_MS);
    ck_assert_str_eq(found->ailment.code, "");
    uint64_t ahead = storaged.applied_index + 1;
    report(PROTO_STATUS_OK, ahead, ELECTION_MS - STEP_MS);
    ck_assert_str_eq(found->ailment.code, "");
    report(PROTO_STATUS_OK, ahead, STEP_MS);
    ck_assert_str_eq(found->ailment.code, reason_lagging);
    ck_assert_uint_eq(raftd.fitness.health, PROTO_STATUS_UNAVAILABLE);
    ck_assert_uint_eq(status_of(call_propose(1, 16)), PROTO_STATUS_OK);
    ck_assert_str_eq(found->ailment.code, "");
    world_stop();
}
END_TEST

START_TEST(test_other_state_is_an_ailment)
{
    world_start(3);
    state_check_on_diverged(raftd.state_check, 1);
    world_settle();
    ck_assert_str_eq(found->ailment.code, reason_state_differs);
    world_stop();
}
END_TEST

/* The log of this world is never slow, so the test edits what the core knows of it, for one flush. */
START_TEST(test_leader_hands_over_if_only_its_disk_is_late)
{
    world_start(3);
    report(PROTO_STATUS_OK, 0, STEP_MS);
    struct raft *raft = (struct raft *)(uintptr_t)core();
    raft->disk_ms = ELECTION_MS;
    raftd_flush(&raftd);
    ck_assert_str_eq(found->ailment.code, "");
    ck_assert_uint_eq(raft->transfer_to, 0);
    raft->persisted_index--;
    raftd_flush(&raftd);
    raft->persisted_index++;
    ck_assert_str_eq(found->ailment.code, reason_disk_slow);
    ck_assert_uint_ne(raft->transfer_to, 0);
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

UNIT_MAIN("fitness", test_lone_node_has_no_others_and_probes_nothing,
          test_others_may_serve_unless_they_have_just_denied_it,
          test_lag_is_measured_against_the_others, test_other_state_is_an_ailment,
          test_leader_hands_over_if_only_its_disk_is_late,
          test_leader_without_httpd_hands_over_to_a_member_with_one,
          test_steady_httpd_is_remembered_when_members_change)
