/* The entries that `import` finds in a file: import_json.h, import_csv.h, import_document.h and
 * import_backup.h read its formats. */
#pragma once

#include "common/json.h"
#include "common/text_file.h"

#include <string.h>

struct import_entry {
    uint64_t line;               /* where it begins; 0: the file has no lines */
    struct json_text key, value; /* until the next entry is read */
    bool has_value;              /* false: this format leaves out empty values */
    bool expires;                /* the key had a TTL or a lease */
    uint64_t ttl_ms;             /* the time that it had left; 0: the file does not say */
    uint64_t lease;              /* its id; 0: the file does not say */
};

/* What the readers return besides 0, which is an entry, and -EINVAL with the reason. */
enum import_outcome { IMPORT_END = 1 };

#define IMPORT_NOT_UTF8                                                                            \
    "this is not UTF-8: save the file in UTF-8, or name its encoding, as in --encoding ISO-8859-1"

/* How many bytes of a name from the file a message shows, for "%.*s". */
static inline int import_shown(struct json_text name)
{
    return name.length < 60 ? (int)name.length : 60;
}

static inline bool import_begins_with(const struct buffer *text, const char *begin)
{
    return bytes_begin_with(buffer_bytes(text), bytes_of_text(begin));
}
