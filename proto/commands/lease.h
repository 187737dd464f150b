/* Leases: keys that are deleted together when their owner stops renewing the lease.
 *
 * Creating and deleting a lease are commands in the log (command.h has their result). The result of
 * GRANT contains the id of the new lease instead of a revision. REVOKE also deletes the keys of the
 * lease.
 *
 * WITH_LEASE_SEED (envelope.h) precedes GRANT and ACQUIRE (lock.h) with a random number, from which
 * the id is derived. Without it, the id depends only on the index of the entry. A cluster that has lost
 * entries would then give the id of an old client to a new one, and both would renew the lease.
 *
 * Renewing a lease is not in the log. Only the storaged of the leader knows when a lease expires.
 * LEASE goes from httpd to the leader's raftd, which confirms that it is still the leader and sends
 * LEASE_USE to its storaged. LEASE_OK and LEASE_USED have the same format.
 * If the deadline of the lease is saved in the log, a renewal gets the status GAP: raftd then
 * proposes CLEAR_DEADLINE and repeats LEASE_USE. renewal.h has the same for many renewals at once.
 *
 * LEASE_POLL: raftd asks its storaged for commands to propose. LEASE_POLLED has the format of
 * PROPOSE (propose.h): a REVOKE for each expired lease, SAVE_DEADLINES, and a FORGET if stored
 * results are old (once.h). It may be empty: each call proves that renewals can be served. */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/raft/propose.h"

#include <stdbool.h>
#include <stdint.h>

#define LEASE_KEYS_SHOWN_MAX LIMIT_LEASE_KEYS_MAX
/* Ids that come from a seed have at most 15 digits, so they survive in a double, also if it is
 * printed with %.15g. The upper half is left for the queues of locks (storaged/store/locks.h). */
#define LEASE_SEEDED_ID_MAX UINT64_C(999999999999999)

struct lease_grant {
    uint64_t ttl_ms;
};
COMMAND_FORMAT(lease_grant, lease_grant)

/* The client has chosen the id. CONDITION_FAILED: this lease exists already. */
struct lease_grant_as {
    uint64_t ttl_ms, id;
};
COMMAND_FORMAT(lease_grant_as, lease_grant_as)

struct lease_revoke {
    uint64_t id;
    bool is_expired; /* otherwise a client deletes it */
};
COMMAND_FORMAT(lease_revoke, lease_revoke)

/* The lease that an entry grants with a chosen id, or revokes; 0: none. */
uint64_t lease_named_by(struct bytes entry);

/* Advances the lease clock, and saves when these leases expire on it (storaged/serve/lease_times.h). */
#define LEASE_DEADLINES_MAX 1024u
#define LEASE_DEADLINE_BYTES 16u
struct save_deadlines {
    uint64_t clock_ms;
    uint64_t applied_index;   /* a lease that was created later is another one with the same id */
    const uint8_t *deadlines; /* for each lease: u64 id, u64 deadline in ms */
    size_t deadlines_bytes;
};
COMMAND_FORMAT(save_deadlines, save_deadlines)

struct clear_deadline {
    uint64_t id;
};
COMMAND_FORMAT(clear_deadline, clear_deadline)

enum lease_action {
    LEASE_SHOW = 0,
    LEASE_RENEW = 1,
    LEASE_END = 2,   /* the lease expires now */
    LEASE_LEAVE = 3, /* the same, unless it owns a lock */
};

struct lease_request {
    enum lease_action action;
    uint64_t id;
    uint64_t token; /* number of the client's token, TOKEN_ADMIN or 0 (token.h) */
    /* The name of a lock. Not empty: show its owner and its queue instead of the lease `id`. */
    uint8_t lock[LIMIT_LOCK_NAME_BYTES_MAX];
    size_t lock_bytes;
};
MESSAGE_FORMAT(lease, lease_request)

struct lease_use {
    uint64_t leadership; /* the term in which this node is the leader */
    uint64_t index_min;  /* storaged must have applied it */
    struct lease_request request;
};
MESSAGE_FORMAT(lease_use, lease_use)

/* For a lock, these are the values of its owner, and the ids of the leases in its queue instead of
 * keys. The queue of a lock that nobody owns is empty. */
struct lease_reply {
    uint16_t status; /* OK, NOT_FOUND, FORBIDDEN, UNAVAILABLE or BUSY */
    uint64_t ttl_ms, remaining_ms;
    uint64_t fence;      /* number if the lease owns a lock (lock.h), otherwise 0 */
    uint32_t keys_count; /* at most LEASE_KEYS_SHOWN_MAX of them follow */
};
struct lease_key {
    const uint8_t *key;
    size_t key_bytes;
};
LIST_FORMAT(lease_ok, lease_reply, lease_key)

struct lease_poll {
    uint64_t leadership;
    uint64_t index_min;  /* covers all earlier reports; storaged must have applied it */
    bool may_save;       /* SAVE_DEADLINES may be reported; this release always allows it */
    uint32_t key_budget; /* key_budget.h */
};
MESSAGE_FORMAT(lease_poll, lease_poll)
