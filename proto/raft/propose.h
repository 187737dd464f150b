/* httpd sends commands to raftd, and requests the index for linearizable reads.
 *
 * PROPOSE has the commands, and RESULT one result for each of them, in the same order.
 * PROPOSE_SINCE is the same for commands that a release has added and the one before cannot apply.
 * If not all members can, the status is BAD_REQUEST, and nothing was changed (README.md). The same
 * happens if `is_optional` is true and the members need not have that release yet. A leader that
 * does not know the message answers REFUSED with the same status.
 * READ_INDEX is empty. */
#pragma once

#include "common/limits.h"
#include "common/wire.h"
#include "proto/format.h"

#include <stdint.h>

/* The texts are empty if the leader is unknown. */
struct leader_hint {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char raft_address[LIMIT_ADDRESS_BYTES_MAX];
    char http_url[LIMIT_URL_BYTES_MAX];
};
/* Its members in the format of a struct that contains it. */
#define LEADER_HINT(type, name)                                                                    \
    MEMBER(type, name.id), MEMBER(type, name.raft_address), MEMBER(type, name.http_url)

struct propose_record {
    /* True for deletes: when the disk is nearly full, they are accepted and may use the reserve. */
    bool may_use_reserve;
    const uint8_t *command; /* command.h */
    size_t command_bytes;
};
extern const struct format propose_record_format;
RECORDS_FORMAT(propose, propose_record)
/* Adds an encoded command to a PROPOSE, and frees its buffer. */
void propose_take(struct buffer *into, struct buffer *command, bool may_use_reserve);

struct propose_head {
    uint16_t since;   /* the MESSAGES_VERSION of that release; 0 in PROPOSE */
    bool is_optional; /* the commands alone must not prevent a downgrade */
};
LIST_FORMAT(propose_since, propose_head, propose_record)

bool propose_is(uint16_t type);
/* Decodes either message. Returns 0 or -EPROTO. */
int propose_decode_any(uint16_t type, struct wire_reader *body, struct propose_head *ret_head,
                       struct message_list *ret_list);

struct result_head {
    struct leader_hint leader;
};
struct result_record {
    uint16_t status;
    uint64_t index;
    const uint8_t *result; /* of storaged, if the status is OK (command.h) */
    size_t result_bytes;
};
LIST_FORMAT(result, result_head, result_record)
/* RESULT is frozen, and has no status OVER_QUOTA. That is sent as NO_SPACE with a result, which release
 * 0.5 ignores. These two convert any status without a result of storaged in both directions. */
void result_add_refusal(struct buffer *into, uint16_t status);
uint16_t result_refusal(const struct result_record *record);

struct read_index_reply {
    uint16_t status; /* OK, NOT_LEADER, UNAVAILABLE, BUSY */
    uint64_t index;
    struct leader_hint hint; /* with OK: empty if the caller's own node leads */
};
MESSAGE_FORMAT(read_index_ok, read_index_reply)

/* The longest command or result. */
#define PROPOSE_BLOB_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + 4096u)
