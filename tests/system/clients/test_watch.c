/* GET /watch on a single node: a slow reader, restarts, and a change of its cluster. */
#include "tests/unit/unit.h"

#include "proto/contracts/event_id.h"
#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"
#include "tests/support/harness/raw.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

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

/* The next events have exactly these ids, apart from their tags. */
static void expect_ids(int fd, const char *expected)
{
    char ids[256] = "", line[1024], untagged[EVENT_ID_BYTES] = "";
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
        if (!strncmp(line, "id: ", 4)) {
            struct event_id id;
            ck_assert(event_id_read(line + 4, &id) && id.tag);
            id.tag = 0;
            event_id_format(id, untagged);
        } else if (!strncmp(line, "event: ", 7)) {
            snprintf(ids + strlen(ids), sizeof(ids) - strlen(ids), "%s ", untagged);
        }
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

UNIT_MAIN_WITHIN(250, "watch", test_watch_read_slowly_loses_nothing,
                 test_watch_from_the_current_revision_survives_restarts,
                 test_watch_ends_if_the_node_joins_another_cluster)
