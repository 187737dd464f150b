#include "tests/unit/storaged/archive/archive_node.h"

#include "proto/author.h"
#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/work.h"
#include "proto/hello.h"
#include "storaged/history/authors.h"
#include "storaged/history/change_log.h"
#include "storaged/offline/replay.h"
#include "storaged/tree/reader.h"

START_TEST(test_archive_restores_every_kind_of_moment)
{
    struct restored moment;
    unsigned count;
    node_begin(1ull << 30);
    wait_for(0);
    apply_until(3000);
    wait_for(3000);
    struct archive_range range = last_range(&count);
    ck_assert_uint_eq(count, 1);
    ck_assert_uint_eq(range.first.index, 0);
    for (uint64_t index = 0; index <= 3000; index += 499)
        check_index(index);
    check_index(3000);
    for (uint64_t at = 20; at < 3000; at += 613)
        check_time(begin_ms + at * STEP_MS + 3);
    ck_assert_int_eq(restore(MOMENT_LATEST, 0, &moment), 0);
    ck_assert_uint_eq(moment.index, 3000);
    check_restored(&moment);
    ck_assert_int_eq(restore(MOMENT_REVISION, 3001, &moment), ARCHIVE_OUTSIDE);
    ck_assert_int_eq(restore(MOMENT_TIME, range.first.time_ms - 1, &moment), ARCHIVE_OUTSIDE);
    ck_assert_int_eq(restore(MOMENT_TIME, range.last.time_ms + 1, &moment), ARCHIVE_OUTSIDE);
    node_end();
}
END_TEST

/* ---- wrong clocks ---- */

static void apply_clock(uint64_t term, uint64_t time_ms)
{
    uint8_t clock[8];
    wire_store_u64(clock, time_ms);
    apply_entry(&(struct apply_entry){
        .term = term, .kind = ENTRY_CLOCK, .data = clock, .data_bytes = sizeof(clock)});
}

/* Each leader writes its time and then nine keys. */
static void apply_terms(const int64_t *offsets_ms, unsigned count)
{
    for (unsigned term = 1; term <= count; term++) {
        apply_clock(term, begin_ms + (uint64_t)offsets_ms[term - 1]);
        apply_until(10 * term);
    }
    wait_for(10ull * count);
}

/* Earlier releases wrote the time of each leader, even if it was less than the time before. */
START_TEST(test_archive_finds_a_time_although_a_leader_was_a_little_late)
{
    static const int64_t offsets_ms[] = {0, 2000, 1500, 3000, 5000};
    struct restored state;
    node_begin(1ull << 30);
    wait_for(0);
    begin_ms += 20 * 1000;
    apply_terms(offsets_ms, 5);
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 1700, &state), 0);
    ck_assert_uint_eq(state.index, 30);
    check_restored(&state);
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 2500, &state), 0);
    ck_assert_uint_eq(state.index, 30);
    node_end();
}
END_TEST

START_TEST(test_archive_refuses_a_time_that_wrong_clocks_make_ambiguous)
{
    static const int64_t offsets_ms[] = {0, 60000, 2000, 3000, 70000};
    struct restored state;
    node_begin(1ull << 30);
    wait_for(0);
    begin_ms += 20 * 1000;
    apply_terms(offsets_ms, 5);
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 2500, &state), -ERANGE);
    ck_assert_ptr_nonnull(strstr(restore_error.text, "revision 10, of revision 30"));
    check_index(30);
    /* If the second clock was fast, its entries may have been written by then. */
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 1000, &state), -ERANGE);
    ck_assert_ptr_nonnull(strstr(restore_error.text, "revision 10, of revision 20"));
    /* If the next two were slow, theirs may be later. */
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 65000, &state), -ERANGE);
    ck_assert_ptr_nonnull(strstr(restore_error.text, "revision 20, of revision 40"));
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms - 1000, &state), 0); /* before all of this */
    ck_assert_uint_eq(state.index, 0);
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 70000, &state), 0);
    ck_assert_uint_eq(state.index, 50);
    ck_assert_ptr_nonnull(strstr(state.notes, "set back by at least 58 s"));
    node_end();
}
END_TEST

/* The clock was an hour fast and was then corrected. The leader repeats the last time, but the blocks of
 * the backup show that it is wrong. */
START_TEST(test_archive_refuses_a_time_while_the_log_repeats_another)
{
    struct restored state;
    node_begin(1ull << 30);
    wait_for(0);
    uint64_t fast_ms = begin_ms + 3600 * 1000;
    apply_clock(1, fast_ms);
    apply_until(10);
    for (unsigned i = 2; i < 5; i++) {
        apply_clock(1, fast_ms);
        apply_until(10 * i);
        wait_for(10ull * i);
    }
    apply_clock(1, fast_ms + 1000);
    wait_for(41);
    ck_assert_int_eq(restore(MOMENT_TIME, begin_ms + 600 * 1000, &state), -ERANGE);
    ck_assert_ptr_nonnull(strstr(restore_error.text, "revision 0, of revision 40"));
    ck_assert_int_eq(restore(MOMENT_TIME, fast_ms + 500, &state), 0);
    ck_assert_uint_eq(state.index, 40);
    node_end();
}
END_TEST

/* The clock of the leader is a little ahead of that of this node, which writes the backup. The leader's time
 * remains valid. */
START_TEST(test_archive_believes_a_repeated_time_that_is_nearly_right)
{
    struct restored state;
    node_begin(1ull << 30);
    wait_for(0);
    uint64_t time_ms = clock_wall_ms() + 500;
    for (unsigned i = 1; i < 3; i++) {
        apply_clock(1, time_ms);
        apply_until(10 * i);
        wait_for(10ull * i);
    }
    ck_assert_int_eq(restore(MOMENT_TIME, time_ms - 1, &state), 0);
    ck_assert_uint_eq(state.index, 0);
    ck_assert_int_eq(restore(MOMENT_TIME, time_ms, &state), 0);
    ck_assert_uint_eq(state.index, 20);
    node_end();
}
END_TEST

/* Without writes, the latest state remains valid, and the log does not grow. */
START_TEST(test_archive_contains_times_without_writes)
{
    struct restored state;
    unsigned count;
    node_begin(1ull << 30);
    wait_for(0);
    begin_ms -= 5000;
    apply_until(100);
    wait_for(100);
    /* The entries are older than the backup, as on a node that joins. */
    ck_assert_uint_eq(last_range(&count).first.time_ms, times_ms[1]);
    uint64_t bytes = 0;
    for (unsigned i = 0; i < 10; i++) {
        uint64_t time_ms = last_range(&count).last.time_ms, until_ms = clock_wall_ms() + WAIT_MS;
        do {
            ck_assert_uint_lt(clock_wall_ms(), until_ms);
            archive_on_idle(node.archive);
            loop_turn(node.loop, 5);
        } while (last_range(&count).last.time_ms <= time_ms);
        ck_assert(i == 0 || folder_bytes() == bytes);
        bytes = folder_bytes();
    }
    ck_assert_int_eq(restore(MOMENT_TIME, last_range(&count).last.time_ms, &state), 0);
    ck_assert_uint_eq(state.index, 100);
    apply_until(200);
    wait_for(200);
    check_index(150);
    node_end();
}
END_TEST

START_TEST(test_archive_continues_without_a_gap_after_a_restart)
{
    unsigned count;
    node_begin(1ull << 30);
    wait_for(0);
    apply_until(1000);
    node_close(true);
    node_open(1ull << 30);
    apply_until(2000);
    wait_for(2000);
    node_close(false); /* entries 1001 to 2000 are applied again */
    node_open(1ull << 30);
    ck_assert_uint_eq(store_applied_index(node.store), 1000);
    apply_until(3000);
    wait_for(3000);
    ck_assert_uint_eq(last_range(&count).first.index, 0);
    ck_assert_uint_eq(count, 1);
    check_index(999);
    check_index(1500);
    check_index(2001);
    node_end();
}
END_TEST

START_TEST(test_archive_begins_again_after_missing_entries)
{
    struct restored moment;
    unsigned count;
    node_begin(1ull << 30);
    wait_for(0);
    apply_until(1000);
    node_close(true);
    node.store = open_store(); /* without a backup */
    for (unsigned i = 0; i < 10; i++)
        (void)put(node.store, "unseen", 6, &i, 1);
    checkpoint(node.store);
    store_close(node.store);
    node_open(1ull << 30);
    wait_for(1010);
    state_hash_of(node.store, hashes[1010]);
    apply_until(1500);
    wait_for(1500);
    ck_assert_uint_eq(last_range(&count).first.index, 1010);
    ck_assert_uint_eq(count, 2);
    check_index(1000);
    check_index(1010);
    check_index(1400);
    ck_assert_int_eq(restore(MOMENT_REVISION, 1005, &moment), ARCHIVE_OUTSIDE);
    node_end();
}
END_TEST

START_TEST(test_archive_has_a_limited_size)
{
    uint64_t bytes_max = 4 << 20, most = 0;
    unsigned count;
    node_begin(bytes_max);
    for (uint64_t index = 1000; index <= ENTRIES_MAX; index += 1000) {
        apply_until(index);
        wait_for(index);
        checkpoint(node.store);
        most = folder_bytes() > most ? folder_bytes() : most;
    }
    struct archive_range range = last_range(&count);
    ck_assert_uint_eq(count, 1);
    ck_assert_uint_gt(range.first.index, 0);
    ck_assert_uint_lt(most, bytes_max * 5 / 4);
    ck_assert_uint_ge(count_files(ARCHIVE_BASE), 2);
    check_index(range.first.index);
    check_index((range.first.index + ENTRIES_MAX) / 2);
    check_index(ENTRIES_MAX);
    node_end();
}
END_TEST

/* ---- other releases ---- */

/* Without members. */
static void apply_version_min_of(uint16_t version)
{
    uint8_t configuration[6] = {0};
    wire_store_u16(configuration + 4, version);
    apply_entry(&(struct apply_entry){.term = 1,
                                      .kind = ENTRY_CONFIGURATION,
                                      .data = configuration,
                                      .data_bytes = sizeof(configuration)});
}

static void apply_and_free(struct buffer *command)
{
    apply_entry(&(struct apply_entry){
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length});
    buffer_free(command);
}

/* The author of an expiry is not in its entry, and a restored store lacks the configuration. */
START_TEST(test_archive_restores_the_author_of_an_expiry)
{
    struct buffer command = {0};
    struct restored state;
    struct change_cursor cursor;
    struct change change;
    struct bytes author;
    struct view *view;
    struct meta meta;
    node_begin(1ull << 30);
    wait_for(0);
    apply_version_min_of(COMMAND_WITH_AUTHOR_SINCE);
    node_close(true);
    ck_assert_int_eq(unlink("store/backup"), 0); /* so that a base copy follows the configuration */
    node_open(1ull << 30);
    wait_for(1);
    lease_grant_as_encode(&command, &(struct lease_grant_as){.ttl_ms = 60000, .id = 7});
    apply_and_free(&command);
    command_encode(
        &command,
        &(struct command){.operation = COMMAND_PUT, .key = value, .key_bytes = 1, .lease.id = 7});
    apply_and_free(&command);
    lease_revoke_encode(&command, &(struct lease_revoke){.id = 7, .is_expired = true});
    apply_and_free(&command);
    wait_for(4);
    ck_assert_int_eq(restore(MOMENT_LATEST, 0, &state), 0);
    ck_assert_int_eq(reader_open(&view, RESTORED, &meta, &restore_error), 0);
    ck_assert_int_eq(change_cursor_seek(&cursor, view, 4, 0), 0);
    ck_assert_int_eq(change_cursor_next(&cursor, &change), 0);
    ck_assert_int_eq(authors_load(view, change.author_id, &author), 0);
    ck_assert_uint_eq(author.length, strlen(AUTHOR_EXPIRY));
    reader_close(view);
    node_end();
}
END_TEST

/* As conure-launch recover does with the Raft log. */
static int replay_one_entry(struct error *error)
{
    struct buffer file = {0}, entries = {0};
    apply_begin(&entries, &(struct apply_head){store_applied_index(node.store) + 1});
    apply_add(&entries, &(struct apply_entry){.term = 1, .kind = ENTRY_COMMAND});
    backup_put_header(&file);
    size_t begin = backup_begin_record(&file, BACKUP_ENTRIES);
    buffer_append(&file, entries.bytes, entries.length);
    backup_end_record(&file, begin);
    FILE *in = fmemopen(file.bytes, file.length, "r");
    int code = replay_entries(node.store, in, error);
    (void)fclose(in);
    buffer_free(&file);
    buffer_free(&entries);
    return code;
}

START_TEST(test_archive_does_not_restore_entries_of_a_later_release)
{
    struct restored state;
    struct error error;
    node_begin(1ull << 30);
    wait_for(0);
    apply_version_min_of(MESSAGES_VERSION);
    apply_until(9);
    apply_version_min_of(MESSAGES_VERSION + 1);
    apply_until(20);
    wait_for(20);
    ck_assert_int_eq(restore(MOMENT_LATEST, 0, &state), -EPROTONOSUPPORT);
    ck_assert_ptr_nonnull(strstr(restore_error.text, "after revision 10 need a later release"));
    check_index(10);
    ck_assert_int_eq(replay_one_entry(&error), -EPROTONOSUPPORT);
    ck_assert_ptr_nonnull(strstr(error.text, "after revision 20 need a later release"));
    node_end();
}
END_TEST

UNIT_MAIN("archive", test_archive_restores_the_author_of_an_expiry,
          test_archive_does_not_restore_entries_of_a_later_release,
          test_archive_restores_every_kind_of_moment,
          test_archive_finds_a_time_although_a_leader_was_a_little_late,
          test_archive_refuses_a_time_that_wrong_clocks_make_ambiguous,
          test_archive_refuses_a_time_while_the_log_repeats_another,
          test_archive_believes_a_repeated_time_that_is_nearly_right,
          test_archive_contains_times_without_writes,
          test_archive_continues_without_a_gap_after_a_restart,
          test_archive_begins_again_after_missing_entries, test_archive_has_a_limited_size)
