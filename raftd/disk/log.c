#include "raftd/disk/log_private.h"

#include "common/file.h"
#include "proto/commands/token.h"

#include <stdlib.h>

void log_add_segment(struct log *log, struct segment *segment)
{
    if (log->newest)
        log->newest->next = segment;
    else
        log->oldest = segment;
    log->newest = segment;
}

struct segment *log_segment_before(const struct log *log, const struct segment *segment)
{
    struct segment *before = log->oldest;
    while (before != segment && before->next != segment)
        before = before->next;
    return before == segment ? NULL : before;
}

void log_forget_newest(struct log *log)
{
    struct segment *before = log_segment_before(log, log->newest);
    segment_free(log->newest);
    if (before)
        before->next = NULL;
    else
        log->oldest = NULL;
    log->newest = before;
}

void log_note_entry(struct log *log, enum entry_kind kind, const uint8_t *data, size_t data_bytes)
{
    log->has_commands =
        log->has_commands || (kind == ENTRY_COMMAND && !token_is_initial(data, data_bytes));
    if (kind == ENTRY_CLOCK && data_bytes == 8)
        log->clock_ms = wire_load_u64(data);
}

int log_open(struct log **ret_log, const struct log_options *options, uint64_t *ret_torn_bytes,
             struct error *error)
{
    struct log *log = memory_new_zeroed(1, sizeof(*log));
    log->options = *options;
    log->previous_index = options->previous_index;
    log->last_term = options->previous_term;
    terms_reset(&log->terms_found, options->previous_index, options->previous_term);
    int code = log_load(log, ret_torn_bytes, error);
    if (!code && (code = log_start_writer(log)))
        code = error_set_errno(error, code, "cannot start the log writer");
    if (code) {
        log_close(log);
        return code;
    }
    log->durable_index = log->last_index;
    *ret_log = log;
    return 0;
}

void batches_free(struct batch *first)
{
    while (first) {
        struct batch *batch = first;
        first = batch->next;
        buffer_free(&batch->bytes);
        free(batch);
    }
}

void log_close(struct log *log)
{
    if (!log)
        return;
    loop_timer_cancel(log->options.loop, &log->space_timer);
    loop_timer_cancel(log->options.loop, &log->spare_timer);
    loop_timer_cancel(log->options.loop, &log->quiet_timer);
    log_give_back(log);
    if (log->writer)
        writer_free(log->writer);
    while (log->oldest) {
        struct segment *segment = log->oldest;
        log->oldest = segment->next;
        segment_free(segment);
    }
    batches_free(log->cached_first);
    batches_free(log->waiting);
    free(log);
}

uint64_t log_first_index(const struct log *log)
{
    return log->oldest ? log->oldest->header.first_index : log->last_index + 1;
}

uint64_t log_last_index(const struct log *log)
{
    return log->last_index;
}

void log_newest_path(const struct log *log, char into[SEGMENT_NAME_BYTES])
{
    segment_path(into, log->newest ? log->newest->header.first_index : log->last_index + 1);
}

uint64_t log_last_term(const struct log *log)
{
    return log->last_term;
}

const struct terms *log_terms_found(const struct log *log)
{
    return &log->terms_found;
}

uint64_t log_configuration_before_index(const struct log *log)
{
    return log->configuration_before_index;
}

uint64_t log_configuration_index(const struct log *log)
{
    return log->configuration_index;
}

bool log_has_commands(const struct log *log)
{
    return log->has_commands;
}

uint64_t log_clock_ms(const struct log *log)
{
    return log->clock_ms;
}

uint64_t log_bytes(const struct log *log)
{
    uint64_t bytes = 0;
    for (const struct segment *segment = log->oldest; segment; segment = segment->next)
        bytes += segment->file_bytes;
    return bytes;
}

uint64_t log_syncs(const struct log *log)
{
    return log->syncs;
}

const struct histogram *log_sync_times(const struct log *log)
{
    return &log->sync_times;
}

uint64_t log_bytes_appended(const struct log *log)
{
    return log->bytes_appended;
}

uint64_t log_entries_written(const struct log *log)
{
    return log->entries_written;
}
