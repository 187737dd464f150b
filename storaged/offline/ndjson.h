/* Records as lines of JSON: the output of --dump, the input of --load, and the format of scans over
 * HTTP. Owner: storaged.
 *
 *   {"key":"...","value":"...","revision":R}
 *   {"count":N,"more":false,"revision":R}        the last line; R is the applied index
 *
 * Bytes that are not valid UTF-8 are in "key_base64" and "value_base64" instead. From version 2 on,
 * a record of a dump also has "create_revision" and "version" (store/lineage.h). A key that expires
 * also has "lease", and "ttl", which is the full time to live of that lease in seconds. */
#pragma once

#include "common/buffer.h"
#include "storaged/tree/tree.h"

#include <stdbool.h>

/* `lease` is 0 for a permanent key, and `ttl_ms` is 0 if it is not known. */
void ndjson_add_record(struct buffer *into, const struct tree_record *record, uint64_t lease,
                       uint64_t ttl_ms);

struct line {
    bool is_end;
    bool expires; /* the key has a lease or a time to live */
    struct bytes key, value;
    uint64_t revision;
    struct origin origin;
    uint64_t count; /* only in the last line */
};

/* Parses a line. Key and value are decoded in place, in `text`. Unknown members are skipped.
 * -EINVAL: *ret_why says what is wrong. */
int ndjson_parse(uint8_t *text, size_t length, struct line *ret_line, const char **ret_why);
