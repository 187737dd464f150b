/* Pages of all locks and of all leases (proto/reads/lease_list.h). */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/reads/lease_list.h"
#include "storaged/store/locks.h"

#define TTL_MS 60000u

static struct caller caller;

static uint64_t apply_bytes(struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(caller_store(&caller), &entry, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    buffer_free(bytes);
    return result.revision;
}

static void encode_acquire(struct buffer *into, const char *name)
{
    lock_command_encode(into, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                     .is_waiting = true,
                                                     .ttl_ms = TTL_MS,
                                                     .name = (const uint8_t *)name,
                                                     .name_bytes = strlen(name)});
}

/* Returns the lease. If the lock has an owner, it waits. */
static uint64_t acquire(const char *name)
{
    struct buffer bytes = {0};
    encode_acquire(&bytes, name);
    return apply_bytes(&bytes);
}

/* The same with a text that names the client, and with an Idempotency-Key. */
static uint64_t acquire_as(const char *name, const char *client, const char *key)
{
    struct once_result result;
    struct buffer bytes = {0};
    with_client_encode(&bytes, &(struct with_client){.client = (const uint8_t *)client,
                                                     .client_bytes = strlen(client)});
    once_encode(
        &bytes,
        &(struct once){.is_stored = true, .key = (const uint8_t *)key, .key_bytes = strlen(key)});
    encode_acquire(&bytes, name);
    (void)apply_bytes(&bytes);
    struct bytes answer = store_txn_result(caller_store(&caller));
    ck_assert_int_eq(once_result_decode(answer.bytes, answer.length, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    struct command_result acquired;
    ck_assert_int_eq(command_result_decode(result.result, result.result_bytes, &acquired), 0);
    return acquired.revision;
}

static struct lease_list of_locks(const char *prefix, const char *after, uint32_t count_max)
{
    struct lease_list list = {.is_of_locks = true, .count_max = count_max};
    list.prefix_bytes = strlen(prefix);
    memcpy(list.prefix, prefix, list.prefix_bytes);
    list.after_bytes = strlen(after);
    memcpy(list.after, after, list.after_bytes);
    return list;
}

/* Returns whether there are more. The leases are valid until the next call. */
static bool ask(const struct lease_list *list, struct message_list *ret_leases)
{
    struct lease_listed_head head;
    struct buffer body = {0};
    lease_list_use_encode(&body, &(struct lease_list_use){.leadership = 1, .list = *list});
    struct wire_reader answer =
        caller_call(&caller, PROTO_LEASE_LIST_USE, &body, PROTO_LEASE_LIST_USED);
    ck_assert_int_eq(lease_listed_decode(&answer, &head, ret_leases), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    buffer_free(&body);
    return head.more;
}

/* Reads all pages, and compares the names, each followed by a space. */
static void expect_names(const char *prefix, uint32_t count_max, const char *expected)
{
    char names[2048] = "", after[LIMIT_LOCK_NAME_BYTES_MAX + 1] = "";
    struct message_list leases;
    struct listed_lease lease;
    for (bool more = true; more;) {
        struct lease_list list = of_locks(prefix, after, count_max);
        more = ask(&list, &leases);
        ck_assert(!more || leases.left);
        while (lease_listed_next(&leases, &lease)) {
            snprintf(after, sizeof(after), "%.*s", (int)lease.lock_bytes, lease.lock);
            strcat(strcat(names, after), " ");
        }
    }
    ck_assert_msg(!strcmp(names, expected), "%s with %u: %s", prefix, count_max, names);
}

START_TEST(test_pages_have_the_locks_with_a_prefix)
{
    char longest[LIMIT_LOCK_NAME_BYTES_MAX + 1], expected[2048];
    static const char *const names[] = {"b",     "a",    "ab",   "aa",      "job",    "joc",
                                        "job/1", "jobs", "jo",   "joa/xx",  "joz/xx", "k",
                                        "jp",    "jn",   "\xff", "\xff\xff"};
    memset(longest, 'j', sizeof(longest) - 1);
    longest[sizeof(longest) - 1] = '\0';
    memcpy(longest, "job", 3);
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    expect_names("", 10, "");
    for (unsigned i = 0; i < sizeof(names) / sizeof(*names); i++)
        (void)acquire(names[i]);
    expect_names("job", 10, "job jobs job/1 ");
    (void)acquire(longest);
    snprintf(expected, sizeof(expected), "job jobs job/1 %s ", longest);
    for (uint32_t count = 1; count < 6; count++) {
        expect_names("job", count, expected);
        expect_names("a", count, "a aa ab ");
        expect_names(
            "jo", count + 10,
            (snprintf(expected + 1000, 1000, "jo job joc jobs job/1 joa/xx joz/xx %s ", longest),
             expected + 1000));
        expect_names("\xff", count, "\xff \xff\xff ");
        expect_names("joa/xxx", count, "");
        expect_names("z", count, "");
    }
    expect_names(longest, 1, (snprintf(expected, sizeof(expected), "%s ", longest), expected));
    struct message_list leases;
    struct lease_list all = of_locks("", "", LEASE_LIST_MAX);
    ck_assert(!ask(&all, &leases));
    ck_assert_uint_eq(leases.left, sizeof(names) / sizeof(*names) + 1);
    caller_close(&caller);
}
END_TEST

static struct listed_lease next(struct message_list *leases)
{
    struct listed_lease lease;
    ck_assert(lease_listed_next(leases, &lease));
    return lease;
}

START_TEST(test_pages_have_the_queue_of_a_lock)
{
    struct message_list leases;
    struct lease_list list = of_locks("", "", 1);
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    uint64_t owner = acquire("job"), fence, waiting[] = {acquire("job"), acquire("job")};
    (void)acquire("jobs");
    ck_assert_int_eq(locks_fence(caller_store(&caller), owner, &fence), 0);
    ck_assert(ask(&list, &leases));
    uint64_t until_ms = clock_monotonic_ms() + 100;
    HARNESS_UNTIL(&caller.harness, clock_monotonic_ms() > until_ms);
    ck_assert(ask(&list, &leases)); /* the time of the leases has begun with the first call */
    struct listed_lease first = next(&leases);
    ck_assert(first.id == owner && first.fence == fence && first.ttl_ms == TTL_MS);
    ck_assert(first.lock_bytes == 3 && !memcmp(first.lock, "job", 3));
    ck_assert_uint_le(first.remaining_ms, TTL_MS - 100);
    ck_assert_uint_gt(first.remaining_ms, 0);
    for (unsigned i = 0; i < 2; i++) {
        struct listed_lease other = next(&leases);
        ck_assert(other.id == waiting[i] && !other.fence && !other.lock_bytes);
    }
    ck_assert_uint_eq(leases.left, 0);
    caller_close(&caller);
}
END_TEST

static void expect_client(struct message_list *leases, uint64_t id, const char *client)
{
    struct listed_lease lease = next(leases);
    ck_assert_uint_eq(lease.id, id);
    ck_assert_msg(lease.client_bytes == strlen(client) &&
                      !memcmp(lease.client, client, lease.client_bytes),
                  "%.*s", (int)lease.client_bytes, lease.client);
}

/* A repeated command is the same one with another text, or without it. */
START_TEST(test_pages_name_the_clients)
{
    struct message_list leases;
    struct lease_list list = of_locks("", "", 1);
    struct buffer release = {0};
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    uint64_t owner = acquire_as("job", "ann", "1"), second = acquire("job"),
             third = acquire_as("job", "bob", "3");
    ck_assert_uint_eq(acquire_as("job", "eve", "1"), owner);
    ck_assert(!ask(&list, &leases));
    expect_client(&leases, owner, "ann");
    expect_client(&leases, second, "");
    expect_client(&leases, third, "bob");
    for (unsigned i = 0; i < 2; i++) {
        lease_revoke_encode(&release, &(struct lease_revoke){.id = i ? second : owner});
        (void)apply_bytes(&release);
    }
    ck_assert(!ask(&list, &leases));
    ck_assert_uint_eq(leases.left, 1);
    expect_client(&leases, third, "bob");
    caller_close(&caller);
}
END_TEST

/* One page may take storaged only a short time. */
START_TEST(test_pages_of_long_queues_have_fewer_locks)
{
    struct message_list leases;
    struct lease_list list = of_locks("", "", LEASE_LIST_MAX);
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    (void)acquire("a");
    for (unsigned i = 0; i < LEASE_KEYS_SHOWN_MAX + 10; i++)
        (void)acquire("b");
    (void)acquire("c");
    ck_assert(ask(&list, &leases));
    ck_assert_uint_eq(leases.left, 1 + LEASE_KEYS_SHOWN_MAX);
    list = of_locks("", "b", LEASE_LIST_MAX);
    ck_assert(!ask(&list, &leases));
    ck_assert_uint_eq(leases.left, 1);
    caller_close(&caller);
}
END_TEST

START_TEST(test_pages_have_all_leases)
{
    struct lease_list list = {.count_max = 2};
    struct message_list leases;
    uint64_t ids[5];
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    ck_assert(!ask(&list, &leases));
    ck_assert_uint_eq(leases.left, 0);
    for (unsigned i = 0; i < 4; i++)
        ids[i] = acquire(i < 2 ? "job" : "other");
    struct command put = {.operation = COMMAND_PUT,
                          .key = (const uint8_t *)"k",
                          .key_bytes = 1,
                          .lease = {.ttl_ms = TTL_MS}};
    ck_assert_uint_eq(apply(caller_store(&caller), &put).status, PROTO_STATUS_OK);
    for (unsigned i = 0; i < 5; i += 2) {
        ck_assert_int_eq(ask(&list, &leases), i < 4);
        ck_assert_uint_eq(leases.left, i < 4 ? 2 : 1);
        while (leases.left) {
            struct listed_lease lease = next(&leases);
            ck_assert_uint_gt(lease.id, list.after_lease);
            ck_assert_uint_eq(lease.keys_count, i == 4);
            ck_assert(i == 4 || lease.id == ids[i] || lease.id == ids[i + 1]);
            list.after_lease = lease.id;
        }
    }
    list.after_lease = UINT64_MAX;
    ck_assert(!ask(&list, &leases));
    ck_assert_uint_eq(leases.left, 0);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("lease_pages", test_pages_have_the_locks_with_a_prefix,
          test_pages_have_the_queue_of_a_lock, test_pages_name_the_clients,
          test_pages_of_long_queues_have_fewer_locks, test_pages_have_all_leases)
