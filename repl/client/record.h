/* Parses the lines of JSON that servers send for keys: the records of a scan, the events of a watch
 * and the versions of a key. */
#pragma once

#include "common/json.h"
#include "common/limits.h"
#include "repl/client/display.h"

#include <stdbool.h>

struct record {
    struct json_text key, value; /* or the name of a folder, which has no value */
    bool has_key, has_value;
    uint64_t revision;
    uint64_t lease;              /* 0: none, or not requested */
    struct json_text time;       /* when a version was written; empty if that is unknown */
    struct json_text author;     /* who made the change; empty if that is unknown */
    bool is_deleted, is_expired; /* a version that says that the key was deleted */
    struct record_previous {     /* what a change has replaced */
        bool exists;
        struct json_text value;
        uint64_t revision, lease;
    } previous;
    uint64_t oldest; /* revision of the history, if the server says that a request precedes it */
    bool is_end;     /* the last line of a scan's page, which has no key but the following: */
    bool more;       /* there is another page, */
    struct json_text next; /* which begins after this key */
};

static inline struct bytes record_key(const struct record *record)
{
    return (struct bytes){record->key.bytes, record->key.length};
}

static inline struct bytes record_value(const struct record *record)
{
    return (struct bytes){record->value.bytes, record->value.length};
}

/* Only the lease of a key with a TTL is created by the write of the key, and its id begins with that
 * revision (choose_id in storaged/store/leases.c). No other key can use it. A counter keeps such a lease
 * through later revisions, which only key_ttl_is_own recognizes. */
static inline bool record_is_own_lease(uint64_t lease, uint64_t revision)
{
    return lease && lease / LIMIT_TXN_OPERATIONS_MAX == revision;
}

/* Decodes the strings inside `text`, which the record then points into. Unknown members are
 * skipped. False if the line is malformed. */
bool record_parse(char *text, size_t length, struct record *ret_record);

/* Divides an answer that arrives in pieces into lines: the context of lines_on_data. */
struct lines {
    /* Gets each line, without its newline, and may change it; NULL: a new answer begins. false: this is
     * enough. */
    bool (*on_line)(void *context, char *line, size_t length);
    void *context;
    struct buffer text; /* the incomplete line */
};
/* For client_request.on_data. */
bool lines_on_data(void *lines, const char *bytes, size_t length);

/* Whether the change has this author. NULL stands for any. */
bool record_is_by(const struct record *record, const char *author);

#define RECORD_NO_AUTHOR "(unknown)"
/* Appends the author as one column: escaped, or RECORD_NO_AUTHOR. Only a terminal gets padding. */
void record_append_author(const struct record *record, const struct display *display,
                          struct buffer *into);

/* Appends `KEY` or `KEY<tab>VALUE`, in the given format, and a newline. */
void record_append(const struct record *record, enum display_format format, struct buffer *into);
