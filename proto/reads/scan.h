/* httpd reads ranges of keys from storaged. A scan reads from one view of the state and is divided
 * into chunks: SCAN_OPEN starts a scan, and SCAN_NEXT requests the next chunk. Both get a
 * SCAN_CHUNK. SCAN_CLOSE ends the scan with this number early; its reply SCAN_CLOSED is empty. A call
 * that still waits for a chunk of that scan then gets NOT_FOUND.
 *
 * If there are more keys than the limit allows, the last record is the key after which another scan
 * can continue, even if keys are only counted.
 *
 * A chunk may have no records although others follow. storaged also waits until it has applied
 * the revision whose state is read.
 *
 * A record with the revision 0 is a folder: its key is what the keys in it have in common, up to and
 * including the delimiter.
 *
 * With `pins`, SCAN_OPEN gives a scan, or a new one, another range, and pins it: from then on it reads
 * everything from one view, also earlier revisions, and outlives the last chunk of a range. So a
 * front end can first add up the sizes of the records and then send exactly these records. The reply
 * is chunk 0, without records. */
#pragma once

#include "proto/format.h"
#include "proto/reads/lineage.h"
#include "proto/reads/watch.h"

#include <stdbool.h>
#include <stdint.h>

enum scan_flags {
    SCAN_REVERSE = 1,
    SCAN_KEYS_ONLY = 2,  /* values are empty */
    SCAN_COUNT_ONLY = 4, /* no records except the last one, if there are more keys */
    SCAN_SHORT = 8,      /* BUSY if the result needs more than one chunk or call */
    SCAN_VERSIONS = 16,  /* all known versions of the first key, the oldest first */
    /* Only with `with_lineage`: */
    SCAN_COUNT_ALL = 32, /* also count the keys that follow after the limit */
    SCAN_LEASES = 64,    /* the keys are the ids of all current leases (8 bytes, big-endian) */
};
#define SCAN_FLAGS_MAX (2 * SCAN_LEASES - 1)

/* The state that an operation of a transaction has seen (eval.h). Compactions do not hide it. */
struct scan_entry {
    uint64_t ticket;
    uint64_t index;   /* 0: the scan is not for a transaction */
    uint32_t changes; /* of keys, that the entry had made by then */
};

/* The scan returns the sizes of its folders instead of its keys (usage.h). It needs a delimiter, and
 * ignores `keys_max`. */
struct scan_usage {
    uint16_t depth; /* levels of folders; 0: the scan returns keys */
    uint16_t rows_max;
    bool is_growth;     /* compare the current state with that of `at` */
    bool with_colons;   /* a colon also ends the name of a folder */
    bool keeps_folders; /* colons hide none of the folders that the scan has without them */
    /* Blobs: only keys with one of these prefixes count. Empty: all keys of the range do. */
    const uint8_t *prefixes;
    size_t prefixes_bytes;
};
#define SCAN_PREFIXES_BYTES_MAX (64 * (4 + LIMIT_KEY_BYTES_CAP))

/* The range begins at `start` and ends before `end`. The scan continues after the key `after`, in
 * its direction. Each of them may be empty. `end` may be one byte longer than a key: the range that
 * contains only the key K ends before K with an additional NUL. */
struct scan_open {
    uint64_t index_min; /* lowest applied index at which storaged may answer; 0: any */
    uint32_t wait_ms;   /* how long to wait for this index */
    uint8_t flags;
    uint64_t keys_max; /* 0: no limit */
    uint64_t at;       /* revision; 0: the current state */
    const uint8_t *start, *end, *after;
    size_t start_bytes, end_bytes, after_bytes;
    bool is_time; /* `at` is a time in ms since 1970 */
    /* Not with SCAN_VERSIONS or a time. COMPACT hides earlier revisions from such a scan. */
    bool with_lineage;
    /* Only without `with_lineage` and SCAN_VERSIONS: */
    uint16_t delimiter_from;  /* the delimiter counts only after so many bytes of a key */
    const uint8_t *delimiter; /* keys that contain it are returned as folders; empty: none are */
    const uint8_t *search;    /* only keys that contain it, or whose value does; empty: all */
    size_t delimiter_bytes, search_bytes;
    struct scan_usage usage;
    /* Only with `with_lineage`: */
    uint64_t lease;       /* only its current keys, without values and lineage; 0: all keys */
    bool shows_compacted; /* `at` may precede the revision that etcd's clients have compacted */
    bool pins;
    /* Ignored without `pins`: */
    uint64_t scan;           /* 0: a new one */
    bool sizes_only;         /* each value is replaced by its length, a u32 */
    struct scan_entry entry; /* read in place of the current state */
};
MESSAGE_FORMAT(scan_open, scan_open)

struct scan_next {
    uint64_t scan;
    uint32_t chunk;    /* the reply to SCAN_OPEN is chunk 0 */
    bool with_lineage; /* as in SCAN_OPEN */
};
MESSAGE_FORMAT(scan_next, scan_next)
NUMBER_FORMAT(scan_close)

struct scan_chunk_head {
    /* OK, TIMEOUT (the index was not reached in time, or the view has expired), NOT_FOUND (the scan
     * has ended), BUSY (too many scans), GAP (the state at this revision can no longer be read),
     * BAD_REQUEST (the time is in the future), REFUSED (a wrong clock hides the state at the time) or
     * DAMAGED */
    uint16_t status;
    uint64_t scan;   /* 0: this is the last chunk, which ends a scan that is not pinned */
    uint64_t index;  /* revision whose state the records show */
    uint64_t oldest; /* GAP: the oldest readable revision; REFUSED: the misdated one; otherwise 0 */
    uint64_t keys;   /* counted so far */
    bool more;       /* in the last chunk: there are more keys than the limit allows */
};
struct scan_record {
    uint64_t revision;
    uint8_t deletion; /* of a version: WATCH_DELETE or WATCH_EXPIRE; 0: this is a value */
    uint64_t time_ms; /* when a version was written, since 1970; 0: unknown, or not a version */
    const uint8_t *key, *value;
    size_t key_bytes, value_bytes;
    struct lineage lineage;
    const uint8_t *author; /* proto/author.h; empty: unknown, or not a version */
    size_t author_bytes;
};
LIST_FORMAT(scan_chunk, scan_chunk_head, scan_record)

/* Rows that are frozen, because other formats have them, too (format_table.h). */
#define SCAN_CHUNK_MEMBERS                                                                         \
    MEMBER_UP_TO(scan_chunk_head, status, PROTO_STATUS_UNREACHABLE),                               \
        MEMBER(scan_chunk_head, scan), MEMBER(scan_chunk_head, index),                             \
        MEMBER(scan_chunk_head, oldest), MEMBER(scan_chunk_head, keys),                            \
        MEMBER(scan_chunk_head, more)
