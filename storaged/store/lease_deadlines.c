/* The lease clock and the saved deadlines, from which the next leader continues (leases.h). */
#include "storaged/store/lease_record.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/token_leases.h"

#include <sys/param.h>

int leases_clock(struct store *store, struct lease_clock *ret_clock)
{
    struct system_key key = system_key_of('E', NULL, NULL);
    struct tree_record record;
    int code = system_get(store, system_bytes(&key), &record);
    *ret_clock = code ? (struct lease_clock){0}
                      : (struct lease_clock){wire_load_u64(record.value.bytes), record.revision};
    return code < 0 ? code : 0;
}

/* The id of a token's lease is never used again. */
static int set_token_deadline(struct store *store, uint64_t id, uint64_t deadline_ms)
{
    struct token_lease lease;
    int code = token_leases_get(store, id, &lease);
    lease.info.deadline_ms = deadline_ms;
    return code ? MIN(code, 0) : token_leases_put(store, &lease);
}

/* Skips a lease that does not exist. */
static int set_deadline(struct store *store, uint64_t id, uint64_t deadline_ms,
                        uint64_t created_index_max)
{
    struct lease lease;
    int code = lease_get(store, id, &lease);
    if (code == STORE_NOT_FOUND)
        return set_token_deadline(store, id, deadline_ms);
    if (code || lease_is_ending(&lease) || lease.created_index > created_index_max)
        return code < 0 ? code : 0;
    lease.created_index = 0;
    lease.info.deadline_ms = deadline_ms;
    return lease_put(store, &lease);
}

static int apply_save_deadlines(struct apply *apply, const struct save_deadlines *save)
{
    struct store *store = apply->store;
    struct system_key key = system_key_of('E', NULL, NULL);
    uint8_t time[8];
    int code = store_reserve_leaves(store, 1 + save->deadlines_bytes / LEASE_DEADLINE_BYTES);
    for (size_t at = 0; !code && at < save->deadlines_bytes; at += LEASE_DEADLINE_BYTES)
        code = set_deadline(store, wire_load_u64(save->deadlines + at),
                            wire_load_u64(save->deadlines + at + 8), save->applied_index);
    if (code)
        return code;
    store->has_lease_clock = true;
    wire_store_u64(time, save->clock_ms);
    return system_put(store, system_bytes(&key), apply->index, (struct bytes){time, sizeof(time)});
}

static int apply_clear_deadline(struct apply *apply, const struct clear_deadline *clear)
{
    return set_deadline(apply->store, clear->id, 0, 0);
}

static uint64_t scout_save_deadlines(struct apply *apply, const struct save_deadlines *save)
{
    for (size_t at = 0; at < save->deadlines_bytes; at += LEASE_DEADLINE_BYTES)
        system_scout(apply->store, 'L', &(uint64_t){wire_load_u64(save->deadlines + at)}, NULL);
    return 0;
}

COMMAND_HANDLER(SAVE_DEADLINES, save_deadlines, save_deadlines_decode, apply_save_deadlines,
                scout_save_deadlines, PUTS_NO_KEY);
COMMAND_HANDLER(CLEAR_DEADLINE, clear_deadline, clear_deadline_decode, apply_clear_deadline,
                NO_SCOUT("it needs one leaf"), PUTS_NO_KEY);

int leases_restart(struct store *store, uint64_t id, uint64_t ttl_ms)
{
    struct lease lease;
    int code = lease_get(store, id, &lease);
    if (code)
        return code;
    lease.info.ttl_ms = ttl_ms;
    lease.info.deadline_ms = 0;
    return lease_put(store, &lease);
}

int leases_find_any(struct store *store, uint64_t id, struct lease_info *ret_lease)
{
    struct token_lease of_token;
    int code = leases_find(store, id, ret_lease);
    if (code < 0 || (!code && (ret_lease->id == id || ret_lease->id < TOKEN_LEASE_MIN)))
        return code;
    int found = token_leases_find(store, id, &of_token);
    if (!found && (code || of_token.info.id < ret_lease->id))
        *ret_lease = of_token.info;
    return found == STORE_NOT_FOUND ? code : found;
}
