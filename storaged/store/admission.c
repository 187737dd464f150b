#include "storaged/store/admission.h"

#include "proto/commands/key_budget.h"
#include "proto/commands/work.h"
#include "proto/message.h"
#include "storaged/store/delete_range.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"
#include "storaged/tree/cursor.h"

#include <string.h>
#include <sys/param.h>

void admission_begin(struct admission *admission)
{
    memset(admission, 0, offsetof(struct admission, leases));
}

static bool has_refused_lease(const struct admission *admission)
{
    return admission->status != PROTO_STATUS_OK && admission->status != PROTO_STATUS_TOO_LARGE;
}

/* How many leases are new, or how many new keys the lease gets. */
static uint32_t count_lease(const struct admission *admission, uint64_t id)
{
    uint32_t count = 0;
    if (!id)
        return admission->new_leases;
    for (uint32_t i = 0; i < admission->leases_count; i++)
        count += admission->leases[i] == id;
    return count;
}

int admission_add_put(struct apply *apply, struct admission *admission, struct bytes key,
                      const struct key_lease *lease)
{
    struct lease_check check;
    admission->writes++;
    if (has_refused_lease(admission) || !key_lease_exists(lease))
        return 0;
    int code = leases_check(apply, key, lease, count_lease(admission, lease->id), &check);
    if (check.status != PROTO_STATUS_OK) {
        admission->status = check.status;
        admission->exceeded = check.is_full ? KEY_LIMIT_LEASE : KEY_LIMIT_NONE;
    }
    if (!lease->id)
        admission->new_leases++;
    else if (check.is_new)
        admission->leases[admission->leases_count++] = lease->id;
    return code;
}

void admission_add_delete(struct admission *admission)
{
    admission->writes++;
}

/* As delete_range_count, but it also adds up the memory of the keys, and stops above `bytes_max`. */
static int measure_range(struct store *store, struct admission *admission, struct bytes start,
                         struct bytes end, uint64_t count_max, uint64_t bytes_max)
{
    struct view *view = store_borrow_view(store);
    struct cursor cursor = cursor_of(view);
    struct tree_record record;
    int code =
        start.length ? cursor_seek(&cursor, start, CURSOR_AT_OR_AFTER) : cursor_first(&cursor);
    while (!code && admission->deleted_keys <= count_max && admission->memory_bytes <= bytes_max) {
        code = cursor_peek(&cursor, &record);
        if (code || (end.length && node_compare(record.key, end) >= 0))
            break;
        admission->deleted_keys++;
        admission->memory_bytes += record.key.length + KEY_BUDGET_OVERHEAD_BYTES;
        store_next_round(store);
        code = cursor_next(&cursor);
    }
    view_close(view);
    return code < 0 ? code : 0;
}

int admission_add_range(struct apply *apply, struct admission *admission, struct bytes start,
                        struct bytes end)
{
    struct key_limits limits = key_budget_limits(apply->key_budget, apply->short_key_budget);
    admission->writes++;
    if (admission->status != PROTO_STATUS_OK)
        return 0;
    /* Where the count stops above its maximum depends on the pages, so no verdict may use it. */
    uint64_t before = admission->deleted_keys;
    uint64_t count_max =
        MIN(limits.deleted, before + apply_steps_left(apply) / WORK_OF_DELETED_KEY);
    int code = limits.memory_bytes ? measure_range(apply->store, admission, start, end, count_max,
                                                   limits.memory_bytes)
                                   : delete_range_count(apply->store, TREE_KEYS, start, end,
                                                        count_max, &admission->deleted_keys);
    if (!code)
        code = apply_spend(apply, (MIN(admission->deleted_keys, count_max + 1) - before) *
                                      WORK_OF_DELETED_KEY);
    if (!code)
        code = leases_count_keys(apply->store, start, end, limits.deleted_leased,
                                 &admission->deleted_leased_keys);
    if (admission->deleted_keys > limits.deleted || admission->memory_bytes > limits.memory_bytes ||
        admission->deleted_leased_keys > limits.deleted_leased) {
        admission->status = PROTO_STATUS_TOO_LARGE;
        admission->exceeded = KEY_LIMIT_DELETE;
    }
    return code;
}

int admission_reserve(struct apply *apply, const struct admission *admission)
{
    struct store *store = apply->store;
    bool has_leases = store->has_leased_keys || admission->new_leases || admission->leases_count;
    apply->work.limit = 0; /* the writes check their leases again, and must not fail */
    int code = store_admit_leaves(store, admission->deleted_keys);
    if (code)
        return code;
    return store_reserve_leaves(store,
                                store_leaves_of_key(store, has_leases) * admission->writes +
                                    store_leaves_of_leased(store, admission->deleted_leased_keys));
}
