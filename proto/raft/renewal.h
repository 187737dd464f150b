/* Renewals of leases in batches, and the barrier that keeps a lease alive while its renewal waits.
 *
 * RENEW takes the way of LEASE (lease.h): the leader confirms its leadership once for the whole
 * batch, and passes it to its storaged in RENEW_USE. RENEWED answers both, with one record for each
 * renewal. If the status in its head is not OK, it is BUSY or UNAVAILABLE, and has no records.
 *
 * RENEW_KEYS, RENEW_KEYS_USE and KEYS_RENEWED do the same for the TTLs of keys. Their records name a key
 * instead of a lease, and may only ask for its times. The leader's storaged finds the lease, so the
 * renewal cannot reach one that the key no longer has.
 *
 * A lease whose time is over expires only after a barrier:
 *
 *   storaged --LEASE_DUE_OK--> leader --MEMBER_BARRIER--> each raftd --BARRIER--> each front end
 *   storaged <---LEASE_DUE---- leader <-MEMBER_BARRIER--- each raftd <-BARRIER_PASSED--
 *
 * A front end passes the barrier when all renewals that it had received before are answered. So one
 * barrier covers every queue between a client and the leader's storaged. */
#pragma once

#include "common/limits.h"
#include "proto/format.h"

#include <stdbool.h>
#include <stdint.h>

struct renew_head {
    /* Saved deadlines are cleared, so the reply may have to wait for the log. Otherwise, a lease
     * with a saved deadline gets the status GAP. */
    bool clears_deadlines;
};
struct renew_record {
    uint64_t id;
    uint64_t token; /* the client, as in struct lease_request */
    /* RENEW_KEYS has these instead of the id. */
    const uint8_t *key;
    size_t key_bytes;
    bool only_shows;
};
LIST_FORMAT(renew, renew_head, renew_record)
LIST_FORMAT(renew_keys, renew_head, renew_record)
/* A batch ends at this size, which leaves space for one more record and the head of the use. */
constexpr size_t RENEW_BYTES_SOFT = 120 << 10;
/* The MESSAGES_VERSION that has added RENEW_KEYS. */
constexpr uint16_t RENEW_KEYS_SINCE = 14;

struct renew_use {
    uint64_t leadership, index_min; /* as in struct lease_use */
    const uint8_t *renew;           /* the body of RENEW or RENEW_KEYS */
    size_t renew_bytes;
};
MESSAGE_FORMAT(renew_use, renew_use)
MESSAGE_FORMAT(renew_keys_use, renew_use)

struct renewed_head {
    uint16_t status;
};
/* As struct lease_reply. */
struct renewed_record {
    /* OK, NOT_FOUND, FORBIDDEN, NO_TOKEN, UNAVAILABLE or GAP. BUSY: the call had no time left to check
     * the client's rights, so the renewal must be sent again. */
    uint16_t status;
    uint64_t ttl_ms, fence;
    uint32_t keys_count;
    /* KEYS_RENEWED has these instead of the last two. With OK, only a key's own lease was renewed. */
    uint64_t remaining_ms, revision;
    uint64_t lease; /* 0: the key does not expire */
    bool is_own;
};
LIST_FORMAT(renewed, renewed_head, renewed_record)
LIST_FORMAT(keys_renewed, renewed_head, renewed_record)

/* The messages for leases, or those for keys. */
struct renew_messages {
    uint16_t call, use, reply;
    const struct format *call_format, *use_format, *reply_format;
};
/* Those to which this call or use belongs, or nullptr. */
const struct renew_messages *renew_messages_of(uint16_t type);

/* LEASE_DUE is a long poll. Its reply has the time, on the clock of storaged, at which a lease was
 * due. The next call returns this time after a barrier. Leases that were due by then may expire. */
NUMBER_FORMAT(lease_due)

enum barrier_state {
    BARRIER_ASKED = 0,   /* repeated until the answer is PASSED */
    BARRIER_WAITING = 1, /* the process is alive, and has renewals from before the barrier */
    BARRIER_PASSED = 2,
};
struct barrier {
    uint64_t number; /* chosen by the leader */
    enum barrier_state state;
};
MESSAGE_FORMAT(barrier, barrier)
