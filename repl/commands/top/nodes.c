#include "repl/commands/top/nodes.h"

#include "common/clock.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- one node ---- */

/* Returns the answer as text, or NULL with the reason in member->problem. */
static const char *ask(struct member *member, const char *path)
{
    struct client *client = &member->client;
    struct error error = {""};
    struct client_request request = {.method = "GET",
                                     .path = path,
                                     .servers = &member->servers,
                                     .token = member->token,
                                     .timeout_ms = member->timeout_ms};
    enum client_result result = client_call(client, &request, &error);
    member->is_unready = !result && client->answer.status == 503;
    if (!result && client->answer.status != 200)
        client_describe_failure(&client->answer, &error);
    if (result || client->answer.status != 200) {
        snprintf(member->problem, sizeof(member->problem), "%s", error.text);
        return NULL;
    }
    buffer_append(&client->answer.body, "", 1);
    return (const char *)client->answer.body.bytes;
}

static void forget(struct member *member)
{
    cJSON_Delete(member->status);
    cJSON_Delete(member->configuration);
    member->status = member->configuration = NULL;
}

/* A string of cJSON would end at a NUL in a prefix or a name, so that becomes the text \x00. */
static cJSON *parse_status(const char *text)
{
    struct buffer copy = {0};
    for (const char *escape; (escape = strchr(text, '\\')) && escape[1];) {
        bool is_nul = !strncmp(escape, "\\u0000", 6);
        buffer_append(&copy, text, (size_t)(escape - text) + (is_nul ? 0 : 2));
        if (is_nul)
            buffer_printf(&copy, "\\\\x00");
        text = escape + (is_nul ? 6 : 2);
    }
    buffer_append(&copy, text, strlen(text) + 1);
    cJSON *status = cJSON_ParseWithLength((const char *)copy.bytes, copy.length);
    buffer_free(&copy);
    return status;
}

/* Returns false with the reason in member->problem, unless the member itself has sent its status. */
static bool ask_status(struct member *member)
{
    const char *text = ask(member, "/status");
    member->status = text ? parse_status(text) : nullptr;
    const char *id = json_get_text_or(member->status, "node_id", member->id);
    if (!strcmp(id, member->id))
        return text;
    snprintf(member->problem, sizeof(member->problem), "%.300s leads to another node, %.100s",
             member->servers.urls[0], id);
    member->now.at_ms = 0;
    forget(member);
    return false;
}

static void *run(void *context)
{
    struct member *member = context;
    const char *text = NULL;
    member->problem[0] = '\0';
    forget(member);
    if (member->servers.count)
        text = ask(member, "/metrics");
    else
        strcpy(member->problem, "its HTTP address is not known");
    member->before = member->now;
    member->now.at_ms = 0;
    if (text)
        sample_read(&member->now, text, clock_monotonic_ms());
    if (text && ask_status(member) &&
        cJSON_IsTrue(cJSON_GetObjectItem(member->status, "raftd_up")) &&
        (text = ask(member, "/raft/config")))
        member->configuration = cJSON_Parse(text);
    return NULL;
}

static void member_free(struct member *member)
{
    forget(member);
    client_close(&member->client);
    free(member);
}

/* ---- the members ---- */

static struct member *member_new(const struct nodes *nodes, const cJSON *server)
{
    struct member *member = memory_new_zeroed(1, sizeof(*member));
    snprintf(member->id, sizeof(member->id), "%s", json_get_text(server, "id"));
    member->token = nodes->options->token;
    member->timeout_ms = nodes->options->timeout_ms ? nodes->options->timeout_ms : NODES_TIMEOUT_MS;
    (void)url_parse_servers(json_get_text(server, "http_url"), &member->servers, NULL);
    if (client_open(&member->client, &nodes->options->tls))
        memory_fail(0);
    return member;
}

static struct member *take_member(struct nodes *nodes, const char *id)
{
    for (unsigned i = 0; i < nodes->count; i++)
        if (nodes->members[i] && !strcmp(nodes->members[i]->id, id)) {
            struct member *member = nodes->members[i];
            nodes->members[i] = NULL;
            return member;
        }
    return NULL;
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp((*(struct member *const *)a)->id, (*(struct member *const *)b)->id);
}

/* Members may have been added or removed. */
static void update_members(struct nodes *nodes)
{
    struct member *members[NODES_MAX];
    const cJSON *server;
    unsigned count = 0;
    cJSON_ArrayForEach(server, cJSON_GetObjectItemCaseSensitive(nodes->configuration, "servers"))
    {
        struct member *member = take_member(nodes, json_get_text(server, "id"));
        if (!member)
            member = member_new(nodes, server);
        if (count < NODES_MAX)
            members[count++] = member;
        else
            member_free(member);
    }
    for (unsigned i = 0; i < nodes->count; i++)
        if (nodes->members[i])
            member_free(nodes->members[i]);
    qsort(members, count, sizeof(*members), compare_ids);
    memcpy(nodes->members, members, count * sizeof(*members));
    nodes->count = count;
}

const struct member *nodes_leader(const struct nodes *nodes)
{
    const struct member *leader = NULL;
    double highest = -1;
    for (unsigned i = 0; i < nodes->count; i++) {
        const cJSON *status = nodes->members[i]->status;
        const cJSON *term = cJSON_GetObjectItem(status, "term");
        if (!cJSON_IsTrue(cJSON_GetObjectItem(status, "is_leader")) || !cJSON_IsNumber(term) ||
            term->valuedouble <= highest)
            continue;
        leader = nodes->members[i];
        highest = term->valuedouble;
    }
    return leader;
}

/* Only the leader knows how far each member is. */
static void update_configuration(struct nodes *nodes)
{
    const struct member *leader = nodes_leader(nodes);
    struct member *best = NULL;
    for (unsigned i = 0; i < nodes->count; i++) {
        struct member *member = nodes->members[i];
        if (cJSON_GetObjectItem(member->configuration, "servers") && (member == leader || !best))
            best = member;
    }
    if (!best)
        return;
    cJSON_Delete(nodes->configuration);
    nodes->configuration = best->configuration;
    best->configuration = NULL;
    update_members(nodes);
}

/* ---- all nodes ---- */

void nodes_ask(struct nodes *nodes)
{
    pthread_t threads[NODES_MAX];
    bool runs[NODES_MAX];
    for (unsigned i = 0; i < nodes->count; i++) {
        runs[i] = !pthread_create(&threads[i], NULL, run, nodes->members[i]);
        if (!runs[i])
            (void)run(nodes->members[i]);
    }
    for (unsigned i = 0; i < nodes->count; i++)
        if (runs[i])
            (void)pthread_join(threads[i], NULL);
    update_configuration(nodes);
}

/* The URL that has answered may be a forwarded port, and the only way to its node. But it may also be a
 * load balancer, so the member's own address is preferred if it works. */
static void choose_address(const struct nodes *nodes, struct member *member, const char *url)
{
    const struct url_servers *servers = &nodes->options->servers;
    if (nodes->count > 1 && !servers->socket[0] && member->servers.count &&
        (!strcmp(member->servers.urls[0], url) || ask_status(member)))
        return;
    member->servers = *servers;
    member->servers.count = 1;
    snprintf(member->servers.urls[0], LIMIT_URL_BYTES_MAX, "%s", url);
}

/* The node that has answered reports "connected" only for the others. */
static void keep_server(struct nodes *nodes, const char *url)
{
    const cJSON *server;
    cJSON_ArrayForEach(server, cJSON_GetObjectItemCaseSensitive(nodes->configuration, "servers"))
    {
        for (unsigned i = 0; i < nodes->count && !cJSON_HasObjectItem(server, "connected"); i++)
            if (!strcmp(nodes->members[i]->id, json_get_text(server, "id")))
                choose_address(nodes, nodes->members[i], url);
    }
}

void nodes_open(struct nodes *nodes, const struct options *options, cJSON *configuration,
                const char *server)
{
    *nodes = (struct nodes){.options = options, .configuration = configuration};
    update_members(nodes);
    keep_server(nodes, server);
}

void nodes_close(struct nodes *nodes)
{
    for (unsigned i = 0; i < nodes->count; i++)
        member_free(nodes->members[i]);
    cJSON_Delete(nodes->configuration);
    nodes->count = 0;
}
