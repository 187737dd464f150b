/* Reads the changes below a prefix between two revisions from the history, the oldest first. */
#pragma once

#include "repl/client/record.h"
#include "repl/client/request.h"

/* These return an exit code after an error was printed. If the history does not reach far enough,
 * that is an error unless `ret_oldest` is given. It then gets the oldest revision, and otherwise 0. */

/* The revision at a moment, or the current one if `at` is NULL. The token must be able to read `prefix`. */
int changes_find_revision(const struct invocation *invocation, struct word prefix, const char *at,
                          uint64_t *ret_revision, uint64_t *ret_oldest);

struct changes {
    const struct invocation *invocation;
    struct word prefix;
    bool is_key; /* longer keys are left out */
    uint64_t after, until;
    uint64_t skip;     /* so many changes of the first revision, whatever their keys are */
    const char *query; /* further parameters of GET /watch */
    /* Gets each change once, also if another server has to continue. Returns whether to read on. */
    bool (*on_change)(void *context, const struct record *change);
    void *context;
};
int changes_read(const struct changes *changes, uint64_t *ret_oldest);
