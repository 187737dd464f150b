#include "repl/client/undoable.h"

#include "common/text.h"
#include "repl/client/question.h"
#include "repl/client/record.h"
#include "repl/client/request.h"

#include <inttypes.h>
#include <sys/param.h>

/* A change has a header. If a key and its value exceed half a page, the value is rounded up to whole
 * pages. With the longest key, that adds 150%. */
#define CHANGE_BYTES 32u
#define VALUE_PAGE_BYTES 4096u
/* The history is dropped in blocks, and other clients write meanwhile. */
#define USABLE_SHARE 0.9
/* The part of the timeout that measuring may wait for a cluster that cannot write either. */
#define TIMEOUT_SHARE 4u

/* *ret_limit is negative if the node does not report it. A refusal is left to the write. */
static int read_limit(const struct invocation *invocation, double *ret_limit)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct client_request request = {.method = "GET", .path = "/status"};
    struct error error = {""};
    enum client_result result = request_send(invocation, &request, &error);
    if (result != CLIENT_ANSWERED)
        return request_check(invocation, &request, result, &error);
    cJSON *status = client_json(answer);
    *ret_limit = json_get_number(status, "history_kept_bytes", -1);
    bool is_older_release = cJSON_HasObjectItem(status, "history_bytes");
    cJSON_Delete(status);
    if (*ret_limit >= 0 || answer->status / 100 == 4)
        return EXIT_CODE_OK;
    WARN(invocation, "the node does not report whether its history has the space to undo this");
    return is_older_release ? EXIT_CODE_OK : question_ask(invocation, &(bool){false});
}

static int compare(const struct invocation *invocation, struct replaced replaced, double limit)
{
    uint64_t rounding = MIN(replaced.bytes * 3 / 2, replaced.keys * VALUE_PAGE_BYTES);
    double needed = (double)(replaced.bytes + rounding + replaced.keys * CHANGE_BYTES);
    if (needed <= limit * USABLE_SHARE)
        return EXIT_CODE_OK;
    WARN(invocation,
         "this %s cannot be undone: changing %" PRIu64
         " key%s takes up to %s of history, and the node "
         "keeps %s. To be safe, run \"export\" or \"backup\" first",
         (double)replaced.bytes > limit ? "probably" : "possibly", replaced.keys,
         replaced.keys == 1 ? "" : "s", size_text(needed, false).text,
         size_text(limit, false).text);
    return question_ask(invocation, &(bool){false});
}

int undoable_check(const struct invocation *invocation, struct replaced replaced)
{
    double limit = -1;
    int exit_code = read_limit(invocation, &limit);
    return limit < 0 ? exit_code : compare(invocation, replaced, limit);
}

static bool on_usage_line(void *context, char *line, size_t length)
{
    cJSON **last = (cJSON **)context;
    cJSON_Delete(*last);
    *last = cJSON_ParseWithLength(line, length);
    return true;
}

int undoable_check_prefix(const struct invocation *invocation, struct word prefix)
{
    double limit = -1;
    int exit_code = read_limit(invocation, &limit);
    if (limit < 0)
        return exit_code;
    cJSON *last = NULL;
    struct error error = {""};
    struct lines lines = {.on_line = on_usage_line, .context = (void *)&last};
    struct client *client = &invocation->session->client;
    struct client_request request = {
        .method = "GET",
        .path = "/usage?prefix=",
        .operand = prefix,
        .query = "&depth=1&limit=1",
        .servers = &invocation->options->servers,
        .token = invocation->options->token,
        .timeout_ms = request_timeout_ms(invocation->options) / TIMEOUT_SHARE + 1,
        .on_data = lines_on_data,
        .on_data_context = &lines};
    enum client_result result = client_call(client, &request, &error);
    double keys = json_get_number(cJSON_GetObjectItem(last, "total"), "keys", -1);
    double bytes = json_get_number(cJSON_GetObjectItem(last, "total"), "bytes", -1);
    cJSON_Delete(last);
    buffer_free(&lines.text);
    if (result == CLIENT_INTERRUPTED)
        return request_check(invocation, &request, result, &error);
    if (keys >= 0 && bytes >= 0)
        return compare(invocation, (struct replaced){(uint64_t)keys, (uint64_t)bytes}, limit);
    if (result == CLIENT_ANSWERED && (client->answer.status == 400 || client->answer.status == 403))
        return EXIT_CODE_OK; /* the write gets the same error, unless the token may only write */
    WARN(invocation, "this possibly cannot be undone: the size of the keys is not available");
    return question_ask(invocation, &(bool){false});
}
