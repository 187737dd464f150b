/* All passes of a pinned scan read the same state. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/lease.h"
#include "proto/reads/scan.h"
#include "storaged/tree/view.h"

#include <endian.h>

#define KEYS 120u

static struct caller caller;
static struct store *store;
static struct scan_chunk_head head;
static struct message_list list;
static struct scan_next next;

/* ---- the state ---- */

static size_t make_value(unsigned key, unsigned round)
{
    static const size_t sizes[] = {0, 1, 300, 5000, sizeof(value)};
    size_t bytes = sizes[(key + round) % 5];
    fill_value(value, bytes, key + round);
    return bytes;
}

static uint64_t write_round(unsigned round)
{
    for (uint8_t key = 0; key < KEYS; key++)
        put(store, &key, 1, value, make_value(key, round));
    return store_applied_index(store);
}

static uint64_t begin(void)
{
    caller_open(&caller);
    store = caller_store(&caller);
    next.scan = 0;
    if (getenv("CONURE_MEMTABLE"))
        store_use_memtable(store);
    return write_round(0);
}

static void compact(uint64_t revision)
{
    struct buffer command = {0};
    compact_encode(&command, &(struct forget_before){revision});
    caller_apply(&caller, &command);
}

static uint64_t grant(void)
{
    struct buffer command = {0};
    lease_grant_encode(&command, &(struct lease_grant){60000});
    return caller_apply(&caller, &command);
}

/* ---- passes ---- */

static unsigned ask(uint16_t type, const struct buffer *body)
{
    struct wire_reader reply = caller_call(&caller, type, body, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    next = (struct scan_next){head.scan ? head.scan : next.scan, next.chunk + 1, true};
    return head.status;
}

static unsigned seek(struct scan_open open)
{
    open.with_lineage = open.pins = true;
    open.scan = next.scan;
    next.chunk = 0;
    unsigned status = ask(PROTO_SCAN_OPEN, scan_open_message(&open));
    ck_assert_uint_eq(list.left, 0);
    return status;
}

static unsigned ask_next(void)
{
    return ask(PROTO_SCAN_NEXT, scan_next_message(&next));
}

static bool next_record(struct scan_record *ret_record)
{
    while (!list.left && head.scan)
        ck_assert_uint_eq(ask_next(), PROTO_STATUS_OK);
    return scan_chunk_next(&list, ret_record);
}

static void assert_pass(struct scan_open open, unsigned round)
{
    struct scan_record record;
    ck_assert_uint_eq(seek(open), PROTO_STATUS_OK);
    for (unsigned i = open.after ? *open.after + 1u : 0; i < KEYS; i++) {
        unsigned key = open.flags & SCAN_REVERSE ? KEYS - 1 - i : i;
        size_t bytes = open.flags & SCAN_KEYS_ONLY ? 0 : make_value(key, round);
        if (open.sizes_only) {
            wire_store_u32(value, (uint32_t)bytes);
            bytes = sizeof(uint32_t);
        }
        ck_assert(next_record(&record));
        ck_assert_uint_eq(*record.key, key);
        ck_assert_uint_eq(record.revision, round * KEYS + key + 1);
        ck_assert_uint_eq(record.value_bytes, bytes);
        ck_assert(!bytes || !memcmp(record.value, value, bytes));
    }
    ck_assert(!next_record(&record));
}

static void assert_passes(uint64_t at, unsigned round)
{
    static const uint8_t flags[] = {0, SCAN_REVERSE, SCAN_KEYS_ONLY}, after = KEYS / 2;
    for (unsigned i = 0; i < 2 * sizeof(flags); i++)
        assert_pass((struct scan_open){.at = at, .flags = flags[i / 2], .sizes_only = i % 2},
                    round);
    assert_pass((struct scan_open){.at = at, .after = &after, .after_bytes = 1}, round);
}

/* ---- tests ---- */

START_TEST(test_seek_ignores_later_writes_and_compaction)
{
    uint64_t first = begin();
    checkpoint(store);
    write_round(1);
    for (uint8_t round = 2; round < 6; round++) {
        assert_passes(0, 1);
        assert_passes(first, 0);
        compact(write_round(round));
        del(store, &round, 1);
        put(store, "new", 3, "", 0);
        checkpoint(store);
    }
    caller_call(&caller, PROTO_SCAN_CLOSE, scan_close_message(next.scan), PROTO_SCAN_CLOSED);
    ck_assert_uint_eq(views_open(store_pager(store)), 0);
    ck_assert_uint_eq(seek((struct scan_open){0}), PROTO_STATUS_NOT_FOUND);
    caller_close(&caller);
}
END_TEST

/* Both scans use one overlay, which then has changes that the pinned view does not. */
START_TEST(test_seek_ignores_later_changes_that_another_scan_has_collected)
{
    uint64_t first = begin();
    put(store, "\xff", 1, "", 0);
    assert_passes(first, 0);
    write_round(1);
    del(store, "\1", 1);
    put(store, "\2new", 4, "", 0);
    for (unsigned flags = 0; flags <= SCAN_REVERSE; flags++) {
        struct scan_open other = {
            .with_lineage = true, .at = first, .flags = (uint8_t)(flags | SCAN_COUNT_ONLY)};
        struct wire_reader reply =
            caller_call(&caller, PROTO_SCAN_OPEN, scan_open_message(&other), PROTO_SCAN_CHUNK);
        ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
        ck_assert_uint_eq(head.keys, KEYS);
    }
    assert_passes(first, 0);
    caller_close(&caller);
}
END_TEST

START_TEST(test_seek_pins_a_scan_that_has_begun)
{
    begin();
    for (unsigned round = 0; round < 2; round++) {
        struct scan_open open = {.with_lineage = true,
                                 .at = round ? store_applied_index(store) : 0};
        ck_assert_uint_eq(ask(PROTO_SCAN_OPEN, scan_open_message(&open)), PROTO_STATUS_OK);
        write_round(round + 1);
        assert_passes(open.at, round);
    }
    caller_close(&caller);
}
END_TEST

START_TEST(test_seek_refuses_revisions_outside_its_view)
{
    uint64_t first = begin();
    assert_passes(0, 0);
    uint64_t second = write_round(1);
    ck_assert_uint_eq(seek((struct scan_open){.at = second}), PROTO_STATUS_TIMEOUT);
    compact(second);
    next.scan = 0;
    ck_assert_uint_eq(seek((struct scan_open){.at = first}), PROTO_STATUS_OK);
    ck_assert_uint_eq(ask_next(), PROTO_STATUS_GAP);
    ck_assert_uint_eq(head.oldest, second);
    ck_assert_uint_eq(views_open(store_pager(store)), 0);
    caller_close(&caller);
}
END_TEST

START_TEST(test_seek_continues_after_a_lease)
{
    struct scan_record record;
    begin();
    uint64_t first = htobe64(grant()), second = htobe64(grant());
    struct scan_open open = {
        .flags = SCAN_LEASES, .after = (const uint8_t *)&first, .after_bytes = sizeof(first)};
    for (unsigned pass = 0; pass < 2; pass++) {
        open.sizes_only = !pass;
        ck_assert_uint_eq(seek(open), PROTO_STATUS_OK);
        grant();
        ck_assert(next_record(&record));
        ck_assert_mem_eq(record.key, &second, sizeof(second));
        ck_assert(!next_record(&record));
    }
    caller_close(&caller);
}
END_TEST

/* A client with 100 KB/s needs four minutes for one window of a sorted range in JSON. */
START_TEST(test_seek_outlasts_a_slow_client_but_expires)
{
    uint64_t first = begin();
    write_round(1);
    for (unsigned is_old = 0; is_old < 2; is_old++) {
        struct scan_open open = {.at = is_old ? first : 0};
        next.scan = 0;
        assert_pass(open, !is_old);
        views_expire(store_pager(store), clock_monotonic_ms() + 240000);
        ck_assert_uint_eq(seek(open), PROTO_STATUS_OK);
        ck_assert_uint_eq(ask_next(), PROTO_STATUS_OK);
        views_expire(store_pager(store), clock_monotonic_ms() + LIMIT_SCAN_PINNED_MS_MAX + 1000);
        ck_assert_uint_eq(ask_next(), PROTO_STATUS_TIMEOUT);
        ck_assert_uint_eq(seek(open), PROTO_STATUS_NOT_FOUND);
    }
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("seek", test_seek_ignores_later_writes_and_compaction,
          test_seek_ignores_later_changes_that_another_scan_has_collected,
          test_seek_pins_a_scan_that_has_begun, test_seek_refuses_revisions_outside_its_view,
          test_seek_continues_after_a_lease, test_seek_outlasts_a_slow_client_but_expires)
