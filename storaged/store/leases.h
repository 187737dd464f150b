/* Leases as part of the replicated state: which leases exist, and which keys they have. No clock is
 * used here (invariant 4); expiry.h knows when a lease expires. Owner: storaged.
 *
 * System records (numbers are big-endian, so that the records of a lease are next to each other):
 *
 *   'L' id        -> u64 time to live in ms, u32 number of keys, key   a lease
 *   'K' id key    -> nothing                                           a key of the lease
 *   'A' key       -> u64 id                                            the lease of a key
 *   'N'           -> u64                                               the number of leases
 *   'E'           -> u64 ms                                            the lease clock
 *
 * The revision of a record 'L' is its id, plus the saved deadline if there is one. So a deadline
 * needs no space. If 'E' exists, a new lease has its id minus the index of the entry instead.
 *
 * A key that was written with a time to live has a lease of its own. Such a lease contains the key in
 * its record, has no record 'K', and ends when the key is deleted, or written without keeping it.
 *
 * If a lease expires with more keys than the key budget allows, it loses only so many, and gets the
 * time to live LEASE_ENDING_TTL_MS. So every leader lets it expire again at once, until no key is left.
 * For clients, it does not exist any more, but it keeps its lock until then. */
#pragma once

#include "proto/commands/lease.h"
#include "storaged/store/context.h"
#include "storaged/store/lease_info.h"
#include "storaged/store/store.h"

#define LEASE_ENDING_TTL_MS 1u
_Static_assert(LEASE_ENDING_TTL_MS < LIMIT_TTL_MS_MIN, "no client can choose it");

/* Functions return 0 or -EBADMSG, unless they say more. */

/* The result contains the id of the new lease instead of a revision, or the status LEASES_FULL. That is
 * the first free id from `id_min` on; with 0, it is derived from the index of the entry. */
int leases_grant(struct apply *apply, uint64_t ttl_ms, uint64_t id_min);
/* The random id that the seed of the command stands for; 0: it has no seed. */
uint64_t leases_seeded_id(const struct apply *apply);
/* Deletes the lease and its keys, and releases its lock. STORE_NOT_FOUND: there is no such lease.
 * STORE_FORBIDDEN, STORE_NO_TOKEN: the client may not use it. STORE_OVER_BUDGET: it has too many keys.
 * Also returns the errors of apply_spend and store_reserve_leaves; then nothing has changed. */
int leases_revoke(struct apply *apply, const struct lease_revoke *revoke);
/* The status for a client: OK, NO_LEASE, TOO_LARGE, FORBIDDEN or NO_TOKEN. */
uint16_t leases_revoke_status(int code);
/* Whether a client with this token may use the lease. Returns 0, STORE_FORBIDDEN, STORE_NO_TOKEN,
 * STORE_NOT_FOUND or -EBADMSG. */
int leases_check_token(struct store *store, uint64_t token, uint64_t id);
/* The same for a renewal, which may also return -E2BIG (lease_access_check_renewal). */
int leases_check_renewal(struct store *store, uint64_t token, uint64_t id, uint64_t *call_steps);

int leases_count(struct store *store, uint64_t *ret_count);

/* STORE_NOT_FOUND: the key has no lease. */
int leases_of_key(struct store *store, struct bytes key, uint64_t *ret_id);

struct lease_check {
    uint16_t
        status; /* OK, NO_LEASE (it does not exist, or is full), FORBIDDEN, NO_TOKEN or LEASES_FULL */
    bool is_new;  /* the lease does not have the key yet, or must be created */
    bool is_full; /* the reason for NO_LEASE */
};
/* Whether the key can be written with this lease, after the same transaction has attached `more` new
 * keys to it; or, without an id, has created `more` leases. */
int leases_check(struct apply *apply, struct bytes key, const struct key_lease *lease,
                 uint32_t more, struct lease_check *ret_check);
/* As delete_range_count, for the keys that have a lease. */
int leases_count_keys(struct store *store, struct bytes start, struct bytes end, uint64_t count_max,
                      uint64_t *count);
/* The key was written with this lease, whose id is returned. */
int leases_attach(struct apply *apply, struct bytes key, const struct key_lease *lease,
                  uint64_t *ret_id);
/* The key, which had this lease, was deleted or is being written again. */
int leases_detach(struct apply *apply, struct bytes key, uint64_t id);
/* Their scouts; the second one for the first `keys` leased keys from `start` up to `end`, inclusive. */
void leases_scout_attach(struct store *store, struct bytes key, uint64_t id);
void leases_scout_detach(struct store *store, struct bytes start, struct bytes end, uint64_t keys);
/* Between these two, keys may only be deleted. Those of one lease then share an update of its record. */
void leases_begin_deletes(struct apply *apply);
int leases_end_deletes(struct apply *apply);

struct lease_clock {
    uint64_t time_ms;
    uint64_t index; /* of the last SAVE_DEADLINES; 0: there was none */
};
int leases_clock(struct store *store, struct lease_clock *ret_clock);
/* Gives the lease this time to live, and no deadline. STORE_NOT_FOUND: there is no such lease. */
int leases_restart(struct store *store, uint64_t id, uint64_t ttl_ms);

/* The lease with the smallest id that is at least `id`. STORE_NOT_FOUND: there is none. */
int leases_find(struct store *store, uint64_t id, struct lease_info *ret_lease);
/* The same for all leases that the leader counts down, which include those of tokens. */
int leases_find_any(struct store *store, uint64_t id, struct lease_info *ret_lease);
/* The key that has this lease for itself, valid until the store changes. Empty: there is none. */
int leases_own_key(struct store *store, uint64_t id, struct bytes *ret_key);
/* Calls `fn` for the keys of the lease, at most `count_max` times. */
typedef void leases_key_fn(void *context, struct bytes key);
int leases_walk_keys(struct store *store, uint64_t id, uint32_t count_max, leases_key_fn *fn,
                     void *context);
