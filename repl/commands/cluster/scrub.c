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
    double percent = json_get_number(status, "scrub_percent", 0);
    cJSON_Delete(status);
    if (percent > 0)
        progress_show("%s: %.0f%% checked", node, percent);
    else
        progress_show("%s: checking", node);
}

static int scrub_server(const struct invocation *invocation, const struct url_servers *server)
{
    cJSON *report = NULL;
    char id[32];
    int exit_code = ask(invocation, server, "POST", &report);
    snprintf(id, sizeof(id), "%s", json_get_text(report, "id"));
    for (unsigned pause_ms = 5; !strcmp(json_get_text(report, "state"), "running") &&
                                !strcmp(json_get_text(report, "id"), id);
         pause_ms = MIN(2 * pause_ms, REPL_RETRY_MS)) {
        show_progress(invocation, server, json_get_text(report, "node_id"));
        (void)usleep(pause_ms * 1000);
        exit_code = ask(invocation, server, "GET", &report);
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
