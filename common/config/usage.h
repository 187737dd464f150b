/* Prints the help of the programs. deploy/man/generate.py reads that output to make the man pages and
 * the manual's references, so a help text consists of these blocks, with empty lines between them:
 *
 *   paragraph   one line of any length, in which "quotes" mark what the user types
 *   table       an optional "title:", and rows of the form "  NAME  <tab>meaning"
 *   example     lines that begin with four spaces, and fit without wrapping */
#pragma once

#include "common/buffer.h"
#include "common/config/config.h"

constexpr size_t USAGE_COLUMNS = 80;

/* Appends `text` with its lines broken between words. A tab marks the column in which a line
 * continues. */
void usage_wrap(const char *text, size_t width, struct buffer *into);

/* These print to standard output, wrapped at USAGE_COLUMNS, and return the exit code. A flag
 * whose help is nullptr is not listed. */
int usage_print(const char *text);
int usage_print_program(const struct config_program *program);
int usage_print_settings(void);
