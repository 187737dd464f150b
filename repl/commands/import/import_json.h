/* Reads JSON for `import`: lines of our export, of GET /kv and of conure-storaged --dump, and what etcd and
 * Consul print. import_object.h tells which of them has written an object; this module checks that the
 * objects fit together, and that none is missing. */
#pragma once

#include "common/buffer.h"
#include "repl/commands/import/import_object.h"

/* Zero-initialised except for the first three. */
struct import_json {
    struct text_file *file;
    bool is_consul;      /* also the entries without a member of Consul */
    bool allows_unknown; /* members; otherwise they are an error */

    struct buffer text;  /* an answer of etcd without its entries, then the current object */
    size_t answer_bytes; /* the length of the former; 0: the object is not part of one */
    unsigned lists;      /* that are open around the object */
    uint64_t line;       /* where the object begins */
    struct import_object object;

    /* What the file has shown so far. */
    bool has_content; /* an object or a list */
    bool is_export; /* unlike settings, it has a list, several objects, or the form of a program */
    bool has_key, has_value, has_count;
    bool has_consul, has_plain; /* entries */
    bool has_base64, has_text;  /* a value in a list that may be Consul's; a value that cannot be */
    bool is_selection;          /* the last entry is a line that no end follows */
    bool more_follow;           /* the last end of a page says so, and the next page is not here */
    struct buffer last_key;
};

int import_json_next(struct import_json *json, struct import_entry *ret_entry, struct error *error);
/* Must be called after IMPORT_END. -EINVAL if keys or values are missing. */
int import_json_check_end(const struct import_json *json, struct error *error);
void import_json_close(struct import_json *json);
