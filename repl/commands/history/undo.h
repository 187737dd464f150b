/* Decides what revert does to each key, by replaying the changes since the moment. Each change
 * comes with the value that it replaced, so this needs no keys that have not changed. It holds
 * one old value for each key that has. */
#pragma once

#include "common/config/moment.h"
#include "repl/client/revisions.h"
#include "repl/client/session.h"
#include "repl/commands/history/pattern.h"

enum undo_verdict {
    UNDO_UNCONCERNED, /* the options select none of its changes */
    UNDO_DONE,        /* it has got the old value back already */
    UNDO_WRITE,
    UNDO_SAME_VALUE, /* until the leases have been compared */
    /* Reasons to skip the key: */
    UNDO_EXPIRED, /* so the program that renewed it has ended */
    UNDO_LEASE_ENDED,
    UNDO_TTL_LOST,
    UNDO_LEASE_FORBIDDEN,
    UNDO_ETCD_LOCK,
    UNDO_NOT_DELETED,
    UNDO_CREATED_LATER,
    UNDO_OVERTAKEN, /* by a change that the options do not select */
};

struct undo_key {
    struct buffer key;
    /* The old state: */
    struct buffer value;
    bool is_delete, had_own_ttl;
    uint64_t lease, ttl_ms;

    unsigned pattern; /* the first one that matches */
    enum undo_verdict verdict;
    uint64_t revision;       /* of its last change */
    uint64_t newer_revision; /* of the value that this has replaced; 0: it equals the old value */
    size_t value_bytes;      /* of its present value */
    char *author;            /* of its last change, escaped */
    bool exists;
    bool is_by_author;        /* --author and --revisions select that change */
    bool was_selected;        /* the options select one of its changes */
    bool has_several_authors; /* since it last had the old value */
    struct buffer left;       /* what the selected revisions left, if others have replaced it */
    bool left_nothing;
};

struct undo {
    /* Set by the owner. */
    const struct invocation *invocation;
    struct pattern patterns[REPL_WORDS_MAX];
    unsigned patterns_count;
    struct revisions revisions; /* whose changes are undone; empty: all since the moment */
    /* Set here. */
    struct moment moment;
    uint64_t revision; /* of the moment */
    uint64_t current_revision;
    uint64_t first_ms;             /* the time of the first change since; 0: unknown */
    uint64_t same_second_revision; /* the last change with the moment's time in "log"; 0: none */
    struct undo_key **keys;        /* in the order of the patterns, and then of the keys */
    size_t count;
};

/* Whether the key is skipped only because its expiry cannot be restored. */
static inline bool undo_lacks_ttl(const struct undo_key *key)
{
    return key->verdict >= UNDO_LEASE_ENDED && key->verdict <= UNDO_LEASE_FORBIDDEN;
}

/* Returns an exit code after an error was printed. */
int undo_find(struct undo *undo, const char *at);
void undo_free(struct undo *undo);
