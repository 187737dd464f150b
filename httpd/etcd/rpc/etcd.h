/* The state of etcdd. httpd/etcd/lifecycle.c creates and frees its modules. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/share.h"

struct etcd {
    struct front front;                         /* must be first */
    struct identity *identity;                  /* identity.h */
    struct bcrypt *bcrypt;                      /* auth/bcrypt.h */
    struct etcd_writes *writes;                 /* etcd_writes.h */
    TAILQ_HEAD(, call) calls;                   /* call.h */
    TAILQ_HEAD(, duplex) streams;               /* duplex.h */
    LIST_HEAD(, withdrawal) paused_withdrawals; /* lock/withdrawal.h */
    uint64_t tickets;                           /* given to transactions (proto/commands/eval.h) */
    size_t kept_bytes;                          /* ETCD_TXN_KEPT_BYTES_SOFT */
    bool is_serving;                            /* health.h: at the end of the last turn */
};

/* `front` must be that of etcdd. */
static inline struct etcd *etcd_of(struct front *front)
{
    return (struct etcd *)front;
}

static inline bool etcd_may_keep_more(struct front *front)
{
    return etcd_of(front)->kept_bytes * share_count_processes() < ETCD_TXN_KEPT_BYTES_SOFT;
}
