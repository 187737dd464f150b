#include "repl/client/question.h"

#include "common/progress.h"
#include "repl/client/interrupt.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

/* A script may have a terminal that nobody watches, and nothing tells it apart from a person. */
#define ANSWER_S 30
/* A terminal keeps no longer line, so one read takes a whole answer, and nothing after it. */
#define TERMINAL_LINE_BYTES 4096u
#define ANSWER_BYTES_MAX 4 /* "yes" and Enter; "exit" at the end of a script is longer */

enum input { INPUT_NONE, INPUT_ANSWER, INPUT_OTHER };

/* A background job would be stopped if it read from the terminal or changed its settings. */
static bool is_background(void)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return foreground > 0 && foreground != getpgrp();
}

/* Input cannot be put back, so only its length shows whether it is an answer. */
static enum input measure_input(int answer_bytes_min)
{
    int bytes = 0;
    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) <= 0)
        return INPUT_NONE;
    (void)ioctl(STDIN_FILENO, FIONREAD, &bytes);
    return bytes >= answer_bytes_min && bytes <= ANSWER_BYTES_MAX ? INPUT_ANSWER : INPUT_OTHER;
}

/* Consumes nothing. An incomplete line shows only while line editing is off. That switch would join
 * complete lines, so they are looked for first. An empty one is no answer. */
static enum input waiting_input(void)
{
    struct termios settings;
    enum input input = measure_input(2);
    if (input != INPUT_NONE)
        return input;
    if (tcgetattr(STDIN_FILENO, &settings))
        return INPUT_OTHER;
    struct termios unedited = settings;
    unedited.c_lflag &= ~(tcflag_t)ICANON;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &unedited);
    input = measure_input(1);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &settings);
    return input;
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
    return is_asked && !interrupt_requested && !is_background() && waiting_input() != INPUT_NONE;
}

static bool answer_is_yes(void)
{
    char answer[TERMINAL_LINE_BYTES + 1] = "";
    if (read(STDIN_FILENO, answer, TERMINAL_LINE_BYTES) <= 0 || !strchr(answer, '\n'))
        (void)fputc('\n', stderr);
    answer[strcspn(answer, "\r\n")] = '\0';
    return !strcasecmp(answer, "y") || !strcasecmp(answer, "yes");
}

/* Longer input that precedes the question is meant for its next reader, so no answer can be read
 * after it. */
int question_ask(const struct invocation *invocation, bool *ret_is_confirmed)
{
    *ret_is_confirmed = invocation->options->yes;
    if (invocation->options->yes || invocation->options->dry_run || !isatty(STDOUT_FILENO) ||
        !isatty(STDERR_FILENO) || tcgetpgrp(STDIN_FILENO) != getpgrp())
        return EXIT_CODE_OK;
    progress_end();
    enum input input = waiting_input();
    bool is_asked =
        input == INPUT_ANSWER || (input == INPUT_NONE && !invocation->session->is_typed_ahead);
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
