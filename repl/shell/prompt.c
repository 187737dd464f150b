/* libedit's own reader drops bytes that are not valid characters in the locale. Therefore the
 * prompt reads the terminal itself (prompt_read). */
#include "repl/shell/prompt.h"

#include "repl/client/interrupt.h"
#include "repl/commands/command.h"
#include "repl/shell/characters.h"
#include "repl/shell/complete.h"
#include "repl/shell/history.h"

#include <errno.h>
#include <histedit.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct prompt {
    struct session *session;
    EditLine *editor;
    struct history_file history;
    char typed[MB_LEN_MAX]; /* bytes of an incomplete character */
    size_t typed_length;
};

static void prompt_on_interrupt(int signal_number)
{
    (void)signal_number;
    interrupt_requested = 1;
}

/* Only interrupts the wait for a key. */
static void prompt_on_wake(int signal_number)
{
    (void)signal_number;
}

static char *prompt_text(EditLine *editor)
{
    static char text[] = "conure> ";
    (void)editor;
    return text;
}

/* The row of the terminal in which this character of the line is, from 0. */
static size_t prompt_row(EditLine *editor, const wchar_t *character)
{
    size_t width = strlen(prompt_text(editor));
    for (const wchar_t *at = el_wline(editor)->buffer; at < character; at++)
        width += (size_t)abs(wcwidth(*at));
    return width / display_size().columns;
}

/* Prints text below the line that is being edited, and then that line again. */
static void prompt_print(EditLine *editor, const struct buffer *text)
{
    const LineInfoW *info = el_wline(editor);
    size_t last = prompt_row(editor, info->lastchar);
    for (size_t row = prompt_row(editor, info->cursor); row <= last; row++)
        (void)putchar('\n');
    (void)display_write(text);
    (void)el_set(editor, EL_REFRESH);
}

/* Called when Tab is pressed. */
static unsigned char prompt_complete(EditLine *editor, int key)
{
    struct prompt *prompt = NULL;
    struct buffer line = {0}, rest = {0}, characters = {0}, listing = {0};
    const LineInfoW *info = el_wline(editor);
    (void)key;
    (void)el_get(editor, EL_CLIENTDATA, &prompt);
    characters_to_bytes(info->buffer, (size_t)(info->cursor - info->buffer), &line);
    bool found = complete(prompt->session, (const char *)line.bytes, line.length, &rest, &listing);
    characters_from_bytes((const char *)rest.bytes, rest.length, &characters);
    found = found && el_winsertstr(editor, (const wchar_t *)(void *)characters.bytes) == 0;
    if (listing.length) {
        prompt_print(editor, &listing);
        found = true;
    }
    buffer_free(&listing);
    buffer_free(&line);
    buffer_free(&rest);
    buffer_free(&characters);
    return found ? CC_REFRESH : CC_ERROR;
}

/* Called when the window has a new size or the shell continues after Ctrl-Z. libedit itself handles
 * only the first of these signals in a line. */
static void prompt_refresh(EditLine *editor)
{
    (void)el_set(editor, EL_PREP_TERM, 1);
    el_resize(editor);
    (void)el_set(editor, EL_REFRESH);
}

/* Reads one byte from the terminal. Returns 1, 0 at the end of input, or -1 on an error or
 * Ctrl-C. */
static int prompt_read_byte(EditLine *editor, char *ret_byte)
{
    struct pollfd terminal = {.fd = STDIN_FILENO, .events = POLLIN};
    while (poll(&terminal, 1, -1) < 0) {
        if (errno != EINTR || interrupt_requested)
            return -1;
        prompt_refresh(editor);
    }
    return (int)read(STDIN_FILENO, ret_byte, 1);
}

/* Reads the next character for libedit. Returns the same as prompt_read_byte. */
static int prompt_read(EditLine *editor, wchar_t *ret_character)
{
    struct prompt *prompt = NULL;
    size_t taken = 0;
    (void)el_get(editor, EL_CLIENTDATA, &prompt);
    for (;;) {
        if (prompt->typed_length > 0)
            taken = characters_read(prompt->typed, prompt->typed_length, ret_character);
        if (taken > 0)
            break;
        int code = prompt_read_byte(editor, &prompt->typed[prompt->typed_length]);
        if (code != 1)
            return code;
        prompt->typed_length++;
    }
    prompt->typed_length -= taken;
    memmove(prompt->typed, prompt->typed + taken, prompt->typed_length);
    return 1;
}

static bool prompt_open(struct prompt *prompt)
{
    EditLine *editor = prompt->editor = el_init("conure-repl", stdin, stdout, stderr);
    if (!editor)
        return false;
    history_open(&prompt->history);
    (void)el_set(editor, EL_CLIENTDATA, prompt);
    (void)el_set(editor, EL_GETCFN, prompt_read);
    (void)el_set(editor, EL_PROMPT, prompt_text);
    (void)el_set(editor, EL_EDITOR, "emacs");
    (void)el_set(editor, EL_SIGNAL, 1); /* handles resizing and Ctrl-Z */
    if (prompt->history.history)
        (void)el_wset(editor, EL_HIST, history_event, prompt->history.history);
    /* el_set() would leak its copies of the two strings. */
    (void)el_wset(editor, EL_ADDFN, L"complete", L"complete a command or a key", prompt_complete);
    (void)el_set(editor, EL_BIND, "^I", "complete", NULL);
    (void)el_source(editor, NULL); /* ~/.editrc */
    return true;
}

/* Reads and runs one line. False at the end of input and after `exit`. */
static bool prompt_run_line(struct prompt *prompt)
{
    struct buffer line = {0};
    int count = 0;
    interrupt_requested = 0;
    const wchar_t *characters = el_wgets(prompt->editor, &count);
    if (!characters || count <= 0) {
        (void)putchar('\n');
        if (!(count < 0 && errno == EINTR) && !interrupt_requested)
            return false;
        el_reset(prompt->editor);
        return true;
    }
    characters_to_bytes(characters, (size_t)count - (characters[count - 1] == L'\n'), &line);
    buffer_append(&line, "", 1);
    history_add(&prompt->history, (const char *)line.bytes);
    (void)command_run_line(prompt->session, (const char *)line.bytes, line.length - 1);
    buffer_free(&line);
    return !prompt->session->exit_requested;
}

int prompt_run(struct session *session)
{
    struct sigaction interrupt = {.sa_handler = prompt_on_interrupt}; /* no SA_RESTART */
    struct sigaction wake = {.sa_handler = prompt_on_wake, .sa_flags = SA_RESTART};
    struct prompt prompt = {.session = session};
    session->stdin_is_commands = true;
    (void)sigaction(SIGINT, &interrupt, NULL);
    (void)sigaction(SIGWINCH, &wake, NULL);
    (void)sigaction(SIGCONT, &wake, NULL);
    if (!prompt_open(&prompt))
        return session_fail(session, NULL, EXIT_CODE_FAILURE,
                            "cannot set up line editing on this terminal");
    while (prompt_run_line(&prompt))
        ;
    history_close(&prompt.history);
    el_end(prompt.editor);
    return EXIT_CODE_OK;
}
