/* Reads the query of GET /kv: a range of keys (prefix=P or start=A&end=B), and the moment at which
 * the keys are read. */
#pragma once

#include "httpd/backend/reads/reads.h"
#include "httpd/backend/reads/views.h"
#include "httpd/http/problem.h"
#include "httpd/http/request.h"
#include "httpd/http/uri.h"
#include "proto/reads/scan.h"

/* The bytes are in the target of the request. */
struct range {
    struct scan_open open;                /* without index_min and wait_ms */
    uint8_t end[LIMIT_KEY_BYTES_CAP + 1]; /* for open.end, if it is not in the target */
    uint8_t start[LIMIT_KEY_BYTES_CAP];   /* the same for open.start */
    bool has_leases;                      /* leases=true: also return the lease of each key */
};

/* What a GET /kv asks for; request.read points into it. */
struct kv_read {
    struct view_slot view;
    struct read read;
    bool is_stale;       /* stale=true: the node's own data, whatever the leader has */
    uint64_t at;         /* the state at this revision, which is the same on every node; 0: now */
    uint64_t at_ms;      /* the state at this time, in ms since 1970; 0: not asked for */
    bool all_versions;   /* of the key */
    struct range *range; /* NULL: the current value of the key */
    struct buffer prefixes;           /* of scan_usage */
    const struct scan_events *events; /* scans.h; NULL: the range is sent as lines */
};

/* Whether the query has a parameter that only ranges have. */
bool range_is_asked(const struct uri *uri);
/* The following functions return 0, or the status in `problem`, which names the parameter. */
int range_read(const struct uri *uri, struct range *ret_range, struct problem *problem);
/* The same without a prefix, and without flags: everything. */
int range_read_page(const struct uri *uri, struct range *ret_range, struct problem *problem);
/* Reads stale, versions, and at or since. */
int range_read_moment(const struct uri *uri, struct kv_read *read, struct problem *problem);
/* Sets the range that contains only this key. */
void range_set_key(struct range *range, const uint8_t *key, size_t key_bytes);
/* Ends the range after the last key that begins with `prefix`. */
void range_set_end_after(struct range *range, struct bytes prefix);
/* These two read a parameter with a number from 1, which is `what`, or with a boolean as in the
 * configuration. Without the parameter, the result stays the same. */
int range_read_number(const struct uri *uri, const char *name, const char *what,
                      uint64_t *ret_value, struct problem *problem);
int range_read_flag(const struct uri *uri, const char *name, bool *ret_yes,
                    struct problem *problem);
