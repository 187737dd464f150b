/* start, stop and restart get their response when the daemon has reached the requested state or
 * cannot reach it soon. If a daemon exits while it is starting, the command fails, although the
 * supervisor will try again. If the caller disconnects, the command continues.
 *
 * A reload restarts raftd, the front ends and storaged one after the other, as far as their settings
 * have changed. If one of them does not start, the previous configuration is loaded in the same way.
 * storaged comes last, because no rollback returns the history that a lower limit has dropped. */
#include "deploy/launch/control.h"

#include "common/datadir.h"
#include "common/json_writer.h"
#include "common/logger.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

static unsigned bit_of(const struct node *node, const struct service *service)
{
    return 1u << (service->kind - node->plan->kinds);
}

/* ---- responses ---- */

static void call_end(void *context)
{
    struct control_call *call = context;
    loop_timer_cancel(call->control->node->loop, &call->timer);
    loop_unwatch(call->control->node->loop, call->source);
    (void)close(call->fd);
    *call = (struct control_call){.control = NULL};
}

static void call_send(struct control_call *call, struct buffer *text)
{
    assert(text->length <= LAUNCH_REPLY_BYTES_MAX); /* so it fits into the socket's empty buffer */
    (void)send(call->fd, text->bytes, text->length, MSG_DONTWAIT | MSG_NOSIGNAL);
    buffer_free(text);
    call_end(call);
}

static void respond(struct control_call *call, bool ok, const char *message)
{
    struct buffer text = {0};
    JSON_LINE(&text, "ok", ok, "message", message);
    call_send(call, &text);
}

/* A call fails if one of its daemons fails, and otherwise waits for the last one. */
static void respond_if_finished(struct control_call *call, bool is_late)
{
    const struct node *node = call->control->node;
    const struct service *about = NULL; /* that daemon, or the first if all are at the goal */
    bool is_pending = false;
    for (unsigned i = 0; i < node->services_count; i++) {
        const struct service *service = &node->services[i];
        enum state state = service->state;
        if (!(call->awaited & bit_of(node, service)) || service->is_surplus ||
            (about && state == call->goal))
            continue;
        about = service;
        is_pending =
            state == STATE_STOPPING ||
            (call->goal == STATE_READY && (state == STATE_STARTING || state == STATE_RESTARTING));
        if (state != call->goal && !is_pending)
            break;
    }
    if (!about || (is_pending && !is_late))
        return;

    bool ok = about->state == call->goal, will_retry = about->state == STATE_BACKOFF;
    bool must_catch_up = ok && call->goal == STATE_READY && !kind_is_front(about->kind);
    if (must_catch_up && node_is_catching_up(node)) {
        if (is_late)
            respond(call, false, "the node is still catching up: /readyz shows its progress");
        return;
    }
    const char *why = ok ? "" : about->last_exit;
    if (!ok || !call->note[0])
        snprintf(call->note, sizeof(call->note), "%s is %s%s%s%s%s", about->name,
                 will_retry || about->state == STATE_FAILED ? "not running"
                                                            : state_name(about->state),
                 why[0] ? ": " : "", why, will_retry ? "; it will be started again" : "",
                 must_catch_up && node_is_behind(node)
                     ? ", but the node cannot catch up now: /readyz has the reason"
                     : "");
    respond(call, ok && !call->is_partial, call->note);
}

static void on_late(void *context)
{
    struct control_call *call = context;
    if (call->is_reload && call->control->restarting)
        respond(call, false, "the daemons are still restarting: status shows them");
    else
        respond_if_finished(call, true);
}

/* ---- status ---- */

static void append_figure(struct buffer *into, const char *name, bool is_known, uint64_t figure)
{
    if (is_known)
        JSON_ADD(into, name, figure);
    else
        JSON_ADD(into, name, nullptr);
}

static void append_process(struct buffer *into, const char *state, pid_t pid, uint64_t uptime_ms)
{
    char path[40];
    unsigned long long pages = 0;
    snprintf(path, sizeof(path), "/proc/%ld/statm", (long)pid);
    FILE *file = pid ? fopen(path, "re") : NULL;
    bool has_pages = file && fscanf(file, "%*u %llu", &pages) == 1;
    if (file)
        (void)fclose(file);
    JSON_ADD(into, "state", state);
    append_figure(into, "pid", pid, (uint64_t)pid);
    append_figure(into, "uptime_ms", pid, uptime_ms);
    append_figure(into, "rss_bytes", has_pages, pages * (unsigned)getpagesize());
}

static void send_status(const struct node *node, struct control_call *call)
{
    struct buffer text = {0};
    uint64_t now_ms = loop_now_ms(node->loop);
    const char *state = node->is_announced ? "ready" : "starting";
    json_begin_object(&text, JSON_ALONE);
    json_add_raw(&text, JSON_ALONE, bytes_of_text(node->plan->status_fields));
    json_begin_object(&text, "launch");
    append_process(&text, node->phase == NODE_STOPPING ? "stopping" : state, getpid(),
                   now_ms - node->begun_ms);
    json_end_object(&text);
    json_begin_array(&text, "daemons");
    for (unsigned i = 0; i < node->services_count; i++) {
        const struct service *service = &node->services[i];
        uint64_t due_ms = service->timer.due_ms;
        if (service->is_surplus && !service->pid)
            continue;
        JSON_BEGIN(&text, JSON_ELEMENT, "name", service->name);
        append_process(&text, state_name(service->state), service->pid,
                       now_ms - service->started_ms);
        JSON_ADD(&text, "restarts", service->plan.restarts);
        if (service->last_exit[0])
            JSON_ADD(&text, "last_exit", service->last_exit);
        if (service->state == STATE_BACKOFF)
            JSON_ADD(&text, "retry_in_ms", due_ms > now_ms ? due_ms - now_ms : 0);
        json_end_object(&text);
    }
    json_end_array(&text);
    json_end_line(&text);
    call_send(call, &text);
}

/* ---- commands ---- */

static void send_event(struct node *node, unsigned kinds, enum event event)
{
    for (unsigned i = 0; i < node->services_count; i++)
        if (kinds & bit_of(node, &node->services[i]))
            service_event(&node->services[i], event);
}

static unsigned front_kinds(const struct node *node)
{
    unsigned kinds = 0;
    for (unsigned i = 0; i < PLAN_KINDS; i++)
        kinds |= kind_is_front(&node->plan->kinds[i]) ? 1u << i : 0;
    return kinds;
}

/* Queues the restarts that a result of PLAN_RELOAD asks for. Errors: negative errno. */
static int queue_restarts(struct control *control, const char *result)
{
    struct node *node = control->node;
    unsigned counts[PLAN_KINDS] = {0};
    int code = 0;
    (void)sscanf(result, PLAN_RUN_FORMAT, &counts[0], &counts[1], &counts[2], &counts[3]);
    control->queued |= strcmp(result, "restart") ? 0 : front_kinds(node);
    for (unsigned i = 0; i < PLAN_KINDS; i++) {
        control->queued |= counts[i] ? 1u << i : 0;
        if (counts[i] && !code)
            code = node_resize(node, &node->plan->kinds[i], counts[i]);
    }
    return code;
}

/* Lets conure-admin compare this configuration (plan.h), and adopts it unless it is refused. Returns
 * whether the queued restarts apply all of it. */
static bool adopt(struct control *control, const struct config_copy *config,
                  char note[LAUNCH_NOTE_BYTES])
{
    struct node *node = control->node;
    char output[LAUNCH_NOTE_BYTES], result[32] = "failed";
    struct error error = {"conure-admin has failed"};
    struct child_plan plan = node->admin;
    int message_at = 0;
    plan.words[0] = PLAN_RELOAD;
    plan.config = config->text;
    int code = node_run_admin(node, plan, output, sizeof(output), &error);
    if (code >= 0)
        (void)sscanf(output, "%31s %n", result, &message_at);
    if (message_at)
        snprintf(note, LAUNCH_NOTE_BYTES, "%s", output + message_at);
    else
        snprintf(note, LAUNCH_NOTE_BYTES, "nothing was changed: %s", error.text);
    if (!strcmp(result, "failed"))
        return false;
    strcpy(node->config.text, config->text);
    for (struct service *each = node->services; each < node->services + node->services_count;
         each++) {
        each->plan.config = node->config.text;
        control->queued |= each->state == STATE_FAILED ? bit_of(node, each) : 0;
    }
    int failure = queue_restarts(control, result);
    if (failure)
        snprintf(note, LAUNCH_NOTE_BYTES, "cannot add a process: %s", strerror(-failure));
    return !code && !failure;
}

static bool reload(struct control *control, char note[LAUNCH_NOTE_BYTES])
{
    struct config_copy config;
    if (!control->restarting && !control->queued)
        strcpy(control->previous.text, control->node->config.text);
    node_read_config(control->node, &config);
    return adopt(control, &config, note);
}

static void log_reload(bool ok, const char *note)
{
    char quoted[1024];
    logger_event(ok ? LOGGER_INFO : LOGGER_ERROR, "reload", "result=%s",
                 logger_quoted(quoted, sizeof(quoted), note));
}

static void roll_back(struct control *control, const struct service *failed)
{
    char note[LAUNCH_NOTE_BYTES];
    if (!control->previous.text[0] || !strcmp(control->previous.text, control->node->config.text))
        return;
    bool ok = adopt(control, &control->previous, note);
    control->previous.text[0] = '\0';
    snprintf(note, sizeof(note), "%s: %s did not start with this file (%s); the log has the reason",
             ok ? "nothing was changed" : "the old settings are invalid, too", failed->name,
             failed->last_exit);
    log_reload(false, note);
    for (unsigned i = 0; i < LAUNCH_CONTROL_CONNECTIONS_MAX; i++)
        if (control->calls[i].is_reload) {
            control->calls[i].is_partial = true;
            strcpy(control->calls[i].note, note);
        }
}

/* A stopped storaged or raftd gets the settings when it is started. */
static unsigned without_stopped(const struct node *node, unsigned kinds)
{
    for (unsigned i = 0; i < node->services_count && !kind_is_front(node->services[i].kind); i++)
        if (node->services[i].state == STATE_STOPPED || node->services[i].state == STATE_STOPPING)
            kinds &= ~bit_of(node, &node->services[i]);
    return kinds;
}

static void advance_reload(struct control *control)
{
    struct node *node = control->node;
    for (unsigned i = 0; i < node->services_count; i++) {
        const struct service *service = &node->services[i];
        if (!(control->restarting & bit_of(node, service)))
            continue;
        if (service->state == STATE_BACKOFF || service->state == STATE_FAILED)
            roll_back(control, service);
        else if (service->state != STATE_READY && service->state != STATE_STOPPED)
            return;
        else if (!kind_is_front(service->kind) && loop_timer_is_set(&service->restart_timer) &&
                 node_is_catching_up(node))
            return; /* the front ends still hold requests, which they could not finish */
    }
    unsigned queued = node->phase == NODE_STOPPING ? 0 : without_stopped(node, control->queued);
    unsigned fronts = queued & front_kinds(node), raftd = queued & bit_of(node, &node->services[1]);
    control->restarting = raftd ? raftd : fronts ? fronts : queued;
    control->queued = queued & ~control->restarting;
    send_event(node, control->restarting, EVENT_RESTART);
}

static void on_turn_end(void *context)
{
    struct control *control = context;
    advance_reload(control);
    for (unsigned i = 0; i < LAUNCH_CONTROL_CONNECTIONS_MAX; i++)
        if (control->calls[i].awaited && !(control->calls[i].is_reload && control->restarting))
            respond_if_finished(&control->calls[i], false);
}

static void on_hangup(void *context, int signal_number)
{
    struct control *control = context;
    char note[LAUNCH_NOTE_BYTES];
    (void)signal_number;
    if (control->node->phase != NODE_STOPPING)
        log_reload(reload(control, note), note);
}

/* It also waits for an earlier reload, whose settings already count as unchanged. */
static void call_reload(struct control *control, struct control_call *call)
{
    call->is_reload = true;
    call->is_partial = !reload(control, call->note);
    call->goal = STATE_READY;
    call->awaited = without_stopped(control->node, control->restarting | control->queued);
    if (!call->awaited)
        respond(call, !call->is_partial, call->note);
}

/* A daemon that the operator starts gets the present file. The others get it after a crash only if all
 * could start with it. If conure-admin fails to note this, `reload` restarts the daemon again. */
static void pass_file(struct node *node, const struct service_kind *kind)
{
    char output[LAUNCH_NOTE_BYTES];
    struct config_copy config;
    struct child_plan plan = node->admin;
    node_read_config(node, &config);
    plan.config = config.text;
    plan.words[0] = PLAN_CHECK;
    bool is_accepted = !strcmp(config.text, node->config.text) ||
                       !node_run_admin(node, plan, output, sizeof(output), NULL);
    if (is_accepted)
        strcpy(node->config.text, config.text);
    for (unsigned i = 0; i < node->services_count; i++)
        if (node->services[i].kind == kind)
            node->services[i].plan.config = is_accepted ? node->config.text : "";
    plan.words[0] = PLAN_RESTART, plan.words[1] = kind->name;
    (void)node_run_admin(node, plan, output, sizeof(output), NULL);
}

static bool is_running(const struct node *node, const struct service_kind *kind)
{
    for (unsigned i = 0; i < node->services_count; i++)
        if (node->services[i].kind == kind && node->services[i].state == STATE_READY)
            return true;
    return false;
}

static void call_change(struct node *node, struct control_call *call, const char *verb,
                        enum event event, const struct service_kind *kind)
{
    if (event == EVENT_RESTART || (event == EVENT_START && !is_running(node, kind)))
        pass_file(node, kind);
    logger_info("command", "command=%s child=%s", verb, kind->name);
    call->awaited = 1u << (kind - node->plan->kinds);
    call->control->queued &= event == EVENT_STOP ? ~call->awaited : ~0u;
    call->goal = event == EVENT_STOP ? STATE_STOPPED : STATE_READY;
    send_event(node, call->awaited, event);
}

static void call_execute(struct node *node, struct control_call *call)
{
    static const char *const verbs[] = {
        [EVENT_START] = "start", [EVENT_STOP] = "stop", [EVENT_RESTART] = "restart"};
    char verb[16] = "", name[32] = "", extra;
    int words = sscanf(call->line, "%15s %31s %c", verb, name, &extra);
    const char *short_name = name + (strncmp(name, "conure-", 7) ? 0 : 7);
    const struct service_kind *kind = NULL;
    enum event event = EVENT_COUNT;
    for (unsigned i = 0; i < PLAN_KINDS; i++)
        kind = strcmp(short_name, node->plan->kinds[i].name) ? kind : &node->plan->kinds[i];
    for (unsigned i = 0; i < sizeof(verbs) / sizeof(*verbs); i++)
        event = strcmp(verb, verbs[i]) ? event : (enum event)i;
    bool is_reload = words == 1 && !strcmp(verb, "reload");

    /* The daemons run as the same user, so they can open the socket. An attacker who controls one of
     * them must not be able to stop the others. */
    struct ucred peer;
    if (getsockopt(call->fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)}) < 0 ||
        node_service_of(node, peer.pid))
        respond(call, false, "daemons may not send commands");
    else if (words == 1 && !strcmp(verb, "status"))
        send_status(node, call);
    else if (!is_reload && (words != 2 || !kind || event == EVENT_COUNT))
        respond(call, false, "unknown command");
    else if (node->phase == NODE_STOPPING)
        respond(call, false, "the node is stopping");
    else if (is_reload)
        call_reload(call->control, call);
    else if (!kind->count)
        respond(call, false, kind->absence);
    else
        call_change(node, call, verb, event, kind);
}

/* ---- connections ---- */

static void on_readable(void *context, uint32_t epoll_events)
{
    struct control_call *call = context;
    struct node *node = call->control->node;
    (void)epoll_events;
    /* After the command, the only event is the end of the connection. */
    ssize_t count = call->awaited ? 0
                                  : recv(call->fd, call->line + call->length,
                                         sizeof(call->line) - call->length, MSG_DONTWAIT);
    if (count < 0 && (errno == EINTR || errno == EAGAIN))
        return;
    call->length += count > 0 ? (size_t)count : 0;
    char *newline = memchr(call->line, '\n', call->length);
    if (count <= 0 || (newline && loop_watch_change(node->loop, call->source, 0))) {
        call_end(call);
    } else if (newline) {
        *newline = '\0';
        loop_timer_set(node->loop, &call->timer, loop_now_ms(node->loop) + LAUNCH_COMMAND_MS_MAX,
                       on_late, call);
        call_execute(node, call);
    } else if (call->length == sizeof(call->line)) {
        respond(call, false, "line too long");
    }
}

static void on_connection(void *context, uint32_t epoll_events)
{
    struct control *control = context;
    struct loop *loop = control->node->loop;
    struct control_call *call = control->calls, *end = call + LAUNCH_CONTROL_CONNECTIONS_MAX;
    (void)epoll_events;
    int fd = accept4(control->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return;
    while (call < end && call->control)
        call++;
    if (call == end || loop_watch(loop, fd, EPOLLIN, on_readable, call, &call->source)) {
        (void)close(fd);
        return;
    }
    call->control = control;
    call->fd = fd;
    loop_timer_set(loop, &call->timer, loop_now_ms(loop) + LAUNCH_REQUEST_MS_MAX, call_end, call);
}

int control_open(struct control *control, struct node *node, struct error *error)
{
    *control = (struct control){.node = node};
    int code = loop_signal(node->loop, SIGHUP, on_hangup, control);
    if (code)
        return error_set_errno(error, code, "cannot set up the event loop");
    loop_at_turn_end(node->loop, on_turn_end, control); /* after that of the node */
    return node_listen(node, DATADIR_CONTROL_PATH, SOCK_STREAM, on_connection, control,
                       &control->fd, error);
}
