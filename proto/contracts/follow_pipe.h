/* The stream between conure-launch restore --follow and conure-storaged --follow, which has it as its
 * standard input and output. Both are of one release, so a message is this struct, followed by its key and
 * its data. Stores that get the same snapshot and the same requests have the same state.
 *
 * The last three requests get the reply DONE. After any request, storaged may reply FAILED and exit. */
#pragma once

#include <stdint.h>

enum follow_kind {
    FOLLOW_BEGIN = 1, /* comes first, with `history` */
    FOLLOW_PUT,       /* `event`, the key, and the value as data */
    FOLLOW_DELETE,    /* `event` and the key */
    FOLLOW_COMMIT,    /* the revision has no more events */
    FOLLOW_GRANT,     /* `lease` */
    /* The data is the ids of all leases, as uint64_t in ascending order. That of the reply is those
     * that need a GRANT. */
    FOLLOW_LEASES,
    /* The replies to these two have the state hash as data. */
    FOLLOW_SYNC,   /* writes a checkpoint, unless a revision is incomplete */
    FOLLOW_FINISH, /* verifies `end`, and begins the cluster at the next index */
    FOLLOW_DONE,
    FOLLOW_FAILED, /* the data is the reason */
    FOLLOW_KINDS_END
};

#define FOLLOW_TERM 1u /* with which the cluster begins */

struct follow_message {
    uint64_t kind, key_bytes, data_bytes;
    union {
        struct {
            uint64_t revision, created, version, lease, time_ms;
        } event;
        struct {
            uint64_t bytes_max, age_ms_max; /* as in struct config */
        } history;
        struct {
            uint64_t id, ttl_seconds;
        } lease;
        struct {
            uint64_t revision, keys;
        } end;
    };
};
