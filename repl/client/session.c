#include "repl/client/session.h"

#include "common/progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int session_open(struct session *session, const struct options *options)
{
    *session = (struct session){.options = *options, .display = display_of_process()};
    return client_open(&session->client, &options->tls);
}

void session_close(struct session *session)
{
    client_close(&session->client);
    word_list_free(&session->words);
}

bool session_is_dash(const struct invocation *invocation, unsigned i)
{
    return i < invocation->words_count && !invocation->words[i].quoted &&
           word_is(&invocation->words[i], "-");
}

/* Escapes control characters, because the text may come from a server. */
static void print_error(const struct session *session, const char *text)
{
    struct buffer line = {0};
    buffer_printf(&line, "%s", session->display.error_in_colour ? "\033[31m" : "");
    display_append_escaped_for(fileno(stderr), text, strlen(text), false, &line);
    buffer_printf(&line, "%s\n", session->display.error_in_colour ? "\033[0m" : "");
    progress_end();
    (void)fflush(stdout);
    (void)!fwrite(line.bytes, 1, line.length, stderr);
    buffer_free(&line);
}

int session_fail(const struct session *session, const char *command, int exit_code,
                 const char *format, ...)
{
    char text[2 * ERROR_TEXT_BYTES + 8 * LIMIT_KEY_BYTES_CAP]; /* a quoted key fits twice */
    size_t at = 0;
    va_list arguments;
    if (session->line_number)
        at = (size_t)snprintf(text, sizeof(text), "conure-repl: line %lu: ", session->line_number);
    else if (!session->stdin_is_commands)
        at = (size_t)snprintf(text, sizeof(text), "conure-repl: ");
    if (command)
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%s: ", command);
    va_start(arguments, format);
    (void)vsnprintf(text + at, sizeof(text) - at, format, arguments);
    va_end(arguments);
    if (!session->is_muted)
        print_error(session, text);
    return exit_code;
}
