/* A block contains whole lines, and a pipe takes it completely or not at all. So the lines of
 * processes that share a pipe do not mix. An error, such as a full disk, counts as a stalled reader. */
#include "common/log_queue.h"

#include "common/clock.h"
#include "common/limits.h"

#include <errno.h>
#include <linux/limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RETRY_MS 1
#define STALLED_RETRY_MS 100

struct block {
    struct block *next;
    size_t length, written;
    char bytes[PIPE_BUF];
};

static struct {
    struct block *first, *last;
    size_t blocks_count;
    uint64_t progress_ms; /* of the last write, or when the first line began to wait */
    bool has_failed;      /* the last write */
    bool flushes_at_exit;
    struct log_totals totals;
} queue;

/* Returns how many bytes were written. */
static size_t write_now(const char *bytes, size_t length)
{
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&output, 1, 0) != 1)
        return 0;
    ssize_t count = TEMP_FAILURE_RETRY(write(STDERR_FILENO, bytes, length));
    queue.has_failed = count < 0 && errno != EAGAIN;
    if (count <= 0)
        return 0;
    queue.totals.written_bytes += (size_t)count;
    return (size_t)count;
}

static bool is_stalled(void)
{
    return queue.has_failed || clock_monotonic_ms() >= queue.progress_ms + LIMIT_LOG_STALL_MS;
}

static void flush_at_exit(void)
{
    uint64_t end_ms = clock_monotonic_ms() + LIMIT_LOG_EXIT_MS_MAX;
    do {
        (void)poll(NULL, 0, RETRY_MS);
        log_queue_flush();
    } while (log_queue_retry_ms() == RETRY_MS && clock_monotonic_ms() < end_ms);
}

static bool add_block(void)
{
    bool is_full = queue.blocks_count == LIMIT_LOG_QUEUE_BYTES_MAX / PIPE_BUF;
    struct block *block = is_full ? NULL : calloc(1, sizeof(*block));
    if (!block)
        return false;
    if (!queue.first)
        queue.progress_ms = clock_monotonic_ms();
    if (!queue.flushes_at_exit)
        queue.flushes_at_exit = !atexit(flush_at_exit);
    *(queue.first ? &queue.last->next : &queue.first) = block;
    queue.last = block;
    queue.blocks_count++;
    return true;
}

bool log_queue_add(const char *line, size_t length)
{
    size_t written = queue.first ? 0 : write_now(line, length), left = length - written;
    if (left && (!queue.first || queue.last->length + left > PIPE_BUF) && !add_block()) {
        queue.totals.added_bytes += written;
        queue.totals.lines_lost++;
        return false;
    }
    if (left) {
        memcpy(queue.last->bytes + queue.last->length, line + written, left);
        queue.last->length += left;
    }
    queue.totals.added_bytes += length;
    return true;
}

/* A terminal that is writable may have space for only one line. */
static bool write_first(bool is_terminal)
{
    struct block *block = queue.first;
    const char *rest = block->bytes + block->written;
    size_t length = block->length - block->written;
    const char *line_end = is_terminal ? memchr(rest, '\n', length) : NULL;
    size_t written = write_now(rest, line_end ? (size_t)(line_end - rest) + 1 : length);
    block->written += written;
    if (block->written == block->length) {
        queue.first = block->next;
        queue.blocks_count--;
        free(block);
    }
    return written > 0;
}

void log_queue_flush(void)
{
    bool is_terminal = queue.first && isatty(STDERR_FILENO);
    while (queue.first && write_first(is_terminal))
        queue.progress_ms = clock_monotonic_ms();
}

int log_queue_retry_ms(void)
{
    if (!queue.first)
        return -1;
    return is_stalled() ? STALLED_RETRY_MS : RETRY_MS;
}

bool log_queue_is_behind(void)
{
    return queue.blocks_count >= LIMIT_LOG_QUEUE_BYTES_SOFT / PIPE_BUF && !is_stalled();
}

const struct log_totals *log_queue_totals(void)
{
    return &queue.totals;
}
