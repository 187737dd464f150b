/* wait: polls until the cluster is healthy.
 *
 * A node notices only after some seconds that it, or another one, is isolated or lags. So it is not
 * enough that all members are connected and ready. They must stay so until each has sent a new
 * sample over its Raft connection, which shows that it has applied what was committed before. One
 * node has all samples, and /readyz is public, so the other members get no token. */
#include "repl/commands/functions.h"

#include "common/clock.h"
#include "common/json_writer.h"
#include "common/progress.h"
#include "common/text.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>

struct waiter {
    const struct options *options;
    struct client *client;
    uint64_t until_ms, wanted; /* wanted: voters; 0: any number */
    unsigned voters, learners;
    cJSON *before;       /* /nodes, since when all members are ready; NULL: they are not */
    double commit_index; /* at that time */
    struct error problem, warning;
};

/* A node that says why it cannot serve tells more than a server that is down, or the lack of time. */
static void choose_failure(const struct client *client, struct error *problem)
{
    for (unsigned i = 0; i < client->failures_count; i++)
        if (!i || client->has_refused[i])
            *problem = client->failures[i];
}

/* This and the checks return 0, or set `problem`. They return -EAGAIN if waiting can solve it. */
static int ask(struct waiter *waiter, struct client_request request, cJSON **ret_json)
{
    const struct exchange_answer *answer = &waiter->client->answer;
    uint64_t left_ms = waiter->until_ms - MIN(clock_monotonic_ms(), waiter->until_ms);
    request.method = "GET";
    request.timeout_ms = MIN(left_ms, REPL_TIMEOUT_MS);
    if (!request.servers) {
        request.servers = &waiter->options->servers;
        request.token = waiter->options->token;
    }
    enum client_result result = client_call(waiter->client, &request, &waiter->problem);
    if (result == CLIENT_UNAVAILABLE)
        choose_failure(waiter->client, &waiter->problem);
    if (result != CLIENT_ANSWERED)
        return result == CLIENT_FAILED ? -EINVAL : -EAGAIN;
    if (answer->status != 200) {
        struct error reason;
        client_describe_failure(answer, &reason);
        bool may_learn_token = answer->status == 401 && waiter->options->token[0];
        const char *advice =
            may_learn_token ? "" : request_advise_on_credentials(waiter->options, answer);
        return error_set(&waiter->problem, advice[0] ? -EACCES : -EAGAIN, "%s%s", reason.text,
                         advice);
    }
    if (ret_json)
        *ret_json = client_json(answer);
    return 0;
}

/* The quota is no fault: a rolling restart that raises it must go on. */
static int check_conditions(struct waiter *waiter, const cJSON *member)
{
    const cJSON *condition;
    cJSON_ArrayForEach(condition, json_get(member, "conditions"))
    {
        const char *message = json_get_text(condition, "message");
        if (cJSON_IsTrue(json_get(condition, "is_fault")))
            return error_set(&waiter->problem, -EAGAIN, "%s", message);
        (void)error_set(&waiter->warning, -EAGAIN, "%s", message);
    }
    return 0;
}

/* A single member is the server that has just answered, perhaps behind a forwarded port. */
static int check_member(struct waiter *waiter, const cJSON *member, bool is_single)
{
    const struct options *options = waiter->options;
    const char *id = json_get_text(member, "id"), *url = json_get_text(member, "http_url");
    struct url_servers server = options->servers;
    struct client_request request = {.path = "/readyz",
                                     .servers = &server,
                                     .is_unchecked = server.socket[0] && !options->tls.authorities};
    char preferred[LIMIT_URL_BYTES_MAX];
    if (!url[0])
        return error_set(&waiter->problem, -EAGAIN, "the member at %s has not started",
                         json_get_text(member, "address"));
    if (!cJSON_IsTrue(json_get(member, "reachable")))
        return error_set(&waiter->problem, -EAGAIN, "%s is unreachable", id);
    memcpy(preferred, waiter->client->preferred, sizeof(preferred));
    memcpy(server.urls[0], preferred, sizeof(preferred));
    server.count = 1;
    int code = is_single ? 0 : url_parse_servers(url, &server, &waiter->problem);
    if (!code)
        code = ask(waiter, request, NULL);
    if (!code)
        code = check_conditions(waiter, member);
    memcpy(waiter->client->preferred, preferred, sizeof(preferred));
    struct error reason = waiter->problem;
    return code ? error_set(&waiter->problem, code, "%s: %s", id, reason.text) : 0;
}

/* A learner is ready only if it was added as one, and not while it is about to become a voter. */
static int check_members(struct waiter *waiter, const cJSON *members)
{
    const cJSON *member;
    waiter->voters = waiter->learners = 0;
    waiter->warning.text[0] = '\0';
    cJSON_ArrayForEach(member, members)
    {
        int code = check_member(waiter, member, cJSON_GetArraySize(members) == 1);
        if (code)
            return code;
        bool votes = !strcmp(json_get_text(member, "suffrage"), "voter");
        waiter->voters += votes;
        waiter->learners += !votes;
    }
    if (waiter->voters && (!waiter->wanted || waiter->voters == waiter->wanted))
        return 0;
    return error_set(&waiter->problem, -EAGAIN, "the number of voters is %u", waiter->voters);
}

/* A figure in the newest sample of a member, or 0. */
static double sampled(const cJSON *nodes, const char *id, const char *name)
{
    const cJSON *member;
    cJSON_ArrayForEach(member, json_get(nodes, "members"))
    {
        if (!strcmp(json_get_text(member, "id"), id))
            return json_get_number(cJSON_GetArrayItem(json_get(member, "samples"), 0), name, 0);
    }
    return 0;
}

static int check_samples(struct waiter *waiter, const cJSON *nodes)
{
    const cJSON *member;
    cJSON_ArrayForEach(member, json_get(nodes, "members"))
    {
        const char *id = json_get_text(member, "id");
        if (sampled(nodes, id, "time_ms") == sampled(waiter->before, id, "time_ms"))
            return error_set(&waiter->problem, -EAGAIN,
                             "%s has not reported its progress, which is due every 5s", id);
        if (sampled(nodes, id, "applied_index") < waiter->commit_index ||
            sampled(nodes, id, "lag_entries") > 0)
            return error_set(&waiter->problem, -EAGAIN, "%s has not caught up", id);
    }
    return 0;
}

static int check_snapshot(struct waiter *waiter, const cJSON *snapshot)
{
    if (!snapshot) {
        progress_end();
        return 0;
    }
    progress_show("%s", json_get_text(snapshot, "message"));
    return error_set(&waiter->problem, -EAGAIN, "%s", json_get_text(snapshot, "message"));
}

static int check_cluster(struct waiter *waiter)
{
    cJSON *status = NULL, *nodes = NULL;
    int code = ask(waiter, (struct client_request){.path = "/status"}, &status);
    if (!code)
        code = check_snapshot(waiter, json_get(status, "snapshot"));
    if (!code && (!json_get_text(status, "leader_id")[0] ||
                  strcmp(json_get_text(status, "membership"), "member") != 0))
        code = error_set(&waiter->problem, -EAGAIN, "%s: %s", json_get_text(status, "node_id"),
                         json_get_text_or(status, "unavailable_reason", "no leader is known"));
    if (!code)
        code = ask(waiter, (struct client_request){.path = "/nodes"}, &nodes);
    if (!code)
        code = check_members(waiter, json_get(nodes, "members"));
    if (code && cJSON_GetArraySize(json_get(nodes, "members")) < 2) /* a new or a former member */
        client_prefer_next(waiter->client, &waiter->options->servers);
    if (code || !waiter->before) {
        cJSON_Delete(waiter->before);
        waiter->before = code ? NULL : cJSON_Duplicate(nodes, true);
        waiter->commit_index = json_get_number(status, "commit_index", 0);
    }
    if (!code && waiter->voters + waiter->learners > 1)
        code = check_samples(waiter, nodes);
    cJSON_Delete(status);
    cJSON_Delete(nodes);
    return code;
}

static int print_health(const struct invocation *invocation, unsigned voters, unsigned learners)
{
    struct buffer text = {0};
    if (invocation->options->json) {
        JSON_LINE(&text, "healthy", true, "voters", voters, "learners", learners);
        return print_result(invocation, &text);
    }
    buffer_printf(&text, "healthy: %u voter%s", voters, voters == 1 ? "" : "s");
    if (learners)
        buffer_printf(&text, ", %u learner%s", learners, learners == 1 ? "" : "s");
    buffer_printf(&text, "\n");
    return print_result(invocation, &text);
}

int command_wait(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const struct word *count = &invocation->words[1];
    uint64_t timeout_ms = options->timeout_ms ? options->timeout_ms : REPL_WAIT_TIMEOUT_MS;
    struct waiter waiter = {options, &invocation->session->client,
                            clock_monotonic_ms() + timeout_ms};
    struct error problem = {""};
    int code;
    if (invocation->words_count > 1 &&
        (!text_read_number(count->bytes, count->length, &waiter.wanted) || !waiter.wanted))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "invalid number of voters \"%.60s\": use a number from 1", count->bytes);
    while ((code = check_cluster(&waiter)) == -EAGAIN && !interrupt_requested &&
           clock_monotonic_ms() + REPL_RETRY_MS < waiter.until_ms) {
        problem = waiter.problem; /* that of the last round may only be the lack of time */
        (void)poll(NULL, 0,
                   waiter.client->answer.status == 401 ? REPL_TOKEN_RETRY_MS : REPL_RETRY_MS);
    }
    progress_end();
    cJSON_Delete(waiter.before);
    if (!code && waiter.warning.text[0])
        (void)FAIL(invocation, EXIT_CODE_OK, "warning: %s", waiter.warning.text);
    if (!code)
        return print_health(invocation, waiter.voters, waiter.learners);
    if (interrupt_requested || code != -EAGAIN)
        return FAIL(invocation, EXIT_CODE_FAILURE, "%s",
                    interrupt_requested ? "interrupted" : waiter.problem.text);
    return FAIL(invocation, EXIT_UNAVAILABLE, "timed out: %s%s",
                problem.text[0] ? problem.text : waiter.problem.text,
                waiter.voters ? "" : request_advise_on_default(invocation));
}
