#include "httpd/backend/status/availability_watch.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/http/server.h"
#include "proto/message.h"
#include "proto/status/availability.h"

#include <stdio.h>

static void tell(struct front *front, uint64_t version, rpc_fn *on_end, struct rpc **slot)
{
    struct availability_call call = {version, front->forwards};
    rpc_call(front, &(struct rpc_options){.type = PROTO_AVAILABILITY,
                                          .body = availability_message(&call),
                                          .on_end = on_end,
                                          .context = front,
                                          .slot = slot});
}

/* If the connection was lost, availability_watch_on_up asks again. */
static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    struct front *front = context;
    (void)status;
    if (body && availability_ok_decode(body, &front->availability))
        upstream_on_damaged(front, UPSTREAM_RAFTD, PROTO_AVAILABILITY_OK);
    drain_decide(front);
    if (body)
        front->check_streams(front);
    if (upstream_is_connected(front, UPSTREAM_RAFTD))
        tell(front, front->availability.version, on_reply, &front->availability_rpc);
}

/* Clients must not send their tokens to another node. */
static bool forwards_for_all(const struct front *front)
{
    return front->always_forwards || config_forwards(front->config) || access_is_closed(front);
}

/* A web page of this node has sent a write. Browsers do not let it follow a redirect to another node. */
static bool forwards_for_pages(const struct front *front)
{
    return loop_now_ms(front->loop) < front->page_until_ms;
}

/* The client may be unable to send the body again, and some then follow a redirect with an empty one. */
static bool forwards_for_streamed(const struct front *front)
{
    return front->config->follower_mode == FOLLOWER_REDIRECT;
}

bool availability_forwards_for(const struct request *request)
{
    const struct front *front = request->front;
    const struct head *head = &request->head;
    return forwards_for_all(front) || request->server->is_admin ||
           (forwards_for_pages(front) && (head->origin || head->page)) ||
           (forwards_for_streamed(front) && head->is_chunked);
}

/* raftd answers immediately, because its version is never UINT64_MAX. If the connection is lost, the
 * next call tells it. While an earlier call is in flight, rpc.c holds back the requests that
 * must be forwarded; its reply causes the turn in which both are sent. */
void availability_tell_forwarding(struct front *front)
{
    bool forwards = forwards_for_all(front) || front->admin_server.admission.regular_count ||
                    forwards_for_pages(front) ||
                    (forwards_for_streamed(front) && front->server.streamed_count) ||
                    front->is_refreshing || availability_may_upgrade(front);
    if (forwards != front->forwards)
        front->is_forwarding_untold = true;
    front->forwards = forwards;
    if (!front->is_forwarding_untold || !rpc_is_possible(front, PROTO_AVAILABILITY))
        return;
    front->is_forwarding_untold = false;
    tell(front, UINT64_MAX, NULL, NULL);
}

/* A new process of raftd counts its versions from the beginning. */
void availability_watch_on_up(struct front *front)
{
    front->availability.version = 0;
    front->availability.conditions &= ~IS(raftd_stopped);
    tell(front, 0, on_reply, &front->availability_rpc);
}

bool availability_needs_upgrade(const struct front *front)
{
    return front->node_state.version_min < MESSAGES_VERSION_MIN && front->node_state.cluster &&
           front->availability.state.kind == AVAILABILITY_MEMBER;
}

/* A new node has its version before it applies anything. It must not store a command, or it could no
 * longer join another cluster. */
bool availability_may_upgrade(const struct front *front)
{
    return availability_needs_upgrade(front) && front->node_state.applied_index;
}

const char *availability_reason(const struct front *front)
{
    if (front->pulse.is_lost)
        return "raftd does not answer on this node, perhaps because its disk is hanging";
    if (!upstream_is_up(front, UPSTREAM_RAFTD))
        return "raftd is not running on this node";
    if (!upstream_is_up(front, UPSTREAM_STORAGED))
        return "storaged is not running on this node";
    uint32_t without_data = conditions_with(front->availability.conditions, NO_DATA);
    return without_data ? conditions_first(without_data)->text
                        : front->availability.state.reason.text;
}

void availability_explain(const struct front *front, struct problem *problem)
{
    const char *reason = availability_reason(front);
    if (reason[0])
        snprintf(problem->detail, sizeof(problem->detail), "%s; nothing was done", reason);
}
