#include "repl/client/session.h"

#include "common/progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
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
static void print_error(const char *text, bool is_red)
{
    struct buffer line = {0};
    buffer_printf(&line, "%s", is_red ? "\033[31m" : "");
    display_append_escaped_for(fileno(stderr), text, strlen(text), false, &line);
    buffer_printf(&line, "%s\n", is_red ? "\033[0m" : "");
    progress_end();
    (void)fflush(stdout);
    (void)!fwrite(line.bytes, 1, line.length, stderr);
    buffer_free(&line);
}

int session_fail(const struct session *session, const char *command, int exit_code,
                 const char *format, ...)
{
    struct buffer text = {};
    char *message;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&message, format, arguments) < 0)
        memory_fail(0);
    va_end(arguments);
    if (session->line_number)
        buffer_printf(&text, "conure-repl: line %lu: ", session->line_number);
    else if (!session->stdin_is_commands)
        buffer_printf(&text, "conure-repl: ");
    buffer_printf(&text, "%s%s%s%c", command ? command : "", command ? ": " : "", message, '\0');
    if (!session->is_muted)
        print_error((const char *)text.bytes,
                    session->display.error_in_colour && (exit_code || strstr(format, "warning: ")));
    buffer_free(&text);
    free(message);
    return exit_code;
}
