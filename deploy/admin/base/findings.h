/* Prints what checks have found on stdout. Each finding is one line, and each problem says what to do. */
#pragma once

/* In the text of a problem, these begin a further line: with advice, or with a command for a shell. */
#define THEN "\n                 "
#define RUN THEN "Run: "
#define RUN_AS_ROOT THEN "Run as root: "

/* Returns the text as one word of a shell. Valid until the next call. */
const char *finding_word(const char *text);

/* Names the check to which the following findings belong. */
void findings_begin(const char *check_name);
/* The number of problems so far, in all checks. */
unsigned findings_problems(void);

/* Prints that this is in order. */
void finding_ok(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Prints something that the operator should know, but that is not a problem. */
void finding_warning(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Prints a problem. `section` is the page in deploy/docs, with an anchor, that explains it. */
void finding_problem(const char *section, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
