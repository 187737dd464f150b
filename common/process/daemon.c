#include "common/process/daemon.h"

#include "common/datadir.h"
#include "common/limits.h"
#include "common/logger.h"
#include "common/process/heap.h"
#include "common/process/inherit.h"
#include "common/process/watchdog.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>

/* The kernel ignores the limit if core_pattern pipes the dump to a program, unless the limit is 1
 * byte. */
static void forbid_core_dumps(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_CORE, &limit) < 0)
        return;
    limit.rlim_cur = limit.rlim_max > 0 ? 1 : 0;
    (void)setrlimit(RLIMIT_CORE, &limit);
}

static unsigned read_number(const char *variable)
{
    const char *text = getenv(variable);
    unsigned long number = text ? strtoul(text, NULL, 10) : 1;
    return number >= 1 && number <= LIMIT_FRONTS_MAX ? (unsigned)number : 1;
}

unsigned daemon_number(void)
{
    return read_number(DAEMON_NUMBER_VARIABLE);
}

unsigned daemon_count(void)
{
    return read_number(DAEMON_COUNT_VARIABLE);
}

void daemon_begin(const char *name)
{
    logger_start(name);
    (void)signal(SIGPIPE, SIG_IGN);
    forbid_core_dumps();
}

int daemon_open(const char *name, const char *data_dir, loop_signal_fn *on_stop, void *context,
                struct loop **ret_loop, struct error *error)
{
    char lock_name[32];
    int lock_fd;
    datadir_lock_name(name, daemon_number(), lock_name);
    int code = loop_new(ret_loop);
    if (!code)
        code = loop_signal(*ret_loop, SIGTERM, on_stop, context);
    if (!code)
        code = loop_signal(*ret_loop, SIGINT, on_stop, context);
    if (code)
        return error_set_errno(error, code, "cannot set up the event loop");
    code = datadir_enter(data_dir, error);
    return code ? code : datadir_lock(lock_name, LIMIT_LOCK_WAIT_MS, &lock_fd, error);
}

static void report_ready(void *loop)
{
    static struct loop_timer retry;
    if (inherit_notify("READY=1"))
        loop_timer_set(loop, &retry, loop_now_ms(loop) + INHERIT_RETRY_MS, report_ready, loop);
    else
        watchdog_start(loop);
}

void daemon_ready(struct loop *loop)
{
    report_ready(loop);
    heap_trim_after_bursts(loop);
    heap_keep_spare();
}

int daemon_fail(int code, const struct error *error)
{
    char reason[ERROR_TEXT_BYTES + 8];
    logger_error("start_failed", "reason=%s", logger_quoted(reason, sizeof(reason), error->text));
    return error_exit_code(code);
}
