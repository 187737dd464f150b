/* The authors of changes: what watches and versions return, and what the names cost. */
#include "tests/unit/storaged/caller.h"

#include "proto/author.h"
#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/reads/scan.h"
#include "storaged/history/change_log.h"
#include "storaged/store/private.h"

#include <sys/param.h>

static struct caller caller;

static uint64_t apply_as(struct store *store, const char *author, struct buffer *command)
{
    struct buffer bytes = {0};
    struct command_result result;
    if (*author)
        envelope_encode(&bytes, &(struct envelope){.author = (const uint8_t *)author,
                                                   .author_bytes = strlen(author)});
    buffer_append(&bytes, command->bytes, command->length);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    int code = store_apply(store, &entry, &result);
    if (code || result.status)
        ck_abort_msg("code %d, status %u", code, result.status);
    buffer_free(&bytes);
    buffer_free(command);
    return result.revision;
}

static void put_as(struct store *store, const char *author, const char *key, uint64_t lease)
{
    struct buffer command = {0};
    command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                               .key = (const uint8_t *)key,
                                               .key_bytes = strlen(key),
                                               .lease.id = lease});
    (void)apply_as(store, author, &command);
}

/* ---- reads ---- */

/* Writes "k" and "l" with a lease, and ends it. */
static void use_lease(const char *writer, const char *revoker, bool is_expired)
{
    struct store *store = caller_store(&caller);
    struct buffer command = {0};
    lease_grant_encode(&command, &(struct lease_grant){60000});
    uint64_t id = apply_as(store, "admin", &command);
    put_as(store, writer, "k", id);
    put_as(store, writer, "l", id);
    lease_revoke_encode(&command, &(struct lease_revoke){id, is_expired});
    (void)apply_as(store, revoker, &command);
}

static void check_names(struct buffer *names, const char *expected)
{
    buffer_append(names, "", 1);
    ck_assert_str_eq((const char *)names->bytes, expected);
    buffer_free(names);
}

static void add_name(struct buffer *names, const uint8_t *author, size_t bytes)
{
    if (bytes)
        buffer_append(names, author, bytes);
    buffer_append(names, ",", 1);
}

static void check_watch(bool with_authors, const char *expected)
{
    struct buffer names = {0};
    struct watch_head head = {.next = 1};
    struct watch_change change;
    struct message_list list;
    while (head.next <= store_applied_index(caller_store(&caller))) {
        struct watch watch = {.from = head.next,
                              .skip = head.next_skip,
                              .filter = WATCH_PREFIX,
                              .bytes_soft = 1,
                              .with_authors = with_authors};
        struct wire_reader reply =
            caller_call(&caller, PROTO_WATCH, watch_message(&watch), PROTO_WATCH_OK);
        ck_assert_int_eq(watch_ok_decode(&reply, &head, &list), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        while (watch_ok_next(&list, &change))
            add_name(&names, change.author, change.author_bytes);
    }
    check_names(&names, expected);
}

static void check_versions(const char *expected)
{
    struct scan_open open = {
        .flags = SCAN_VERSIONS, .start = (const uint8_t *)"k", .start_bytes = 1};
    struct buffer names = {0};
    struct scan_chunk_head head;
    struct scan_record record;
    struct message_list list;
    struct wire_reader reply =
        caller_call(&caller, PROTO_SCAN_OPEN, scan_open_message(&open), PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    while (scan_chunk_next(&list, &record))
        add_name(&names, record.author, record.author_bytes);
    check_names(&names, expected);
}

START_TEST(test_authors_are_in_watches_and_versions)
{
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    use_lease("", "", true);
    require_version(store, COMMAND_WITH_AUTHOR_SINCE);
    use_lease("token:a", "", true);
    use_lease("user:b", "cert:c", false);
    put_as(store, "", "k", 0);
    put_as(store, "token:a", "k", 0);
    for (unsigned is_from_file = 0; is_from_file < 2; is_from_file++) {
        check_watch(true,
                    ",,,,token:a,token:a,expiry,expiry,user:b,user:b,cert:c,cert:c,,token:a,");
        check_watch(false, ",,,,,,,,,,,,,,");
        check_versions(",,token:a,expiry,user:b,cert:c,,token:a,");
        history_reset(store->history, store_applied_index(store));
    }
    caller_close(&caller);
}
END_TEST

/* ---- the stored names ---- */

/* The longest name, of one of `count` writers that take turns. */
static const char *writer_of(uint64_t revision, uint64_t count)
{
    static char name[AUTHOR_BYTES_MAX + 1];
    if (!count)
        return "";
    snprintf(name, sizeof(name), "cert:%0256llu", (unsigned long long)(revision % count));
    return name;
}

static void write_until(struct store *store, uint64_t revision, uint64_t writers)
{
    for (uint64_t next; (next = store_applied_index(store) + 1) <= revision;)
        put_as(store, writer_of(next, writers), "key", 0);
}

/* Returns the oldest revision. */
static uint64_t check_stored(struct store *store, uint64_t writers)
{
    struct view *view = store_borrow_view(store);
    struct change_cursor cursor;
    struct change change = {0};
    struct bytes name;
    uint64_t oldest = change_log_oldest(view);
    int code = change_cursor_seek(&cursor, view, oldest, 0);
    while (!code && !(code = change_cursor_next(&cursor, &change))) {
        const char *expected = writer_of(change.revision, writers);
        if (authors_load(view, change.author_id, &name) ||
            bytes_compare(name, (struct bytes){(const uint8_t *)expected, strlen(expected)}) != 0)
            ck_abort_msg("wrong author of %llu", (unsigned long long)change.revision);
    }
    ck_assert_int_eq(code, CURSOR_END);
    ck_assert_uint_eq(change.revision, store_applied_index(store));
    view_close(view);
    return oldest;
}

static int add_size(void *bytes, const struct tree_record *record)
{
    *(uint64_t *)bytes += record_bytes(record) + SLOT_BYTES;
    return 0;
}

static uint64_t stored_bytes(struct store *store)
{
    uint64_t bytes = 0;
    struct view *view = store_borrow_view(store);
    ck_assert_int_eq(cursor_walk(view, TREE_HISTORY, add_size, &bytes), 0);
    view_close(view);
    return bytes;
}

static void end(struct store *store)
{
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}

static uint64_t bytes_with_writers(uint64_t changes, uint64_t writers)
{
    enter_folder();
    struct store *store = open_store();
    write_until(store, changes, writers);
    ck_assert_uint_eq(check_stored(store, writers), 1);
    uint64_t bytes = stored_bytes(store);
    end(store);
    return bytes;
}

START_TEST(test_authors_take_at_most_8_bytes_for_each_change)
{
    uint64_t changes = 2 * (uint64_t)AUTHORS_WINDOW, without = bytes_with_writers(changes, 0);
    uint64_t one = bytes_with_writers(changes, 1) - without;
    uint64_t many = bytes_with_writers(changes, 60) - without;
    printf("bytes for each change: %.2f with one writer, %.2f with 60\n",
           (double)one / (double)changes, (double)many / (double)changes);
    ck_assert_uint_le(one, changes);
    ck_assert_uint_le(many, 8 * changes);
}
END_TEST

/* With few writers, names outlive the blocks that stored them. With a new one for each change, they must
 * not pile up. */
START_TEST(test_authors_are_kept_as_long_as_their_changes)
{
    static const uint64_t counts[] = {7, UINT64_MAX}, limit = 30000, window = AUTHORS_WINDOW;
    for (unsigned i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
        enter_folder();
        struct store *store = open_store();
        for (uint64_t revision = 500; revision < 5 * window / 2; revision += 500) {
            store_limit_history(store, limit, 0);
            write_until(store, revision, counts[i]);
            ck_assert_uint_lt(check_stored(store, counts[i]), revision);
            if (revision != 20000)
                continue;
            checkpoint(store);
            store_close(store);
            store = open_store();
        }
        ck_assert_uint_gt(check_stored(store, counts[i]), 2 * window);
        ck_assert_uint_lt(stored_bytes(store), (MIN(counts[i], window) + 1000) * 300);
        store_limit_history(store, 0, 0);
        write_until(store, store_applied_index(store) + 1, counts[i]);
        ck_assert_int_eq(recorder_trim(&store->recorder, 0, UINT64_MAX), 1);
        ck_assert_uint_eq(stored_bytes(store), 0);
        ck_assert_uint_eq(recorder_bytes(&store->recorder), 0);
        end(store);
    }
}
END_TEST

START_TEST(test_authors_are_in_snapshots)
{
    static struct harness harness;
    enter_folder();
    harness_open(&harness);
    write_until(harness.storaged.store, 600, 7);
    struct capture *capture = capture_new(&harness);
    harness_close(&harness);
    leave_folder();

    enter_folder();
    harness_open(&harness);
    harness_install(&harness, capture);
    write_until(harness.storaged.store, 700, 7);
    ck_assert_uint_eq(check_stored(harness.storaged.store, 7), 1);
    harness_close(&harness);
    check_clean();
    leave_folder();
    capture_free(capture);
}
END_TEST

UNIT_MAIN("authors", test_authors_are_in_snapshots, test_authors_are_in_watches_and_versions,
          test_authors_take_at_most_8_bytes_for_each_change,
          test_authors_are_kept_as_long_as_their_changes)
