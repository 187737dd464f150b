/* Removing entries: from the end if the leader has different ones (truncating), and from the
 * beginning when storaged has stored them (compacting). */
#include "raftd/disk/log_private.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define TRUNCATED_PATH "raft/truncated.log" /* not the name of a segment, so a start ignores it */

/* With less free space, removed segments are deleted at once. */
#define RECYCLING_FREE_BYTES_MIN (1ull << 30)
/* They are deleted when no segment was removed for this time: there is no load any more. */
#define QUIET_MS 60000u

/* ---- truncating ---- */

static int segment_remove_newest(struct log *log)
{
    int code = file_unlink("log.truncate", log->newest->path);
    if (!code)
        code = file_sync_directory("log.truncate", "raft");
    log_forget_newest(log);
    return code;
}

/* Replaces the file by a copy of its beginning. If the removed records were only overwritten one by
 * one, a crash in between would leave some of them. They would say that missing entries were
 * durable, which looks like damage (record.h). */
static int segment_rewrite(struct segment *segment, uint64_t bytes_kept)
{
    uint8_t *bytes = memory_new(bytes_kept);
    int fd = -1;
    int code = file_read_at("log.truncate", segment->fd, bytes, bytes_kept, 0);
    if (!code)
        code = segment_prepare(TRUNCATED_PATH, segment->file_bytes);
    if (!code)
        code = file_open("log.truncate", TRUNCATED_PATH, O_RDWR, 0, &fd);
    if (!code)
        code = file_write_at("log.truncate", fd, bytes, bytes_kept, 0);
    if (!code)
        code = file_sync("log.truncate", fd);
    if (!code)
        code = file_rename("log.truncate", TRUNCATED_PATH, segment->path);
    if (!code)
        code = file_sync_directory("log.truncate", "raft");
    free(bytes);
    if (code)
        return code;
    file_close(segment->fd);
    segment->fd = fd;
    return 0;
}

static int segment_truncate(struct segment *segment, uint64_t index)
{
    uint64_t bytes_kept =
        index <= segment->last_index ? segment_offset(segment, index) : segment->used_bytes;
    uint32_t crc = segment->header.crc;
    if (index > segment->header.first_index) {
        uint8_t header[RECORD_HEADER_BYTES];
        int code = file_read_at("log.truncate", segment->fd, header, sizeof(header),
                                segment_offset(segment, index - 1));
        if (code)
            return code;
        crc = wire_load_u32(header + 4);
    }
    int code = bytes_kept < segment->used_bytes ? segment_rewrite(segment, bytes_kept) : 0;
    segment->used_bytes = bytes_kept;
    segment->last_index = index - 1;
    segment->last_crc = crc;
    return code;
}

int log_truncate(struct log *log, uint64_t index, uint64_t last_term)
{
    assert(index >= log_first_index(log) && index <= log->last_index);
    log_wait_durable(log);
    if (log->has_failed || log_is_waiting_for_space(log))
        return log->has_failed ? -EIO : -ENOSPC;
    batches_free(log->cached_first);
    log->cached_first = log->cached_last = NULL;
    log->cached_bytes = 0;
    int code = 0;
    while (!code && log->newest != log->oldest && log->newest->header.first_index >= index)
        code = segment_remove_newest(log);
    if (!code)
        code = segment_truncate(log->newest, index);
    log->last_index = log->durable_index = index - 1;
    log->last_term = last_term;
    return code;
}

/* ---- compacting ---- */

uint64_t log_index_over_bytes(const struct log *log, uint64_t bytes_max)
{
    uint64_t bytes = log_bytes(log), index = 0;
    for (const struct segment *segment = log->oldest; segment != log->newest && bytes > bytes_max;
         segment = segment->next) {
        bytes -= segment->file_bytes;
        index = segment->last_index;
    }
    return index;
}

uint64_t log_bytes_after(const struct log *log, uint64_t index)
{
    uint64_t bytes = 0;
    for (const struct segment *segment = log->oldest; segment; segment = segment->next) {
        uint64_t first =
            index < segment->header.first_index ? segment->header.first_index : index + 1;
        if (first <= segment->last_index)
            bytes += segment->used_bytes - segment_offset(segment, first);
    }
    return bytes;
}

uint64_t log_compactable_index(struct log *log, uint64_t index, uint64_t *ret_term)
{
    uint64_t found = 0;
    for (struct segment *segment = log->oldest;
         segment && segment->next && segment->next->fd >= 0 && segment->last_index <= index;
         segment = segment->next) { /* the next one has a file, so the log always has one */
        found = segment->last_index;
        *ret_term = segment->next->header.previous_term;
    }
    return found;
}

/* Also before the first attempt: on a full disk, other programs would use the space of the removed
 * file. */
static bool log_needs_spare(const struct log *log)
{
    return log->spare == WRITER_SPARE_UNKNOWN || log_is_disk_full(log);
}

/* How many removed segments may be kept. They are used again, because filling a new one with zeros
 * would write everything twice. On a disk that is nearly full, only the next spare is as important
 * as the space. */
static unsigned recycled_max(const struct log *log, const struct segment *segment)
{
    uint64_t free_bytes = 0;
    if (segment->file_bytes != SEGMENT_BYTES)
        return 0;
    (void)file_free_bytes("log.compact", ".", &free_bytes);
    return free_bytes >= RECYCLING_FREE_BYTES_MIN ? WRITER_RECYCLED_MAX : log_needs_spare(log);
}

void log_give_back(struct log *log)
{
    uint64_t first_index;
    char path[SEGMENT_NAME_BYTES];
    while (log->writer && writer_take_recycled(log->writer, &first_index)) {
        segment_path(path, first_index);
        (void)file_unlink("log.compact", path); /* the next start tries it again */
    }
}

static void on_quiet(void *context)
{
    log_give_back(context);
}

int log_compact(struct log *log, uint64_t index)
{
    int code = 0;
    while (!code && log->oldest && log->oldest->next && log->oldest->last_index <= index) {
        struct segment *segment = log->oldest;
        if (segment->is_damaged)
            code = file_rename("log.compact", segment->path, DATADIR_DAMAGED_LOG_PATH);
        else if (!writer_recycle(log->writer, segment->header.first_index,
                                 recycled_max(log, segment)))
            code = file_unlink("log.compact", segment->path);
        log->oldest = segment->next;
        segment_free(segment);
    }
    loop_timer_set(log->options.loop, &log->quiet_timer, loop_now_ms(log->options.loop) + QUIET_MS,
                   on_quiet, log);
    /* A start removes segments that reappear. But their space may be free only after a sync. */
    if (!code && log_is_disk_full(log))
        code = file_sync_directory("log.compact", "raft");
    if (log_needs_spare(log))
        writer_prepare_spare(log->writer);
    return code;
}
