#include "httpd/api/answer.h"

#include "httpd/api/condition.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/reads/reads.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/waiting.h"
#include "httpd/backend/writes/key_limits.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/route.h"
#include "proto/message.h"

#include <stdio.h>

static const struct {
    unsigned proto_status, http_status;
    const char *detail;
    enum overrun limit;
} answers[] = {
    {PROTO_STATUS_NOT_FOUND, HTTP_NOT_FOUND, "no such key"},
    {PROTO_STATUS_CONDITION_FAILED, HTTP_PRECONDITION_FAILED,
     "the condition does not hold; nothing was changed"},
    {PROTO_STATUS_TOO_LARGE, HTTP_CONTENT_TOO_LARGE,
     "the key or value is too large; nothing was stored", OVERRUN_REQUEST_SIZE},
    {PROTO_STATUS_LEASES_FULL, HTTP_INSUFFICIENT_STORAGE,
     "there are already 10000000 leases, which is the limit; nothing was changed", OVERRUN_LEASES},
    {PROTO_STATUS_KEY_REUSED, HTTP_UNPROCESSABLE_CONTENT,
     "this Idempotency-Key was already used for a different request, or by another client; "
     "nothing was changed"},
    {PROTO_STATUS_BAD_REQUEST, HTTP_BAD_REQUEST, "invalid request; nothing was changed"},
    {PROTO_STATUS_NO_TOKEN, HTTP_UNAUTHORIZED,
     "the token was deleted, or has expired; nothing was changed"},
    {PROTO_STATUS_REFUSED, HTTP_CONFLICT, "refused; nothing was changed"},
    {PROTO_STATUS_UNREACHABLE, HTTP_BAD_GATEWAY, "the node cannot be reached; nothing was changed"},
    {PROTO_STATUS_BUSY, HTTP_SERVICE_UNAVAILABLE, "overloaded; nothing was done", OVERRUN_BACKLOG},
    {PROTO_STATUS_UNAVAILABLE, HTTP_SERVICE_UNAVAILABLE,
     "the leader has just changed, or a daemon of this node was restarted; nothing was done, try "
     "again"},
    {PROTO_STATUS_UNKNOWN, HTTP_GATEWAY_TIMEOUT,
     "there was no answer in time: the change may or may not be made"},
    {PROTO_STATUS_DAMAGED, HTTP_INTERNAL_SERVER_ERROR,
     "the stored data is damaged: its checksum is wrong"},
    {PROTO_STATUS_TIMEOUT, HTTP_SERVICE_UNAVAILABLE, "the read took too long; try again",
     OVERRUN_READ_TIME},
    {PROTO_STATUS_NO_SPACE, HTTP_SERVICE_UNAVAILABLE,
     "the disk is full; nothing was changed. Reads still work", OVERRUN_DISK_SPACE},
    {PROTO_STATUS_OVER_QUOTA, HTTP_INSUFFICIENT_STORAGE,
     "the store has reached its quota; nothing was changed. Delete keys, or raise the quota",
     OVERRUN_QUOTA},
};

static const char no_space_for_result[] =
    "the disk is full; nothing was changed. Reads still work, and so do larger deletes, such as "
    "that of a prefix, and deletes without an Idempotency-Key";

_Static_assert(LIMIT_LEASES_MAX == 10000000, "the text names the limit");

static void set_leader(struct problem *problem, const struct leader_hint *hint)
{
    problem->leader = hint ? hint->raft_address : "";
    problem->leader_id = hint ? hint->id : "";
    problem->leader_url = hint ? hint->http_url : "";
}

void answer_set_problem(const struct front *front, unsigned status, const struct leader_hint *hint,
                        struct problem *problem)
{
    problem_set(problem, HTTP_INTERNAL_SERVER_ERROR, "unexpected status %s",
                proto_status_name(status));
    for (unsigned i = 0; i < sizeof(answers) / sizeof(*answers); i++)
        if (answers[i].proto_status == status) {
            problem_set(problem, answers[i].http_status, "%s", answers[i].detail);
            problem->limit = answers[i].limit;
        }
    if (status == PROTO_STATUS_NO_LEASE)
        problem_set(
            problem, HTTP_NOT_FOUND,
            "there is no such lease (it may have expired), or it is full: %s; nothing was changed",
            key_limits_text(KEY_LIMIT_LEASE, front->node_state.key_budget, 0));
    problem->outcome_unknown = status == PROTO_STATUS_UNKNOWN;
    problem->token_error = status == PROTO_STATUS_NO_TOKEN ? PROBLEM_TOKEN_INVALID : NULL;
    if (status != PROTO_STATUS_UNAVAILABLE)
        return;
    set_leader(problem, hint);
    availability_explain(front, problem);
}

/* httpd has checked the rights before, but the token has ended or changed in the meantime, or it may not
 * use the lease. */
static void set_refusal(const struct request *request, unsigned status, struct problem *problem)
{
    bool may_use_lease = request->write && request->write->needs_key_budget;
    answer_set_problem(request->front, status, NULL, problem);
    if (access_has_lost_right(request) || (status == PROTO_STATUS_FORBIDDEN && !may_use_lease)) {
        access_describe_lost_right(request, problem);
    } else if (status == PROTO_STATUS_FORBIDDEN) {
        problem_set(problem, HTTP_FORBIDDEN,
                    "the token '%s' lacks the permission 'write' for all keys that this lease may "
                    "have; nothing was changed",
                    access_client_name(request));
        problem->token_error = PROBLEM_TOKEN_LACKS_RIGHT;
    } else if (!request->token) {
        problem_set(problem, HTTP_UNAUTHORIZED,
                    "this cluster requires a token since a moment ago; nothing was changed");
    }
    audit_refusal(request, problem);
}

void answer_set_unfinished_upgrade(struct problem *problem)
{
    problem_set(
        problem, HTTP_CONFLICT,
        "this feature is new, and the upgrade is not finished; nothing was changed. Upgrade "
        "all members, and then run conure-repl finish-upgrade");
}

void answer_too_many_keys(struct request *request)
{
    struct problem problem;
    problem_set(&problem, HTTP_CONTENT_TOO_LARGE,
                "%s; nothing was deleted. Delete the keys in smaller ranges",
                key_limits_text(KEY_LIMIT_DELETE, request->write->key_budget,
                                request->write->short_key_budget));
    request_answer_problem(request, &problem);
}

void answer_unavailable(struct request *request, const char *detail)
{
    struct problem problem;
    if ((request->method & READ_METHODS) && waiting_for_daemon(request))
        return;
    problem_set(&problem, HTTP_SERVICE_UNAVAILABLE, "%s", detail);
    set_leader(&problem, NULL);
    availability_explain(request->front, &problem);
    request_answer_problem(request, &problem);
}

static enum config_follower_mode mode_of(const struct request *request)
{
    if (request->read && request->read->is_for_leader)
        return FOLLOWER_REDIRECT;
    return availability_forwards_for(request) ? FOLLOWER_FORWARD
                                              : request->front->config->follower_mode;
}

/* If raftd forwards a request, it replies that it is not the leader only if the leader has changed in
 * the meantime. */
static void answer_not_leader(struct request *request, const struct leader_hint *hint)
{
    enum config_follower_mode mode = mode_of(request);
    char location[LIMIT_URL_BYTES_MAX + LIMIT_HTTP_URI_BYTES_MAX + 1];
    struct problem problem;
    if (!hint || !hint->raft_address[0] || !hint->http_url[0]) {
        answer_unavailable(request, sentence_cluster_without_leader);
        return;
    }
    problem_set(&problem, mode == FOLLOWER_REDIRECT ? HTTP_TEMPORARY_REDIRECT : HTTP_CONFLICT,
                "this node is not the leader; the leader is %s", hint->id);
    if (mode == FOLLOWER_FORWARD) {
        problem_set(&problem, HTTP_SERVICE_UNAVAILABLE,
                    "the leader has just changed; nothing was done, try again");
    } else if (mode == FOLLOWER_REDIRECT) {
        snprintf(location, sizeof(location), "%s%s", hint->http_url, request->head.target);
        problem.location = location;
    }
    set_leader(&problem, hint);
    request_answer_problem(request, &problem);
}

void answer_status(struct request *request, unsigned status, const struct leader_hint *hint)
{
    struct problem problem;
    if (status == PROTO_STATUS_NOT_LEADER) {
        answer_not_leader(request, hint);
        return;
    }
    if (status == PROTO_STATUS_UNAVAILABLE && (request->method & READ_METHODS) &&
        waiting_for_daemon(request))
        return;
    if (status == PROTO_STATUS_NO_TOKEN && access_is_outdated(request->front))
        status = PROTO_STATUS_UNAVAILABLE;
    if (access_is_refusal(status))
        set_refusal(request, status, &problem);
    else if (write_is_too_new(request, status) && !request->write->upgrades_to)
        answer_set_unfinished_upgrade(&problem);
    else if (write_is_too_new(request, status))
        problem_set(&problem, HTTP_CONFLICT,
                    "a member still runs an earlier release, or cannot be reached; nothing was "
                    "changed");
    else
        answer_set_problem(request->front, status, hint, &problem);
    if (status == PROTO_STATUS_NO_SPACE && request->head.idempotency_key && request->write &&
        request->write->may_use_reserve)
        snprintf(problem.detail, sizeof(problem.detail), "%s", no_space_for_result);
    request_answer_problem(request, &problem);
}

void answer_value(struct request *request, const struct reply_value *value)
{
    unsigned status = condition_check_read(&request->head, value->revision);
    struct problem problem;
    if (status == HTTP_OK) {
        request_answer(request, status, reply_value(value));
    } else if (status == HTTP_NOT_MODIFIED) {
        request_answer(request, status, reply_not_modified(value->revision));
    } else {
        problem_set(&problem, status, "the key has another revision");
        problem.has_revision = true;
        problem.revision = value->revision;
        request_answer_problem(request, &problem);
    }
}

void answer_set_gone(struct problem *problem, uint64_t oldest_revision)
{
    problem_set(problem, HTTP_GONE,
                "the history does not go back that far; the oldest available revision is %llu",
                (unsigned long long)oldest_revision);
    problem->oldest_revision = oldest_revision;
}

void answer_gone(struct request *request, uint64_t oldest_revision)
{
    struct problem problem;
    answer_set_gone(&problem, oldest_revision);
    request_answer_problem(request, &problem);
}
