/* conure-launch passes its arguments to conure-admin. To start a node, that executes conure-launch
 * again with a plan (plan.h), and the process becomes the supervisor. The pid stays the same. */
#include "common/clock.h"
#include "common/logger.h"
#include "common/process/daemon.h"
#include "deploy/launch/control.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int read_plan(int fd, struct plan *plan, struct error *error)
{
    if (pread(fd, plan, sizeof(*plan), 0) != (ssize_t)sizeof(*plan) ||
        strncmp(plan->version, CONURE_VERSION, sizeof(plan->version)) != 0)
        return error_set(error, -EPROTO, "conure-admin belongs to another release");
    (void)close(fd);
    (void)unsetenv(PLAN_VARIABLE);
    (void)fcntl(plan->lock_fd, F_SETFD, FD_CLOEXEC);
    (void)fcntl(plan->directory_fd, F_SETFD, FD_CLOEXEC);
    (void)fcntl(plan->settings_fd, F_SETFD, FD_CLOEXEC);
    for (unsigned i = 0; i < PLAN_KINDS; i++)
        (void)fcntl(plan->kinds[i].listen_fd, F_SETFD, FD_CLOEXEC);
    return 0;
}

int main(int argc, char **argv)
{
    static struct plan plan;
    static struct node node;
    static struct control control;
    static struct loop *loop;
    static char programs[PATH_MAX];
    struct error error = {""};
    const char *plan_fd = getenv(PLAN_VARIABLE);
    (void)argc;
    if (!plan_fd)
        return child_become_admin(argv);

    daemon_begin("launch");
    int code = read_plan((int)strtol(plan_fd, NULL, 10), &plan, &error);
    if (!code)
        code = child_find_programs(programs, &error);
    if (!code && (code = loop_new(&loop)))
        (void)error_set_errno(&error, code, "cannot set up the event loop");
    if (!code)
        code = node_open(&node, loop, &plan, programs, argv + 1, &error);
    if (!code)
        code = control_open(&control, &node, &error);
    if (code)
        return daemon_fail(code, &error);

    int exit_code = loop_run(loop);
    node_close(&node);
    if (exit_code == EXIT_CODE_OK)
        logger_info("stopped", "uptime_ms=%llu",
                    (unsigned long long)(clock_monotonic_ms() - node.begun_ms));
    return exit_code;
}
