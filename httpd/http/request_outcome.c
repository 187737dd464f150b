/* Whether the node has failed a client, by one rule for HTTP and gRPC. Alerts cannot derive that from the
 * status: a failed gRPC call has status 200, a failed probe 503, and an abandoned request none. */
#include "httpd/http/request.h"

#include "httpd/http/server.h"
#include "httpd/http/status.h"

enum grpc_code {
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15,
};

/* As in etcd, Unknown is a normal result of an election, and Internal that of a malformed request.
 * ResourceExhausted may also mean that the request is too large, so there the limit decides. */
static bool is_grpc_failure(const struct request *request)
{
    const unsigned codes =
        1u << GRPC_DEADLINE_EXCEEDED | 1u << GRPC_UNAVAILABLE | 1u << GRPC_DATA_LOSS;
    const unsigned limits = 1u << OVERRUN_BACKLOG | 1u << OVERRUN_DISK_SPACE | 1u << OVERRUN_QUOTA |
                            1u << OVERRUN_LEASES;
    return (codes >> request->grpc_code | limits >> request->limit) & 1u;
}
_Static_assert(OVERRUNS_COUNT <= 32, "`limits` has a bit for each");

enum request_outcome request_outcome(const struct request *request)
{
    if (!request->route || request->route->access != ACCESS_KEYS || request->is_premature ||
        (request->waits_long && !request->trace.is_working))
        return OUTCOME_NONE;
    if (request->is_sent_away)
        return OUTCOME_SENT_AWAY;
    if (request->grpc_code != METRICS_GRPC_CANCELED)
        return is_grpc_failure(request) ? OUTCOME_FAILED : OUTCOME_SERVED;
    if (request->state == REQUEST_SERVING &&
        loop_now_ms(request->server->loop) >= request->trace.began_ms + HTTPD_SLOW_MS)
        return OUTCOME_FAILED;
    if (!request_has_answer(request) || request->answer_status == HTTP_TEMPORARY_REDIRECT)
        return OUTCOME_NONE;
    return request->answer_status >= HTTP_INTERNAL_SERVER_ERROR ? OUTCOME_FAILED : OUTCOME_SERVED;
}
