/* What the store reports on a full disk, and what still works. */
#include "tests/unit/storaged/fixture.h"

#include "common/config/config.h"
#include "common/file.h"
#include "proto/commands/lease.h"
#include "storaged/store/private.h"

#include <errno.h>
#include <sys/statvfs.h>

static uint64_t disk_bytes;
static struct file_layer full_layer;

static int full_allocate(int fd, uint64_t offset, uint64_t bytes)
{
    return offset + bytes > disk_bytes ? -ENOSPC : file_layer_system.allocate(fd, offset, bytes);
}

static void set_disk(uint64_t bytes)
{
    disk_bytes = bytes;
    full_layer = file_layer_system;
    full_layer.allocate = full_allocate;
    file_layer = &full_layer;
}

static uint64_t file_bytes(void)
{
    struct stat status;
    ck_assert_int_eq(stat(TREE_FILE, &status), 0);
    return (uint64_t)status.st_size;
}

static uint16_t health(struct store *store)
{
    struct store_status status;
    store_fill_status(store, &status);
    return status.health;
}

/* In the order of the keys, so that a checkpoint needs fewer pages than are reserved. */
static void put_at_end(struct store *store, uint32_t i)
{
    uint32_t key = __builtin_bswap32(i);
    (void)put(store, &key, sizeof(key), value, 200);
}

/* The disk has no free space besides the reserve in the file. The store reports this before a
 * checkpoint fails. Deletes and their checkpoints still work, and everything works again once space
 * is free. */
START_TEST(test_space_reserve_allows_deletes_on_a_full_disk)
{
    enum { KEYS = 20000 };
    enter_folder();
    set_disk(UINT64_MAX);
    struct store *store = open_store();
    memset(value, 'v', sizeof(value));
    for (unsigned i = 0; i < KEYS; i++)
        put_at_end(store, i);
    checkpoint(store);
    ck_assert_int_eq(health(store), PROTO_STATUS_OK);
    set_disk(file_bytes());
    unsigned last = KEYS;
    for (; health(store) == PROTO_STATUS_OK && last < 2 * KEYS; last++) {
        put_at_end(store, last);
        if (last % 200 == 0 || store_wants_checkpoint(store))
            checkpoint(store); /* asserts that it was written */
    }
    ck_assert_int_eq(health(store), PROTO_STATUS_NO_SPACE);
    ck_assert_uint_gt(last, KEYS);
    for (unsigned i = 0; i < last; i++) {
        uint32_t key = __builtin_bswap32(i);
        (void)del(store, &key, sizeof(key));
        if (store_wants_checkpoint(store))
            checkpoint(store);
    }
    checkpoint(store);
    ck_assert_uint_eq(store_durable_index(store), store_applied_index(store));
    ck_assert_uint_le(file_bytes(), disk_bytes);
    set_disk(UINT64_MAX);
    (void)put(store, "k", 1, "v", 1);
    checkpoint(store);
    ck_assert_int_eq(health(store), PROTO_STATUS_OK);
    ck_assert(!pager_is_short_of_space(store_pager(store)));
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* The disk is too full for even one checkpoint: it can be repeated, and nothing is lost. */
START_TEST(test_space_checkpoint_that_does_not_fit_is_repeated)
{
    enter_folder();
    set_disk(UINT64_MAX);
    struct store *store = open_store();
    (void)put(store, "k", 1, "v", 1);
    checkpoint(store);
    set_disk(file_bytes());
    memset(value, 'v', sizeof(value));
    for (unsigned i = 0; i < 3000; i++)
        (void)put(store, &i, sizeof(i), value, 3000);
    ck_assert(store_checkpoint_begin(store));
    ck_assert_int_eq(store_checkpoint_write(store), -ENOSPC);
    ck_assert_int_eq(store_checkpoint_write(store), -ENOSPC);
    check_clean(); /* the file still contains the first checkpoint */
    set_disk(UINT64_MAX);
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    store_checkpoint_end(store);
    ck_assert_uint_eq(store_durable_index(store), 3001);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* A large checkpoint is being written when the disk becomes full, which can take long. Meanwhile keys
 * can be deleted, because little has changed since it began. The next checkpoints fit the file. */
START_TEST(test_space_deletes_do_not_wait_for_an_open_checkpoint)
{
    enum { KEYS_MIN = 3000, ROUNDS_MAX = 100 };
    uint32_t key = 0, keys = 0;
    unsigned rounds = 0;
    enter_folder();
    set_disk(UINT64_MAX);
    struct store *store = open_store();
    memset(value, 'v', sizeof(value));
    for (; keys < KEYS_MIN || !pager_is_short_of_space(store_pager(store)); keys++) {
        if (keys == KEYS_MIN)
            set_disk(file_bytes());
        ck_assert_int_eq(store_reserve(store, 3000, 1), 0);
        (void)put(store, &keys, sizeof(keys), value, 3000);
    }
    while (key < keys) {
        ck_assert(store_checkpoint_begin(store));
        for (; key < keys && !store_is_full(store) && store_reserve(store, 100, 1) == 0; key++)
            (void)del(store, &key, sizeof(key));
        ck_assert_uint_gt(key, 50);
        ck_assert_int_eq(store_checkpoint_write(store), 0);
        store_checkpoint_end(store);
        ck_assert_uint_lt(++rounds, ROUNDS_MAX);
    }
    checkpoint(store);
    ck_assert_uint_le(file_bytes(), disk_bytes);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* While a checkpoint truncates the file, the pages that it removes must not be promised to new
 * entries: these must fit the rest of the file, because the disk is full. */
START_TEST(test_space_truncated_pages_are_not_promised)
{
    enum { LONG_BYTES = 80 << 20, PUTS_MAX = 20000 };
    enter_folder();
    set_disk(UINT64_MAX);
    struct store *store = open_store();
    (void)put(store, "k", 1, "v", 1);
    checkpoint(store);
    ck_assert_int_eq(store_reserve(store, LONG_BYTES, 1), 0);
    ck_assert_uint_ge(file_bytes(), LONG_BYTES);
    (void)put(store, "k", 1, "w", 1);
    ck_assert(store_checkpoint_begin(store));
    unsigned puts = 0;
    memset(value, 'v', sizeof(value));
    while (puts < PUTS_MAX && store_reserve(store, 3000, 1) == 0) {
        (void)put(store, &puts, sizeof(puts), value, 3000);
        puts++;
    }
    ck_assert_int_eq(store_reserve(store, 3000, 1), -EBUSY);
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    store_checkpoint_end(store);
    ck_assert_uint_lt(file_bytes(), LONG_BYTES);
    set_disk(file_bytes());
    ck_assert(store_checkpoint_begin(store));
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    store_checkpoint_end(store);
    ck_assert_uint_eq(store_durable_index(store), 2 + puts);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

#define LEASES 8u

static struct command_result apply_bytes(struct store *store, struct buffer *bytes, int *ret_code)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    *ret_code = store_apply(store, &entry, &result);
    buffer_free(bytes);
    return result;
}

static uint64_t make_lease(struct store *store)
{
    struct buffer bytes = {0};
    int code;
    lease_grant_encode(&bytes, &(struct lease_grant){60000});
    return apply_bytes(store, &bytes, &code).revision;
}

/* Two records fill a leaf, and the keys of a lease are in different leaves. */
static void put_with_lease(struct store *store, uint64_t lease)
{
    uint64_t key = random_next();
    (void)apply(store, &(struct command){.operation = COMMAND_PUT,
                                         .key = (const uint8_t *)&key,
                                         .key_bytes = sizeof(key),
                                         .value = value,
                                         .value_bytes = 1500,
                                         .lease = {.id = lease}});
}

/* The keys of a lease are in a thousand leaves. On a full disk, the lease is deleted as soon as a
 * checkpoint with so many changed leaves fits. */
START_TEST(test_space_large_leases_wait_until_their_changes_fit)
{
    uint64_t leases[LEASES];
    unsigned waited = 0;
    enter_folder();
    set_disk(UINT64_MAX);
    random_state = 7;
    struct store *store = open_store();
    memset(value, 'v', sizeof(value));
    for (unsigned i = 0; i < LEASES; i++)
        leases[i] = make_lease(store);
    for (uint32_t i = 0; i < 2 * LEASES * LIMIT_LEASE_KEYS_MAX; i++)
        put_with_lease(store, i % 2 ? leases[i / 2 % LEASES] : 0);
    for (unsigned i = 0; i < 3; i++)
        checkpoint(store);
    set_disk(file_bytes() + (14 << 20));
    for (unsigned i = 0; i < LEASES;) {
        struct buffer bytes = {0};
        int code;
        lease_revoke_encode(&bytes, &(struct lease_revoke){leases[i], true});
        (void)apply_bytes(store, &bytes, &code);
        i += code == 0;
        waited += code != 0;
        ck_assert(code == 0 || code == -ENOSPC || code == -EBUSY);
        ck_assert_uint_lt(waited, 100);
        if (code)
            checkpoint(store); /* asserts that it was written */
    }
    checkpoint(store);
    ck_assert_uint_gt(waited, 0);
    ck_assert_uint_eq(store_durable_index(store), store_applied_index(store));
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

static uint64_t reported_bytes; /* as the free space of the disk; 0: the real one */

int __real_statvfs64(const char *path, struct statvfs *disk); /* NOLINT */
int __wrap_statvfs64(const char *path, struct statvfs *disk); /* NOLINT */

int __wrap_statvfs64(const char *path, struct statvfs *disk) /* NOLINT */
{
    int code = __real_statvfs64(path, disk);
    if (!code && reported_bytes)
        disk->f_bavail = reported_bytes / disk->f_frsize;
    return code;
}

/* Returns the size of the history after 1 MB of changes. */
static uint64_t history_on_disk_of(uint64_t bytes)
{
    struct store_status status;
    enter_folder();
    reported_bytes = bytes;
    struct store *store = open_store();
    for (unsigned i = 0; i < 1000; i++) {
        fill_value(value, 1000, i);
        (void)put(store, "key", 3, value, 1000);
    }
    store_fill_status(store, &status);
    store_close(store);
    leave_folder();
    reported_bytes = 0;
    return status.history_bytes;
}

START_TEST(test_space_history_leaves_the_last_space_to_writes)
{
    ck_assert_uint_gt(history_on_disk_of(2 * LIMIT_DISK_HISTORY_BYTES), 990000);
    ck_assert_uint_lt(history_on_disk_of(LIMIT_DISK_HISTORY_BYTES), 100000);
}
END_TEST

static struct store *open_for_etcd(uint64_t free_bytes)
{
    static const struct config config = {.history_bytes_max = CONFIG_UNTIL_COMPACTED};
    reported_bytes = free_bytes;
    struct store *store = open_store();
    store_configure_history(store, &config);
    return store;
}

START_TEST(test_space_uncompacted_history_takes_a_third_of_the_disk)
{
    enum { MIB = 1 << 20 };
    static uint8_t large[MIB];
    without_memtable();
    enter_folder();
    struct store *store = open_for_etcd(7ull << 30);
    ck_assert_uint_eq(store_history_status(store).limit_bytes, 2ull << 30);
    for (unsigned i = 0; i <= 150; i++)
        (void)put(store, "key", 3, large, MIB);
    checkpoint(store);
    ck_assert_uint_eq(store->memtable.bytes_max, 0);
    store_close(store);

    /* The limit is right from the start, and does not fall with what is deleted. */
    store = open_for_etcd(210 * MIB);
    for (unsigned round = 0; round < 3; round++) {
        ck_assert_uint_ge(store_history_status(store).limit_bytes, 120 * MIB);
        ck_assert_int_eq(recorder_trim(&store->recorder, 0, UINT32_MAX), 1);
        ck_assert_uint_le(recorder_bytes(&store->recorder), 130 * MIB);
        store_read_disk_space(store);
    }
    ck_assert_uint_gt(store_history_status(store).dropped_bytes, 20 * MIB);
    store_close(store);
    leave_folder();
    reported_bytes = 0;
}
END_TEST

UNIT_MAIN("space", test_space_uncompacted_history_takes_a_third_of_the_disk,
          test_space_history_leaves_the_last_space_to_writes,
          test_space_large_leases_wait_until_their_changes_fit,
          test_space_truncated_pages_are_not_promised,
          test_space_deletes_do_not_wait_for_an_open_checkpoint,
          test_space_reserve_allows_deletes_on_a_full_disk,
          test_space_checkpoint_that_does_not_fit_is_repeated)
