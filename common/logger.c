#include "common/logger.h"

#include "common/clock.h"
#include "common/limits.h"
#include "common/log_queue.h"
#include "common/text.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* The fields before they are cut. Two keys of which each byte is escaped fit. */
#define FIELDS_BYTES_MAX (16 * LIMIT_KEY_BYTES_CAP)
/* The first limit for the quoted values of a line that is too long, and the last one. Each is half of
 * the one before, and a multiple of four, so that base64 remains valid. */
#define VALUE_BYTES_FIRST 1536u
#define VALUE_BYTES_LAST 12u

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

/* A character or an escape sequence, and how the log spells it. */
struct piece {
    size_t taken, length;
    char text[sizeof("\\u0080")];
};

static struct piece next_piece(const uint8_t *at, size_t left)
{
    struct piece piece = {.taken = *at < 0x80 ? 1 : utf8_length(at, left)};
    unsigned control = utf8_terminal_control(at, left);
    if (*at == '\\' && left > 1 && at[1] < 0x80)
        piece.taken = MIN(left, at[1] == 'u' ? 6u : at[1] == 'x' ? 4u : 2u);
    if (control || !piece.taken) {
        piece.length = (size_t)snprintf(piece.text, sizeof(piece.text),
                                        control ? "\\u%04x" : "\\x%02x", control ? control : *at);
        piece.taken = MAX(piece.taken, 1);
    } else {
        memcpy(piece.text, at, piece.length = piece.taken);
    }
    return piece;
}

/* Appends the fields, with at most `value_max` bytes of each quoted value. The mark precedes the last
 * field, so that a line can end with a JSON object. false: only a part fits. */
static bool append_fields(char *line, size_t *length, struct bytes fields, size_t value_max)
{
    size_t mark = sizeof(LOGGER_CUT) - 1, last_field = *length, value_bytes = 0;
    bool is_quoted = false, is_cut = false;
    struct piece piece;
    for (size_t at = 0; at < fields.length; at += piece.taken) {
        piece = next_piece(fields.bytes + at, fields.length - at);
        is_quoted ^= piece.text[0] == '"';
        value_bytes = is_quoted && piece.text[0] != '"' ? value_bytes + piece.length : 0;
        is_cut |= value_bytes > value_max;
        if (value_bytes > value_max)
            continue;
        if (*length + piece.length + mark >= LIMIT_LOG_LINE_BYTES_MAX)
            return false;
        last_field = !is_quoted && piece.text[0] == ' ' ? *length : last_field;
        memcpy(line + *length, piece.text, piece.length);
        *length += piece.length;
    }
    if (is_cut && memcmp(line + last_field - mark, LOGGER_CUT, mark) != 0) {
        memmove(line + last_field + mark, line + last_field, *length - last_field);
        memcpy(line + last_field, LOGGER_CUT, mark);
        *length += mark;
    }
    return true;
}

void logger_event(enum logger_level level, const char *event, const char *format, ...)
{
    if (level > logger.level)
        return;
    static char text[FIELDS_BYTES_MAX] = " ";
    char line[LIMIT_LOG_LINE_BYTES_MAX];
    size_t head = logger_write_head(line, sizeof(line) - 1, level, event), length = head;
    va_list arguments;
    va_start(arguments, format);
    int written = vsnprintf(text + 1, sizeof(text) - 1, format, arguments);
    va_end(arguments);
    struct bytes fields = {(const uint8_t *)text,
                           format[0] ? 1 + logger_clip(written, sizeof(text) - 1) : 0};
    for (size_t most = SIZE_MAX;
         !append_fields(line, &length, fields, most) && most > VALUE_BYTES_LAST;
         most = MIN(most / 2, VALUE_BYTES_FIRST))
        length = head;
    line[length++] = '\n';
    if (log_queue_add(line, length))
        logger.lines_lost_told = log_queue_totals()->lines_lost;
}

const char *logger_quoted(char *into, unsigned long into_bytes, const char *text)
{
    static const char digits[] = "0123456789abcdef";
    unsigned long at = 0, cut = 1;
    into[at++] = '"';
    for (; *text && at + 6 < into_bytes; text++) {
        unsigned char byte = (unsigned char)*text;
        cut = (byte & 0xc0) == 0x80 ? cut : at;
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
    if (*text)
        at = (unsigned long)(stpcpy(into + cut, "...") - into);
    into[at++] = '"';
    into[at] = '\0';
    return into;
}
