#include "httpd/api/key_ttl.h"

#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/api/kv.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/writes/renewals.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/message.h"

#include <inttypes.h>
#include <stdlib.h>

struct key_ttl {
    struct renew_record record;
    struct renewal *renewal;
};

static void answer_times(struct request *request, const struct renewed_record *result)
{
    struct buffer body = {};
    JSON_BEGIN(&body, JSON_ALONE, "revision", result->revision);
    if (result->lease) {
        json_add_seconds(&body, "ttl_s", result->ttl_ms);
        json_add_seconds(&body, "remaining_s", result->remaining_ms);
    } else {
        JSON_ADD(&body, "ttl_s", nullptr, "remaining_s", nullptr);
    }
    if (result->lease && !result->is_own)
        JSON_ADD(&body, "lease", result->lease);
    json_end_line(&body);
    request_answer(request, HTTP_OK, reply_json(&body));
}

static void refuse_renewal(struct request *request, uint64_t lease)
{
    struct problem problem;
    if (lease)
        problem_set(&problem, HTTP_CONFLICT,
                    "the key has no TTL of its own, but belongs to the lease %" PRIu64
                    "; renew that lease instead",
                    lease);
    else
        problem_set(&problem, HTTP_CONFLICT,
                    "the key does not expire; to give it a TTL, write it with ttl");
    request_answer_problem(request, &problem);
}

static void on_end(void *context, const struct renewed_record *result)
{
    struct request *request = context;
    const struct key_ttl *ttl = request->data;
    if (!access_is_still_valid(request))
        answer_status(request, PROTO_STATUS_NO_TOKEN, nullptr);
    else if (result->status == PROTO_STATUS_UNKNOWN && ttl->record.only_shows)
        answer_status(request, PROTO_STATUS_UNAVAILABLE, nullptr); /* nothing was to be changed */
    else if (result->status)
        answer_status(request, result->status, nullptr);
    else if (ttl->record.only_shows || result->is_own)
        answer_times(request, result);
    else
        refuse_renewal(request, result->lease);
}

static void on_timeout(struct request *request)
{
    renewal_expire(((struct key_ttl *)request->data)->renewal);
}

void key_ttl_serve(struct request *request)
{
    struct key_ttl *ttl = request->data;
    uint16_t version =
        request->front->node_state.version_min; /* 0 in a cluster that is being founded */
    if (version && version < RENEW_KEYS_SINCE) {
        struct problem problem;
        answer_set_unfinished_upgrade(&problem);
        request_answer_problem(request, &problem);
        return;
    }
    ttl->record.token = request->token;
    request_stop_waiting(request);
    request_set_timeout(request, LIMIT_WRITE_MS_MAX, on_timeout); /* also ends a drain */
    renewals_add(request->front, &(struct renewal_options){.record = ttl->record,
                                                           .on_end = on_end,
                                                           .context = request,
                                                           .slot = &ttl->renewal});
}

static void free_data(void *data)
{
    struct key_ttl *ttl = data;
    renewal_leave(ttl->renewal);
    free(ttl);
}

int key_ttl_prepare(struct request *request, struct problem *problem)
{
    struct key_ttl *ttl = memory_new_zeroed(1, sizeof(*ttl));
    struct renew_record *record = &ttl->record;
    record->only_shows = request->method != METHOD_POST;
    request_set_data(request, ttl, free_data);
    if (!record->only_shows && (request->head.if_match || request->head.if_none_match))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "a renewal has no conditions; to renew only your own key, use a lease");
    return kv_read_key(request, record->only_shows ? TOKEN_READ : TOKEN_WRITE, &record->key,
                       &record->key_bytes, problem);
}
