/* What administrators and monitoring ask of etcd's port. Alarms need a cause, hashes and metrics describe one state of
 * the ledger, and an invalid request gets its error on every node. */
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdlib.h>

#define REVISIONS_MAX 200000u

/* A refused write raises NOSPACE until a client disarms it. */
static void list_alarms(struct client *client)
{
    const cJSON *alarm;
    if (ask(client, "200", "POST /v3/maintenance/alarm\n\n{\"action\":\"%s\"}",
            one_in(2) ? "GET" : "DEACTIVATE") != 200)
        return;
    cJSON_ArrayForEach(alarm, json_get(client->json, "alarms"))
    {
        REQUIRE(!strcmp(json_get_text(alarm, "alarm"), "NOSPACE")
                    ? is_excused_since(WAS_FULL | WAS_DEAD, 0) || ledger_was_at_quota(0)
                    : is_excused_since(MAY_REPAIR, client->sent_revision),
                "n%u has an alarm without a cause: %s", client->node->number, body_of(client));
    }
}

static void compare_hashes(struct client *client)
{
    static uint32_t hashes[REVISIONS_MAX];
    for (unsigned i = 0; i < 2; i++) {
        if (ask(client, "200", "POST /v3/maintenance/hash\n\n{}") != 200)
            return;
        uint64_t revision = number_of(client->json, "hash_revision");
        uint32_t hash = (uint32_t)number_of(client->json, "hash");
        REQUIRE(revision < REVISIONS_MAX && (!hashes[revision] || hashes[revision] == hash),
                "n%u has another hash at revision %lu", client->node->number, revision);
        hashes[revision] = hash;
    }
}

static const char *sample_of(const struct client *client, const char *name)
{
    const char *line = strstr(body_of(client), name);
    return line ? line + strlen(name) : NULL;
}

static void scrape(struct client *client)
{
    if (ask(client, "200", "GET /metrics") != 200)
        return;
    const char *revision = sample_of(client, "\netcd_debugging_mvcc_current_revision ");
    const char *keys = sample_of(client, "\netcd_debugging_mvcc_keys_total ");
    REQUIRE(revision || !must_serve(client->node, client->sent_us),
            "n%u has no metrics of its store", client->node->number);
    if (revision)
        REQUIRE(keys && strtoul(keys, NULL, 10) ==
                            ledger_list((struct key_span){"", "\x7f"},
                                        ledger_after(strtoull(revision, NULL, 10)))
                                .count,
                "n%u counts %.8s keys at revision %.8s", client->node->number, keys, revision);
}

/* A node that must serve passes these checks, even while its leader hands over. */
static void probe(struct client *client)
{
    static const char *const targets[] = {"/livez?verbose", "/readyz/data_corruption",
                                          "/readyz?exclude=linearizable_read",
                                          "/health?serializable=true&exclude=NOSPACE"};
    (void)ask(client, "200", "GET %s", targets[random_below(COUNT(targets))]);
}

/* No write of the ledger has the value "x", so none of these may be applied. */
static void be_refused(struct client *client)
{
#define PUT "{\"request_put\":{\"key\":\"eA==\",\"value\":\"eA==\"}}"
    static const struct {
        const char *request, *error;
    } refusals[] = {
        {"kv/range\n\n{}", "key is not provided"},
        {"kv/range\n\n{\"key\":\"eA==\",\"revision\":1000000000}", "future revision"},
        {"kv/range\n\n{\"key\":\"eA==\",\"sort_order\":7}", "invalid sort option"},
        {"kv/put\n\n{\"key\":\"eA==\",\"value\":\"eA==\",\"ignore_value\":true}",
         "value is provided"},
        {"kv/put\n\n{\"key\":\"eA==\",\"value\":\"eA==\",\"ignore_lease\":true}", "key not found"},
        {"kv/txn\n\n{\"success\":[" PUT ",{\"request_txn\":{\"failure\":[" PUT "]}}]}",
         "duplicate key"},
        {"kv/txn\n\n{\"success\":[" PUT
         ",{\"request_range\":{\"key\":\"eA==\",\"revision\":1000000000}}]}",
         "future revision"},
        {"kv/compaction\n\n{\"revision\":1000000000}", "future revision"},
        {"lease/grant\n\n{\"TTL\":1000000000}", "too large lease TTL"},
        {"maintenance/hash\n\n{\"revision\":1000000000}", "future revision"},
        {"auth/role/get\n\n{\"role\":\"x\"}", "role name not found"},
        {"auth/user/delete\n\n{\"name\":\"x\"}", "user name not found"},
    };
    uint64_t i = random_below(COUNT(refusals));
    if (ask(client, "400", "POST /v3/%s", refusals[i].request) == 400)
        REQUIRE(strstr(body_of(client), refusals[i].error), "%s fails with %s", refusals[i].request,
                body_of(client));
}

void maintenance_round(struct client *client)
{
    static void (*const requests[])(struct client *) = {list_alarms, compare_hashes, scrape, probe,
                                                        be_refused};
    client->uses_etcd_port = true;
    requests[random_below(COUNT(requests))](client);
    pause_us(random_below(SECOND));
}
