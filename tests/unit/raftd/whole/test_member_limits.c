/* The limits of the membership and of its changes. */
#include "tests/unit/raftd/whole/world.h"

#include "raftd/members/quorum_check.h"

#include <string.h>

/* Returns the number of members at which a further one is refused. A removal frees a slot for it. */
static unsigned fill_cluster(const char *reason)
{
    unsigned number = OTHER;
    struct call *call;
    world_start(1);
    while (status_of(call = call_join(number)) == PROTO_STATUS_OK)
        number++;
    ck_assert_uint_eq(call->status, PROTO_STATUS_REFUSED);
    ck_assert_msg(strstr(call->reason, reason), "%s", call->reason);
    ck_assert_uint_eq(status_of(call_remove(OTHER)), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call_join(number)), PROTO_STATUS_OK);
    return consensus_membership(raftd.consensus)->count;
}

START_TEST(test_number_of_members)
{
    ck_assert_uint_eq(fill_cluster("already has the maximum number"), RAFT_MEMBERS_MAX);
    /* An election has the most messages (RAFT_MESSAGES_MAX). */
    ck_assert_uint_eq(status_of(call_remove(OTHER + 1)), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call_join(OTHER)), PROTO_STATUS_OK);
    members_lead(core()->hard_state.term + 1);
    world_advance(2 * ELECTION_MS + 2 * STEP_MS);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call_read()), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_size_of_the_configuration)
{
    members.url_bytes = LIMIT_CONFIGURATION_BYTES_MAX / 8 - 15;   /* the traits need 15 */
    ck_assert_uint_eq(fill_cluster("addresses are too long"), 8); /* the leader has a short URL */
    world_stop();
}
END_TEST

START_TEST(test_lag_of_a_learner_and_time_of_a_join)
{
    world_start(1);
    ck_assert_uint_eq(status_of(call_propose(CHANGES_LAG_ENTRIES_MAX, 1)), PROTO_STATUS_OK);
    members.stored_max = 1;
    struct call *call = call_join(OTHER);
    world_advance(CHANGES_JOIN_MS_MAX - 1);
    ck_assert_uint_eq(call->status, PENDING);
    world_advance(1);
    ck_assert_uint_eq(call->status, PROTO_STATUS_UNKNOWN);
    for (unsigned is_near = 0; is_near < 2; is_near++) {
        members.stored_max = core()->terms.last_index - CHANGES_LAG_ENTRIES_MAX - 1 + is_near;
        world_advance(2 * STEP_MS);
        ck_assert_uint_eq(membership_server(consensus_membership(raftd.consensus), OTHER)->voter,
                          is_near);
    }
    world_stop();
}
END_TEST

START_TEST(test_lag_of_a_learner_in_bytes)
{
    const unsigned count = 40, near = 8; /* the log has several segments */
    world_start(1);
    for (unsigned i = 0; i < count; i++)
        ck_assert_uint_eq(status_of(call_propose(1, CHANGES_LAG_BYTES_MAX / near - 1024)),
                          PROTO_STATUS_OK);
    uint64_t last_large = core()->terms.last_index;
    members.stored_max = 1;
    (void)call_join(OTHER);
    for (unsigned lag = count; lag >= near; lag--) {
        members.stored_max = last_large - lag;
        world_advance(2 * STEP_MS);
        ck_assert_uint_eq(membership_server(consensus_membership(raftd.consensus), OTHER)->voter,
                          lag == near);
    }
    world_stop();
}
END_TEST

START_TEST(test_time_of_a_change)
{
    config.election_timeout_ms = 100 * ELECTION_MS; /* so this node stays the leader */
    uint64_t ms_max = CHANGES_MS_MAX(config.election_timeout_ms);
    ck_assert_uint_gt(ms_max, CHANGES_MS_MAX(ELECTION_MS));
    ck_assert_uint_lt(CHANGES_MS_MAX(600000), LIMIT_MEMBERS_MS_MAX);
    world_start(3);
    members.stored_max = core()->terms.last_index;
    struct call *first = call_remove(OTHER);
    world_advance(ms_max - 1);
    ck_assert_uint_eq(first->status, PENDING);
    world_advance(1);
    ck_assert_uint_eq(first->status, PROTO_STATUS_UNKNOWN);
    struct call *second = call_remove(OTHER + 1);
    world_advance(ms_max);
    ck_assert_uint_eq(second->status, PROTO_STATUS_BUSY);
    members.stored_max = UINT64_MAX;
    world_advance(ELECTION_MS);
    ck_assert_uint_eq(consensus_membership(raftd.consensus)->count, 2);
    ck_assert_uint_eq(status_of(call_remove(OTHER + 1)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_time_of_a_claim_by_another_cluster)
{
    world_start(1);
    events_on_claimed(&raftd, &(struct peer_hello){.hello.node_id = "n2"});
    world_advance(AVAILABILITY_CLAIM_MS - 1);
    ck_assert_uint_eq(status_of(call_read()), PROTO_STATUS_UNAVAILABLE);
    world_advance(1);
    ck_assert_uint_eq(status_of(call_read()), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_health_of_more_members_than_fit_at_once)
{
    world_start(1);
    for (unsigned number = OTHER; number <= OTHER + RAFT_MEMBERS_MAX; number++) {
        ck_assert_uint_eq(status_of(call_join(number)), PROTO_STATUS_OK);
        events_on_state(&raftd, number, &(struct peer_state){.health = PROTO_STATUS_OK});
        ck_assert(health_is_good(&raftd.health, number));
        ck_assert_uint_eq(status_of(call_remove(number)), PROTO_STATUS_OK);
    }
    world_stop();
}
END_TEST

static const struct raft_server *member(uint64_t number)
{
    return membership_server(consensus_membership(raftd.consensus), number);
}

/* With n3 down, a fourth voter that has just failed would cause quorum loss. */
START_TEST(test_quorum_check_postpones_a_promotion)
{
    world_start(3);
    members.down = 1u << 3;
    members.disconnected = 4;
    struct call *call = call_join(4);
    world_advance(3ull * QUORUM_CHECK_MS_MAX(STEP_MS));
    ck_assert_uint_eq(raft_progress(core(), 4)->match, core()->terms.last_index);
    ck_assert(!member(4)->voter);
    ck_assert_uint_eq(call->status, PENDING);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    members.disconnected = 0;
    world_advance(STEP_MS);
    ck_assert(member(4)->voter);
    ck_assert_uint_eq(call->status, PROTO_STATUS_OK);
    world_stop();
}
END_TEST

/* n3 has a new disk, and n2 fails before the leader notices its silence. */
START_TEST(test_quorum_check_refuses_a_replacement)
{
    config.election_timeout_ms = 4 * QUORUM_CHECK_MS_MAX(STEP_MS);
    world_start(3);
    members.down = 1u << 3;
    members.new_disk = 9;
    world_advance(config.election_timeout_ms + STEP_MS);
    members.down |= 1u << OTHER;
    struct call *call = call_join(3);
    world_advance(QUORUM_CHECK_MS_MAX(STEP_MS) - 1);
    ck_assert_uint_eq(call->status, PENDING);
    world_advance(1);
    ck_assert_uint_eq(call->status, PROTO_STATUS_REFUSED);
    ck_assert_msg(strstr(call->reason, "n2 is down"), "%s", call->reason);
    ck_assert(member(3) && !member(9));
    members.down = 1u << 3;
    ck_assert_uint_eq(status_of(call_join(3)), PROTO_STATUS_OK);
    ck_assert(!member(3) && member(9)->voter);
    world_stop();
}
END_TEST

/* A restored node would take it for the sign of a working cluster, and stop serving. */
START_TEST(test_invitation_ends_with_the_leadership)
{
    world_start(3);
    members.ignores_invitations = true;
    ck_assert_uint_eq(status_of(call_join(4)), PENDING);
    ck_assert(members.is_inviting);
    members_lead(core()->hard_state.term + 1);
    world_settle();
    ck_assert(!members.is_inviting);
    world_stop();
}
END_TEST

UNIT_MAIN("member_limits", test_invitation_ends_with_the_leadership,
          test_health_of_more_members_than_fit_at_once, test_time_of_a_claim_by_another_cluster,
          test_number_of_members, test_size_of_the_configuration,
          test_lag_of_a_learner_and_time_of_a_join, test_lag_of_a_learner_in_bytes,
          test_time_of_a_change, test_quorum_check_postpones_a_promotion,
          test_quorum_check_refuses_a_replacement)
