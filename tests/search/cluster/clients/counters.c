/* Increments of a few counters, which all clients of this kind share. The amount identifies the write, so the
 * ledger notices an increment that is applied twice, or although it was refused. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"

#include <stdio.h>
#include <stdlib.h>

static constexpr unsigned ATTEMPTS_MAX = 6;

/* Only the second one gets a TTL. */
static const char *const keys[] = {COUNTER_PREFIX "total", COUNTER_PREFIX "window"};

static int send_increment(struct client *client, const char *key, long amount, const char *header,
                          bool is_txn)
{
    bool expires = key == keys[1];
    client->patience_us = one_in(4) ? random_scale(100, SECOND) : 0;
    return is_txn ? ask(client, "200",
                        "POST /txn%s\n\n{\"then\":[{\"increment\":{\"key\":\"%s\",\"by\":%ld%s}}]}",
                        header, key, amount, expires ? ",\"ttl\":2" : "")
                  : ask(client, "200", "POST /kv/%s?increment=%ld%s%s", key, amount,
                        expires ? "&ttl=2" : "", header);
}

static void check_response(struct client *client, const struct write *write, const char *key,
                           bool is_txn)
{
    const cJSON *result =
        json_get(cJSON_GetArrayItem(json_get(client->json, "results"), 0), "increment");
    const char *value = is_txn ? json_get_text(result, "value") : body_of(client);
    uint64_t revision = strtoull(http_header(&client->http, "X-Conure-Revision: "), nullptr, 10);
    const struct version *version = ledger_at(key, revision);
    REQUIRE(write->revision == revision && version->revision == revision &&
                strtol(value, nullptr, 10) == strtol(version->value, nullptr, 10),
            "an increment of revision %lu is acknowledged with %s", write->revision,
            body_of(client));
    client_note_revision(client, revision);
}

void counters_round(struct client *client)
{
    const char *key = keys[random_below(COUNT(keys))];
    struct write *write = write_of_size(1, 0);
    long amount = write_amount(write) * (one_in(2) ? 1 : -1);
    unsigned attempts = one_in(4) ? 1 : ATTEMPTS_MAX;
    bool is_txn = one_in(3);
    bool is_in_doubt = false;
    char header[64] = "";
    if (attempts > 1)
        (void)snprintf(header, sizeof(header), "\nIdempotency-Key: %s", write->value);
    while (attempts--) {
        int result = send_increment(client, key, amount, header, is_txn);
        if (result == 200 && is_in_doubt)
            goal_reach("an increment that is retried");
        if (result == 200) {
            check_response(client, write, key, is_txn);
            return;
        }
        is_in_doubt |= result == UNKNOWN;
    }
    if (!is_in_doubt)
        write_refuse(write);
}
