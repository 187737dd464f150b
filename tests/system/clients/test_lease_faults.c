/* Clients renew leases while daemons and nodes are killed, and while their wall clocks change by
 * hours. No lease ends before its time. The clients abandon some of their leases, and these end
 * soon: each fault may extend a lease by its time to live. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/wall_clock.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CLIENTS 10u
#define LEASES 10u /* of each client */
#define LEASES_NIGHTLY 100u
#define TTL_MS 4000u
#define FAULTS 8u
#define NIGHTLY_MS 120000u
#define WAIT_MS 30000u
#define ABANDONED_OF 16u /* one of so many renewals is the last one */

struct lease {
    uint64_t id;
    uint64_t renewed_ms; /* when the last renewal that was answered was sent */
    uint64_t next_ms;    /* when the next request about it is sent */
    bool is_abandoned;   /* it is not renewed any more */
    uint64_t touched_ms; /* the end of the last request that may have renewed it */
    unsigned faults;     /* that had ended by then */
};

struct owner {
    pthread_t thread;
    unsigned number;
    struct session session;
    struct lease leases[LEASES_NIGHTLY];
    unsigned renewals, abandoned, expired, early, late;
    /* How long an abandoned lease has lived at most, without one time to live for each fault. */
    int64_t longest_ms;
};

static struct cluster cluster;
static struct owner owners[CLIENTS];
static atomic_bool stop;
static atomic_uint faults_begun, faults_ended;

static bool is_nightly(void)
{
    return getenv("CONURE_NIGHTLY") != NULL;
}

static unsigned leases_count(void)
{
    return is_nightly() ? LEASES_NIGHTLY : LEASES;
}

/* A request that may have renewed the lease has ended. */
static void touch(struct lease *lease)
{
    lease->touched_ms = now_ms();
    lease->faults = atomic_load(&faults_ended);
}

/* Creates the lease and attaches a key to it. False: try again. */
static bool create(struct owner *owner, struct lease *lease)
{
    char target[64];
    uint64_t sent_ms = now_ms();
    unsigned via = (unsigned)rand() % cluster.count;
    struct answer answer =
        session_do(&owner->session, via, "POST", "/leases?ttl=4s", NULL, 0, NULL);
    const char *id = answer.status == 200 ? strstr(answer.body, "\"id\":") : NULL;
    if (!id)
        return false;
    lease->id = strtoull(id + 5, NULL, 10);
    snprintf(target, sizeof(target), "/kv/%llu?lease=%llu", (unsigned long long)lease->id,
             (unsigned long long)lease->id);
    answer = session_do(&owner->session, via, "PUT", target, "x", 1, NULL);
    if (answer.status != 200)
        lease->id = 0; /* it ends by itself */
    lease->renewed_ms = sent_ms;
    touch(lease);
    return lease->id != 0;
}

static void on_ended(struct owner *owner, struct lease *lease)
{
    owner->expired++;
    owner->early += now_ms() < lease->renewed_ms + TTL_MS;
    *lease = (struct lease){0};
}

static void renew(struct owner *owner, struct lease *lease)
{
    char target[64];
    uint64_t sent_ms = now_ms();
    snprintf(target, sizeof(target), "/leases/%llu", (unsigned long long)lease->id);
    struct answer answer = session_do(&owner->session, (unsigned)rand() % cluster.count, "POST",
                                      target, NULL, 0, NULL);
    lease->next_ms = sent_ms + (answer.status == 200 ? TTL_MS / 4 : 50);
    touch(lease);
    if (answer.status == 200) {
        lease->renewed_ms = sent_ms;
        lease->is_abandoned = (unsigned)rand() % ABANDONED_OF == 0;
        owner->abandoned += lease->is_abandoned;
        owner->renewals++;
    } else if (answer.status == 404) {
        on_ended(owner, lease);
    }
}

/* Looks whether an abandoned lease still exists. */
static void look(struct owner *owner, struct lease *lease)
{
    char target[64];
    uint64_t sent_ms = now_ms();
    snprintf(target, sizeof(target), "/leases/%llu", (unsigned long long)lease->id);
    struct answer answer =
        session_do(&owner->session, (unsigned)rand() % cluster.count, "GET", target, NULL, 0, NULL);
    lease->next_ms = sent_ms + TTL_MS / 16;
    if (answer.status == 404) {
        on_ended(owner, lease);
    } else if (answer.status == 200) {
        unsigned faults = atomic_load(&faults_begun) - lease->faults;
        int64_t lived_ms = (int64_t)(sent_ms - lease->touched_ms) - faults * (int64_t)TTL_MS;
        owner->late += lived_ms > 2 * (int64_t)TTL_MS;
        owner->longest_ms = lived_ms > owner->longest_ms ? lived_ms : owner->longest_ms;
    }
}

static void handle(struct owner *owner, struct lease *lease, bool is_stopping)
{
    if (!lease->id && !is_stopping)
        (void)create(owner, lease);
    else if (lease->id && now_ms() >= lease->next_ms)
        (lease->is_abandoned || is_stopping ? look : renew)(owner, lease);
}

/* At the end, abandons all leases and waits until they have expired. */
static void *own(void *context)
{
    struct owner *owner = context;
    for (bool is_stopping = false, has_leases = true; has_leases; node_pause()) {
        is_stopping = atomic_load(&stop);
        has_leases = !is_stopping;
        for (unsigned i = 0; i < leases_count(); i++) {
            handle(owner, &owner->leases[i], is_stopping);
            has_leases = has_leases || owner->leases[i].id;
        }
    }
    return NULL;
}

/* In turn: each daemon, and the whole node; half of the time at the leader. All clocks change
 * before the fault, and once more while the daemons start again. */
static void cause_fault(void)
{
    unsigned number = atomic_fetch_add(&faults_begun, 1);
    static const char *const daemons[] = {"storaged", "raftd", "httpd"};
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, WAIT_MS);
    unsigned node = number / 4 % 2 ? (leader + 1) % cluster.count : leader;
    wall_clock_change();
    if (number % 4 < 3) {
        cluster_kill_daemon(&cluster, node, daemons[number % 4]);
    } else {
        node_kill_all(&cluster.nodes[node]);
        node_launch(&cluster.nodes[node]);
    }
    wall_clock_change();
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), WAIT_MS);
    atomic_fetch_add(&faults_ended, 1);
}

static unsigned long keys_left(void)
{
    struct answer answer =
        session_do(&cluster.session, 0, "GET", "/kv?prefix=&count_only=true", NULL, 0, NULL);
    const char *count = answer.status == 200 ? strstr(answer.body, "\"count\":") : NULL;
    return count ? strtoul(count + 8, NULL, 10) : 1;
}

static void start_owners(void)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        owners[i].number = i;
        session_open(&owners[i].session, cluster.nodes, &cluster.count, 5000);
        ck_assert_int_eq(pthread_create(&owners[i].thread, NULL, own, &owners[i]), 0);
    }
}

static void stop_owners(void)
{
    struct owner sum = {0};
    atomic_store(&stop, true);
    for (unsigned i = 0; i < CLIENTS; i++) {
        const struct owner *owner = &owners[i];
        ck_assert_int_eq(pthread_join(owner->thread, NULL), 0);
        sum.renewals += owner->renewals;
        sum.abandoned += owner->abandoned;
        sum.expired += owner->expired;
        sum.early += owner->early;
        sum.late += owner->late;
        sum.longest_ms = owner->longest_ms > sum.longest_ms ? owner->longest_ms : sum.longest_ms;
        session_close(&owners[i].session);
    }
    fprintf(stderr,
            "%u faults, %u renewals, %u leases abandoned, %u expired: %u too early, %u too late; "
            "they lived for at most %lld ms and %u ms for each fault\n",
            atomic_load(&faults_ended), sum.renewals, sum.abandoned, sum.expired, sum.early,
            sum.late, (long long)sum.longest_ms, TTL_MS);
    ck_assert_uint_eq(sum.early, 0);
    TIMING_BOUND(sum.late, <, 1);
    ck_assert_uint_gt(sum.renewals, CLIENTS * leases_count());
}

START_TEST(test_lease_faults_never_end_a_lease_early)
{
    srand((unsigned)chance_new().state);
    wall_clock_prepare();
    cluster_make(&cluster,
                 &(struct cluster_options){.count = 3, .more = "follower_mode: forward\n"});
    start_owners();
    CLUSTER_WAIT(&cluster, keys_left() >= CLIENTS * leases_count(), WAIT_MS);
    uint64_t until_ms = now_ms() + (is_nightly() ? NIGHTLY_MS : 0);
    while (now_ms() < until_ms || atomic_load(&faults_ended) < FAULTS) {
        cause_fault();
        if (is_nightly()) /* some leases expire before the next fault */
            usleep((unsigned)rand() % (2000 * TTL_MS));
    }
    stop_owners();
    CLUSTER_WAIT(&cluster, keys_left() == 0, 3 * TTL_MS); /* also those of failed attempts */
    cluster_wait_same(&cluster, WAIT_MS);
    for (unsigned i = 0; i < cluster.count; i++)
        wall_clock_check(&cluster.nodes[i]);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN_WITHIN(is_nightly() ? 900 : 120, "lease_faults",
                 test_lease_faults_never_end_a_lease_early)
