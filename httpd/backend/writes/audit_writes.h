/* With `audit: writes`, the audit log has a line for each key that a write has changed. The commands
 * of a message are kept until its reply, which says which of their operations took effect. So a write
 * is logged with its true outcome even if its client has left, or has been told of a timeout. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/request.h"
#include "proto/raft/propose.h"

/* The writes of one message, in their order. Zero-initialised. */
struct audit_writes {
    struct buffer each;
    size_t next; /* the first one without an outcome */
};

/* The write of the request is being added to the message. */
void audit_writes_add(struct audit_writes *writes, const struct request *request);
/* Logs the next write, if there is one. */
void audit_writes_take(struct audit_writes *writes, const struct result_record *record);
/* The others have no result, but this PROTO_STATUS. Frees the memory. */
void audit_writes_end(struct audit_writes *writes, unsigned status);
