/* LEASE_LIST: a page of all leases, or of all locks and the leases in their queues.
 *
 * Only the leader knows how much time a lease has left. So the call takes the same way as LEASE
 * (lease.h): from httpd to the leader's raftd, and in LEASE_LIST_USE to its storaged. LEASE_LISTED and
 * LEASE_LIST_USED have the same format. Each page is the state when it was read.
 *
 * TOKEN_TIMES and TOKEN_TIMES_USE take the same way, and have the same replies. These list the leases of
 * all tokens that expire, with the number of the token as the id. */
#pragma once

#include "common/limits.h"
#include "proto/format.h"

#include <stdbool.h>
#include <stdint.h>

/* Leases or locks in a page. storaged reads a page in one turn of its event loop, which takes about
 * 2 ms for so many locks, so that no lock is shown half. A page of locks ends as soon as it has so many
 * leases. */
#define LEASE_LIST_MAX 1000u

/* Locks are in the order of the lengths of their names, and then of their bytes. */
struct lease_list {
    bool is_of_locks;
    uint32_t count_max;                        /* 1 to LEASE_LIST_MAX */
    uint64_t after_lease;                      /* of leases: those with a greater id */
    uint8_t prefix[LIMIT_LOCK_NAME_BYTES_MAX]; /* of the names of the locks */
    size_t prefix_bytes;
    uint8_t after[LIMIT_LOCK_NAME_BYTES_MAX]; /* the locks that follow this one; empty: all */
    size_t after_bytes;
};
MESSAGE_FORMAT(lease_list, lease_list)

struct lease_list_use {
    uint64_t leadership; /* as in LEASE_USE */
    uint64_t index_min;
    struct lease_list list;
};
MESSAGE_FORMAT(lease_list_use, lease_list_use)
MESSAGE_FORMAT(token_times_use, lease_list_use) /* without `list` */

struct lease_listed_head {
    uint16_t status; /* OK, UNAVAILABLE or BUSY */
    bool more;       /* others follow after the last one */
};
struct listed_lease {
    uint64_t id, ttl_ms, remaining_ms;
    uint64_t fence; /* of the owner of a lock; 0: it waits, or this is a list of leases */
    uint32_t keys_count;
    const uint8_t *lock; /* its name, only with the owner. The leases that wait for it follow. */
    size_t lock_bytes;
    const uint8_t *client; /* the text that names the client of a lock; empty: there is none */
    size_t client_bytes;
};
LIST_FORMAT(lease_listed, lease_listed_head, listed_lease)
