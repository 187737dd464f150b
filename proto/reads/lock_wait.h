/* LOCK_WAIT: httpd asks its storaged which of these leases still wait. storaged answers when one of
 * them owns its lock or does not exist any more, or when httpd sends a new LOCK_WAIT.
 *
 * LOCK_WAIT_OK: only the leases that do not wait any more. This may be outdated, because this node
 * may not be the leader, so httpd then asks the leader with LEASE (proto/commands/lease.h). */
#pragma once

#include "proto/format.h"

struct lock_lease {
    uint64_t id;
    uint64_t index; /* of the entry that has created it; 0: the id is derived from that */
};
RECORDS_FORMAT(lock_wait, lock_lease) /* LOCK_WAIT and LOCK_WAIT_OK */
