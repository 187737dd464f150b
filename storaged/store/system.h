/* The system records of the store, for example about leases. They are in a B+tree of their own, next
 * to the tree of the keys, and clients do not see them. They are part of the replicated state: of
 * the state hash, of checkpoints and of snapshots. Owner: storaged.
 *
 * Errors as in tree.h. STORE_NOT_FOUND: there is no such record. */
#pragma once

#include "storaged/store/store.h"

#include <endian.h>
#include <string.h>

/* The record is valid until the next change. */
int system_get(struct store *store, struct bytes key, struct tree_record *ret_record);
/* The first record whose key is at least `key`. */
int system_find(struct store *store, struct bytes key, struct tree_record *ret_record);
/* Whether there is a record whose key begins with this letter. True if its page is damaged, which fails
 * the task (tree/pager.h). */
bool system_has(struct store *store, char kind);
/* The id after this letter in the last such record; 0: there is none. The greatest number if its
 * page is damaged. */
uint64_t system_last_id(struct store *store, char kind);
int system_put(struct store *store, struct bytes key, uint64_t revision, struct bytes value);
int system_remove(struct store *store, struct bytes key);
/* The same as system_has, for the system tree of a view that has not expired. */
bool system_has_in(const struct tree *system, char kind);

/* ---- keys of system records: a letter, then an id, a key, or both ---- */

struct system_key {
    uint8_t bytes[1 + 8 + LIMIT_KEY_BYTES_CAP + 1]; /* also for the smallest key after one */
    size_t length;
};

static inline void system_append(struct system_key *key, const void *bytes, size_t length)
{
    memcpy(key->bytes + key->length, bytes, length);
    key->length += length;
}

static inline void system_append_id(struct system_key *key, uint64_t id)
{
    uint64_t ordered = htobe64(id);
    system_append(key, &ordered, sizeof(ordered));
}

/* `id` and `key` may be NULL. Ids are big-endian, so that records are in the order of their ids. The
 * function is inline and clears nothing, because copying all bytes would take longer than everything
 * else. */
static inline struct system_key system_key_of(char kind, const uint64_t *id,
                                              const struct bytes *key)
{
    struct system_key result;
    result.bytes[0] = (uint8_t)kind;
    result.length = 1;
    if (id)
        system_append_id(&result, *id);
    if (key)
        system_append(&result, key->bytes, key->length);
    return result;
}

/* The scout (tree/scout.h) for reading or changing this record. */
void system_scout(struct store *store, char kind, const uint64_t *id, const struct bytes *key);
struct bytes system_bytes(const struct system_key *key);
/* The id that follows the letter. */
uint64_t system_id_in(struct bytes system_key);
