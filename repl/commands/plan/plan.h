/* The one way in which import, push, copy, move and revert change keys:
 *
 *   plan_want      collects the keys as they should be, in any order
 *   plan_compare   finds how they differ from the store (compare.h), which gives the changes
 *   plan_run       checks the changes, lists them (report.h), and writes them (apply.h)
 *
 * revert finds its changes in the history, so it begins with plan_add. Nothing is written before all changes are known.
 * The wanted keys and the changes are in spools, so a plan of any size needs little memory.
 *
 * The functions that return an int return an exit code after an error was printed. */
#pragma once

#include "common/sorter.h"
#include "repl/client/revisions.h"
#include "repl/client/rights.h"
#include "repl/client/undoable.h"
#include "repl/commands/plan/change.h"

/* The words and counts in the output of a command. */
enum plan_style { PLAN_PUSH, PLAN_IMPORT, PLAN_REVERT, PLAN_REVERT_KEY };

/* Zero-initialised except for the first two members. */
struct plan {
    const struct invocation *invocation;
    enum plan_style style;
    uint64_t before; /* the revision with which the changes were compared */
    uint64_t moment; /* the revision that a revert restores; 0: this is none */
    struct rights rights;

    struct sorter *wanted, *changes;
    struct buffer copy; /* of the change that is being added to them */
    uint64_t wanted_count;
    struct buffer common_prefix; /* of the wanted keys */
    struct buffer
        prefixes[REPL_WORDS_MAX]; /* of the changed keys, for the command that undoes them */
    unsigned prefixes_count;

    uint64_t created, updated, deleted, unchanged, skipped;
    struct replaced replaced;
    struct buffer longest_key;
    size_t longest_value;
    uint64_t reports;
    int refusal;          /* the exit code; 0: nothing was refused */
    bool has_conflict;    /* a skipped key needs a decision, so the exit code is not 0 */
    bool differs;         /* the store differs in a key that the plan leaves alone */
    uint64_t lost_ttl_ms; /* the longest TTL of a deleted key, which undoing it needs */
    struct revisions written;
};

static inline uint64_t plan_count(const struct plan *plan)
{
    return plan->created + plan->updated + plan->deleted;
}

static inline uint64_t *plan_counter(struct plan *plan, const struct change *change)
{
    return change->kind == CHANGE_DELETE ? &plan->deleted
           : change->revision            ? &plan->updated
                                         : &plan->created;
}

/* The clients of etcd name the key of a lock after its lease. Writing or deleting such a key would take or release
 * their lock, so it is skipped with this reason. */
bool plan_is_etcd_lock(struct bytes key, uint64_t lease);
#define PLAN_ETCD_LOCK "it belongs to a lock or an election of an etcd client"

/* Of two wanted keys with the same name, the later one counts, or with --if-absent the earlier one. */
int plan_want(struct plan *plan, const struct change *wanted);
/* The changes are written in the order in which they are added, but the late ones after all others.
 * `replaced_bytes` is the length of the stored value. */
int plan_add(struct plan *plan, const struct change *change, size_t replaced_bytes, bool is_late);
int plan_skip(struct plan *plan, struct bytes key, const char *reason);
/* Each changed key must begin with a prefix that the plan was given. */
void plan_add_prefix(struct plan *plan, struct bytes prefix);
/* Prints "NAME: REASON". Unless `exit_code` is 0, nothing will be written. */
void plan_report(struct plan *plan, int exit_code, struct bytes name, const char *reason);
/* The same with the key and the line of a change. */
void plan_refuse(struct plan *plan, int exit_code, const struct change *change, const char *reason);

/* Calls `fn` for each change and then for each skipped key, until it returns an exit code. */
int plan_walk(struct plan *plan, int (*fn)(void *context, const struct change *change),
              void *context);
/* `code` is the result of a function of sorter.h. */
int plan_check_spool(const struct plan *plan, int code);
/* Also empties the plan. */
void plan_free(struct plan *plan);
