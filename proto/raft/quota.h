/* The quota limits the size of all keys and values. The leader enforces it before commands enter the
 * log, so it is no part of the replicated state, and a refused write costs no disk space.
 *
 * raftd does not know what a command does. While the quota may be reached, it shows each batch to its
 * storaged in QUOTA_CHECK. Otherwise, the quota costs no message.
 *
 * It does the same on a full disk that has no space for further results of deletes, to find the deletes
 * that free more than their results take. */
#pragma once

#include "proto/raft/propose.h"

/* QUOTA_STATE is sent whenever `needs_checks` of struct quota_status changes, and contains it. */
NUMBER_FORMAT(quota_state)

/* Then storaged replies without verdicts. */
#define QUOTA_CHECK_WAIT_MS (LIMIT_WRITE_MS_MAX - 1000u)

struct quota_check {
    uint64_t index_min; /* storaged applies this entry first, so that it knows all earlier writes */
};
LIST_FORMAT(quota_check, quota_check, propose_record)

struct quota_checked {
    /* For each command: OK, OVER_QUOTA, or BUSY while the size is not known. On a full disk, BUSY also
     * means that its result would let the store grow. */
    const uint8_t *verdicts;
    size_t verdicts_bytes;
};
MESSAGE_FORMAT(quota_checked, quota_checked)
