/* A model of etcd's ranges. A random request may have any order, limit, filter and revision, and its response must
 * have exactly the records that the ledger had. The checks read the request from its JSON. */
#pragma once

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"

#define MODEL_KEYS 16u
#define ORDER_OF(a, b) (((a) > (b)) - ((a) < (b)))

/* The keys that transactions.c writes, in their order. */
extern const char *const model_keys[MODEL_KEYS];

struct query {
    struct buffer text;
    bool is_stale;           /* its ranges are serializable */
    uint64_t oldest, newest; /* of the revisions that it names; 0: none */
    cJSON *json;             /* set by query_send; the caller deletes it */
};

/* Keys of any kind of client. */
struct key_span random_span(void);
/* Appends the fields `key` and `range_end`. */
void query_add_span(struct query *query, struct key_span span);
/* Appends a RangeRequest. */
void query_add_range(struct query *query);
/* Returns 200, NOT_DONE or UNKNOWN. */
int query_send(struct query *query, struct client *client, const char *method);

/* A `position` in the ledger names the state before that change. */
struct records records_named_by(const cJSON *request, size_t position);
void check_record(const cJSON *record, const struct version *version, bool has_value);
void check_records(const cJSON *list, struct records records, bool has_values);
void check_range(const cJSON *request, const cJSON *response, size_t position);
