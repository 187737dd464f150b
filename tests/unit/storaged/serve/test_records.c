/* Reads and scans with lineage. The tests of scans and of the past also ask for it. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/lease.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"

#include <endian.h>

static struct caller caller;
static struct message_list list;

static uint64_t grant(void)
{
    struct buffer command = {0};
    lease_grant_encode(&command, &(struct lease_grant){5000});
    return caller_apply(&caller, &command);
}

static uint64_t put_text(const char *key, const char *text, uint64_t lease)
{
    struct buffer command = {0};
    command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                               .key = (const uint8_t *)key,
                                               .key_bytes = strlen(key),
                                               .value = (const uint8_t *)text,
                                               .value_bytes = strlen(text),
                                               .lease.id = lease});
    return caller_apply(&caller, &command);
}

static void assert_lineage(struct lineage found, uint64_t created, uint64_t version, uint64_t lease)
{
    ck_assert_uint_eq(found.created, created);
    ck_assert_uint_eq(found.version, version);
    ck_assert_uint_eq(found.lease, lease);
}

/* ---- READ ---- */

static void begin_lookup(struct buffer *body, const char *const *keys, uint64_t index_min)
{
    read_begin(body,
               &(struct read_head){.index_min = index_min, .wait_ms = 50, .with_lineage = true});
    for (; *keys; keys++)
        read_add(body, &(struct read_key){(const uint8_t *)*keys, strlen(*keys)});
}

static void lookup(const char *const *keys, uint64_t index_min)
{
    struct buffer body = {0};
    struct read_ok_head head;
    begin_lookup(&body, keys, index_min);
    struct wire_reader reply = caller_call(&caller, PROTO_READ, &body, PROTO_READ_OK);
    ck_assert_int_eq(read_ok_decode(&reply, &head, &list), 0);
    ck_assert_uint_eq(head.applied_index, store_applied_index(caller_store(&caller)));
    buffer_free(&body);
}

static struct read_record next_found(void)
{
    struct read_record record;
    ck_assert(read_ok_next(&list, &record));
    return record;
}

START_TEST(test_records_lookup_returns_the_lineage)
{
    caller_open(&caller);
    uint64_t free = put_text("free", "a", 0), lease = grant(),
             leased = put_text("leased", "b", lease);
    lookup((const char *const[]){"leased", "missing", "free", NULL}, 0);
    struct read_record record = next_found();
    ck_assert_uint_eq(record.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(record.revision, leased);
    ck_assert_mem_eq(record.value, "b", 1);
    assert_lineage(record.lineage, leased, 1, lease);
    record = next_found();
    ck_assert_uint_eq(record.status, PROTO_STATUS_NOT_FOUND);
    assert_lineage(record.lineage, 0, 0, 0);
    record = next_found();
    ck_assert_uint_eq(record.revision, free);
    assert_lineage(record.lineage, free, 1, 0);
    ck_assert_uint_eq(list.left, 0);
    caller_close(&caller);
}
END_TEST

START_TEST(test_records_lookup_waits_for_its_index)
{
    struct buffer body = {0};
    struct read_ok_head head;
    caller_open(&caller);
    lookup((const char *const[]){"k", NULL}, 1); /* until its time is over */
    ck_assert_uint_eq(next_found().status, PROTO_STATUS_TIMEOUT);
    read_begin(&body, &(struct read_head){
                          .index_min = 1, .wait_ms = HARNESS_WAIT_MS, .with_lineage = true});
    read_add(&body, &(struct read_key){(const uint8_t *)"k", 1});
    caller_send(&caller, PROTO_READ, &body);
    harness_status(&caller.harness); /* READ has arrived before */
    harness_put(&caller.harness, "k", 1, "v", 1);
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader reply = answer_body(&caller.answer, PROTO_READ_OK);
    ck_assert_int_eq(read_ok_decode(&reply, &head, &list), 0);
    assert_lineage(next_found().lineage, 1, 1, 0);
    buffer_free(&body);
    caller_close(&caller);
}
END_TEST

START_TEST(test_records_lookup_mixes_revisions)
{
    struct buffer body = {0};
    struct read_ok_head head;
    caller_open(&caller);
    uint64_t lease = grant(), same = put_text("s", "1", 0), old = put_text("c", "2", lease),
             middle = put_text("c", "3", 0), last = put_text("c", "4", 0);
    const struct {
        const char *key;
        uint64_t at;
        const char *value; /* NULL: it needs a scan */
        uint64_t revision, lease;
    } cases[] = {{"c", 0, "4", last},        {"c", old, "2", old, lease}, {"s", old, "1", same},
                 {"c", same, NULL},          {"s", 0, "1", same},         {"none", old, NULL},
                 {"c", middle, "3", middle}, {"s", last + 1, NULL},       {"c", last, "4", last}};
    const size_t count = sizeof(cases) / sizeof(*cases);
    read_begin(&body, &(struct read_head){.with_lineage = true});
    for (size_t i = 0; i < count; i++)
        read_add(&body, &(struct read_key){(const uint8_t *)cases[i].key, strlen(cases[i].key),
                                           cases[i].at});
    struct wire_reader reply = caller_call(&caller, PROTO_READ, &body, PROTO_READ_OK);
    ck_assert_int_eq(read_ok_decode(&reply, &head, &list), 0);
    ck_assert(head.knows_at && list.left == count);
    for (size_t i = 0; i < count; i++) {
        struct read_record record = next_found();
        if (cases[i].at && getenv("CONURE_COLD")) { /* only a scan has a scout for the history */
            ck_assert_uint_eq(record.status, PROTO_STATUS_GAP);
            continue;
        }
        ck_assert_uint_eq(record.status, cases[i].value ? PROTO_STATUS_OK : PROTO_STATUS_GAP);
        ck_assert_uint_eq(record.revision, cases[i].revision);
        ck_assert_uint_eq(record.lineage.lease, cases[i].lease);
        ck_assert(!cases[i].value ||
                  (record.value_bytes == 1 && !memcmp(record.value, cases[i].value, 1)));
    }
    buffer_free(&body);
    caller_close(&caller);
}
END_TEST

/* ---- SCAN_OPEN ---- */

static struct scan_chunk_head open_records(const struct scan_open *open)
{
    struct buffer body = {0};
    struct scan_chunk_head head;
    struct scan_open sent = *open;
    sent.with_lineage = true;
    scan_open_encode(&body, &sent);
    struct wire_reader reply = caller_call(&caller, PROTO_SCAN_OPEN, &body, PROTO_SCAN_CHUNK);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &list), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(head.scan, 0);
    buffer_free(&body);
    return head;
}

/* Also of a revision before a key was written with a lease. */
START_TEST(test_records_of_a_range_have_a_lineage)
{
    struct scan_record record;
    caller_open(&caller);
    uint64_t lease = grant(), first = put_text("a", "1", lease), other = put_text("b", "1", 0);
    uint64_t second = put_text("b", "2", lease);
    ck_assert_uint_eq(open_records(&(struct scan_open){.keys_max = 5}).keys, 2);
    ck_assert(scan_chunk_next(&list, &record));
    assert_lineage(record.lineage, first, 1, lease);
    ck_assert(scan_chunk_next(&list, &record));
    assert_lineage(record.lineage, second, 1, lease);
    ck_assert_uint_eq(open_records(&(struct scan_open){.at = other}).keys, 2);
    ck_assert(scan_chunk_next(&list, &record));
    assert_lineage(record.lineage, first, 1, lease);
    ck_assert(scan_chunk_next(&list, &record));
    assert_lineage(record.lineage, other, 1, 0);
    caller_close(&caller);
}
END_TEST

START_TEST(test_records_can_be_the_ids_of_leases)
{
    struct scan_record record;
    uint64_t leases[100];
    caller_open(&caller);
    ck_assert_uint_eq(open_records(&(struct scan_open){.flags = SCAN_LEASES}).keys, 0);
    for (unsigned i = 0; i < 100; i++)
        leases[i] = grant();
    put_text("key", "value", leases[5]);
    ck_assert_uint_eq(open_records(&(struct scan_open){.flags = SCAN_LEASES}).keys, 100);
    for (unsigned i = 0; i < 100; i++) {
        uint64_t id;
        ck_assert(scan_chunk_next(&list, &record));
        ck_assert_uint_eq(record.key_bytes, sizeof(id));
        memcpy(&id, record.key, sizeof(id));
        ck_assert_uint_eq(be64toh(id), leases[i]);
        ck_assert_uint_eq(record.value_bytes, 0);
    }
    ck_assert_uint_eq(
        open_records(&(struct scan_open){.flags = SCAN_LEASES | SCAN_COUNT_ONLY}).keys, 100);
    caller_close(&caller);
}
END_TEST

/* These options cannot be combined. */
START_TEST(test_scans_refuse_options_that_exclude_each_other)
{
    static const struct scan_open refused[] = {
        {.with_lineage = true, .flags = SCAN_VERSIONS},
        {.with_lineage = true, .flags = SCAN_LEASES, .at = 1},
        {.with_lineage = true, .is_time = true, .at = 1},
        {.with_lineage = true, .search = (const uint8_t *)"s", .search_bytes = 1},
        {.with_lineage = true, .pins = true, .flags = SCAN_SHORT},
        {.with_lineage = true, .pins = true, .lease = 1, .entry.index = 1},
        {.pins = true},
        {.lease = 1},
        {.flags = SCAN_LEASES},
        {.flags = SCAN_COUNT_ALL},
        {.flags = SCAN_VERSIONS, .delimiter = (const uint8_t *)"/", .delimiter_bytes = 1},
    };
    struct buffer body = {0};
    caller_open(&caller);
    for (unsigned i = 0; i < sizeof(refused) / sizeof(*refused); i++) {
        scan_open_encode(&body, &refused[i]);
        (void)caller_call(&caller, PROTO_SCAN_OPEN, &body, PROTO_REFUSED);
    }
    buffer_free(&body);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("records", test_records_lookup_returns_the_lineage,
          test_records_lookup_waits_for_its_index, test_records_lookup_mixes_revisions,
          test_records_of_a_range_have_a_lineage, test_records_can_be_the_ids_of_leases,
          test_scans_refuse_options_that_exclude_each_other)
