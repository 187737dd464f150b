/* Which snapshot a leader offers to a damaged member (invariant 27), and how repairs are counted. */
#include "tests/unit/raftd/whole/world.h"

#include "proto/raft/snapshot.h"

static uint64_t offered_index;

__typeof__(bus_reply) __real_bus_reply;

REPLACE(void, bus_reply, const struct bus_route *route, uint16_t type, struct buffer *body)
{
    if (type != PROTO_SNAPSHOT_OFFERED) {
        __real_bus_reply(route, type, body);
        return;
    }
    struct wire_reader reader = wire_reader_of(body->bytes, body->length);
    ck_assert_int_eq(snapshot_wanted_decode(&reader, &offered_index), 0);
}

/* Returns whether the snapshot begins. */
static bool want_snapshot(uint64_t index)
{
    const struct buffer *body = snapshot_wanted_message(index);
    struct bus_request request = {.type = PROTO_SNAPSHOT_WANTED,
                                  .body = wire_reader_of(body->bytes, body->length)};
    bool is_due = false;
    ck_assert_int_eq(repair_answer(&raftd.repair, &request, &is_due), 0);
    return is_due;
}

/* The member may have acknowledged any entry with the log that it has lost, even one that is not committed yet. */
START_TEST(test_snapshot_for_a_repair_contains_the_whole_log)
{
    world_start(3);
    members.stored_max = core()->terms.last_index;
    ck_assert_uint_eq(status_of(call_propose(1, 16)), PENDING);
    uint64_t last_index = core()->terms.last_index;
    ck_assert(!want_snapshot(0));
    ck_assert_uint_eq(offered_index, last_index);
    ck_assert(!want_snapshot(last_index));
    members.stored_max = UINT64_MAX;
    ck_assert_uint_eq(status_of(call_propose(1, 16)), PROTO_STATUS_OK);
    ck_assert(want_snapshot(last_index));
    world_stop();
}
END_TEST

static void lose_a_segment(void)
{
    struct log *log = consensus_log(raftd.consensus);
    ck_assert_uint_eq(status_of(call_propose(1, 16)), PROTO_STATUS_OK);
    log_note_damage(log, log_last_index(log), "a read error");
    storaged.durable_index = storaged.applied_index;
    for (unsigned steps = 0; log_damage(log) || raftd.repair.is_compacting; steps++) {
        ck_assert_uint_lt(steps, 100000);
        world_advance(STEP_MS);
    }
}

START_TEST(test_segments_that_fail_together_are_one_repair)
{
    world_start(3);
    lose_a_segment();
    lose_a_segment();
    ck_assert_uint_eq(repair_count(), 1);
    world_advance(REPAIR_SAME_MS);
    lose_a_segment();
    ck_assert_uint_eq(repair_count(), 2);
    world_stop();
}
END_TEST

UNIT_MAIN("repair_offer", test_segments_that_fail_together_are_one_repair,
          test_snapshot_for_a_repair_contains_the_whole_log)
