/* Reads rows with a key and a value for `import`, as spreadsheets save them (RFC 4180). The first row is the
 * header "key,value", with any separator and in any order. Spaces around a field are data, unless the
 * field is in quotes or the header has them, too: "key, value". httpd/console/core/csv.js does the same. */
#pragma once

#include "common/buffer.h"
#include "repl/commands/import/import_entry.h"

/* Zero-initialised except for the first three. */
struct import_csv {
    struct text_file *file;
    bool may_lack_header;
    bool has_escapes; /* as redis-cli --csv writes them */
    bool has_begun;   /* the header was read, or the first row without one */
    bool value_is_first;
    bool has_header;
    char separator;     /* 0: unknown yet */
    bool is_ambiguous;  /* the first row has several possible separators */
    bool is_padded;     /* the header has a space beside its separator */
    bool row_is_padded; /* so has this row */
    struct buffer text; /* the fields of the row */
    size_t ends[2];     /* in `text`; further columns follow */
    unsigned count;     /* of the fields */
    uint64_t line;      /* where the row begins */
};

int import_csv_next(struct import_csv *csv, struct import_entry *ret_entry, struct error *error);
/* Whether the last entry has kept a space beside its separator. */
bool import_csv_has_kept_space(const struct import_csv *csv);
void import_csv_close(struct import_csv *csv);
