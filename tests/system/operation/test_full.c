/* A full disk: a small file system on the data directory, in a mount namespace of the test.
 * (Without the right to create one, the tests print this and pass.) New keys are refused, no
 * acknowledged write is lost, reads and deletes still work, and writes resume once space is free.
 * */
#include "tests/unit/unit.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/overwrite.h"
#include "raftd/disk/disk_space.h"
#include "tests/support/harness/client.h"
#include "tests/support/harness/disk.h"
#include "tests/support/harness/node.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define VALUE_BYTES 200000u
#define SMALL_VALUE_BYTES 3000u /* one page for each */
#define LARGE_VALUE_BYTES 1000000u
#define KEYS_MAX 80000u
#define REFUSED_MS 2500u

static struct node node;
static struct client *client;
static char value[LARGE_VALUE_BYTES];
static size_t value_bytes = VALUE_BYTES;
static bool is_there[KEYS_MAX]; /* acknowledged */
static unsigned keys_count;
static uint64_t full_ms; /* when fill sent its last PUT, which was refused */

static bool begin_on_disk(const char *type, unsigned mebibytes)
{
    node_new(&node, NULL);
    node_expect_limits(&node, "disk_space");
    (void)mkdir(node.data, 0700);
    if (!disk_mount(node.data, type, mebibytes)) {
        node_free(&node);
        return false;
    }
    node_start(&node);
    client = client_new(node.url, 20000);
    return true;
}

static bool begin_on_small_disk(void)
{
    return begin_on_disk("tmpfs", 192);
}

static void end_on_small_disk(void)
{
    client_free(client);
    node_stop(&node);
    disk_unmount(node.data);
    node_free(&node);
}

static void make_value(unsigned key)
{
    uint32_t x = key * 2654435761u + 1;
    for (size_t i = 0; i < value_bytes; i++) {
        x = x * 1664525u + 1013904223u;
        value[i] = (char)(x >> 24);
    }
}

static struct answer ask(const char *method, unsigned key, size_t body_bytes)
{
    char target[64];
    snprintf(target, sizeof(target), "/kv?key=%u", key);
    return client_do(client, method, target, body_bytes ? value : NULL, body_bytes, NULL);
}

static int put(unsigned key)
{
    make_value(key);
    struct answer answer = ask("PUT", key, value_bytes);
    if (answer.status == 200)
        is_there[key] = true;
    return answer.status;
}

/* Some writes also fail while the log is truncated or the store writes. The disk is full only if
 * this lasts. */
static void fill(void)
{
    uint64_t refused_since_ms = 0;
    while (!refused_since_ms || now_ms() - refused_since_ms < REFUSED_MS) {
        full_ms = now_ms();
        int status = put(keys_count);
        ck_assert_msg(status == 200 || status == 503, "PUT: %d", status);
        if (status == 503 && !refused_since_ms)
            refused_since_ms = now_ms();
        if (status == 200) {
            refused_since_ms = 0;
            ck_assert_uint_lt(++keys_count, KEYS_MAX);
        } else {
            usleep(20000);
        }
    }
}

static void check_all(void)
{
    for (unsigned key = 0; key < keys_count; key++) {
        struct answer answer = ask("GET", key, 0);
        ck_assert_msg(answer.status == (is_there[key] ? 200 : 404), "GET %u: %d", key,
                      answer.status);
        if (!is_there[key])
            continue;
        make_value(key);
        ck_assert_uint_eq(answer.body_bytes, value_bytes);
        ck_assert_msg(!memcmp(answer.body, value, value_bytes), "key %u has another value", key);
    }
}

static void delete (unsigned key)
{
    struct answer answer = ask("DELETE", key, 0);
    ck_assert_msg(answer.status == 200, "DELETE %u: %d %s", key, answer.status, answer.body);
    is_there[key] = false;
}

static void delete_every(unsigned nth)
{
    for (unsigned key = 0; key < keys_count; key += nth)
        delete (key);
}

/* Repeats the write until it succeeds. */
static void put_when_there_is_space(void)
{
    ck_assert_uint_lt(keys_count, KEYS_MAX);
    NODE_WAIT(&node, put(keys_count) == 200, 30000);
    keys_count++;
}

static unsigned reports(const char *event)
{
    return node_log_count(&node, event, NULL, NULL);
}

/* The disk may have had space since the last fill, even before a delete. The log reports that it is full
 * again only if it has reported the space, for which it waits DISK_SPACE_STABLE_MS each time. */
static void fill_again(void)
{
    uint64_t since_ms = full_ms;
    unsigned before = reports("event=disk_full");
    fill();
    uint64_t stable_periods = (now_ms() - since_ms - REFUSED_MS) / DISK_SPACE_STABLE_MS;
    NODE_WAIT(&node, reports("event=disk_full") == reports("event=disk_has_space") + 1,
              TIMING_PATIENCE_MS);
    ck_assert_uint_le(reports("event=disk_full"), before + stable_periods);
}

/* The log reports once that the disk is full, although a little space becomes free again and again. */
START_TEST(test_full_disk_refuses_only_puts)
{
    if (!begin_on_small_disk())
        return;
    fill();
    NODE_WAIT(&node, reports("event=disk_full") == 1, TIMING_PATIENCE_MS);
    ck_assert_uint_eq(reports("event=disk_has_space"), 0);
    ck_assert_uint_gt(keys_count, 300); /* a third of the disk is not too little */
    make_value(keys_count);
    struct answer answer = ask("PUT", keys_count, value_bytes);
    ck_assert_int_eq(answer.status, 503);
    TIMING_BOUND(answer.ms, <, 2000);
    ck_assert_str_ne(answer.retry_after, "");
    check_all();
    delete_every(4);
    put_when_there_is_space();
    check_all();
    for (unsigned round = 0; round < 3; round++) {
        fill_again();
        delete_every(round + 1);
        put_when_there_is_space();
    }
    check_all();
    NODE_WAIT(&node, reports("event=disk_has_space") == reports("event=disk_full"), 15000);
    end_on_small_disk();
}
END_TEST

/* All acknowledged writes are there, and the node works, although no byte is free on the disk. */
START_TEST(test_full_disk_survives_kills)
{
    if (!begin_on_small_disk())
        return;
    for (unsigned round = 0; round < 3; round++) {
        fill();
        node_kill_all(&node);
        client_free(client);
        node_launch(&node);
        client = client_new(node.url, 20000);
        NODE_WAIT(&node, ask("GET", 0, 0).status == (is_there[0] ? 200 : 404), 30000);
        check_all();
        delete_every(3);
    }
    put_when_there_is_space();
    end_on_small_disk();
}
END_TEST

/* Deletes keys that do not exist, which fills the log. Returns how often one was refused first. Half of
 * them store a result. */
static unsigned delete_missing_keys(unsigned count)
{
    char target[1100], header[64];
    unsigned refused = 0;
    for (unsigned i = 0; i < count; i++) {
        snprintf(target, sizeof(target), "/kv?key=%01000u", i);
        snprintf(header, sizeof(header), "Idempotency-Key: %u", i);
        struct answer answer = client_do(client, "DELETE", target, NULL, 0, i % 2 ? header : NULL);
        for (uint64_t until_ms = now_ms() + TIMING_PATIENCE_MS;
             answer.status == 503 && now_ms() < until_ms;) {
            refused++;
            usleep(50000);
            answer = client_do(client, "DELETE", target, NULL, 0, i % 2 ? header : NULL);
        }
        ck_assert_msg(answer.status == 200, "DELETE %u: %d %s", i, answer.status, answer.body);
    }
    return refused;
}

/* Deletes write to the log too, and more than its reserve. So the space of deleted segments must be
 * reused. */
START_TEST(test_full_disk_accepts_any_number_of_deletes)
{
    if (!begin_on_small_disk())
        return;
    fill();
    ck_assert_uint_lt(delete_missing_keys(40000), 400);
    check_all();
    delete_every(1);
    put_when_there_is_space();
    end_on_small_disk();
}
END_TEST

/* The space that small values leave is fragmented, so large values do not fit. */
START_TEST(test_full_disk_with_fragmented_space)
{
    if (!begin_on_small_disk())
        return;
    value_bytes = SMALL_VALUE_BYTES;
    fill();
    unsigned small_count = keys_count;
    for (unsigned key = 0; key < small_count; key += 5)
        delete (key);
    value_bytes = LARGE_VALUE_BYTES;
    fill();
    for (unsigned key = 1; key < small_count; key += 5)
        delete (key);
    for (unsigned key = small_count; key < keys_count; key++)
        delete (key);
    value_bytes = SMALL_VALUE_BYTES;
    put_when_there_is_space();
    end_on_small_disk();
}
END_TEST

/* Another program has filled the disk completely. The node refuses only puts, also after a restart,
 * and works again when there is space. `copy` is a command that makes a copy of the data directory
 * before that, whose name it gets twice; or NULL. */
static void check_when_others_fill_the_disk(const char *copy)
{
    char output[512];
    for (; keys_count < 100; keys_count++)
        ck_assert_int_eq(put(keys_count), 200);
    if (copy)
        ck_assert_msg(!run_command(output, sizeof(output), copy, node.data, node.data), "%s",
                      output);
    pid_t storaged = node_daemon_pid(&node, "storaged");
    disk_fill(node.data);
    fill();
    check_all();
    for (unsigned key = 0; key < 50; key++) {
        if (key % 10 == 0) /* a page that was written back needs new space for its next change */
            ck_assert(!run_command(output, sizeof(output), "sync %s/run/applied", node.data));
        delete (key);
    }
    check_all();
    ck_assert_int_eq(node_daemon_pid(&node, "storaged"), storaged);
    node_kill_all(&node);
    client_free(client);
    node_launch(&node);
    client = client_new(node.url, 20000);
    NODE_WAIT(&node, ask("GET", 0, 0).status == 404, 15000);
    check_all();
    for (unsigned key = 50; key < 60; key++)
        delete (key);
    disk_free_space(node.data);
    put_when_there_is_space();
    check_all();
    end_on_small_disk();
}

START_TEST(test_full_disk_works_again_when_others_free_space)
{
    if (begin_on_small_disk())
        check_when_others_fill_the_disk(NULL);
}
END_TEST

/* Copy-on-write: without the right flag, each write needs new space. */
START_TEST(test_full_btrfs_works_again_when_others_free_space)
{
    if (begin_on_disk("btrfs", 320))
        check_when_others_fill_the_disk(NULL);
}
END_TEST

/* When half of the newest log file is used, the next one is filled with zeros. Deletes do not wait long
 * for this. */
START_TEST(test_full_btrfs_prepares_log_files)
{
    if (!begin_on_disk("btrfs", 320))
        return;
    for (; keys_count < 120; keys_count++) /* the second file is nearly half full */
        ck_assert_int_eq(put(keys_count), 200);
    disk_fill(node.data);
    fill();
    ck_assert_uint_eq(delete_missing_keys(1500), 0);
    end_on_small_disk();
}
END_TEST

/* The snapshot keeps all blocks, so the first write to each of them needs new space nevertheless.
 * */
START_TEST(test_full_btrfs_with_a_snapshot)
{
    if (begin_on_disk("btrfs", 320))
        check_when_others_fill_the_disk(
            "PATH=$PATH:/usr/sbin:/sbin btrfs subvolume snapshot -r %s %s/snapshot");
}
END_TEST

/* The same for copies that share their blocks. And new sockets need space for their inodes. */
START_TEST(test_full_xfs_with_a_copy)
{
    if (begin_on_disk("xfs", 320))
        check_when_others_fill_the_disk("cp -r --reflink=always %s/raft %s/copy");
}
END_TEST

#define FILE_BYTES ((1u << 20) + 100)

/* Writes to a full btrfs consist of complete blocks (overwrite.h). They do not change what surrounds
 * the data, and maps of the file see them. */
START_TEST(test_full_btrfs_overwrites_any_range)
{
    char folder[] = "/tmp/conure-test-full-XXXXXX";
    static uint8_t expected[FILE_BYTES];
    struct error error = {""};
    int fd;
    ck_assert_ptr_nonnull(mkdtemp(folder));
    if (disk_mount(folder, "btrfs", 320)) {
        ck_assert_int_eq(chdir(folder), 0);
        ck_assert_msg(datadir_make("store", &error) == 0, "%s", error.text);
        ck_assert_int_eq(file_open("", "store/file", O_RDWR | O_CREAT, 0600, &fd), 0);
        ck_assert_int_eq(file_allocate("", fd, 0, FILE_BYTES), 0);
        ck_assert_int_eq(file_sync("", fd), 0);
        disk_fill(folder);
        const uint8_t *map = mmap(NULL, FILE_BYTES, PROT_READ, MAP_SHARED, fd, 0);
        ck_assert_ptr_ne(map, MAP_FAILED);
        for (unsigned i = 0; i < 80; i++) {
            uint64_t offset = (uint64_t)rand() % FILE_BYTES;
            size_t length = 1 + (size_t)rand() % (i % 2 ? 9000 : 700000);
            length = length < FILE_BYTES - offset ? length : FILE_BYTES - offset;
            memset(expected + offset, (int)i, length);
            struct iovec part = {expected + offset, length};
            if (offset + length <= FILE_BYTES / 4096 * 4096)
                ck_assert_int_gt(overwrite_at(fd, &part, 1, offset), 0);
            ck_assert_int_eq(file_write_at("", fd, expected + offset, length, offset), 0);
            ck_assert(!memcmp(map, expected, FILE_BYTES));
        }
        ck_assert_int_eq(munmap((void *)(uintptr_t)map, FILE_BYTES), 0);
        file_close(fd);
        ck_assert_int_eq(chdir("/"), 0);
        disk_unmount(folder);
    }
    ck_assert_int_eq(rmdir(folder), 0);
}
END_TEST

UNIT_MAIN("full", test_full_disk_refuses_only_puts, test_full_disk_survives_kills,
          test_full_disk_accepts_any_number_of_deletes,
          test_full_disk_works_again_when_others_free_space,
          test_full_btrfs_works_again_when_others_free_space, test_full_btrfs_prepares_log_files,
          test_full_btrfs_overwrites_any_range, test_full_btrfs_with_a_snapshot,
          test_full_xfs_with_a_copy, test_full_disk_with_fragmented_space)
