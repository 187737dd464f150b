/* The versions of a key, requested over the bus while keys are written, and compared with a list. */
#include "tests/unit/storaged/caller.h"

#include "proto/reads/scan.h"

#define CHANGES 20000u
#define VERSIONS_MAX 1000u

static struct caller caller;

/* The changes of the key "k". The value is fill_value with the revision as its seed. */
static struct version {
    uint64_t revision, time_ms;
    bool is_delete;
    size_t value_bytes;
} versions[VERSIONS_MAX];
static unsigned versions_count;
static uint64_t clock_ms;

static void advance_clock(void)
{
    uint8_t bytes[8];
    struct command_result ignored;
    clock_ms += 1000;
    wire_store_u64(bytes, clock_ms);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_CLOCK, .data = bytes, .data_bytes = sizeof(bytes)};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &ignored), 0);
}

static void change_key(void)
{
    struct store *store = caller_store(&caller);
    struct version *version = &versions[versions_count];
    *version = (struct version){.revision = store_applied_index(store) + 1,
                                .time_ms = clock_ms,
                                .is_delete = random_next() % 4 == 0,
                                .value_bytes = random_next() % 8 ? random_next() % 100 : 40000};
    if (version->is_delete && !del(store, "k", 1).existed)
        return;
    if (!version->is_delete) {
        fill_value(value, version->value_bytes, (uint32_t)version->revision);
        (void)put(store, "k", 1, value, version->value_bytes);
    }
    versions_count++;
}

static void change_keys(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        uint64_t number = random_next();
        if (number % 100 == 0)
            change_key();
        else if (number % 100 == 1)
            advance_clock();
        else
            (void)put(caller_store(&caller), &number, 1 + number % 2, "other", 5);
    }
}

static struct scan_chunk_head read_chunk(uint16_t type, struct buffer *body,
                                         struct message_list *ret_list)
{
    struct scan_chunk_head head;
    struct wire_reader reply = caller_call(&caller, type, body, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, ret_list), 0);
    buffer_free(body);
    return head;
}

static struct scan_chunk_head open_versions(const char *key, uint8_t flags,
                                            struct message_list *ret_list)
{
    struct buffer body = {0};
    struct scan_open open = {.flags = SCAN_VERSIONS | flags,
                             .start = (const uint8_t *)key,
                             .start_bytes = strlen(key),
                             .end = (const uint8_t *)key,
                             .end_bytes = strlen(key) + 1};
    scan_open_encode(&body, &open);
    return read_chunk(PROTO_SCAN_OPEN, &body, ret_list);
}

static void check_record(const struct scan_record *record, const struct version *version,
                         uint64_t time_ms)
{
    ck_assert_uint_eq(record->revision, version->revision);
    ck_assert_uint_eq(record->time_ms, time_ms);
    ck_assert_uint_eq(record->deletion, version->is_delete ? WATCH_DELETE : 0);
    ck_assert_uint_eq(record->value_bytes, version->is_delete ? 0 : version->value_bytes);
    fill_value(value, record->value_bytes, (uint32_t)version->revision);
    if (record->value_bytes)
        ck_assert_mem_eq(record->value, value, record->value_bytes);
}

/* Returns how many versions there are. The list contains the newest ones. Between two chunks, the
 * keys are changed, which the result must not show. */
static unsigned check_versions(unsigned changes_between, unsigned *ret_chunks)
{
    struct message_list list;
    struct scan_record record;
    unsigned count = versions_count, seen = 0, first = 0;
    struct scan_chunk_head head = open_versions("k", 0, &list);
    for (*ret_chunks = 1;; ++*ret_chunks) {
        while (scan_chunk_next(&list, &record)) {
            while (seen == 0 && versions[first].revision < record.revision)
                first++;
            ck_assert_uint_lt(first + seen, count);
            const struct version *version = &versions[first + seen];
            check_record(&record, version, first && !seen ? 0 : version->time_ms);
            seen++;
        }
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        ck_assert_uint_eq(head.keys, seen);
        if (!head.scan)
            break;
        change_keys(changes_between);
        struct buffer body = {0};
        scan_next_encode(&body, &(struct scan_next){.scan = head.scan, .chunk = *ret_chunks});
        head = read_chunk(PROTO_SCAN_NEXT, &body, &list);
    }
    ck_assert_uint_eq(first + seen, count);
    return seen;
}

START_TEST(test_versions_are_complete_while_keys_are_written)
{
    struct message_list list;
    unsigned chunks;
    caller_open(&caller);
    random_state = 7;
    ck_assert_uint_eq(open_versions("k", 0, &list).keys, 0);
    change_keys(2 * CHANGES);
    unsigned count = versions_count;
    ck_assert_uint_gt(count, 100);
    ck_assert_uint_eq(check_versions(500, &chunks), count);
    ck_assert_uint_gt(chunks, 3);
    ck_assert_uint_eq(open_versions("k", SCAN_SHORT, &list).status, PROTO_STATUS_BUSY);
    ck_assert_uint_eq(open_versions("absent", SCAN_SHORT, &list).keys, 0);
    caller_close(&caller);
}
END_TEST

/* The first version was replaced within the history, but it is not known when it was written. */
START_TEST(test_versions_older_than_the_history_are_known)
{
    struct message_list list;
    struct scan_record record;
    unsigned chunks;
    caller_open(&caller);
    random_state = 9;
    store_limit_history(caller_store(&caller), 64u << 10, 0);
    advance_clock();
    (void)put(caller_store(&caller), "never changed", 13, "v", 1);
    change_keys(CHANGES);
    unsigned count = check_versions(0, &chunks);
    ck_assert(count > 0 && count < versions_count);
    ck_assert_uint_eq(open_versions("never changed", SCAN_SHORT, &list).keys, 1);
    ck_assert(scan_chunk_next(&list, &record));
    ck_assert(record.revision == 2 && record.time_ms == 0 && record.value_bytes == 1);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("versions", test_versions_are_complete_while_keys_are_written,
          test_versions_older_than_the_history_are_known)
