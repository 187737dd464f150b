/* Functions that the tests of storaged share: a folder for each test, entries, and the checker for
 * the complete file. Each program uses some of them. */
#pragma once

#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "proto/message.h"
#include "storaged/offline/tools.h"
#include "storaged/store/store.h"
#include "storaged/store/verify.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define UNUSED __attribute__((unused))

#define TREE_FILE DATADIR_TREE_PATH

UNUSED static char folder[] = "/tmp/conure-test-storaged-XXXXXX";
UNUSED static uint64_t random_state;

UNUSED static void enter_folder(void)
{
    memset(folder + sizeof(folder) - 7, 'X', 6);
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(chdir(folder), 0);
    ck_assert_int_eq(mkdir(DATADIR_STORE_PATH, 0700), 0);
}

UNUSED static void leave_folder(void)
{
    char command[128];
    ck_assert_int_eq(chdir("/"), 0);
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}

UNUSED static uint64_t random_next(void)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state;
}

UNUSED static struct store *open_store(void)
{
    struct store *store = NULL;
    struct error error = {""};
    ck_assert_msg(store_open(&store, TREE_FILE, &error) == 0, "%s", error.text);
    if (getenv("CONURE_PLAIN_RUNS"))
        pager_begin_plain_runs(store_pager(store));
    if (getenv("CONURE_MEMTABLE"))
        store_use_memtable(store);
    if (getenv("CONURE_SPILL"))
        store_limit_entry_memory(store, 0);
    return store;
}

/* For a test that depends on the format of the file, or on the page that contains a key. */
UNUSED static void without_memtable(void)
{
    ck_assert_int_eq(unsetenv("CONURE_MEMTABLE"), 0);
}

/* For tests of the file and its size: it contains only what they write. */
UNUSED static struct store *open_store_without_history(void)
{
    struct store *store = open_store();
    store_limit_history(store, 0, 0);
    return store;
}

UNUSED static struct command_result apply(struct store *store, const struct command *command)
{
    struct buffer bytes = {0};
    struct command_result result;
    command_encode(&bytes, command);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    ck_assert_msg(store_apply(store, &entry, &result) == 0, "%s", store_damage(store));
    buffer_free(&bytes);
    return result;
}

UNUSED static struct command_result put(struct store *store, const void *key, size_t key_bytes,
                                        const void *value, size_t value_bytes)
{
    struct command command = {.operation = COMMAND_PUT,
                              .key = key,
                              .key_bytes = key_bytes,
                              .value = value,
                              .value_bytes = value_bytes};
    return apply(store, &command);
}

UNUSED static struct command_result del(struct store *store, const void *key, size_t key_bytes)
{
    struct command command = {.operation = COMMAND_DELETE, .key = key, .key_bytes = key_bytes};
    return apply(store, &command);
}

/* An entry with a configuration that has no members and requires this version. */
UNUSED static void require_version(struct store *store, uint16_t version)
{
    uint8_t configuration[6] = {0};
    struct command_result result;
    wire_store_u16(configuration + 4, version);
    struct apply_entry entry = {.term = 1,
                                .kind = ENTRY_CONFIGURATION,
                                .data = configuration,
                                .data_bytes = sizeof(configuration)};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
}

UNUSED static void checkpoint(struct store *store)
{
    if (!store_checkpoint_begin(store))
        return;
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    store_checkpoint_end(store);
}

UNUSED static void report(void *context, const char *line)
{
    (void)context;
    fprintf(stderr, "finding: %s\n", line);
}

/* For a file with system records that no command writes. */
UNUSED static void check_pages(void)
{
    struct error error = {""};
    ck_assert_msg(tools_check(TREE_FILE, report, NULL, NULL, &error) == 0, "%s", error.text);
}

UNUSED static void check_clean(void)
{
    struct error error = {""};
    check_pages();
    ck_assert_msg(tools_check_records(TREE_FILE, report, NULL, &error) == 0, "%s", error.text);
}

UNUSED static void check_state(struct store *store)
{
    ck_assert_int_eq(store_verify(store, report, NULL), 0);
}

/* Byte i is seed + 7 * i + i / 256. It is copied from a table, because the sanitizers would check each
 * byte of a loop. As 7 * 183 is 1 modulo 256, the multiples of 7 reach x at 183 * x. */
UNUSED static void fill_value(uint8_t *value, size_t bytes, uint32_t seed)
{
    static uint8_t multiples[512];
    for (unsigned i = 0; !multiples[511]; i++)
        multiples[i] = (uint8_t)(i * 7);
    for (size_t at = 0; at < bytes; at += 256, seed++)
        memcpy(value + at, multiples + seed * 183 % 256, bytes - at < 256 ? bytes - at : 256);
}

UNUSED static uint8_t value[50000];

UNUSED static uint8_t *read_file(size_t *ret_bytes)
{
    struct stat status;
    int fd = open(TREE_FILE, O_RDONLY);
    ck_assert_int_eq(fstat(fd, &status), 0);
    uint8_t *bytes = memory_new((size_t)status.st_size);
    ck_assert_int_eq(pread(fd, bytes, (size_t)status.st_size, 0), status.st_size);
    close(fd);
    *ret_bytes = (size_t)status.st_size;
    return bytes;
}

/* Damages the page, or repairs it. The store, which may be NULL, reads it from the file again. */
UNUSED static void flip_bit(struct store *store, uint64_t page)
{
    static uint64_t now_ms = UINT64_MAX / 2;
    int fd = open(TREE_FILE, O_RDWR);
    off_t offset = (off_t)(page * PAGE_BYTES + 100);
    uint8_t byte;
    ck_assert_int_eq(pread(fd, &byte, 1, offset), 1);
    byte ^= 1;
    ck_assert_int_eq(pwrite(fd, &byte, 1, offset), 1);
    close(fd);
    if (store)
        pager_expire_verified(store_pager(store), now_ms += PAGER_VERIFIED_MS);
}

UNUSED static void write_file(const uint8_t *bytes, size_t length)
{
    int fd = open(TREE_FILE, O_WRONLY | O_TRUNC | O_CREAT, 0600);
    ck_assert_int_eq(write(fd, bytes, length), (ssize_t)length);
    close(fd);
}
