/* One fault at a time in a healthy cluster, while the clients work. With no other fault, the manual's promises
 * about pauses, and about the responses of the affected node, can be checked exactly. */
#include "common/limits.h"
#include "common/timeouts.h"
#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/faults.h"
#include "tests/search/cluster/operator.h"
#include "tests/search/cluster/plan.h"

#define ROUNDS_US (16 * plan.delay_us + 8 * plan.sync_us) /* for an election and two writes */
#define WATCH_ENDS_US (6 * SECOND + 8 * plan.election_us) /* after the fault has begun */
#define SICK_US (2 * SECOND + plan.election_us / 2)       /* without a leader, until streams end */
#define NEAR_US (4 * MS)
#define WATCHDOG_US (9 * SECOND) /* later, a frozen daemon may have been replaced */
#define HANG_NOTICED_US SECOND
#define ETCD_WAIT_US (timeouts_with_stall_ms(plan.election_us / MS, LIMIT_ETCD_WAIT_MS) * MS)
#define NO_QUORUM " reachable, "
#define ENDS ": unavailable: "

struct response {
    const char *request, *status, *text;
    unsigned ms_max; /* 0: any */
};

static const struct response without_raftd[] = {
    {"PUT /kv/probe", "503", "raftd does not answer", 100},
    {"GET /kv/secret", "503", "raftd does not answer", 100},
    {NULL},
};
static const struct response without_quorum[] = {
    {"PUT /kv/probe", "503", NO_QUORUM},
    {"GET /kv/secret", "503", NO_QUORUM},
    {"POST /remove\n\n{\"ID\":\"n0\"}", "503", NO_QUORUM},
    {"GET /watch\nAccept: text/event-stream", "200", ENDS},
    {"GET /watch?from=99998&until=99999", "200", ENDS},
    {"GET /watch?key=secret&from=1&until=now", "200 410", ""},
    {"GET /kv/secret?stale=true", "200", "0-"},
    {NULL},
};
static const struct response after_removal[] = {
    {"GET /kv/secret?stale=true", "503", "was removed from its cluster"},
    {NULL},
};

struct drill {
    const char *fault; /* NULL: the node is removed instead */
    enum daemon daemon;
    unsigned ms, elections; /* writes at another node may pause so long, and for ROUNDS_US */
    const char *watch_end;  /* in the reason at the affected node; NULL: not checked */
    const struct response *responses;
    bool is_hidden;
    bool removes; /* the node is removed before the fault ends */
    /* Only the leader's storaged reports the result of a write. The writes that reach the leader before it
     * hands over therefore wait for their time limit, and hold the calls of their front end. */
    bool loses_results;
};

/* Elections have a wide bound, because votes can split repeatedly. */
static const struct drill at_the_leader[] = {
    {"transfer", .ms = 50, .is_hidden = true},
    {"stop node", .ms = 200, .is_hidden = true},
    {"freeze", RAFTD, 1000, 10, "raftd", without_raftd, .is_hidden = true},
    {"freeze", STORAGED, 6000, 2, "storaged", .loses_results = true},
    {"isolate", .ms = 5000, 10, "", .removes = true},
};
static const struct drill removal = {NULL, .elections = 10, "", after_removal};

static struct client *client_at(struct node *node)
{
    struct client *client = client_new("drill");
    client->pinned = node;
    return client;
}

static void expect(struct node *node, const struct response *response)
{
    struct client *client = client_at(node);
    client->patience_us = response->ms_max * MS;
    REQUIRE(ask(client, response->status, "%s", response->request) > 0 &&
                strstr(body_of(client), response->text) &&
                (*response->text || !strstr(body_of(client), ENDS)),
            "n%u responds to %s with %d %s", node->number, response->request, client->http.status,
            body_of(client));
}

static uint64_t term_at(struct node *node)
{
    struct client *client = client_at(node);
    REQUIRE(observe_status(client), "n%u has no status", node->number);
    return number_of(client->json, "term");
}

static struct client *open_watch(struct node *node)
{
    struct client *client = client_at(node);
    REQUIRE(ask_stream(client, "200", "GET /watch?key=probe") == 200, "a watch is refused");
    return client;
}

static void await_text(struct client *watch, const char *text, uint64_t until_us)
{
    while (!strstr(body_of(watch), text))
        REQUIRE(http_continue(&watch->http, until_us), "a watch lacks \"%.30s\"", text);
}

/* The node has been unable to serve since then. */
static void expect_outage(struct client *watch, uint64_t since_us, const char *reason,
                          const struct response *responses)
{
    await_text(watch, ENDS, since_us + WATCH_ENDS_US);
    (void)http_continue(&watch->http, now_us + SECOND);
    const char *end = strstr(body_of(watch), ENDS);
    REQUIRE(watch->http.is_complete && strstr(end, reason), "a watch does not end well: %s", end);
    expect(watch->node, &(struct response){"GET /watch", "503", ""});
    expect(watch->node, &(struct response){"GET /readyz", "503", ""});
    while (responses && responses->request &&
           (responses != without_raftd || now_us < since_us + WATCHDOG_US))
        expect(watch->node, responses++);
}

/* A hidden fault only delays a write. A far leader may have got it, so its outcome can be unknown. */
static bool is_noticed(int status, uint64_t waited_us)
{
    return !plan.redirects && ((status == 503 && waited_us < plan.election_us) ||
                               (status == 504 && plan.delay_us < NEAR_US));
}

/* Writes for two seconds. The watch must show each write, unless an outage may have ended it. */
static void expect_writes(struct client *watch, const struct drill *drill)
{
    struct client *client = client_at(watch->node);
    uint64_t gap_us = drill->ms * MS + drill->elections * plan.election_us + ROUNDS_US;
    if (drill->loses_results &&
        plan.redirects) /* these writes use etcd's port, which waits longer */
        gap_us = MAX(gap_us, ETCD_WAIT_US + HANG_NOTICED_US + ROUNDS_US);
    for (uint64_t last_us = now_us, until_us = now_us + 2 * SECOND; last_us < until_us;) {
        const char *value = write_probe(client, plan.redirects); /* etcd's port always forwards */
        uint64_t waited_us = now_us - last_us;
        REQUIRE(waited_us < gap_us &&
                    !(drill->is_hidden && is_noticed(client->http.status, waited_us)),
                "a write at n%u gets %d after a pause of %lu ms", client->node->number,
                client->http.status, waited_us / MS);
        if (value && waited_us > SICK_US)
            return;
        if (value)
            await_text(watch, value, now_us + SECOND);
        pause_us(value ? random_below(100 * MS) : 10 * MS);
        last_us = value ? now_us : last_us;
    }
}

static void recover(void)
{
    faults_end();
    pause_us(3 * plan.election_us);
    REQUIRE(operator_await_all_ready(now_us + 30 * SECOND), "not all nodes recover from a drill");
    pause_us(SECOND);
}

/* The others go on, and neither the affected node nor its return causes a further election. */
static void run(const struct drill *drill, struct node *node)
{
    struct node *other = &nodes[(node->number + 1 + random_below(plan.nodes - 1)) % plan.nodes];
    struct client *own_watch = open_watch(node), *watch = open_watch(other);
    uint64_t began_us = now_us;
    if (drill->fault)
        faults_begin(drill->fault, node, drill->daemon);
    else
        operator_remove(node);
    pause_us(MS);
    expect_writes(watch, drill);
    REQUIRE(latest_leader != node, "n%u still leads", node->number);
    uint64_t term = term_at(other);
    if (drill->watch_end)
        expect_outage(own_watch, began_us, drill->watch_end, drill->responses);
    if (drill->removes && !plan.has_members_file)
        operator_remove(node);
    recover();
    REQUIRE(term_at(other) == term, "n%u disrupts the others", node->number);
    http_close(&own_watch->http);
    http_close(&watch->http);
}

/* As when the host of all nodes is suspended. Their silence says nothing about the leader. */
static void pause_all(void)
{
    uint64_t term = term_at(latest_leader);
    for (struct node *node = nodes; node < nodes + plan.nodes; node++)
        faults_begin("freeze", node, RAFTD);
    pause_us(2 * plan.election_us);
    recover();
    REQUIRE(term_at(latest_leader) == term, "a pause of all nodes causes an election");
}

/* A daemon of this follower restarts, and then the next nodes stop. A watch outlasts all but the loss of the quorum. */
static void lose_quorum(struct node *node)
{
    struct client *watch = open_watch(node);
    clients_pause_until_us = NEVER; /* stale reads would wait for a write that has not arrived */
    for (unsigned i = 0; i <= (plan.nodes + 1) / 2; i++) {
        expect_writes(watch, &(struct drill){.ms = 2000});
        faults_begin(i ? "stop node" : "kill", &nodes[(node->number + i) % plan.nodes],
                     one_in(2) ? RAFTD : STORAGED);
    }
    pause_us(WATCH_ENDS_US); /* earlier, requests may wait for a leader, and new watches begin */
    expect_outage(watch, now_us - WATCH_ENDS_US, " no leader", without_quorum);
    FOR_EACH_PROCESS (process, node->machine)
        process_kill(process);
    pause_us(8 * SECOND);
    REQUIRE(keys_list(client_at(node), true, 0), "a restart without a quorum ends stale reads");
    recover();
}

/* The disk of this follower hangs while nobody watches. A later watch must not wait there. */
static void hang_unwatched(struct node *node)
{
    clients_pause_until_us = NEVER;
    pause_us(10 * SECOND); /* the longest watch of a client */
    faults_begin("hung disk", node, RAFTD);
    REQUIRE(write_probe(client_at(latest_leader), false), "a hung follower stops writes");
    pause_us(WATCH_ENDS_US + 6 * SECOND);
    expect(node, &(struct response){"GET /watch", "503", ""});
    recover();
}

void drills_run(void)
{
    for (unsigned i = 0; i < COUNT(at_the_leader); i++)
        run(&at_the_leader[i], latest_leader);
    pause_all();
    hang_unwatched(&nodes[(latest_leader->number + 1) % plan.nodes]);
    lose_quorum(&nodes[(latest_leader->number + plan.nodes - 1) % plan.nodes]);
    for (unsigned i = 0; i < plan.nodes && !plan.has_members_file; i++)
        run(&removal, &nodes[i]);
}
