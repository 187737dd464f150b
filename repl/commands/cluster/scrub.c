/* scrub: lets each server check its files, and waits for the results. A scrub concerns one node, so
 * no request fails over to another one. */
#include "repl/commands/functions.h"

#include "common/progress.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* Replaces *report by the answer. */
static int ask(const struct invocation *invocation, const struct url_servers *server,
               const char *method, cJSON **report)
{
    struct client_request request = {.method = method, .path = "/scrub", .servers = server};
    int exit_code = request_run(invocation, &request);
    cJSON_Delete(*report);
    *report = exit_code ? NULL : client_json(&invocation->session->client.answer);
    return exit_code;
}

/* A load balancer may pass each request to another node. */
static int ask_same_node(const struct invocation *invocation, const struct url_servers *server,
                         const char *node, cJSON **report)
{
    for (unsigned i = 0; i < REPL_BALANCED_REQUESTS_MAX; i++) {
        int exit_code = ask(invocation, server, "GET", report);
        if (exit_code || !strcmp(json_get_text_or(*report, "node_id", node), node))
            return exit_code;
    }
    return FAIL(invocation, EXIT_UNAVAILABLE,
                "%s no longer leads to %s, which was checking its files: give --server the "
                "address of that node",
                server->urls[0], node);
}

/* The report has another id, or none, if raftd has restarted. */
static int show(const struct invocation *invocation, const cJSON *report, const char *id)
{
    const char *node = json_get_text(report, "node_id"), *state = json_get_text(report, "state");
    struct buffer text = {0};
    if (!id[0])
        return request_fail_malformed(invocation);
    if (strcmp(json_get_text(report, "id"), id) != 0)
        return FAIL(
            invocation, EXIT_UNAVAILABLE,
            "%s does not know the scrub any more, for example after a restart: run it again", node);
    if (strcmp(state, "clean") != 0)
        return FAIL(invocation, strcmp(state, "damaged") ? EXIT_UNAVAILABLE : EXIT_CODE_FAILURE,
                    "%s: %s: %s", node, state, json_get_text(report, "reason"));
    if (invocation->options->json)
        return print_object(invocation);
    display_append_escaped(node, strlen(node), false, &text);
    buffer_printf(&text, ": clean\n");
    return print_result(invocation, &text);
}

/* A server has no figure while it checks its log. */
static void show_progress(const struct invocation *invocation, const struct url_servers *server,
                          const char *node)
{
    struct client_request request = {.method = "GET", .path = "/status", .servers = server};
    if (!progress_is_due())
        return;
    bool is_answered = request_send(invocation, &request, &(struct error){""}) == CLIENT_ANSWERED;
    cJSON *status = is_answered ? client_json(&invocation->session->client.answer) : NULL;
    bool is_same = !strcmp(json_get_text(status, "node_id"), node);
    double percent = is_same ? json_get_number(status, "scrub_percent", 0) : 0;
    cJSON_Delete(status);
    if (percent > 0)
        progress_show("%s: %.0f%% checked", node, percent);
    else
        progress_show("%s: checking", node);
}

static int scrub_server(const struct invocation *invocation, const struct url_servers *server)
{
    cJSON *report = NULL;
    char id[32], node[LIMIT_NODE_ID_BYTES_MAX + 1];
    int exit_code = ask(invocation, server, "POST", &report);
    snprintf(id, sizeof(id), "%s", json_get_text(report, "id"));
    snprintf(node, sizeof(node), "%s", json_get_text(report, "node_id"));
    for (unsigned pause_ms = 5; !exit_code && !strcmp(json_get_text(report, "state"), "running") &&
                                !strcmp(json_get_text(report, "id"), id);
         pause_ms = MIN(2 * pause_ms, REPL_RETRY_MS)) {
        show_progress(invocation, server, node);
        (void)usleep(pause_ms * 1000);
        exit_code = ask_same_node(invocation, server, node, &report);
    }
    if (!exit_code)
        exit_code = show(invocation, report, id);
    cJSON_Delete(report);
    return exit_code;
}

int command_scrub(const struct invocation *invocation)
{
    const struct url_servers *servers = &invocation->options->servers;
    struct url_servers one = *servers;
    int exit_code = EXIT_CODE_OK;
    one.count = 1;
    for (unsigned i = 0; i < servers->count && !interrupt_requested; i++) {
        memcpy(one.urls[0], servers->urls[i], sizeof(one.urls[0]));
        int own = scrub_server(invocation, &one);
        if (own && exit_code != EXIT_CODE_FAILURE) /* damage matters most */
            exit_code = own;
    }
    return interrupt_requested ? EXIT_CODE_FAILURE : exit_code;
}
