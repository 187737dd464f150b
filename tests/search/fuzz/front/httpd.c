/* The requests for httpd. */
#include "httpd/api/httpd.h"
#include "httpd/lifecycle.h"
#include "tests/search/fuzz/front/backend.h"
#include "tests/search/fuzz/front/call.h"
#include "tests/search/fuzz/front/world.h"

#include <stdio.h>

#define TARGET(call, verb, ...)                                                                    \
    ((call)->method = (verb), snprintf((call)->path, sizeof((call)->path), __VA_ARGS__))

static void make_get(struct fuzz_call *call)
{
    TARGET(call, "GET", "/kv/%s%s", call->key, world_one_in(3) ? "?stale=true" : "");
    call_expect(call, 1, false);
}

static void make_range(struct fuzz_call *call)
{
    char at[32] = "";
    bool is_reverse = world_one_in(3);
    unsigned limit = 1 + world_below(2 * (size_t)MODEL_KEYS);
    if (world_one_in(4))
        snprintf(at, sizeof(at), "&at=%llu", (unsigned long long)call_go_back(call));
    TARGET(call, "GET", "/kv?start=%s&end=%s&limit=%u%s%s", call->key, call->end_key, limit,
           is_reverse ? "&reverse=true" : "", at);
    call_expect(call, limit, is_reverse);
}

static void make_put(struct fuzz_call *call)
{
    TARGET(call, "PUT", "/kv/%s", call_write_key(call));
    buffer_printf(&call->body, "%s", call_write_value(call));
}

static void make_txn(struct fuzz_call *call)
{
    TARGET(call, "POST", "/txn");
    buffer_printf(
        &call->body,
        "{\"then\":[{\"get\":{\"key\":\"%s\"}},{\"put\":{\"key\":\"w\",\"value\":\"%s\"}}]}",
        call->key, call_write_value(call));
    call_expect(call, 1, false);
}

static void make_watch(struct fuzz_call *call)
{
    call->kind = CALL_WATCH;
    call->first = 0;
    call->end = MODEL_KEYS;
    TARGET(call, "GET", "/watch?prefix=%s/&from=%llu", call->is_forbidden ? FORBIDDEN : "a",
           (unsigned long long)call_go_back(call));
}

static void make_remove(struct fuzz_call *call)
{
    call->is_forbidden = true;
    TARGET(call, "POST", "/remove");
    buffer_printf(&call->body, "{\"ID\":\"" FORBIDDEN "\"}");
}

static void make(struct fuzz_call *call)
{
    static void (*const makers[])(struct fuzz_call *) = {
        make_get, make_get, make_range, make_range, make_range, make_range,
        make_put, make_put, make_txn,   make_watch, make_remove};
    makers[world_below(COUNT(makers))](call);
}

static void decode(struct fuzz_call *call, bool is_end)
{
    (void)is_end;
    buffer_append(&call->text, call->received.bytes, call->received.length);
    call->received.length = 0;
}

static enum outcome outcome(const struct fuzz_call *call)
{
    if (call->status / 100 == 2)
        return OUTCOME_OK;
    if (call->status / 100 == 4)
        return call->status == HTTP_REQUEST_TIMEOUT ? OUTCOME_NOT_DONE : OUTCOME_DENIED;
    if (find_text(&call->text, "have too many bytes"))
        return OUTCOME_OVERLOADED;
    return call->status == HTTP_SERVICE_UNAVAILABLE ? OUTCOME_NOT_DONE : OUTCOME_UNKNOWN;
}

static struct httpd httpd;
const struct fuzz_front fuzz_front = {.token_scheme = "Bearer ",
                                      .front = &httpd.front,
                                      .start = lifecycle_start,
                                      .end = lifecycle_end,
                                      .make = make,
                                      .decode = decode,
                                      .outcome = outcome};
