#include "httpd/etcd/version.h"

#include "common/json_writer.h"
#include "httpd/backend/status/front_health.h"

void version_serve(struct request *request)
{
    struct buffer body = {};
    JSON_OBJECT(&body, JSON_ALONE, "etcdserver", VERSION_OF_ETCD, "etcdcluster", VERSION_OF_ETCD);
    request_answer(request, HTTP_OK, reply_json(&body));
}

/* ---- /health ---- */

/* The text is that of etcd 3.4, which some programs compare. Later versions also give a reason. */
static void answer_health(struct request *request, bool is_healthy)
{
    struct buffer body = {};
    JSON_OBJECT(&body, JSON_ALONE, "health", is_healthy ? "true" : "false");
    request_answer(request, is_healthy ? HTTP_OK : HTTP_SERVICE_UNAVAILABLE, reply_json(&body));
}

static bool is_serializable(const struct request *request)
{
    return uri_has(&request->uri, "serializable", "true");
}

static unsigned needs_of(const struct request *request)
{
    return is_serializable(request) ? COLLECT_STORE : COLLECT_BOTH;
}

static void on_status(struct request *request, const struct node_status *node)
{
    uint32_t conditions = front_conditions_after(request->front, node, needs_of(request));
    unsigned effects =
        FAILS_LIVEZ | FAILS_STORE | (is_serializable(request) ? 0 : FAILS_QUORUM | ALARM_CORRUPT);
    /* This is kubeadm's liveness probe, and a restart would interrupt the repair of a damaged log. */
    if (is_serializable(request) && front_condition_of_store(&node->store) != IS(damaged))
        conditions &= ~IS(damaged);
    if (uri_has(&request->uri, "exclude", "NOSPACE"))
        conditions &= ~conditions_with(conditions, ALARM_NOSPACE);
    answer_health(request, !conditions_with(conditions, effects));
}

void version_serve_health(struct request *request)
{
    if (!is_serializable(request) &&
        conditions_with(front_conditions(request->front), FAILS_QUORUM))
        answer_health(request, false);
    else
        collector_ask_for(request, needs_of(request), on_status);
}
