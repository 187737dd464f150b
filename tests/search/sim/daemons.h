/* The code of a node that deals with leases and locks. The renewals of a front end, raftd/requests/leases.c,
 * raftd/requests/lease_barrier.c, and the store, leases, locks and expiry of storaged are the real ones. The
 * simulator replaces what surrounds them: the clock, the bus, and the modules that they call.
 *
 * storaged applies entries some time after raftd has committed them. Messages between the two
 * processes take time, but stay in order. storaged can hang, and it can crash alone.
 *
 * No source file can include both the headers of raftd and those of storaged. */
#pragma once

#include "tests/search/sim/cluster_private.h"

#include "common/buffer.h"
#include "common/bus/bus.h"
#include "proto/message.h"

#include <sys/queue.h>

#define CORRELATION_OF_FRONT (1ull << 63) /* in the route of a RENEW */

/* A message between raftd and storaged. */
struct letter {
    uint16_t type;
    uint64_t call; /* 0: none */
    struct buffer body;
    TAILQ_ENTRY(letter) others;
};
TAILQ_HEAD(letters, letter);

struct daemons {
    struct cluster *cluster;
    struct node *node;
    uint64_t connection; /* another one after each crash */
    bool is_connected;   /* false until raftd notices that storaged has restarted */
    struct letters to_raftd, to_storaged;
    bool is_about_to_crash;  /* storaged, just after it has reported an expired lease */
    uint64_t stuck_until_ms; /* raftd receives no messages before */
    bool has_work;           /* a follower needs a turn of its event loop */
    struct front_daemon *front;
    struct raftd_daemon *raftd;
    struct storaged_daemon *storaged;
};

/* daemons.c */
void daemons_must(const struct daemons *daemons, int code);
void daemons_post(struct daemons *daemons, struct letters *to, uint16_t type, uint64_t call,
                  const struct buffer *body);
struct bus_route daemons_route(struct daemons *daemons, uint64_t correlation);
void letters_remove_first(struct letters *letters);

/* front.c */
void front_start(struct daemons *daemons, struct loop *loop);
void front_end(struct daemons *daemons);
void front_turn(struct daemons *daemons);
void front_on_barrier(struct daemons *daemons, uint64_t number);
/* RENEWED, from the raftd of any node. */
void front_on_reply(struct cluster *cluster, uint64_t correlation, const struct buffer *body);

/* raftd.c */
/* A LEASE or RENEW. */
void raftd_receive(struct daemons *daemons, uint16_t type, const struct buffer *body,
                   uint64_t correlation, uint64_t forwarder, uint64_t term);
/* Begins a turn of the event loop, which the front end shares. */
void raftd_update_time(struct daemons *daemons);
void raftd_start(struct daemons *daemons);
void raftd_end(struct daemons *daemons);

/* storaged.c */
void storaged_start(struct daemons *daemons);
void storaged_end(struct daemons *daemons);
