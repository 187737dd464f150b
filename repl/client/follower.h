/* Follows the keys below a prefix, and yields states that each show one revision.
 *
 * A state always comes from a list. The watch only tells when to list again: after a change, and
 * whenever it ends. So half a revision, trimmed history, a failover and a restored or replaced
 * cluster need no code of their own: the watch names the list's cluster, so that another one refuses it.
 * The price is one list for each group of changes.
 *
 * Consul stores a folder as an empty key that ends with a slash. Such keys are not part of a state. */
#pragma once

#include "repl/client/session.h"

/* Both are followed by a NUL, and may contain others. */
struct follower_pair {
    struct bytes key, value;
};

#define FOLLOWER_EMPTY_PREFIX                                                                      \
    "the prefix is empty: name one, such as app/, or add --allow-empty to select all keys"

struct follower {
    /* Set by the owner. */
    const struct invocation *invocation;
    struct bytes prefix;
    const char *at;    /* as in listing.h */
    bool is_patient;   /* also the first state is awaited while the cluster is unavailable */
    bool needs_repeat; /* the state could not be used: yield the next list, even if it is equal */
    /* Set here. */
    struct buffer pairs; /* read them with follower_read */
    uint64_t keys, revision;
    uint64_t tag; /* of the cluster that the revision belongs to (event_id.h); 0: unknown */
    bool has_state;
    bool has_changed;  /* the last state is not a repetition */
    bool is_replaced;  /* by another cluster, and the prefix has been empty since */
    uint64_t pause_ms; /* before the next attempt */
    /* What `invocation` points to once the token was read again. */
    struct invocation renewed;
    struct options renewed_options;
};

/* Waits for the first state, or for one that differs from the last. Returns an exit code if the first
 * one cannot be read, or if interrupt_requested is set. Later errors are printed once and retried. */
int follower_next(struct follower *follower);
/* Waits for pause_ms, which grows with each call. False if interrupt_requested is set. */
bool follower_pause(struct follower *follower);
/* Reads the pairs in the order of their keys. *at is 0 at first. False after the last one. */
bool follower_read(const struct follower *follower, size_t *at, struct follower_pair *ret_pair);
/* Prints "KEY: reason". */
void follower_refuse(const struct follower *follower, struct bytes key, const char *reason);
void follower_free(struct follower *follower);
