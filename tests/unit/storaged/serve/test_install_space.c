/* Receiving a snapshot on a small disk. The files in store/ share `disk_bytes`. */
#include "tests/unit/storaged/harness.h"

#include "common/file.h"
#include "storaged/serve/install_space.h"

#include <sys/statvfs.h>
#include <sys/wait.h>

#define MIB (1ull << 20)
#define KEYS 200u
#define KEYS_BYTES (4 * MIB) /* about that of one version of all keys */
#define UNLIMITED (1ull << 40)
#define CRASHED 3

static struct harness harness;
static _Atomic uint64_t disk_bytes;
/* The disk reports this much more than it gives, as with a quota. */
static uint64_t hidden_bytes;
static _Atomic unsigned syncs_until_crash;

/* ---- the disk ---- */

static uint64_t size_of(const char *path)
{
    struct stat status;
    return stat(path, &status) ? 0 : (uint64_t)status.st_size;
}

static uint64_t free_bytes(void)
{
    uint64_t used = size_of(TREE_FILE) + size_of(INSTALL_TEMPORARY_PATH);
    return disk_bytes > used ? disk_bytes - used : 0;
}

static bool fits(int fd, uint64_t end)
{
    struct stat status;
    return fstat(fd, &status) || end <= (uint64_t)status.st_size + free_bytes();
}

static long limited_write(int fd, const struct iovec *parts, int count, uint64_t offset)
{
    uint64_t end = offset;
    for (int i = 0; i < count; i++)
        end += parts[i].iov_len;
    return fits(fd, end) ? file_layer_system.write_at(fd, parts, count, offset) : -ENOSPC;
}

static int limited_allocate(int fd, uint64_t offset, uint64_t bytes)
{
    return fits(fd, offset + bytes) ? file_layer_system.allocate(fd, offset, bytes) : -ENOSPC;
}

/* Only the process ends, so nothing has to reach the disk. */
static int crashing_sync(int fd)
{
    (void)fd;
    if (syncs_until_crash && !--syncs_until_crash)
        _exit(CRASHED);
    return 0;
}

static int skip_flush(int fd, uint64_t offset, uint64_t bytes, unsigned flags)
{
    (void)fd, (void)offset, (void)bytes, (void)flags;
    return 0;
}

int __real_statvfs64(const char *path, struct statvfs *disk); /* NOLINT */
int __wrap_statvfs64(const char *path, struct statvfs *disk); /* NOLINT */

int __wrap_statvfs64(const char *path, struct statvfs *disk) /* NOLINT */
{
    int code = __real_statvfs64(path, disk);
    if (!code)
        disk->f_bavail = (free_bytes() + hidden_bytes) / disk->f_frsize;
    return code;
}

static void use_disk(void)
{
    static struct file_layer layer;
    layer = file_layer_system;
    layer.write_at = limited_write;
    layer.allocate = limited_allocate;
    layer.sync = crashing_sync;
    layer.flush = skip_flush;
    file_layer = &layer;
    disk_bytes = UNLIMITED;
    hidden_bytes = 1024 * MIB;
}

/* ---- stores in which entry N writes key N % KEYS ---- */

static size_t make_value(uint64_t revision)
{
    size_t bytes = revision % 4 ? revision * 7919 % sizeof(value) : 100;
    fill_value(value, bytes, (uint32_t)revision);
    return bytes;
}

static void write_rounds(unsigned rounds)
{
    struct store *store = harness.storaged.store;
    for (uint32_t revision = 1; revision <= rounds * KEYS; revision++) {
        uint32_t key = revision % KEYS;
        (void)put(store, &key, sizeof(key), value, make_value(revision));
    }
    checkpoint(store);
}

static struct capture *leader_of(unsigned rounds)
{
    use_disk();
    harness_open(&harness);
    write_rounds(rounds);
    struct capture *capture = capture_new(&harness);
    harness_close(&harness);
    ck_assert_int_eq(unlink(TREE_FILE), 0);
    return capture;
}

static void open_follower(unsigned rounds, uint64_t space_bytes)
{
    disk_bytes = UNLIMITED;
    harness_open(&harness);
    write_rounds(rounds);
    disk_bytes = size_of(TREE_FILE) + space_bytes;
}

static void close_follower(void)
{
    check_no_temporary_file();
    harness_close(&harness);
    check_clean();
    leave_folder();
}

/* The store has the latest values, and every change that it claims to have. Returns their number. */
static uint64_t check_store(uint64_t applied)
{
    struct store *store = harness.storaged.store;
    struct change_cursor cursor;
    struct change change;
    struct tree_record record;
    ck_assert_uint_eq(store_applied_index(store), applied);
    for (uint64_t revision = applied - KEYS + 1; revision <= applied; revision++) {
        uint32_t key = (uint32_t)(revision % KEYS);
        ck_assert_int_eq(store_get(store, (struct bytes){(uint8_t *)&key, sizeof(key)}, &record),
                         0);
        ck_assert_uint_eq(record.value.length, make_value(revision));
        ck_assert_mem_eq(record.value.bytes, value, record.value.length);
    }
    struct view *view = store_borrow_view(store);
    uint64_t oldest = change_log_oldest(view);
    if (oldest <= applied)
        ck_assert_int_eq(change_cursor_seek(&cursor, view, oldest, 0), 0);
    for (uint64_t revision = oldest; revision <= applied; revision++) {
        ck_assert_int_eq(change_cursor_next(&cursor, &change), 0);
        ck_assert_int_eq(change_cursor_load(&cursor, &change), 0);
        ck_assert_uint_eq(change.revision, revision);
        ck_assert_uint_eq(change.old_value.length,
                          revision > KEYS ? make_value(revision - KEYS) : 0);
        ck_assert(revision <= KEYS ||
                  !memcmp(change.old_value.bytes, value, change.old_value.length));
    }
    view_close(view);
    return applied + 1 - oldest;
}

/* ---- the leader's attempts ---- */

static unsigned transfers;

static struct install_reply attempt(const struct capture *capture)
{
    struct install_reply reply = harness_begin(&harness, capture->end.index, capture->end.term);
    transfers += !reply.status;
    for (unsigned i = 0; !reply.status && i < capture->count; i++)
        reply = harness_send_chunk(&harness, i, &capture->chunks[i]);
    return reply.status ? reply : harness_end(&harness, &capture->end);
}

static bool is_final(struct install_reply reply)
{
    ck_assert(reply.status == PROTO_STATUS_OK || reply.status == PROTO_STATUS_NO_SPACE);
    return reply.status == PROTO_STATUS_OK || !strcmp(reply.reason, STORE_SMALL_DISK_TEXT);
}

static uint16_t attempt_until_final(const struct capture *capture)
{
    struct install_reply reply;
    transfers = 0;
    HARNESS_UNTIL(&harness, is_final(reply = attempt(capture)));
    return reply.status;
}

/* ---- tests ---- */

/* With and without a quota, for a new member and an old one. */
START_TEST(test_install_keeps_the_newest_history_that_fits)
{
    enum { ROUNDS = 5 };
    enter_folder();
    struct capture *capture = leader_of(ROUNDS);
    leave_folder();
    unsigned partial = 0;
    for (uint64_t i = 0; i < 8; i++) {
        enter_folder();
        hidden_bytes = i % 2 ? 1024 * MIB : LIMIT_DISK_HISTORY_BYTES - 2 * MIB;
        open_follower(i / 2 % 2, KEYS_BYTES + (i + 2) * MIB);
        uint64_t space_bytes = free_bytes();
        ASSERT_OK(attempt(capture));
        uint64_t changes = check_store(capture->end.index);
        ck_assert_uint_lt(changes, capture->end.index);
        ck_assert(i % 2 || size_of(TREE_FILE) < space_bytes - MIB);
        partial += changes > 0;
        /* A history that does not begin with a block would be given up. */
        ck_assert(changes || !store_trees(harness.storaged.store)[TREE_HISTORY].root.number);
        close_follower();
    }
    ck_assert_uint_ge(partial, 4);
    enter_folder();
    open_follower(1, (ROUNDS + 2) * KEYS_BYTES);
    ASSERT_OK(attempt(capture));
    ck_assert_uint_eq(check_store(capture->end.index), capture->end.index);
    close_follower();
    capture_free(capture);
}
END_TEST

START_TEST(test_install_gets_the_space_of_the_own_history)
{
    enter_folder();
    struct capture *capture = leader_of(4);
    open_follower(3, MIB);
    hidden_bytes = 0;
    ck_assert_uint_eq(attempt_until_final(capture), PROTO_STATUS_OK);
    ck_assert_uint_eq(transfers, 2);
    (void)check_store(capture->end.index);
    close_follower();
    capture_free(capture);
}
END_TEST

/* A leader that has failed to send a snapshot. The disk has no space for two copies of the keys. */
static struct capture *refused_leader(void)
{
    enter_folder();
    struct capture *capture = leader_of(4);
    open_follower(3, 0);
    uint64_t smallest = disk_bytes;
    ck_assert_uint_eq(attempt(capture).status, PROTO_STATUS_NO_SPACE);
    HARNESS_UNTIL(&harness, store_shrink_state(harness.storaged.store) == STORE_SHRINK_DONE);
    ck_assert_uint_lt(size_of(TREE_FILE), smallest - 3 * KEYS_BYTES / 2);
    disk_bytes = size_of(TREE_FILE) + KEYS_BYTES / 2;
    ck_assert_uint_eq(attempt_until_final(capture), PROTO_STATUS_NO_SPACE);
    return capture;
}

START_TEST(test_install_is_not_repeated_until_the_disk_has_more_space)
{
    struct capture *capture = refused_leader();
    transfers = 0;
    for (unsigned i = 0; i < 20; i++) {
        struct install_reply reply = attempt(capture);
        ck_assert_str_eq(reply.reason, STORE_SMALL_DISK_TEXT);
    }
    ck_assert_uint_eq(transfers, 0);
    struct store_status status = harness_status(&harness);
    ck_assert_uint_eq(status.health, PROTO_STATUS_NO_SPACE);
    ck_assert_str_eq(status.health_text, STORE_SMALL_DISK_TEXT);
    ck_assert_uint_eq(check_store(3ull * KEYS), 0);
    ASSERT_OK(harness_begin(&harness, 0, 0)); /* the node can leave its cluster */
    hidden_bytes *= 2;
    disk_bytes += KEYS_BYTES;
    ASSERT_OK(attempt(capture));
    (void)check_store(capture->end.index);
    ck_assert_uint_eq(harness_status(&harness).health, PROTO_STATUS_OK);
    close_follower();
    capture_free(capture);
}
END_TEST

/* Another leader has the missing entries. */
START_TEST(test_install_space_ends_with_the_next_entry)
{
    struct capture *capture = refused_leader();
    uint32_t key = 1;
    uint64_t revision = 3 * KEYS + 1;
    struct applied_head head =
        harness_put(&harness, &key, sizeof(key), value, make_value(revision));
    ck_assert_uint_eq(head.health, PROTO_STATUS_OK);
    ck_assert_int_eq(store_shrink_state(harness.storaged.store), STORE_SHRINK_NONE);
    ck_assert_uint_eq(check_store(revision), 1);
    close_follower();
    capture_free(capture);
}
END_TEST

START_TEST(test_install_is_tried_again_after_growing_pauses)
{
    static const uint64_t minutes[] = {1, 4, 16, 60, 60};
    struct install_space space = {0};
    uint64_t now_ms = 1;
    enter_folder();
    use_disk();
    open_follower(1, 8 * MIB);
    struct store *store = harness.storaged.store;
    for (unsigned i = 0; i < sizeof(minutes) / sizeof(*minutes); i++) {
        install_space_on_full(&space, store, now_ms);
        checkpointer_check(harness.storaged.checkpointer);
        HARNESS_UNTIL(&harness, store_shrink_state(store) == STORE_SHRINK_DONE);
        now_ms += minutes[i] * 60000;
        ck_assert_uint_eq(install_space_check(&space, store, now_ms - 1).status,
                          PROTO_STATUS_NO_SPACE);
        ASSERT_OK(install_space_check(&space, store, now_ms));
    }
    close_follower();
}
END_TEST

/* nng does not survive a fork, so only child processes use it. Returns the exit code. */
static int in_child(void (*fn)(unsigned), unsigned number)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        fn(number);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void crash_at_sync(unsigned number)
{
    struct capture *capture = leader_of(4);
    open_follower(3, MIB);
    hidden_bytes = 0;
    syncs_until_crash = number;
    ck_assert_uint_eq(attempt_until_final(capture), PROTO_STATUS_OK);
}

static void restart(unsigned number)
{
    (void)number;
    use_disk();
    check_clean();
    harness_open(&harness);
    check_no_temporary_file();
    bool is_new = store_applied_index(harness.storaged.store) > 3ull * KEYS;
    (void)check_store((is_new ? 4ull : 3ull) * KEYS);
}

/* From the first attempt to the new store. Of the many syncs, some are those of pages, and some
 * those of meta pages. */
START_TEST(test_install_on_a_small_disk_survives_a_crash)
{
    unsigned number = 1;
    for (int code = CRASHED; code == CRASHED; number += 5) {
        enter_folder();
        code = in_child(crash_at_sync, number);
        ck_assert(code == CRASHED || code == 0);
        ck_assert_int_eq(in_child(restart, number), 0);
        leave_folder();
    }
    ck_assert_uint_gt(number, 12);
}
END_TEST

UNIT_MAIN("install_space", test_install_on_a_small_disk_survives_a_crash,
          test_install_keeps_the_newest_history_that_fits,
          test_install_gets_the_space_of_the_own_history,
          test_install_is_not_repeated_until_the_disk_has_more_space,
          test_install_space_ends_with_the_next_entry,
          test_install_is_tried_again_after_growing_pauses)
