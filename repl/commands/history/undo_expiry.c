#include "repl/commands/history/undo_expiry.h"

#include "repl/client/key_ttl.h"
#include "repl/client/lease_times.h"
#include "repl/client/listing.h"
#include "repl/commands/plan/plan.h"

/* The expiry of the key's current version. */
struct present {
    uint64_t lease; /* 0: none */
    bool is_own;
};

static int restore_expiry(struct lease_times *leases, struct undo_key *key, struct present now)
{
    struct lease_time time;
    key->had_own_ttl |= now.is_own && now.lease == key->lease; /* increments have kept it */
    bool takes_ttl = key->had_own_ttl && now.is_own;
    if (key->had_own_ttl && !now.lease) {
        key->verdict = UNDO_TTL_LOST;
        return EXIT_CODE_OK;
    }
    uint64_t lease = key->had_own_ttl ? now.lease : key->lease;
    int exit_code = lease_times_find(leases, lease, !takes_ttl, &time);
    if (exit_code)
        return exit_code;
    key->lease = takes_ttl ? 0 : lease;
    key->ttl_ms = takes_ttl ? time.ttl_ms : 0;
    if (time.state != LEASE_LIVES)
        key->verdict = time.state == LEASE_ENDED ? UNDO_LEASE_ENDED : UNDO_LEASE_FORBIDDEN;
    return EXIT_CODE_OK;
}

/* A change may have kept the value, and only added or removed an expiry. */
static int judge(struct lease_times *leases, struct undo_key *key, struct present now)
{
    uint64_t assumed_ttl_ms = leases->invocation->options->assumed_ttl_ms;
    bool is_same = key->verdict == UNDO_SAME_VALUE;
    if (is_same)
        key->verdict =
            now.lease == key->lease || (key->had_own_ttl && now.lease) ? UNDO_DONE : UNDO_WRITE;
    if (key->verdict == UNDO_WRITE &&
        plan_is_etcd_lock(buffer_bytes(&key->key), key->is_delete ? now.lease : key->lease))
        key->verdict = UNDO_ETCD_LOCK;
    int exit_code =
        key->verdict == UNDO_WRITE && key->lease ? restore_expiry(leases, key, now) : EXIT_CODE_OK;
    if (undo_lacks_ttl(key) && is_same && now.lease) {
        key->verdict = UNDO_DONE;
    } else if (undo_lacks_ttl(key) && assumed_ttl_ms) {
        key->verdict = UNDO_WRITE;
        key->lease = 0;
        key->ttl_ms = assumed_ttl_ms;
    }
    return exit_code;
}

/* The history does not tell the lease of a key's current version. */
static int read_present(struct listing *listing, const struct undo_key *key,
                        struct present *ret_now)
{
    uint64_t revision = 0;
    bool matters = key->verdict == UNDO_SAME_VALUE ||
                   (key->verdict == UNDO_WRITE && (key->lease || key->is_delete));
    int exit_code = key->exists && matters
                        ? listing_seek(listing, buffer_bytes(&key->key), &revision)
                        : EXIT_CODE_OK;
    *ret_now = (struct present){revision ? listing->record.lease : 0};
    return exit_code || !revision
               ? exit_code
               : key_ttl_is_own(listing->invocation, &listing->record, &ret_now->is_own);
}

int undo_judge_expiries(const struct undo *undo, bool is_key)
{
    struct lease_times leases = {.invocation = undo->invocation};
    struct buffer prefix = {};
    int exit_code = EXIT_CODE_OK;
    for (size_t i = 0; !exit_code && i < undo->count;) {
        unsigned pattern = undo->keys[i]->pattern;
        struct listing listing = {.invocation = undo->invocation,
                                  .prefix = pattern_prefix(&undo->patterns[pattern], &prefix),
                                  .keys_only = true,
                                  .leases = true,
                                  .limit = is_key};
        for (; !exit_code && i < undo->count && undo->keys[i]->pattern == pattern; i++) {
            struct undo_key *key = undo->keys[i];
            struct present now;
            if (is_key && key->verdict == UNDO_EXPIRED)
                key->verdict = UNDO_WRITE;
            exit_code = read_present(&listing, key, &now);
            if (!exit_code)
                exit_code = judge(&leases, key, now);
        }
        listing_free(&listing);
    }
    lease_times_free(&leases);
    buffer_free(&prefix);
    return exit_code;
}
