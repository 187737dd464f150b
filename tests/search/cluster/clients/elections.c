/* etcd's elections. The leader is the candidate whose key is the oldest, so the ledger knows it at each revision. Only
 * that candidate wins a campaign, only an existing key takes a new value, and observers learn of each lasting leader. */
#include "tests/search/cluster/clients/ranges.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <sys/param.h>

#define NAME "bGVhZGVy" /* "leader" */
#define LAG_US_MAX (SECOND + plan.election_us)

struct candidate {
    struct lease lease;
    char key[32];
    uint64_t created;
    char leader[160]; /* the field that names it in requests */
};

/* NULL: there is no candidate. */
static const struct version *leader_at(uint64_t revision)
{
    struct records all =
        ledger_list((struct key_span){"leader/", "leader0"}, ledger_after(revision));
    const struct version *oldest = NULL;
    for (size_t i = 0; i < all.count; i++)
        oldest = oldest && oldest->created < all.at[i]->created ? oldest : all.at[i];
    return oldest;
}

static const struct version *check_leader(const cJSON *response)
{
    const struct version *leader = leader_at(etcd_revision_of(response));
    REQUIRE(leader, "an election without candidates has a leader");
    check_record(json_get(response, "kv"), leader, true);
    return leader;
}

/* ---- candidates ---- */

/* A call that begins again may write its value twice. */
static bool campaign(struct client *client, struct candidate *candidate)
{
    struct write *write = write_of_size(1, 0);
    const struct lease *lease = &candidate->lease;
    write->may_repeat = true;
    client->patience_us = one_in(3) ? random_scale(MS, SECOND) : 3 * SECOND;
    int result =
        ask(client, "200 404",
            "POST /v3/election/campaign\n\n{\"name\":\"" NAME "\",\"lease\":%lu,\"value\":\"%s\"}",
            lease->id, base64(write->value));
    REQUIRE(result != 404 || now_us >= lease->until_us, "%s loses its session early", client->name);
    if (result != 200)
        return false;
    const struct version *leader = leader_at(etcd_revision_of(client->json));
    const cJSON *won = json_get(client->json, "leader");
    candidate->created = number_of(won, "rev");
    REQUIRE(leader && !strcmp(leader->key, candidate->key) &&
                !strcmp(leader->value, write->value) && leader->created == candidate->created &&
                number_of(won, "lease") == lease->id &&
                !strcmp(text_of_base64(won, "key"), candidate->key),
            "%s wins a campaign that %s leads", candidate->key, leader ? leader->key : "nobody");
    snprintf(candidate->leader, sizeof(candidate->leader),
             "\"leader\":{\"name\":\"" NAME "\",\"key\":\"%s\",\"rev\":%lu,\"lease\":%lu}",
             base64(candidate->key), candidate->created, lease->id);
    goal_reach("a campaign that is won");
    return true;
}

static bool is_leading(const struct candidate *candidate, uint64_t revision)
{
    return ledger_at(candidate->key, revision)->created == candidate->created;
}

static void proclaim(struct client *client, const struct candidate *candidate)
{
    struct write *write = write_of_size(1, 0);
    int result = ask(client, "200 500", "POST /v3/election/proclaim\n\n{%s,\"value\":\"%s\"}",
                     candidate->leader, base64(write->value));
    uint64_t revision = etcd_revision_of(client->json);
    REQUIRE(result != 200 || (write->revision == revision && is_leading(candidate, revision)),
            "%s proclaims %s without effect at revision %lu", candidate->key, write->value,
            revision);
    REQUIRE(result != 500 ||
                (strstr(body_of(client), "not leader") && !is_leading(candidate, ANY_REVISION)),
            "the leader %s cannot proclaim: %s", candidate->key, body_of(client));
    if (result == 500 || result == NOT_DONE)
        write_refuse(write);
}

static void resign(struct client *client, const struct candidate *candidate)
{
    if ((one_in(3)
             ? ask(client, "200", "POST /v3/lock/unlock\n\n{\"key\":\"%s\"}",
                   base64(candidate->key))
             : ask(client, "200", "POST /v3/election/resign\n\n{%s}", candidate->leader)) == 200)
        REQUIRE(!is_leading(candidate, etcd_revision_of(client->json)), "%s leads after it resigns",
                candidate->key);
}

static void stand(struct client *client)
{
    struct candidate candidate = {{.is_etcd = true}};
    if (!lease_grant(client, &candidate.lease))
        return;
    snprintf(candidate.key, sizeof(candidate.key), "leader/%lx", candidate.lease.id);
    if (!campaign(client, &candidate))
        return;
    for (; !one_in(3); client_pause())
        proclaim(client, &candidate);
    lease_inspect(client, &candidate.lease, candidate.key);
    if (!one_in(4))
        resign(client, &candidate);
    if (one_in(3))
        proclaim(client, &candidate);
}

/* ---- observers ---- */

static void ask_for_leader(struct client *client)
{
    int result = ask(client, "200 500", "POST /v3/election/leader\n\n{\"name\":\"" NAME "\"}");
    if (result == 200) {
        check_revision(client, etcd_revision_of(client->json), false);
        (void)check_leader(client->json);
    }
    for (uint64_t revision = client->sent_revision; result == 500 && leader_at(revision);)
        REQUIRE(++revision <= ledger_revision(), "an election with a leader responds with %s",
                body_of(client));
}

/* Takes the complete lines after `*used`. Returns the last leader that was shown. */
static const struct version *take_leaders(struct client *client, size_t *used,
                                          const struct version *shown)
{
    for (const char *end; (end = strchr(body_of(client) + *used, '\n'));) {
        cJSON *line = cJSON_Parse(body_of(client) + *used);
        const cJSON *response = json_get(line, "result");
        const struct version *leader = response ? check_leader(response) : NULL;
        REQUIRE(!leader || !shown || leader->created > shown->created ||
                    (leader->created == shown->created && leader > shown),
                "an observer goes back to revision %lu", leader->revision);
        shown = leader ? leader : shown;
        *used = (size_t)(end + 1 - body_of(client));
        cJSON_Delete(line);
    }
    return shown;
}

static void observe(struct client *client)
{
    const struct version *shown = NULL;
    size_t used = 0;
    if (ask_stream(client, "200", "POST /v3/election/observe\n\n{\"name\":\"" NAME "\"}") != 200)
        return;
    pause_us(random_below(LAG_US_MAX));
    const struct version *leader = leader_at(ANY_REVISION);
    for (uint64_t until_us = now_us + LAG_US_MAX; http_continue(&client->http, until_us);)
        shown = take_leaders(client, &used, shown);
    REQUIRE(!leader || leader != leader_at(ANY_REVISION) || shown == leader ||
                !must_serve(client->node, client->sent_us),
            "an observer at n%u does not learn of %s", client->node->number, leader->key);
    http_close(&client->http);
}

void elections_round(struct client *client)
{
    (one_in(6) ? observe : one_in(3) ? ask_for_leader : stand)(client);
}
