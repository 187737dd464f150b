#include "common/logger.h"

#include "common/clock.h"
#include "common/limits.h"
#include "common/log_queue.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static const char *const level_names[] = {"info", "error", "warning", "info", "debug"};

static struct {
    const char *daemon;
    enum logger_level level;
    uint64_t lines_lost_told;
} logger = {.daemon = "unnamed", .level = LOGGER_INFO};

void logger_start(const char *daemon)
{
    logger.daemon = daemon;
    const char *level = getenv("CONURE_LOG");
    for (unsigned i = LOGGER_ERROR; level && i < sizeof(level_names) / sizeof(*level_names); i++)
        if (!strcmp(level, level_names[i]))
            logger.level = (enum logger_level)i;
    struct stat status;
    int flags = fcntl(STDERR_FILENO, F_GETFL);
    if (flags >= 0 && !fstat(STDERR_FILENO, &status) && S_ISFIFO(status.st_mode))
        (void)fcntl(STDERR_FILENO, F_SETFL, flags | O_NONBLOCK);
}

static size_t logger_clip(int written, size_t space)
{
    if (written < 0)
        return 0;
    return (size_t)written < space ? (size_t)written : space - 1;
}

static size_t logger_write_head(char *line, size_t bytes, enum logger_level level,
                                const char *event)
{
    uint64_t now_ms = clock_wall_ms();
    time_t seconds = (time_t)(now_ms / 1000u);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    char when[32];
    strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%S", &parts);
    int written = snprintf(line, bytes, "time=%s.%03uZ level=%s daemon=%s event=%s", when,
                           (unsigned)(now_ms % 1000u), level_names[level], logger.daemon, event);
    size_t length = logger_clip(written, bytes);
    unsigned long long lost = log_queue_totals()->lines_lost - logger.lines_lost_told;
    if (lost)
        length += logger_clip(snprintf(line + length, bytes - length, " lines_lost=%llu", lost),
                              bytes - length);
    return length;
}

/* JSON strings may contain U+0080 to U+009F, but terminals execute them. Returns the new length. */
static size_t escape_c1_controls(char *line, size_t length, size_t space)
{
    for (char *at = line; (at = memchr(at, 0xc2, length - (size_t)(at - line))); at++) {
        size_t offset = (size_t)(at - line);
        if (offset + 1 == length || ((unsigned char)at[1] & 0xe0) != 0x80)
            continue;
        char escape[sizeof("\\u0080")];
        size_t bytes = (size_t)snprintf(escape, sizeof(escape), "\\u%04x", (unsigned char)at[1]);
        if (offset + bytes > space)
            return offset;
        length = length + bytes - 2 < space ? length + bytes - 2 : space;
        memmove(at + bytes, at + 2, length - offset - bytes);
        memcpy(at, escape, bytes);
    }
    return length;
}

void logger_event(enum logger_level level, const char *event, const char *format, ...)
{
    if (level > logger.level)
        return;
    char line[LIMIT_LOG_LINE_BYTES_MAX];
    size_t space = sizeof(line) - 1; /* for the newline */
    size_t length = logger_write_head(line, space, level, event);
    if (format[0] && length + 1 < space) {
        line[length++] = ' ';
        va_list arguments;
        va_start(arguments, format);
        length += logger_clip(vsnprintf(line + length, space - length, format, arguments),
                              space - length);
        va_end(arguments);
    }
    length = escape_c1_controls(line, length, space);
    line[length++] = '\n';
    if (log_queue_add(line, length))
        logger.lines_lost_told = log_queue_totals()->lines_lost;
}

const char *logger_quoted(char *into, unsigned long into_bytes, const char *text)
{
    static const char digits[] = "0123456789abcdef";
    unsigned long at = 0;
    into[at++] = '"';
    for (; *text && at + 6 < into_bytes; text++) {
        unsigned char byte = (unsigned char)*text;
        if (byte == '"' || byte == '\\') {
            into[at++] = '\\';
            into[at++] = (char)byte;
        } else if (byte < 0x20 || byte == 0x7f) {
            into[at++] = '\\';
            into[at++] = 'x';
            into[at++] = digits[byte >> 4];
            into[at++] = digits[byte & 15];
        } else {
            into[at++] = (char)byte;
        }
    }
    into[at++] = '"';
    into[at] = '\0';
    return into;
}
