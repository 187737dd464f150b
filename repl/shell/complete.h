/* Completion with the Tab key. */
#pragma once

#include "repl/client/session.h"

/* Appends to `rest` what Tab adds to the line: the longest text that all candidates have in common
 * after the cursor, escaped, and a space if there is only one candidate. Candidates are commands,
 * their options and actions, and keys, which are requested for at most REPL_COMPLETE_MS_MAX.
 * False if there is nothing to add; `listing` then gets the candidates, if there are any, as lines
 * that fit the terminal. Words with open quotes are not completed. */
bool complete(struct session *session, const char *line, size_t length, struct buffer *rest,
              struct buffer *listing);

/* The same for bash and zsh: `line` begins with the name of the program. Appends one line for each
 * candidate, with the bytes that it adds to the last word. */
void complete_for_shell(const struct options *defaults, const char *line, struct buffer *lines);
