/* Locks on real nodes, and the commands of the shell that use them. tests/search/cluster has the faults. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NODES 3u

static struct cluster cluster;

struct held_lock {
    uint64_t fence, lease;
};

static struct answer ask(struct session *session, unsigned via, const char *method,
                         const char *target)
{
    return session_do(session, via, method, target, NULL, 0, NULL);
}

/* Returns false if the client has to try again. */
static bool acquire(struct session *session, unsigned via, const char *name, unsigned ttl_ms,
                    struct held_lock *ret_lock)
{
    char target[64];
    snprintf(target, sizeof(target), "/locks/%s?ttl=%ums&wait=60s", name, ttl_ms);
    struct answer answer = ask(session, via, "POST", target);
    unsigned long long fence, lease;
    if (answer.status != 200) {
        ck_assert_msg(answer.status == 0 || answer.status == 410 || answer.status >= 500,
                      "POST: %d %s", answer.status, answer.body);
        return false;
    }
    ck_assert_msg(sscanf(answer.body, "{\"fence\":%llu,\"lease\":%llu}", &fence, &lease) == 2, "%s",
                  answer.body);
    *ret_lock = (struct held_lock){fence, lease};
    return true;
}

static int release(struct session *session, unsigned via, const char *name, uint64_t lease)
{
    char target[64];
    snprintf(target, sizeof(target), "/locks/%s?lease=%llu", name, (unsigned long long)lease);
    return ask(session, via, "DELETE", target).status;
}

/* ---- how fast a lock moves to the next client ---- */

#define HANDOVERS 21u

struct waiter {
    pthread_t thread;
    struct session session;
    struct held_lock lock;
    uint64_t owned_ms;
};

static void *wait_once(void *context)
{
    struct waiter *waiter = context;
    ck_assert(acquire(&waiter->session, 1, "job", 2000, &waiter->lock));
    waiter->owned_ms = now_ms();
    return NULL;
}

static int compare(const void *a, const void *b)
{
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return (one > other) - (one < other);
}

static bool has_queue(void)
{
    return !strstr(ask(&cluster.session, 0, "GET", "/locks/job").body, "\"queue\":[]");
}

/* Returns how long the next client waits after the owner has released the lock, or has died. */
static uint64_t hand_over(struct waiter *waiter, struct held_lock *lock, bool is_released)
{
    ck_assert_int_eq(pthread_create(&waiter->thread, NULL, wait_once, waiter), 0);
    CLUSTER_WAIT(&cluster, has_queue(), 10000);
    uint64_t began_ms = now_ms();
    if (is_released)
        ck_assert_int_eq(release(&cluster.session, 0, "job", lock->lease), 200);
    ck_assert_int_eq(pthread_join(waiter->thread, NULL), 0);
    ck_assert_uint_gt(waiter->lock.fence, lock->fence);
    *lock = waiter->lock;
    return waiter->owned_ms > began_ms ? waiter->owned_ms - began_ms : 0;
}

START_TEST(test_locks_move_quickly_to_the_next_client)
{
    struct waiter waiter = {0};
    struct held_lock lock;
    uint64_t ms[HANDOVERS];
    cluster_make(&cluster, &(struct cluster_options){.count = NODES, .more = CLUSTER_PATIENT});
    session_open(&waiter.session, cluster.nodes, &cluster.count, 70000);
    ck_assert(acquire(&cluster.session, 0, "job", 2000, &lock));
    for (unsigned i = 0; i < HANDOVERS; i++)
        ms[i] = hand_over(&waiter, &lock, true);
    qsort(ms, HANDOVERS, sizeof(*ms), compare);
    uint64_t dead_ms = hand_over(&waiter, &lock, false);
    fprintf(stderr, "released: median %llu ms, slowest %llu ms; dead owner: %llu ms\n",
            (unsigned long long)ms[HANDOVERS / 2], (unsigned long long)ms[HANDOVERS - 1],
            (unsigned long long)dead_ms);
    TIMING_BOUND(ms[HANDOVERS / 2], <, 50);
    TIMING_BOUND(dead_ms, <, 3000);
    session_close(&waiter.session);
    cluster_free(&cluster);
}
END_TEST

/* ---- clients that keep their position ---- */

struct patient {
    pthread_t thread;
    const char *header;
    struct client *client;
    struct held_lock lock;
};

/* The length of the queue, also with clients that have lost their connection. */
static unsigned queued_at(unsigned via)
{
    const char *body = session_ask(&cluster.session, via, "GET", "/locks/job", NULL, 0, NULL).body;
    const char *at = strstr(body, "\"queue\":[");
    unsigned count = at && at[9] != ']';
    while (at && (at = strchr(at + 1, ',')))
        count++;
    return count;
}

/* The number of clients that wait at this node. */
static unsigned long waiting_at(unsigned via)
{
    const char *body = session_ask(&cluster.session, via, "GET", "/metrics", NULL, 0, NULL).body;
    const char *count = strstr(body, "\nconure_http_lock_waits ");
    return count ? strtoul(strchr(count, ' '), NULL, 10) : 0;
}

static void *be_patient(void *context)
{
    struct patient *patient = context;
    unsigned long long fence, lease;
    struct answer answer =
        client_do(patient->client, "POST", "/locks/job?ttl=60s&wait=60s", NULL, 0, patient->header);
    ck_assert_msg(sscanf(answer.body, "{\"fence\":%llu,\"lease\":%llu}", &fence, &lease) == 2,
                  "%d %s", answer.status, answer.body);
    patient->lock = (struct held_lock){fence, lease};
    return NULL;
}

static void start_patient(struct patient *patient, unsigned via, const char *header)
{
    patient->header = header;
    patient->client = client_new(cluster.nodes[via].url, 70000);
    ck_assert_int_eq(pthread_create(&patient->thread, NULL, be_patient, patient), 0);
}

static void release_by_leader(uint64_t lease)
{
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    ck_assert_int_eq(release(&cluster.session, leader, "job", lease), 200);
}

/* The connection of the first client breaks, and it sends its request again. Then another node
 * becomes the leader. Both clients still wait at the former leader, which does not redirect. */
START_TEST(test_locks_keep_the_order_when_connections_and_leaders_change)
{
    static const char key[] = "Idempotency-Key: first";
    struct patient first = {0}, second = {0};
    struct held_lock lock;
    cluster_make(&cluster,
                 &(struct cluster_options){.count = NODES, .more = "follower_mode: conflict\n"});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    ck_assert(acquire(&cluster.session, leader, "job", 60000, &lock));
    struct client *broken = client_new(cluster.nodes[leader].url, 500);
    (void)client_do(broken, "POST", "/locks/job?ttl=60s&wait=60s", NULL, 0, key);
    client_free(broken);
    CLUSTER_WAIT(&cluster, queued_at(leader) == 1 && waiting_at(leader) == 0, 10000);
    start_patient(&second, leader, NULL);
    CLUSTER_WAIT(&cluster, queued_at(leader) == 2, 10000);
    start_patient(&first, leader, key);
    CLUSTER_WAIT(&cluster, waiting_at(leader) == 2, 10000);
    ck_assert_int_eq(
        cluster_post_id(&cluster, leader, "/transfer", cluster.nodes[(leader + 1) % NODES].id)
            .status,
        200);
    release_by_leader(lock.lease);
    ck_assert_int_eq(pthread_join(first.thread, NULL), 0);
    release_by_leader(first.lock.lease);
    ck_assert_int_eq(pthread_join(second.thread, NULL), 0);
    ck_assert(first.lock.fence > lock.fence && second.lock.fence > first.lock.fence);
    release_by_leader(second.lock.lease);
    client_free(first.client);
    client_free(second.client);
    cluster_free(&cluster);
}
END_TEST

/* ---- the list ---- */

/* The locks whose names begin with "l", and the leases, as seen through this node. */
static void expect_list(unsigned via, const struct held_lock *lock)
{
    char owner[100];
    snprintf(owner, sizeof(owner),
             "{\"name\":\"list\",\"owner\":{\"lease\":%llu,\"fence\":%llu,\"ttl_s\":60,",
             (unsigned long long)lock->lease, (unsigned long long)lock->fence);
    struct answer answer =
        session_ask(&cluster.session, via, "GET", "/locks?prefix=l&limit=5", NULL, 0, NULL);
    CLUSTER_CHECK(&cluster, answer.status == 200 && !strncmp(answer.body, owner, strlen(owner)));
    CLUSTER_CHECK(&cluster, strstr(answer.body, "\n{\"count\":1,\"more\":false,\"next\":null}\n"));
    answer = session_ask(&cluster.session, via, "GET", "/leases", NULL, 0, NULL);
    CLUSTER_CHECK(&cluster, answer.status == 200 && strstr(answer.body, "{\"count\":2,"));
}

START_TEST(test_locks_are_listed_by_every_node)
{
    struct held_lock lock, other;
    cluster_make(&cluster, &(struct cluster_options){.count = NODES, .more = CLUSTER_PATIENT});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    ck_assert(acquire(&cluster.session, leader, "list", 60000, &lock));
    ck_assert(acquire(&cluster.session, leader, "other", 60000, &other));
    for (unsigned i = 0; i < NODES; i++)
        expect_list(i, &lock);
    CLUSTER_WAIT(
        &cluster,
        cluster_post_id(&cluster, leader, "/transfer", cluster.nodes[(leader + 1) % NODES].id)
                .status == 200,
        CLUSTER_SETTLE_MS);
    (void)cluster_wait_leader(&cluster, (int)leader, CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < NODES; i++)
        expect_list(i, &lock);
    cluster_free(&cluster);
}
END_TEST

/* ---- conure-repl lock ---- */

static struct node node;

/* Runs `conure-repl lock job WORDS`, and returns its exit code. */
static int run_locked(const char *words, const char *expected_output)
{
    char output[2000];
    int exit_code = run_command(output, sizeof(output), "%s --server %s lock job %s",
                                binary("conure-repl"), node.url, words);
    ck_assert_msg(strstr(output, expected_output), "%s: %s", words, output);
    return exit_code;
}

static uint64_t wait_for_owner(struct client *client)
{
    unsigned long long lease;
    NODE_WAIT(&node,
              sscanf(client_do(client, "GET", "/locks/job", NULL, 0, NULL).body,
                     "{\"owner\":{\"lease\":%llu", &lease) == 1,
              10000);
    return lease;
}

static void *run_until_lost(void *context)
{
    *(int *)context = run_locked("--ttl 1 -- sleep 60", "the lock was lost; stopping the command");
    return NULL;
}

START_TEST(test_locks_are_held_while_a_program_runs)
{
    char target[64];
    pthread_t thread;
    int exit_code = 0;
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    ck_assert_int_eq(run_locked("-- sh -c 'echo fence=$CONURE_FENCE; exit 7'", "fence="), 7);
    ck_assert_int_eq(run_locked("-- sh -c 'kill -9 $$'", ""), 128 + 9);
    ck_assert_int_eq(run_locked("-- /missing", "cannot run /missing"), 127);
    ck_assert_int_eq(pthread_create(&thread, NULL, run_until_lost, &exit_code), 0);
    uint64_t lease = wait_for_owner(client);
    ck_assert_int_eq(run_locked("-- true", "another client has the lock"), 1);
    usleep(1500000); /* longer than the time to live */
    ck_assert_uint_eq(wait_for_owner(client), lease);
    snprintf(target, sizeof(target), "/locks/job?lease=%llu", (unsigned long long)lease);
    ck_assert_int_eq(client_do(client, "DELETE", target, NULL, 0, NULL).status, 200);
    ck_assert_int_eq(run_locked("--wait 10s -- true", ""), 0);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_int_eq(exit_code, 5);
    client_free(client);
    node_free(&node);
}
END_TEST

/* A new cluster stores no names until its configuration is committed. */
static bool stores_names(struct client *client)
{
    (void)client_do(client, "POST", "/locks/first?ttl=1s&client=ann", NULL, 0, NULL);
    return strstr(client_do(client, "GET", "/locks/first", NULL, 0, NULL).body, "\"ann\"");
}

/* While the command `lock` with these words owns the lock, `locks` prints a line with `expected`. */
static void expect_client(const char *words, const char *expected)
{
    char all[1000];
    snprintf(all, sizeof(all), "%s -- %s --server %s locks jo --limit 1", words,
             binary("conure-repl"), node.url);
    ck_assert_int_eq(run_locked(all, expected), 0);
}

START_TEST(test_locks_tell_others_who_owns_them)
{
    char user[100];
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    NODE_WAIT(&node, stores_names(client), 10000);
    client_free(client);
    expect_client("--client 'ann & bob'", "job   owner  ann & bob  ");
    expect_client("--client ''", "job   owner  -  ");
    expect_client("--client ann", "job   owner  ann  ");
    ck_assert_int_eq(run_command(user, sizeof(user), "printf %%s@%%s $(id -un) $(uname -n)"), 0);
    expect_client("", user);
    ck_assert_int_eq(run_locked("--client \"$(printf 'a\\nb')\" -- true", "--client: allowed"), 2);
    node_free(&node);
}
END_TEST

/* The program writes the pid of the shell at each start. After the first one, its lock is taken away. */
START_TEST(test_locks_elect_starts_the_program_again)
{
    char output[2000], target[64];
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    ck_assert_int_eq(
        run_command(output, sizeof(output),
                    "(%s --server %s elect job --ttl 9m -- sh -c 'echo $PPID >> %s/starts; "
                    "exec sleep 60'; echo $? > %s/exit) > /dev/null 2>&1 & echo $!",
                    binary("conure-repl"), node.url, node.folder, node.folder),
        0);
    uint64_t first = wait_for_owner(client);
    NODE_WAIT(&node,
              run_command(output, sizeof(output), "wc -l < %s/starts", node.folder) == 0 &&
                  strstr(output, "1"),
              10000);
    snprintf(target, sizeof(target), "/locks/job?lease=%llu", (unsigned long long)first);
    ck_assert_int_eq(client_do(client, "DELETE", target, NULL, 0, NULL).status, 200);
    NODE_WAIT(&node, wait_for_owner(client) != first, 10000);
    NODE_WAIT(&node,
              run_command(output, sizeof(output), "wc -l < %s/starts", node.folder) == 0 &&
                  strstr(output, "2"),
              10000);
    ck_assert_int_eq(run_command(output, sizeof(output), "kill $(tail -1 %s/starts)", node.folder),
                     0);
    NODE_WAIT(&node,
              run_command(output, sizeof(output), "cat %s/exit", node.folder) == 0 &&
                  strstr(output, "143"),
              10000);
    ck_assert_ptr_nonnull(
        strstr(client_do(client, "GET", "/locks/job", NULL, 0, NULL).body, "\"owner\":null"));
    client_free(client);
    node_free(&node);
}
END_TEST

UNIT_MAIN_WITHIN(140, "locks", test_locks_move_quickly_to_the_next_client,
                 test_locks_keep_the_order_when_connections_and_leaders_change,
                 test_locks_are_listed_by_every_node, test_locks_are_held_while_a_program_runs,
                 test_locks_tell_others_who_owns_them, test_locks_elect_starts_the_program_again)
