/* A store with a list of all its changes, with which its history is compared. */
#pragma once

#include "tests/unit/storaged/harness.h"

#include "common/clock.h"
#include "proto/commands/txn.h"
#include "proto/reads/watch.h"
#include "storaged/history/change_log.h"
#include "storaged/history/recorder.h"
#include "storaged/store/private.h"

#include <errno.h>

#define KEYS 40u
#define ENTRIES_MAX 20000u

/* Revision R changed `key`. */
struct written {
    unsigned key;
    bool is_change, is_delete;
    size_t value_bytes;
};

static struct written list[ENTRIES_MAX]; /* by revision */
static uint64_t revisions;

#define COMMON_BYTES 50u /* all values of this size are equal */

static inline void fill_value_of(uint64_t revision)
{
    size_t bytes = list[revision].value_bytes;
    fill_value(value, bytes, bytes == COMMON_BYTES ? 0 : (uint32_t)revision);
}

static inline struct bytes key_of(unsigned i)
{
    static uint8_t key[LIMIT_KEY_BYTES_CAP];
    memset(key, 'k', sizeof(key));
    wire_store_u32(key, i);
    return (struct bytes){key, i % 9 == 8 ? sizeof(key) : 4 + i % 20};
}

static inline size_t random_bytes(void)
{
    switch (random_next() % 16) {
    case 0:
        return 0;
    case 1:
    case 2:
        return 900 + random_next() % 1300; /* near the sizes that no longer fit a block or a leaf */
    case 3:
        return random_next() % 20000;
    case 4:
    case 5:
    case 6:
    case 7:
        return COMMON_BYTES;
    default:
        return random_next() % 200;
    }
}

static inline void change_random_key(struct store *store)
{
    struct written *written = &list[++revisions];
    *written = (struct written){.key = (unsigned)(random_next() % KEYS),
                                .is_delete = random_next() % 4 == 0};
    struct bytes key = key_of(written->key);
    if (written->is_delete) {
        written->is_change = del(store, key.bytes, key.length).existed;
    } else {
        written->is_change = true;
        written->value_bytes = random_bytes();
        fill_value_of(revisions);
        (void)put(store, key.bytes, key.length, value, written->value_bytes);
    }
    ck_assert_uint_eq(store_applied_index(store), revisions);
}

/* Returns the last revision up to `revision` that changed the key and did not delete it, or 0. */
static inline uint64_t revision_at(unsigned key, uint64_t revision)
{
    while (revision && !(list[revision].is_change && list[revision].key == key))
        revision--;
    return list[revision].is_delete ? 0 : revision;
}

static inline void check_value(uint64_t revision, struct bytes found)
{
    size_t bytes = list[revision].value_bytes;
    fill_value_of(revision);
    ck_assert_uint_eq(found.length, bytes);
    if (bytes)
        ck_assert_mem_eq(found.bytes, value, bytes);
}

/* Compares each change from `revision` on. */
static inline void check_changes(const struct view *view, uint64_t revision)
{
    struct change_cursor cursor;
    struct change change;
    int code = change_cursor_seek(&cursor, view, revision, 0);
    for (; revision <= revisions; revision++) {
        const struct written *written = &list[revision];
        if (!written->is_change)
            continue;
        struct bytes key = key_of(written->key);
        ck_assert_int_eq(code, 0);
        ck_assert_int_eq(change_cursor_next(&cursor, &change), 0);
        ck_assert_uint_eq(change.revision, revision);
        ck_assert_uint_eq(change.ordinal, 1);
        ck_assert_uint_eq(change.kind, written->is_delete ? WATCH_DELETE : WATCH_PUT);
        ck_assert_uint_eq(change.key.length, key.length);
        ck_assert_mem_eq(change.key.bytes, key.bytes, key.length);
        uint64_t old_revision = revision_at(written->key, revision - 1);
        ck_assert_uint_eq(change.old_revision, old_revision);
        ck_assert_int_eq(change_cursor_load(&cursor, &change), 0);
        if (old_revision)
            check_value(old_revision, change.old_value);
        else
            ck_assert_uint_eq(change.old_value.length, 0);
    }
    if (!code)
        code = change_cursor_next(&cursor, &change);
    ck_assert_int_eq(code, CURSOR_END);
}

/* Finds the value of a key at a revision as a reader does: the replaced value of the first later
 * change, or the current record. */
static inline void check_state_at(struct store *store, const struct view *view, uint64_t revision)
{
    bool is_known[KEYS] = {false};
    struct change_cursor cursor;
    struct change change;
    struct tree_record record;
    int code = change_cursor_seek(&cursor, view, revision + 1, 0);
    while (!code && !(code = change_cursor_next(&cursor, &change))) {
        unsigned key = wire_load_u32(change.key.bytes);
        if (is_known[key])
            continue;
        is_known[key] = true;
        ck_assert_uint_eq(change.old_revision, revision_at(key, revision));
        ck_assert_int_eq(change_cursor_load(&cursor, &change), 0);
        if (change.old_revision)
            check_value(change.old_revision, change.old_value);
    }
    ck_assert_int_eq(code, CURSOR_END);
    for (unsigned key = 0; key < KEYS; key++) {
        uint64_t expected = revision_at(key, revision);
        if (is_known[key])
            continue;
        ck_assert_int_eq(store_get(store, key_of(key), &record), expected ? 0 : STORE_NOT_FOUND);
        if (expected)
            check_value(expected, record.value);
    }
}

static inline uint64_t oldest(struct store *store)
{
    struct view *view = store_borrow_view(store);
    uint64_t revision = change_log_oldest(view);
    view_close(view);
    return revision;
}

static inline void check_history(struct store *store)
{
    struct view *view = store_borrow_view(store);
    uint64_t first = change_log_oldest(view);
    ck_assert_uint_le(first, revisions + 1);
    check_changes(view, first);
    for (unsigned i = 0; i < 3; i++) {
        uint64_t revision = first + random_next() % (revisions + 2 - first);
        check_changes(view, revision);
        check_state_at(store, view, revision - 1);
    }
    view_close(view);
}

static inline struct store *begin(void)
{
    enter_folder();
    revisions = 0;
    return open_store();
}

static inline void end(struct store *store)
{
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}

/* Entries after the last checkpoint are applied again, as raftd does it. */
static inline struct store *crash(struct store *store)
{
    store_close(store);
    store = open_store();
    uint64_t last = revisions;
    for (revisions = store_applied_index(store); revisions < last;) {
        const struct written *written = &list[++revisions];
        struct bytes key = key_of(written->key);
        fill_value_of(revisions);
        if (written->is_delete)
            (void)del(store, key.bytes, key.length);
        else
            (void)put(store, key.bytes, key.length, value, written->value_bytes);
    }
    return store;
}

/* Deletes all that the limits no longer allow, as the checkpointer does. */
static inline void settle(struct store *store)
{
    do {
        checkpoint(store);
        while (store_compact_step(store, 10))
            ;
    } while (store_has_changes(store));
}

static inline void set_clock(struct store *store, uint64_t time_ms)
{
    struct command_result ignored;
    struct apply_entry entry = {.term = 1,
                                .kind = ENTRY_CLOCK,
                                .data = (const uint8_t *)&time_ms,
                                .data_bytes = sizeof(time_ms)};
    ck_assert_int_eq(store_apply(store, &entry, &ignored), 0);
    list[++revisions] = (struct written){.key = 0};
}
