#include "repl/client/client.h"

#include "common/clock.h"
#include "common/entropy.h"
#include "proto/contracts/reasons.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#define EARLY_MS 10u

/* What the functions for one call share. */
struct attempt {
    struct client *client;
    const struct client_request *request;
    const char *path; /* complete */
    const char *header;
    uint64_t until_ms;
    unsigned server;      /* the index of the current one */
    unsigned failed;      /* the previous one, unless it has answered */
    bool has_next;        /* another server can get the request if this one hangs */
    uint64_t patience_ms; /* as in probes.h */
    bool has_left;        /* in this round, a server was left that may only be slow */
    bool awaits_start;    /* as in struct client */
    bool may_recover;     /* a server is starting, or the leader is stopping: the request waits */
    bool is_refused;      /* a server answered that it cannot apply the request now */
    bool is_unknown;      /* a write may have been applied */
    bool is_mixed;        /* the servers belong to different clusters */
    struct error *error;
};

int client_open(struct client *client, const struct exchange_tls *tls)
{
    *client = (struct client){.exchange = exchange_new()};
    return client->exchange && exchange_set_tls(client->exchange, tls) ? 0 : -ENOMEM;
}

void client_close(struct client *client)
{
    exchange_free(client->exchange);
    buffer_free(&client->answer.body);
}

/* ---- answers ---- */

cJSON *client_json(const struct exchange_answer *answer)
{
    return cJSON_ParseWithLength((const char *)answer->body.bytes, answer->body.length);
}

/* ---- redirects ---- */

/* If the answer redirects, changes `url` to the new location and returns true. *ret_code is -EINVAL
 * if that is not a valid URL. In follower_mode conflict, a node does not redirect, but its answer contains
 * the leader's URL. */
static bool follow(const struct attempt *attempt, char url[REPL_URL_BYTES_MAX], int *ret_code)
{
    const struct exchange_answer *answer = &attempt->client->answer;
    cJSON *problem = answer->status == 409 ? client_json(answer) : NULL;
    const char *leader = json_get_text(problem, "leader_url");
    struct buffer location = {0};
    if (answer->status == 307 || answer->status == 308)
        buffer_printf(&location, "%s", answer->location);
    else if (leader[0])
        buffer_printf(&location, "%s%s", leader, attempt->path);
    bool is_redirect = location.length > 0;
    buffer_append(&location, "", 1);
    *ret_code = is_redirect ? url_resolve(url, (const char *)location.bytes) : 0;
    buffer_free(&location);
    cJSON_Delete(problem);
    return is_redirect;
}

/* ---- reasons ---- */

/* Of an answer without a reason, which is not from a node. */
static const char *describe_status(long status)
{
    if (status == 413)
        return "the proxy in front of the node refused the request, because it is too large: allow "
               "larger ones (nginx: client_max_body_size), or use --server with the address of a "
               "node";
    return status == 404 ? "not found" : "the server refused the request";
}

void client_describe_failure(const struct exchange_answer *answer, struct error *ret_reason)
{
    cJSON *problem = client_json(answer);
    const char *detail = json_get_text(problem, "detail");
    if (!detail[0])
        detail = json_get_text(problem, "title");
    if (!detail[0])
        detail = json_get_text(problem, "message"); /* of etcd_addr */
    if (!detail[0])
        detail = describe_status(answer->status);
    (void)error_set(ret_reason, 0, "%.400s (HTTP %ld)", detail, answer->status);
    cJSON_Delete(problem);
}

/* Inserts the server before the reason. */
static void add_server(struct error *reason, const char *how, const char *server, int length)
{
    struct error copy = *reason;
    (void)error_set(reason, 0, "%s%.*s: %s", how, length, server, copy.text);
}

/* ---- attempts ---- */

static uint64_t silence_ms(const struct attempt *attempt)
{
    const struct client_request *request = attempt->request;
    if (request->silence_ms)
        return request->silence_ms;
    if (request->on_data)
        return REPL_SILENCE_MS_MAX;
    return attempt->has_next ? request->wait_ms + REPL_ANSWER_MS_MAX : 0;
}

/* A follower can still redirect to a leader that is stopping, but will soon know the next one. */
static bool is_stopping(enum outcome outcome, const struct exchange_answer *answer)
{
    return answer->is_absent || outcome == OUTCOME_BROKEN ||
           (outcome == OUTCOME_ANSWERED && answer->status == 503);
}

/* Sends one request within the remaining time. Sends nothing if no time is left. The token is not sent
 * to a server to which another one has redirected: nodes redirect only clients without a token. */
static enum outcome attempt_exchange(struct attempt *attempt, const char *url, bool is_redirected)
{
    const char *token = attempt->request->token;
    char credential[REPL_TOKEN_BYTES_MAX + 32] = "";
    uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= attempt->until_ms) {
        (void)error_set(attempt->error, 0, "timed out");
        return OUTCOME_NOT_SENT;
    }
    if (token && token[0] && !is_redirected)
        snprintf(credential, sizeof(credential), "Authorization: Bearer %s", token);
    struct exchange_attempt one = {.request = attempt->request,
                                   .url = url,
                                   .timeout_ms = attempt->until_ms - now_ms,
                                   .server = attempt->server,
                                   .is_redirected = is_redirected,
                                   .has_next = attempt->has_next,
                                   .silence_ms = silence_ms(attempt),
                                   .patience_ms = attempt->patience_ms,
                                   .credential = credential,
                                   .header = attempt->header};
    enum outcome outcome =
        exchange_run(attempt->client->exchange, &one, &attempt->client->answer, attempt->error);
    if (attempt->client->answer.is_silent && attempt->request->servers->count > 1)
        attempt->has_left = true;
    if ((attempt->client->answer.is_absent && attempt->awaits_start) ||
        (is_redirected && is_stopping(outcome, &attempt->client->answer)))
        attempt->may_recover = true;
    if (outcome != OUTCOME_ANSWERED || attempt->client->answer.status != 502 ||
        attempt->request->is_change)
        return outcome;
    (void)error_set(attempt->error, 0, "the proxy in front of the node cannot reach it (HTTP 502)");
    return OUTCOME_BROKEN; /* the proxy may have sent the request before */
}

/* A node refuses /kv without a key with 400. That path and status also pass a proxy that exposes only the
 * keys and replaces all error pages. The answer is a 404 again afterwards. */
static bool is_node(const struct attempt *attempt, const char *server)
{
    struct exchange_answer *answer = &attempt->client->answer;
    struct client_request request = {.method = "GET",
                                     .servers = attempt->request->servers,
                                     .token = attempt->request->token,
                                     .is_unchecked = attempt->request->is_unchecked};
    struct attempt probe = *attempt;
    char url[REPL_URL_BYTES_MAX];
    probe.request = &request;
    probe.header = NULL;
    snprintf(url, sizeof(url), "%s/kv", server);
    bool is_refused =
        attempt_exchange(&probe, url, false) == OUTCOME_ANSWERED && answer->status == 400;
    answer->status = 404;
    answer->body.length = 0;
    return is_refused;
}

/* Every web server has the status 404, but only that of a node means that a key or lease is absent. A
 * node sends a title, the status and a detail, and unlike most frameworks no type. Any other body
 * needs a second request, because a proxy may have replaced the node's body by its own error page. */
static enum outcome judge_not_found(const struct attempt *attempt, const char *server)
{
    cJSON *problem = client_json(&attempt->client->answer);
    const char *detail = json_get_text(problem, "detail");
    bool is_of_node = json_get(problem, "title") && json_get_number(problem, "status", 0) == 404 &&
                      detail[0] && !json_get(problem, "type");
    bool is_wrong_path = !strcmp(json_get_text(problem, "code"), reason_no_such_path);
    cJSON_Delete(problem);
    if (!is_wrong_path && (is_of_node || is_node(attempt, server)))
        return OUTCOME_ANSWERED;
    (void)error_set(attempt->error, 0,
                    "this server is probably not ConureDB's HTTP API (HTTP 404): check the %s",
                    is_wrong_path ? "path in its URL, and the rules of a proxy"
                                  : "host and the port, which must be that of http_addr");
    return OUTCOME_FOREIGN;
}

/* Sends the request to one server and follows its redirects. A server that redirects a write has
 * not applied it, so following redirects cannot apply it twice. */
static enum outcome attempt_server(struct attempt *attempt, const char *server)
{
    char url[REPL_URL_BYTES_MAX];
    int code;
    int length = snprintf(url, sizeof(url), "%s%s", server, attempt->path);
    if (length < 0 || (size_t)length >= sizeof(url)) {
        (void)error_set(attempt->error, 0, "the key is too long for a URL");
        return OUTCOME_TOO_LARGE;
    }
    for (unsigned redirects = 0; redirects <= REPL_REDIRECTS_MAX; redirects++) {
        enum outcome outcome = attempt_exchange(attempt, url, redirects > 0);
        if (outcome != OUTCOME_ANSWERED && redirects > 0)
            add_server(attempt->error, "redirected to ", url, url_server_length(url));
        if (outcome == OUTCOME_ANSWERED && attempt->client->answer.status == 404)
            return judge_not_found(attempt, server);
        if (outcome != OUTCOME_ANSWERED || !follow(attempt, url, &code))
            return outcome;
        if (code) {
            (void)error_set(attempt->error, 0, "redirected to an invalid URL");
            return OUTCOME_NOT_SENT;
        }
    }
    (void)error_set(attempt->error, 0, "too many redirects");
    return OUTCOME_NOT_SENT;
}

static enum client_result result_of(enum outcome outcome, enum outcome_verdict verdict)
{
    static const enum client_result results[] = {
        [OUTCOME_ANSWERED] = CLIENT_ANSWERED,  [OUTCOME_NOT_SENT] = CLIENT_UNAVAILABLE,
        [OUTCOME_BROKEN] = CLIENT_UNAVAILABLE, [OUTCOME_INTERRUPTED] = CLIENT_INTERRUPTED,
        [OUTCOME_TOO_LARGE] = CLIENT_FAILED,   [OUTCOME_FOREIGN] = CLIENT_FOREIGN,
    };
    return verdict == VERDICT_UNKNOWN ? CLIENT_UNKNOWN : results[outcome];
}

/* Returns the index of the server to begin with. */
static unsigned first_server(const struct client *client, const struct url_servers *servers)
{
    for (unsigned i = 0; i < servers->count; i++)
        if (!strcmp(servers->urls[i], client->preferred))
            return i;
    return 0;
}

void client_prefer_next(struct client *client, const struct url_servers *servers)
{
    strcpy(client->preferred, servers->urls[(first_server(client, servers) + 1) % servers->count]);
}

/* A reason from an earlier round says more than that the time is over. libcurl rounds its limit, and
 * may end a request slightly before it. */
static void note_failure(struct attempt *attempt, enum outcome outcome)
{
    const struct url_servers *servers = attempt->request->servers;
    const char *server = servers->socket[0] ? servers->socket : servers->urls[attempt->server];
    struct error *failure = &attempt->client->failures[attempt->server];
    if (outcome == OUTCOME_ANSWERED)
        client_describe_failure(&attempt->client->answer, attempt->error);
    add_server(attempt->error, "", server, (int)strlen(server));
    if (failure->text[0] && clock_monotonic_ms() + EARLY_MS >= attempt->until_ms)
        return;
    *failure = *attempt->error;
    attempt->client->has_refused[attempt->server] = outcome == OUTCOME_ANSWERED;
}

/* A request without a token only looks for a server that runs. */
static bool needs_comparison(const struct attempt *attempt)
{
    const struct client *client = attempt->client;
    const struct url_servers *servers = attempt->request->servers;
    const char *last = client->used[0] ? client->used : servers->urls[0];
    return servers->count > 1 && attempt->request->token &&
           (client->clusters.is_mixed || strcmp(servers->urls[attempt->server], last) != 0);
}

/* Nothing was sent, and no other server is tried. */
static enum outcome refuse_mixed(struct attempt *attempt, enum client_result *ret_result)
{
    attempt->client->failures_count = 0;
    attempt->is_mixed = true;
    *ret_result = CLIENT_FAILED;
    return OUTCOME_NOT_SENT;
}

/* One round: tries each server until one of them answers. */
static enum outcome attempt_servers(struct attempt *attempt, enum client_result *ret_result)
{
    struct client *client = attempt->client;
    const struct client_request *request = attempt->request;
    const struct url_servers *servers = request->servers;
    unsigned first = first_server(client, servers);
    enum outcome outcome = OUTCOME_NOT_SENT;
    enum outcome_verdict verdict = VERDICT_NEXT;
    bool is_compared = false;
    if (attempt->has_left)
        attempt->patience_ms = MIN(2 * attempt->patience_ms, REPL_TIMEOUT_MS_MAX);
    attempt->has_left = false;
    for (unsigned i = 0; i < servers->count && verdict == VERDICT_NEXT; i++) {
        attempt->server = (first + i) % servers->count;
        attempt->has_next = i + 1 < servers->count;
        if (!is_compared && needs_comparison(attempt)) {
            is_compared = true;
            if (!clusters_check(&client->clusters, client->exchange, servers, request->token,
                                attempt->failed, attempt->error))
                return refuse_mixed(attempt, ret_result);
        }
        outcome = attempt_server(attempt, servers->urls[attempt->server]);
        attempt->failed = outcome == OUTCOME_ANSWERED ? REPL_SERVERS_MAX : attempt->server;
        if (outcome == OUTCOME_ANSWERED && servers->count > 1 && request->token)
            strcpy(client->used, servers->urls[attempt->server]);
        if (request->on_data && outcome == OUTCOME_BROKEN) /* a stream outlasts the timeout */
            attempt->until_ms = clock_monotonic_ms() + request->timeout_ms;
        verdict = outcome_judge(outcome, client->answer.status, request->is_write);
        bool is_answered = outcome == OUTCOME_ANSWERED;
        if (outcome == OUTCOME_BROKEN || outcome == OUTCOME_FOREIGN ||
            (outcome == OUTCOME_NOT_SENT && i == 0) ||
            (is_answered && client->answer.status == 504))
            strcpy(client->preferred, servers->urls[(attempt->server + 1) % servers->count]);
        else if (is_answered && verdict == VERDICT_DONE)
            strcpy(client->preferred, servers->urls[attempt->server]);
        if (verdict == VERDICT_NEXT && is_answered)
            attempt->is_refused = true;
        if (verdict == VERDICT_NEXT || !is_answered)
            note_failure(attempt, outcome);
    }
    client->failures_count = verdict == VERDICT_NEXT ? servers->count : 0;
    *ret_result = result_of(outcome, verdict);
    return outcome;
}

/* False if no time is left or a signal interrupted the pause. A silent server was a pause already. */
static bool pause_attempt(const struct attempt *attempt)
{
    struct timespec pause = {.tv_nsec = REPL_RETRY_MS * 1000000L};
    return clock_monotonic_ms() + REPL_RETRY_MS < attempt->until_ms &&
           (attempt->has_left || !nanosleep(&pause, NULL));
}

/* If no other server could serve the request, those that were left or may recover get more time. */
static enum client_result attempt_rounds(struct attempt *attempt)
{
    uint64_t until_ms = attempt->until_ms; /* a stream moves that of the attempt */
    enum client_result result;
    do
        (void)attempt_servers(attempt, &result);
    while (attempt->client->failures_count && clock_monotonic_ms() < until_ms &&
           (attempt->has_left || (attempt->may_recover && pause_attempt(attempt))));
    return result;
}

/* Whether a write with an Idempotency-Key is sent again after this outcome. */
static bool should_repeat(const struct attempt *attempt, enum outcome outcome)
{
    long status = attempt->client->answer.status;
    if ((attempt->has_left || attempt->may_recover) && attempt->client->failures_count)
        return true;
    if (outcome == OUTCOME_ANSWERED)
        return status == 503 || status == 504;
    return outcome == OUTCOME_BROKEN ||
           (outcome == OUTCOME_NOT_SENT && (attempt->is_unknown || attempt->is_refused));
}

void client_make_key(char header[CLIENT_KEY_BYTES])
{
    snprintf(header, CLIENT_KEY_BYTES, "Idempotency-Key: %016llx%016llx",
             (unsigned long long)entropy_number(), (unsigned long long)entropy_number());
}

/* The nodes apply a write with an Idempotency-Key only once, so it is repeated until its outcome is
 * known. */
static enum client_result attempt_write(struct attempt *attempt)
{
    struct client *client = attempt->client;
    enum client_result result;
    enum outcome outcome;
    char header[CLIENT_KEY_BYTES];
    client_make_key(header);
    if (!attempt->header)
        attempt->header = header;
    do {
        outcome = attempt_servers(attempt, &result);
        attempt->is_unknown = attempt->is_unknown || result == CLIENT_UNKNOWN ||
                              (outcome == OUTCOME_ANSWERED && client->answer.status == 504);
    } while (!attempt->is_mixed && should_repeat(attempt, outcome) && pause_attempt(attempt));
    bool is_answered = outcome == OUTCOME_ANSWERED;
    if (!attempt->is_unknown || (is_answered && !outcome_hides_earlier(client->answer.status)))
        return result;
    if (is_answered)
        note_failure(attempt, outcome);
    client->failures_count = 0; /* they concern only the last attempt */
    return CLIENT_UNKNOWN;
}

static void append_path(const struct client_request *request, struct buffer *into)
{
    buffer_printf(into, "%s", request->path);
    url_append_encoded(into, request->operand.bytes, request->operand.length);
    buffer_printf(into, "%s", request->query ? request->query : "");
    url_append_moment(into, "at", request->at);
    buffer_append(into, "", 1);
}

static struct attempt begin_attempt(struct client *client, const struct client_request *request,
                                    const char *path, struct error *error)
{
    for (unsigned i = 0; i < request->servers->count; i++)
        client->failures[i].text[0] = '\0';
    bool awaits_start = client->awaits_start;
    client->awaits_start = false;
    return (struct attempt){.client = client,
                            .request = request,
                            .path = path,
                            .header = request->header,
                            .until_ms = clock_monotonic_ms() + request->timeout_ms,
                            .failed = REPL_SERVERS_MAX,
                            .patience_ms = REPL_PATIENCE_MS,
                            .awaits_start = awaits_start,
                            .error = error};
}

unsigned client_find_server(struct client *client, const struct url_servers *servers,
                            uint64_t timeout_ms)
{
    struct error error;
    struct client_request request = {
        .method = "GET", .is_change = true, .servers = servers, .timeout_ms = timeout_ms};
    if (servers->count == 1)
        return 0;
    struct attempt attempt = begin_attempt(client, &request, "/livez", &error);
    (void)attempt_rounds(&attempt);
    return first_server(client, servers);
}

enum client_result client_call(struct client *client, const struct client_request *request,
                               struct error *error)
{
    struct buffer path = {0};
    append_path(request, &path);
    struct attempt attempt = begin_attempt(client, request, (const char *)path.bytes, error);
    if (request->is_change) /* it cannot be taken back from a server that hangs */
        (void)client_find_server(client, request->servers, request->connect_ms);
    enum client_result result = request->is_write && !request->is_change ? attempt_write(&attempt)
                                                                         : attempt_rounds(&attempt);
    buffer_free(&path);
    return result;
}
