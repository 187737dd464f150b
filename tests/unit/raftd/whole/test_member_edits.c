/* MEMBER_EDIT: unstarted members, learners, and the ids of members. */
#include "tests/unit/raftd/whole/world.h"

#include "common/file.h"
#include "raftd/members/private.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

static const struct membership *current(void)
{
    return consensus_membership(raftd.consensus);
}

/* The address is that of call_join(port). */
static struct call *edit(enum member_edit_kind kind, uint64_t id, unsigned port)
{
    struct member_edit request = {.kind = kind, .member_id = id, .stays_learner = true};
    snprintf(request.raft_address, sizeof(request.raft_address), "127.0.0.1:%u", port);
    return call_edit(request);
}

#define EXPECT_OK(call) ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK)

static void expect_refusal(const struct call *call, const char *reason)
{
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_REFUSED);
    ck_assert_msg(strstr(call->reason, reason), "%s", call->reason);
}

START_TEST(test_learner_waits_for_its_promotion)
{
    world_start(1);
    EXPECT_OK(edit(MEMBER_ADD, 77, OTHER));
    expect_refusal(edit(MEMBER_PROMOTE, 77, 0), sentence_learner_lags);
    EXPECT_OK(call_join(OTHER));
    world_advance(2 * ELECTION_MS);
    ck_assert(!membership_server(current(), OTHER)->voter);
    members.stored_max = core()->terms.last_index;
    EXPECT_OK(call_propose(100, 1));
    expect_refusal(edit(MEMBER_PROMOTE, 77, 0), sentence_learner_lags);
    members.stored_max = UINT64_MAX;
    world_advance(2 * STEP_MS);
    EXPECT_OK(edit(MEMBER_PROMOTE, 77, 0));
    ck_assert(membership_server(current(), OTHER)->voter);
    expect_refusal(edit(MEMBER_PROMOTE, 77, 0), sentence_not_learner);
    world_stop();
}
END_TEST

START_TEST(test_promotion_keeps_the_quorum)
{
    world_start(1);
    EXPECT_OK(edit(MEMBER_ADD, 77, OTHER));
    EXPECT_OK(call_join(OTHER));
    world_advance(2 * STEP_MS);
    members.disconnected = OTHER;
    struct call *call = edit(MEMBER_PROMOTE, 77, 0);
    world_advance(QUORUM_CHECK_MS_MAX(STEP_MS) + STEP_MS);
    expect_refusal(call, "unhealthy cluster: ");
    ck_assert(!membership_server(current(), OTHER)->voter);
    world_stop();
}
END_TEST

START_TEST(test_unstarted_members_reserve_places)
{
    world_start(1);
    for (unsigned i = OTHER; i <= RAFT_MEMBERS_MAX; i++)
        EXPECT_OK(edit(MEMBER_ADD, 100 + i, i));
    EXPECT_OK(call_propose(1, 1));
    expect_refusal(edit(MEMBER_ADD, 99, 30), "maximum number");
    expect_refusal(edit(MEMBER_ADD, 102, 30), "id belongs");
    expect_refusal(edit(MEMBER_UPDATE, 102, 3), sentence_address_taken);
    expect_refusal(call_join(30), "maximum number");
    EXPECT_OK(edit(MEMBER_REMOVE, 100 + OTHER, 0));
    EXPECT_OK(call_join(OTHER));
    ck_assert_uint_ge(membership_server(current(), OTHER)->traits.member_id, MEMBER_ID_BIT);
    for (unsigned i = RAFT_MEMBERS_MAX; i > OTHER; i--) {
        EXPECT_OK(call_join(i));
        ck_assert_uint_eq(membership_server(current(), i)->traits.member_id, 100 + i);
    }
    ck_assert_uint_eq(current()->unstarted_count, 0);
    world_stop();
}
END_TEST

START_TEST(test_encoding_of_traits_never_changes)
{
    static const struct membership membership = {
        .count = 1,
        .numbers = {3},
        .servers = {{"n", "a", "u", true, {4, 5, false, true}},
                    {"", "b", "", false, {6, 0, true, false}}},
        .version_min = MEMBER_TRAITS_SINCE,
        .unstarted_count = 1,
        .former_addresses = {"f"}};
    static const char golden[] = "\1\0\0\0\3\0\0\0\0\0\0\0\1\1\0\0\0n\1\0\0\0a\1\0\0\0u\7\0"
                                 "\1\4\0\0\0\0\0\0\0\5\0\2\1\0\0\0f"
                                 "\6\0\0\0\0\0\0\0\0\0\1\1\0\0\0b";
    static struct membership decoded;
    struct buffer entry = {0};
    membership_encode(&entry, &membership);
    ck_assert_uint_eq(entry.length, sizeof(golden) - 1);
    ck_assert_mem_eq(entry.bytes, golden, entry.length);
    ck_assert_uint_eq(apply_version_min(entry.bytes, entry.length), MEMBER_TRAITS_SINCE);
    struct wire_reader reader = wire_reader_of(entry.bytes, entry.length);
    ck_assert_int_eq(membership_decode(&reader, &decoded), 0);
    ck_assert(membership_is_same(&decoded, &membership));
    buffer_free(&entry);
}
END_TEST

/* Its watches still deliver the last events, whose headers have this id. */
START_TEST(test_removed_node_keeps_its_member_id)
{
    world_start(3);
    struct membership changed = *current();
    changed.servers[0].traits.member_id = 77;
    ck_assert_int_eq(consensus_propose_members(raftd.consensus, &changed), RAFT_DONE);
    world_settle();
    ck_assert_uint_eq(raftd.node_state.sent.member_id, 77);
    EXPECT_OK(call_remove(1));
    ck_assert_uint_eq(current()->count, 2);
    ck_assert_uint_eq(raftd.node_state.sent.member_id, 77);
    world_stop();
}
END_TEST

START_TEST(test_removed_node_that_missed_the_commit_learns_of_it)
{
    world_start(3);
    struct membership changed = *current();
    membership_remove(&changed, 0);
    members.are_silent = true;
    ck_assert_int_eq(consensus_propose_members(raftd.consensus, &changed), RAFT_DONE);
    world_advance(4 * ELECTION_MS);
    ck_assert_uint_eq(current()->count, 2);
    ck_assert(!consensus_is_removed(raftd.consensus));
    struct peer_removed removed = {.term = core()->hard_state.term + 1,
                                   .configuration_index = current()->index};
    consensus_on_removed(raftd.consensus, &removed);
    ck_assert(consensus_is_removed(raftd.consensus));
    world_stop();
}
END_TEST

START_TEST(test_leader_tells_a_member_of_its_removal_as_soon_as_that_is_committed)
{
    world_start(3);
    struct membership changed = *current();
    uint64_t number = changed.numbers[2];
    membership_remove(&changed, 2);
    members.are_silent = true;
    ck_assert_int_eq(consensus_propose_members(raftd.consensus, &changed), RAFT_DONE);
    world_settle();
    ck_assert_uint_eq(members.told_of_removal, 0);
    members.are_silent = false;
    world_advance(ELECTION_MS / 2);
    ck_assert_uint_eq(members.told_of_removal, 1u << number);
    world_stop();
}
END_TEST

/* Otherwise its clients would be told that it is catching up. */
START_TEST(test_leader_stays_a_member_until_its_removal_is_committed)
{
    world_start(3);
    struct membership changed = *current();
    membership_remove(&changed, 0);
    members.are_silent = true;
    ck_assert_int_eq(consensus_propose_members(raftd.consensus, &changed), RAFT_DONE);
    world_settle();
    ck_assert_uint_eq(availability_state(raftd.availability)->kind, AVAILABILITY_MEMBER);
    members.are_silent = false;
    world_advance(ELECTION_MS / 2);
    ck_assert_uint_eq(availability_state(raftd.availability)->kind, AVAILABILITY_REMOVED);
    world_stop();
}
END_TEST

#define DEAD_MS (10 * ELECTION_MS)

static void start_with_remove_dead_after(unsigned count)
{
    world_start(count);
    raftd.changes->options.remove_dead_after_ms = DEAD_MS;
}

static bool votes(uint64_t number)
{
    return membership_server(current(), number)->voter;
}

/* The member 3 falls silent, and the node 4 joins two election timeouts later. */
static void replace_third_member(void)
{
    start_with_remove_dead_after(3);
    members.down = 1u << 3;
    world_advance(2 * ELECTION_MS);
    struct call *join = call_join(4);
    world_advance(ELECTION_MS);
    EXPECT_OK(join);
}

START_TEST(test_spare_waits_for_remove_dead_after)
{
    replace_third_member();
    world_advance(DEAD_MS - 4 * ELECTION_MS);
    ck_assert(votes(3) && !votes(4));
    world_advance(2 * ELECTION_MS);
    ck_assert_uint_eq(current()->count, 3);
    ck_assert(votes(4));
    world_stop();
}
END_TEST

START_TEST(test_spare_gets_a_new_place_if_the_member_returns)
{
    replace_third_member();
    members.down = 0;
    world_advance(2 * ELECTION_MS);
    ck_assert(votes(3) && votes(4));
    world_stop();
}
END_TEST

/* A machine without power closes no connection, so only a PING shows that it has gone. */
START_TEST(test_spare_waits_for_a_member_that_has_just_died)
{
    start_with_remove_dead_after(3);
    members.down = 1u << 3;
    (void)call_join(4);
    world_advance(3 * ELECTION_MS);
    ck_assert(!votes(4));
    world_stop();
}
END_TEST

/* The spare dies so shortly before the removal that the leader does not count it as silent yet. */
START_TEST(test_spare_that_has_just_died_takes_no_place)
{
    replace_third_member();
    world_advance(DEAD_MS - 3 * ELECTION_MS - STEP_MS);
    ck_assert(votes(3));
    members.down |= 1u << 4;
    world_advance(DEAD_MS);
    ck_assert(votes(3) && !votes(4));
    ck_assert_uint_eq(core()->leader, core()->self);
    world_stop();
}
END_TEST

START_TEST(test_spare_with_a_full_disk_takes_no_place)
{
    replace_third_member();
    for (unsigned ms = 0; ms < DEAD_MS; ms += STEP_MS) {
        events_on_state(&raftd, 4, &(struct peer_state){.conditions = IS(disk_full)});
        world_advance(STEP_MS);
    }
    ck_assert(votes(3) && !votes(4));
    events_on_state(&raftd, 4, &(struct peer_state){});
    world_advance(ELECTION_MS);
    ck_assert(votes(4));
    world_stop();
}
END_TEST

START_TEST(test_dead_member_is_removed_while_another_node_joins)
{
    replace_third_member();
    members.down |= 1u << 5;
    struct call *join = call_join(5);
    world_advance(DEAD_MS - 2 * ELECTION_MS);
    ck_assert_ptr_null(membership_server(current(), 3));
    ck_assert_ptr_nonnull(membership_server(current(), 5));
    ck_assert_uint_eq(join->status, PROTO_STATUS_UNKNOWN);
    world_advance(DEAD_MS); /* the dead spare stays until the next join */
    ck_assert_ptr_nonnull(membership_server(current(), 5));
    (void)call_join(6);
    world_advance(2 * ELECTION_MS);
    ck_assert_ptr_null(membership_server(current(), 5));
    ck_assert_uint_eq(current()->count, 4);
    world_stop();
}
END_TEST

static bool is_replicated_file_synced;

/* A sync of raft/ for the hard state would do, too, but may come much later. */
static int sync_and_note(int fd)
{
    is_replicated_file_synced = !faccessat(fd, "replicated", F_OK, 0);
    return file_layer_system.sync_full(fd);
}

/* Without this file, a damaged member would stop instead of asking for a repair. */
START_TEST(test_second_voter_is_noted_durably)
{
    static struct file_layer layer;
    layer = file_layer_system;
    layer.sync_full = sync_and_note;
    file_layer = &layer;
    world_start(1);
    EXPECT_OK(call_join(OTHER));
    ck_assert(membership_server(current(), OTHER)->voter && is_replicated_file_synced);
    world_stop();
}
END_TEST

/* The front ends connect, and answer with these facts, before storaged has reported its status. */
START_TEST(test_restarted_node_knows_its_members_at_once)
{
    static struct raft_status status;
    world_start(3);
    struct membership changed = *current();
    changed.servers[0].traits.member_id = 77;
    ck_assert_int_eq(consensus_propose_members(raftd.consensus, &changed), RAFT_DONE);
    world_settle();
    struct node_state before = raftd.node_state.sent;
    storaged.hangs = true;
    world_restart();
    world_settle();
    ck_assert(consensus_is_starting(raftd.consensus));
    ck_assert_uint_eq(raftd.node_state.sent.member_id, 77);
    ck_assert_uint_eq(raftd.node_state.sent.version_min, before.version_min);
    raftd_fill_status(&raftd, &status);
    ck_assert_uint_eq(status.servers_count, 3);
    ck_assert_uint_eq(status.term, before.term);
    storaged_resume();
    world_stop();
}
END_TEST

UNIT_MAIN("member_edits", test_learner_waits_for_its_promotion, test_promotion_keeps_the_quorum,
          test_unstarted_members_reserve_places, test_encoding_of_traits_never_changes,
          test_spare_waits_for_remove_dead_after, test_spare_gets_a_new_place_if_the_member_returns,
          test_spare_waits_for_a_member_that_has_just_died,
          test_spare_that_has_just_died_takes_no_place, test_spare_with_a_full_disk_takes_no_place,
          test_dead_member_is_removed_while_another_node_joins, test_second_voter_is_noted_durably,
          test_removed_node_keeps_its_member_id,
          test_removed_node_that_missed_the_commit_learns_of_it,
          test_leader_tells_a_member_of_its_removal_as_soon_as_that_is_committed,
          test_leader_stays_a_member_until_its_removal_is_committed,
          test_restarted_node_knows_its_members_at_once)
