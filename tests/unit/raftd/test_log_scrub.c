/* The scrub finds all damage in the log, and takes no change for damage. */
#include "tests/unit/raftd/log_harness.h"

#include "raftd/disk/log_scrub.h"

static struct log_scrub scrub;

/* Returns the number of findings. */
static unsigned scrub_rest(void)
{
    unsigned findings = 0;
    int code;
    while ((code = log_scrub_begin(&scrub, log_open_now, durable)) != LOG_SCRUB_ENDED) {
        code = log_scrub_end(&scrub, log_open_now, code ? code : log_scrub_read(&scrub));
        ck_assert(!code || code == -EBADMSG);
        findings += code != 0;
    }
    scrub.index = 0;
    return findings;
}

static void append_durable(unsigned count, size_t bytes)
{
    for (unsigned i = 0; i < count; i++) {
        append(1, bytes);
        sync_all();
    }
}

static void scrub_flipped(uint64_t first_index, uint64_t offset, unsigned findings)
{
    char path[SEGMENT_NAME_BYTES];
    uint8_t byte;
    segment_path(path, first_index);
    int fd = open(path, O_RDWR);
    ck_assert_int_eq(pread(fd, &byte, 1, (off_t)offset), 1);
    ck_assert_int_eq(pwrite(fd, &(uint8_t){byte ^ 1}, 1, (off_t)offset), 1);
    ck_assert_msg(scrub_rest() == findings, "%s at %llu", path, (unsigned long long)offset);
    ck_assert_int_eq(pwrite(fd, &byte, 1, (off_t)offset), 1);
    ck_assert_int_eq(close(fd), 0);
}

START_TEST(test_log_scrub_finds_damage_in_all_that_is_durable)
{
    const uint32_t bytes = 400000; /* 41 fit a segment, and 3 a part */
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    ck_assert_uint_eq(scrub_rest(), 0);
    append_durable(41 + 7, bytes);
    append(1, 10); /* only in memory */
    ck_assert_uint_eq(scrub_rest(), 0);
    uint64_t end = SEGMENT_HEADER_BYTES + 7 * record_bytes_of(bytes);
    for (uint64_t offset = 0; offset < end; offset += record_bytes_of(bytes) - 1)
        scrub_flipped(42, offset, 1);
    scrub_flipped(42, end - 1, 1);
    scrub_flipped(42, end, 0);
    scrub_flipped(1, SEGMENT_HEADER_BYTES, 1);
    scrub_flipped(1, SEGMENT_BYTES - 1, 1); /* a start would refuse it */
    ck_assert_int_eq(truncate(FIRST_SEGMENT, SEGMENT_BYTES - 100), 0);
    ck_assert_uint_eq(scrub_rest(), 1);
    ck_assert_int_eq(unlink(FIRST_SEGMENT), 0);
    scrub_flipped(42, 0, 2);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

START_TEST(test_log_scrub_ignores_segments_that_change_while_it_reads)
{
    const uint32_t bytes = 1u << 20; /* 15 fit a segment */
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    append_durable(16, bytes);
    for (unsigned is_compacted = 0; is_compacted < 2; is_compacted++) {
        scrub.index = 15;
        ck_assert_int_eq(log_scrub_begin(&scrub, log_open_now, durable), 0);
        if (is_compacted) { /* as the segment that uses the file again would do */
            ck_assert_int_eq(truncate(FIRST_SEGMENT, 0), 0);
            ck_assert_int_eq(log_compact(log_open_now, 15), 0);
        } else { /* records replace the zeros at the end of the first segment */
            ck_assert_int_eq(log_truncate(log_open_now, 16, 1), 0);
            durable = 15;
            append_durable(1, 100);
        }
        ck_assert_int_eq(log_scrub_read(&scrub), -EBADMSG);
        ck_assert_int_eq(log_scrub_end(&scrub, log_open_now, -EBADMSG), 0);
        ck_assert_uint_eq(scrub_rest(), 0);
        ck_assert_int_eq(log_scrub_begin(&scrub, log_open_now, durable), 0);
        ck_assert_int_eq(log_truncate(log_open_now, durable, 1), 0);
        durable--;
        append_durable(1, bytes);
        ck_assert_int_eq(log_scrub_end(&scrub, log_open_now, log_scrub_read(&scrub)), 0);
        ck_assert_uint_eq(scrub_rest(), 0);
    }
    log_close(log_open_now);
    leave_folder();
}
END_TEST

static bool count_record(void *count, const struct record *record)
{
    ck_assert_uint_eq(record->index, ++*(uint64_t *)count);
    return true;
}

/* A read can meet the damage before the scrub. A wrong length may point beyond all that was read. */
START_TEST(test_log_read_ends_at_each_flipped_bit_of_a_header)
{
    const uint32_t bytes = 100000; /* the third record crosses the end of a chunk */
    enter_folder();
    ck_assert_int_eq(open_log(0, 0), 0);
    append_durable(4, bytes);
    log_release(log_open_now, durable);
    int fd = open(FIRST_SEGMENT, O_RDWR);
    for (uint64_t intact = 0; intact < 4; intact++) {
        for (unsigned bit = 0; bit < 8 * RECORD_HEADER_BYTES; bit++) {
            off_t at = (off_t)(SEGMENT_HEADER_BYTES + intact * record_bytes_of(bytes) + bit / 8);
            uint64_t count = 0;
            uint8_t byte;
            ck_assert_int_eq(pread(fd, &byte, 1, at), 1);
            ck_assert_int_eq(pwrite(fd, &(uint8_t){(uint8_t)(byte ^ 1u << bit % 8)}, 1, at), 1);
            ck_assert_int_eq(log_read(log_open_now, 1, 4, count_record, &count), -EBADMSG);
            ck_assert_uint_eq(count, intact);
            ck_assert_int_eq(pwrite(fd, &byte, 1, at), 1);
        }
    }
    ck_assert_int_eq(close(fd), 0);
    log_close(log_open_now);
    leave_folder();
}
END_TEST

UNIT_MAIN("log_scrub", test_log_read_ends_at_each_flipped_bit_of_a_header,
          test_log_scrub_finds_damage_in_all_that_is_durable,
          test_log_scrub_ignores_segments_that_change_while_it_reads)
