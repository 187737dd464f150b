/* Sends all writes of a front end to raftd, in batches: those of clients, and its own (own_write.h).
 *
 *   unsent --PROPOSE--> in flight --RESULT--> answered
 *
 * Invariant 8: a write that was sent and has no result is answered with 504, outcome unknown; a
 * write that was not sent, with 503. No write is sent twice, except after a refusal.
 *
 * A write whose work is not small declares it (proto/commands/work.h). If that depends on the data, the first
 * attempt has a low limit, which most commands meet, and each further one a higher limit. These wait in
 * queues of their own, so that cheap writes pass them. They also wait there while the leader is busy.
 *
 * Once all members know authors, the command of a client carries its name (client_name.h).
 *
 * A command of the previous release waits until the cluster requires that release (upgrade.h).
 *
 * If the request has an Idempotency-Key, its command is sent within a ONCE (proto/commands/once.h). */
#pragma once

#include "common/buffer.h"
#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/commands/command.h"
#include "proto/raft/propose.h"

/* The parts in which a write of one key and a transaction differ. */
struct write_kind {
    void (*encode_command)(const struct request *request, struct buffer *into);
    /* Begins a command that contains the one above, if the write has a `since`. May be NULL. */
    void (*encode_wrapper)(const struct request *request, struct buffer *into);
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
    bool may_use_reserve;    /* it stores no keys, so it is allowed when the disk is full */
    size_t result_bytes_max; /* 0: that of a struct command_result */
    uint16_t
        since; /* the version that has added the command, if not every release knows it (propose.h) */
    bool needs_key_budget; /* it deletes a range or a lease, or attaches keys to a lease */
    bool finishes_upgrade; /* it is the one for which others wait */
    uint32_t key_budget;   /* set by writes_add (proto/commands/key_budget.h) */
    uint32_t steps;     /* for its operations (proto/commands/work.h); 0: it is not a transaction */
    bool is_open_ended; /* its work also depends on the data */
    bool has_author;    /* proto/commands/author.h */
    uint32_t work_limit; /* of the latest attempt; 0: it has none */
    bool is_unstored;    /* the disk is too full to store the result for an Idempotency-Key */
    bool is_repeated; /* the result is that of an earlier request with the same Idempotency-Key */
    size_t command_start; /* in the message that writes_place_body has begun */
};

/* The result of a command that has a struct command_result. UNKNOWN: it is damaged. */
struct command_result write_result(const struct result_record *record);
/* Whether this PROTO_STATUS of the request means that a member of an earlier release cannot apply the
 * command. */
bool write_is_too_new(const struct request *request, unsigned status);

struct writes;

struct writes *writes_new(struct front *front);
/* Fails the writes that were not sent. */
void writes_refuse_unsent(struct writes *writes);
void writes_free(struct writes *writes);
/* The request has its `write`. */
void writes_add(struct writes *writes, struct request *request);
/* Begins the message with this write in front of the request's body, which has not arrived yet, so
 * that a large value need not be copied. The command must end with a blob, which is still empty and
 * becomes the body. */
void writes_place_body(struct request *request);
/* Whether there are writes without a result. */
bool writes_are_pending(const struct writes *writes);
/* When the oldest message in flight was sent; 0: there is none. */
uint64_t writes_oldest_sent_ms(const struct writes *writes);
/* Sends the writes that have arrived, as far as raftd accepts them. */
void writes_flush(struct writes *writes);
/* The same, and refuses those that cannot be sent any more. */
void writes_at_turn_end(struct writes *writes);
/* The index that local reads and new watches wait for: that of the last write which any front end of the
 * node has acknowledged (invariant 21). 0 with a full disk, where they would time out. */
uint64_t writes_acknowledged(const struct front *front);
