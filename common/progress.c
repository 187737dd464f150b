#include "common/progress.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define QUIET_MS 1000u
#define INTERVAL_MS 200u
#define COLUMNS_MAX 80u

static uint64_t due_ms; /* 0: no work has begun */
static int shown;       /* the number of columns that the line takes */

/* The coarse clock needs no system call on any machine. */
static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* A background job must not write over the prompt. */
static bool owns_terminal(void)
{
    return isatty(STDERR_FILENO) &&
           (tcgetpgrp(STDERR_FILENO) < 0 || tcgetpgrp(STDERR_FILENO) == getpgrp());
}

bool progress_is_due(void)
{
    uint64_t time_ms = now_ms();
    if (!due_ms)
        due_ms = time_ms + QUIET_MS;
    else if (time_ms >= due_ms && !owns_terminal())
        due_ms = time_ms + INTERVAL_MS;
    return time_ms >= due_ms;
}

/* The last column stays empty, because some terminals wrap after it. Blanks erase a longer line
 * also on a terminal without escape sequences. */
void progress_show(const char *format, ...)
{
    if (!progress_is_due())
        return;
    char text[COLUMNS_MAX];
    struct winsize size = {0};
    va_list arguments;
    (void)ioctl(STDERR_FILENO, TIOCGWINSZ, &size);
    int room = (size.ws_col && size.ws_col < COLUMNS_MAX ? size.ws_col : (int)COLUMNS_MAX) - 1;
    va_start(arguments, format);
    (void)vsnprintf(text, (size_t)room + 1, format, arguments);
    va_end(arguments);
    for (char *at = text; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    shown = fprintf(stderr, "\r%-*s", shown < room ? shown : room, text) - 1;
    due_ms = now_ms() + INTERVAL_MS;
}

void progress_count(const char *what, uint64_t done, uint64_t total)
{
    if (total)
        progress_show("%" PRIu64 " of %" PRIu64 " %s", done, total, what);
    else
        progress_show("%" PRIu64 " %s", done, what);
}

void progress_end(void)
{
    if (shown > 0 && owns_terminal())
        (void)fprintf(stderr, "\r%*s\r", shown, "");
    shown = 0;
    due_ms = 0;
}
