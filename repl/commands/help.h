/* The help texts that are derived from the tables of commands and options. */
#pragma once

#include "repl/commands/command.h"

/* Wraps `text` with usage_wrap at the width of the terminal, and returns `text`. The texts of the other
 * functions need that. */
struct buffer *help_wrap(struct buffer *text);

/* Appends the environment variables that the shell reads or sets. */
void help_append_variables(struct buffer *into);

/* Appends the line of a command in the list of all commands. */
void help_append_usage(const struct command *command, struct buffer *into);

/* Appends the same, the paragraphs of help_texts.h, and the options of this command. */
void help_append_command(const struct command *command, struct buffer *into);

/* Appends a line for each subject, with the names of its commands. */
void help_append_subjects(struct buffer *into);

/* Appends the help for a terminal, which fits on 80 by 24 with the command and the next prompt. */
void help_append_overview(struct buffer *into);

/* Appends the list of what else `help` can show. */
void help_append_topics(struct buffer *into);

/* Appends the options with these names, which have spaces between them. */
void help_append_options(const char *names, struct buffer *into);

/* Appends the options of all commands, and then the others with the commands that accept them. */
void help_append_all_options(struct buffer *into);

/* Appends the names of the commands that list the option, with commas between them. */
void help_append_users(const struct option_row *option, struct buffer *into);
