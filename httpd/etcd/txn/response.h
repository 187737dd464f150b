/* The response of a transaction whose steps and revision are known. */
#pragma once

#include "httpd/etcd/txn/steps.h"

/* Adds the records that the step returns to call.fetch. */
void response_select(struct txn_call *call, struct txn_step *step,
                     const struct selection *selection);
/* Reads those that are missing. `on_read` gets the call and a PROTO_STATUS, perhaps at once. */
void response_read(struct txn_call *call, void (*on_read)(void *context, unsigned status));
/* Passes the response to call->answer, or fails. Usable as `on_read`. */
void response_send(void *context, unsigned status);
