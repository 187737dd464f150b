#include "storaged/serve/lease_pages.h"

#include "proto/commands/lease.h"
#include "proto/message.h"
#include "storaged/store/leases.h"
#include "storaged/store/locks.h"
#include "storaged/store/token_leases.h"

struct page {
    struct store *store;
    const struct lease_times *times;
    const struct lease_list *list;
    struct buffer *into;
    unsigned leases;
};

/* Fills in the members that are not those of a lock, and the id unless it is set. */
static void add(struct page *page, const struct lease_info *lease, struct listed_lease *listed)
{
    listed->id = listed->id ? listed->id : lease->id;
    listed->ttl_ms = lease->ttl_ms;
    listed->remaining_ms = lease_times_remaining_ms(page->times, lease);
    listed->keys_count = lease->keys_count;
    lease_listed_add(page->into, listed);
    page->leases++;
}

/* The functions for a whole page return 0, or STORE_NOT_FOUND if nothing follows. */

static int add_tokens(struct page *page)
{
    struct token_lease lease = {};
    int code = 0;
    while (!code && lease.info.id < UINT64_MAX) {
        code = token_leases_find(page->store, lease.info.id + 1, &lease);
        if (!code)
            add(page, &lease.info, &(struct listed_lease){.id = lease.number});
    }
    return code ? code : STORE_NOT_FOUND;
}

static int add_leases(struct page *page)
{
    struct lease_info lease = {.id = page->list->after_lease};
    int code = 0;
    while (!code && lease.id < UINT64_MAX) {
        code = leases_find(page->store, lease.id + 1, &lease);
        if (!code && page->leases == page->list->count_max)
            return 0;
        if (!code)
            add(page, &lease, &(struct listed_lease){0});
    }
    return code ? code : STORE_NOT_FOUND;
}

static int add_client(struct page *page, struct bytes name, uint64_t id, bool is_owner)
{
    struct listed_lease listed = {.lock = name.bytes, .lock_bytes = is_owner ? name.length : 0};
    struct lease_info lease;
    struct bytes client;
    int code = leases_find(page->store, id, &lease);
    if (!code)
        code = locks_fence(page->store, id, &listed.fence);
    if (!code)
        code = locks_client(page->store, name, id, &client);
    if (code)
        return code;
    listed.client = client.bytes;
    listed.client_bytes = client.length;
    add(page, &lease, &listed);
    return 0;
}

/* The owner, and those that wait. */
static int add_queue(struct page *page, struct bytes name)
{
    uint64_t id;
    int code = locks_next(page->store, name, 0, &id);
    for (unsigned i = 0; !code && i < LEASE_KEYS_SHOWN_MAX; i++) {
        code = add_client(page, name, id, i == 0);
        if (!code)
            code = locks_next(page->store, name, id + 1, &id);
    }
    return code < 0 ? code : 0;
}

static int add_locks(struct page *page)
{
    const struct lease_list *list = page->list;
    struct bytes prefix = {list->prefix, list->prefix_bytes};
    struct lock_name name = {.length = list->after_bytes};
    memcpy(name.bytes, list->after, list->after_bytes);
    for (unsigned locks = 0;; locks++) {
        int code = locks_next_name(page->store, prefix, &name);
        if (code || locks == list->count_max || page->leases >= LEASE_LIST_MAX)
            return code;
        code = add_queue(page, (struct bytes){name.bytes, name.length});
        if (code)
            return code;
    }
}

void lease_pages_fill(struct store *store, const struct lease_times *times,
                      const struct lease_list *list, struct buffer *into)
{
    struct page page = {store, times, list, into, 0};
    lease_listed_begin(into, NULL);
    struct pager_task task = pager_begin_task(store_pager(store));
    int code = pager_end_task(task, !list               ? add_tokens(&page)
                                    : list->is_of_locks ? add_locks(&page)
                                                        : add_leases(&page));
    lease_listed_finish(into, &(struct lease_listed_head){.status = code < 0 ? PROTO_STATUS_DAMAGED
                                                                             : PROTO_STATUS_OK,
                                                          .more = !code});
}
