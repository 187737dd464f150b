/* What Lock/Lock and Election/Campaign have in common: the client's lease gets the key "NAME/LEASE", and
 * the call is answered when no older key is in the queue.
 *
 *   campaign_begin --+--> a lease is granted --+--> the key is stored --> waits --> on_first
 *                    +-------------------------+
 *
 * If the client leaves while it waits, its key is deleted, so that it does not block the others. If it
 * leaves before the result of the write has arrived, the key stays until the lease ends, as in etcd. */
#pragma once

#include "httpd/etcd/kv/txn.h"
#include "httpd/etcd/lock/queue.h"

struct campaign {
    struct txn_call txn; /* first */
    /* Set by the method: */
    struct bytes name, value;
    int64_t lease; /* 0: a new one, which ends after CAMPAIGN_TTL_MS */
    void (*on_first)(struct campaign *campaign);

    struct bytes key;
    int64_t created; /* its create revision */
    struct queue queue;

    /* For campaign.c. */
    struct etcd_txn_request request;
    struct etcd_compare compare;
    struct etcd_request_op op;
    struct etcd_put_request put;
    struct buffer key_text;
    bool has_key; /* and is not the first yet */
};

/* That of etcd. */
#define CAMPAIGN_TTL_MS 60000u

void campaign_begin(struct campaign *campaign);
