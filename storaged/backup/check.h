/* Checks the content of a backup (proto/contracts/backup_file.h), one record at a time. storaged
 * restores through this module, and the shell links it to verify what it saves, so both accept the
 * same files. Owner: storaged.
 *
 * A backup contains the same as a snapshot for another node (proto/raft/snapshot.h):
 *
 *   BEGIN    index and term of the state (8 bytes each), number of keys (8), and when the last
 *            command was written, in ms since 1970 (8; 0: unknown)
 *   RECORDS  a chunk of records; an empty chunk separates two trees
 *   END      as in INSTALL_END
 *
 * The state hash in END covers all trees but the history. */
#pragma once

#include "common/limits.h"
#include "proto/contracts/backup_file.h"
#include "storaged/tree/meta.h"
#include "storaged/tree/state_hash.h"

struct backup_check {
    /* Set by the owner; the rest is zero at first. A result of these two functions other than 0
     * ends the check. They may be NULL. */
    int (*on_record)(void *context, const struct tree_record *record);
    int (*on_next_tree)(void *context);
    void *context;
    bool skips_unknown; /* kinds of records that only a later release can restore */
    /* From BEGIN. */
    uint64_t index, term, keys, time_ms;
    /* What was read so far. */
    bool has_begun, is_complete;
    enum tree_kind tree;
    uint64_t keys_read;
    uint8_t state_hash[STATE_HASH_BYTES];
    uint8_t last_key[LIMIT_STORED_KEY_BYTES_MAX];
    size_t last_key_bytes;
};

/* Takes the next record. Returns 0, -EBADMSG with a text, or the result of a callback. */
int backup_check_record(struct backup_check *check, const struct backup_record *record,
                        struct error *error);
/* Takes a file from its header to END. Also returns the errors of backup_read_record. */
int backup_check_file(struct backup_check *check, FILE *in, struct error *error);
