/* What Lock/Lock and Election/Campaign have in common: the client's lease gets the key "NAME/LEASE", and
 * the call is answered when no older key is in the queue.
 *
 *   campaign_begin --+--> a lease is granted --+--> the key is stored --> waits --> on_first
 *                    +-------------------------+
 *
 * If the call ends otherwise, its key is withdrawn (withdrawal.h), so that it does not block the others.
 *
 * Calls with the same lease share the key, and may use different nodes. Two rules keep the withdrawal of
 * one from taking the lock from another:
 *
 *   - A call succeeds only if it has written the key last, or has written it when it was first already.
 *     So if the key exists, the call writes it again, which keeps its place and voids earlier withdrawals.
 *   - A write is withdrawn only if the key was missing or not first at that moment, which its compares
 *     ensure. Otherwise an earlier call may have succeeded. */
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
    struct etcd_compare compares[2];
    struct etcd_request_op op;
    struct etcd_put_request put;
    struct buffer key_text, key_before;
    char idempotency_key[2 * 16 + 1]; /* of the latest write */
    uint64_t written;                 /* the revision of its last successful write; 0: none */
    bool may_withdraw;                /* the latest write */
};

/* That of etcd. */
#define CAMPAIGN_TTL_MS 60000u

void campaign_begin(struct campaign *campaign);
