/* The messages that storaged receives, and the parts of the daemon that handle them. dispatch.c has
 * the table. */
#pragma once

#include "common/bus/bus.h"
#include "common/loop.h"
#include "proto/hello.h"
#include "storaged/archive/archive.h"
#include "storaged/serve/answers.h"
#include "storaged/serve/catch_up.h"
#include "storaged/serve/damage.h"
#include "storaged/serve/downloads.h"
#include "storaged/serve/evaluations.h"
#include "storaged/serve/expiry.h"
#include "storaged/serve/install.h"
#include "storaged/serve/lock_waits.h"
#include "storaged/serve/quota.h"
#include "storaged/serve/reads.h"
#include "storaged/serve/recheck.h"
#include "storaged/serve/scans.h"
#include "storaged/serve/scrub_steps.h"
#include "storaged/serve/token_calls.h"
#include "storaged/serve/wait_queue.h"
#include "storaged/serve/watches.h"
#include "storaged/store/checkpointer.h"
#include "storaged/store/eval.h"
#include "storaged/store/store.h"

/* Stopping waits so long for open scans and unsent replies. All other requests wait meanwhile, so this is
 * less than the time after which raftd takes storaged for hung. */
#define STORAGED_DRAIN_MS_MAX 500u

struct storaged {
    struct loop *loop;
    struct store *store;
    struct worker *worker;
    struct fetcher *fetcher;
    struct checkpointer *checkpointer;
    struct wait_queue *wait_queue;
    struct steps *steps;
    struct reads *reads;
    struct evaluations *evaluations;
    struct eval_readers readers;
    struct scans *scans;
    struct old_changes *old_changes;
    struct watches *watches;
    struct downloads *downloads;
    struct install *install;
    struct expiry *expiry;
    struct lock_waits *lock_waits;
    struct token_calls *token_calls;
    struct scrub_steps scrub_steps;
    struct recheck recheck;
    struct quota quota;
    struct archive_options archive_options;
    struct archive *archive; /* NULL: backup_dir is not set, or the store is unusable */
    struct damage damage;
    struct catch_up catch_up;
    bool has_deferred_fronts;  /* they wait for WELCOME until it has caught up */
    struct bus_server *server; /* NULL: it does not listen */
    struct hello hello;        /* what this process sends in a HELLO */
    struct buffer reply;
    const struct format *applied_format; /* of the reply to APPLY or APPLY_AND_ANSWER */
    uint64_t raftd_name;                 /* on the bus */
    uint64_t applying_ms;                /* when APPLYING is due */
    bool has_applied;                    /* in this turn of the event loop */
    /* raftd gets its STORE_STATUS reply (`status_route`) when the install has ended */
    bool must_report_status;
    struct bus_route status_route;
    uint64_t drain_end_ms; /* 0: it is not stopping */
    struct loop_timer drain_timer;
};

/* Listens on DATADIR_STORAGED_URL. All other members of `storaged` must be set. Errors as in
 * bus_server_new. */
int storaged_listen(struct storaged *storaged, struct error *error);
/* Starts the continuous backup, if one is wanted and can begin. Returns 0 or a negative errno. */
int storaged_start_archive(struct storaged *storaged);
/* Stops the loop when open scans have ended and all replies are sent. New requests get no reply, so their
 * callers repeat them with the next process. */
void storaged_begin_drain(struct storaged *storaged);
/* Closes all connections. The store may still work afterwards, to finish a checkpoint. */
void storaged_stop_listening(struct storaged *storaged);
/* The callback for install_options.on_ended: answers the requests that waited for the end. */
void storaged_on_install_ended(void *context, bool is_installed);
/* Tells raftd and the watchdog that a long entry, or the loading of its pages, goes on. */
void storaged_on_progress(void *context);
/* Whether there is a handler for this message: for a test. */
bool storaged_handles(uint16_t type);
