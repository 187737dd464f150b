/* Finds how long leases have left. A million keys may have a million leases, or share a few. So each request for one
 * lease is preceded by one for the next page of the list of all leases, if the token may read that. Thus neither
 * way costs much more than the better one would have. */
#pragma once

#include "repl/client/session.h"

enum lease_state { LEASE_LIVES, LEASE_ENDED, LEASE_FORBIDDEN };

struct lease_time {
    uint64_t id;
    enum lease_state state;
    uint64_t ttl_ms; /* what is left, but at least the shortest TTL that a key can get */
};

/* Zero-initialised except for `invocation`. */
struct lease_times {
    const struct invocation *invocation;
    struct lease_time recent[1021]; /* by id */
    struct buffer listed;           /* struct lease_time, in the order of the ids */
    bool is_list_over;
};

/* Returns an exit code after an error was printed. With `is_to_be_used`, a lease is also forbidden if the token may
 * see it, but may not attach a key to it. */
int lease_times_find(struct lease_times *times, uint64_t id, bool is_to_be_used,
                     struct lease_time *ret_time);
void lease_times_free(struct lease_times *times);
