#include "repl/client/question.h"

#include "common/progress.h"
#include "repl/client/interrupt.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <termios.h>
#include <unistd.h>

/* A script may have a terminal that nobody watches, and nothing tells it apart from a person. */
#define ANSWER_S 30
/* A terminal keeps no longer line, so one read takes a whole answer, and nothing after it. */
#define TERMINAL_LINE_BYTES 4096u

/* A background job would be stopped if it read from the terminal or changed its settings. */
static bool is_background(void)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return foreground > 0 && foreground != getpgrp();
}

/* Consumes nothing. An incomplete line shows only while line editing is off. That switch would join
 * complete lines, so they are looked for first. */
static bool has_input(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    struct termios settings;
    if (poll(&input, 1, 0) > 0 || tcgetattr(STDIN_FILENO, &settings))
        return true;
    struct termios unedited = settings;
    unedited.c_lflag &= ~(tcflag_t)ICANON;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &unedited);
    bool is_found = poll(&input, 1, 0) > 0;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &settings);
    return is_found;
}

/* True if an answer can be read, even one without its Enter. The seconds are counted one by one, so
 * that the time after Ctrl-Z is left out. */
static bool wait_for_answer(bool is_asked, bool has_limit)
{
    for (int left = ANSWER_S; left > 0 && !interrupt_requested;) {
        struct pollfd input = {.fd = is_asked && !is_background() ? STDIN_FILENO : -1,
                               .events = POLLIN};
        int count = poll(&input, 1, 1000);
        if (count > 0 && !is_background())
            return true;
        left -= has_limit && count == 0;
    }
    return is_asked && !interrupt_requested && !is_background() && has_input();
}

static bool answer_is_yes(void)
{
    char answer[TERMINAL_LINE_BYTES + 1] = "";
    if (read(STDIN_FILENO, answer, TERMINAL_LINE_BYTES) <= 0 || !strchr(answer, '\n'))
        (void)fputc('\n', stderr);
    answer[strcspn(answer, "\r\n")] = '\0';
    return !strcasecmp(answer, "y") || !strcasecmp(answer, "yes");
}

/* Input that precedes the question is meant for its next reader. It cannot be put back, so no answer
 * can be read after it. */
int question_ask(const struct invocation *invocation, bool *ret_is_confirmed)
{
    *ret_is_confirmed = invocation->options->yes;
    if (invocation->options->yes || invocation->options->dry_run || !isatty(STDOUT_FILENO) ||
        !isatty(STDERR_FILENO) || tcgetpgrp(STDIN_FILENO) != getpgrp())
        return EXIT_CODE_OK;
    progress_end();
    bool is_asked = !invocation->session->is_typed_ahead && !has_input();
    bool has_limit = !is_asked || !invocation->session->stdin_is_commands;
    if (has_limit)
        (void)fprintf(stderr, "%s this goes on in %d s.\n",
                      is_asked ? "Without an answer," : "Input was typed ahead, so", ANSWER_S);
    (void)fputs(is_asked ? "Go on? [y/N] " : "Ctrl-C cancels it. ", stderr);
    bool is_answered = wait_for_answer(is_asked, has_limit);
    if (!is_answered)
        (void)fputc('\n', stderr);
    *ret_is_confirmed = is_answered && answer_is_yes();
    if (is_answered ? *ret_is_confirmed : !interrupt_requested)
        return EXIT_CODE_OK;
    return FAIL(invocation, EXIT_CODE_FAILURE, "cancelled; nothing was changed");
}
