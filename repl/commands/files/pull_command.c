#include "repl/commands/files/pull_command.h"

#include "common/clock.h"
#include "repl/client/child.h"
#include "repl/client/request.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_TIMED_OUT 124 /* as in timeout(1) */

/* False: the time is over. The end of the command interrupts the pause. */
static bool await_end(const struct invocation *invocation, const char *name)
{
    const struct options *options = invocation->options;
    uint64_t began_ms = clock_monotonic_ms(), report_ms = REPL_PULL_SLOW_MS;
    while (!child_has_ended()) {
        uint64_t ms = clock_monotonic_ms() - began_ms;
        if (options->command_timeout_ms && ms >= options->command_timeout_ms)
            return false;
        if (options->watch && ms >= report_ms) {
            (void)FAIL(invocation, 0, "%s has been running for %" PRIu64 " s; later changes wait%s",
                       name, ms / 1000,
                       options->command_timeout_ms ? "" : " (see --command-timeout)");
            report_ms = 2 * ms;
        }
        (void)request_pause();
    }
    return true;
}

static int run(const struct invocation *invocation, unsigned first, const char *name,
               char *const *environment)
{
    if (!child_start(invocation, first, environment))
        return EXIT_CODE_FAILURE;
    if (!await_end(invocation, name)) {
        (void)FAIL(invocation, 0, "%s has exceeded --command-timeout, and is stopped", name);
        child_stop();
        (void)child_wait();
        return EXIT_TIMED_OUT;
    }
    int status = child_wait();
    if (WIFSIGNALED(status))
        return FAIL(invocation, 128 + WTERMSIG(status), "%s was ended by signal %d", name,
                    WTERMSIG(status));
    if (WEXITSTATUS(status))
        return FAIL(invocation, WEXITSTATUS(status), "%s failed with exit code %d", name,
                    WEXITSTATUS(status));
    return EXIT_CODE_OK;
}

int pull_command_check(const struct invocation *invocation, const char *preview)
{
    const char *check = invocation->options->check;
    struct word words[] = {invocation->words[0],
                           {.bytes = "/bin/sh", .length = strlen("/bin/sh")},
                           {.bytes = "-c", .length = strlen("-c")},
                           {.bytes = check, .length = strlen(check)}};
    struct invocation shell = {invocation->session, invocation->options, words, 4};
    struct buffer variable = {0};
    size_t count = 0;
    while (environ[count])
        count++;
    char **environment = memory_new_zeroed(count + 2, sizeof(*environment));
    memcpy(environment, environ, count * sizeof(*environment));
    buffer_printf(&variable, PULL_COMMAND_VARIABLE "=%s%c", preview, '\0');
    environment[count] = (char *)variable.bytes; /* a shell takes the last one of a name */
    int exit_code = run(&shell, 1, "the check", environment);
    buffer_free(&variable);
    free(environment);
    return exit_code;
}

int pull_command_run(const struct invocation *invocation)
{
    if (invocation->words_count <= PULL_COMMAND_WORD)
        return EXIT_CODE_OK;
    return run(invocation, PULL_COMMAND_WORD, invocation->words[PULL_COMMAND_WORD].bytes, environ);
}
