#include "proto/contracts/backup_file.h"

#include "proto/contracts/revisions.h"
#include "tests/unit/unit.h"

#include <errno.h>
#include <string.h>

static void put_record(struct buffer *file, enum backup_kind kind, const char *body)
{
    size_t begin = backup_begin_record(file, kind);
    buffer_append(file, body, strlen(body));
    backup_end_record(file, begin);
}

static struct buffer make_file(void)
{
    struct buffer file = {0};
    backup_put_header(&file);
    put_record(&file, BACKUP_BEGIN, "begin");
    put_record(&file, BACKUP_RECORDS, "");
    put_record(&file, BACKUP_END, "the end");
    return file;
}

/* Returns the number of records, or the error that follows them. */
static int read_file(const struct buffer *file, size_t length, struct error *error)
{
    struct backup_reader reader = {.in = fmemopen(file->bytes, length, "r")};
    struct backup_record record;
    int count = 0, code = backup_read_header(&reader, error);
    while (!code && !(code = backup_read_record(&reader, &record, error)))
        count++;
    fclose(reader.in);
    buffer_free(&reader.bytes);
    return code == BACKUP_FILE_END ? count : code;
}

START_TEST(test_backup_file_returns_what_was_written)
{
    struct buffer file = make_file();
    struct backup_record record;
    size_t used;
    ck_assert(backup_is_header(file.bytes, file.length));
    ck_assert_int_eq(backup_check_header(file.bytes, file.length), 0);
    const uint8_t *at = file.bytes + BACKUP_FILE_HEADER_BYTES;
    ck_assert_int_eq(backup_decode_record(at, file.length, &record, &used), 0);
    ck_assert_uint_eq(record.kind, BACKUP_BEGIN);
    ck_assert_uint_eq(record.body_bytes, 5);
    ck_assert_mem_eq(record.body, "begin", 5);
    ck_assert_uint_eq(used, BACKUP_RECORD_HEADER_BYTES + 5);
    ck_assert_int_eq(read_file(&file, file.length, &(struct error){""}), 3);
    buffer_free(&file);
}
END_TEST

/* A file that ends between two records is valid here: storaged/offline/restore.c expects an END. */
START_TEST(test_backup_file_notices_each_damaged_and_missing_byte)
{
    struct buffer file = make_file();
    for (size_t length = 1; length < file.length; length++) {
        struct error error = {""};
        int count = read_file(&file, length, &error);
        ck_assert_int_lt(count, 3);
        ck_assert(count >= 0 || strstr(error.text, "truncated"));
    }
    for (size_t at = 0; at < file.length; at++) {
        struct error error = {""};
        file.bytes[at] ^= (uint8_t)(1u << at % 8);
        ck_assert_int_lt(read_file(&file, file.length, &error), 0);
        ck_assert_str_ne(error.text, "");
        file.bytes[at] ^= (uint8_t)(1u << at % 8);
    }
    buffer_free(&file);
}
END_TEST

START_TEST(test_backup_file_skipped_revisions)
{
    const uint64_t day_ms = 24u * 3600 * 1000, now_ms = REVISIONS_PERIOD_MS * 1700ull;
    const uint64_t first = revisions_after_restore(500, now_ms);
    ck_assert_uint_ge(first, 500 + REVISIONS_SKIPPED_MIN);
    /* The same backup, and an earlier one, while the first restored cluster writes 50,000 keys/s. */
    ck_assert_uint_gt(revisions_after_restore(500, now_ms + 60000), first + 60 * 50000);
    ck_assert_uint_gt(revisions_after_restore(1, now_ms + 60000), first + 60 * 50000);
    ck_assert_uint_gt(revisions_after_restore(1, now_ms + 12 * day_ms),
                      first + 12 * 86400 * 50000ull);
    /* 43 restores, each of the cluster before, leave lease ids that JSON can represent. */
    uint64_t revision = 1;
    for (unsigned i = 0; i < 43; i++)
        revision = revisions_after_restore(revision, now_ms - 1) + 1;
    ck_assert_uint_lt(revision * 1024, 1ull << 53);
}
END_TEST

UNIT_MAIN("backup_file", test_backup_file_returns_what_was_written,
          test_backup_file_notices_each_damaged_and_missing_byte,
          test_backup_file_skipped_revisions)
