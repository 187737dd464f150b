/* Transactions, and with them everything that needs more than one step: puts and deletes that return
 * what they have replaced, or that keep the value or lease of a key. */
#pragma once

#include "httpd/etcd/txn/steps.h"

void txn_serve(struct request *request);

/* Checks and carries out `txn`. A method with a `free` of its own must call txn_free there, and before
 * a further transaction. */
void txn_run(struct txn_call *call, const struct etcd_txn_request *txn);
void txn_free(struct call *call);

/* The transaction that a method with one operation becomes. */
struct txn_of_one {
    struct txn_call txn; /* first */
    struct etcd_txn_request request;
    struct etcd_request_op op;
    /* Space for what the operation and a comparison contain, unless the message has it. */
    struct etcd_compare compare;
    struct etcd_put_request put;
    struct etcd_delete_range_request deletion;
};
/* Carries out `op` if `compare` holds or has no key. */
void txn_run_one(struct txn_of_one *one, struct etcd_request_op op, txn_answer_fn *answer);
/* Answers with nothing but the header. */
void txn_answer_header(struct txn_call *call, const struct etcd_txn_response *response);
