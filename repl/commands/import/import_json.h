/* Reads JSON for `import`: lines of our export, of GET /kv and of conure-storaged --dump, and what etcd and
 * Consul print. The fields of an entry show which of them has written it. */
#pragma once

#include "common/buffer.h"
#include "repl/commands/import/import_entry.h"

/* Entries with fields that cannot be kept. */
struct import_losses {
    uint64_t leases, flags, others;
    uint64_t other_line; /* the first of the others, and the name of its field */
    char other[64];
};

/* Zero-initialised except for the first two. */
struct import_json {
    struct text_file *file;
    bool is_consul;      /* also the entries without a field of Consul */
    struct buffer text;  /* an answer of etcd without its entries, then the current object */
    size_t answer_bytes; /* the length of the former; 0: the object is not part of one */
    unsigned lists;      /* that are open around the object */
    uint64_t line;       /* where the object begins */

    struct buffer last_key;
    bool more_follow;     /* the last end of a page says so, and the next page is not here */
    bool is_selection;    /* the last entries are lines of an export without its end */
    bool is_foreign;      /* the last object has no field of an entry, a page or an error */
    bool has_strange_end; /* an end of a page is not that of an export without keys */
    struct import_losses losses;
    /* Values in a list that were not decoded: one is typical of base64, and one cannot be base64. */
    bool has_base64, has_plain;
};

int import_json_next(struct import_json *json, struct import_entry *ret_entry, struct error *error);
/* Must be called after IMPORT_END. -EINVAL if keys are missing. */
int import_json_check_end(const struct import_json *json, struct error *error);
void import_json_close(struct import_json *json);
