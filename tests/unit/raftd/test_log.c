#include "tests/unit/power.h"
#include "tests/unit/raftd/log_harness.h"

#include "common/crc32c.h"

START_TEST(test_log_entries_are_read_back_from_memory_and_after_reopen)
{
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    for (unsigned i = 0; i < 1000; i++) {
        append(1 + i / 500, i % 200);
        if (i % 7 == 0)
            sync_all();
    }
    sync_all();
    check_entries(1, 1000, 0);
    log_release(log_open_now, 1000);
    check_entries(1, 1000, 0); /* from the file now */
    log_close(log_open_now);
    ck_assert_int_eq(open_log(0, 0), 0);
    ck_assert_uint_eq(log_last_index(log_open_now), 1000);
    ck_assert_uint_eq(log_last_term(log_open_now), 2);
    ck_assert_uint_eq(torn_bytes, 0);
    check_entries(1, 1000, 0);
    append(3, 10); /* the log can still be appended to */
    sync_all();
    check_entries(990, 1001, 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* Reads old entries from the file and new ones from memory, while some of these are being written
 * to the same file. */
START_TEST(test_log_reads_entries_that_are_not_written_yet)
{
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    for (unsigned i = 0; i < 100; i++)
        append(1, 50);
    sync_all();
    log_release(log_open_now, 60); /* this may be the end of a batch or not */
    log_release(log_open_now, 100);
    append(1, 50);
    check_entries(1, 101, 50); /* being collected */
    log_flush(log_open_now);
    append(1, 50);
    check_entries(1, 102, 50); /* being written */
    sync_all();
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* The second entry waits while the first is written. */
START_TEST(test_log_reports_only_the_written_batch_as_durable)
{
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, 20);
    log_flush(log_open_now);
    append(1, 20);
    WAIT_UNTIL(durable, loop_turn(loop, 100));
    ck_assert_uint_eq(durable, 1);
    sync_all();
    log_close(log_open_now);
    leave_folder();
}
END_TEST

START_TEST(test_log_has_several_segments_and_is_compacted)
{
    uint64_t term = 0;
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    for (unsigned i = 0; i < 40; i++) {
        append(1, i == 20 ? 16u << 20 : 1u << 20);
        sync_all();
        log_release(log_open_now, durable);
    }
    check_entries(1, 40, 0);
    ck_assert_uint_eq(log_compactable_index(log_open_now, 0, &term), 0);
    uint64_t index = log_compactable_index(log_open_now, 39, &term);
    ck_assert_uint_gt(index, 25);
    ck_assert_uint_eq(term, 1);
    uint64_t all = log_compactable_index(log_open_now, 40, &term);
    ck_assert_uint_eq(log_index_over_bytes(log_open_now, UINT64_MAX), 0);
    ck_assert_uint_eq(log_index_over_bytes(log_open_now, 0), all);
    ck_assert_uint_eq(log_index_over_bytes(log_open_now, log_bytes(log_open_now) - 1), 15);
    append(1, 16u << 20); /* its segment has no file yet */
    ck_assert_uint_eq(log_compactable_index(log_open_now, 41, &term), all);
    sync_all();
    ck_assert_uint_eq(log_compactable_index(log_open_now, 41, &term), 40);
    ck_assert_int_eq(log_compact(log_open_now, index), 0);
    ck_assert_uint_eq(log_first_index(log_open_now), index + 1);
    log_give_back(log_open_now);
    ck_assert_int_eq(access(FIRST_SEGMENT, F_OK), -1);
    log_close(log_open_now);
    ck_assert_int_eq(open_log(index, 1), 0);
    ck_assert_uint_eq(log_last_index(log_open_now), 41);
    check_entries(index + 1, 41, 0);
    log_close(log_open_now);
    ck_assert_int_eq(open_log(index - 5, 1), -EBADMSG); /* files are missing */
    ck_assert_ptr_nonnull(strstr(error.text, "files are missing"));
    leave_folder();
}
END_TEST

/* The bytes that are not zero after the records of a segment, from this offset on. */
static size_t count_old_bytes(uint64_t first_index, size_t begin)
{
    static uint8_t bytes[SEGMENT_BYTES];
    char path[SEGMENT_NAME_BYTES];
    size_t count = 0;
    segment_path(path, first_index);
    int fd = open(path, O_RDONLY);
    ck_assert_int_eq(read(fd, bytes, sizeof(bytes)), sizeof(bytes));
    close(fd);
    for (size_t i = begin; i < sizeof(bytes); i++)
        count += bytes[i] != 0;
    return count;
}

/* The newest segment then has old records after its end. The others have zeros there, and a start takes
 * nothing old for new. */
START_TEST(test_log_uses_removed_segments_again)
{
    const size_t records = 15, bytes = 1u << 20; /* that fit a segment */
    size_t end = SEGMENT_HEADER_BYTES + record_bytes_of((uint32_t)bytes);
    uint64_t term;
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    for (size_t i = 0; i < 8 * records + 1; i++) {
        append(1, bytes);
        sync_all();
        uint64_t index = log_compactable_index(log_open_now, durable, &term);
        if (index && i % records == 3) /* the spare was prepared without it */
            ck_assert_int_eq(log_compact(log_open_now, index), 0);
    }
    uint64_t first = log_first_index(log_open_now), last = durable;
    ck_assert_uint_eq(first, last - records);
    ck_assert_uint_gt(count_old_bytes(last, end), bytes);
    ck_assert_uint_eq(
        count_old_bytes(first, end + (records - 1) * record_bytes_of((uint32_t)bytes)), 0);
    log_close(log_open_now);
    ck_assert_int_eq(open_log(first - 1, 1), 0);
    ck_assert_uint_eq(torn_bytes, 0);
    ck_assert_uint_eq(log_last_index(log_open_now), last);
    check_entries(first, last, 0);
    append(1, 100);
    sync_all();
    check_entries(first, last + 1, 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

static void reopen(void)
{
    log_close(log_open_now);
    ck_assert_int_eq(open_log(0, 0), 0);
    ck_assert_uint_eq(torn_bytes, 0);
}

START_TEST(test_log_truncates_at_any_index)
{
    static const uint64_t indices[] = {39, 30, 17, 16, 3, 1};
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    for (unsigned i = 0; i < 40; i++) /* three files */
        append(1, 1u << 20);
    for (unsigned i = 0; i < sizeof(indices) / sizeof(*indices); i++) {
        append(2 + i, 100); /* some not written yet */
        uint64_t index = indices[i];
        ck_assert_int_eq(log_truncate(log_open_now, index, index > 1), 0);
        ck_assert_uint_eq(log_last_index(log_open_now), index - 1);
        check_entries(1, index - 1, 0);
        reopen();
        ck_assert_uint_eq(log_last_index(log_open_now), index - 1);
        ck_assert_uint_eq(terms_last(log_terms_found(log_open_now)), index > 1);
        append(2 + i, 300);
        append(2 + i, 40);
        check_entries(1, index + 1, 0); /* also what is still in memory */
        sync_all();
        reopen();
        ck_assert_uint_eq(log_last_index(log_open_now), index + 1);
        ck_assert_uint_eq(terms_at(log_terms_found(log_open_now), index), 2 + i);
        check_entries(1, index + 1, 0);
        if (index > 1)
            ck_assert_int_eq(log_truncate(log_open_now, index, 1), 0);
    }
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* The segment for the record has the same name as the empty one. */
static void append_largest_to_empty_segment(void)
{
    enter_folder();
    ck_assert_int_eq(log_create_file((const uint8_t[16]){"test"}, 0, 0), 0);
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, RECORD_DATA_BYTES_MAX);
    sync_all();
}

START_TEST(test_log_truncates_the_largest_record_in_an_empty_segment)
{
    append_largest_to_empty_segment();
    for (uint64_t term = 2; term < 4; term++) {
        ck_assert_int_eq(log_truncate(log_open_now, 1, 0), 0);
        append(term, term == 2 ? 100 : RECORD_DATA_BYTES_MAX);
        sync_all();
        reopen();
        ck_assert_uint_eq(log_last_index(log_open_now), 1);
        ck_assert_uint_eq(log_last_term(log_open_now), term);
        check_entries(1, 1, 0);
    }
    log_close(log_open_now);
    leave_folder();
}
END_TEST

START_TEST(test_log_compacts_the_largest_record_in_an_empty_segment)
{
    append_largest_to_empty_segment();
    append(1, 100);
    sync_all();
    ck_assert_int_eq(log_compact(log_open_now, 0), 0);
    log_give_back(log_open_now);
    reopen();
    check_entries(1, 2, 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* A small log with four batches of three entries. */
static size_t small_log(uint8_t *bytes, size_t capacity)
{
    ck_assert_int_eq(open_log(0, 0), 0);
    for (unsigned i = 0; i < 12; i++) {
        append(1, 20);
        if (i % 3 == 2)
            sync_all();
    }
    log_close(log_open_now);
    int fd = open(FIRST_SEGMENT, O_RDONLY);
    ck_assert_int_eq(pread(fd, bytes, capacity, 0), (ssize_t)capacity);
    close(fd);
    return SEGMENT_HEADER_BYTES + 12 * record_bytes_of(20);
}

static void write_log(const uint8_t *bytes, size_t length)
{
    int fd = open(FIRST_SEGMENT, O_WRONLY);
    ck_assert_int_eq(pwrite(fd, bytes, length, 0), (ssize_t)length);
    close(fd);
}

/* A crash can interrupt the write of the last batch at any byte. */
START_TEST(test_log_torn_tail_is_removed)
{
    uint8_t bytes[4096], torn[4096];
    enter_folder();
    size_t end = small_log(bytes, sizeof(bytes)), begin = end - 3 * record_bytes_of(20);
    for (size_t at = begin; at <= end; at += 3) {
        memcpy(torn, bytes, sizeof(torn));
        memset(torn + at, 0, sizeof(torn) - at);
        write_log(torn, sizeof(torn));
        ck_assert_msg(open_log(0, 0) == 0, "at %zu: %s", at, error.text);
        uint64_t whole = 9 + (at - begin) / record_bytes_of(20);
        ck_assert_msg(log_last_index(log_open_now) >= whole, "at %zu: %llu", at,
                      (unsigned long long)log_last_index(log_open_now));
        check_entries(1, log_last_index(log_open_now), 20);
        log_close(log_open_now);
        ck_assert_int_eq(open_log(0, 0), 0); /* the tail is removed only once */
        ck_assert_uint_eq(torn_bytes, 0);
        log_close(log_open_now);
    }
    leave_folder();
}
END_TEST

START_TEST(test_log_last_record_is_not_torn_if_it_was_applied_or_sealed)
{
    uint8_t bytes[4096];
    enter_folder();
    size_t end = small_log(bytes, sizeof(bytes));
    for (unsigned is_sealed = 0; is_sealed < 2; is_sealed++) {
        applied_index = is_sealed ? 0 : 12;
        for (size_t at = end - record_bytes_of(20); at < end; at += 5) {
            bytes[at] ^= 0x10;
            write_log(bytes, sizeof(bytes));
            ck_assert_int_eq(open_log(0, 0), -EBADMSG);
            bytes[at] ^= 0x10;
        }
        write_log(bytes, sizeof(bytes));
        ck_assert_int_eq(open_log(0, 0), 0);
        ck_assert_uint_eq(torn_bytes, 0);
        append(1, 20); /* is never written, so the seal must not count it */
        log_seal(log_open_now);
        log_close(log_open_now);
    }
    leave_folder();
}
END_TEST

START_TEST(test_log_record_notices_each_flipped_bit)
{
    struct record record = {.kind = ENTRY_COMMAND,
                            .index = 1,
                            .data = (uint8_t[16]){0},
                            .states_padding = true},
                  found;
    for (; record.data_bytes <= 16; record.data_bytes++) {
        struct buffer bytes = {0};
        (void)record_encode(&bytes, &record, 7);
        for (size_t bit = 0; bit < 8 * bytes.length; bit++) {
            bytes.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
            ck_assert_int_eq(record_decode(bytes.bytes, bytes.length, 7, &found), RECORD_NONE);
            bytes.bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
        bytes.bytes[13] = 0; /* as earlier releases write it */
        wire_store_u32(bytes.bytes + 4, crc32c(7, bytes.bytes + 8, bytes.length - 8));
        ck_assert_int_eq(record_decode(bytes.bytes, bytes.length, 7, &found), 0);
        buffer_free(&bytes);
    }
}
END_TEST

/* A damaged byte is reported with file and offset, and nothing is changed. In the last batch, it
 * may look like a torn tail. The log never returns wrong data. */
START_TEST(test_log_damaged_byte_is_never_returned)
{
    uint8_t bytes[4096], after[4096];
    unsigned refused = 0, shortened = 0;
    enter_folder();
    size_t end = small_log(bytes, sizeof(bytes)), last_batch = end - 3 * record_bytes_of(20);
    for (size_t at = 0; at < end;
         /* 7 and 64, the size of a record, have no common factor, so every field is tested */
         at += 7) {
        bytes[at] ^= 0x10;
        write_log(bytes, sizeof(bytes));
        int code = open_log(0, 0);
        if (code) {
            int fd = open(FIRST_SEGMENT, O_RDONLY);
            ck_assert_int_eq(pread(fd, after, sizeof(after), 0), (ssize_t)sizeof(after));
            close(fd);
            ck_assert_mem_eq(after, bytes, sizeof(bytes));
            ck_assert_ptr_nonnull(strstr(error.text, FIRST_SEGMENT));
            refused++;
        } else {
            check_entries(1, log_last_index(log_open_now), 20);
            ck_assert_msg(log_last_index(log_open_now) == 12 || at >= last_batch,
                          "byte %zu: durable entries were removed", at);
            shortened += log_last_index(log_open_now) < 12;
            log_close(log_open_now);
        }
        bytes[at] ^= 0x10;
    }
    ck_assert_uint_gt(refused, last_batch / 14);
    ck_assert_uint_gt(shortened, 0);
    leave_folder();
}
END_TEST

/* A value can contain any bytes, also a record which says that all entries were durable. If the
 * write of this value was interrupted, this is still a torn tail. */
START_TEST(test_log_value_that_looks_like_records_is_ignored)
{
    uint8_t value[4000], half[512] = {0};
    struct buffer fake = {0};
    struct record record = {.kind = ENTRY_COMMAND, .index = 1u << 20, .term = 1};
    record.synced_index = record.index;
    enter_folder();
    (void)record_encode(&fake, &record, 0);
    for (size_t at = 0; at + fake.length <= sizeof(value); at += fake.length)
        memcpy(value + at, fake.bytes, fake.length);
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, 20);
    sync_all();
    log_append(log_open_now, 1, ENTRY_COMMAND, value, sizeof(value));
    sync_all();
    log_close(log_open_now);
    int fd = open(FIRST_SEGMENT, O_WRONLY);
    ck_assert_int_eq(pwrite(fd, half, sizeof(half), 3584), (ssize_t)sizeof(half));
    close(fd);
    ck_assert_msg(open_log(0, 0) == 0, "%s", error.text);
    ck_assert_uint_eq(log_last_index(log_open_now), 1);
    ck_assert_uint_gt(torn_bytes, 0);
    log_close(log_open_now);
    buffer_free(&fake);
    leave_folder();
}
END_TEST

START_TEST(test_log_truncated_file_is_refused)
{
    uint8_t bytes[4096];
    enter_folder();
    size_t end = small_log(bytes, sizeof(bytes));
    static const size_t whole = SEGMENT_HEADER_BYTES;
    for (size_t length = whole; length <= end; length += record_bytes_of(20)) {
        ck_assert_int_eq(truncate(FIRST_SEGMENT, (off_t)length), 0);
        ck_assert_int_eq(open_log(0, 0), -EBADMSG);
        ck_assert_ptr_nonnull(strstr(error.text, "the file is truncated"));
        ck_assert_int_eq(truncate(FIRST_SEGMENT, SEGMENT_BYTES), 0);
        write_log(bytes, sizeof(bytes));
    }
    ck_assert_int_eq(open_log(0, 0), 0);
    ck_assert_uint_eq(log_last_index(log_open_now), 12);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* Overwrites the beginning of the first segment with a header and a record whose checksums are
 * correct. */
static void write_forged(const struct segment_header *forged, uint64_t term)
{
    struct segment_header header = *forged;
    struct record record = {.kind = ENTRY_CLOCK, .index = 1, .term = term};
    struct buffer bytes = {0};
    segment_header_encode(buffer_reserve(&bytes, SEGMENT_HEADER_BYTES), &header);
    bytes.length = SEGMENT_HEADER_BYTES;
    record.previous_crc = header.crc;
    (void)record_encode(&bytes, &record, header.crc);
    write_log(bytes.bytes, bytes.length);
    buffer_free(&bytes);
}

START_TEST(test_log_impossible_numbers_are_refused)
{
    const struct segment_header good = {.first_index = 1, .cluster_id = "test"};
    struct segment_header headers[] = {good, good, good};
    uint8_t bytes[4096];
    enter_folder();
    (void)small_log(bytes, sizeof(bytes));
    headers[0].first_index = 0;
    headers[1].first_index = LIMIT_RAFT_STORED_MAX + 1;
    headers[2].previous_term = LIMIT_RAFT_STORED_MAX + 1;
    for (unsigned i = 0; i < 3; i++) {
        write_forged(&headers[i], 1);
        ck_assert_int_eq(open_log(0, 0), -EBADMSG);
        ck_assert_ptr_nonnull(strstr(error.text, "first index or the term at offset 16"));
    }
    write_forged(&good, LIMIT_RAFT_STORED_MAX + 1);
    ck_assert_int_eq(open_log(0, 0), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "the term of a record is impossible"));
    write_forged(&good, 1);
    /* The log was compacted up to 5, so it contained more entries. */
    ck_assert_int_eq(open_log(5, 1), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(error.text, "the log ends at index"));
    leave_folder();
}
END_TEST

/* The process has ended because a sync failed. The next one finds the entry, but only in the memory
 * of the kernel. What it reports must survive a power failure. */
START_TEST(test_log_entries_after_a_failed_sync_are_written_again)
{
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, 100);
    sync_all();
    log_close(log_open_now); /* its thread uses the file layer */
    power_begin(FIRST_SEGMENT, UINT32_MAX);
    ck_assert_int_eq(open_log(0, 0), 0);
    power.syncs_left = 1;
    append(1, 200);
    sync_all();
    failure_wanted = -EIO;
    append(1, 300);
    log_flush(log_open_now);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!failure && clock_monotonic_ms() < until_ms)
        loop_turn(loop, 50);
    ck_assert_int_eq(failure, -EIO);
    ck_assert_uint_eq(durable, 2);
    log_close(log_open_now);
    power.syncs_left = UINT32_MAX;
    ck_assert_int_eq(open_log(0, 0), 0);
    uint64_t reported = log_last_index(log_open_now);
    log_close(log_open_now);
    power_fail(FIRST_SEGMENT);
    ck_assert_int_eq(open_log(0, 0), 0);
    ck_assert_uint_ge(reported, 2);
    ck_assert_uint_eq(log_last_index(log_open_now), reported);
    check_entries(1, reported, 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

#ifdef CONURE_FAULT_POINTS
/* If there is no space for the next segment, appended entries wait until there is. They can be read
 * in the meantime. */
START_TEST(test_log_waits_while_the_disk_is_full)
{
    char faults[512] = "log.create:1=ENOSPC";
    for (unsigned i = 2; i <= 12; i++) /* several attempts for the spare and for the segment */
        snprintf(faults + strlen(faults), sizeof(faults) - strlen(faults), ",log.create:%u=ENOSPC",
                 i);
    enter_folder();
    ck_assert_int_eq(setenv("CONURE_FAULT", faults, 1), 0);
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, 100);
    log_flush(log_open_now);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!log_is_waiting_for_space(log_open_now) && clock_monotonic_ms() < until_ms)
        loop_turn(loop, 50);
    ck_assert(log_is_waiting_for_space(log_open_now));
    ck_assert_uint_eq(durable, 0);
    check_entries(1, 1, 0);
    append(1, 200);
    sync_all();
    ck_assert(!log_is_waiting_for_space(log_open_now));
    check_entries(1, 2, 0);
    reopen();
    ck_assert_uint_eq(log_last_index(log_open_now), 2);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* If even a write to the newest segment needs space, because the file system copies blocks, the
 * same entries are written again. */
START_TEST(test_log_waits_if_a_write_needs_space)
{
    enter_folder();
    ck_assert_int_eq(setenv("CONURE_FAULT", "log.write:2=ENOSPC", 1), 0);
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, 100);
    sync_all();
    append(1, 200);
    log_flush(log_open_now);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!log_is_waiting_for_space(log_open_now) && clock_monotonic_ms() < until_ms)
        loop_turn(loop, 50);
    ck_assert(log_is_disk_full(log_open_now));
    ck_assert_uint_eq(durable, 1);
    append(1, 300);
    sync_all();
    reopen();
    check_entries(1, 3, 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

/* Also not if the disk is full or the file is new, because nobody knows what is on the disk
 * then. */
START_TEST(test_log_failed_sync_is_not_retried)
{
    enter_folder();
    ck_assert_int_eq(setenv("CONURE_FAULT", "log.sync:1=ENOSPC", 1), 0);
    failure_wanted = -EIO;
    ck_assert_int_eq(open_log(0, 0), 0);
    append(1, 100);
    log_flush(log_open_now);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!failure && !durable && clock_monotonic_ms() < until_ms)
        loop_turn(loop, 50);
    ck_assert_int_eq(failure, -EIO);
    ck_assert_uint_eq(durable, 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

START_TEST(test_log_does_not_take_a_failed_spare_for_a_full_disk)
{
    enter_folder();
    ck_assert_int_eq(setenv("CONURE_FAULT", "log.create:1+=EIO", 1), 0);
    failure_wanted = -EIO;
    ck_assert_int_eq(open_log(0, 0), 0);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (!failure && !log_is_disk_full(log_open_now) && clock_monotonic_ms() < until_ms)
        loop_turn(loop, 50);
    ck_assert_int_eq(failure, -EIO);
    log_close(log_open_now);
    leave_folder();
}
END_TEST
#define FAULT_TESTS                                                                                \
    , test_log_does_not_take_a_failed_spare_for_a_full_disk,                                       \
        test_log_waits_while_the_disk_is_full, test_log_waits_if_a_write_needs_space,              \
        test_log_failed_sync_is_not_retried
#else
#define FAULT_TESTS
#endif

UNIT_MAIN("log", test_log_entries_are_read_back_from_memory_and_after_reopen,
          test_log_reads_entries_that_are_not_written_yet,
          test_log_reports_only_the_written_batch_as_durable,
          test_log_has_several_segments_and_is_compacted, test_log_uses_removed_segments_again,
          test_log_truncates_at_any_index,
          test_log_truncates_the_largest_record_in_an_empty_segment,
          test_log_compacts_the_largest_record_in_an_empty_segment, test_log_torn_tail_is_removed,
          test_log_last_record_is_not_torn_if_it_was_applied_or_sealed,
          test_log_record_notices_each_flipped_bit, test_log_damaged_byte_is_never_returned,
          test_log_value_that_looks_like_records_is_ignored, test_log_truncated_file_is_refused,
          test_log_impossible_numbers_are_refused,
          test_log_entries_after_a_failed_sync_are_written_again FAULT_TESTS)
