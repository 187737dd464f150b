/* The paragraphs of the help: what a user must know about a command beyond its line in the table of
 * commands, and the topics that concern several commands. deploy/man/generate.py makes the man page
 * and the manual's reference from them. Their syntax is that of common/config/usage.h. */
#pragma once

#include "repl/client/word.h"

/* These return a text without a final newline, or nullptr if there is none. */
const char *help_texts_of_command(const char *name);
const char *help_texts_of_topic(const struct word *name);
