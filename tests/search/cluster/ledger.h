/* The changes of all keys in the order of their revisions, as the first storaged has applied each.
 *
 * It replaces the search for a linearization: if each response agrees with this one order, at a revision that
 * was current between its request and itself, the history is linearizable. So a wrong response is found when
 * it arrives. The ledger trusts no node: all must report the same changes, and each must be one that a client has asked for. */
#pragma once

#include "common/buffer.h"
#include "proto/reads/watch.h"

#define ANY_REVISION UINT64_MAX

/* A value that one client writes once, to one key or to several atomically. */
struct write {
    char *value;
    unsigned keys;
    uint64_t created_us;
    uint64_t expected; /* the revision that a compare-and-swap requires; 0: the key is absent */
    bool is_refused;   /* the client was told that it will never be applied */
    bool may_repeat;   /* it may be applied at several revisions */
    uint64_t revision; /* 0: it is not applied yet */
    unsigned applied;  /* keys */
};

struct version {
    uint64_t revision, applied_us;
    enum watch_kind kind;
    const char *key, *value;
    uint64_t proposed_us;   /* the leader has dated it no earlier */
    uint64_t live_bytes;    /* of all keys and values after it */
    uint64_t history_bytes; /* at most, of all changes up to it */
    uint64_t lease;
    uint64_t created, count;      /* etcd's create revision and version; 0 for a deletion */
    const struct version *before; /* of the same key */
    size_t replaced;              /* the position of the key's next change; 0: there is none */
};

/* The keys from `start` to before `end`. Without an end, it is one key. */
struct key_span {
    const char *start, *end;
};

struct records {
    const struct version **at;
    size_t count;
};

struct write *write_new(unsigned keys);
struct write *write_of_size(unsigned keys, uint64_t bytes);
/* Keys with this prefix are counters. An increment adds or subtracts the amount of its write. */
#define COUNTER_PREFIX "ln/"
long write_amount(const struct write *write);
void write_refuse(struct write *write);

/* A client may delete the key once more, or with -1 once less. Keys that begin with "l" need no such request,
 * because they belong to leases and locks. */
void ledger_allow_deletion(const char *key, int count);

void ledger_note(uint64_t revision, unsigned ordinal, enum watch_kind kind, struct bytes key,
                 struct bytes value, uint64_t lease);
/* Each write must be applied to all its keys, or to none. */
void ledger_check_writes(void);

uint64_t ledger_live_bytes(uint64_t revision);
/* Whether the keys and values have filled the quota at this revision or later. */
bool ledger_was_at_quota(uint64_t revision);
/* At most so large is a history that reaches back to this revision. */
uint64_t ledger_history_bytes(uint64_t revision);

/* The revision of the newest change. */
uint64_t ledger_revision(void);
/* The position of the first change after this revision. */
size_t ledger_after(uint64_t revision);
/* NULL after the newest change. */
const struct version *ledger_get(size_t position);
/* The last change of the key up to the revision. Without any, it is a deletion at revision 0. */
const struct version *ledger_at(const char *key, uint64_t revision);
/* The keys that existed before the change at this position, in their order. The caller may change the result,
 * which is valid until the next call. */
struct records ledger_list(struct key_span span, size_t position);
/* The key must have had this value at some revision from `first` to `last`. NULL: it was absent. */
void ledger_check_read(const char *key, const char *value, uint64_t key_revision, uint64_t first,
                       uint64_t last);
