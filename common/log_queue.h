/* The lines that stderr has not taken yet. Writing never blocks: what a pipe, socket or file cannot
 * take now waits here, up to LIMIT_LOG_QUEUE_BYTES_MAX, and the event loop tries again. At its exit,
 * a process waits for a reader that is not stalled. Only the loop thread may use the queue. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Since the start of the process. */
struct log_totals {
    uint64_t added_bytes, written_bytes;
    uint64_t lines_lost;
};

/* The line ends with a newline and has at most PIPE_BUF bytes. false: it is lost. */
bool log_queue_add(const char *line, size_t length);
/* Writes what stderr takes. */
void log_queue_flush(void);
/* The time until the next flush is due; -1: nothing waits. */
int log_queue_retry_ms(void);
/* Whether the reader is behind, but still reads. Work that logs much should then wait. */
bool log_queue_is_behind(void);
const struct log_totals *log_queue_totals(void);
