/* httpd reads keys from storaged, many with one message.
 *
 * READ has the keys, and READ_OK one result for each of them, in the same order. */
#pragma once

#include "proto/format.h"
#include "proto/reads/lineage.h"

#include <stdint.h>

struct read_head {
    uint64_t index_min; /* lowest applied index at which storaged may answer; 0: any */
    uint32_t wait_ms;   /* how long to wait for this index */
    bool with_lineage;
    bool only_cached; /* a key that needs the disk gets AGAIN, so that the others do not wait */
};
struct read_key {
    const uint8_t *key;
    size_t key_bytes;
    uint64_t at; /* the revision; 0: the current state */
};
LIST_FORMAT(read, read_head, read_key)

struct read_ok_head {
    uint64_t applied_index;
    bool knows_at; /* always true and unused, but part of the released format */
};
struct read_record {
    /* OK, NOT_FOUND, AGAIN (omitted because the reply is too large, or by `only_cached`; request it again), TIMEOUT (the
     * index was not reached in time) or DAMAGED. A key with `at` gets
     * GAP if only a scan can tell its record. */
    uint16_t status;
    uint64_t revision;
    const uint8_t *value;
    size_t value_bytes;
    struct lineage lineage;
};
LIST_FORMAT(read_ok, read_ok_head, read_record)
