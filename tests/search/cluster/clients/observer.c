/* Watches the nodes as monitoring does. There is one cluster, with one leader in each term and one state hash at
 * each index (invariants 11 and 29). A node that cannot serve is not ready (invariant 28). */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#define TERMS_MAX 4096u
#define INDEXES_MAX 200000u

/* The first text stays, and all later ones must equal it. */
static bool agrees(char **known, const char *text)
{
    if (!*known && *text)
        *known = memory_copy_string(text);
    return !*text || !strcmp(*known, text);
}

bool observe_status(struct client *client)
{
    static char *cluster_id, *leaders[TERMS_MAX], *hashes[INDEXES_MAX];
    if (ask(client, "200", "GET /status") != 200)
        return false;
    const cJSON *status = client->json;
    unsigned node = client->node->number;
    uint64_t term = number_of(status, "term"), index = number_of(status, "applied_index");
    REQUIRE(term < TERMS_MAX && index < INDEXES_MAX, "n%u has term %lu and index %lu", node, term,
            index);
    REQUIRE(agrees(&cluster_id, json_get_text(status, "cluster_id")), "n%u has a second cluster",
            node);
    REQUIRE(agrees(&leaders[term], json_get_text(status, "leader_id")),
            "n%u knows a second leader in term %lu", node, term);
    REQUIRE(agrees(&hashes[index], json_get_text(status, "state_hash")),
            "n%u has another state hash at %lu", node, index);
    return true;
}

static bool is_ready(struct client *client, bool is_etcd)
{
    client->patience_us = SECOND;
    return ask(client, "200 503", is_etcd ? "GET /health" : "GET /readyz") == 200;
}

const char *write_probe(struct client *client, bool is_etcd)
{
    const char *value = write_new(1)->value;
    return (is_etcd
                ? ask(client, "200", "POST /v3/kv/put\n\n{\"key\":\"cHJvYmU=\",\"value\":\"%s\"}",
                      base64(value))
                : ask(client, "200", "PUT /kv/probe\n\n%s", value)) == 200
               ? value
               : NULL;
}

void observer_round(struct client *client)
{
    bool is_etcd = one_in(2);
    client->pinned = random_node();
    client->patience_us = SECOND;
    (void)observe_status(client);
    bool was_ready = is_ready(client, is_etcd);
    if (!was_ready && must_serve(client->node, client->sent_us)) {
        pause_us(plan.election_us); /* a leader with a slow disk may hand over at any time */
        REQUIRE(is_ready(client, is_etcd), "n%u is not ready with a healthy quorum",
                client->node->number);
    }
    if (!was_ready || !is_broken(client->node, client->sent_us))
        return;
    unsigned failures = 0;
    while (!write_probe(client, is_etcd) && is_ready(client, is_etcd))
        REQUIRE(++failures < 2, "n%u cannot serve, but stays ready", client->node->number);
}

/* gRPC's health service, as a call or as a stream. */
void observe_health(struct client *client)
{
    bool is_stream = one_in(2);
    bool has_response = is_stream
                            ? ask_stream(client, "200", "POST /v3/health/watch\n\n{}") == 200 &&
                                  http_continue(&client->http, now_us + PATIENCE_US)
                            : ask(client, "200", "POST /v3/health/check\n\n{}") == 200;
    REQUIRE(!must_serve(client->node, client->sent_us) ||
                (has_response && strstr(body_of(client), "\"SERVING\"")),
            "n%u has a healthy quorum, but reports %s", client->node->number, body_of(client));
    http_close(&client->http);
}
