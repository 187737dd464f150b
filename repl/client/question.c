#include "repl/client/question.h"

#include "common/progress.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* A terminal keeps no longer line, so one read takes a whole answer, and nothing after it. */
constexpr size_t TERMINAL_LINE_BYTES = 4096;

/* A background job would be stopped if it read from the terminal. Input that is already waiting was typed
 * before the warning, so it is meant for another reader. */
static bool can_ask(void)
{
    return isatty(STDERR_FILENO) && tcgetpgrp(STDIN_FILENO) == getpgrp() &&
           !poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0);
}

/* Prints the question. Ctrl-C must end the wait even if it arrives before that begins. */
static bool await_answer(void)
{
    sigset_t interrupt, former;
    (void)sigemptyset(&interrupt);
    (void)sigaddset(&interrupt, SIGINT);
    (void)pthread_sigmask(SIG_BLOCK, &interrupt, &former);
    (void)fputs("Go on? [y/N] ", stderr);
    int ready = ppoll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, nullptr, &former);
    (void)pthread_sigmask(SIG_SETMASK, &former, nullptr);
    return ready > 0;
}

static bool answer_is_yes(void)
{
    char answer[TERMINAL_LINE_BYTES + 1] = "";
    if (!await_answer() || read(STDIN_FILENO, answer, TERMINAL_LINE_BYTES) <= 0 ||
        !strchr(answer, '\n'))
        (void)fputc('\n', stderr);
    answer[strcspn(answer, "\r\n")] = '\0';
    return !strcasecmp(answer, "y") || !strcasecmp(answer, "yes");
}

bool question_is_settled(const struct invocation *invocation)
{
    return invocation->options->yes || invocation->options->dry_run;
}

int question_ask(const struct invocation *invocation)
{
    if (question_is_settled(invocation))
        return EXIT_CODE_OK;
    if (!can_ask())
        return FAIL(invocation, EXIT_CODE_FAILURE, "refused; to go on anyway, add --yes");
    progress_end();
    return answer_is_yes() ? EXIT_CODE_OK : FAIL(invocation, EXIT_CODE_FAILURE, "cancelled");
}
