/* Reading entries: from memory if they are there, otherwise from the files. */
#include "raftd/disk/log_private.h"

#include "common/file.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#define READ_CHUNK_BYTES (256u << 10)

/* The chunk contains its first record completely, unless the length in that record is damaged. */
static bool visit_bytes(const struct segment *segment, const uint8_t *bytes, uint64_t length,
                        uint64_t *index, uint64_t last, log_visit_fn *fn, void *context,
                        int *ret_code)
{
    struct record record;
    uint64_t at = 0;
    while (*index <= last && at + RECORD_HEADER_BYTES <= length) {
        if (at && record_bytes_of(wire_load_u32(bytes + at)) > length - at)
            return true; /* the chunk ends within this record: the next chunk begins here */
        if (record_decode(bytes + at, length - at, segment->header.crc, &record) ||
            record.index != *index) {
            *ret_code = -EBADMSG;
            return false;
        }
        (*index)++;
        at += record_bytes_of(record.data_bytes);
        if (!fn(context, &record))
            return false;
    }
    return true;
}

static const struct batch *log_cached_batch(const struct log *log, uint64_t index)
{
    for (const struct batch *batch = log->cached_first; batch; batch = batch->next)
        if (index >= batch->first_index && index <= batch->last_index)
            return batch;
    for (const struct batch *batch = log->waiting; batch; batch = batch->next)
        if (index >= batch->first_index && index <= batch->last_index)
            return batch;
    return NULL;
}

static bool visit_batch(const struct batch *batch, uint64_t *index, uint64_t last, log_visit_fn *fn,
                        void *context)
{
    uint64_t at = segment_offset(batch->segment, *index) - batch->offset;
    bool may_continue = true;
    for (; may_continue && *index <= last && *index <= batch->last_index; (*index)++) {
        struct record record = record_of_bytes(batch->bytes.bytes + at);
        assert(record.index == *index);
        at += record_bytes_of(record.data_bytes);
        may_continue = fn(context, &record);
    }
    return may_continue;
}

static struct segment *log_segment_of(struct log *log, uint64_t index)
{
    struct segment *segment = log->oldest;
    while (segment && index > segment->last_index)
        segment = segment->next;
    return segment;
}

/* Entries from this index on are in memory, and perhaps not in a file yet. */
static uint64_t log_first_cached_index(const struct log *log)
{
    const struct batch *first = log->cached_first ? log->cached_first : log->waiting;
    return first ? first->first_index : log->last_index + 1;
}

static int read_from_file(struct log *log, uint64_t *index, uint64_t last, log_visit_fn *fn,
                          void *context, bool *may_continue)
{
    struct segment *segment = log_segment_of(log, *index);
    assert(segment && *index >= segment->header.first_index);
    uint64_t offset = segment_offset(segment, *index);
    uint64_t end =
        *index == segment->last_index ? segment->used_bytes : segment_offset(segment, *index + 1);
    uint64_t length = end - offset > READ_CHUNK_BYTES ? end - offset : READ_CHUNK_BYTES;
    if (length > segment->used_bytes - offset)
        length = segment->used_bytes - offset;
    uint8_t *bytes = memory_new(length);
    int code = file_read_at("log.read", segment->fd, bytes, length, offset);
    *may_continue = false;
    if (!code)
        *may_continue = visit_bytes(segment, bytes, length, index, last, fn, context, &code);
    free(bytes);
    if (code != -ENODATA && code != -EBADMSG)
        return code;
    struct error damage;
    code = error_set(&damage, -EBADMSG, "%s is damaged at offset %llu: a record is broken",
                     segment->path, (unsigned long long)segment_offset(segment, *index));
    log_note_damage(log, *index, damage.text);
    return code;
}

int log_read(struct log *log, uint64_t index, uint64_t last, log_visit_fn *fn, void *context)
{
    bool may_continue = true;
    int code = 0;
    assert(index >= log_first_index(log) && last <= log->last_index);
    while (index <= last && may_continue && !code) {
        const struct batch *batch = log_cached_batch(log, index);
        uint64_t last_in_file =
            log_first_cached_index(log) - 1 < last ? log_first_cached_index(log) - 1 : last;
        if (batch)
            may_continue = visit_batch(batch, &index, last, fn, context);
        else
            code = read_from_file(log, &index, last_in_file, fn, context, &may_continue);
    }
    return code;
}

void log_release(struct log *log, uint64_t index)
{
    while (log->cached_first && log->cached_first->last_index <= index &&
           log->cached_first->last_index <= log->durable_index) {
        struct batch *batch = log->cached_first;
        if (log->is_writing && batch == log->cached_last)
            return;
        log->cached_bytes -= batch->bytes.length;
        log->cached_first = batch->next;
        if (!log->cached_first)
            log->cached_last = NULL;
        batch->next = NULL;
        batches_free(batch);
    }
}
