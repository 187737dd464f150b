/* Whichever page goes bad while storaged runs, a reply is the same as before, or a refusal. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/eval.h"
#include "proto/commands/lock.h"
#include "proto/raft/quota.h"
#include "proto/reads/evaluate.h"
#include "proto/reads/lease_list.h"
#include "storaged/store/leases.h"

#include <sys/wait.h>

#define LEASES 120u
#define REFUSED UINT32_MAX

static struct caller caller;
static struct bus_client *httpd, *raftd;
static uint64_t key_leases[LEASES], lock_leases[LEASES];

/* ---- requests: each returns a checksum of the reply, or REFUSED ---- */

static uint32_t scan(struct scan_open open)
{
    struct buffer body = {0};
    struct scan_chunk_head head;
    struct message_list records;
    scan_open_encode(&body, &open);
    caller.client = httpd;
    struct wire_reader reply = caller_call(&caller, PROTO_SCAN_OPEN, &body, PROTO_SCAN_CHUNK);
    uint32_t checksum = crc32c(0, reply.at, reply.left);
    ck_assert_int_eq(scan_chunk_decode(&reply, &head, &records), 0);
    ck_assert_uint_eq(head.scan, 0);
    buffer_free(&body);
    return head.status == PROTO_STATUS_DAMAGED ? REFUSED : checksum;
}

static uint32_t show(struct lease_request request)
{
    struct buffer body = {0};
    struct lease_reply shown;
    struct message_list keys;
    request.action = LEASE_SHOW;
    caller.client = raftd;
    lease_use_encode(&body, &(struct lease_use){1, 0, request});
    struct wire_reader reply = caller_call(&caller, PROTO_LEASE_USE, &body, PROTO_LEASE_USED);
    ck_assert_int_eq(lease_ok_decode(&reply, &shown, &keys), 0);
    uint64_t facts[] = {shown.status, shown.ttl_ms, shown.fence, keys.left};
    buffer_free(&body);
    return shown.status == PROTO_STATUS_UNAVAILABLE ? REFUSED : crc32c(0, facts, sizeof(facts));
}

/* The changes are in memory, but the values that they have replaced are not. */
static uint32_t watch_replaced(void)
{
    struct buffer body = {0};
    struct watch_head head;
    struct message_list changes;
    struct watch_change change;
    uint32_t checksum = 0;
    watch_encode(&body, &(struct watch){.from = store_applied_index(caller_store(&caller)),
                                        .filter = WATCH_PREFIX,
                                        .bytes_soft = 4096,
                                        .with_replaced = true});
    caller.client = httpd;
    struct wire_reader reply = caller_call(&caller, PROTO_WATCH, &body, PROTO_WATCH_OK);
    ck_assert_int_eq(watch_ok_decode(&reply, &head, &changes), 0);
    while (watch_ok_next(&changes, &change))
        checksum = crc32c(checksum, change.replaced_value, change.replaced_value_bytes);
    buffer_free(&body);
    return head.status ? REFUSED : checksum;
}

static uint32_t list_keys(void)
{
    return scan((struct scan_open){.flags = 0});
}

static uint32_t list_old_keys(void)
{
    return scan((struct scan_open){.at = LEASES});
}

static uint32_t list_versions(void)
{
    const uint8_t *key = (const uint8_t *)"changing";
    return scan((struct scan_open){
        .flags = SCAN_VERSIONS, .start = key, .start_bytes = 8, .end = key, .end_bytes = 9});
}

static uint32_t list_keys_of_lease(void)
{
    return scan((struct scan_open){.lease = key_leases[LEASES / 2], .with_lineage = true});
}

static uint32_t show_lease(void)
{
    return show((struct lease_request){.id = key_leases[LEASES / 2]});
}

static uint32_t show_owner(void)
{
    return show((struct lease_request){.id = lock_leases[0]});
}

static uint32_t show_lock(void)
{
    return show((struct lease_request){.lock = "job", .lock_bytes = 3});
}

static uint32_t list_leases(void)
{
    struct buffer body = {0};
    struct lease_listed_head head;
    struct message_list leases;
    struct listed_lease lease;
    uint32_t checksum = 0;
    caller.client = raftd;
    lease_list_use_encode(&body, &(struct lease_list_use){1, 0, {.count_max = LEASE_LIST_MAX}});
    struct wire_reader reply =
        caller_call(&caller, PROTO_LEASE_LIST_USE, &body, PROTO_LEASE_LIST_USED);
    ck_assert_int_eq(lease_listed_decode(&reply, &head, &leases), 0);
    while (lease_listed_next(&leases, &lease))
        checksum = crc32c(checksum, &lease.id, sizeof(lease.id));
    buffer_free(&body);
    return head.status ? REFUSED : checksum;
}

/* Before a transaction with writes is proposed, storaged says whether it has the revisions to read. */
static uint32_t check_revision_of_transaction(void)
{
    struct buffer command = {0};
    struct eval_result result;
    struct message_list items;
    struct eval_item item = {EVAL_DELETE, .branch = eval_then(0), .key = value, .key_bytes = 1};
    eval_put_head(&command, &(struct eval_head){.records_bytes_max = 4096}, 3);
    eval_put_item(&command, &(struct eval_item){EVAL_BEGIN});
    eval_put_item(&command, &item);
    item.kind = EVAL_RANGE;
    item.number = LEASES;
    eval_put_item(&command, &item);
    caller.client = httpd;
    struct evaluate call = {.command = command.bytes, .command_bytes = command.length};
    struct wire_reader reply =
        caller_call(&caller, PROTO_EVALUATE, evaluate_message(&call), PROTO_EVALUATED);
    ck_assert_int_eq(eval_result_decode(&reply, &result, &items), 0);
    buffer_free(&command);
    return result.status ? REFUSED : (uint32_t)result.oldest;
}

/* At the quota, an existing key may still change. */
static uint32_t check_quota(void)
{
    struct buffer body = {0}, command = {0};
    struct quota_checked checked;
    command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                               .key = (const uint8_t *)"changing",
                                               .key_bytes = 8});
    quota_check_begin(&body, &(struct quota_check){0});
    quota_check_add(&body, &(struct propose_record){false, command.bytes, command.length});
    caller.client = raftd;
    struct wire_reader reply = caller_call(&caller, PROTO_QUOTA_CHECK, &body, PROTO_QUOTA_CHECKED);
    ck_assert_int_eq(quota_checked_decode(&reply, &checked), 0);
    buffer_free(&command);
    buffer_free(&body);
    return checked.verdicts[0] == PROTO_STATUS_BUSY ? REFUSED : checked.verdicts[0];
}

static uint32_t (*const requests[])(void) = {
    list_keys,  list_old_keys, list_versions,  list_keys_of_lease, show_lease,
    show_owner, show_lock,     watch_replaced, list_leases,        check_revision_of_transaction,
    check_quota};
enum { REQUESTS = sizeof(requests) / sizeof(*requests) };

/* ---- the test ---- */

static void fill(struct store *store)
{
    for (unsigned i = 0; i < LEASES; i++) {
        struct buffer bytes = {0};
        struct command command = {.operation = COMMAND_PUT,
                                  .key = (const uint8_t *)&i,
                                  .key_bytes = sizeof(i),
                                  .lease.ttl_ms = 600000};
        (void)apply(store, &command);
        struct lease_info lease;
        ck_assert_int_eq(leases_find(store, i ? lock_leases[i - 1] + 1 : 0, &lease), 0);
        key_leases[i] = lease.id;
        lock_command_encode(&bytes, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                           .is_waiting = true,
                                                           .ttl_ms = 600000,
                                                           .name = (const uint8_t *)"job",
                                                           .name_bytes = 3});
        lock_leases[i] = caller_apply(&caller, &bytes);
        (void)put(store, "changing", 8, value, 200 + i);
    }
    for (unsigned i = 0; i < 2; i++) /* a value with pages of its own is replaced */
        (void)put(store, "large", 5, value, 3 * PAGE_BYTES);
    checkpoint(store);
}

START_TEST(test_damaged_page_changes_no_reply)
{
    uint32_t expected[REQUESTS];
    unsigned refusals[REQUESTS] = {0};
    caller_open(&caller);
    httpd = caller.client;
    raftd = harness_dial(&caller.harness, PROTO_ROLE_RAFTD);
    fill(caller_store(&caller));
    quota_start(&caller.harness.storaged.quota, 1);
    for (unsigned i = 0; i < REQUESTS; i++)
        ck_assert_uint_ne(expected[i] = requests[i](), REFUSED);
    for (uint64_t page = 0; page < pager_pages(store_pager(caller_store(&caller))); page++) {
        flip_bit(caller_store(&caller), page);
        for (unsigned i = 0; i < REQUESTS; i++) {
            uint32_t reply = requests[i]();
            ck_assert_msg(reply == expected[i] || reply == REFUSED, "request %u, page %u", i,
                          (unsigned)page);
            refusals[i] += reply == REFUSED;
        }
        flip_bit(caller_store(&caller), page);
    }
    for (unsigned i = 0; i < REQUESTS; i++)
        ck_assert_msg(refusals[i] > 0, "request %u", i);
    bus_client_free(raftd);
    caller.client = httpd;
    caller_close(&caller);
}
END_TEST

static struct wire_reader list_values(void)
{
    struct scan_open open = {.flags = 0};
    return caller_call(&caller, PROTO_SCAN_OPEN, scan_open_message(&open), PROTO_SCAN_CHUNK);
}

static struct wire_reader read_in_transaction(uint8_t flags)
{
    struct buffer command = {0};
    eval_put_head(&command, &(struct eval_head){.records_bytes_max = 60000}, 2);
    eval_put_item(&command, &(struct eval_item){EVAL_BEGIN});
    eval_put_item(&command, &(struct eval_item){EVAL_RANGE, flags, .branch = eval_then(0),
                                                .key = (const uint8_t *)"a", .key_bytes = 1});
    struct evaluate call = {.command = command.bytes, .command_bytes = command.length};
    struct wire_reader reply =
        caller_call(&caller, PROTO_EVALUATE, evaluate_message(&call), PROTO_EVALUATED);
    buffer_free(&command);
    return reply;
}

static struct wire_reader get_in_transaction(void)
{
    return read_in_transaction(0);
}

static struct wire_reader list_in_transaction(void)
{
    return read_in_transaction(EVAL_HAS_END);
}

/* These values are verified only after they were copied into the reply. */
START_TEST(test_damaged_value_leaves_no_byte_in_a_reply)
{
    enum { BYTES = 2 * PAGE_BYTES };
    struct wire_reader (*const reads[])(void) = {list_values, get_in_transaction,
                                                 list_in_transaction};
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    pager_begin_plain_runs(store_pager(store));
    for (const char *key = "abc"; *key; key++) {
        fill_value(value, BYTES, (unsigned)*key);
        (void)put(store, key, 1, value, BYTES);
    }
    checkpoint(store);
    for (unsigned i = 0; i < sizeof(reads) / sizeof(*reads); i++) {
        struct wire_reader intact = reads[i]();
        uint32_t checksum = crc32c(0, intact.at, intact.left);
        size_t refusals = 0, value_pages = intact.left / PAGE_BYTES;
        ck_assert_uint_ge(value_pages, 2);
        for (uint64_t page = 0; page < pager_pages(store_pager(store)); page++) {
            flip_bit(store, page);
            struct wire_reader reply = reads[i]();
            bool is_refused = reply.left < 100 && wire_load_u16(reply.at) == PROTO_STATUS_DAMAGED;
            ck_assert_msg(is_refused || crc32c(0, reply.at, reply.left) == checksum,
                          "read %u, page %u", i, (unsigned)page);
            refusals += is_refused;
            flip_bit(store, page);
        }
        ck_assert_uint_gt(refusals, value_pages); /* and their leaf */
    }
    caller_close(&caller);
}
END_TEST

START_TEST(test_lease_that_a_new_leader_could_not_read_expires_later)
{
    struct buffer command = {0};
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    lease_grant_encode(&command, &(struct lease_grant){LIMIT_TTL_MS_MIN});
    (void)caller_apply(&caller, &command);
    checkpoint(store);
    flip_bit(store, store_trees(store)[TREE_SYSTEM].root.number);
    caller_count_leases(&caller, 1);
    ck_assert_str_ne(store_damage(store), "");
    flip_bit(store, store_trees(store)[TREE_SYSTEM].root.number);
    ck_assert_uint_eq(caller_await_report(&caller, 1).left, 1);
    caller_close(&caller);
}
END_TEST

/* Returns after the turn of the event loop that has met the damage. */
static void apply_to_damaged_store(void)
{
    struct buffer body = {0}, command = {0};
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    fill(store);
    for (uint64_t page = 0; page < pager_pages(store_pager(store)); page++)
        flip_bit(caller_store(&caller), page);
    command_encode(&command,
                   &(struct command){.operation = COMMAND_PUT, .key = value, .key_bytes = 1});
    apply_begin(&body, &(struct apply_head){store_applied_index(store) + 1});
    apply_add(&body, &(struct apply_entry){.term = 1,
                                           .kind = ENTRY_COMMAND,
                                           .data = command.bytes,
                                           .data_bytes = command.length});
    ck_assert_int_eq(atexit(leave_folder), 0);
    caller_send(&caller, PROTO_APPLY, &body);
    loop_again(caller.harness.storaged.loop);
    HARNESS_UNTIL(&caller.harness, store_damage(store)[0]);
}

/* The entry may be half applied, so no read or checkpoint may follow in the same turn. */
START_TEST(test_entry_that_needs_a_damaged_page_ends_the_process_at_once)
{
    int status;
    pid_t child = fork(); /* nng does not survive a fork, so only the child uses it */
    if (!child) {
        apply_to_damaged_store();
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, W_EXITCODE(EXIT_CODE_PERMANENT, 0));
}
END_TEST

START_TEST(test_gets_of_old_revisions_keep_no_copies_of_short_runs)
{
    enum { COUNT = 40, BYTES = 5000 };
    struct buffer body = {0};
    struct message_list records;
    struct read_record record;
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    pager_begin_plain_runs(store_pager(store));
    read_begin(&body, &(struct read_head){0});
    for (unsigned i = 0; i < COUNT; i++) {
        uint8_t key = (uint8_t)(i / 2);
        fill_value(value, BYTES, i);
        uint64_t revision = put(store, &key, 1, value, BYTES).revision;
        read_add(&body, &(struct read_key){.key = &key, .key_bytes = 1, .at = revision});
    }
    checkpoint(store);
    struct wire_reader reply = caller_call(&caller, PROTO_READ, &body, PROTO_READ_OK);
    ck_assert_int_eq(read_ok_decode(&reply, &(struct read_ok_head){0}, &records), 0);
    for (unsigned i = 0; i < COUNT; i++) {
        fill_value(value, BYTES, i);
        ck_assert(read_ok_next(&records, &record) && record.value_bytes == BYTES);
        ck_assert_mem_eq(record.value, value, BYTES);
    }
    ck_assert_uint_lt(pager_verified_pages(store_pager(store)), COUNT / 4);
    buffer_free(&body);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("damaged_pages", test_gets_of_old_revisions_keep_no_copies_of_short_runs,
          test_entry_that_needs_a_damaged_page_ends_the_process_at_once,
          test_lease_that_a_new_leader_could_not_read_expires_later,
          test_damaged_page_changes_no_reply, test_damaged_value_leaves_no_byte_in_a_reply)
