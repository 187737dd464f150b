/* Every change of a service's state calls node_on_change, which takes the next step of the current
 * phase. If a daemon exits while the node runs, only this daemon is restarted (invariant 12).
 *
 * If a daemon fails permanently while the node starts or shortly afterwards, the launcher stops the
 * other daemons and exits. Later, only this daemon remains stopped. */
#include "deploy/launch/node.h"

#include "common/buffer.h"
#include "common/datadir.h"
#include "common/logger.h"
#include "common/process/inherit.h"
#include "common/signal_names.h"
#include "deploy/launch/dispatch.h"
#include "deploy/launch/reload.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- phases ---- */

/* While a daemon cannot start, or is slow, clients learn the reason from httpd. Otherwise they would
 * wait in the backlog of its socket. */
static void node_answer_clients(struct node *node)
{
    for (unsigned i = 0; i < node->services_count; i++)
        if (node->services[i].kind->protocol && node->services[i].state == STATE_STOPPED)
            service_event(&node->services[i], EVENT_START);
}

static void node_on_slow_start(void *context)
{
    struct node *node = context;
    if (node->phase == NODE_STARTING)
        node_answer_clients(node);
}

/* Returns false if this daemon serves clients, or will do so soon: it is starting, or will be started
 * again after a delay that also occurs after the crash of a daemon that works. */
static bool is_missing(const struct node *node, const struct service *front, char reason[256])
{
    const char *name = front->kind->name;
    bool is_stopped = front->state == STATE_STOPPED && node->phase == NODE_RUNNING;
    bool has_failed = front->state == STATE_FAILED ||
                      (front->state == STATE_BACKOFF &&
                       front->retry_ms > loop_now_ms(node->loop) + LAUNCH_BACKOFF_READY_MS_MAX);
    if (is_stopped)
        snprintf(reason, 256, "%s of this node was stopped: use conure-launch start %s", name,
                 name);
    else if (has_failed)
        snprintf(reason, 256, "%s of this node cannot run (%s); the log of the node has the reason",
                 name, front->last_exit);
    return is_stopped || has_failed;
}

/* If no daemon of a kind can run, its clients learn this from the launcher. */
static void node_refuse_clients(struct node *node)
{
    for (unsigned kind = KIND_HTTPD; kind < KINDS_COUNT; kind++) {
        char reason[256] = "";
        bool is_served = false;
        for (unsigned i = 0; i < node->services_count; i++)
            is_served = is_served || (node->services[i].kind == &kinds[kind] &&
                                      !is_missing(node, &node->services[i], reason));
        if (is_served || !reason[0])
            refusals_end(&node->refusals[kind]);
        else
            refusals_begin(&node->refusals[kind], reason);
    }
}

/* Whether the daemons that were started are ready, or were stopped by a command. */
static bool are_started_ready(struct node *node)
{
    for (unsigned i = 0; i < node->started_count; i++) {
        enum state state = node->services[i].state;
        if (state == STATE_BACKOFF)
            node_answer_clients(node);
        if (state != STATE_READY && state != STATE_STOPPED)
            return false;
    }
    return true;
}

static bool start_together(const struct service *a, const struct service *b)
{
    return a->kind == b->kind || (a->kind->protocol && b->kind->protocol);
}

/* Starts the next daemon, or all that serve clients, if the previous ones are ready. */
static void node_start_next(struct node *node)
{
    while (node->phase == NODE_STARTING && are_started_ready(node)) {
        if (node->started_count == node->services_count) {
            node->phase = NODE_RUNNING;
            node->running_ms = loop_now_ms(node->loop);
            return;
        }
        const struct service *first = &node->services[node->started_count];
        while (node->started_count < node->services_count &&
               start_together(first, &node->services[node->started_count]))
            service_event(&node->services[node->started_count++], EVENT_START);
    }
}

/* Cancels the restarts of daemons that are not running. Their order does not matter. */
static void node_cancel_restarts(struct node *node)
{
    for (unsigned i = 0; i < node->services_count; i++)
        if (node->services[i].state == STATE_BACKOFF || node->services[i].state == STATE_FAILED)
            service_event(&node->services[i], EVENT_STOP);
}

/* Stops one daemon. Returns whether it has stopped. */
static bool has_stopped(struct node *node, struct service *service)
{
    if (service->state != STATE_STOPPED && service->state != STATE_STOPPING)
        service_event(service, EVENT_STOP);
    if (service->state == STATE_STOPPING && node->kills_remaining)
        service_event(service, EVENT_TIMEOUT);
    return service->state == STATE_STOPPED;
}

/* Stops all daemons that serve clients, and then each of the others. */
static void node_stop_next(struct node *node)
{
    while (node->left_count > 0) {
        const struct service *last = &node->services[node->left_count - 1];
        unsigned first = node->left_count;
        bool have_stopped = true;
        for (; first > 0 && start_together(last, &node->services[first - 1]); first--)
            have_stopped &= has_stopped(node, &node->services[first - 1]);
        if (!have_stopped || !node->left_count)
            return;
        node->left_count = first;
    }
    loop_stop(node->loop, node->exit_code);
}

void node_stop(struct node *node, int exit_code)
{
    if (node->phase == NODE_STOPPING)
        return;
    node->phase = NODE_STOPPING;
    node->exit_code = exit_code;
    node->left_count = node->services_count;
    inherit_notify("STOPPING=1");
    node_cancel_restarts(node);
    node_stop_next(node);
}

/* raftd detects only after it is ready that its log and the store do not belong together. */
static bool node_is_new(const struct node *node)
{
    return node->phase == NODE_STARTING ||
           loop_now_ms(node->loop) - node->running_ms < LAUNCH_NEW_MS;
}

static void node_on_change(void *context, struct service *service)
{
    struct node *node = context;
    if (service->state == STATE_FAILED && node_is_new(node))
        node_stop(node, service->exit_code);
    else if (node->phase == NODE_STARTING)
        node_start_next(node);
    if (node->phase == NODE_STOPPING) {
        node_cancel_restarts(node);
        node_stop_next(node);
    }
    node_refuse_clients(node);
    readiness_update(node);
}

/* ---- callbacks of the loop ---- */

static void node_on_stop_signal(void *context, int signal_number)
{
    struct node *node = context;
    if (node->phase != NODE_STOPPING) {
        logger_info("stopping", "signal=SIG%s", sigabbrev_np(signal_number));
        node_stop(node, EXIT_CODE_OK);
    } else if (signal_number == SIGINT && !node->kills_remaining) {
        logger_warning("stopping",
                       "signal=SIGINT reason=\"second signal: killing the remaining daemons\"");
        node->kills_remaining = true;
        node_stop_next(node);
    }
}

static struct service *node_service_of(struct node *node, pid_t pid)
{
    for (unsigned i = 0; i < node->services_count; i++)
        if (node->services[i].pid == pid)
            return &node->services[i];
    return NULL;
}

/* Waits for all child processes. As the first process of a container, the launcher also becomes the
 * parent of orphans. */
static void node_on_child_signal(void *context, int signal_number)
{
    struct node *node = context;
    int wait_status;
    pid_t pid;
    (void)signal_number;
    while ((pid = waitpid(-1, &wait_status, WNOHANG)) > 0) {
        struct service *service = node_service_of(node, pid);
        if (service)
            service_on_exit(service, wait_status);
    }
}

static void node_on_notified(void *context, pid_t pid, enum event event)
{
    struct service *service = node_service_of(context, pid);
    if (service)
        service_event(service, event);
    readiness_on_event(context, pid, event);
}

/* ---- opening and closing ---- */

static char **node_argv(const struct node_plan *plan, const char *program)
{
    char **argv = memory_new_zeroed(plan->flags_count + 2, sizeof(*argv));
    argv[0] = memory_copy_string(program);
    for (unsigned i = 0; i < plan->flags_count; i++)
        argv[i + 1] = plan->flags[i];
    return argv;
}

static char *node_program_path(const struct node_plan *plan, const char *program)
{
    size_t bytes = strlen(plan->program_directory) + strlen(program) + 2;
    char *path = memory_new(bytes);
    snprintf(path, bytes, "%s/%s", plan->program_directory, program);
    return path;
}

/* Daemons of the same kind are numbered from 1. */
static void node_add_service(struct node *node, enum kind place, unsigned number,
                             const struct node_plan *plan)
{
    const struct service_kind *kind = &kinds[place];
    struct service *service = &node->services[node->services_count++];
    *service = (struct service){
        .kind = kind,
        .loop = node->loop,
        .on_change = node_on_change,
        .context = node,
        .plan = {.path = node_program_path(plan, kind->program),
                 .argv = node_argv(plan, kind->program),
                 .directory_fd = plan->directory_fd,
                 .listen_fd = plan->listen_fds[place],
                 .shared_fd = kind->protocol ? node->shared_fd : -1,
                 .number = number},
    };
    datadir_lock_name(kind->name, number, service->name);
}

/* Without this memory, each daemon that serves clients knows only itself. */
static int make_shared_memory(void)
{
    int fd = memfd_create("conure-share", MFD_CLOEXEC);
    int moved = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, CHILD_OWN_FD_MIN);
    if (fd >= 0)
        (void)close(fd);
    return moved;
}

static int node_open_services(struct node *node, const struct node_plan *plan, struct error *error)
{
    node->shared_fd = make_shared_memory();
    for (unsigned i = 0; i < KINDS_COUNT; i++)
        for (unsigned number = 1; number <= kinds_wanted(&kinds[i], plan->config); number++)
            node_add_service(node, (enum kind)i, number, plan);
    for (unsigned i = 0; i < node->services_count; i++) {
        int code = service_open(&node->services[i], &node->output, i);
        if (code)
            return error_set_errno(error, code, "cannot create a pipe");
    }
    return 0;
}

static int node_catch_signals(struct node *node, struct error *error)
{
    int code = loop_signal(node->loop, SIGCHLD, node_on_child_signal, node);
    if (!code)
        code = loop_signal(node->loop, SIGTERM, node_on_stop_signal, node);
    if (!code)
        code = loop_signal(node->loop, SIGINT, node_on_stop_signal, node);
    return code ? error_set_errno(error, code, "cannot set up the event loop") : 0;
}

int node_open(struct node *node, struct loop *loop, const struct node_plan *plan,
              struct error *error)
{
    *node = (struct node){.config = *plan->config,
                          .directory_fd = plan->directory_fd,
                          .loop = loop,
                          .output = output_of(STDERR_FILENO)};
    for (unsigned kind = KIND_HTTPD; kind < KINDS_COUNT; kind++)
        node->refusals[kind] =
            (struct refusals){.loop = loop,
                              .listen_fd = plan->listen_fds[kind],
                              .explains_only_gets = kinds[kind].explains_only_gets};
    node->begun_ms = loop_now_ms(loop);
    struct control_handlers handlers = {
        .on_request = dispatch_on_request, .on_late = dispatch_on_late, .context = node};
    int code = node_catch_signals(node, error);
    if (!code)
        code = node_open_services(node, plan, error);
    if (!code)
        code = notify_open(&node->notify, loop, node_on_notified, node, error);
    if (!code)
        code = control_open(&node->control, loop, handlers, error);
    if (!code)
        code = reload_open(node);
    if (code)
        return code;
    loop_timer_set(loop, &node->answer_timer, node->begun_ms + LAUNCH_ANSWER_MS, node_on_slow_start,
                   node);
    node_start_next(node);
    return 0;
}

void node_close(struct node *node)
{
    for (unsigned i = 0; i < node->services_count; i++) {
        struct service *service = &node->services[i];
        service_close(service);
        free((char *)(uintptr_t)service->plan.path);
        free(service->plan.argv[0]);
        free((char **)(uintptr_t)service->plan.argv);
    }
    if (node->shared_fd >= 0)
        (void)close(node->shared_fd);
    loop_timer_cancel(node->loop, &node->answer_timer);
    loop_timer_cancel(node->loop, &node->readiness.timer);
    for (unsigned kind = KIND_HTTPD; kind < KINDS_COUNT; kind++)
        refusals_close(&node->refusals[kind]);
    control_close(&node->control);
    notify_close(&node->notify, node->loop);
}
