/* One write of a request: its command, the envelope around it (proto/commands/envelope.h), and the
 * release that both need. writes.h sends it.
 *
 * A request with an Idempotency-Key gets a ONCE. Once all members know work limits and authors, a
 * command whose work is not small gets a limit, and that of a client its name (client_name.h). */
#pragma once

#include "common/buffer.h"
#include "httpd/http/request.h"
#include "proto/commands/command.h"
#include "proto/raft/propose.h"

/* The lowest limit of an open-ended write on its first attempt, in addition to its `steps`. */
#define WRITE_FIRST_STEPS_MIN 64u

/* The parts in which a write of one key and a transaction differ. */
struct write_kind {
    void (*encode_command)(const struct request *request, struct buffer *into);
    /* The command was sent for the last time: frees what only encode_command needs. May be NULL. */
    void (*on_sent)(struct request *request);
    /* Answers with the result of storaged. */
    void (*answer)(struct request *request, const struct result_record *record);
    /* Takes the PROTO_STATUS if there is no result. NULL: front.answer_status does. */
    void (*fail)(struct request *request, unsigned status);
};

/* What a request writes: request.write. */
struct write {
    const struct write_kind *kind;
    enum command_operation operation; /* that encode_command writes */
    bool may_use_reserve;  /* it stores no keys, so it is allowed when the disk is full */
    bool needs_key_budget; /* it deletes a range or a lease, or attaches keys to a lease */
    bool is_open_ended;    /* its work also depends on the data */
    bool checks_keys;      /* it deletes a lease, and the client may not write all keys */
    uint32_t steps; /* for its operations (proto/commands/work.h); 0: it is not a transaction */
    uint16_t upgrades_to;    /* it may make the cluster require this MESSAGES_VERSION */
    size_t result_bytes_max; /* 0: that of a struct command_result */
    struct bytes client;     /* of a lock (proto/commands/lock.h) */

    /* Set by write_declare. */
    struct propose_head head;
    uint32_t key_budget, short_key_budget; /* proto/commands/key_budget.h */
    uint32_t work_limit;                   /* of the latest attempt; 0: it has none */
    bool has_author;
    uint64_t lease_seed; /* proto/commands/lease.h */

    /* Set by writes.c. */
    bool is_repeated; /* the result is that of an earlier request with the same Idempotency-Key */
    bool is_in_doubt; /* it was sent, and may be applied although there is no result */
    size_t command_start; /* in the message that writes_place_body has begun */
};

/* Whether the request has no Idempotency-Key, or one that a ONCE can hold. */
bool write_has_valid_key(const struct request *request);
/* The release that the write needs, with what has been declared so far. */
struct propose_head write_needs(const struct request *request);
/* Chooses the wrappers that depend on the state of the cluster, and then the head. */
void write_declare(const struct request *request);
/* Appends the envelope and the command. */
void write_encode(const struct request *request, struct buffer *into);

/* The result of a command that has a struct command_result. UNKNOWN: it is damaged. */
struct command_result write_result(const struct result_record *record);
/* Whether this PROTO_STATUS of the request means that the command needs a release which the cluster does
 * not require yet. */
bool write_is_too_new(const struct request *request, unsigned status);
