#include "storaged/serve/lock_waits.h"

#include "common/buffer.h"
#include "common/bus/waiting.h"
#include "common/limits.h"
#include "proto/message.h"
#include "proto/reads/lock_wait.h"
#include "storaged/store/locks.h"

#include <stdlib.h>

struct lock_call {
    struct waiting waiting;
    struct buffer leases; /* the body of the call */
};

struct lock_waits {
    struct store *store;
    struct waiting_list list;
    struct buffer reply;
    uint64_t locks_index; /* store_locks_index when all leases were checked last */
};

static void call_end(struct lock_call *call)
{
    LIST_REMOVE(&call->waiting, others);
    buffer_free(&call->leases);
    free(call);
}

/* This store may be that of a follower, which does not know the newest leases yet. */
static bool is_known(const struct lock_waits *waits, const struct lock_lease *lease)
{
    uint64_t index = lease->index ? lease->index : lease->id / LIMIT_TXN_OPERATIONS_MAX;
    return index <= store_applied_index(waits->store);
}

/* Answers the call if a lease does not wait any more. */
static void check(struct lock_waits *waits, struct lock_call *call)
{
    struct wire_reader body = wire_reader_of(call->leases.bytes, call->leases.length);
    struct message_list leases = {0};
    struct lock_lease lease;
    unsigned count = 0;
    lock_wait_begin(&waits->reply);
    (void)lock_wait_decode(&body, &leases); /* it was checked when it arrived */
    while (lock_wait_next(&leases, &lease)) {
        uint64_t fence = 0;
        int code = locks_fence(waits->store, lease.id, &fence);
        if (!fence && (code != STORE_NOT_FOUND || !is_known(waits, &lease)))
            continue;
        lock_wait_add(&waits->reply, &lease);
        count++;
    }
    if (!count)
        return;
    bus_reply(&call->waiting.route, PROTO_LOCK_WAIT_OK, &waits->reply);
    call_end(call);
}

int lock_waits_on_request(struct lock_waits *waits, struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct message_list leases;
    int code = lock_wait_decode(&request->body, &leases);
    if (code)
        return code;
    struct lock_call *call = waiting_of(&waits->list, request->route.link);
    if (call) { /* the earlier one ends without leases */
        lock_wait_begin(&waits->reply);
        bus_reply(&call->waiting.route, PROTO_LOCK_WAIT_OK, &waits->reply);
    } else {
        call = memory_new_zeroed(1, sizeof(*call));
        LIST_INSERT_HEAD(&waits->list, &call->waiting, others);
    }
    call->waiting.route = request->route;
    call->leases.length = 0;
    buffer_append(&call->leases, body.at, body.left);
    check(waits, call);
    return 0;
}

void lock_waits_on_gone(struct lock_waits *waits, uint64_t link)
{
    struct lock_call *call = waiting_of(&waits->list, link);
    if (call)
        call_end(call);
}

void lock_waits_on_applied(struct lock_waits *waits)
{
    struct waiting *each = LIST_FIRST(&waits->list), *next;
    if (waits->locks_index == store_locks_index(waits->store))
        return;
    waits->locks_index = store_locks_index(waits->store);
    for (; each; each = next) {
        next = LIST_NEXT(each, others);
        check(waits, (struct lock_call *)each);
    }
}

struct lock_waits *lock_waits_new(struct store *store)
{
    struct lock_waits *waits = memory_new_zeroed(1, sizeof(*waits));
    waits->store = store;
    return waits;
}

void lock_waits_free(struct lock_waits *waits)
{
    if (!waits)
        return;
    while (!LIST_EMPTY(&waits->list))
        call_end((struct lock_call *)LIST_FIRST(&waits->list));
    buffer_free(&waits->reply);
    free(waits);
}
