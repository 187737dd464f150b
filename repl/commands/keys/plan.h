/* The changes of push, copy or move. All of them are collected and checked before the first is
 * written. Writing stops at the first batch that fails, and then every key is listed with its
 * outcome. */
#pragma once

#include "repl/client/batch.h"

/* Zero-initialised except for `invocation`. */
struct plan {
    const struct invocation *invocation;
    struct buffer changes; /* struct change, in the order in which they are written */
    struct buffer text;    /* describes them */
    size_t bytes;          /* counts towards REPL_PLAN_BYTES_MAX */
    uint64_t unchanged;
    int refusal; /* the exit code; 0: nothing was refused */
};

/* Takes the change. `diff` may be NULL. Returns an exit code after an error was printed. */
int plan_add(struct plan *plan, struct change change, const struct buffer *diff);

/* Prints "NAME: REASON". Unless `exit_code` is 0, nothing will be written. */
void plan_report(struct plan *plan, int exit_code, struct bytes name, const char *reason);

/* Prints the changes, and writes them unless --dry-run is given. Returns the exit code. */
int plan_run(struct plan *plan);

void plan_free(struct plan *plan);

/* Appends the line for one change, such as "delete KEY". `diff` may be nullptr. */
void plan_append_line(const struct invocation *invocation, const char *type, struct bytes key,
                      const struct buffer *diff, struct buffer *text);
