/* httpd requests changes of keys from storaged, in the order of their indexes.
 *
 * storaged answers WATCH when the first index has been applied, or after the time to wait. The
 * status of WATCH_OK is OK, or GAP if not all changes since the first index are available any
 * more. If storaged has to search the history, a reply may have no change although some follow, and
 * may even continue where the call began. The next call then continues the search. */
#pragma once

#include "proto/format.h"
#include "proto/reads/lineage.h"

#include <stdbool.h>
#include <stdint.h>

enum watch_filter {
    WATCH_NOTHING = 0, /* no changes; only waits until the index is applied */
    WATCH_KEY = 1,
    WATCH_PREFIX = 2,
    WATCH_RANGE = 3,
};

/* WATCH_EXPIRE is a delete because the lease of the key has expired. */
enum watch_kind { WATCH_PUT = 1, WATCH_DELETE = 2, WATCH_EXPIRE = 4 };

struct watch {
    uint64_t from; /* first index; 0: the next entry that will be applied */
    uint32_t skip; /* number of changes of the first index to skip */
    uint8_t filter;
    bool with_replaced;  /* also return the values that the changes replaced */
    uint32_t wait_ms;    /* how long to wait for the first index */
    uint32_t bytes_soft; /* where the reply ends; one change fits any limit */
    const uint8_t *key;  /* or prefix, or the first key of the range */
    size_t key_bytes;
    const uint8_t *end; /* of the range, which does not contain it; empty: all further keys */
    size_t end_bytes;
    bool with_lineage;
    /* Changes before the last COMPACT give GAP. With WATCH_NOTHING, `oldest` is its revision. */
    bool hides_compacted;
    bool with_authors;
};
MESSAGE_FORMAT(watch, watch)
/* Whether the key passes the filter. */
bool watch_accepts(const struct watch *watch, const uint8_t *key, size_t key_bytes);
/* A copy whose keys are in `into`, which has space for `key_bytes` and `end_bytes`. */
struct watch watch_copy(const struct watch *watch, uint8_t *into);

struct watch_head {
    uint16_t status;
    uint64_t oldest; /* index whose changes are still available */
    uint64_t applied;
    uint64_t next; /* where to continue: the first index of the next WATCH, and its `skip` */
    uint32_t next_skip;
};
struct watch_change {
    uint64_t index;
    uint32_t ordinal; /* position among the changes of this index, from 1; 0 for the last one that
                       * matches the filter */
    uint8_t kind;
    uint64_t time_ms; /* when the leader added the entry to its log, since 1970; 0: unknown */
    uint64_t
        replaced_revision; /* 0: the key did not exist, or the call has neither `with_` option */
    const uint8_t *key, *value, *replaced_value;
    size_t key_bytes, value_bytes, replaced_value_bytes;
    /* Of the new record, which a deletion does not have, and of the replaced one. The lease of that
     * also comes with `with_replaced` alone. */
    struct lineage lineage, replaced_lineage;
    const uint8_t
        *author; /* proto/author.h; empty: it has none, or the call lacks `with_authors` */
    size_t author_bytes;
};
LIST_FORMAT(watch_ok, watch_head, watch_change)
