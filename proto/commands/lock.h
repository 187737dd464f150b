/* Locks: the leases of a lock form a queue, and the first one owns the lock.
 *
 * ACQUIRE creates a lease and adds it to the queue. The result (command.h) contains the id of the
 * lease instead of a revision, and `existed` if another client owns the lock. If there is an owner
 * and the client does not wait, no lease is created, the status is CONDITION_FAILED, and the result
 * contains the fence number of the owner.
 * RELEASE revokes the lease. The status is NO_LEASE if it is not in the queue of this lock.
 *
 * The fence number of an owner is the index of the entry with which its lease became the first in
 * the queue. So it increases with every owner.
 *
 * WITH_CLIENT contains an ACQUIRE, perhaps within a ONCE, and a text that names the client for people.
 * It has the result of the other command. */
#pragma once

#include "proto/commands/command.h"
#include "proto/raft/propose.h"

#include <stdbool.h>
#include <stdint.h>

struct lock_command {
    enum command_operation operation; /* COMMAND_ACQUIRE_LOCK or COMMAND_RELEASE_LOCK */
    bool is_waiting;                  /* only for ACQUIRE */
    union {
        uint64_t ttl_ms; /* of ACQUIRE */
        uint64_t lease;  /* of RELEASE */
    };
    const uint8_t *name;
    size_t name_bytes; /* 1 to LIMIT_LOCK_NAME_BYTES_MAX */
};
COMMAND_FORMAT(lock_command, lock_command)

struct with_client {
    const uint8_t *client;
    size_t client_bytes; /* 1 to LIMIT_LOCK_CLIENT_BYTES_MAX */
    const uint8_t *command;
    size_t command_bytes;
};
COMMAND_FORMAT(with_client, with_client)
