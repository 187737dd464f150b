/* Lists the keys below a prefix: one page after the other, so that no answer is large. Each page shows one
 * moment; changes between two pages are visible in the second, unless `at` is set. */
#pragma once

#include "repl/client/record.h"
#include "repl/client/request.h"

struct listing {
    /* Set by the owner. */
    const struct invocation *invocation;
    struct word prefix;
    const char *at;                 /* the moment to read, as people write it; NULL: now */
    const char *delimiter, *search; /* as in the HTTP API; NULL: none */
    bool keys_only, stale, leases;
    bool is_one_moment;    /* all pages show the moment of the first one */
    bool may_leave_moment; /* if the history has lost that moment, further pages show the present */
    uint64_t limit;        /* of keys; 0: none */
    bool keeps_json;
    /* Called after the last key of each page. Returns an exit code; NULL: nothing is to be done. */
    int (*on_page)(void *context);
    void *context;
    /* Set here. */
    struct record record;    /* the current key */
    bool has_record;         /* false after the last key */
    struct buffer json;      /* the same as the server sent it, with a newline, if `keeps_json` */
    uint64_t keys;           /* so far */
    char revision[24];       /* of the last page */
    uint64_t first_revision; /* of the first page, as soon as that has arrived */
    uint64_t tag;            /* of that page's cluster (event_id.h); 0: unknown */
    uint64_t seeks;          /* calls of listing_seek during this page */
    uint64_t page_keys;      /* largest number of keys to request at once */
    uint64_t page_begin;     /* `keys` when the page began */
    bool is_in_page, is_last_page;
    struct buffer page;
    size_t next;         /* in `page`: the next line */
    struct buffer after; /* the next page begins after this key */
};

/* Moves to the next key, at first to the first one. Returns an exit code after an error was printed. */
int listing_next(struct listing *listing);
/* Moves on to the first key that is not before `key`. *ret_revision is that of `key`, or 0 if it does
 * not exist. The keys before it are not requested, and pages are small if few of their keys are sought. */
int listing_seek(struct listing *listing, struct bytes key, uint64_t *ret_revision);
void listing_free(struct listing *listing);
