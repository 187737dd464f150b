/* Runs commands. One table in command.c describes them all; the accepted options, help,
 * completion and the suggestions for unknown commands are derived from it. */
#pragma once

#include "repl/client/session.h"

struct command {
    const char *name;
    const char *usage; /* the operands; completion recognizes FILE and DIR */
    const char *help;
    const char *options; /* their names, with spaces between them; not the general ones */
    unsigned operands_min, operands_max;
    int (*fn)(const struct invocation *invocation);
    bool takes_key;      /* KEY, PREFIX, FROM and TO in `usage` are keys */
    bool changes;        /* keys, or something else that is stored */
    const char *actions; /* what ACTION in `usage` can be; for help, its other topics */
    const char *subject; /* the heading in the help; NULL: that of the previous row */
};

/* The row with this index, or NULL after the last one. */
const struct command *command_row(unsigned index);

/* The command with this name or alias, or NULL. */
const struct command *command_find(const struct word *typed);

bool command_accepts(const struct command *command, const struct option_row *option);

/* Finds the command, checks the number of operands and the options, and runs it. Errors have been
 * printed. Returns the exit code. */
int command_run(const struct invocation *invocation);

/* Runs a line of a script or a terminal. An empty line and one that begins with # do nothing.
 * Returns the exit code, and stores it in the session if it is not 0. */
int command_run_line(struct session *session, const char *line, size_t length);
