/* Scans at earlier revisions, compared with the list of all changes. */
#pragma once

#include "tests/unit/storaged/history/past_model.h"

#include "proto/reads/scan.h"
#include "tests/unit/injected_clock.h"

/* Only the number of its steps ends the call, however slow the machine is. */
static struct wire_reader call(uint16_t type, const struct buffer *body, uint16_t reply_type)
{
    clock_stop_after_ms(STEPS_CALL_MS_SOFT / 2);
    struct wire_reader reply = caller_call(&caller, type, body, reply_type);
    clock_resume();
    return reply;
}

struct wanted {
    uint64_t at;
    uint64_t time_ms; /* not 0: the scan asks for this time, which must mean the revision `at` */
    unsigned from, until; /* keys [from, until) */
    int after;            /* -1: not set */
    uint8_t flags;
    uint64_t keys_max;
};

static struct message_list list;
static struct scan_chunk_head head;
static bool has_lineage;

static void call_scans(uint16_t type, struct buffer *body)
{
    struct wire_reader reply = call(type, body, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    buffer_free(body);
}

static bool next_record(struct scan_record *ret_record)
{
    return scan_chunk_next(&list, ret_record);
}

static void check_lineage(const struct lineage *found, const struct lineage *expected)
{
    struct lineage none = {0};
    expected = has_lineage && expected ? expected : &none;
    REQUIRE(found->created == expected->created);
    REQUIRE(found->version == expected->version);
    REQUIRE(found->lease == expected->lease);
}

static void open_scan(const struct wanted *wanted)
{
    uint8_t start[LIMIT_KEY_BYTES_CAP], end[LIMIT_KEY_BYTES_CAP], after[LIMIT_KEY_BYTES_CAP];
    struct buffer body = {0};
    struct scan_open open = {.flags = wanted->flags,
                             .wait_ms = 50,
                             .at = wanted->time_ms ? wanted->time_ms : wanted->at,
                             .is_time = wanted->time_ms,
                             .with_lineage = has_lineage,
                             .keys_max = wanted->keys_max,
                             .start = start,
                             .end = end,
                             .after = after};
    open.start_bytes = wanted->from ? key_of(wanted->from, start) : 0;
    open.end_bytes = wanted->until < keys_count ? key_of(wanted->until, end) : 0;
    open.after_bytes = wanted->after >= 0 ? key_of((unsigned)wanted->after, after) : 0;
    scan_open_encode(&body, &open);
    call_scans(PROTO_SCAN_OPEN, &body);
}

static void next_chunk(uint32_t chunk)
{
    struct buffer body = {0};
    struct scan_next next = {.scan = head.scan, .chunk = chunk, .with_lineage = has_lineage};
    scan_next_encode(&body, &next);
    call_scans(PROTO_SCAN_NEXT, &body);
}

/* Returns the first key from *i on, in the direction of the scan, that it must return. */
static const struct model_change *next_wanted(const struct wanted *wanted, int *i)
{
    bool is_reverse = wanted->flags & SCAN_REVERSE;
    int first = (int)wanted->from, last = (int)wanted->until - 1;
    if (wanted->after >= 0 && is_reverse && wanted->after <= last)
        last = wanted->after - 1;
    if (wanted->after >= 0 && !is_reverse && wanted->after >= first)
        first = wanted->after + 1;
    if (*i < first && !is_reverse)
        *i = first;
    if (*i > last && is_reverse)
        *i = last;
    for (; *i >= first && *i <= last; *i += is_reverse ? -1 : 1) {
        const struct model_change *record = record_at((unsigned)*i, wanted->at);
        if (record)
            return record;
    }
    return NULL;
}

static void check_records(const struct wanted *wanted, int *i, uint64_t *keys)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct scan_record record;
    while (next_record(&record)) {
        const struct model_change *expected = next_wanted(wanted, i);
        REQUIRE(expected);
        REQUIRE(record.key_bytes == key_of(expected->key, key));
        REQUIRE(!memcmp(record.key, key, record.key_bytes));
        REQUIRE(record.revision == expected->revision);
        check_lineage(&record.lineage, &expected->lineage);
        if (wanted->flags & SCAN_KEYS_ONLY)
            REQUIRE(record.value_bytes == 0);
        else
            assert_value(expected, record.value, record.value_bytes);
        *i += wanted->flags & SCAN_REVERSE ? -1 : 1;
        ++*keys;
    }
}

/* If only the number of keys is returned, the last record is the last key within the limit. */
static void check_count(const struct wanted *wanted, int i)
{
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    struct scan_record record;
    const struct model_change *last = NULL;
    uint64_t keys = 0;
    while (keys < head.keys && (last = next_wanted(wanted, &i))) {
        i += wanted->flags & SCAN_REVERSE ? -1 : 1;
        keys++;
    }
    ck_assert_uint_eq(keys, head.keys);
    ck_assert_int_eq(next_record(&record), head.more);
    if (head.more) {
        REQUIRE(last);
        ck_assert_uint_eq(record.key_bytes, key_of(last->key, key));
        ck_assert_mem_eq(record.key, key, record.key_bytes);
    }
    ck_assert_int_eq(next_wanted(wanted, &i) != NULL, head.more);
}

static unsigned all_chunks;
static void (*between_chunks)(void); /* may run other scans */

/* Reads a complete scan while entries are applied between the chunks. Returns false if the revision
 * is not available any more. */
static bool check_scan(const struct wanted *wanted, unsigned entries_between)
{
    int first = wanted->flags & SCAN_REVERSE ? (int)keys_count : 0, i = first;
    uint64_t keys = 0;
    unsigned chunks = 1;
    open_scan(wanted);
    for (;; chunks++) {
        if (head.status == PROTO_STATUS_GAP) {
            ck_assert_uint_eq(head.oldest, oldest_revision());
            ck_assert_uint_lt(wanted->at, head.oldest);
            return false;
        }
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        ck_assert_uint_eq(head.index, wanted->at);
        if (!(wanted->flags & SCAN_COUNT_ONLY))
            check_records(wanted, &i, &keys);
        if (!head.scan)
            break;
        struct scan_chunk_head own = head;
        apply_random(entries_between);
        if (between_chunks)
            between_chunks();
        head = own;
        next_chunk(chunks);
    }
    if (wanted->flags & SCAN_COUNT_ONLY) {
        check_count(wanted, first);
    } else {
        ck_assert_int_eq(next_wanted(wanted, &i) != NULL, head.more);
        ck_assert(!head.more || keys == wanted->keys_max);
        for (; wanted->flags & SCAN_COUNT_ALL && next_wanted(wanted, &i); keys++)
            i += wanted->flags & SCAN_REVERSE ? -1 : 1;
        ck_assert_uint_eq(head.keys, keys);
    }
    ck_assert_uint_eq(views_open(store_pager(caller_store(&caller))), 0);
    all_chunks += chunks;
    return true;
}

static struct wanted random_scan(uint64_t oldest)
{
    uint64_t applied = store_applied_index(caller_store(&caller));
    struct wanted wanted = {.at = oldest + random_next() % (applied - oldest + 1),
                            .until = keys_count,
                            .after = -1,
                            .flags = (uint8_t)(random_next() % SCAN_SHORT),
                            .keys_max = random_next() % 3 ? 0 : 1 + random_next() % 300};
    if (random_next() % 2) {
        wanted.from = (unsigned)(random_next() % keys_count);
        wanted.until = wanted.from + (unsigned)(random_next() % (keys_count - wanted.from + 1));
    }
    if (random_next() % 3 == 0)
        wanted.after = (int)(random_next() % keys_count);
    has_lineage = random_next() % 2;
    if (has_lineage && !(wanted.flags & SCAN_COUNT_ONLY) && random_next() % 2)
        wanted.flags |= SCAN_COUNT_ALL;
    return wanted;
}

/* Reads a single key like GET /kv/K?at=R. */
