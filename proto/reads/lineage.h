/* What a record tells about the earlier writes of its key, and its lease. It never changes: each write
 * makes a new record. storaged sends it in LOOKUP_OK, RECORDS_CHUNK and EVENTS_OK, which contain the
 * same as READ_OK, SCAN_CHUNK and WATCH_OK otherwise. */
#pragma once

#include <stdint.h>

struct lineage {
    uint64_t created; /* revision of the write that created the key */
    uint64_t version; /* number of writes since then, with that one; 0: there is no record */
    uint64_t lease;   /* 0: none */
};

/* Its members in a format (format_table.h). */
#define LINEAGE(type, name)                                                                        \
    MEMBER(type, name.created), MEMBER(type, name.version), MEMBER(type, name.lease)
