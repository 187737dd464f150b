#include "tests/search/cluster/clients/client.h"

#include "common/base64.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/grpc/channel.h"
#include "tests/search/cluster/grpc/gateway.h"
#include "tests/search/cluster/ledger.h"
#include "tests/search/cluster/overruns.h"
#include "tests/search/cluster/plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static const struct kind {
    const char *name;
    void (*round)(struct client *client);
    unsigned least, most;                      /* clients of this kind */
    const bool *needs;                         /* a part of the plan; NULL: none */
    void (*grpc_round)(struct client *client); /* sometimes replaces `round` */
} kinds[] = {
    {"keys", keys_round, 1, 4},
    {"counter", counters_round, 0, 2},
    {"watch", watches_round, 0, 3, .grpc_round = watch_streams_round},
    {"lease", leases_round, 0, 8, .grpc_round = keep_alives_round},
    {"long", long_lease_round, 0, 2},
    {"lock", locks_round, 0, 3},
    {"observer", observer_round, 1, 1, .grpc_round = observe_health},
    {"token", tokens_round, 0, 2, &plan.has_tokens},
    {"stranger", stranger_round, 1, 2, &plan.has_tokens},
    {"txn", transactions_round, 0, 2, &plan.counts_versions},
    {"election", elections_round, 0, 2, &plan.counts_versions},
    {"user", users_round, 1, 1, &plan.has_users},
    {"maintenance", maintenance_round, 0, 1},
};

const char *token_for_all;
uint64_t clients_pause_until_us;
unsigned requests_count;
static struct task *tasks[48];
static unsigned tasks_count;
static bool is_stopping;
static const struct node *broken_node;
static uint64_t calm_us = NEVER;

/* ---- all clients ---- */

struct client *client_new(const char *kind)
{
    static unsigned count;
    struct client *client = memory_new_zeroed(1, sizeof(*client));
    snprintf(client->name, sizeof(client->name), "%s%u", kind, count++);
    client->token = token_for_all;
    client->node = random_node();
    return client;
}

void client_await_end_of_quiet(void)
{
    while (now_us < clients_pause_until_us)
        pause_us(100 * MS);
}

void client_pause(void)
{
    pause_us(random_below(one_in(3) ? 2 * MS : plan.request_pause_us));
    client_await_end_of_quiet();
}

static void *run_client(void *context)
{
    const struct kind *kind = context;
    struct client *client = client_new(kind->name), *duplex = client_new(kind->name);
    duplex->grpc_percent = 100;
    duplex->keeps_sending = true;
    for (client->grpc_percent = plan.grpc_percent; !is_stopping; client_pause())
        if (kind->grpc_round && plan.grpc_percent && one_in(4))
            kind->grpc_round(duplex);
        else
            kind->round(client);
    return NULL;
}

void clients_start(void)
{
    task_start(NULL, leases_note_hangs, NULL);
    for (const struct kind *kind = kinds; kind < kinds + COUNT(kinds); kind++)
        for (uint64_t i = kind->least + random_below(kind->most - kind->least + 1); i; i--)
            if (!kind->needs || *kind->needs)
                tasks[tasks_count++] = task_start(NULL, run_client, (void *)kind);
}

void clients_begin_calm(const struct node *broken)
{
    trace("story", "all nodes but n%u must serve", broken->number);
    broken_node = broken;
    calm_us = now_us;
}

void clients_stop(void)
{
    is_stopping = true;
    while (tasks_count)
        task_join(tasks[--tasks_count]);
    calm_us = NEVER;
}

bool must_serve(const struct node *node, uint64_t since_us)
{
    return since_us >= calm_us && node != broken_node;
}

bool is_broken(const struct node *node, uint64_t since_us)
{
    return since_us >= calm_us && node == broken_node;
}

uint64_t calm_since_us(void)
{
    return calm_us;
}

/* ---- requests ---- */

/* etcd has the same error for a full disk. A deposed leader may judge by an old state. */
static bool is_over_quota(const struct client *client)
{
    int status = client->http.status;
    return (status == 507 || (status == 429 && strstr(body_of(client), "space exceeded"))) &&
           ledger_was_at_quota(must_serve(client->node, client->sent_us) ? client->sent_revision
                                                                         : 0);
}

/* A list breaks off with this problem if the history drops its revision while it is being read. That means the
 * same as the status 410. */
static void take_late_gone(struct http *http)
{
    const char *body = (char *)http->body.bytes;
    const char *line = strstr(body, "{\"title\":\"Gone\",\"status\":410,");
    if (http->status != 200 || http->is_complete || !line || !strstr(line, "}\n"))
        return;
    http->body.length -= (size_t)(line - body);
    memmove(http->body.bytes, line, http->body.length + 1);
    http->status = 410;
    http->is_complete = true;
}

static int result_of(const struct client *client, const char *expected, bool is_etcd, bool is_whole)
{
    int status = client->http.status;
    char text[16];
    snprintf(text, sizeof(text), "%d", status);
    if (!status || !is_whole)
        return client->http.was_sent ? UNKNOWN : NOT_DONE;
    /* etcd's gateway has the same status for damage as for an expired session. */
    if (strstr(expected, text) && !(status == 500 && strstr(body_of(client), "corrupt cluster")))
        return status;
    if (status == 507)
        goal_reach("a write over the quota");
    REQUIRE(status == 307 || is_over_quota(client) || status == 429 || status == 503 ||
                status == 504 ||
                (status == 500 && is_excused_since(STORE_FAILED, client->sent_revision)),
            "%s expects %s, but n%u responds with %d %s", client->name, expected,
            client->http.machine->number, status, body_of(client));
    return status == 504 || status == 500 || (is_etcd && status == 503) ? UNKNOWN : NOT_DONE;
}

static void note_sending(struct client *client)
{
    client->node = client->pinned ? client->pinned : one_in(2) ? client->node : random_node();
    client->sent_us = now_us;
    client->sent_revision = ledger_revision();
    client->shown_revision = client->node->shown_revision;
    client->epoch = client->node->epoch;
    requests_count++;
}

__attribute__((format(printf, 4, 0))) static int exchange(struct client *client,
                                                          const char *expected, bool is_stream,
                                                          const char *format, va_list values)
{
    struct http *http = &client->http;
    char *text, *request;
    REQUIRE(vasprintf(&text, format, values) > 0, "no memory");
    int line = (int)strcspn(text, "\n");
    bool is_etcd = client->uses_etcd_port || !strncmp(text, "POST /v3/", 9) ||
                   !strncmp(text, "GET /health", 11);
    bool is_grpc = random_below(100) < client->grpc_percent && grpc_can_send(text);
    if (is_grpc && are_clients_unruly && !client->patience_us && one_in(12))
        client->patience_us = random_scale(100, 100 * MS);
    bool has_token = client->token && !client->is_admin, is_patient = !client->patience_us;
    REQUIRE(asprintf(&request, "%.*s%s%s%s", line, text,
                     has_token ? "\nAuthorization: Bearer " : "", has_token ? client->token : "",
                     text + line) > 0,
            "no memory");
    const struct node *leader = latest_leader;
    uint64_t until_us = now_us + (is_patient ? PATIENCE_US : client->patience_us);
    client->patience_us = 0;
    note_sending(client);
    overruns_note_request(client->node, text);
    trace(client->name, "-> n%u %s%.200s", client->node->number, is_grpc ? "gRPC " : "", text);
    if (is_grpc)
        grpc_begin(
            http, client->node->machine, request,
            &(struct grpc_options){
                .until_us = until_us,
                .has_deadline = one_in(2) && (!is_stream || (client->keeps_sending && !is_patient)),
                .keeps_sending = is_stream && client->keeps_sending,
                .is_calm = must_serve(client->node, now_us)});
    else
        http_begin(http, client->node->machine,
                   client->is_admin ? "admin"
                   : is_etcd        ? "etcd"
                                    : "http",
                   request, until_us);
    bool stays_open = is_stream && http->status == 200;
    while (!stays_open && http_continue(http, until_us))
        continue;
    if (!stays_open) {
        http_close(http);
        take_late_gone(http);
    }
    trace(client->name, "<- n%u %d %.400s", http->machine->number, http->status, body_of(client));
    cJSON_Delete(client->json);
    client->json = cJSON_Parse(body_of(client));
    REQUIRE(plan.redirects || http->machine == client->node->machine, "n%u redirects",
            client->node->number);
    int result = result_of(client, expected, is_etcd, stays_open || http->is_complete);
    /* A leader whose disk is barely too slow may hand over at any time. */
    bool met_handover = leader != latest_leader && leader->machine->disk.sync_us > plan.sync_us;
    /* The history may drop the revision while the transaction is being applied. */
    bool lost_history =
        result == UNKNOWN && client->old_revision && may_be_gone(client->old_revision, false);
    client->old_revision = 0;
    REQUIRE(result > 0 || client->is_admin || met_handover || lost_history ||
                is_over_quota(client) || !must_serve(client->node, client->sent_us) ||
                (!is_patient && now_us >= until_us),
            "n%u does not serve %s with a healthy quorum: %.*s: %d %s", client->node->number,
            client->name, line, text, http->status, body_of(client));
    free(text);
    free(request);
    return result;
}

int ask(struct client *client, const char *expected, const char *format, ...)
{
    va_list values;
    va_start(values, format);
    int result = exchange(client, expected, false, format, values);
    va_end(values);
    return result;
}

int ask_stream(struct client *client, const char *expected, const char *format, ...)
{
    va_list values;
    va_start(values, format);
    int result = exchange(client, expected, true, format, values);
    va_end(values);
    return result;
}

void client_may_leave_early(struct client *client)
{
    client->patience_us = one_in(8) ? random_scale(500, 4 * MS) : 0;
}

bool client_sees_new_epoch(const struct client *client)
{
    return client->epoch != client->node->epoch;
}

void client_note_revision(const struct client *client, uint64_t revision)
{
    struct node *node = client->node;
    if (client->http.machine == node->machine && !client_sees_new_epoch(client) && !node->is_full &&
        !node->reports_full && revision > node->shown_revision)
        node->shown_revision = revision;
}

/* ---- responses ---- */

char *body_of(const struct client *client)
{
    return (char *)client->http.body.bytes;
}

cJSON *client_take_line(struct client *client)
{
    trace(client->name, "<- %.300s", body_of(client));
    client->http.body.length = 0;
    return cJSON_Parse(body_of(client));
}

const cJSON *client_parse_lines(struct client *client)
{
    cJSON *line = NULL;
    cJSON_Delete(client->json);
    client->json = cJSON_CreateArray();
    for (const char *at = body_of(client); *at; at += *at == '\n') {
        line = cJSON_ParseWithLengthOpts(at, strcspn(at, "\n"), &at, false);
        REQUIRE(cJSON_AddItemToArray(client->json, line), "%s gets an invalid line", client->name);
    }
    return line;
}

uint64_t number_of(const cJSON *object, const char *name)
{
    const char *text = json_get_text_or(object, name, NULL);
    return text ? strtoull(text, NULL, 10) : (uint64_t)json_get_number(object, name, 0);
}

uint64_t etcd_revision_of(const cJSON *response)
{
    return number_of(json_get(response, "header"), "revision");
}

static struct buffer *next_scratch(void)
{
    static struct buffer buffers[8];
    static unsigned count;
    struct buffer *buffer = &buffers[count++ % COUNT(buffers)];
    buffer->length = 0;
    return buffer;
}

const char *base64(const char *text)
{
    struct buffer *buffer = next_scratch();
    base64_append(buffer, (const uint8_t *)text, strlen(text));
    buffer_append(buffer, "", 1);
    return (char *)buffer->bytes;
}

const char *text_of_base64(const cJSON *object, const char *name)
{
    struct buffer *buffer = next_scratch();
    const char *text = json_get_text(object, name);
    buffer_append(buffer, text, strlen(text) + 1);
    REQUIRE(base64_decode(buffer->bytes, strlen(text), &buffer->length), "%s is not base64", name);
    buffer->bytes[buffer->length] = '\0';
    return (char *)buffer->bytes;
}
