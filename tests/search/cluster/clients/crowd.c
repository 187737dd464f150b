#include "tests/search/cluster/clients/crowd.h"

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <stdlib.h>

#define CLIENTS 12u /* that arrive together */
#define PREFIXES 4u
#define KEYS 48u /* of each prefix */
#define KEY "s%u/%02u"
#define SLOW_READER_BYTES 512u /* its socket takes the head of a response, and a few records */

/* All keys of a prefix have its value, and never change. */
static const struct write *contents[PREFIXES];

void crowd_prepare(void)
{
    struct client *client = client_new("crowd");
    for (unsigned prefix = 0; prefix < PREFIXES; prefix++) {
        struct buffer puts = {0};
        contents[prefix] = write_of_size(KEYS, 8);
        for (unsigned i = 0; i < KEYS; i++)
            buffer_printf(&puts, "%s{\"put\":{\"key\":\"" KEY "\",\"value\":\"%s\"}}", i ? "," : "",
                          prefix, i, contents[prefix]->value);
        REQUIRE(ask(client, "200", "POST /txn\n\n{\"then\":[%.*s]}", (int)puts.length,
                    puts.bytes) == 200,
                "the keys of the crowd are not written");
        buffer_free(&puts);
    }
}

/* ---- requests ---- */

static const char *text_in(const cJSON *record, const char *name, bool is_etcd)
{
    return is_etcd ? text_of_base64(record, name) : json_get_text(record, name);
}

static void get(struct client *client, struct crowd *crowd, bool is_etcd)
{
    unsigned prefix = (unsigned)random_below(PREFIXES);
    char key[16];
    (void)crowd;
    snprintf(key, sizeof(key), KEY, prefix, (unsigned)random_below(KEYS));
    int result = is_etcd ? ask(client, "200", "POST /v3/kv/range\n\n{\"key\":\"%s\"}", base64(key))
                         : ask(client, "200 404", "GET /kv/%s", key);
    if (result < 0)
        return;
    const cJSON *record = cJSON_GetArrayItem(json_get(client->json, "kvs"), 0);
    const char *value = is_etcd ? text_of_base64(record, "value") : body_of(client);
    REQUIRE(!strcmp(value, contents[prefix]->value), "a get of %s returns %.20s instead of %s", key,
            value, contents[prefix]->value);
}

static void check_record(const cJSON *record, unsigned prefix, unsigned position, bool is_etcd)
{
    char key[16];
    snprintf(key, sizeof(key), KEY, prefix, position);
    REQUIRE(!strcmp(text_in(record, "key", is_etcd), key) &&
                !strcmp(text_in(record, "value", is_etcd), contents[prefix]->value),
            "a list returns %s = %.20s instead of %s", text_in(record, "key", is_etcd),
            text_in(record, "value", is_etcd), key);
}

/* A list may break off, so its records are checked as far as they have arrived. */
static void check_list(const struct client *client, unsigned prefix, bool is_etcd)
{
    const char *at = is_etcd ? strchr(body_of(client), '[') : body_of(client);
    unsigned count = 0;
    for (cJSON *record; at && (at = strstr(at, "{\"key\":")); cJSON_Delete(record)) {
        if (!(record = cJSON_ParseWithOpts(at, &at, false)))
            break;
        check_record(record, prefix, count++, is_etcd);
    }
    REQUIRE(count == KEYS || !client->http.is_complete, "a list returns %u of %u keys", count,
            KEYS);
    if (count && count < KEYS)
        goal_reach(is_etcd ? "a range of etcd that breaks off" : "a list that breaks off");
}

static void list(struct client *client, struct crowd *crowd, bool is_etcd)
{
    unsigned prefix = (unsigned)random_below(PREFIXES);
    bool is_slow = !one_in(4);
    char first[8], end[8];
    snprintf(first, sizeof(first), "s%u/", prefix);
    snprintf(end, sizeof(end), "s%u0", prefix);
    if (is_slow) {
        client->grpc_percent = 0;
        client->http.buffer_bytes = SLOW_READER_BYTES;
    }
    int result = is_etcd ? ask_stream(client, "200",
                                      "POST /v3/kv/range\n\n{\"key\":\"%s\",\"range_end\":\"%s\"}",
                                      base64(first), base64(end))
                         : ask_stream(client, "200", "GET /kv?prefix=%s", first);
    if (result != 200)
        return;
    while (is_slow && !crowd->may_read_on)
        wait_on(&crowd->may_read_on, NEVER);
    pause_us(is_slow ? random_below(20 * MS) : 0);
    for (uint64_t until_us = now_us + PATIENCE_US; http_continue(&client->http, until_us);)
        continue;
    http_close(&client->http);
    trace(client->name, "<- %.400s", body_of(client));
    check_list(client, prefix, is_etcd);
}

static void put(struct client *client, struct crowd *crowd, bool is_etcd)
{
    struct write *write = write_new(1);
    int result = is_etcd
                     ? ask(client, "200", "POST /v3/kv/put\n\n{\"key\":\"%s\",\"value\":\"%s\"}",
                           base64("crowd"), base64(write->value))
                     : ask(client, "200", "PUT /kv/crowd\n\n%s", write->value);
    (void)crowd;
    if (result == NOT_DONE)
        write_refuse(write);
    if (result != 200)
        return;
    uint64_t revision = is_etcd
                            ? etcd_revision_of(client->json)
                            : strtoull(http_header(&client->http, "X-Conure-Revision: "), NULL, 10);
    REQUIRE(revision == write->revision, "%.12s is acknowledged at revision %lu, but has %lu",
            write->value, revision, write->revision);
}

/* ---- the clients ---- */

static void *run_client(void *context)
{
    static void (*const requests[])(struct client *, struct crowd *, bool) = {get, list, put};
    struct crowd *crowd = context;
    struct client *client = client_new("crowd");
    bool is_etcd = random_below(100) < crowd->etcd_percent;
    client->pinned = crowd->node;
    client->grpc_percent = plan.grpc_percent;
    pause_us(random_below(MS));
    requests[random_below(COUNT(requests) - crowd->only_reads)](client, crowd, is_etcd);
    crowd->count--;
    wake(crowd);
    return NULL;
}

void crowd_grow(struct crowd *crowd)
{
    for (unsigned i = 0; i < CLIENTS; i++, crowd->count++)
        task_start(NULL, run_client, crowd);
}

void crowd_await_end(struct crowd *crowd)
{
    crowd->may_read_on = true;
    wake(&crowd->may_read_on);
    while (crowd->count)
        wait_on(crowd, NEVER);
}
