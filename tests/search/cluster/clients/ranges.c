#include "tests/search/cluster/clients/ranges.h"

#include <stdlib.h>
#include <sys/param.h>

enum { BY_KEY, BY_VERSION, BY_CREATION, BY_CHANGE, BY_VALUE, SORT_TARGETS };
enum { DESCEND = 2, SORT_ORDERS };

const char *const model_keys[MODEL_KEYS] = {
    "m/0/a", "m/0/b", "m/0/c", "m/0/d",   "m/1/a",   "m/1/b",   "m/1/c", "m/1/d",
    "m/2/a", "m/2/b", "m/2:c", "m/3/a/a", "m/3/a/b", "m/3/b/a", "m/4",   "m/5",
};

/* ---- requests ---- */

struct key_span random_span(void)
{
    static const struct key_span spans[] = {
        {"m/", "m0"}, {"m/", "m0"}, {"m/1/", "m/3/"}, {"r/", "r0"}, {"l", "m"}, {"old/", "old0"},
    };
    return one_in(5) ? (struct key_span){model_keys[random_below(MODEL_KEYS)]}
                     : spans[random_below(COUNT(spans))];
}

void query_add_span(struct query *query, struct key_span span)
{
    buffer_printf(&query->text, "\"key\":\"%s\"", base64(span.start));
    if (span.end)
        buffer_printf(&query->text, ",\"range_end\":\"%s\"", base64(span.end));
}

void query_add_range(struct query *query)
{
    static const char *const filters[] = {"min_mod", "max_mod", "min_create", "max_create"};
    struct buffer *text = &query->text;
    buffer_printf(text, "{\"serializable\":%s,", query->is_stale ? "true" : "false");
    query_add_span(query, random_span());
    if (one_in(8))
        buffer_printf(text, ",\"count_only\":true");
    else if (one_in(2))
        buffer_printf(text, ",\"limit\":%lu", random_scale(1, MODEL_KEYS));
    if (one_in(4))
        buffer_printf(text, ",\"keys_only\":true");
    if (one_in(2))
        buffer_printf(text, ",\"sort_target\":%lu", random_below(SORT_TARGETS));
    if (one_in(2))
        buffer_printf(text, ",\"sort_order\":%lu", random_below(SORT_ORDERS));
    if (one_in(4))
        buffer_printf(text, ",\"%s_revision\":%lu", filters[random_below(COUNT(filters))],
                      earlier_revision());
    if (one_in(6)) {
        uint64_t revision = earlier_revision();
        query->oldest = query->oldest ? MIN(query->oldest, revision) : revision;
        query->newest = MAX(query->newest, revision);
        buffer_printf(text, ",\"revision\":%lu", revision);
    }
    buffer_printf(text, "}");
}

int query_send(struct query *query, struct client *client, const char *method)
{
    buffer_append(&query->text, "", 1);
    query->json = cJSON_Parse((char *)query->text.bytes);
    client_may_leave_early(client);
    int result = ask(client, "200 400", "POST /v3/kv/%s\n\n%s", method, query->text.bytes);
    buffer_free(&query->text);
    if (result == 400 && strstr(body_of(client), "future revision"))
        REQUIRE(query->newest > floor_of(client, query->is_stale),
                "revision %lu is said to be in the future", query->newest);
    else if (result == 400)
        REQUIRE(strstr(body_of(client), "compacted") && query->oldest &&
                    may_be_gone(query->oldest, true),
                "a read of revision %lu fails with %s", query->oldest, body_of(client));
    return result == 400 ? NOT_DONE : result;
}

/* ---- responses ---- */

struct records records_named_by(const cJSON *request, size_t position)
{
    struct key_span span = {text_of_base64(request, "key")};
    if (json_get(request, "range_end"))
        span.end = text_of_base64(request, "range_end");
    return ledger_list(span, position);
}

void check_record(const cJSON *record, const struct version *version, bool has_value)
{
    REQUIRE(!strcmp(text_of_base64(record, "key"), version->key) &&
                !strcmp(text_of_base64(record, "value"), has_value ? version->value : "") &&
                number_of(record, "mod_revision") == version->revision &&
                number_of(record, "create_revision") == version->created &&
                number_of(record, "version") == version->count &&
                number_of(record, "lease") == version->lease,
            "a response has %.300s instead of %s of revision %lu", cJSON_PrintUnformatted(record),
            version->key, version->revision);
}

void check_records(const cJSON *list, struct records records, bool has_values)
{
    const cJSON *record = cJSON_GetArrayItem(list, 0);
    REQUIRE((size_t)cJSON_GetArraySize(list) == records.count,
            "a response has %d records instead of %zu", cJSON_GetArraySize(list), records.count);
    for (size_t i = 0; record; record = record->next)
        check_record(record, records.at[i++], has_values);
}

static bool is_within(uint64_t revision, const cJSON *request, const char *min, const char *max)
{
    return revision >= number_of(request, min) &&
           (!json_get(request, max) || revision <= number_of(request, max));
}

static int compare_records(const void *left, const void *right, void *request)
{
    const struct version *a = *(const struct version *const *)left;
    const struct version *b = *(const struct version *const *)right;
    const int orders[SORT_TARGETS] = {
        [BY_KEY] = strcmp(a->key, b->key),
        [BY_VERSION] = ORDER_OF(a->count, b->count),
        [BY_CREATION] = ORDER_OF(a->created, b->created),
        [BY_CHANGE] = ORDER_OF(a->revision, b->revision),
        [BY_VALUE] = strcmp(a->value, b->value),
    };
    int order = orders[number_of(request, "sort_target")];
    return !order ? orders[BY_KEY] : number_of(request, "sort_order") == DESCEND ? -order : order;
}

void check_range(const cJSON *request, const cJSON *response, size_t position)
{
    uint64_t revision = number_of(request, "revision"), limit = number_of(request, "limit");
    struct records all = records_named_by(request, revision ? ledger_after(revision) : position);
    struct records selected = {all.at};
    for (size_t i = 0; i < all.count && !json_get(request, "count_only"); i++)
        if (is_within(all.at[i]->revision, request, "min_mod_revision", "max_mod_revision") &&
            is_within(all.at[i]->created, request, "min_create_revision", "max_create_revision"))
            selected.at[selected.count++] = all.at[i];
    qsort_r(selected.at, selected.count, sizeof(void *), compare_records, (void *)request);
    bool has_more = limit && selected.count > limit;
    REQUIRE(number_of(response, "count") == all.count &&
                cJSON_IsTrue(json_get(response, "more")) == has_more,
            "a range of %zu keys, of which %zu match, has the count %lu or a wrong \"more\"",
            all.count, selected.count, number_of(response, "count"));
    selected.count = has_more ? limit : selected.count;
    check_records(json_get(response, "kvs"), selected, !json_get(request, "keys_only"));
}

void ranges_read(struct client *client)
{
    struct query query = {.is_stale = one_in(3)};
    query_add_range(&query);
    if (query_send(&query, client, "range") == 200) {
        uint64_t revision = etcd_revision_of(client->json);
        REQUIRE(revision >= query.newest, "a header is older than the revision that was read");
        if (query.is_stale &&
            query.newest) /* the header has the last revision that etcdd has seen */
            client_note_revision(client, revision);
        else
            check_revision(client, revision, query.is_stale);
        check_range(query.json, client->json, ledger_after(revision));
    }
    cJSON_Delete(query.json);
}
