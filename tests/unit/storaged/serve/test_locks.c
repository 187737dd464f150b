/* Locks: who owns them, and when waiting clients hear about it. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/reads/lock_wait.h"
#include "storaged/store/leases.h"
#include "storaged/store/locks.h"
#include "storaged/store/system.h"
#include "tests/unit/injected_clock.h"

static struct command_result apply_bytes(struct store *store, struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(bytes);
    return result;
}

static struct command_result acquire_with(struct store *store, const char *name, bool is_waiting,
                                          uint64_t seed)
{
    struct buffer bytes = {0};
    envelope_encode(&bytes, &(struct envelope){.lease_seed = seed});
    lock_command_encode(&bytes, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                       .is_waiting = is_waiting,
                                                       .ttl_ms = 5000,
                                                       .name = (const uint8_t *)name,
                                                       .name_bytes = strlen(name)});
    return apply_bytes(store, &bytes);
}

static struct command_result acquire(struct store *store, const char *name, bool is_waiting)
{
    return acquire_with(store, name, is_waiting, 0);
}

static uint16_t release(struct store *store, const char *name, uint64_t lease)
{
    struct buffer bytes = {0};
    lock_command_encode(&bytes, &(struct lock_command){.operation = COMMAND_RELEASE_LOCK,
                                                       .lease = lease,
                                                       .name = (const uint8_t *)name,
                                                       .name_bytes = strlen(name)});
    return apply_bytes(store, &bytes).status;
}

static uint16_t expire(struct store *store, uint64_t lease)
{
    struct buffer bytes = {0};
    lease_revoke_encode(&bytes, &(struct lease_revoke){lease, true});
    return apply_bytes(store, &bytes).status;
}

/* The lease must exist. */
static uint64_t fence_of(struct store *store, uint64_t lease)
{
    uint64_t fence;
    ck_assert_int_eq(locks_fence(store, lease, &fence), 0);
    return fence;
}

START_TEST(test_locks_are_owned_in_the_order_of_the_requests)
{
    uint8_t before[16];
    struct store_status status;
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "other", 5, "v", 1);
    store_fill_status(store, &status);
    memcpy(before, status.state_hash, sizeof(before));
    struct command_result first = acquire(store, "job", false);
    uint64_t fence = store_applied_index(store);
    ck_assert(first.status == PROTO_STATUS_OK && !first.existed);
    ck_assert_uint_eq(fence_of(store, first.revision), fence);
    struct command_result refused = acquire(store, "job", false);
    ck_assert_uint_eq(refused.status, PROTO_STATUS_CONDITION_FAILED);
    ck_assert_uint_eq(refused.revision, fence);
    struct command_result second = acquire(store, "job", true), third = acquire(store, "job", true);
    ck_assert(second.existed && third.existed);
    ck_assert_uint_eq(fence_of(store, second.revision), 0);
    ck_assert(!acquire(store, "jobs", false).existed); /* another lock */
    ck_assert_uint_eq(release(store, "job", first.revision), PROTO_STATUS_OK);
    ck_assert_uint_eq(release(store, "job", first.revision), PROTO_STATUS_NO_LEASE);
    ck_assert_uint_eq(fence_of(store, second.revision), store_applied_index(store) - 1);
    ck_assert_uint_gt(fence_of(store, second.revision), fence);
    ck_assert_uint_eq(fence_of(store, third.revision), 0);
    ck_assert_uint_eq(expire(store, second.revision), PROTO_STATUS_OK);
    fence = fence_of(store, third.revision);
    ck_assert_uint_eq(fence, store_applied_index(store));
    ck_assert_uint_eq(expire(store, second.revision), PROTO_STATUS_NO_LEASE); /* repeated */
    ck_assert_uint_eq(fence_of(store, third.revision), fence);
    ck_assert_uint_eq(release(store, "jobs", third.revision), PROTO_STATUS_NO_LEASE);
    ck_assert_uint_eq(release(store, "job", third.revision), PROTO_STATUS_OK);
    uint64_t lease;
    ck_assert_int_eq(locks_next(store, (struct bytes){(const uint8_t *)"jobs", 4}, 0, &lease), 0);
    ck_assert_uint_eq(release(store, "jobs", lease), PROTO_STATUS_OK);
    store_fill_status(store, &status);
    ck_assert_mem_eq(status.state_hash, before, sizeof(before)); /* nothing is left */
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_locks_skip_clients_that_have_stopped_waiting)
{
    uint64_t fence;
    enter_folder();
    struct store *store = open_store();
    uint64_t leases[4];
    for (unsigned i = 0; i < 4; i++)
        leases[i] = acquire(store, "job", true).revision;
    fence = fence_of(store, leases[0]);
    ck_assert_uint_eq(expire(store, leases[1]), PROTO_STATUS_OK);
    ck_assert_uint_eq(release(store, "job", leases[2]), PROTO_STATUS_OK);
    ck_assert_uint_eq(fence_of(store, leases[0]), fence); /* the owner is the same */
    ck_assert_uint_eq(fence_of(store, leases[3]), 0);
    ck_assert_uint_eq(expire(store, leases[0]), PROTO_STATUS_OK);
    ck_assert_uint_eq(fence_of(store, leases[3]), store_applied_index(store));
    ck_assert_int_eq(locks_fence(store, leases[1], &fence), STORE_NOT_FOUND);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- ids from seeds ---- */

static struct store *open_with_seeds(void)
{
    enter_folder();
    struct store *store = open_store();
    require_version(store, COMMAND_WITH_LEASE_SEED_SINCE);
    return store;
}

static uint64_t join(struct store *store, uint64_t seed)
{
    struct command_result result = acquire_with(store, "job", true, seed);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    return result.revision;
}

/* The seed 0 stands for a front end of the previous release. */
START_TEST(test_locks_keep_the_order_with_any_seeds)
{
    static const uint64_t seeds[] = {0, 1, 1u << 30, UINT64_MAX};
    struct store *store = open_with_seeds();
    for (unsigned choice = 0; choice < 4 * 4 * 4 * 4; choice++) {
        uint64_t leases[4];
        for (unsigned i = 0; i < 4; i++)
            leases[i] = join(store, seeds[choice >> 2 * i & 3]);
        for (unsigned i = 0; i < 4; i++) {
            ck_assert(fence_of(store, leases[i]) && leases[i] <= LEASE_SEEDED_ID_MAX);
            ck_assert(!i || leases[i] > leases[i - 1]);
            ck_assert_uint_eq(release(store, "job", leases[i]), PROTO_STATUS_OK);
        }
        ck_assert(!system_has(store, 'J'));
    }
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_locks_do_not_repeat_an_id)
{
    struct store *store = open_with_seeds();
    uint64_t owner = join(store, 500), left = join(store, 7);
    ck_assert_uint_eq(owner, 501);
    ck_assert_uint_eq(release(store, "job", left), PROTO_STATUS_OK);
    ck_assert_uint_gt(join(store, 7), left);
    ck_assert_uint_eq(acquire_with(store, "other", false, 500).revision, owner + 1);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_locks_whose_ids_are_used_up_must_become_free)
{
    struct store *store = open_with_seeds();
    struct system_key newest = system_key_of('J', NULL, &(struct bytes){(const uint8_t *)"job", 3});
    uint64_t owner = join(store, 500);
    ck_assert_int_eq(
        system_put(store, system_bytes(&newest), LEASE_SEEDED_ID_MAX - 2, (struct bytes){0}), 0);
    ck_assert_uint_eq(join(store, 1), LEASE_SEEDED_ID_MAX);
    ck_assert_uint_eq(acquire(store, "job", true).status, PROTO_STATUS_CONDITION_FAILED);
    ck_assert_uint_eq(release(store, "job", owner), PROTO_STATUS_OK);
    ck_assert_uint_eq(release(store, "job", LEASE_SEEDED_ID_MAX), PROTO_STATUS_OK);
    ck_assert_uint_eq(join(store, 600), 601);
    ck_assert_uint_eq(join(store, 1), 603);
    store_close(store);
    leave_folder();
}
END_TEST

/* The previous release has restored a backup of this one, and is upgraded again. */
START_TEST(test_locks_apply_like_the_previous_release_until_the_upgrade_is_finished)
{
    struct store *store = open_with_seeds();
    uint64_t owner = join(store, 500);
    require_version(store, COMMAND_WITH_LEASE_SEED_SINCE - 1);
    uint64_t next = join(store, 0);
    ck_assert_uint_eq(next, store_applied_index(store) * LIMIT_TXN_OPERATIONS_MAX);
    ck_assert_uint_eq(release(store, "job", owner), PROTO_STATUS_OK);
    ck_assert_uint_eq(release(store, "job", next), PROTO_STATUS_OK);
    ck_assert(system_has(store, 'J'));
    owner = join(store, 0);
    require_version(store, COMMAND_WITH_LEASE_SEED_SINCE);
    ck_assert_uint_gt(join(store, 1), owner);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- messages ---- */

static struct caller caller;

static void send_wait(const uint64_t *leases, unsigned count)
{
    struct buffer body = {0};
    lock_wait_begin(&body);
    for (unsigned i = 0; i < count; i++)
        lock_wait_add(&body, &(struct lock_lease){leases[i]});
    caller_send(&caller, PROTO_LOCK_WAIT, &body);
    buffer_free(&body);
}

static void expect_reply(uint64_t lease)
{
    struct message_list list;
    struct lock_lease found;
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    struct wire_reader body = answer_body(&caller.answer, PROTO_LOCK_WAIT_OK);
    ck_assert_int_eq(lock_wait_decode(&body, &list), 0);
    ck_assert_uint_eq(list.left, 1);
    ck_assert(lock_wait_next(&list, &found));
    ck_assert_uint_eq(found.id, lease);
}

/* The end of a turn in which APPLY has arrived. */
static void tell_applied(void)
{
    lock_waits_on_applied(caller.harness.storaged.lock_waits);
}

START_TEST(test_locks_tell_clients_that_wait)
{
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    uint64_t owner = acquire(store, "job", true).revision;
    uint64_t waiting[] = {acquire(store, "job", true).revision,
                          acquire(store, "job", true).revision,
                          (store_applied_index(store) + 5) * LIMIT_TXN_OPERATIONS_MAX};
    send_wait(waiting, 3);
    uint64_t until_ms = clock_monotonic_ms() + 50;
    HARNESS_UNTIL(&caller.harness, clock_monotonic_ms() > until_ms);
    tell_applied();
    ck_assert(!caller.answer.is_there); /* the last lease is not known yet, so it is not gone */
    ck_assert_uint_eq(expire(store, waiting[1]), PROTO_STATUS_OK);
    tell_applied();
    expect_reply(waiting[1]);
    send_wait(waiting, 1);
    ck_assert_uint_eq(release(store, "job", owner), PROTO_STATUS_OK);
    tell_applied();
    expect_reply(waiting[0]);
    send_wait(waiting, 1); /* a call that comes too late is answered at once */
    expect_reply(waiting[0]);
    caller_close(&caller);
}
END_TEST

/* A random id does not tell whether this node should know the lease already. */
START_TEST(test_locks_tell_that_a_lease_is_gone_only_after_its_entry)
{
    struct buffer body = {0};
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    uint64_t gone = LEASE_SEEDED_ID_MAX, index = store_applied_index(store);
    lock_wait_begin(&body);
    lock_wait_add(&body, &(struct lock_lease){1, index + 2});
    lock_wait_add(&body, &(struct lock_lease){gone, index + 1});
    (void)join(store, 500);
    caller_send(&caller, PROTO_LOCK_WAIT, &body);
    expect_reply(gone);
    buffer_free(&body);
    caller_close(&caller);
}
END_TEST

static struct lease_reply use(enum lease_action action, uint64_t lease)
{
    struct lease_use use = {.leadership = 1, .request = {.action = action, .id = lease}};
    struct lease_reply reply;
    struct message_list list;
    struct buffer body = {0};
    lease_use_encode(&body, &use);
    struct wire_reader answer = caller_call(&caller, PROTO_LEASE_USE, &body, PROTO_LEASE_USED);
    ck_assert_int_eq(lease_ok_decode(&answer, &reply, &list), 0);
    buffer_free(&body);
    return reply;
}

START_TEST(test_locks_show_their_queue_and_must_be_claimed)
{
    struct lease_use show = {.leadership = 1, .request = {.lock = "job", .lock_bytes = 3}};
    struct lease_reply reply;
    struct message_list list;
    struct buffer body = {0};
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    clock_stop_after_ms(0);
    struct store *store = caller_store(&caller);
    lease_use_encode(&body, &show);
    struct wire_reader answer = caller_call(&caller, PROTO_LEASE_USE, &body, PROTO_LEASE_USED);
    ck_assert_int_eq(lease_ok_decode(&answer, &reply, &list), 0);
    ck_assert(reply.status == PROTO_STATUS_OK && list.left == 0);
    uint64_t owner = acquire(store, "job", true).revision;
    uint64_t next = acquire(store, "job", true).revision;
    caller_count_leases(&caller, 1);
    clock_advance_us(501000);
    answer = caller_call(&caller, PROTO_LEASE_USE, &body, PROTO_LEASE_USED);
    ck_assert_int_eq(lease_ok_decode(&answer, &reply, &list), 0);
    ck_assert_uint_eq(list.left, 2);
    ck_assert_uint_eq(reply.fence, fence_of(store, owner));
    ck_assert_uint_le(reply.remaining_ms, 4500);
    ck_assert_uint_eq(release(store, "job", owner), PROTO_STATUS_OK);
    answer = caller_call(&caller, PROTO_LEASE_USE, &body, PROTO_LEASE_USED);
    ck_assert_int_eq(lease_ok_decode(&answer, &reply, &list), 0);
    ck_assert_uint_eq(list.left, 1);
    ck_assert_uint_eq(reply.fence, store_applied_index(store));
    ck_assert_uint_le(reply.remaining_ms, LOCK_CLAIM_MS_MAX);
    ck_assert_uint_gt(use(LEASE_RENEW, next).remaining_ms, 4900);
    buffer_free(&body);
    clock_resume();
    caller_close(&caller);
}
END_TEST

static uint64_t next_expired(void)
{
    struct message_list list = caller_await_report(&caller, 1);
    struct propose_record record;
    struct lease_revoke found;
    ck_assert_uint_eq(list.left, 1);
    ck_assert(propose_next(&list, &record));
    ck_assert_int_eq(lease_revoke_decode(record.command, record.command_bytes, &found), 0);
    return found.id;
}

/* The client may have the lock through another node, where it has sent the same request. */
START_TEST(test_locks_end_at_once_but_not_for_an_owner_who_may_return)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    uint64_t owner = acquire(store, "job", true).revision,
             waiting = acquire(store, "job", true).revision;
    ck_assert_uint_gt(use(LEASE_LEAVE, owner).fence, 0);
    ck_assert_uint_gt(use(LEASE_SHOW, owner).remaining_ms, 4000);
    ck_assert_uint_eq(use(LEASE_LEAVE, waiting).fence, 0);
    ck_assert_uint_eq(next_expired(), waiting);
    ck_assert_uint_eq(use(LEASE_RENEW, waiting).status, PROTO_STATUS_NOT_FOUND);
    ck_assert_uint_eq(use(LEASE_END, owner).status, PROTO_STATUS_OK);
    ck_assert_uint_eq(next_expired(), owner);
    caller_close(&caller);
}
END_TEST

START_TEST(test_locks_give_no_time_to_a_lease_that_has_left)
{
    caller_open_as(&caller, PROTO_ROLE_RAFTD);
    struct store *store = caller_store(&caller);
    uint64_t owner = acquire(store, "job", true).revision,
             waiting = acquire(store, "job", true).revision;
    ck_assert_uint_eq(use(LEASE_LEAVE, waiting).fence, 0);
    ck_assert_uint_eq(release(store, "job", owner), PROTO_STATUS_OK);
    ck_assert_uint_eq(use(LEASE_SHOW, waiting).remaining_ms, 0);
    ck_assert_uint_eq(next_expired(), waiting);
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("locks", test_locks_give_no_time_to_a_lease_that_has_left,
          test_locks_keep_the_order_with_any_seeds, test_locks_do_not_repeat_an_id,
          test_locks_whose_ids_are_used_up_must_become_free,
          test_locks_apply_like_the_previous_release_until_the_upgrade_is_finished,
          test_locks_tell_that_a_lease_is_gone_only_after_its_entry,
          test_locks_end_at_once_but_not_for_an_owner_who_may_return,
          test_locks_are_owned_in_the_order_of_the_requests,
          test_locks_skip_clients_that_have_stopped_waiting, test_locks_tell_clients_that_wait,
          test_locks_show_their_queue_and_must_be_claimed)
