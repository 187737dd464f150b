/* A store with a continuous backup: what is written while entries are applied, and the states that can be
 * restored from it. The state hash after each entry tells whether a restored state is right. */
#pragma once

#include "tests/unit/storaged/fixture.h"

#include "common/file.h"
#include "proto/contracts/revisions.h"
#include "storaged/archive/archive.h"
#include "storaged/archive/folder.h"
#include "storaged/archive/log.h"
#include "storaged/archive/restore.h"

#include <errno.h>
#include <stdarg.h>
#include <sys/file.h>

#define ENTRIES_MAX 20000u
#define BACKUP "backup"
#define RESTORED "restored.db"
#define WAIT_MS TIMING_PATIENCE_MS
#define STEP_MS 10u /* between two entries with a time */

struct node {
    struct loop *loop;
    struct store *store;
    struct archive *archive;
};

static struct node node;
/* Of the state after each entry. */
static uint8_t hashes[ENTRIES_MAX + 1][16];
static uint64_t times_ms[ENTRIES_MAX + 1];
static uint64_t begin_ms;

static inline void state_hash_of(struct store *store, uint8_t hash[16])
{
    struct applied_head head;
    store_fill_applied(store, &head);
    memcpy(hash, head.state_hash, sizeof(head.state_hash));
}

static inline void node_open(uint64_t bytes_max)
{
    ck_assert_int_eq(loop_new(&node.loop), 0);
    node.store = open_store_without_history();
    struct archive_options options = {.loop = node.loop,
                                      .store = node.store,
                                      .backup_dir = BACKUP,
                                      .node_id = "node1",
                                      .bytes_max = bytes_max};
    ck_assert_int_eq(archive_new(&node.archive, &options), 0);
}

/* Without a checkpoint, the entries since the last one are applied again after the next start. */
static inline void node_close(bool has_checkpoint)
{
    archive_free(node.archive);
    if (has_checkpoint)
        checkpoint(node.store);
    store_close(node.store);
    loop_free(node.loop);
}

static inline void node_begin(uint64_t bytes_max)
{
    enter_folder();
    ck_assert_int_eq(mkdir(BACKUP, 0700), 0);
    begin_ms = clock_wall_ms() + 1000;
    node_open(bytes_max);
}

static inline void node_end(void)
{
    node_close(true);
    leave_folder();
}

static inline void apply_entry(const struct apply_entry *entry)
{
    struct command_result ignored;
    ck_assert_int_eq(store_apply(node.store, entry, &ignored), 0);
    archive_add(node.archive, entry);
    uint64_t index = store_applied_index(node.store);
    state_hash_of(node.store, hashes[index]);
    times_ms[index] = store_clock_ms(node.store);
}

/* The entry with this index is always the same: every tenth one is a time, the others are writes of
 * 500 keys, some of which are large. */
static inline void apply_next_entry(void)
{
    uint64_t index = store_applied_index(node.store) + 1, time_ms = begin_ms + index * STEP_MS;
    uint8_t clock[8];
    char key[16];
    struct buffer bytes = {0};
    wire_store_u64(clock, time_ms);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = clock, .data_bytes = sizeof(clock)};
    if (index % 10 != 1) {
        snprintf(key, sizeof(key), "key%03llu", (unsigned long long)(index * 7919 % 500));
        struct command command = {.operation = index % 13 ? COMMAND_PUT : COMMAND_DELETE,
                                  .key = (uint8_t *)key,
                                  .key_bytes = strlen(key),
                                  .value = value,
                                  .value_bytes = index % 13 ? index % 97 ? index % 90 : 9000 : 0};
        fill_value(value, command.value_bytes, (uint32_t)index);
        command_encode(&bytes, &command);
        entry = (struct apply_entry){
            .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    }
    apply_entry(&entry);
    buffer_free(&bytes);
}

static inline void apply_until(uint64_t index)
{
    while (store_applied_index(node.store) < index) {
        apply_next_entry();
        if (store_applied_index(node.store) % 50)
            continue;
        archive_on_turn_end(node.archive);
        loop_turn(node.loop, 0);
    }
}

/* ---- the folder ---- */

static inline const char *backup_folder(void)
{
    static char path[512];
    char name[256];
    int fd = open("store/backup", O_RDONLY);
    ssize_t length = fd < 0 ? -1 : read(fd, name, sizeof(name) - 1);
    name[length < 0 ? 0 : length] = '\0';
    snprintf(path, sizeof(path), BACKUP "/%s", name);
    if (fd >= 0)
        close(fd);
    return path;
}

static inline unsigned count_files(enum archive_kind kind)
{
    struct archive_files files[ARCHIVE_KINDS];
    if (archive_list(backup_folder(), files))
        return 0;
    unsigned count = (unsigned)files[kind].count;
    archive_files_free(files);
    return count;
}

static inline uint64_t folder_bytes(void)
{
    struct archive_files files[ARCHIVE_KINDS];
    uint64_t bytes = 0;
    ck_assert_int_eq(archive_list(backup_folder(), files), 0);
    for (unsigned kind = 0; kind < ARCHIVE_KINDS; kind++)
        for (size_t i = 0; i < files[kind].count; i++)
            bytes += files[kind].list[i].bytes;
    archive_files_free(files);
    return bytes;
}

static inline struct archive_range last_range(unsigned *ret_count)
{
    struct archive_range *ranges = NULL, last = {.last = {.index = 0}};
    struct error error;
    unsigned count = 0;
    if (!archive_ranges(backup_folder(), &ranges, &count, &error) && count)
        last = ranges[count - 1];
    free(ranges);
    *ret_count = count;
    return last;
}

static inline void wait_for(uint64_t index)
{
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS;
    unsigned count;
    while (last_range(&count).last.index < index || !count || count_files(ARCHIVE_UNFINISHED)) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        archive_flush(node.archive);
        loop_turn(node.loop, 20);
    }
}

/* ---- restoring ---- */

static struct error restore_error;

static inline int restore(enum moment_kind kind, uint64_t at, struct restored *moment)
{
    struct moment target = {kind, at};
    restore_error = (struct error){""};
    (void)unlink(RESTORED);
    int code = archive_restore(backup_folder(), &target, RESTORED, moment, &restore_error);
    ck_assert(code == 0 || access(RESTORED, F_OK) < 0);
    return code;
}

static inline void check_restored(const struct restored *moment)
{
    struct store *store;
    struct error error = {""};
    uint8_t hash[16];
    ck_assert_msg(store_open(&store, RESTORED, &error) == 0, "%s", error.text);
    state_hash_of(store, hash);
    ck_assert_uint_eq(store_applied_index(store), moment->index);
    ck_assert_mem_eq(hash, hashes[moment->index], sizeof(hash));
    check_state(store);
    store_close(store);
    ck_assert_int_eq(tools_check(RESTORED, report, NULL, NULL, &error), 0);
}

static inline void check_index(uint64_t index)
{
    struct restored moment;
    ck_assert_int_eq(restore(MOMENT_REVISION, index, &moment), 0);
    ck_assert_uint_eq(moment.index, index);
    check_restored(&moment);
}

/* The restored state is the last one before a later time. */
static inline void check_time(uint64_t time_ms)
{
    struct restored moment;
    ck_assert_int_eq(restore(MOMENT_TIME, time_ms, &moment), 0);
    ck_assert_uint_le(moment.time_ms, time_ms);
    ck_assert_uint_le(times_ms[moment.index], time_ms);
    ck_assert(!times_ms[moment.index + 1] || times_ms[moment.index + 1] > time_ms);
    check_restored(&moment);
}
