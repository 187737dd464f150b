/* Writes, transactions and reads of a few keys, which all clients of this kind share. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define ATTEMPTS_MAX 6u

static const char *const keys[] = {"r/0", "r/1", "r/2", "r/3", "r/4", "r/5"};
static const struct key_range all_keys = {"r/", keys, COUNT(keys)};
static uint64_t compacted_revision; /* the newest that a client has asked for */

static const char *random_key(void)
{
    return keys[random_below(COUNT(keys))];
}

static uint64_t header_revision(const struct client *client, const char *name)
{
    return strtoull(http_header(&client->http, name), NULL, 10);
}

/* ---- writes ---- */

/* `sent_revision` is that of the first attempt, and `revision` is 0 if the condition has failed. */
static void check_write(struct client *client, struct write *write, const char *key, int result,
                        uint64_t sent_revision, uint64_t revision)
{
    if (result == UNKNOWN)
        return;
    if (result == NOT_DONE || !revision)
        write_refuse(write);
    if (result == NOT_DONE)
        return;
    if (!revision) {
        const struct version *now = ledger_at(key, ANY_REVISION);
        REQUIRE(now->revision > sent_revision ||
                    write->expected != (now->kind == WATCH_PUT ? now->revision : 0),
                "the condition of %.12s holds, but is said to fail", write->value);
        return;
    }
    REQUIRE(write->revision == revision && write->applied == write->keys &&
                revision > sent_revision,
            "%.12s is acknowledged at revision %lu, but has %lu", write->value, revision,
            write->revision);
    client_note_revision(client, revision);
}

/* It expects a recent version of the key, which may still be the current one. */
static struct write *conditional_write(const char *key, unsigned keys_count)
{
    struct write *write = write_new(keys_count);
    const struct version *version = ledger_at(key, ledger_revision() - random_below(3));
    write->expected = version->kind == WATCH_PUT ? version->revision : 0;
    return write;
}

/* With an Idempotency-Key, it is repeated until a node knows the result. */
static void put(struct client *client)
{
    const char *key = random_key();
    struct write *write = one_in(2) ? write_new(1) : conditional_write(key, 1);
    char headers[96] = "";
    uint64_t sent_revision = ledger_revision();
    unsigned attempts = one_in(2) ? ATTEMPTS_MAX : 1;
    int length = attempts > 1 ? sprintf(headers, "\nIdempotency-Key: %.16s", write->value) : 0;
    if (write->expected != ANY_REVISION)
        sprintf(headers + length, write->expected ? "\nIf-Match: \"%lu\"" : "\nIf-None-Match: *",
                write->expected);
    int result = NOT_DONE;
    for (bool is_in_doubt = false; result < 0 && attempts--; is_in_doubt = result == UNKNOWN) {
        client->patience_us = one_in(4) ? random_scale(100, SECOND) : 0;
        result = ask(client, "200 412", "PUT /kv/%s%s\n\n%s", key, headers, write->value);
        result = result == NOT_DONE && is_in_doubt ? UNKNOWN : result;
    }
    check_write(client, write, key, result, sent_revision,
                result == 200 ? header_revision(client, "X-Conure-Revision: ") : 0);
}

static void transact(struct client *client)
{
    uint64_t first = random_below(COUNT(keys) - 1);
    const char *key = keys[first], *other = keys[first + 1];
    struct write *write = conditional_write(key, 2);
    bool is_etcd = one_in(2);
    char compare[48];
    snprintf(compare, sizeof(compare), write->expected ? "\"revision\":%lu" : "\"exists\":false",
             write->expected);
    int result = is_etcd
                     ? ask(client, "200",
                           "POST /v3/kv/txn\n\n{\"compare\":[{\"key\":\"%1$s\",\"target\":\"MOD\","
                           "\"mod_revision\":%2$lu}],\"success\":["
                           "{\"request_put\":{\"key\":\"%1$s\",\"value\":\"%4$s\"}},"
                           "{\"request_put\":{\"key\":\"%3$s\",\"value\":\"%4$s\"}}]}",
                           base64(key), write->expected, base64(other), base64(write->value))
                     : ask(client, "200",
                           "POST /txn\n\n{\"if\":[{\"key\":\"%1$s\",%2$s}],\"then\":["
                           "{\"put\":{\"key\":\"%1$s\",\"value\":\"%4$s\"}},"
                           "{\"put\":{\"key\":\"%3$s\",\"value\":\"%4$s\"}}]}",
                           key, compare, other, write->value);
    uint64_t revision =
        is_etcd ? etcd_revision_of(client->json) : number_of(client->json, "revision");
    check_write(client, write, key, result, client->sent_revision,
                cJSON_IsTrue(json_get(client->json, "succeeded")) ? revision : 0);
}

static void erase(struct client *client)
{
    const char *key = random_key();
    bool is_etcd = one_in(2);
    ledger_allow_deletion(key, 1);
    int result =
        is_etcd ? ask(client, "200", "POST /v3/kv/deleterange\n\n{\"key\":\"%s\"}", base64(key))
                : ask(client, "200", "DELETE /kv/%s", key);
    if (result == 200)
        ledger_check_read(key, NULL, 0, client->sent_revision, ANY_REVISION);
    uint64_t revision =
        is_etcd ? etcd_revision_of(client->json) : header_revision(client, "X-Conure-Revision: ");
    if (result == NOT_DONE || (result == 200 && ledger_at(key, revision)->revision != revision))
        ledger_allow_deletion(key, -1);
}

static int ask_etcd_for_range(struct client *client, const char *method,
                              const struct key_range *range)
{
    return ask(client, "200", "POST /v3/kv/%s\n\n{\"key\":\"%s\",\"range_end\":\"%s\"}", method,
               base64(range->prefix), base64((char[]){*range->prefix, '/' + 1, 0}));
}

/* All keys are absent at one revision, and the response counts those that were not. */
bool range_erase(struct client *client, const struct key_range *range)
{
    bool is_etcd = one_in(2);
    for (unsigned i = 0; i < range->count; i++)
        ledger_allow_deletion(range->keys[i], 1);
    int result = is_etcd ? ask_etcd_for_range(client, "deleterange", range)
                         : ask(client, "200", "DELETE /kv?prefix=%s", range->prefix);
    uint64_t revision =
        is_etcd ? etcd_revision_of(client->json) : number_of(client->json, "revision");
    uint64_t deleted = 0;
    for (unsigned i = 0; i < range->count && result != UNKNOWN; i++) {
        if (result == 200)
            ledger_check_read(range->keys[i], NULL, 0, revision, revision);
        if (result == 200 && ledger_at(range->keys[i], revision)->revision == revision)
            deleted++;
        else
            ledger_allow_deletion(range->keys[i], -1);
    }
    REQUIRE(result != 200 ||
                (revision > client->sent_revision && deleted == number_of(client->json, "deleted")),
            "a range delete of %lu keys responds with %s", deleted, body_of(client));
    if (deleted > 1)
        goal_reach("a range delete of several keys");
    return result == 200;
}

static void erase_all(struct client *client)
{
    (void)range_erase(client, &all_keys);
}

/* ---- reads ---- */

uint64_t floor_of(const struct client *client, bool is_stale)
{
    return !is_stale                       ? client->sent_revision
           : client_sees_new_epoch(client) ? 0
                                           : client->shown_revision;
}

void check_revision(struct client *client, uint64_t revision, bool is_stale)
{
    REQUIRE(revision >= floor_of(client, is_stale), "a %s read at n%u shows revision %lu after %lu",
            is_stale ? "stale" : "linearizable", client->node->number, revision,
            floor_of(client, is_stale));
    client_note_revision(client, revision);
}

static void check_http_get(struct client *client, const char *key, uint64_t first, uint64_t last)
{
    ledger_check_read(key, client->http.status == 200 ? body_of(client) : NULL,
                      header_revision(client, "X-Conure-Revision: "), first, last);
}

static void check_etcd_get(struct client *client, const char *key, uint64_t revision)
{
    const cJSON *record = cJSON_GetArrayItem(json_get(client->json, "kvs"), 0);
    ledger_check_read(key, record ? text_of_base64(record, "value") : NULL,
                      number_of(record, "mod_revision"), revision, revision);
}

static void get(struct client *client)
{
    const char *key = random_key();
    bool is_stale = one_in(2);
    if (one_in(2)) {
        if (ask(client, "200 404", "GET /kv/%s%s", key, is_stale ? "?stale=true" : "") > 0)
            check_http_get(client, key, floor_of(client, is_stale), ANY_REVISION);
        if (is_stale && client->http.status == 200)
            check_revision(client, header_revision(client, "X-Conure-Applied-Index: "), true);
    } else if (one_in(4)) { /* etcd's clients take a revision from the header of any response */
        /* The list's header promises only that the next read shows its revision. */
        bool is_status = one_in(2);
        if (ask(client, "200", "POST /v3/%s\n\n{}",
                is_status ? "maintenance/status" : "cluster/member/list") != 200)
            return;
        if (is_status)
            check_revision(client, etcd_revision_of(client->json), true);
        client_note_revision(client, etcd_revision_of(client->json));
    } else if (ask(client, "200", "POST /v3/kv/range\n\n{\"key\":\"%s\",\"serializable\":%s}",
                   base64(key), is_stale ? "true" : "false") == 200) {
        check_revision(client, etcd_revision_of(client->json), is_stale);
        check_etcd_get(client, key, etcd_revision_of(client->json));
    }
}

bool keys_list(struct client *client, bool is_stale, uint64_t at_revision)
{
    cJSON *lines[COUNT(keys) + 1] = {0};
    unsigned count = 0, used = 0;
    int result = ask(client, "200 410", "GET /kv?prefix=r/&%s=%lu", at_revision ? "at" : "stale",
                     at_revision ? at_revision : is_stale);
    REQUIRE(result != 410 || (at_revision && may_be_gone(at_revision, false)), "a list is gone");
    if (result != 200)
        return false;
    for (const char *at = body_of(client); count < COUNT(lines) && *at == '{'; at++)
        lines[count++] = cJSON_ParseWithOpts(at, &at, false);
    REQUIRE(count && json_get(lines[count - 1], "count"), "a list has no summary");
    uint64_t revision = number_of(lines[count - 1], "revision");
    if (at_revision) /* each node serves it, whatever its follower_mode */
        REQUIRE(revision == at_revision && client->http.machine == client->node->machine,
                "n%u does not list revision %lu", client->node->number, at_revision);
    else
        check_revision(client, revision, is_stale);
    for (unsigned i = 0; i < COUNT(keys); i++) {
        const cJSON *line =
            !strcmp(json_get_text(lines[used], "key"), keys[i]) ? lines[used++] : NULL;
        ledger_check_read(keys[i], json_get_text_or(line, "value", NULL),
                          number_of(line, "revision"), revision, revision);
    }
    REQUIRE(used == count - 1, "a list has further keys");
    while (count)
        cJSON_Delete(lines[--count]);
    return true;
}

void range_read_with_etcd(struct client *client, const struct key_range *range)
{
    if (ask_etcd_for_range(client, "range", range) != 200)
        return;
    uint64_t revision = etcd_revision_of(client->json);
    const cJSON *next = cJSON_GetArrayItem(json_get(client->json, "kvs"), 0);
    check_revision(client, revision, false);
    for (unsigned i = 0; i < range->count; i++) {
        bool is_listed = next && !strcmp(text_of_base64(next, "key"), range->keys[i]);
        ledger_check_read(range->keys[i], is_listed ? text_of_base64(next, "value") : NULL,
                          number_of(next, "mod_revision"), revision, revision);
        next = is_listed ? next->next : next;
    }
    REQUIRE(!next, "a range has further keys");
}

uint64_t earlier_revision(void)
{
    return ledger_revision() - random_scale(1, ledger_revision()) + 1;
}

static void list(struct client *client)
{
    bool is_stale = one_in(2);
    if (one_in(4))
        range_read_with_etcd(client, &all_keys);
    else
        (void)keys_list(client, is_stale, one_in(3) ? earlier_revision() : 0);
}

/* ---- the history ---- */

/* A full disk drops history, and passes that on in snapshots. A damaged page of it counts as gone.
 * Half of the age allows for inexact times. */
bool may_be_gone(uint64_t revision, bool is_etcd)
{
    const struct version *next = ledger_get(ledger_after(revision));
    return (plan.history_bytes && ledger_history_bytes(revision) > plan.history_bytes) ||
           is_excused_since(WAS_FULL | HAD_BAD_STORE, revision) ||
           (is_etcd && revision < compacted_revision) ||
           (plan.history_age_us && next &&
            (is_excused_since(HAD_WRONG_CLOCK, revision) ||
             now_us > next->proposed_us + plan.history_age_us / 2));
}

static void get_earlier(struct client *client)
{
    const char *key = random_key();
    uint64_t revision = earlier_revision();
    bool is_etcd = one_in(2);
    int result =
        is_etcd ? ask(client, "200 400", "POST /v3/kv/range\n\n{\"key\":\"%s\",\"revision\":%lu}",
                      base64(key), revision)
                : ask(client, "200 404 410", "GET /kv/%s?at=%lu", key, revision);
    if (result == 400 || result == 410)
        REQUIRE(may_be_gone(revision, is_etcd), "revision %lu is gone too early", revision);
    else if (result > 0 && is_etcd)
        check_etcd_get(client, key, revision);
    else if (result > 0)
        check_http_get(client, key, revision, revision);
}

static void compact(struct client *client)
{
    uint64_t revision = earlier_revision();
    compacted_revision = MAX(compacted_revision, revision);
    (void)ask(client, "200 400", "POST /v3/kv/compaction\n\n{\"revision\":%lu}", revision);
}

void keys_round(struct client *client)
{
    static const struct {
        void (*run)(struct client *client);
        unsigned percent;
    } requests[] = {{put, 28},    {transact, 15},   {erase, 5}, {erase_all, 1},
                    {get, 20},    {lists_read, 10}, {list, 9},  {get_earlier, 10},
                    {compact, 1}, {backups_take, 1}};
    uint64_t percent = random_below(100);
    unsigned i = 0;
    while (percent >= requests[i].percent)
        percent -= requests[i++].percent;
    requests[i].run(client);
}
