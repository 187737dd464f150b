/* What a record tells about the earlier writes of its key, and its lease. It never changes: each write
 * makes a new record. storaged sends it if a call has `with_lineage`, and zeros otherwise. */
#pragma once

#include <stdint.h>

struct lineage {
    uint64_t created; /* revision of the write that created the key */
    uint64_t version; /* number of writes since then, with that one; 0: there is no record */
    uint64_t lease;   /* 0: none */
};

/* Its row in a format (format_table.h), which copies the three numbers at once. */
#define LINEAGE(type, name)                                                                        \
    FORMAT_ROW(type, name, .kind = FORMAT_BYTES, .bytes = 3 * sizeof(uint64_t))
_Static_assert(sizeof(struct lineage) == 3 * sizeof(uint64_t),
               "commands contain it, so it is frozen");
