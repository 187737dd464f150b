#include "repl/commands/functions.h"

#include "common/json_tree.h"
#include "common/json_writer.h"
#include "common/text.h"
#include "repl/client/request.h"
#include "repl/client/table.h"
#include "repl/commands/cluster/upgrade.h"

#include <stdio.h>
#include <string.h>

/* ---- status ---- */

int command_status(const struct invocation *invocation)
{
    /* The summary of a healthy node whose upgrade is finished does not have the first five. */
    static const char *const names[] = {"upgrade_finished",
                                        "older_members",
                                        "unavailable_reason",
                                        "conditions",
                                        "backup_problem",
                                        "node_id",
                                        "state",
                                        "leader_id",
                                        "leader_url",
                                        "members",
                                        "version",
                                        "keys",
                                        "file_bytes",
                                        "applied_index",
                                        "undo_reach",
                                        NULL};
    struct client_request request = {.method = "GET", .path = "/status"};
    int exit_code = request_run(invocation, &request);
    if (exit_code)
        return exit_code;
    cJSON *status = client_json(&invocation->session->client.answer);
    bool is_finished = cJSON_IsTrue(json_get(status, names[0]));
    cJSON_Delete(status);
    return print_object_summary(invocation, is_finished ? names + 1 : names);
}

/* ---- members ---- */

/* False if the object has no such number; `ret_number` is not changed then. */
static bool read_number(const cJSON *object, const char *name, double *ret_number)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(object, name);
    if (!cJSON_IsNumber(item) || item->valuedouble < 0)
        return false;
    *ret_number = item->valuedouble;
    return true;
}

/* It was added through etcd's API, and no node has joined at its address yet. */
static bool is_unstarted(const cJSON *server)
{
    return !json_get_text_or(server, "http_url", "-")[0];
}

/* Describes whether the node that answered can reach this member. The answer contains no connection
 * state of that node itself, which is shown as connected. */
static void describe_state(const cJSON *server, char into[64])
{
    double silence_ms = 0;
    char duration[32];
    bool is_connected = !cJSON_IsFalse(cJSON_GetObjectItemCaseSensitive(server, "connected"));
    bool is_known = read_number(server, "last_contact_ms", &silence_ms);
    text_format_duration((uint64_t)silence_ms, duration);
    if (is_unstarted(server))
        snprintf(into, 64, "unstarted");
    else if (is_connected && silence_ms < REPL_SILENT_MEMBER_MS)
        snprintf(into, 64, "connected");
    else
        snprintf(into, 64, "%s%s%s", is_connected ? "silent" : "unreachable",
                 is_known ? " for " : "", is_known ? duration : "");
}

/* How many of the leader's log entries this member does not have yet. Each leader begins with a
 * match_index of 0, and after a restore, the log does not begin at 1. */
static void describe_lag(const cJSON *server, const cJSON *configuration, char into[32])
{
    double match = 0, last = 0;
    strcpy(into, "-");
    if (is_unstarted(server) || !read_number(server, "match_index", &match) ||
        !read_number(configuration, "last_log_index", &last))
        return;
    double lag = last > match ? last - match : 0;
    if (match > 0)
        snprintf(into, 32, "%.0f %s", lag, lag == 1 ? "entry" : "entries");
    else
        strcpy(into, "unknown");
}

static void append_table(const cJSON *configuration, struct buffer *into)
{
    static const char *const titles[] = {"ID", "ROLE", "STATE", "LAG", "RAFT ADDRESS", "HTTP URL"};
    const cJSON *server;
    struct table table = {.columns = 6, .texts = 6};
    for (unsigned i = 0; i < table.columns; i++)
        table_add(&table, "%s", titles[i]);
    const cJSON *snapshot = json_get(configuration, "snapshot");
    cJSON_ArrayForEach(server, cJSON_GetObjectItemCaseSensitive(configuration, "servers"))
    {
        char state[64], lag[32];
        const char *leader = json_get_text_or(configuration, "leader", "-"),
                   *address = json_get_text_or(server, "address", "-");
        bool leads = leader[0] && !strcmp(address, leader);
        describe_state(server, state);
        describe_lag(server, configuration, lag);
        table_add(&table, "%s", json_get_text_or(server, "id", "-"));
        table_add(&table, "%s", leads ? "leader" : json_get_text_or(server, "suffrage", "-"));
        table_add(&table, "%s", state);
        if (snapshot && !strcmp(json_get_text(snapshot, "node_id"), json_get_text(server, "id")))
            table_add(&table, "%s (snapshot: %s)", lag, json_get_text(snapshot, "progress"));
        else if (snapshot && !strcmp(lag, "unknown") && !strcmp(state, "connected"))
            table_add(&table, "%s (waits for its turn)", lag);
        else
            table_add(&table, "%s", lag);
        table_add(&table, "%s", address);
        table_add(&table, "%s", json_get_text_or(server, "http_url", "-"));
    }
    table_finish(&table, into);
}

static void append_json(const cJSON *configuration, struct buffer *into)
{
    char *printed = cJSON_PrintUnformatted(configuration);
    buffer_printf(into, "%s\n", printed ? printed : "null");
    cJSON_free(printed);
}

/* Requests the configuration. If that fails, prints the reason and returns NULL. */
static cJSON *fetch_configuration(const struct invocation *invocation,
                                  struct client_request *request, int *ret_exit_code)
{
    *ret_exit_code = request_run(invocation, request);
    if (*ret_exit_code)
        return NULL;
    cJSON *configuration = client_json(&invocation->session->client.answer);
    if (cJSON_IsArray(cJSON_GetObjectItemCaseSensitive(configuration, "servers")))
        return configuration;
    cJSON_Delete(configuration);
    *ret_exit_code =
        FAIL(invocation, EXIT_CODE_FAILURE, "the server's answer has no list of servers");
    return NULL;
}

/* Returns the URL of the leader, or NULL if the answer came from the leader itself or no leader is
 * known. A node reports "connected" only for the other members. */
static const char *find_leader(const cJSON *configuration)
{
    const char *leader = json_get_text_or(configuration, "leader", "-");
    const cJSON *server;
    cJSON_ArrayForEach(server, cJSON_GetObjectItemCaseSensitive(configuration, "servers"))
    {
        bool is_other = cJSON_HasObjectItem(server, "connected");
        if (is_other && leader[0] && !strcmp(json_get_text_or(server, "address", "-"), leader))
            return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(server, "http_url"));
    }
    return NULL;
}

/* A node that was removed from the cluster, or is isolated, knows only the members of that time. */
static bool is_outdated(const cJSON *configuration)
{
    const char *leader = json_get_text_or(configuration, "leader", "-");
    return !leader[0];
}

/* Replaces the configuration by that of these servers, if one of them answers. */
static void fetch_again(const struct invocation *invocation, const struct url_servers *servers,
                        cJSON **configuration)
{
    struct client_request request = {.method = "GET",
                                     .path = "/raft/config",
                                     .servers = servers,
                                     .timeout_ms = REPL_LEADER_TIMEOUT_MS};
    int exit_code;
    cJSON *other = fetch_configuration(invocation, &request, &exit_code);
    if (!other)
        return;
    cJSON_Delete(*configuration);
    *configuration = other;
}

/* Any node knows the members, but only the leader knows when each of them last answered. If the
 * leader cannot be reached, the table shows what the first node knows. */
int command_members(const struct invocation *invocation)
{
    const struct url_servers *servers = &invocation->options->servers;
    struct url_servers one = {.count = 1};
    struct client_request request = {.method = "GET", .path = "/raft/config"};
    struct buffer text = {0};
    int exit_code;
    cJSON *configuration = fetch_configuration(invocation, &request, &exit_code);
    if (!configuration)
        return exit_code;
    for (unsigned i = 0; i < servers->count && is_outdated(configuration); i++) {
        strcpy(one.urls[0], servers->urls[i]);
        if (strcmp(one.urls[0], invocation->session->client.preferred) != 0)
            fetch_again(invocation, &one, &configuration);
    }
    const cJSON *snapshot = json_get(configuration, "snapshot");
    if (is_outdated(configuration) && snapshot) /* a new node learns the members from it */
        (void)FAIL(invocation, EXIT_CODE_OK, "the list may be outdated, because %s",
                   json_get_text(snapshot, "message"));
    else if (is_outdated(configuration))
        (void)FAIL(invocation, EXIT_CODE_OK, "no leader is known, so the list may be outdated");
    const char *url = find_leader(configuration);
    if (url && !servers->socket[0] && !url_parse_servers(url, &one, NULL))
        fetch_again(invocation, &one, &configuration);
    if (invocation->options->json)
        append_json(configuration, &text);
    else
        append_table(configuration, &text);
    cJSON_Delete(configuration);
    return print_result(invocation, &text);
}

/* ---- changes ---- */

static const char *const operand_names[] = {"ID", "RaftAddr"};

/* The path has the name of the command, for example /join. */
static int post(const struct invocation *invocation)
{
    char path[32];
    snprintf(path, sizeof(path), "/%s", invocation->words[0].bytes);
    struct client_request request = {.method = "POST",
                                     .path = path,
                                     .is_write = true,
                                     .is_change = true,
                                     .timeout_ms = REPL_CHANGE_TIMEOUT_MS};
    struct buffer body = {};
    json_begin_object(&body, JSON_ALONE);
    for (unsigned i = 1; i < invocation->words_count; i++) {
        const struct word *word = &invocation->words[i];
        if (strlen(word->bytes) != word->length) {
            buffer_free(&body);
            return FAIL(invocation, EXIT_CODE_USAGE,
                        "an id or address must not contain a NUL byte");
        }
        JSON_ADD(&body, operand_names[i - 1], word->bytes);
    }
    json_end_object(&body);
    request.body = (const char *)body.bytes;
    request.body_bytes = invocation->words_count > 1 ? body.length : 0;
    int exit_code = request_run(invocation, &request);
    buffer_free(&body);
    return exit_code;
}

int command_change(const struct invocation *invocation)
{
    struct buffer text = {0};
    bool is_upgrade = word_is(&invocation->words[0], "finish-upgrade");
    if (is_upgrade && upgrade_confirm(invocation))
        return EXIT_CODE_FAILURE;
    int exit_code = post(invocation);
    if (is_upgrade)
        exit_code = upgrade_check(invocation, exit_code);
    if (exit_code)
        return exit_code;
    if (invocation->options->json)
        JSON_LINE(&text, "ok", true);
    else
        buffer_printf(&text, "OK\n");
    return print_result(invocation, &text);
}
