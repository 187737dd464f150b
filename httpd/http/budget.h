/* The memory of responses that clients have not read yet: one account for all front ends of the node.
 *
 * A response that was made is never discarded. Instead, work asks before it begins (budget_reserve),
 * and waits while the account is short. The more a connection holds, the sooner it has to wait, so
 * each gets a fair share; and large responses leave the last part of the account to small ones. The
 * table is in budget.c.
 *
 * Waiting ends because clients read. If they do not, and half of the account is in use, their requests
 * are aborted. So that nothing waits for itself, a request may wait only while what it holds is on its
 * way to the client, or was spare (budget_has_spare, ETCD_TXN_KEPT_BYTES_SOFT). Only the former returns by
 * itself, so the latter alone never makes a connection wait. */
#pragma once

#include "common/loop.h"
#include "httpd/http/overrun.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>

struct request;

enum budget_class { BUDGET_SMALL, BUDGET_CHUNK, BUDGET_LARGE, BUDGET_CLASSES };

/* What one request holds, and waits for. */
struct budget_claim {
    /* Set by the owner. */
    struct budget *budget;
    struct budget_share *share;
    struct request *request; /* only passed to functions */

    size_t bytes;    /* all that it holds */
    size_t reserved; /* of these, by budget_reserve */
    size_t sending;  /* of these, the response or the current text of its stream */
    size_t wanted;
    void (*on_granted)(struct request *request); /* NULL: it does not wait */
    TAILQ_ENTRY(budget_claim) holder_link, waiter_link;
};

/* The same for a connection. */
struct budget_share {
    size_t bytes;
    size_t moving; /* of these, `reserved` and `sending` */
    unsigned waiting_count;
    TAILQ_HEAD(, budget_claim) waiting[BUDGET_CLASSES];
    TAILQ_ENTRY(budget_share) link;
};

/* The same for a server. */
struct budget {
    /* Set before budget_open. */
    struct loop *loop;
    void (*pause)(struct request *request), (*resume)(struct request *request); /* its timeout */
    bool (*is_stalled)(const struct request *request);
    void (*abort)(struct request *request, enum overrun limit);

    TAILQ_HEAD(, budget_claim) holders;
    TAILQ_HEAD(, budget_share) waiting; /* they take turns */
    size_t elsewhere;                   /* what other processes held after the last turn */
    struct loop_timer timer;
};

/* Whether the request may take so many further bytes now. */
bool budget_admits(const struct budget_claim *claim, size_t bytes);
/* The same for memory that only saves work, and that nobody else will miss. */
bool budget_has_spare(const struct budget_claim *claim, size_t bytes);
/* Counts `bytes` for the request in place of *held, which the owner of the memory keeps and returns to
 * 0 before the request ends. */
void budget_hold(struct budget_claim *claim, size_t *held, size_t bytes);

/* Sets memory aside until the request is answered, or until budget_release; it replaces an earlier
 * reservation. false: the request waits, without a time limit, and has the memory when `on_granted` is
 * called at the end of a turn. */
bool budget_reserve(struct budget_claim *claim, size_t bytes,
                    void (*on_granted)(struct request *request));
void budget_release(struct budget_claim *claim);
void budget_stop_waiting(struct budget_claim *claim);

/* ---- for this folder ---- */

void budget_open(struct budget *budget);
void budget_open_share(struct budget_share *share);
/* Grants what has become possible. */
void budget_run(struct budget *budget);
void budget_finish_turn(struct budget *budget);
