/* As etcd's client does, this one renews several leases on one gRPC stream, without waiting for responses. Each
 * renewal gets one response, in the order of the requests, with the id and the TTL of its own lease. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/grpc/gateway.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>

#define LEASES 3u
#define RENEWALS_MAX 12u
#define NEVER_GRANTED (UINT64_C(1) << 41)

struct renewals {
    struct client *client;
    struct lease leases[LEASES]; /* the first one does not exist */
    struct renewal {
        struct lease *lease;
        uint64_t sent_us;
    } each[RENEWALS_MAX];
    unsigned sent_count, answered_count;
};

/* The text is valid until the next call. */
static const char *next_request(struct renewals *renewals)
{
    static char text[32];
    struct lease *lease = &renewals->leases[random_below(LEASES)];
    renewals->each[renewals->sent_count++] = (struct renewal){lease, now_us};
    snprintf(text, sizeof(text), "{\"ID\":%lu}", lease->id);
    return text;
}

static void take_response(struct renewals *renewals, const cJSON *response)
{
    REQUIRE(renewals->answered_count < renewals->sent_count, "a renewal has two responses");
    const struct renewal *renewal = &renewals->each[renewals->answered_count++];
    struct lease *lease = renewal->lease;
    uint64_t id = number_of(response, "ID"), ttl_us = number_of(response, "TTL") * SECOND;
    REQUIRE(id == lease->id && (ttl_us ? ttl_us == lease->ttl_us : now_us >= lease->until_us),
            "a renewal of the lease %lu gets the lease %lu with a TTL of %lu us", lease->id, id,
            ttl_us);
    if (ttl_us)
        lease->until_us = renewal->sent_us + ttl_us;
    if (renewals->sent_count > renewals->answered_count)
        goal_reach("several renewals in flight on a stream");
}

/* False: the stream has ended with an error. */
static bool receive_until(struct renewals *renewals, uint64_t until_us)
{
    bool has_failed = false;
    while (http_continue(&renewals->client->http, until_us)) {
        cJSON *line = client_take_line(renewals->client);
        if (json_get(line, "result"))
            take_response(renewals, json_get(line, "result"));
        has_failed = json_get(line, "error");
        cJSON_Delete(line);
    }
    return !has_failed && (now_us >= until_us || renewals->client->http.is_complete);
}

/* The server ends the stream when the client has ended its side, and has all responses. */
static bool renew_all(struct renewals *renewals)
{
    struct http *http = &renewals->client->http;
    for (unsigned left = 1 + (unsigned)random_below(RENEWALS_MAX - 1); left--;) {
        if (!receive_until(renewals, now_us + random_scale(10, SECOND)))
            return false;
        REQUIRE(!http->is_complete, "a stream of renewals ends by itself");
        grpc_send(http, next_request(renewals), !left);
    }
    if (!receive_until(renewals, now_us + PATIENCE_US) || !http->is_complete)
        return false;
    REQUIRE(renewals->answered_count == renewals->sent_count, "a renewal has no response");
    return true;
}

void keep_alives_round(struct client *client)
{
    struct renewals renewals = {client, {{.id = NEVER_GRANTED}}};
    for (unsigned i = 1; i < LEASES; i++) {
        renewals.leases[i].is_etcd = true;
        if (!lease_grant(client, &renewals.leases[i]))
            return;
    }
    /* A leader whose disk is slow may hand over at any time. */
    bool has_slow_leader = latest_leader->machine->disk.sync_us > plan.sync_us;
    if (ask_stream(client, "200", "POST /v3/lease/keepalive\n\n%s", next_request(&renewals)) == 200)
        REQUIRE(renew_all(&renewals) || has_slow_leader ||
                    !must_serve(client->node, client->sent_us),
                "n%u does not renew leases with a healthy quorum", client->node->number);
    http_close(&client->http);
}
