/* Transactions, and with them everything that needs more than one step: puts and deletes that return
 * what they have replaced, or that keep the value or lease of a key.
 *
 *   +--> direct ------------------------------------------+
 *   |                                                     v
 * begin --> index --LOOKUP--> compared --writes----> TXN applied --reads--> answered
 *             ^                  |                        |                    ^
 *             |                  +--only reads------------|--------------------+
 *             +--a compared key has another revision------+
 *
 * A transaction is direct if storaged can make all its comparisons. What it reads is read afterwards,
 * from the revision of the transaction, or from the one before if a later operation changes the key. */
#pragma once

#include "httpd/etcd/kv/lease_error.h"
#include "httpd/etcd/rpc/call.h"

void txn_serve(struct request *request);

struct txn_call;
/* Answers the request with the result. */
typedef void txn_answer_fn(struct txn_call *call, const struct etcd_txn_response *response);

struct txn_call {
    struct call call; /* first */
    const struct etcd_txn_request *txn;
    txn_answer_fn *answer;

    /* For txn.c. */
    bool is_direct;
    bool succeeded; /* of a direct one: the comparisons held */
    bool has_written;
    unsigned attempts;
    struct buffer known_bytes; /* the reply to LOOKUP */
    struct txn_key *known;     /* the keys that were read */
    size_t known_count;
    struct txn_step *steps; /* the operations that were chosen */
    size_t steps_count;
    uint64_t revision;                        /* of the transaction, or of what it has read */
    struct etcd_response_header inner_header; /* of the responses to operations */
    struct arena answer_arena;
    struct lease_error lease_error;
};

/* NULL, or why the client may not do this. */
const struct etcd_error *txn_check_put(const struct call *call, const struct etcd_put_request *put);

/* Checks and carries out `txn`. A method with a `free` of its own must call txn_free there. */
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
