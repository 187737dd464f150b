/* The progress line of a command that can take minutes. It is shown only if stderr is a terminal,
 * and only once the work has lasted a second, so scripts and short runs get no output. Calls are
 * cheap enough for each record. For one thread, and not for daemons. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Whether progress_show would write now, for a caller whose figures are costly. */
bool progress_is_due(void);
/* Replaces the line. The text is cut to the width of the terminal, and limited to ASCII. */
void progress_show(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* As in "5 of 9 keys restored". `total` is 0 if it is unknown. */
void progress_count(const char *what, uint64_t done, uint64_t total);
/* Erases the line, and must precede any other output. Later work begins quietly again. */
void progress_end(void);
