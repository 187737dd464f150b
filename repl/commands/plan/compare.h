/* Compares the wanted keys of a plan with the store at one revision. Both are read in the order of the keys, and the
 * listing skips what lies between wanted keys, so the cost depends on their number and not on the size of the store.
 *
 * A key that expires belongs to the program that renews it. It is never deleted as an extra key, and
 * compare_put does not make it permanent. */
#pragma once

#include "repl/client/record.h"
#include "repl/commands/plan/plan.h"

struct comparison {
    struct plan *plan;
    /* Adds the changes for a wanted key. `stored` is nullptr if the key does not exist. nullptr: compare_put. */
    int (*on_wanted)(void *context, const struct change *wanted, const struct record *stored);
    /* The source describes all keys that begin with this prefix. Other keys there are extra: they are counted, or
     * deleted with --delete. Empty: the source describes only its own keys. */
    struct bytes prefix;
    /* Sees each extra key. False: the key is none of the command's business. May be nullptr. */
    bool (*on_extra)(void *context, const struct record *stored);
    const char *source; /* its name in messages, such as "the file" */
    bool
        may_be_blind; /* keys that the token may write but not read are written without a comparison */
    void *context;
};

#define COMPARE_EXPIRES                                                                            \
    "the key has a TTL or a lease: delete it first to replace it with a permanent one"

/* These return an exit code after an error was printed. */
int plan_compare(const struct comparison *comparison);
/* Writes the key unless the store has it already, or --if-absent keeps the stored one. A wanted key with a TTL
 * may also name the lease that it had, and stays attached to that lease if it still is. */
int compare_put(struct plan *plan, const struct change *wanted, const struct record *stored);
