/* Commands, which change the replicated state, and their results. Front ends create them, raftd
 * replicates them without reading them, and storaged applies them. The first byte of each command is
 * its operation (commands.def). This file has those that change one key.
 *
 * The result depends only on the state, the index and the command, not on the node or the time
 * (invariant 4). Commands with another result begin it with a status, too. If that is FORBIDDEN,
 * the result is a `struct command_result`. */
#pragma once

#include "common/buffer.h"
#include "common/wire.h"
#include "proto/format.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum command_operation {
#define COMMAND(name, number, since, audit) COMMAND_##name = (number),
#define WRAPPER(name, number, since) COMMAND_##name = (number),
#include "proto/commands/commands.def"
};

enum {
#define COMMAND(name, number, since, audit) COMMAND_##name##_SINCE = (since),
#define WRAPPER(name, number, since) COMMAND_##name##_SINCE = (since),
#include "proto/commands/commands.def"
};

/* 0 if the command is empty. */
static inline uint8_t command_operation_of(struct bytes command)
{
    return command.length ? command.bytes[0] : 0;
}

enum command_condition {
    COMMAND_ALWAYS = 0,
    COMMAND_IF_REVISION = 1, /* the key exists and has this revision */
    COMMAND_IF_ABSENT = 2,
    COMMAND_IF_PRESENT = 3,
};

/* The lease that a key gets. With an id, it must exist. With only a time to live, the key gets a
 * new lease of its own. Both 0: none. */
struct key_lease {
    uint64_t id, ttl_ms;
};
/* Once the cluster requires this MESSAGES_VERSION, PUT_WITH_LEASE may name the key's own lease. */
constexpr uint16_t COMMAND_OWN_LEASE_SINCE = 14;
extern const struct format key_lease_format;
bool key_lease_exists(const struct key_lease *lease);

/* The limit on the number of keys that a refused command has exceeded. */
enum key_limit {
    KEY_LIMIT_NONE = 0,
    KEY_LIMIT_LEASE = 1,  /* keys of one lease */
    KEY_LIMIT_DELETE = 2, /* keys that one command deletes */
};

struct command {
    enum command_operation operation;
    enum command_condition condition;
    uint64_t revision; /* for COMMAND_IF_REVISION */
    const uint8_t *key;
    size_t key_bytes; /* 1 to LIMIT_KEY_BYTES_CAP */
    const uint8_t *value;
    size_t value_bytes;     /* at most LIMIT_VALUE_BYTES_CAP; 0 for COMMAND_DELETE */
    struct key_lease lease; /* only in COMMAND_PUT_WITH_LEASE */
    bool keeps_lease;       /* that the key has; never encoded */
};
void command_encode(struct buffer *into, const struct command *command);
/* Returns 0 or -EPROTO. Key and value point into `bytes`. */
int command_decode(const uint8_t *bytes, size_t length, struct command *ret_command);

#define COMMAND_RESULT_BYTES 11u
struct command_result {
    uint16_t status;   /* PROTO_STATUS_OK, CONDITION_FAILED, NO_LEASE, BAD_REQUEST, ... */
    uint64_t revision; /* of the key after the command; 0 if it does not exist */
    bool existed;      /* before the command */
};
COMMAND_FORMAT(command_result, command_result)

/* From now on, storaged counts the writes of each key (storaged/store/lineage.h). A front end sends
 * this before the first write that needs it, not when it starts: a new node that has stored a
 * command cannot join a cluster any more. result.existed: storaged has counted already. */
struct count_versions {
};
COMMAND_FORMAT(count_versions, count_versions)

/* Scans and new watches with lineage no longer return earlier revisions. The result is GAP if these were
 * compacted before, and REFUSED if the revision is in the future. */
struct forget_before {
    uint64_t revision;
};
COMMAND_FORMAT(compact, forget_before)

/* Erases the values that were replaced or deleted up to the revision from each member's history. The result
 * is REFUSED if the revision is in the future. Otherwise it is OK, or that of the COMPACT. */
struct erase_history {
    uint64_t revision; /* ERASE_HISTORY_ALL: that before this entry */
    bool compacts;     /* it also is a COMPACT */
};
COMMAND_FORMAT(erase_history, erase_history)
#define ERASE_HISTORY_ALL UINT64_MAX
