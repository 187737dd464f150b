/* Writes that a front end makes for itself, or for a client that has left. They take the same queue as
 * the others (writes.h), as requests without a connection. */
#pragma once

#include "common/buffer.h"
#include "httpd/backend/front_state.h"

struct own_write {
    struct buffer command;                         /* is freed */
    uint64_t token;                                /* as in struct request */
    const struct request_credentials *credentials; /* of its author, copied; NULL: it has none */
    bool may_use_reserve;                          /* these two: as in struct write */
    uint16_t upgrades_to;
    const char *idempotency_key; /* these two may be NULL, and must last until the end */
    struct buffer *result;       /* gets that of the command */
    /* Called once, perhaps by own_write_send, with a PROTO_STATUS. OK: the command was applied, with
     * whatever result. May be NULL. */
    void (*on_end)(void *context, unsigned status);
    void *context;
};

void own_write_send(struct front *front, struct own_write write);

/* For a write that is repeated until its effect shows in the state of the node. `write` has no `on_end`. */
void own_retry_send(struct own_retry *retry, struct front *front, struct own_write write);
