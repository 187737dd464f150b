/* Renewals of leases in batches, and the barrier that keeps a lease alive while its renewal waits.
 *
 * RENEW takes the way of LEASE (lease.h): the leader confirms its leadership once for the whole
 * batch, and passes it to its storaged in RENEW_USE. RENEWED answers both, with one record for each
 * renewal. If the status in its head is not OK, it is BUSY or UNAVAILABLE, and has no records.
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
};
LIST_FORMAT(renew, renew_head, renew_record)

struct renew_use {
    uint64_t leadership, index_min; /* as in struct lease_use */
    const uint8_t *renew;           /* the body of RENEW */
    size_t renew_bytes;
};
MESSAGE_FORMAT(renew_use, renew_use)

struct renewed_head {
    uint16_t status;
};
/* As struct lease_reply. The time that remains is the whole time to live. */
struct renewed_record {
    /* OK, NOT_FOUND, FORBIDDEN, NO_TOKEN, UNAVAILABLE or GAP. BUSY: the call had no time left to check
     * the client's rights, so the renewal must be sent again. */
    uint16_t status;
    uint64_t ttl_ms, fence;
    uint32_t keys_count;
};
LIST_FORMAT(renewed, renewed_head, renewed_record)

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
