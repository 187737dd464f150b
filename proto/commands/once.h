/* Commands that are applied only once, although a client may send them several times.
 *
 * ONCE contains another command. If a command with the same key was applied before, the result is
 * that of the first one, and nothing is changed. FORGET deletes the oldest stored results, at most
 * ONCE_FORGET_MAX of them (command.h has its result).
 *
 * Another client is refused. If each client had its own keys, a retry with a new token would be applied
 * a second time. */
#pragma once

#include "proto/format.h"

/* Clients are told apart once the cluster requires this MESSAGES_VERSION. A wrapper would miss the
 * commands of a front end that is still of the previous release. */
#define ONCE_CLIENTS_SINCE 9u
#define ONCE_KEY_BYTES_MAX 255u
/* A transaction whose result is larger fails with TOO_LARGE, because its result must be stored. The
 * result of 1,024 operations without values fits. */
#define ONCE_RESULT_BYTES_MAX (64u << 10)
/* Each result is in another page of the tree. So the pages that one FORGET changes fit several
 * times into the reserve of a full disk (LIMIT_DISK_RESERVE_BYTES). */
#define ONCE_FORGET_MAX 1024u

struct once {
    bool is_stored;               /* false only from releases up to 0.8, on a full disk */
    const uint8_t *key, *command; /* command.h, txn.h or lease.h */
    size_t key_bytes, command_bytes;
};
COMMAND_FORMAT(once, once)

#define ONCE_RESULT_HEAD_BYTES 10u
struct once_result {
    uint16_t status; /* OK, KEY_REUSED for another command or client, or BAD_REQUEST */
    uint64_t index;  /* of the entry that applied the command */
    const uint8_t *result;
    size_t result_bytes;
};
COMMAND_FORMAT(once_result, once_result)

struct forget {
    uint64_t index; /* results of later entries are kept */
};
COMMAND_FORMAT(forget, forget)
