/* The expiry guarantees of the manual (invariant 23):
 *
 *  - A lease does not expire before its TTL has passed since its last successful renewal was sent, even if it
 *    has the id of an earlier one. Time in which the leader hangs does not count, except for its beginning.
 *  - A renewal that reaches a working node in time finds its lease, even if it has to wait there.
 *  - The time that has elapsed carries over leader changes and restarts.
 *  - While a quorum is healthy, a lease does not expire much too late. After its end, it cannot be renewed. */
#include "common/limits.h"
#include "common/timeouts.h"
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/degraded.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/plan.h"

#include <stdio.h>
#include <sys/param.h>

#define ARRIVAL_US MS             /* for a client to connect, and to send a request */
#define GAIN_US_MAX (10 * SECOND) /* from new leaders */
#define KEY_BYTES 16u
#define SAVED_TTL_S 11u /* the deadlines of shorter leases are not saved */

static uint64_t hang_began_us, hang_lasted_until_us; /* the last one of a leader */

/* ---- the promise ---- */

void *leases_note_hangs(void *unused)
{
    for (;; pause_us(20 * MS)) {
        const struct node *leader = latest_leader;
        const struct process *processes = leader->machine->processes;
        const bool *hangs = &processes[processes[RAFTD].is_frozen ? RAFTD : STORAGED].is_frozen;
        for (uint64_t began_us = now_us; *hangs && leader == latest_leader;
             wait_on(hangs, now_us + 20 * MS)) {
            hang_began_us = began_us;
            hang_lasted_until_us = now_us;
        }
    }
    return unused;
}

/* The leader notices a hang within a quarter of the TTL and a quarter of a second. */
static uint64_t earliest_end_us(const struct lease *lease)
{
    uint64_t stopped_us =
        MAX(hang_began_us + lease->ttl_us / 4 + 260 * MS, lease->until_us - lease->ttl_us);
    bool is_extended = stopped_us < MIN(lease->until_us, hang_lasted_until_us);
    return lease->until_us + (is_extended ? hang_lasted_until_us - stopped_us : 0);
}

static void check_end(const struct lease *lease, uint64_t end_us)
{
    REQUIRE(end_us >= earliest_end_us(lease), "the lease %lu ends %lu us early", lease->id,
            earliest_end_us(lease) - end_us);
}

/* The leader first collects the pending renewals of all nodes. While a broken node holds one, that takes up to
 * 8 seconds at the default election_timeout. */
bool lease_is_overdue(uint64_t due_us)
{
    uint64_t held_us_max =
        timeouts_with_stall_ms(plan.election_us / MS, LIMIT_ETCD_WAIT_MS) * MS + SECOND;
    uint64_t collected_us = MIN(MAX(due_us, renewal_held_us), due_us + held_us_max);
    return now_us >= collected_us + SECOND + 2 * plan.election_us;
}

static int note_result(struct lease *lease, int result)
{
    if (result == 404)
        check_end(lease, now_us);
    lease->is_in_doubt |= result == UNKNOWN;
    return result;
}

/* ---- requests ---- */

/* An etcd client chooses the id, unless the lease has one. */
static bool grant(struct client *client, struct lease *lease, uint64_t ttl_s, const char *expected)
{
    uint64_t id = lease->id ? lease->id : 1 + random_below(1ull << 40);
    int result = lease->is_etcd ? ask(client, expected,
                                      "POST /v3/lease/grant\n\n{\"ID\":%lu,\"TTL\":%lu}", id, ttl_s)
                                : ask(client, expected, "POST /leases?ttl=%lu", ttl_s);
    lease->id = lease->is_etcd ? id : number_of(client->json, "id");
    lease->ttl_us = ttl_s * SECOND;
    lease->until_us = client->sent_us + lease->ttl_us;
    return result == 200;
}

bool lease_grant(struct client *client, struct lease *lease)
{
    return grant(client, lease, 1 + random_below(3), "200");
}

int lease_renew(struct client *client, struct lease *lease)
{
    bool is_in_time = now_us + ARRIVAL_US <= lease->until_us && must_serve(latest_leader, now_us);
    int result = lease->is_etcd
                     ? ask(client, "200", "POST /v3/lease/keepalive\n\n{\"ID\":%lu}", lease->id)
                 : lease->own_key ? ask(client, "200 404", "POST /ttl/%s", lease->own_key)
                                  : ask(client, "200 404", "POST /leases/%lu", lease->id);
    const cJSON *response = json_get(client->json, "result");
    if (lease->is_etcd && result == 200)
        result = !response ? UNKNOWN : json_get(response, "TTL") ? 200 : 404;
    REQUIRE(result != 404 || !is_in_time || !must_serve(client->node, client->sent_us) ||
                client->http.machine != client->node->machine,
            "the lease %lu expires while its renewal waits", lease->id);
    if (result == 200)
        lease->until_us = client->sent_us + lease->ttl_us;
    return note_result(lease, result);
}

int lease_revoke(struct client *client, struct lease *lease)
{
    return note_result(
        lease, lease->is_etcd
                   ? ask(client, "200 404", "POST /v3/lease/revoke\n\n{\"ID\":%lu}", lease->id)
                   : ask(client, "200 404", "DELETE /leases/%lu", lease->id));
}

static bool is_listed(const struct client *client, const struct lease *lease)
{
    const cJSON *each;
    cJSON_ArrayForEach(each, json_get(client->json, "leases"))
    {
        if (number_of(each, "ID") == lease->id)
            return true;
    }
    return false;
}

static void check_key_list(struct client *client, const char *key)
{
    const cJSON *summary = client_parse_lines(client);
    bool exists = ledger_at(key, number_of(summary, "revision"))->kind == WATCH_PUT;
    REQUIRE(number_of(summary, "count") == exists &&
                !strcmp(json_get_text(client->json->child, "key"), exists ? key : ""),
            "the lease of %s has the keys %s", key, body_of(client));
}

void lease_inspect(struct client *client, const struct lease *lease, const char *key)
{
    if (one_in(4)) {
        if (ask(client, "200", "GET /kv?lease=%lu&prefix=", lease->id) == 200)
            check_key_list(client, key);
        return;
    }
    if (one_in(3)) {
        if (ask(client, "200", "POST /v3/lease/leases\n\n{}") == 200 && !is_listed(client, lease))
            check_end(lease, now_us);
        return;
    }
    if (ask(client, "200", "POST /v3/lease/timetolive\n\n{\"ID\":%lu,\"keys\":true}", lease->id) !=
        200)
        return;
    const cJSON *keys = json_get(client->json, "keys");
    if (!strcmp(json_get_text(client->json, "TTL"), "-1"))
        check_end(lease, now_us);
    else
        REQUIRE(number_of(client->json, "grantedTTL") == lease->ttl_us / SECOND &&
                    (keys ? !strcmp(keys->child->valuestring, base64(key)) && !keys->child->next
                          : ledger_at(key, ANY_REVISION)->kind != WATCH_PUT),
                "the lease of %s is shown as %s", key, body_of(client));
}

/* ---- short leases ---- */

/* The ledger shows when the key of the lease was deleted. */
static bool has_expired(const struct lease *lease, const char *key)
{
    const struct version *version = ledger_at(key, ANY_REVISION);
    bool is_deleted = version->revision && version->kind != WATCH_PUT;
    if (is_deleted)
        check_end(lease, version->applied_us);
    return is_deleted;
}

/* Often just before or after the end. */
static void pause_within(const struct lease *lease)
{
    uint64_t left_us = lease->until_us - MIN(now_us, lease->until_us);
    uint64_t near_us = left_us + random_below(20 * MS + 4 * plan.delay_us);
    pause_us(one_in(2) ? random_below(lease->ttl_us) : near_us - MIN(near_us, 10 * MS));
}

/* It is too short to count as a failure. */
static void *hiccup(void *process)
{
    process_freeze(process, true);
    pause_us(random_below(50 * MS + 4 * plan.delay_us));
    process_freeze(process, false);
    return NULL;
}

static int renew_at_last_moment(struct client *client, struct lease *lease)
{
    pause_us(lease->until_us - MIN(now_us + ARRIVAL_US, lease->until_us));
    client->pinned = random_node();
    enum daemon daemon = one_in(2) ? RAFTD : lease->is_etcd ? ETCDD : HTTPD;
    if (must_serve(client->pinned, now_us))
        task_start(NULL, hiccup, machine_choose_process(client->pinned->machine, daemon));
    int result = lease_renew(client, lease);
    client->pinned = NULL;
    return result;
}

/* Leases hardly age under a leader whose disk is slow. */
static void await_expiry(const struct lease *lease, const char *key)
{
    uint64_t since_us = now_us;
    const struct disk *disk = &latest_leader->machine->disk;
    while (!has_expired(lease, key) && !lease_is_overdue(since_us + lease->ttl_us))
        pause_us(100 * MS);
    REQUIRE(has_expired(lease, key) || lease->is_in_doubt || since_us < calm_since_us() ||
                disk->sync_us > plan.sync_us,
            "%s outlives its lease with a healthy quorum", key);
}

static void renew_for_a_while(struct client *client, struct lease *lease, const char *key)
{
    for (int result = 200; result != 404 && !one_in(3);) {
        bool is_last_moment = one_in(3);
        if (!is_last_moment)
            pause_within(lease);
        result = (is_last_moment ? renew_at_last_moment : lease_renew)(client, lease);
        (void)has_expired(lease, key);
    }
}

static void use_lease(struct client *client, struct lease *lease, char key[static KEY_BYTES])
{
    struct write *write = write_new(1);
    snprintf(key, KEY_BYTES, "l/%.8s", write->value);
    int result =
        lease->is_etcd
            ? ask(client, "200 404",
                  "POST /v3/kv/put\n\n{\"key\":\"%s\",\"value\":\"%s\",\"lease\":%lu}", base64(key),
                  base64(write->value), lease->id)
            : ask(client, "200 404", "PUT /kv/%s?lease=%lu\n\n%s", key, lease->id, write->value);
    bool has_key = note_result(lease, result) == 200;
    if (result != 404)
        renew_for_a_while(client, lease, key);
    if (has_key && one_in(3))
        await_expiry(lease, key);
    else
        pause_within(lease);
    client_await_end_of_quiet(); /* the revocation follows, and is a write */
    (void)has_expired(lease, key);
}

/* Another client, which grants the same id while the revocation is on its way. */
struct successor {
    struct client *client;
    struct lease lease;
    bool is_granted;
};

static void *succeed(void *context)
{
    struct successor *successor = context;
    pause_us(random_scale(1, MS + 4 * plan.delay_us));
    successor->is_granted = grant(successor->client, &successor->lease, 3, "200 400");
    return NULL;
}

/* Revokes the lease. True: it has become a new one with that id, which no earlier request can reach. */
static bool replace_lease(struct client *client, struct lease *lease, const char *key)
{
    struct successor next = {client_new("successor"), {.id = lease->id, .is_etcd = true}};
    struct task *task = lease->is_etcd && one_in(2) ? task_start(NULL, succeed, &next) : NULL;
    int result = lease_revoke(client, lease);
    if (result > 0 && !(task && lease->is_in_doubt)) /* a late put may find the successor */
        ledger_check_read(key, NULL, 0, ledger_revision(), ANY_REVISION);
    if (task)
        task_join(task);
    if (result < 0 || lease->is_in_doubt)
        return false;
    if (task) {
        *lease = next.lease;
        return next.is_granted &&
               etcd_revision_of(client->json) < etcd_revision_of(next.client->json);
    }
    lease->until_us = 0;
    REQUIRE(one_in(2) || lease_renew(client, lease) != 200, "the lease %lu exists after its end",
            lease->id);
    return lease->is_etcd && !lease->is_in_doubt && lease_grant(client, lease);
}

/* A renewal must not write the key. */
static void use_own_ttl(struct client *client, uint64_t ttl_s)
{
    struct write *write = write_new(1);
    char key[KEY_BYTES];
    snprintf(key, KEY_BYTES, "l/%.8s", write->value);
    if (ask(client, "200", "PUT /kv/%s?ttl=%lu\n\n%s", key, ttl_s, write->value) != 200)
        return;
    struct lease lease = {0, ttl_s * SECOND, client->sent_us + ttl_s * SECOND, key};
    uint64_t first_until_us = lease.until_us;
    renew_for_a_while(client, &lease, key);
    if (lease.until_us > first_until_us)
        goal_reach("a renewal of a key's own TTL");
    if (note_result(&lease, ask(client, "200 404", "GET /ttl/%s", key)) == 200) {
        check_end(&lease, now_us +
                              (uint64_t)(json_get_number(client->json, "remaining_s", 0) * SECOND) +
                              2 * MS);
        REQUIRE(number_of(client->json, "revision") == write->revision &&
                    number_of(client->json, "ttl_s") == ttl_s,
                "the TTL of %s is shown as %s", key, body_of(client));
    }
    await_expiry(&lease, key);
}

void leases_round(struct client *client)
{
    struct lease lease = {.is_etcd = !one_in(3)};
    char key[KEY_BYTES];
    uint64_t ttl_s = one_in(20) ? SAVED_TTL_S : 1 + random_below(3);
    if (one_in(5)) {
        use_own_ttl(client, ttl_s);
        return;
    }
    if (!grant(client, &lease, ttl_s, "200"))
        return;
    do
        use_lease(client, &lease, key);
    while (replace_lease(client, &lease, key) && !one_in(4));
}

/* ---- a lease that outlasts the faults ---- */

/* Without free space, and after a renewal, a new leader may add more time. */
void long_lease_round(struct client *client)
{
    struct lease lease = {.is_etcd = true};
    bool renews = one_in(2);
    if (client->sent_us) /* a later grant could arrive after its revocation */
        return;
    uint64_t shown_revision = 0; /* when its time was last asked for */
    bool exists = grant(client, &lease, 300, "200");
    for (uint64_t least_us = lease.ttl_us; now_us < calm_since_us(); pause_us(SECOND)) {
        if (exists && renews && one_in(8))
            (void)lease_renew(client, &lease);
        if (!exists ||
            note_result(&lease, ask(client, "200 404", "GET /leases/%lu", lease.id)) != 200)
            continue;
        uint64_t left_us = (uint64_t)(json_get_number(client->json, "remaining_s", 0) * SECOND);
        check_end(&lease, now_us + left_us + 2 * MS); /* it is rounded */
        least_us = is_excused_since(WAS_FULL, shown_revision) ? left_us : least_us;
        shown_revision = client->sent_revision;
        REQUIRE(left_us <= least_us + GAIN_US_MAX || renews, "the lease %lu gains %lu us", lease.id,
                left_us - least_us);
        least_us = MIN(least_us, left_us);
    }
    lease.until_us = 0;
    while (lease_revoke(client, &lease) < 0)
        client_pause();
}
