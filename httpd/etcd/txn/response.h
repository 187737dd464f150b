/* The response of a transaction whose steps and revision are known. */
#pragma once

#include "httpd/etcd/txn/steps.h"

/* Reads the records of call.fetch. `on_read` gets the call and a PROTO_STATUS, perhaps at once. The
 * chunks of the steps need only last until this returns. */
void response_read(struct txn_call *call, void (*on_read)(void *context, unsigned status));
/* Passes the response to call->answer, or fails. Usable as `on_read`. */
void response_send(void *context, unsigned status);
/* Frees the steps, and all that was made of them. response_send does so, because a client may read slowly. */
void response_free(struct txn_call *call);
