/* Appending entries, and passing them to the writer thread in batches. */
#include "raftd/disk/log_private.h"

#include "common/ballast.h"
#include "common/clock.h"
#include "common/entropy.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/sizing.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#define SPACE_RETRY_MS 1000u
/* From the last entry, so that a bad block does not take both. */
#define SEAL_DISTANCE_BYTES 8192u

/* ---- appending ---- */

/* A segment that begins at `first_index`. The writer creates its file with the first batch. */
static struct segment *log_new_segment(struct log *log, uint64_t first_index,
                                       uint64_t previous_term)
{
    struct segment *segment = memory_new_zeroed(1, sizeof(*segment));
    segment->fd = -1;
    segment->header.first_index = first_index;
    segment->header.previous_term = previous_term;
    memcpy(segment->header.cluster_id, log->options.cluster_id, 16);
    segment->header.salt = entropy_number();
    segment_path(segment->path, first_index);
    segment->last_index = first_index - 1;
    segment->file_bytes = SEGMENT_BYTES;
    log_add_segment(log, segment);
    return segment;
}

static bool segment_has_space(const struct segment *segment, uint64_t bytes)
{
    return segment && segment->used_bytes + bytes <= segment->file_bytes;
}

static void batch_begin(struct log *log, uint64_t record_bytes, bool needs_segment)
{
    struct batch *batch = memory_new_zeroed(1, sizeof(*batch));
    batch->first_index = log->last_index + 1;
    batch->last_index = log->last_index;
    batch->last_term = log->last_term;
    if (needs_segment) {
        if (log->newest && log->newest->header.first_index == batch->first_index)
            log_forget_newest(log); /* it is empty, and the new file takes its name */
        struct segment *segment = log_new_segment(log, batch->first_index, log->last_term);
        uint8_t header[SEGMENT_HEADER_BYTES];
        segment_header_encode(header, &segment->header);
        segment->last_crc = segment->header.crc;
        buffer_append(&batch->bytes, header, sizeof(header));
        segment->used_bytes = SEGMENT_HEADER_BYTES;
        if (segment->used_bytes + record_bytes > segment->file_bytes)
            segment->file_bytes = segment->used_bytes + record_bytes;
    }
    batch->segment = log->newest;
    batch->offset = log->newest->used_bytes - batch->bytes.length;
    if (log->collecting)
        log->collecting->next = batch;
    else
        log->waiting = batch;
    log->collecting = batch;
}

/* If the record does not fit into the newest segment, it begins a new segment and a new batch. */
void log_append(struct log *log, uint64_t term, enum entry_kind kind, const void *data,
                size_t data_bytes)
{
    uint64_t bytes = record_bytes_of((uint32_t)data_bytes);
    if (!log->collecting || !segment_has_space(log->collecting->segment, bytes))
        batch_begin(log, bytes, !segment_has_space(log->newest, bytes));
    struct batch *batch = log->collecting;
    struct segment *segment = batch->segment;
    struct record record = {
        .kind = kind,
        .index = log->last_index + 1,
        .term = term,
        .synced_index = log->durable_index,
        .previous_crc = segment->last_crc,
        .states_padding =
            log->options.version_min && *log->options.version_min >= RECORD_PADDING_SINCE,
        .data = data,
        .data_bytes = (uint32_t)data_bytes,
    };
    segment->last_crc = record_encode(&batch->bytes, &record, segment->header.crc);
    segment_add_record(segment, record.index, segment->used_bytes);
    segment->used_bytes += bytes;
    log->bytes_appended += bytes;
    batch->last_index = log->last_index = record.index;
    batch->last_term = term;
    log->last_term = term;
    log_note_entry(log, kind, data, data_bytes);
}

/* ---- writing ---- */

/* After a crash, zeros after the last record say that nothing more was written (segment_scan). The
 * next batch overwrites them. Returns the bytes to write. */
static size_t batch_end(struct batch *batch)
{
    size_t length = batch->bytes.length;
    if (batch->offset + length + SEGMENT_END_BYTES > batch->segment->file_bytes)
        return length;
    memset(buffer_reserve(&batch->bytes, SEGMENT_END_BYTES), 0, SEGMENT_END_BYTES);
    return length + SEGMENT_END_BYTES;
}

void log_flush(struct log *log)
{
    struct batch *batch = log->waiting;
    if (log->is_writing || !batch)
        return;
    log->waiting = batch->next;
    batch->next = NULL;
    if (batch == log->collecting)
        log->collecting = NULL;
    if (log->cached_last)
        log->cached_last->next = batch;
    else
        log->cached_first = batch;
    log->cached_last = batch;
    log->cached_bytes += batch->bytes.length;
    log->is_writing = true;
    log->write_began_us = clock_monotonic_us();
    size_t length = batch_end(batch); /* may move the bytes */
    log->job = (struct writer_job){
        .fd = batch->segment->fd,
        .file_bytes = batch->segment->file_bytes,
        .bytes = batch->bytes.bytes,
        .length = length,
        .offset = batch->offset,
        .previous_fd = -1,
    };
    const struct segment *before = log->job.fd < 0 ? log_segment_before(log, batch->segment) : NULL;
    if (before) {
        log->job.previous_fd = before->fd;
        log->job.previous_end = before->used_bytes;
        log->job.previous_bytes = before->file_bytes;
    }
    memcpy(log->job.path, batch->segment->path, sizeof(log->job.path));
    writer_start(log->writer, &log->job);
}

void log_wait_durable(struct log *log)
{
    while (!log->has_failed && !log_is_waiting_for_space(log) &&
           (log->is_writing || log->waiting)) {
        log_flush(log);
        writer_wait(log->writer);
    }
}

void log_begin_segment(struct log *log)
{
    batch_begin(log, 0, true);
    log_wait_durable(log);
}

/* Without a sync, which would delay the stop: a lost seal only makes it look like a crash. */
void log_seal(struct log *log)
{
    const struct segment *segment = log->newest;
    struct record seal = {
        .kind = ENTRY_CLOCK, .index = RECORD_SEAL_INDEX, .synced_index = log->durable_index};
    struct buffer bytes = {0};
    if (!segment_has_space(segment, SEGMENT_END_BYTES + RECORD_HEADER_BYTES) || segment->fd < 0)
        return;
    (void)record_encode(&bytes, &seal, segment->header.crc);
    (void)file_write_at(
        "log.seal", segment->fd, bytes.bytes, bytes.length,
        MIN(segment->used_bytes + SEAL_DISTANCE_BYTES, segment->file_bytes - bytes.length));
    buffer_free(&bytes);
}

static void log_retry_job(void *context)
{
    struct log *log = context;
    writer_start(log->writer, &log->job);
}

bool log_is_waiting_for_space(const struct log *log)
{
    return loop_timer_is_set(&log->space_timer);
}

static void log_retry_spare(void *context)
{
    struct log *log = context;
    writer_prepare_spare(log->writer);
}

static void log_on_spare(void *context, enum writer_spare spare)
{
    struct log *log = context;
    log->spare = spare;
    if (spare == WRITER_SPARE_FAILED) {
        log->has_failed = true;
        log->options.on_failed(log->options.context, -EIO);
    }
    if (spare != WRITER_SPARE_NO_SPACE)
        return;
    loop_timer_set(log->options.loop, &log->spare_timer,
                   loop_now_ms(log->options.loop) + SPACE_RETRY_MS, log_retry_spare, log);
    if (log->options.on_disk_full)
        log->options.on_disk_full(log->options.context);
}

bool log_is_disk_full(const struct log *log)
{
    return log->spare == WRITER_SPARE_NO_SPACE || log_is_waiting_for_space(log) ||
           ballast_is_released();
}

bool log_has_space(const struct log *log, uint64_t bytes)
{
    if (log_is_waiting_for_space(log))
        return false;
    return log->spare != WRITER_SPARE_NO_SPACE || segment_has_space(log->newest, bytes);
}

static void log_on_written(void *context, int code, int fd)
{
    struct log *log = context;
    struct batch *batch = log->cached_last;
    if (log->job.fd < 0 && log->spare != WRITER_SPARE_NO_SPACE)
        log->spare = WRITER_SPARE_UNKNOWN; /* it was used */
    if (code == -ENOSPC) { /* no sync was tried, so the same bytes can be written again */
        loop_timer_set(log->options.loop, &log->space_timer,
                       loop_now_ms(log->options.loop) + SPACE_RETRY_MS, log_retry_job, log);
        if (log->options.on_disk_full)
            log->options.on_disk_full(log->options.context);
        return;
    }
    log->is_writing = false;
    batch->segment->fd = fd;
    if (code) {
        log->has_failed = true;
        log->options.on_failed(log->options.context, code);
        return;
    }
    log->syncs++;
    histogram_add(&log->sync_times, clock_monotonic_us() - log->write_began_us);
    log->entries_written += batch->last_index + 1 - batch->first_index;
    log->durable_index = batch->last_index;
    uint64_t last_term = batch->last_term;
    if (log->cached_bytes > MIN(sizing_of(SIZING_LOG_BYTES), LIMIT_LOG_MEMORY_BYTES))
        log_release(log, log->durable_index); /* storaged is far behind and will read the files */
    log->options.on_durable(log->options.context, log->durable_index, last_term);
}

int log_start_writer(struct log *log)
{
    int code = writer_new(&log->writer, log->options.loop, log_on_written, log_on_spare, log);
    if (!code)
        writer_prepare_spare(log->writer);
    return code;
}
