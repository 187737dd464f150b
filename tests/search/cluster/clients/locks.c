/* Each API has one lock, for which these clients compete. It has one holder at a time, whose fencing token is
 * higher than that of all earlier ones. A client that has left gets no lock, and one that keeps trying does. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>

/* A leader whose disk is slow may stay the leader. */
#define CLEANUP_US (300 * MS + 8 * plan.delay_us + 4 * latest_leader->machine->disk.sync_us)
#define ATTEMPTS_MAX 40u /* at nodes that must serve */

static struct holder {
    const struct client *client;
    uint64_t fence, until_us;
} holders[2]; /* by `is_etcd` */

/* A response may arrive after the lease has ended, and then promises nothing. */
static void hold(const struct client *client, const struct lease *lease, uint64_t fence)
{
    struct holder *holder = &holders[lease->is_etcd];
    if (now_us >= lease->until_us)
        return;
    REQUIRE(fence == holder->fence ? client == holder->client
                                   : fence > holder->fence && now_us >= holder->until_us,
            "%s holds the lock with the fence %lu, and %s with %lu", client->name, fence,
            holder->client->name, holder->fence);
    *holder = (struct holder){client, fence, lease->until_us};
}

/* The list has the same line for the lock as its own page. */
static void check_owner(struct client *client, const struct lease *lease, uint64_t fence)
{
    if (lease->is_etcd || ask(client, "200", one_in(3) ? "GET /locks" : "GET /locks/lock") != 200 ||
        now_us >= lease->until_us)
        return;
    const cJSON *owner = json_get(client->json, "owner");
    REQUIRE(number_of(owner, "lease") == lease->id && number_of(owner, "fence") == fence,
            "%s holds the lock with the fence %lu, but it is %s", client->name, fence,
            body_of(client));
}

static void work_and_release(struct client *client, struct lease *lease, uint64_t fence)
{
    int result = 200;
    for (hold(client, lease, fence); result != 404 && !one_in(3); client_pause())
        if ((result = lease_renew(client, lease)) == 200)
            hold(client, lease, fence);
    check_owner(client, lease, fence);
    if (one_in(8)) /* it dies */
        return;
    if (holders[lease->is_etcd].fence == fence)
        holders[lease->is_etcd].until_us = 0;
    if (!lease->is_etcd) {
        (void)ask(client, "200 404", "DELETE /locks/lock?lease=%lu", lease->id);
        lease->until_us = 0;
    }
    if (lease->is_etcd || one_in(2)) /* a second release changes nothing */
        (void)lease_revoke(client, lease);
}

/* Waits until the node should have removed a client that has left. False: that cannot be required, for example
 * because a response was on its way. A gRPC client drops such a response, so it knows that there was none only if
 * another client holds the lock. */
static bool await_cleanup(const struct client *client)
{
    pause_us(CLEANUP_US);
    return must_serve(client->node, client->sent_us) &&
           client->http.machine == client->node->machine && !client->http.status &&
           (client->http.carrier ? holders[true].client != client && now_us < holders[true].until_us
                                 : !client->http.stream->peer->unread_bytes);
}

/* A waiter that has left is noticed when its turn comes, and then owns the lock for a moment. Its lease then has no time
 * left, but may expire as late as any other. */
static bool is_lasting_owner(struct client *client, const char *label)
{
    uint64_t due_us = now_us + CLEANUP_US;
    for (unsigned seen = 0; seen < 2; pause_us(CLEANUP_US)) {
        if (ask(client, "200 404", "GET /locks/lock") != 200)
            return false;
        const cJSON *owner = json_get(client->json, "owner");
        if (strcmp(json_get_text(owner, "client"), label) != 0)
            return false;
        seen += json_get_number(owner, "remaining_s", 0) > 0 || lease_is_overdue(due_us);
    }
    return true;
}

/* Both return whether the client got the lock. */
static bool lock_with_http(struct client *client)
{
    struct lease lease = {.ttl_us = (1 + random_below(3)) * SECOND};
    char label[32], header[64] = "";
    bool retries = one_in(2);
    snprintf(label, sizeof(label), "c%u.", requests_count);
    if (retries)
        snprintf(header, sizeof(header), "\nIdempotency-Key: %s", label);
    lease.until_us = now_us + lease.ttl_us;
    int result;
    do {
        client->patience_us = one_in(3) ? random_scale(MS, SECOND) : 0;
        result = ask(client, "200 409 410", "POST /locks/lock?ttl=%lu&wait=2s&client=%s%s",
                     lease.ttl_us / SECOND, label, header);
    } while (result < 0 && retries && !one_in(4));
    lease.id = number_of(client->json, "lease");
    if (result == 200)
        work_and_release(client, &lease, number_of(client->json, "fence"));
    else if (result == UNKNOWN && !retries && await_cleanup(client))
        REQUIRE(!is_lasting_owner(client, label), "%s has left, but holds the lock", client->name);
    return result == 200;
}

/* The revision of the lock's key is the fencing token. */
static bool lock_with_etcd(struct client *client)
{
    struct lease lease = {.is_etcd = true};
    char key[32];
    if (!lease_grant(client, &lease))
        return false;
    snprintf(key, sizeof(key), "lock/%lx", lease.id);
    client->patience_us = one_in(3) ? random_scale(MS, SECOND) : 3 * SECOND;
    int result = ask(client, "200 404 500", "POST /v3/lock/lock\n\n{\"name\":\"%s\",\"lease\":%lu}",
                     base64("lock"), lease.id);
    const struct version *version = ledger_at(key, ANY_REVISION);
    REQUIRE(result != 200 || version->revision, "%s gets a lock without a key", client->name);
    REQUIRE(result <= 200 || now_us >= lease.until_us, "%s loses its session early", client->name);
    if (result == 200 && version->kind == WATCH_PUT)
        work_and_release(client, &lease, version->revision);
    else if (result == UNKNOWN && await_cleanup(client))
        REQUIRE(ledger_at(key, ANY_REVISION)->kind != WATCH_PUT, "%s has left, but %s stays",
                client->name, key);
    return result == 200;
}

void locks_round(struct client *client)
{
    bool (*lock)(struct client *) = one_in(2) ? lock_with_etcd : lock_with_http;
    for (unsigned attempts = 0; !lock(client) && now_us >= calm_since_us(); client_pause()) {
        attempts += must_serve(client->node, client->sent_us);
        REQUIRE(attempts < ATTEMPTS_MAX, "%s never gets the lock", client->name);
    }
}
