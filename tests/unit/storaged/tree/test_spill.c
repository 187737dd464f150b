/* A delete that writes its changed pages ahead of the checkpoint (pager_spill). With CONURE_SPILL,
 * each delete of the other tests does that. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/envelope.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "storaged/tree/bulk.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/record.h"

#include <errno.h>
#include <sys/param.h>

#define KEYS 4000u /* the odd ones have the lease, and each leaf has about two */
#define LEASE 7u
#define LIMIT_BYTES (600 * (uint64_t)PAGE_BYTES)

static struct store *store;
static uint64_t peak_bytes;
static long write_code;

static void note_memory(void *context)
{
    (void)context;
    peak_bytes = MAX(peak_bytes, pager_unspilled_bytes(store_pager(store)));
}

static void run(struct buffer *command)
{
    struct buffer bytes = {0};
    struct command_result result;
    envelope_encode(&bytes, &(struct envelope){.key_budget = KEY_BUDGET_MAX});
    buffer_append(&bytes, command->bytes, command->length);
    struct apply_entry entry = {1, ENTRY_COMMAND, bytes.bytes, bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    buffer_free(&bytes);
    buffer_free(command);
}

static size_t value_bytes_of(uint32_t number)
{
    return number % 10 == 1 ? 5000 : 900;
}

static void put_numbers(uint32_t from, uint32_t until)
{
    static uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct buffer command = {0};
    for (uint32_t i = from; i < until; i++) {
        wire_store_u32(key, __builtin_bswap32(i));
        fill_value(value, value_bytes_of(i), i);
        command_encode(&command,
                       &(struct command){COMMAND_PUT, .key = key, .key_bytes = sizeof(key),
                                         .value = value, .value_bytes = value_bytes_of(i),
                                         .lease.id = i % 2 ? LEASE : 0});
        run(&command);
    }
}

static void begin(void)
{
    struct buffer command = {0};
    enter_folder();
    store = open_store();
    pager_begin_plain_runs(store_pager(store));
    store_limit_entry_memory(store, LIMIT_BYTES);
    lease_grant_as_encode(&command, &(struct lease_grant_as){.ttl_ms = 5000, .id = LEASE});
    run(&command);
    put_numbers(0, KEYS);
    checkpoint(store);
    store_on_progress(store, note_memory, NULL);
    peak_bytes = 0;
}

static void revoke_lease(void)
{
    struct buffer command = {0};
    lease_revoke_encode(&command, &(struct lease_revoke){.id = LEASE});
    run(&command);
}

static int check_record(void *context, const struct tree_record *record)
{
    uint32_t number = __builtin_bswap32(wire_load_u32(record->key.bytes));
    fill_value(value, value_bytes_of(number), number);
    ck_assert_uint_eq(record->value.length, value_bytes_of(number));
    ck_assert_int_eq(memcmp(record->value.bytes, value, record->value.length), 0);
    ++*(uint64_t *)context;
    return 0;
}

static void check_and_close(struct view *view, uint64_t keys)
{
    uint64_t count = 0;
    ck_assert_int_eq(cursor_walk(view, TREE_KEYS, check_record, &count), 0);
    ck_assert_uint_eq(count, keys);
    view_close(view);
}

/* As a crash does it, without a further checkpoint. */
static void end(uint64_t keys)
{
    store_close(store);
    check_clean();
    store = open_store();
    check_and_close(store_borrow_view(store), keys);
    store_close(store);
    leave_folder();
}

START_TEST(test_spill_bounds_the_changed_pages)
{
    begin();
    revoke_lease();
    ck_assert_uint_gt(pager_dirty_bytes(store_pager(store)), 3 * LIMIT_BYTES);
    ck_assert_uint_lt(peak_bytes, LIMIT_BYTES + 50 * (uint64_t)PAGE_BYTES);
    check_state(store);
    check_and_close(store_borrow_view(store), KEYS / 2);
    checkpoint(store);
    end(KEYS / 2);
}
END_TEST

START_TEST(test_spill_changes_no_commit)
{
    begin();
    revoke_lease();
    end(KEYS);
}
END_TEST

/* The view has pages of the file, of the open checkpoint and of the next one. */
START_TEST(test_spill_beside_a_view_and_an_open_checkpoint)
{
    struct view *view;
    begin();
    store_limit_entry_memory(store, 0);
    put_numbers(KEYS, KEYS + 500);
    ck_assert(store_checkpoint_begin(store));
    put_numbers(KEYS + 500, KEYS + 1000);
    ck_assert_int_eq(store_view(store, UINT64_MAX, &view), 0);
    while (pager_unspilled_bytes(store_pager(store)))
        ck_assert(pager_spill(store_pager(store)));
    revoke_lease();
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    store_checkpoint_end(store);
    check_and_close(view, KEYS + 1000);
    ck_assert(views_release(store_pager(store), SIZE_MAX));
    check_state(store);
    checkpoint(store);
    end(KEYS / 2 + 500);
}
END_TEST

static struct tree_record record_of_number(uint32_t number)
{
    static uint8_t key[4];
    wire_store_u32(key, __builtin_bswap32(number));
    fill_value(value, value_bytes_of(number), number);
    return record_of((struct bytes){key, sizeof(key)}, 1,
                     (struct bytes){value, value_bytes_of(number)});
}

/* As a snapshot or a restore does it. */
static void build_file(uint32_t keys)
{
    struct bulk *bulk;
    struct error error = {""};
    ck_assert_int_eq(bulk_begin(&bulk, TREE_FILE, BULK_NEW, BULK_PLAIN_RUNS, &error), 0);
    for (uint32_t i = 0; i < keys; i++)
        ck_assert_int_eq(bulk_add(bulk, record_of_number(i)), 0);
    ck_assert_int_eq(bulk_finish(bulk, &(struct bulk_end){1, .applied_term = 1}, &error), 0);
}

static void open_and_put(uint32_t keys)
{
    store = open_store();
    for (uint32_t i = 0; i < keys; i++) {
        struct tree_record record = record_of_number(i);
        (void)put(store, record.key.bytes, record.key.length, value, record.value.length);
    }
}

/* A file's first commit has no free map, and is needed if the meta page of the second one is lost. */
START_TEST(test_spill_after_a_restart_changes_no_page_of_the_first_commit)
{
    for (uint32_t keys = 0; keys <= 100; keys += 100) {
        size_t length;
        enter_folder();
        if (keys)
            build_file(keys);
        store_close(open_store());
        uint8_t *synced = read_file(&length);
        open_and_put(100);
        checkpoint(store);
        store_close(store);
        open_and_put(200);
        ck_assert(pager_spill(store_pager(store)));
        uint8_t *now = read_file(&length);
        memcpy(now, synced, PAGE_METAS * (size_t)PAGE_BYTES);
        write_file(now, length);
        free(now);
        free(synced);
        end(keys);
    }
}
END_TEST

static long fail_write(int fd, const struct iovec *parts, int parts_count, uint64_t offset)
{
    static unsigned calls;
    return ++calls == 3 ? write_code : file_layer_system.write_at(fd, parts, parts_count, offset);
}

static void revoke_with_failed_write(long code)
{
    static struct file_layer layer;
    layer = file_layer_system;
    layer.write_at = fail_write;
    write_code = code;
    begin();
    file_layer = &layer;
    revoke_lease();
    ck_assert_uint_gt(peak_bytes, 3 * LIMIT_BYTES);
    check_and_close(store_borrow_view(store), KEYS / 2);
}

START_TEST(test_spill_on_a_full_disk_keeps_the_pages)
{
    revoke_with_failed_write(-ENOSPC);
    checkpoint(store);
    end(KEYS / 2);
}
END_TEST

START_TEST(test_spill_on_a_failing_disk_fails_the_checkpoint)
{
    revoke_with_failed_write(-EIO);
    ck_assert(store_checkpoint_begin(store));
    ck_assert_int_eq(store_checkpoint_write(store), -EIO);
    end(KEYS);
}
END_TEST

static int fail_sync(int fd)
{
    (void)fd;
    return -EIO;
}

/* Until then, the disk may have two older meta pages, whose pages count as free. */
START_TEST(test_spill_writes_nothing_before_the_found_commit_is_durable)
{
    size_t length;
    struct file_layer layer = file_layer_system;
    layer.sync = fail_sync;
    enter_folder();
    for (unsigned i = 0; i < 4; i++) {
        open_and_put(100);
        checkpoint(store);
        store_close(store);
    }
    open_and_put(100);
    uint8_t *before = read_file(&length);
    file_layer = &layer;
    ck_assert(!pager_spill(store_pager(store)));
    file_layer = &file_layer_system;
    uint8_t *after = read_file(&(size_t){0});
    ck_assert_int_eq(memcmp(before, after, length), 0);
    free(before);
    free(after);
    ck_assert(store_checkpoint_begin(store));
    ck_assert_int_eq(store_checkpoint_write(store), -EIO);
    end(100);
}
END_TEST

UNIT_MAIN("spill", test_spill_bounds_the_changed_pages, test_spill_changes_no_commit,
          test_spill_beside_a_view_and_an_open_checkpoint,
          test_spill_after_a_restart_changes_no_page_of_the_first_commit,
          test_spill_on_a_full_disk_keeps_the_pages,
          test_spill_on_a_failing_disk_fails_the_checkpoint,
          test_spill_writes_nothing_before_the_found_commit_is_durable)
