/* Writes log lines to stderr, for example:
 *
 *   time=2026-01-31T12:00:00.123Z level=info daemon=raftd event=leader term=3
 *
 * The logger never blocks. Lines wait for the reader in log_queue.h. If that is full, they are
 * dropped, and the next line contains their number (lines_lost=N). Only the loop thread may log. */
#pragma once

/* Lines of the level LOGGER_AUDIT are written whatever the level is, and look like LOGGER_INFO. */
enum logger_level { LOGGER_AUDIT, LOGGER_ERROR, LOGGER_WARNING, LOGGER_INFO, LOGGER_DEBUG };

/* Sets the name of the daemon, which is not copied, and makes stderr non-blocking if it is a pipe.
 * The environment variable CONURE_LOG sets the level: error, warning, info (the default) or
 * debug. */
void logger_start(const char *daemon);

/* Writes a line. `event` is one word; `format` contains the fields as key=value and may be "". Text
 * fields need logger_quoted, or are JSON. Characters that terminals act on are escaped. If the line is too
 * long, its longest quoted values are cut, and LOGGER_CUT precedes its last field. */
#define LOGGER_CUT " cut=true"
void logger_event(enum logger_level level, const char *event, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Copies the text in double quotes, with control characters, quotes and backslashes escaped.
 * If it does not fit, it ends with "...". Returns `into`, so that the call can be an argument of
 * logger_event. */
const char *logger_quoted(char *into, unsigned long into_bytes, const char *text);

#define logger_audit(...) logger_event(LOGGER_AUDIT, "audit", __VA_ARGS__)
#define logger_error(event, ...) logger_event(LOGGER_ERROR, event, __VA_ARGS__)
#define logger_warning(event, ...) logger_event(LOGGER_WARNING, event, __VA_ARGS__)
#define logger_info(event, ...) logger_event(LOGGER_INFO, event, __VA_ARGS__)
#define logger_debug(event, ...) logger_event(LOGGER_DEBUG, event, __VA_ARGS__)
