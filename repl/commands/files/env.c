/* env runs a program with keys as its environment. Without --watch, the program replaces this process,
 * unless a script or a session has to continue. */
#include "repl/commands/functions.h"

#include "repl/client/child.h"
#include "repl/client/interrupt.h"
#include "repl/client/request.h"
#include "repl/commands/files/env_variables.h"
#include "repl/commands/files/folder_path.h"

#include <inttypes.h>
#include <sys/wait.h>

#define COMMAND_WORD 2u

/* Returns an exit code after an error was printed. */
static int make_variables(const struct follower *follower, struct env_variables *ret_variables)
{
    if (!env_variables_make(follower, ret_variables))
        return EXIT_CODE_FAILURE;
    if (ret_variables->text.length || follower->invocation->options->allows_empty)
        return EXIT_CODE_OK;
    env_variables_free(ret_variables);
    return FAIL(follower->invocation, follower->keys ? EXIT_CODE_FAILURE : EXIT_NOT_FOUND,
                "no %skey begins with \"%s\"; to run the program anyway, add --allow-empty",
                follower->keys ? "usable " : "", (const char *)follower->prefix.bytes);
}

/* Waits for an environment that differs and is valid. False: the program has ended, or is to end. */
static bool wait_for_change(struct follower *follower, struct env_variables *variables)
{
    while (!follower_next(follower)) {
        struct env_variables next;
        if (make_variables(follower, &next)) {
            (void)FAIL(follower->invocation, 0, "the program keeps its environment");
        } else if (env_variables_equal(&next, variables)) {
            env_variables_free(&next);
        } else {
            env_variables_free(variables);
            *variables = next;
            return !interrupt_requested;
        }
    }
    return false;
}

/* Returns the status of the last program. */
static int supervise(struct follower *follower, struct env_variables *variables)
{
    const struct invocation *invocation = follower->invocation;
    while (child_start(invocation, COMMAND_WORD, variables->all)) {
        if (!invocation->options->watch || !wait_for_change(follower, variables))
            return child_wait();
        (void)FAIL(invocation, 0, "revision %" PRIu64 ": restarting %s", follower->revision,
                   invocation->words[COMMAND_WORD].bytes);
        child_stop();
        (void)child_wait();
    }
    return -1;
}

static int run(struct follower *follower, struct env_variables *variables)
{
    const struct invocation *invocation = follower->invocation;
    if (!invocation->options->watch && !invocation->session->stdin_is_commands)
        child_exec(invocation, COMMAND_WORD, variables->all);
    child_catch(CHILD_SERVICE);
    int status = supervise(follower, variables), signal_number = child_release();
    if (status < 0) /* no program was running */
        status = signal_number ? W_EXITCODE(0, signal_number) : W_EXITCODE(126, 0);
    return child_end_like(invocation, status);
}

int command_env(const struct invocation *invocation)
{
    const struct word *word = &invocation->words[1];
    struct env_variables variables = {0};
    struct buffer prefix = {0};
    if (!word->length && !invocation->options->allows_empty)
        return FAIL(invocation, EXIT_CODE_USAGE, FOLLOWER_EMPTY_PREFIX);
    folder_path_append_prefix((struct bytes){(const uint8_t *)word->bytes, word->length}, &prefix);
    struct follower follower = {.invocation = invocation,
                                .prefix = {prefix.bytes, prefix.length},
                                .is_patient = invocation->options->watch};
    int exit_code = follower_next(&follower);
    if (!exit_code)
        exit_code = make_variables(&follower, &variables);
    if (!exit_code)
        exit_code = run(&follower, &variables);
    env_variables_free(&variables);
    follower_free(&follower);
    buffer_free(&prefix);
    return exit_code;
}
