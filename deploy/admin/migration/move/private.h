/* What the steps of a move (move.c) and its ways back (retreat.c) share. */
#pragma once

#include "deploy/admin/migration/move/crew.h"
#include "deploy/admin/migration/move/fence.h"
#include "deploy/admin/migration/move/follower.h"
#include "deploy/admin/migration/move/move.h"

#define UNMOVED_TEXT "Nothing was moved: etcd serves as before.\n"
#define MOVED_TEXT "The data is in ConureDB. Do not start etcd: start the ConureDB nodes.\n"

enum { EXIT_CODE_FENCED = 3, EXIT_CODE_MOVED = 4 };

/* How far the copies have come. */
enum move_stage {
    STAGE_STAGED,
    STAGE_IN_DOUBT, /* some may be committed */
    STAGE_COMMITTED,
    STAGE_STARTING,
    STAGE_SERVING,
};

struct move {
    const struct config *config;
    const struct move_options *options;
    struct source source;
    struct follower follower;
    struct move_plan plan;
    struct crew crew;
    struct error error;
    struct buffer undo; /* the command line */

    struct buffer input; /* the line that is being typed */
    bool is_ready, has_word;
    uint64_t reviewed_ms;

    uint64_t fence_id;
    uint64_t fenced_ms;      /* when the fence was first requested; 0: there is none */
    bool may_be_fenced_late; /* a member may still execute a request that has failed */
    struct fence_lifted lifted;
    uint64_t give_up_ms; /* for all attempts; 0: each step has its own limit */
    struct replica_state final;
    enum move_stage stage;
    bool has_run_stop;
};

typedef int step_fn(struct move *move);

/* ---- attempts.c ---- */

/* What SIGINT, SIGTERM and SIGHUP do: calls fail with -EINTR; they do so later; the process exits. */
enum reaction { INTERRUPT, DEFER, LEAVE };
void attempts_catch_signals(void);
void attempts_on_signal(enum reaction reaction);
/* Repeats a step with one member after the other. */
int attempts_run(struct move *move, step_fn *step);
void attempts_limit(struct move *move, unsigned total_ms, unsigned call_ms);

/* ---- retreat.c ---- */

/* Sets `undo`. The working directory must be the data directory. */
int retreat_describe(struct move *move);
/* Only while no copy is committed. */
int retreat_lift(struct move *move);
/* These return the exit code. The first follows a failed step. */
int retreat_give_up(struct move *move);
int retreat_undo(struct move *move);
