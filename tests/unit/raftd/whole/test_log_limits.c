/* How much of the log stays in memory and on the disk. */
#include "tests/unit/raftd/whole/world.h"

#include "common/file.h"
#include "raftd/consensus/private.h"
#include "raftd/disk/log_private.h"
#include "raftd/disk/state_file.h"

#include <errno.h>
#include <glob.h>
#include <semaphore.h>
#include <string.h>
#include <unistd.h>

#define ENTRY_BYTES (SEGMENT_BYTES / 4 - 4096)

static struct log *own_log(void)
{
    return consensus_log(raftd.consensus);
}

static void grow_beyond(uint64_t bytes)
{
    for (uint64_t written = 0; log_bytes(own_log()) <= bytes; written += ENTRY_BYTES) {
        ck_assert_msg(written <= bytes, "the log has lost entries without a checkpoint");
        ck_assert_uint_eq(status_of(call_propose(1, ENTRY_BYTES)), PROTO_STATUS_OK);
    }
}

/* Without a turn of the loop, which would undo consensus_keep_after. */
static void checkpoint(void)
{
    consensus_on_store_durable(raftd.consensus, storaged.applied_index);
    worker_drain(raftd.consensus->compaction.worker);
    consensus_flush(raftd.consensus);
}

/* As after a checkpoint of storaged, while a snapshot at this index is being sent. */
static void compact(uint64_t snapshot_index)
{
    consensus_keep_after(raftd.consensus, snapshot_index, LIMIT_LOG_HELD_BYTES);
    checkpoint();
}

static void expect_bytes(uint64_t limit)
{
    ck_assert_uint_le(log_bytes(own_log()), limit);
    ck_assert_uint_gt(log_bytes(own_log()), limit - SEGMENT_BYTES);
}

/* The files of removed segments. */
static size_t count_recycled(void)
{
    glob_t files;
    ck_assert(!glob("raft/0*", 0, NULL, &files));
    size_t count = files.gl_pathc;
    globfree(&files);
    for (const struct segment *segment = own_log()->oldest; segment; segment = segment->next)
        count--;
    return count;
}

START_TEST(test_kept_entries)
{
    world_start(1);
    grow_beyond(SEGMENT_BYTES);
    uint64_t end = own_log()->oldest->last_index, last = end + LIMIT_LOG_KEPT_ENTRIES - 1;
    for (uint64_t index = storaged.applied_index; index < last; index += LIMIT_BATCH_RECORDS_MAX)
        ck_assert_uint_eq(
            status_of(call_propose((unsigned)MIN(last - index, LIMIT_BATCH_RECORDS_MAX), 1)),
            PROTO_STATUS_OK);
    ck_assert_uint_eq(storaged.applied_index, last);
    compact(UINT64_MAX);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    compact(UINT64_MAX);
    ck_assert_uint_eq(log_first_index(own_log()), end + 1);
    world_stop();
}
END_TEST

START_TEST(test_kept_bytes_and_recycled_segments)
{
    world_start(1);
    grow_beyond(LIMIT_LOG_KEPT_BYTES + SEGMENT_BYTES);
    compact(1);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
    consensus_keep_after(raftd.consensus, 1, log_bytes(own_log()) - 1);
    checkpoint();
    expect_bytes(LIMIT_LOG_KEPT_BYTES + SEGMENT_BYTES);
    if (getenv("CONURE_NIGHTLY")) {
        grow_beyond(LIMIT_LOG_HELD_BYTES);
        compact(1);
        expect_bytes(LIMIT_LOG_HELD_BYTES);
    }
    compact(UINT64_MAX);
    expect_bytes(LIMIT_LOG_KEPT_BYTES);
    for (unsigned i = 0; i < 4; i++)
        ck_assert_uint_eq(status_of(call_propose(LIMIT_LOG_KEPT_ENTRIES / 4, 1)), PROTO_STATUS_OK);
    compact(UINT64_MAX);
    expect_bytes(SEGMENT_BYTES);
    ck_assert_uint_le(count_recycled(), WRITER_RECYCLED_MAX);
    ck_assert_uint_ge(count_recycled(), WRITER_RECYCLED_MAX - 1); /* one may be the spare now */
    world_advance(60000);
    ck_assert_uint_eq(count_recycled(), 0);
    grow_beyond(SEGMENT_BYTES);
    world_stop();
}
END_TEST

START_TEST(test_tight_disk_keeps_no_entries_for_followers)
{
    world_start(1);
    grow_beyond(2 * SEGMENT_BYTES);
    disk_free_bytes = LIMIT_DISK_TIGHT_BYTES;
    compact(1);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
    disk_free_bytes--;
    compact(1);
    expect_bytes(SEGMENT_BYTES);
    ck_assert_uint_le(count_recycled(), 1); /* of two; the writer may need one as its spare */
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

/* After a power loss, storaged needs all entries since its checkpoint (invariant 6). */
START_TEST(test_applied_entries_stay_until_a_checkpoint_has_them)
{
    world_start(1);
    grow_beyond(2 * SEGMENT_BYTES);
    uint64_t end = own_log()->oldest->last_index;
    disk_free_bytes = LIMIT_DISK_TIGHT_BYTES - 1;
    storaged.durable_index = end - 1;
    world_advance(2000);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
    storaged.durable_index = end;
    world_advance(2000);
    ck_assert_uint_eq(log_first_index(own_log()), end + 1);
    world_stop();
}
END_TEST

/* Only the absent member needs the first segment then. */
static void write_without_a_member(void)
{
    world_start(3);
    members.down = 1u << OTHER;
    world_advance(2 * (uint64_t)ELECTION_MS);
    grow_beyond(SEGMENT_BYTES);
    for (unsigned i = 0; i < 5; i++)
        ck_assert_uint_eq(status_of(call_propose(LIMIT_LOG_KEPT_ENTRIES / 4, 1)), PROTO_STATUS_OK);
    compact(UINT64_MAX);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
}

START_TEST(test_entries_stay_until_an_absent_member_has_them)
{
    write_without_a_member();
    members.down = 0;
    world_advance(4 * (uint64_t)ELECTION_MS);
    ck_assert_uint_eq(raft_progress(core(), OTHER)->match, log_last_index(own_log()));
    compact(UINT64_MAX);
    expect_bytes(SEGMENT_BYTES);
    world_stop();
}
END_TEST

START_TEST(test_entries_for_an_absent_member_are_limited_and_leave_space_for_the_history)
{
    write_without_a_member();
    disk_free_bytes = LIMIT_DISK_HISTORY_BYTES + LIMIT_LOG_KEPT_BYTES;
    compact(UINT64_MAX);
    expect_bytes(SEGMENT_BYTES);
    disk_free_bytes = UINT64_MAX;
    grow_beyond(LIMIT_LOG_KEPT_BYTES);
    compact(UINT64_MAX);
    expect_bytes(LIMIT_LOG_KEPT_BYTES);
    world_stop();
}
END_TEST

START_TEST(test_full_disk_removes_entries_without_a_checkpoint)
{
    write_without_a_member();
    storaged.durable_index = storaged.applied_index - 1;
    world_advance(2000);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
    disk_free_bytes = 0;
    storaged.health = PROTO_STATUS_NO_SPACE;
    world_advance(2000);
    expect_bytes(SEGMENT_BYTES);
    world_stop();
}
END_TEST

static unsigned loop_syncs;
static bool is_held;
static sem_t has_arrived, may_rename;

static bool is_in_loop(void)
{
    return gettid() == getpid();
}

static int count_sync(int fd)
{
    if (is_in_loop())
        loop_syncs++;
    return file_layer_system.sync(fd);
}

static int hold_rename(const char *from, const char *to)
{
    if (!is_in_loop() && !strcmp(to, "raft/hard_state")) {
        ck_assert(!sem_post(&has_arrived));
        WAIT_UNTIL(!sem_trywait(&may_rename), usleep(1000));
    }
    return file_layer_system.rename(from, to);
}

static void begin_slow_compaction(void)
{
    static struct file_layer layer;
    layer = file_layer_system;
    layer.sync = layer.sync_full = count_sync;
    layer.rename = hold_rename;
    file_layer = &layer;
    ck_assert(!sem_init(&has_arrived, 0, 0) && !sem_init(&may_rename, 0, 0));
    write_without_a_member();
    disk_free_bytes = LIMIT_DISK_HISTORY_BYTES;
    loop_syncs = 0;
    consensus_compact(raftd.consensus);
    ck_assert_uint_eq(loop_syncs, 0);
    ck_assert(raftd.consensus->compaction.job.is_submitted);
    WAIT_UNTIL(!sem_trywait(&has_arrived), usleep(1000));
    is_held = true;
}

START_TEST(test_writes_continue_while_a_compaction_waits_for_the_disk)
{
    begin_slow_compaction();
    const struct call *call = call_propose(1, 1);
    WAIT_UNTIL(call->status != PENDING, (loop_turn(raftd.loop, 1), (void)members_reply()));
    ck_assert_uint_eq(call->status, PROTO_STATUS_OK);
    ck_assert_uint_eq(log_first_index(own_log()), 1);
    ck_assert(!sem_post(&may_rename));
    world_settle();
    expect_bytes(SEGMENT_BYTES);
    ck_assert_uint_eq(loop_syncs, 0);
    world_stop();
}
END_TEST

/* The disk continues only when raftd waits for it. */
__typeof__(worker_drain) __real_worker_drain;
REPLACE(void, worker_drain, struct worker *worker)
{
    if (is_held)
        ck_assert(!sem_post(&may_rename));
    __real_worker_drain(worker);
}

START_TEST(test_new_term_is_saved_after_the_compaction_before_it)
{
    static struct hard_state saved;
    struct error error;
    begin_slow_compaction();
    uint64_t term = core()->hard_state.term + 1;
    members_lead(term);
    ck_assert(!raftd.consensus->compaction.job.is_submitted);
    world_settle();
    expect_bytes(SEGMENT_BYTES);
    ck_assert(!hard_state_load(&saved, NULL, &error));
    ck_assert_uint_eq(saved.raft.term, term);
    ck_assert_uint_eq(saved.compacted_index + 1, log_first_index(own_log()));
    world_stop();
}
END_TEST

/* As on a follower, LIMIT_UNCOMMITTED_BYTES_MAX does not apply to these entries. */
START_TEST(test_entries_in_memory)
{
    static uint8_t command[ENTRY_BYTES];
    uint64_t index = 0, most = 0;
    world_start(1);
    storaged.hangs = true;
    for (unsigned i = 0; i < LIMIT_LOG_MEMORY_BYTES / ENTRY_BYTES + 2; i++) {
        ck_assert_uint_eq(consensus_propose(raftd.consensus,
                                            &(struct bytes){command, sizeof(command)}, 1, &index),
                          RAFT_DONE);
        world_settle();
        most = MAX(most, own_log()->cached_bytes);
    }
    ck_assert_uint_le(most, LIMIT_LOG_MEMORY_BYTES);
    ck_assert_uint_gt(most, LIMIT_LOG_MEMORY_BYTES - ENTRY_BYTES);
    storaged_resume();
    ck_assert_uint_eq(storaged.applied_index, index);
    world_stop();
}
END_TEST

START_TEST(test_size_of_a_state_file)
{
    static uint8_t bytes[STATE_FILE_BYTES_MAX];
    struct buffer body = {.bytes = bytes, .length = sizeof(bytes) - 16 + 1}, loaded = {0};
    struct error error = {""};
    world_start(1);
    ck_assert(!state_file_save("test", "raft/state", "TESTFILE", &body));
    ck_assert_int_eq(state_file_load("test", "raft/state", "TESTFILE", &loaded, &error), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "is longer than"));
    body.length--;
    ck_assert(!state_file_save("test", "raft/state", "TESTFILE", &body));
    ck_assert_int_eq(state_file_load("test", "raft/state", "TESTFILE", &loaded, &error), 0);
    ck_assert_uint_eq(loaded.length, body.length);
    buffer_free(&loaded);
    world_stop();
}
END_TEST

UNIT_MAIN("log_limits", test_kept_entries, test_kept_bytes_and_recycled_segments,
          test_tight_disk_keeps_no_entries_for_followers, test_entries_in_memory,
          test_applied_entries_stay_until_a_checkpoint_has_them,
          test_entries_stay_until_an_absent_member_has_them,
          test_entries_for_an_absent_member_are_limited_and_leave_space_for_the_history,
          test_full_disk_removes_entries_without_a_checkpoint, test_size_of_a_state_file,
          test_writes_continue_while_a_compaction_waits_for_the_disk,
          test_new_term_is_saved_after_the_compaction_before_it)
