/* Each writer has a prefix of its own, which several consumers of GET /watch read. Each of them
 * receives every acknowledged change once and in order, while leaders change, and daemons and nodes
 * are restarted and killed. Consumers resume with Last-Event-ID at any node. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/cluster.h"
#include "tests/support/harness/raw.h"

#include <curl/curl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define WRITERS 10u
#define CONSUMERS 100u
#define FAULTS 10u
#define FAULTS_NIGHTLY 50u
#define CHANGES_MAX 200000u

struct writer {
    pthread_t thread;
    unsigned number;
    uint64_t *written; /* revisions of acknowledged writes */
    unsigned written_count;
    unsigned unknown; /* writes with an unknown outcome */
};

struct consumer {
    pthread_t thread;
    unsigned number, node;
    const struct writer *writer; /* of the keys that it watches */
    char id[40];                 /* of the last event */
    uint64_t *seen;              /* revisions, in the order of their arrival */
    unsigned seen_count;
    unsigned streams;
    char line[4096];
    size_t line_bytes;
    bool has_data;
    char pending[40]; /* the id of the event that is being received */
};

static struct cluster cluster;
static struct writer writers[WRITERS];
static struct consumer consumers[CONSUMERS];
static atomic_bool stop_writing, stop_watching;

/* ---- consumers ---- */

static void take_event(struct consumer *consumer)
{
    if (consumer->pending[0])
        snprintf(consumer->id, sizeof(consumer->id), "%s", consumer->pending);
    if (consumer->has_data) {
        ck_assert_uint_lt(consumer->seen_count, CHANGES_MAX);
        consumer->seen[consumer->seen_count++] = strtoull(consumer->pending, NULL, 10);
    }
    consumer->pending[0] = '\0';
    consumer->has_data = false;
}

/* An event is complete with its empty line, as in browsers. */
static void take_line(struct consumer *consumer)
{
    const char *line = consumer->line;
    if (!line[0])
        take_event(consumer);
    else if (!strncmp(line, "id: ", 4))
        snprintf(consumer->pending, sizeof(consumer->pending), "%.39s", line + 4);
    else if (!strncmp(line, "data: ", 6))
        consumer->has_data = true;
    if (!strncmp(line, "event: gone", 11))
        ck_abort_msg("consumer %u fell behind", consumer->number);
}

static size_t on_bytes(char *bytes, size_t one, size_t length, void *context)
{
    struct consumer *consumer = context;
    (void)one;
    for (size_t i = 0; i < length; i++) {
        if (bytes[i] != '\n') {
            if (consumer->line_bytes + 1 == sizeof(consumer->line))
                ck_abort_msg("consumer %u got a long line", consumer->number);
            consumer->line[consumer->line_bytes++] = bytes[i];
            continue;
        }
        consumer->line[consumer->line_bytes] = '\0';
        consumer->line_bytes = 0;
        take_line(consumer);
    }
    return length;
}

static int on_progress(void *context, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    (void)context, (void)a, (void)b, (void)c, (void)d;
    return atomic_load(&stop_watching);
}

/* Reads one stream until it ends. */
static void watch_once(struct consumer *consumer)
{
    char url[256], header[64];
    CURL *curl = curl_easy_init();
    struct curl_slist *headers = NULL;
    const struct node *node = &cluster.nodes[consumer->node % cluster.count];
    snprintf(url, sizeof(url), "%s/watch?prefix=p%u-&from=1", node->url, consumer->writer->number);
    snprintf(header, sizeof(header), "Last-Event-ID: %s", consumer->id);
    if (consumer->id[0])
        headers = curl_slist_append(NULL, header);
    consumer->line_bytes = 0;
    consumer->pending[0] = '\0';
    consumer->has_data = false;
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_bytes);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, consumer);
    curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, 1000L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L); /* a comment comes every 10 s */
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, 15L);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    long status = 0;
    (void)curl_easy_perform(curl);
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    ck_assert_msg(status != 410, "consumer %u: 410 behind %s", consumer->number, consumer->id);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    consumer->streams++;
}

static void *watch(void *context)
{
    struct consumer *consumer = context;
    while (!atomic_load(&stop_watching)) {
        watch_once(consumer);
        consumer->node++;
        usleep(20000);
    }
    return NULL;
}

/* ---- writers ---- */

static void *write_keys(void *context)
{
    struct writer *writer = context;
    struct client *clients[CLUSTER_NODES_MAX];
    char target[64], value[32];
    unsigned node = writer->number;
    for (unsigned i = 0; i < cluster.count; i++) {
        clients[i] = client_new(cluster.nodes[i].url, 5000);
        client_send_once(clients[i]);
    }
    for (unsigned i = 0; !atomic_load(&stop_writing); i++) {
        snprintf(target, sizeof(target), "/kv?key=p%u-%u", writer->number, i % 50);
        snprintf(value, sizeof(value), "%u", i);
        struct answer answer =
            client_do(clients[node % cluster.count], "PUT", target, value, strlen(value), NULL);
        if (answer.status == 200) {
            ck_assert_uint_lt(writer->written_count, CHANGES_MAX);
            writer->written[writer->written_count++] = strtoull(answer.revision, NULL, 10);
            usleep(3000);
            continue;
        }
        writer->unknown += answer.status == 504 || (answer.status == 0 && answer.sent);
        node++;
        usleep(20000);
    }
    for (unsigned i = 0; i < cluster.count; i++)
        client_free(clients[i]);
    return NULL;
}

/* ---- expected events ---- */

static bool has_seen_all(const struct consumer *consumer)
{
    const struct writer *writer = consumer->writer;
    return writer->written_count == 0 ||
           (consumer->seen_count &&
            consumer->seen[consumer->seen_count - 1] >= writer->written[writer->written_count - 1]);
}

/* Each acknowledged write has an event. Any other event is of a write with an unknown outcome. */
static void check(const struct consumer *consumer)
{
    const struct writer *writer = consumer->writer;
    unsigned written = 0, others = 0;
    for (unsigned i = 0; i < consumer->seen_count; i++) {
        ck_assert_msg(i == 0 || consumer->seen[i] > consumer->seen[i - 1],
                      "consumer %u: %llu behind %llu", consumer->number,
                      (unsigned long long)consumer->seen[i],
                      (unsigned long long)consumer->seen[i - 1]);
        if (written < writer->written_count && writer->written[written] == consumer->seen[i])
            written++;
        else
            others++;
    }
    ck_assert_msg(written == writer->written_count, "consumer %u has not seen %llu",
                  consumer->number, (unsigned long long)writer->written[written]);
    ck_assert_msg(others <= writer->unknown, "consumer %u: %u that nobody wrote", consumer->number,
                  others - writer->unknown);
}

static struct node *leader(void)
{
    int place = CLUSTER_NONE;
    CLUSTER_WAIT(&cluster, (place = cluster_leader(&cluster)) != CLUSTER_NONE, 20000);
    return &cluster.nodes[place];
}

static void fault(unsigned number)
{
    static const char *const daemons[] = {"httpd", "storaged", "raftd"};
    char output[512];
    struct node *node = &cluster.nodes[number % cluster.count];
    switch (number % 5) {
    case 0: {
        struct client *client = client_new(leader()->url, 10000);
        (void)client_do(client, "POST", "/transfer", "", 0, NULL);
        client_free(client);
        break;
    }
    case 1:
        ck_assert_int_eq(node_launch_command(node,
                                             number / 5 % 2 ? "restart httpd" : "restart storaged",
                                             output, sizeof(output)),
                         0);
        break;
    case 2:
        node_kill_daemon(leader(), daemons[number / 5 % 3]);
        break;
    case 3:
        node_kill_daemon(node, daemons[number / 5 % 3]);
        break;
    default:
        if (number / 5 % 2)
            node_kill_all(node);
        else
            node_stop(node);
        node_start(node);
    }
}

static unsigned written_by_all(void)
{
    unsigned sum = 0;
    for (unsigned i = 0; i < WRITERS; i++)
        sum += writers[i].written_count;
    return sum;
}

START_TEST(test_watch_sees_every_change_once)
{
    unsigned faults = getenv("CONURE_NIGHTLY") ? FAULTS_NIGHTLY : FAULTS;
    unsigned events = 0, streams = 0, unknown = 0;
    /* Streams also continue in another process of the same node. */
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .more = "http_processes: 3\n"});
    for (unsigned i = 0; i < WRITERS; i++) {
        writers[i].number = i;
        writers[i].written = calloc(CHANGES_MAX, sizeof(uint64_t));
        ck_assert_int_eq(pthread_create(&writers[i].thread, NULL, write_keys, &writers[i]), 0);
    }
    for (unsigned i = 0; i < CONSUMERS; i++) {
        struct consumer *consumer = &consumers[i];
        consumer->number = consumer->node = i;
        consumer->writer = &writers[i % WRITERS];
        consumer->seen = calloc(CHANGES_MAX, sizeof(uint64_t));
        ck_assert_int_eq(pthread_create(&consumer->thread, NULL, watch, consumer), 0);
    }
    for (unsigned i = 0; i < faults; i++) {
        unsigned before = written_by_all();
        fault(i);
        CLUSTER_WAIT(&cluster, written_by_all() > before + 100, 30000);
    }
    atomic_store(&stop_writing, true);
    for (unsigned i = 0; i < WRITERS; i++) {
        ck_assert_int_eq(pthread_join(writers[i].thread, NULL), 0);
        unknown += writers[i].unknown;
    }
    for (unsigned i = 0; i < CONSUMERS; i++)
        CLUSTER_WAIT(&cluster, has_seen_all(&consumers[i]), 30000);
    atomic_store(&stop_watching, true);
    for (unsigned i = 0; i < CONSUMERS; i++) {
        ck_assert_int_eq(pthread_join(consumers[i].thread, NULL), 0);
        check(&consumers[i]);
        events += consumers[i].seen_count;
        streams += consumers[i].streams;
    }
    fprintf(stderr, "%u faults: %u events by %u consumers in %u streams, %u writes unknown\n",
            faults, events, CONSUMERS, streams, unknown);
    ck_assert_uint_gt(events, 1000);
    cluster_free(&cluster);
}
END_TEST

#define SLOW_CHANGES 205u
#define SLOW_VALUE_BYTES 30000u /* less than the whole history */

static void put_numbered(struct client *client, const char *name, unsigned count, size_t bytes)
{
    static char value[SLOW_VALUE_BYTES];
    char target[64];
    memset(value, 'v', sizeof(value));
    for (unsigned i = 0; i < count; i++) {
        snprintf(target, sizeof(target), "/kv?key=%s%u", name, i);
        ck_assert_int_eq(client_do(client, "PUT", target, value, bytes, NULL).status, 200);
    }
}

/* Counts events until there are `count`, or until one reports that some are missing. */
static unsigned count_events(int fd, unsigned count_max, bool *ret_gone)
{
    static char line[1024];
    unsigned count = 0;
    size_t length = 0;
    *ret_gone = false;
    while (count < count_max && !*ret_gone) {
        char bytes[4096];
        ssize_t taken = recv(fd, bytes, sizeof(bytes), 0);
        ck_assert_msg(taken > 0, "%u events of %u", count, count_max);
        for (ssize_t i = 0; i < taken; i++) {
            if (length + 1 < sizeof(line))
                line[length++] = bytes[i];
            if (bytes[i] != '\n')
                continue;
            line[length] = '\0';
            length = 0;
            count += !strcmp(line, "event: put\n");
            *ret_gone = *ret_gone || !strcmp(line, "event: gone\n");
        }
    }
    return count;
}

/* A client reads slowly while there are more and more changes. Nothing is lost. */
START_TEST(test_watch_read_slowly_loses_nothing)
{
    struct node node;
    char answer[1024] = "";
    bool is_gone;
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    put_numbered(client, "first", 1, 1);
    int fd = raw_connect(&node, 4096);
    raw_send(fd, "GET /watch HTTP/1.1\r\nHost: localhost\r\n\r\n");
    ck_assert_int_gt(recv(fd, answer, sizeof(answer) - 1, 0), 0);
    put_numbered(client, "f", SLOW_CHANGES - 5, SLOW_VALUE_BYTES);
    for (unsigned i = 0; i < 5; i++) /* each is a change */
        put_numbered(client, "t", 1, 1);
    ck_assert_uint_eq(count_events(fd, SLOW_CHANGES, &is_gone), SLOW_CHANGES);
    ck_assert(!is_gone);
    close(fd);
    client_free(client);
    node_free(&node);
}
END_TEST

/* ---- from the current revision, across restarts ---- */

static int open_watch(const struct node *node, const char *query, const char *last_event_id)
{
    char request[256];
    int fd = raw_connect(node, 0);
    snprintf(request, sizeof(request), "GET /watch%s HTTP/1.1\r\nHost: localhost\r\n%s%s%s\r\n",
             query, last_event_id ? "Last-Event-ID: " : "", last_event_id ? last_event_id : "",
             last_event_id ? "\r\n" : "");
    raw_send(fd, request);
    return fd;
}

/* The next events have exactly these ids. */
static void expect_ids(int fd, const char *expected)
{
    char ids[256] = "", line[1024];
    size_t length = 0;
    while (strlen(ids) < strlen(expected)) {
        char byte;
        ck_assert_msg(recv(fd, &byte, 1, 0) == 1, "got %s, want %s", ids, expected);
        ck_assert_uint_lt(length + 1, sizeof(line));
        line[length++] = byte;
        if (byte != '\n')
            continue;
        line[length - 1] = '\0';
        length = 0;
        ck_assert_msg(strncmp(line, "HTTP/", 5) != 0 || strstr(line, " 200 "), "%s", line);
        if (!strncmp(line, "id: ", 4))
            snprintf(ids + strlen(ids), sizeof(ids) - strlen(ids), "%.40s ", line + 4);
    }
    ck_assert_str_eq(ids, expected);
}

static void restart_storaged(struct node *node)
{
    char output[512];
    ck_assert_int_eq(node_launch_command(node, "restart storaged", output, sizeof(output)), 0);
}

/* After the first restart, the checkpoint contains everything, and no entry is applied again. */
static void kill_storaged(struct node *node)
{
    restart_storaged(node);
    node_kill_daemon(node, "storaged");
}

static void restart_node(struct node *node)
{
    node_stop(node);
    node_start(node);
}

static void kill_node(struct node *node)
{
    node_kill_all(node);
    node_start(node);
}

static const struct {
    void (*restart)(struct node *node);
    bool keeps_streams; /* httpd still runs */
} restarts[] = {{restart_storaged, true}, {kill_storaged, true}, {restart_node}, {kill_node}};

/* The newest entry, and the ids of its events after its revision. */
static const struct {
    const char *method, *target, *body;
    const char *ids[4];
} newest[] = {
    {"PUT", "/kv?key=a", "1", {""}},
    {"DELETE", "/kv?key=a", NULL, {""}},
    {"POST",
     "/txn",
     "{\"then\":[{\"put\":{\"key\":\"a\",\"value\":\"2\"}},{\"put\":{\"key\":\"b\",\"value\":\"3\"}"
     "},"
     "{\"delete\":{\"key\":\"b\"}}]}",
     {".1", ".2", ""}},
};

/* Appends the ids of the entry's events, except for the first `skip`. */
static void add_ids(char *into, size_t into_bytes, unsigned entry, const char *revision,
                    unsigned skip)
{
    for (unsigned i = skip; newest[entry].ids[i]; i++)
        snprintf(into + strlen(into), into_bytes - strlen(into), "%s%s ", revision,
                 newest[entry].ids[i]);
}

static void watch_over_restart(struct node *node, struct client *client, unsigned entry,
                               unsigned way)
{
    char revision[32], query[64], ids[128] = "", rest[128] = "", id[64], more[40];
    struct answer answer =
        client_do(client, newest[entry].method, newest[entry].target, newest[entry].body,
                  newest[entry].body ? strlen(newest[entry].body) : 0, NULL);
    ck_assert_msg(answer.status == 200, "%d %s", answer.status, answer.body);
    strcpy(revision, answer.revision);
    snprintf(query, sizeof(query), "?from=%s", revision);
    add_ids(ids, sizeof(ids), entry, revision, 0);
    int stream = open_watch(node, query, NULL);
    expect_ids(stream, ids);
    restarts[way].restart(node);
    NODE_WAIT(node, node_is_ready(node), 10000);
    int again = open_watch(node, query, NULL);
    expect_ids(again, ids);
    snprintf(id, sizeof(id), "%s%s", revision, newest[entry].ids[0]);
    int resumed = open_watch(node, "", id);
    answer = client_do(client, "PUT", "/kv?key=more", "1", 1, NULL);
    ck_assert_msg(answer.status == 200, "%d %s", answer.status, answer.body);
    snprintf(more, sizeof(more), "%s ", answer.revision);
    expect_ids(again, more);
    if (restarts[way].keeps_streams)
        expect_ids(stream, more);
    add_ids(rest, sizeof(rest), entry, revision, 1);
    strcat(rest, more);
    expect_ids(resumed, rest);
    close(stream);
    close(again);
    close(resumed);
}

START_TEST(test_watch_from_the_current_revision_survives_restarts)
{
    struct node node;
    node_new(&node, NULL);
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    for (unsigned way = 0; way < sizeof(restarts) / sizeof(*restarts); way++)
        for (unsigned entry = 0; entry < sizeof(newest) / sizeof(*newest); entry++)
            watch_over_restart(&node, client, entry, way);
    client_free(client);
    node_free(&node);
}
END_TEST

/* When another cluster adds a node, the indexes of that node have another meaning from then on. */
START_TEST(test_watch_ends_if_the_node_joins_another_cluster)
{
    struct node nodes[2];
    char output[512], body[256], answer[1024] = "";
    bool is_gone;
    for (unsigned i = 0; i < 2; i++) {
        node_new_with(&nodes[i], &(struct node_options){.id = i ? "node2" : "node1"});
        node_start(&nodes[i]);
    }
    for (unsigned i = 0; i < 6; i++) /* an entry for each term */
        ck_assert_int_eq(node_launch_command(&nodes[1], "restart raftd", output, sizeof(output)),
                         0);
    struct client *client = client_new(nodes[0].url, 20000);
    NODE_WAIT(&nodes[1], node_is_ready(&nodes[1]), 10000);
    int fd = raw_connect(&nodes[1], 0);
    raw_send(fd, "GET /watch HTTP/1.1\r\nHost: localhost\r\n\r\n");
    ck_assert_int_gt(recv(fd, answer, sizeof(answer) - 1, 0), 0);
    snprintf(body, sizeof(body), "{\"ID\":\"node2\",\"RaftAddr\":\"%s\"}", nodes[1].raft_address);
    struct answer joined = client_do(client, "POST", "/join", body, strlen(body), NULL);
    ck_assert_msg(joined.status == 200, "%d %s", joined.status, joined.body);
    put_numbered(client, "k", 20, 1);
    (void)count_events(fd, 21, &is_gone);
    ck_assert(is_gone);
    close(fd);
    client_free(client);
    for (unsigned i = 0; i < 2; i++)
        node_free(&nodes[i]);
}
END_TEST

UNIT_MAIN_WITHIN(getenv("CONURE_NIGHTLY") ? 1200 : 250, "watch", test_watch_sees_every_change_once,
                 test_watch_read_slowly_loses_nothing,
                 test_watch_from_the_current_revision_survives_restarts,
                 test_watch_ends_if_the_node_joins_another_cluster)
