/* start, stop and restart are answered when the daemon has reached the requested state or cannot
 * reach it soon. If a daemon exits while it is starting, the command fails, although the launcher
 * will try again. */
#include "deploy/launch/dispatch.h"

#include "common/logger.h"
#include "common/text.h"
#include "deploy/launch/node.h"
#include "deploy/launch/reload.h"
#include "deploy/launch/report.h"
#include "deploy/launch/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum goal { GOAL_READY, GOAL_STOPPED, GOALS };
enum call_result { CALL_FAILED, CALL_PENDING, CALL_SUCCEEDED };

/* The command has failed if the daemon is in a state that is missing here. */
static const enum call_result call_results[GOALS][STATE_COUNT] = {
    [GOAL_READY] = {[STATE_STARTING] = CALL_PENDING,
                    [STATE_READY] = CALL_SUCCEEDED,
                    [STATE_STOPPING] = CALL_PENDING,
                    [STATE_RESTARTING] = CALL_PENDING},
    [GOAL_STOPPED] = {[STATE_STOPPED] = CALL_SUCCEEDED, [STATE_STOPPING] = CALL_PENDING},
};

static void answer(struct control_call *call, bool ok, const char *message)
{
    struct buffer text = {0};
    buffer_printf(&text, "{\"ok\":%s,\"message\":", ok ? "true" : "false");
    json_append_string(&text, message, strlen(message));
    buffer_append(&text, "}", 2);
    control_answer(call, (const char *)text.bytes);
    buffer_free(&text);
}

/* Answers with the daemon's state and, after a failure, the reason. */
static void answer_about(struct control_call *call, const struct service *service, bool ok)
{
    char text[512], why[128] = "";
    bool has_exited = service->state == STATE_BACKOFF || service->state == STATE_FAILED;
    if (!ok && service->last_exit[0])
        snprintf(why, sizeof(why), ": %s%s", service->last_exit,
                 service->state == STATE_BACKOFF ? "; it will be started again" : "");
    snprintf(text, sizeof(text), "%s is %s%s", service->name,
             has_exited ? "not running" : state_name(service->state), why);
    answer(call, ok, ok && call->note[0] ? call->note : text);
}

static bool is_one_of(const struct service *service, unsigned kinds_bits)
{
    return kinds_bits >> (service->kind - kinds) & 1;
}

/* A call fails if one of its daemons fails, and waits for the last one. *ret_about is that daemon, or
 * the first one if all are in the requested state. */
static enum call_result result_of(const struct node *node, const struct control_call *call,
                                  const struct service **ret_about)
{
    enum call_result result = CALL_SUCCEEDED;
    *ret_about = NULL;
    for (unsigned i = 0; i < node->services_count && result != CALL_FAILED; i++) {
        const struct service *service = &node->services[i];
        if (!is_one_of(service, call->awaited))
            continue;
        enum call_result own = call_results[call->goal][service->state];
        if (own != CALL_SUCCEEDED)
            result = own;
        if (own != CALL_SUCCEEDED || !*ret_about)
            *ret_about = service;
    }
    return result;
}

static void answer_if_finished(void *context, struct control_call *call)
{
    const struct service *about;
    enum call_result result = result_of(context, call, &about);
    if (!about || result == CALL_PENDING)
        return;
    bool must_catch_up =
        result == CALL_SUCCEEDED && call->goal == GOAL_READY && !about->kind->protocol;
    if (must_catch_up && readiness_is_pending(context))
        return;
    if (must_catch_up && readiness_is_behind(context))
        snprintf(call->note, sizeof(call->note),
                 "%s is ready, but the node cannot catch up now: /readyz has the reason",
                 about->name);
    answer_about(call, about, result == CALL_SUCCEEDED);
}

void dispatch_on_change(struct node *node)
{
    control_each(&node->control, answer_if_finished, node);
}

void dispatch_on_late(void *context, struct control_call *call)
{
    const struct service *about;
    if (result_of(context, call, &about) == CALL_SUCCEEDED)
        answer(call, false, "the node is still catching up: /readyz shows its progress");
    else
        answer_about(call, about, false);
}

/* ---- the commands ---- */

static void on_status(struct node *node, struct control_call *call, const struct request *request)
{
    (void)request;
    char *text = report_of(node);
    control_answer(call, text);
    free(text);
}

/* Sets `awaited` only after the events, so that the previous state does not answer the call. */
static void send_event(struct node *node, struct control_call *call, unsigned kinds_bits,
                       enum event event, enum goal goal)
{
    for (unsigned i = 0; i < node->services_count; i++)
        if (is_one_of(&node->services[i], kinds_bits))
            service_event(&node->services[i], event);
    call->goal = goal;
    call->awaited = kinds_bits;
    answer_if_finished(node, call);
}

static void on_change(struct node *node, struct control_call *call, const struct request *request)
{
    static const struct {
        enum event event;
        enum goal goal;
        const char *log;
    } changes[REQUEST_VERBS] = {
        [REQUEST_START] = {EVENT_START, GOAL_READY, "start"},
        [REQUEST_STOP] = {EVENT_STOP, GOAL_STOPPED, "stop"},
        [REQUEST_RESTART] = {EVENT_RESTART, GOAL_READY, "restart"},
    };
    const struct service_kind *kind = &kinds[request->daemon];
    if (!kinds_wanted(kind, &node->config)) {
        char reason[128];
        snprintf(reason, sizeof(reason), "this node has no %s, because %s is not set", kind->name,
                 kind->address_key);
        answer(call, false, reason);
        return;
    }
    if (request->verb != REQUEST_STOP)
        reload_on_restart(node, request->daemon);
    logger_info("command", "command=%s child=%s", changes[request->verb].log, kind->name);
    send_event(node, call, 1u << request->daemon, changes[request->verb].event,
               changes[request->verb].goal);
}

static void on_reload(struct node *node, struct control_call *call, const struct request *request)
{
    struct buffer message = {0};
    (void)request;
    enum reload_outcome outcome = reload_run(node, &message);
    snprintf(call->note, sizeof(call->note), "%.*s", (int)message.length,
             (const char *)message.bytes);
    buffer_free(&message);
    if (outcome == RELOAD_FRONTS)
        send_event(node, call, kinds_with_clients(), EVENT_RESTART, GOAL_READY);
    else
        answer(call, outcome == RELOAD_DONE, call->note);
}

/* The daemons run as the same user, so they can open the socket. An attacker who controls one of them
 * must not be able to stop the others. */
static bool is_by_daemon(const struct node *node, const struct control_call *call)
{
    struct ucred peer = {.pid = 0};
    socklen_t length = sizeof(peer);
    if (getsockopt(call->fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) < 0)
        return true;
    for (unsigned i = 0; i < node->services_count; i++)
        if (node->services[i].pid && node->services[i].pid == peer.pid)
            return true;
    return false;
}

void dispatch_on_request(void *context, struct control_call *call, const char *line)
{
    static void (*const handlers[REQUEST_VERBS])(struct node *, struct control_call *,
                                                 const struct request *) = {
        [REQUEST_STATUS] = on_status,  [REQUEST_START] = on_change,  [REQUEST_STOP] = on_change,
        [REQUEST_RESTART] = on_change, [REQUEST_RELOAD] = on_reload,
    };
    struct node *node = context;
    struct request request;
    call->note[0] = '\0';
    if (is_by_daemon(node, call))
        answer(call, false, "daemons may not send commands");
    else if (request_parse(line, &request, NULL))
        answer(call, false, "unknown command");
    else if (request.verb != REQUEST_STATUS && node->phase == NODE_STOPPING)
        answer(call, false, "the node is stopping");
    else
        handlers[request.verb](node, call, &request);
}
