/* Random transactions of etcd, which may be nested or only read. The check replays the request on the ledger: the
 * compares must choose each branch, the changes at the transaction's revision must be those of its operations, and
 * each read must show the state between these changes. */
#include "tests/search/cluster/clients/ranges.h"
#include "tests/search/cluster/plan.h"

#include <sys/param.h>

#define DEPTH_MAX 2u
#define LONG_COMPARES 130u /* so many make storaged queue a read-only transaction */
#define VALUE_BYTES_MAX 4000u

enum { OF_VERSION, OF_CREATION, OF_CHANGE, OF_VALUE, OF_LEASE, TARGETS };
enum { EQUAL, GREATER, LESS, NOT_EQUAL, RESULTS };

static const char *const target_fields[TARGETS] = {"version", "create_revision", "mod_revision",
                                                   "value", "lease"};

struct transaction {
    struct query query;
    unsigned next_key, end_key; /* those that it may still write, because etcd allows each once */
    struct write *puts[MODEL_KEYS];
    bool deletes[MODEL_KEYS];
    /* For the check: */
    uint64_t revision;
    size_t begin,
        position; /* in the ledger, before the transaction and before its next operation */
};

static uint64_t target_of(const struct version *version, uint64_t target)
{
    const uint64_t numbers[TARGETS] = {version->count, version->created, version->revision, 0,
                                       version->lease};
    return numbers[target];
}

/* ---- requests ---- */

/* The operand is that of a current record, so that both results are likely. */
static void add_compare(struct query *query)
{
    struct key_span span =
        one_in(2) ? random_span() : (struct key_span){model_keys[random_below(4)]};
    struct records records = ledger_list(span, ledger_after(ANY_REVISION));
    const struct version *version =
        records.count ? records.at[random_below(records.count)] : &(struct version){.value = ""};
    uint64_t target = random_below(TARGETS);
    buffer_printf(&query->text, "{\"target\":%lu,\"result\":%lu,\"%s\":", target,
                  random_below(RESULTS), target_fields[target]);
    if (target == OF_VALUE)
        buffer_printf(&query->text, "\"%s\",", base64(version->value));
    else
        buffer_printf(&query->text, "\"%lu\",", target_of(version, target));
    query_add_span(query, span);
    buffer_printf(&query->text, "}");
}

static void add_put(struct transaction *txn)
{
    struct write *write = write_of_size(1, random_scale(1, MIN(plan.value_bytes, VALUE_BYTES_MAX)));
    buffer_printf(&txn->query.text, "{\"key\":\"%s\",\"value\":\"%s\"%s}",
                  base64(model_keys[txn->next_key]), base64(write->value),
                  one_in(2) ? ",\"prev_kv\":true" : "");
    txn->puts[txn->next_key++] = write;
}

static void add_delete(struct transaction *txn)
{
    unsigned end = txn->next_key + (unsigned)random_scale(1, txn->end_key - txn->next_key);
    buffer_printf(&txn->query.text, "{%s", one_in(2) ? "\"prev_kv\":true," : "");
    query_add_span(&txn->query, (struct key_span){model_keys[txn->next_key],
                                                  end < MODEL_KEYS ? model_keys[end] : "m0"});
    buffer_printf(&txn->query.text, "}");
    for (; txn->next_key < end; txn->next_key++) {
        txn->deletes[txn->next_key] = true;
        ledger_allow_deletion(model_keys[txn->next_key], 1);
    }
}

static void add_transaction(struct transaction *txn, unsigned depth);

static void add_operation(struct transaction *txn, unsigned depth)
{
    struct buffer *text = &txn->query.text;
    if (depth < DEPTH_MAX && one_in(6)) {
        buffer_printf(text, "{\"request_txn\":");
        add_transaction(txn, depth + 1);
    } else if (txn->next_key == txn->end_key || one_in(3)) {
        buffer_printf(text, "{\"request_range\":");
        query_add_range(&txn->query);
    } else if (one_in(8)) {
        buffer_printf(text, "{\"request_delete_range\":");
        add_delete(txn);
    } else {
        buffer_printf(text, "{\"request_put\":");
        add_put(txn);
    }
    buffer_printf(text, "}");
}

static void add_transaction(struct transaction *txn, unsigned depth)
{
    struct buffer *text = &txn->query.text;
    buffer_printf(text, "{\"compare\":[");
    bool is_long = !depth && one_in(16);
    for (unsigned i = 0; is_long && i < LONG_COMPARES; i++)
        buffer_printf(text, "{\"key\":\"eA==\"},"); /* "x" is absent */
    for (uint64_t i = is_long + random_below(3); i--; buffer_printf(text, "%s", i ? "," : ""))
        add_compare(&txn->query);
    for (unsigned branch = 0; branch < 2; branch++) {
        buffer_printf(text, "],\"%s\":[", branch ? "failure" : "success");
        for (uint64_t i = random_below(4); i--; buffer_printf(text, "%s", i ? "," : ""))
            add_operation(txn, depth);
    }
    buffer_printf(text, "]}");
}

/* ---- responses ---- */

static bool holds_for(const cJSON *compare, const struct version *version)
{
    uint64_t target = number_of(compare, "target");
    int order = target == OF_VALUE ? strcmp(version->value, text_of_base64(compare, "value"))
                                   : ORDER_OF(target_of(version, target),
                                              number_of(compare, target_fields[target]));
    const bool results[RESULTS] = {!order, order > 0, order < 0, order != 0};
    return results[number_of(compare, "result")];
}

/* It must hold for each key of its range. Without any key, numbers are 0, and no value matches. */
static bool holds(const cJSON *compare, size_t position)
{
    struct records records = records_named_by(compare, position);
    bool result = records.count || (number_of(compare, "target") != OF_VALUE &&
                                    holds_for(compare, &(struct version){0}));
    for (size_t i = 0; i < records.count; i++)
        result = result && holds_for(compare, records.at[i]);
    return result;
}

static const struct version *take_change(struct transaction *txn, const char *key, bool is_put)
{
    const struct version *change = ledger_get(txn->position++);
    REQUIRE(change && change->revision == txn->revision && !strcmp(change->key, key) &&
                is_put == (change->kind == WATCH_PUT),
            "the transaction at revision %lu does not change %s", txn->revision, key);
    return change;
}

static void check_put(struct transaction *txn, const cJSON *request, const cJSON *response)
{
    const struct version *change = take_change(txn, text_of_base64(request, "key"), true);
    REQUIRE(!strcmp(change->value, text_of_base64(request, "value")), "%s gets another value",
            change->key);
    if (json_get(request, "prev_kv") && change->before->kind == WATCH_PUT)
        check_record(json_get(response, "prev_kv"), change->before, true);
    else
        REQUIRE(!json_get(response, "prev_kv"), "a put of %s has a previous value", change->key);
}

static void check_delete(struct transaction *txn, const cJSON *request, const cJSON *response)
{
    struct records records = records_named_by(request, txn->position);
    REQUIRE(number_of(response, "deleted") == records.count, "a delete of %zu keys counts %lu",
            records.count, number_of(response, "deleted"));
    for (size_t i = 0; i < records.count; i++)
        (void)take_change(txn, records.at[i]->key, false);
    check_records(json_get(response, "prev_kvs"),
                  json_get(request, "prev_kv") ? records : (struct records){0}, true);
}

static void check_read(struct transaction *txn, const cJSON *request, const cJSON *response)
{
    check_range(request, response, txn->position);
}

static void check_transaction(struct transaction *txn, const cJSON *request, const cJSON *response);

static const struct operation {
    const char *request, *response;
    void (*check)(struct transaction *txn, const cJSON *request, const cJSON *response);
} operations[] = {
    {"request_range", "response_range", check_read},
    {"request_put", "response_put", check_put},
    {"request_delete_range", "response_delete_range", check_delete},
    {"request_txn", "response_txn", check_transaction},
};

/* As in etcd, nested compares also see the state before the whole transaction. */
static void check_transaction(struct transaction *txn, const cJSON *request, const cJSON *response)
{
    const cJSON *each, *result = cJSON_GetArrayItem(json_get(response, "responses"), 0);
    bool succeeds = true;
    cJSON_ArrayForEach(each, json_get(request, "compare"))
    {
        succeeds = succeeds && holds(each, txn->begin);
    }
    REQUIRE(succeeds == cJSON_IsTrue(json_get(response, "succeeded")),
            "the transaction at revision %lu takes the wrong branch", txn->revision);
    cJSON_ArrayForEach(each, json_get(request, succeeds ? "success" : "failure"))
    {
        const struct operation *operation = operations;
        while (!json_get(each, operation->request))
            operation++;
        REQUIRE(json_get(result, operation->response), "a transaction lacks a %s",
                operation->response);
        operation->check(txn, each->child, json_get(result, operation->response));
        result = result->next;
    }
    REQUIRE(!result, "a transaction has further responses");
}

static void check_result(struct transaction *txn, struct client *client, bool has_writes)
{
    txn->revision = etcd_revision_of(client->json);
    txn->begin = txn->position = ledger_after(txn->revision - has_writes);
    check_revision(client, txn->revision, txn->query.is_stale && !has_writes);
    check_transaction(txn, txn->query.json, client->json);
    REQUIRE(txn->position == ledger_after(txn->revision),
            "the transaction at revision %lu makes further changes", txn->revision);
}

/* What it has not done by now, it never will. */
static void withdraw_rest(const struct transaction *txn)
{
    for (unsigned i = 0; i < MODEL_KEYS; i++) {
        if (txn->puts[i] && (!txn->revision || txn->puts[i]->revision != txn->revision))
            write_refuse(txn->puts[i]);
        if (txn->deletes[i] &&
            (!txn->revision || ledger_at(model_keys[i], txn->revision)->revision != txn->revision))
            ledger_allow_deletion(model_keys[i], -1);
    }
}

static void transact(struct client *client, bool may_write)
{
    unsigned first_key = (unsigned)random_below(MODEL_KEYS);
    struct transaction txn = {
        {.is_stale = one_in(4)}, first_key, may_write ? MODEL_KEYS : first_key};
    add_transaction(&txn, 0);
    client->old_revision = txn.next_key > first_key ? txn.query.oldest : 0;
    int result = query_send(&txn.query, client, "txn");
    if (result == 200)
        check_result(&txn, client, txn.next_key > first_key);
    if (result != UNKNOWN)
        withdraw_rest(&txn);
    cJSON_Delete(txn.query.json);
}

void transactions_round(struct client *client)
{
    if (one_in(4))
        ranges_read(client);
    else
        transact(client, !one_in(3));
}
