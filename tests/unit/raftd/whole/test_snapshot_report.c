/* A follower shows the progress that its leader reports, and only while that can still be true. */
#include "tests/unit/raftd/whole/world.h"

static void report(uint64_t from, enum snapshot_phase phase)
{
    struct buffer body = {0};
    snapshot_progress_encode(&body, &(struct snapshot_progress){(uint8_t)phase, "n3"});
    struct bus_request request = {.type = PROTO_SNAPSHOT_PROGRESS,
                                  .body = wire_reader_of(body.bytes, body.length)};
    ck_assert_int_eq(events_on_call(&raftd, from, &request), 0);
    buffer_free(&body);
}

static unsigned shown_phase(void)
{
    static struct raft_status status;
    raftd_fill_status(&raftd, &status);
    return status.snapshot.phase;
}

static void follow_a_sender(void)
{
    world_start(3);
    members_lead(core()->hard_state.term + 1);
    report(OTHER, SNAPSHOT_KEYS);
    ck_assert_uint_eq(shown_phase(), SNAPSHOT_KEYS);
}

START_TEST(test_only_the_leader_ends_a_report)
{
    follow_a_sender();
    report(OTHER + 1, SNAPSHOT_NONE);
    ck_assert_uint_eq(shown_phase(), SNAPSHOT_KEYS);
    report(OTHER, SNAPSHOT_NONE);
    ck_assert_uint_eq(shown_phase(), SNAPSHOT_NONE);
    world_stop();
}
END_TEST

START_TEST(test_report_ends_with_the_term)
{
    follow_a_sender();
    members_lead(core()->hard_state.term + 1);
    ck_assert_uint_eq(shown_phase(), SNAPSHOT_NONE);
    world_stop();
}
END_TEST

START_TEST(test_report_expires_if_its_end_is_lost)
{
    follow_a_sender();
    for (unsigned ms = 0; ms <= SNAPSHOT_REPORT_AGE_MS_MAX; ms += STEP_MS) {
        ck_assert_uint_eq(shown_phase(), SNAPSHOT_KEYS);
        world_advance(STEP_MS);
        members_lead(core()->hard_state.term);
    }
    ck_assert_uint_eq(shown_phase(), SNAPSHOT_NONE);
    world_stop();
}
END_TEST

START_TEST(test_text_of_each_phase)
{
    static const struct {
        struct snapshot_progress progress;
        const char *text;
    } rows[] = {
        {{SNAPSHOT_KEYS, "n", 2048, 999, 1000, 12000, SNAPSHOT_STALL_MS - 1},
         "99% of the keys, 2.0 KiB in 12s"},
        {{SNAPSHOT_KEYS, "n", 2048, 0, 1000, 12000, SNAPSHOT_STALL_MS},
         "0% of the keys, 2.0 KiB in 12s, stalled for 10s"},
        {{SNAPSHOT_HISTORY, "n", 2048, 0, 0, 12000}, "all keys, now the history, 2.0 KiB in 12s"},
        {{SNAPSHOT_INSTALLING, "n", 2048, 5, 5, 187000, 180000},
         "all data, now installing, 2.0 KiB in 3m07s"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct snapshot_text found = snapshot_progress_text(&rows[i].progress);
        ck_assert_str_eq(found.text, rows[i].text);
    }
}
END_TEST

UNIT_MAIN("snapshot_report", test_only_the_leader_ends_a_report, test_report_ends_with_the_term,
          test_report_expires_if_its_end_is_lost, test_text_of_each_phase)
