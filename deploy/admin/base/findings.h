/* Prints what checks have found on stdout. Each finding is one line, and each problem says what to do. */
#pragma once

#include "common/error.h"

#include <stddef.h>

/* In the text of a problem, these begin a further line: with advice, or with a command for a shell. */
#define THEN "\n                 "
#define RUN THEN "Run: "
#define RUN_AS_ROOT THEN "Run as root: "
#define finding_word error_word /* an argument of such a command */

/* Names the check to which the following findings belong. */
void findings_begin(const char *check_name);
/* Until the next check begins, problems are printed as warnings with this further line, and not counted. */
void findings_only_warn(const char *line);
/* The number of problems so far, in all checks. */
unsigned findings_problems(void);

/* Something is in order; the operator should know something; there is a problem. `section` is the page in
 * deploy/docs, with an anchor, that explains it. */
#define finding_ok(...) finding_print('+', NULL, __VA_ARGS__)
#define finding_warning(...) finding_print('!', NULL, __VA_ARGS__)
#define finding_problem(section, ...) finding_print('-', section, __VA_ARGS__)
void finding_print(char mark, const char *section, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
