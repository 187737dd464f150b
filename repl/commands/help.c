#include "repl/commands/help.h"

#include <stdio.h>
#include <string.h>

#define TEXT_COLUMN 23
#define COLUMNS_MAX 100u

void help_append_usage(const struct command *command, struct buffer *into)
{
    size_t name_bytes = strlen(command->name);
    int usage_width = name_bytes > 8 ? 28 - (int)name_bytes : 20;
    buffer_printf(into, "  %-8s %-*s  %s\n", command->name, usage_width, command->usage,
                  command->help);
}

/* Appends the names of the option, and `text` beside them in as many lines as it needs. */
static void append_option(const struct option_row *option, const char *text, struct buffer *into)
{
    char names[64];
    size_t line_begin = into->length;
    snprintf(names, sizeof(names), "%s%s%s %s", option->name, option->also ? ", " : "",
             option->also ? option->also : "", option->value ? option->value : "");
    buffer_printf(into, "  %-*s", TEXT_COLUMN - 3, names);
    while (*text) {
        size_t length = strcspn(text, " ");
        if (into->length - line_begin + length >= COLUMNS_MAX) {
            line_begin = into->length + 1;
            buffer_printf(into, "\n%*s", TEXT_COLUMN - 1, "");
        }
        buffer_printf(into, " %.*s", (int)length, text);
        text += length + (text[length] == ' ');
    }
    buffer_printf(into, "\n");
}

void help_append_command(const struct command *command, struct buffer *into)
{
    help_append_usage(command, into);
    if (command->options[0])
        buffer_printf(into, "\noptions:\n");
    for (unsigned i = 0; options_row(i); i++)
        if (word_is_listed(options_row(i)->name, command->options))
            append_option(options_row(i), options_row(i)->help, into);
    buffer_printf(
        into, "\n\"help options\" also shows the options for every command, such as --server.\n");
}

void help_append_users(const struct option_row *option, struct buffer *into)
{
    size_t begin = into->length;
    for (unsigned i = 0; command_row(i); i++)
        if (word_is_listed(option->name, command_row(i)->options))
            buffer_printf(into, "%s%s", into->length > begin ? ", " : "", command_row(i)->name);
}

void help_append_subjects(struct buffer *into)
{
    for (unsigned i = 0; command_row(i); i++) {
        const struct command *command = command_row(i), *next = command_row(i + 1);
        if (command->subject)
            buffer_printf(into, "  %-*s", TEXT_COLUMN - 2, command->subject);
        buffer_printf(into, "%s%s", command->name, next && !next->subject ? ", " : "\n");
    }
}

void help_append_options(const char *names, struct buffer *into)
{
    for (unsigned i = 0; options_row(i); i++) {
        if (names && !word_is_listed(options_row(i)->name, names))
            continue;
        struct buffer text = {0};
        help_append_users(options_row(i), &text);
        buffer_printf(&text, "%s%s", text.length ? ": " : "", options_row(i)->help);
        buffer_append(&text, "", 1);
        append_option(options_row(i), (const char *)text.bytes, into);
        buffer_free(&text);
    }
}
