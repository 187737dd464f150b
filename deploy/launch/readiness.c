#include "deploy/launch/readiness.h"

#include "common/logger.h"
#include "common/process/inherit.h"
#include "common/process/watchdog.h"
#include "deploy/launch/dispatch.h"
#include "deploy/launch/node.h"

#include <sys/param.h>

static bool has_report(const struct node *node)
{
    const struct service *raftd = &node->services[KIND_RAFTD];
    return raftd->state == STATE_READY && raftd->pid == node->readiness.pid &&
           node->services[KIND_STORAGED].state == STATE_READY;
}

bool readiness_is_behind(const struct node *node)
{
    return has_report(node) && node->readiness.report != EVENT_CAUGHT_UP;
}

/* When the wait ends, unless something changes. */
static uint64_t due_ms(const struct node *node)
{
    uint64_t started_ms =
        MAX(node->services[KIND_RAFTD].ready_ms, node->services[KIND_STORAGED].ready_ms);
    if (!has_report(node))
        return 0;
    if (node->readiness.report == EVENT_BEHIND)
        return UINT64_MAX;
    if (node->readiness.report == EVENT_BLOCKED)
        return MAX(started_ms, node->readiness.since_ms) + LAUNCH_BLOCKED_MS;
    return node->readiness.is_announced ? started_ms + LAUNCH_RECONNECT_MS : 0;
}

bool readiness_is_pending(const struct node *node)
{
    return loop_now_ms(node->loop) < due_ms(node);
}

/* Whether the daemon is ready, or will not become so by itself. */
static bool is_settled(const struct service *service)
{
    return service->state == STATE_READY || service->state == STATE_STOPPED ||
           service->state == STATE_FAILED;
}

static void announce(struct node *node)
{
    char address[LIMIT_ADDRESS_BYTES_MAX + 8];
    config_address_format(&node->config.http_address, address, sizeof(address));
    logger_info("ready", "node_id=%s http_addr=%s start_ms=%llu%s", node->config.node_id, address,
                (unsigned long long)(loop_now_ms(node->loop) - node->begun_ms),
                readiness_is_behind(node) ? " caught_up=false" : "");
    inherit_notify("READY=1"); /* for systemd, if it has started the launcher */
    watchdog_start(node->loop);
    node->readiness.is_announced = true;
}

void readiness_update(void *context)
{
    struct node *node = context;
    if (node->phase == NODE_RUNNING && !node->readiness.is_announced &&
        !readiness_is_pending(node) && is_settled(&node->services[KIND_RAFTD]) &&
        is_settled(&node->services[KIND_STORAGED]))
        announce(node);
    if (readiness_is_pending(node) && due_ms(node) != UINT64_MAX)
        loop_timer_set(node->loop, &node->readiness.timer, due_ms(node), readiness_update, node);
    dispatch_on_change(node);
}

void readiness_on_event(struct node *node, pid_t pid, enum event event)
{
    struct readiness *readiness = &node->readiness;
    bool is_report = event == EVENT_CAUGHT_UP || event == EVENT_BEHIND || event == EVENT_BLOCKED;
    if (!is_report || pid != node->services[KIND_RAFTD].pid ||
        (pid == readiness->pid && event == readiness->report))
        return;
    readiness->pid = pid;
    readiness->report = event;
    readiness->since_ms = loop_now_ms(node->loop);
    readiness_update(node);
}
