/* A lease never expires early (invariant 23), and not much too late while a quorum is healthy. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <sys/param.h>

#define LATE_US_MAX (SECOND + 2 * plan.election_us)

static int note_result(struct client *client, struct lease *lease, int result)
{
    REQUIRE(result != 404 || now_us >= lease->until_us, "%s loses the lease %lu %lu us early",
            client->name, lease->id, lease->until_us - now_us);
    lease->is_in_doubt |= result == UNKNOWN;
    return result;
}

/* An etcd client chooses the id, unless the lease has one. */
bool lease_grant(struct client *client, struct lease *lease)
{
    uint64_t id = lease->id ? lease->id : 1 + random_below(1ull << 40), ttl_s = 1 + random_below(3);
    int result = lease->is_etcd ? ask(client, "200",
                                      "POST /v3/lease/grant\n\n{\"ID\":%lu,\"TTL\":%lu}", id, ttl_s)
                                : ask(client, "200", "POST /leases?ttl=%lu", ttl_s);
    lease->id = number_of(client->json, lease->is_etcd ? "ID" : "id");
    lease->ttl_us = ttl_s * SECOND;
    lease->until_us = client->sent_us + lease->ttl_us;
    return result == 200;
}

int lease_renew(struct client *client, struct lease *lease)
{
    int result = lease->is_etcd
                     ? ask(client, "200", "POST /v3/lease/keepalive\n\n{\"ID\":%lu}", lease->id)
                     : ask(client, "200 404", "POST /leases/%lu", lease->id);
    const cJSON *response = json_get(client->json, "result");
    if (lease->is_etcd && result == 200)
        result = !response ? UNKNOWN : json_get(response, "TTL") ? 200 : 404;
    if (result == 200)
        lease->until_us = client->sent_us + lease->ttl_us;
    return note_result(client, lease, result);
}

int lease_revoke(struct client *client, struct lease *lease)
{
    return note_result(
        client, lease,
        lease->is_etcd ? ask(client, "200 404", "POST /v3/lease/revoke\n\n{\"ID\":%lu}", lease->id)
                       : ask(client, "200 404", "DELETE /leases/%lu", lease->id));
}

/* The ledger shows when the key of the lease was deleted. */
static bool has_expired(const struct lease *lease, const char *key)
{
    const struct version *version = ledger_at(key, ANY_REVISION);
    bool is_deleted = version->revision && version->kind != WATCH_PUT;
    REQUIRE(!is_deleted || version->applied_us >= lease->until_us, "%s expires %lu us early", key,
            lease->until_us - version->applied_us);
    return is_deleted;
}

/* Often just before or after the end. */
static void pause_within(const struct lease *lease)
{
    uint64_t left_us = lease->until_us - MIN(now_us, lease->until_us);
    uint64_t near_us = left_us + random_below(20 * MS + 4 * plan.delay_us);
    pause_us(one_in(2) ? random_below(lease->ttl_us) : near_us - MIN(near_us, 10 * MS));
}

static void await_expiry(const struct lease *lease, const char *key)
{
    uint64_t since_us = now_us, until_us = now_us + lease->ttl_us + LATE_US_MAX;
    while (!has_expired(lease, key) && now_us < until_us)
        pause_us(100 * MS);
    REQUIRE(has_expired(lease, key) || lease->is_in_doubt || since_us < calm_since_us(),
            "%s outlives its lease with a healthy quorum", key);
}

/* Returns whether the id is free again, and no request for it is on its way. */
static bool use_lease(struct client *client, struct lease *lease)
{
    struct write *write = write_new(1);
    char key[16];
    snprintf(key, sizeof(key), "l/%.8s", write->value);
    int result =
        lease->is_etcd
            ? ask(client, "200 404",
                  "POST /v3/kv/put\n\n{\"key\":\"%s\",\"value\":\"%s\",\"lease\":%lu}", base64(key),
                  base64(write->value), lease->id)
            : ask(client, "200 404", "PUT /kv/%s?lease=%lu\n\n%s", key, lease->id, write->value);
    bool has_key = note_result(client, lease, result) == 200;
    while (result != 404 && !one_in(3)) {
        pause_within(lease);
        result = lease_renew(client, lease);
        (void)has_expired(lease, key);
    }
    if (has_key && one_in(3))
        await_expiry(lease, key);
    else
        pause_within(lease);
    (void)has_expired(lease, key);
    result = lease_revoke(client, lease);
    if (result > 0 && has_key)
        ledger_check_read(key, NULL, 0, ledger_revision(), ANY_REVISION);
    return result > 0 && !lease->is_in_doubt;
}

void leases_round(struct client *client)
{
    struct lease lease = {.is_etcd = !one_in(3)};
    while (lease_grant(client, &lease) && use_lease(client, &lease) && lease.is_etcd && !one_in(3))
        continue;
}
