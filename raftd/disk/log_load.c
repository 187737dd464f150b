/* Reading the log when it is opened: checks every record, and removes a torn tail. */
#include "raftd/disk/log_private.h"

#include "common/file.h"
#include "common/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define BLOCK_BYTES 4096u

/* What follows the last record of the newest segment, up to the blocks that have only zeros. */
struct tail {
    uint64_t bytes;
    bool is_torn;
};

/* ---- one segment ---- */

static int fail_damage(struct error *error, const struct segment *segment, uint64_t offset,
                       const char *what)
{
    return error_set(error, -EBADMSG, "%s is damaged at offset %llu: %s", segment->path,
                     (unsigned long long)offset, what);
}

/* Whether a valid record after `offset` says that the entry `index` was durable. Most of what is there
 * may be old records, whose data clients have chosen. So only a limited number of bytes are checked,
 * which is more than all valid records together. */
static bool was_durable(const uint8_t *bytes, uint64_t length, uint32_t seed, uint64_t offset,
                        uint64_t index)
{
    uint64_t left = 4 * length;
    struct record record;
    for (uint64_t at = offset; at + RECORD_HEADER_BYTES <= length; at += 8) {
        if (!record_claims(bytes + at, index))
            continue;
        if (!record_decode(bytes + at, length - at, seed, &record))
            return true;
        uint64_t checked = record_bytes_of(wire_load_u32(bytes + at));
        if (checked > length - at)
            continue; /* the checksum was not calculated */
        if (checked > left)
            return false;
        left -= checked;
    }
    return false;
}

static bool is_zero(const uint8_t *bytes, uint64_t length)
{
    return length == 0 || (bytes[0] == 0 && !memcmp(bytes, bytes + 1, length - 1));
}

static uint64_t length_without_zero_blocks(const uint8_t *bytes, uint64_t length)
{
    while (length && is_zero(bytes + length - MIN(length, BLOCK_BYTES), MIN(length, BLOCK_BYTES)))
        length -= MIN(length, BLOCK_BYTES);
    return length;
}

/* The zeros that the writer adds after each batch. */
static bool has_end(const uint8_t *bytes, uint64_t length)
{
    return length >= SEGMENT_END_BYTES && is_zero(bytes, SEGMENT_END_BYTES);
}

static void log_add_found(struct log *log, const struct record *record)
{
    log->last_term = record->term;
    log->synced_found = record->synced_index;
    terms_append(&log->terms_found, record->term, 1);
    log_note_entry(log, record->kind, record->data, record->data_bytes);
    if (record->kind == ENTRY_CONFIGURATION) {
        log->configuration_before_index = log->configuration_index;
        log->configuration_index = record->index;
    }
}

/* Reads all records. The log ends where the first invalid record begins. If zeros follow, nothing more
 * was written; in the newest segment, old records may follow them. Otherwise the log has a torn tail
 * (log.h), or the file is damaged. */
static int segment_scan(struct log *log, struct segment *segment, const uint8_t *bytes,
                        bool is_newest, struct tail *ret_tail, struct error *error)
{
    uint64_t at = SEGMENT_HEADER_BYTES, index = segment->header.first_index;
    uint32_t previous_crc = segment->header.crc;
    struct record record;
    segment->last_index = index - 1;
    while (!record_decode(bytes + at, segment->file_bytes - at, segment->header.crc, &record)) {
        if (record.index != index || record.previous_crc != previous_crc ||
            record.term < log->last_term)
            break;
        if (record.term > LIMIT_RAFT_STORED_MAX)
            return fail_damage(error, segment, at, "the term of a record is impossible");
        segment_add_record(segment, index++, at);
        log_add_found(log, &record);
        previous_crc = record.crc;
        at += record_bytes_of(record.data_bytes);
    }
    segment->used_bytes = at;
    segment->last_crc = previous_crc;
    log->last_index = index - 1;
    ret_tail->bytes = length_without_zero_blocks(bytes + at, segment->file_bytes - at);
    if (!ret_tail->bytes)
        return 0;
    if (!is_newest)
        return fail_damage(error, segment, at, "a record is broken, and another file follows");
    ret_tail->is_torn = !has_end(bytes + at, ret_tail->bytes);
    if ((ret_tail->is_torn && index <= log->options.applied_index) ||
        was_durable(bytes, segment->file_bytes, segment->header.crc, at, index))
        return fail_damage(error, segment, at, "a record is broken that was already durable");
    return 0;
}

static int segment_load(struct log *log, struct segment *segment, bool is_newest,
                        struct tail *ret_tail, struct error *error)
{
    int code = file_open("log.open", segment->path, O_RDWR, 0, &segment->fd);
    if (!code)
        code = file_size(segment->fd, &segment->file_bytes);
    if (code)
        return error_set_errno(error, code, "cannot open %s", segment->path);
    if (segment->file_bytes < SEGMENT_HEADER_BYTES)
        return fail_damage(error, segment, segment->file_bytes, "the file ends within its header");
    if (segment->file_bytes < SEGMENT_BYTES) /* it had its full length before it got its name */
        return fail_damage(error, segment, segment->file_bytes, "the file is truncated");
    uint8_t *bytes = memory_new(segment->file_bytes);
    code = file_read_at("log.read", segment->fd, bytes, segment->file_bytes, 0);
    if (code)
        code = error_set_errno(error, code, "cannot read %s", segment->path);
    else
        code = segment_header_decode(bytes, segment->path, &segment->header, error);
    if (!code && memcmp(segment->header.cluster_id, log->options.cluster_id, 16))
        code = error_set(error, -EPROTO, "%s belongs to another cluster", segment->path);
    if (!code && segment == log->oldest) {
        terms_reset(&log->terms_found, segment->header.first_index - 1,
                    segment->header.previous_term);
        log->last_term = segment->header.previous_term;
    }
    if (!code)
        code = segment_scan(log, segment, bytes, is_newest, ret_tail, error);
    free(bytes);
    return code;
}

/* ---- all segments ---- */

static int log_check_index(struct log *log, const struct segment *segment, uint64_t first,
                           struct error *error)
{
    if (segment->header.first_index != first)
        return fail_damage(error, segment, 16, "the first index differs from the file name");
    if (log->oldest != segment && first != log->last_index + 1)
        return error_set(
            error, -EBADMSG,
            "the log has a gap: %s begins at index %llu, the file before it ends at %llu",
            segment->path, (unsigned long long)first, (unsigned long long)log->last_index);
    return 0;
}

static int log_load_segments(struct log *log, const uint64_t *firsts, size_t count,
                             struct tail *ret_tail, struct error *error)
{
    for (size_t i = 0; i < count; i++) {
        struct segment *segment = memory_new_zeroed(1, sizeof(*segment));
        uint64_t end_before = log->last_index;
        segment_path(segment->path, firsts[i]);
        segment->fd = -1;
        log_add_segment(log, segment);
        int code = segment_load(log, segment, i + 1 == count, ret_tail, error);
        /* No checksum covers the format version. A valid header of another cluster is a mistake. */
        bool is_foreign = code == -EPROTO && segment->header.first_index;
        if (file_is_damaged(code) && !is_foreign && log->options.damaged_path)
            memcpy(*log->options.damaged_path, segment->path, sizeof(segment->path));
        uint64_t end = log->last_index;
        log->last_index = end_before;
        if (!code)
            code = log_check_index(log, segment, firsts[i], error);
        if (code)
            return code;
        log->last_index = end;
    }
    return 0;
}

/* The number of segments that end at or before the compacted index. Their removal was
 * interrupted. */
static uint64_t count_compacted(const uint64_t *firsts, size_t count, uint64_t previous_index)
{
    size_t skip = 0;
    while (skip + 1 < count && firsts[skip + 1] <= previous_index + 1)
        skip++;
    return skip;
}

static int log_check_range(struct log *log, struct error *error)
{
    uint64_t first = log->oldest ? log->oldest->header.first_index : 0;
    if (!log->oldest && log->previous_index)
        return error_set(error, -EBADMSG,
                         "raft/ has no log files, but the log was compacted up to index %llu",
                         (unsigned long long)log->previous_index);
    if (log->oldest && first > log->previous_index + 1)
        return error_set(error, -EBADMSG,
                         "the log begins at index %llu instead of %llu: files are missing",
                         (unsigned long long)first, (unsigned long long)log->previous_index + 1);
    if (log->last_index < log->previous_index)
        return error_set(error, -EBADMSG,
                         "the log ends at index %llu, but it contained entries up to %llu: files "
                         "are missing",
                         (unsigned long long)log->last_index,
                         (unsigned long long)log->previous_index);
    return 0;
}

/* If the lost write has replaced entries, the log has their predecessors, with an earlier term. */
static int log_check_proven(const struct log *log, struct error *error)
{
    const struct applied_entry *proven = &log->options.proven;
    if (proven->index <= log->terms_found.base_index ||
        terms_at(&log->terms_found, proven->index) == proven->term)
        return 0;
    if (log->options.damaged_path)
        log_newest_path(log, *log->options.damaged_path);
    return error_set(error, -EBADMSG,
                     "raft/ has lost a write: the log lacks entry %llu of term %llu, which was "
                     "applied according to " APPLIED_FILE_PATH
                     " (delete that file if you have restored an earlier raft/)",
                     (unsigned long long)proven->index, (unsigned long long)proven->term);
}

/* Where the entries begin that no record calls durable. */
static uint64_t offset_of_unsynced(const struct log *log, const struct segment *segment)
{
    if (log->synced_found < segment->header.first_index)
        return 0;
    return log->synced_found < segment->last_index ? segment_offset(segment, log->synced_found + 1)
                                                   : segment->used_bytes;
}

/* If the process before ended without a successful sync, its last entries may exist only in the
 * memory of the kernel, which does not write them any more if a sync has failed. So they are
 * written again before they count as durable. What follows them is replaced by zeros: records of an
 * interrupted write could otherwise appear after another crash. */
static int log_write_tail(struct log *log, uint64_t tail_bytes, struct error *error)
{
    struct segment *segment = log->newest;
    uint64_t begin = offset_of_unsynced(log, segment), kept = segment->used_bytes - begin;
    uint8_t *bytes = memory_new_zeroed(1, kept + tail_bytes + 1);
    int code = file_read_at("log.repair", segment->fd, bytes, kept, begin);
    if (!code)
        code = file_write_at("log.repair", segment->fd, bytes, kept + tail_bytes, begin);
    if (!code)
        code = file_sync("log.repair", segment->fd);
    if (!code)
        code = file_sync_directory("log.repair", "raft");
    free(bytes);
    return code ? error_set_errno(error, code, "cannot write the end of %s", segment->path) : 0;
}

int log_load(struct log *log, uint64_t *ret_torn_bytes, struct error *error)
{
    uint64_t *firsts = NULL;
    struct tail tail = {0};
    size_t count = 0, skip = 0;
    int code = log_list_files(&firsts, &count, error);
    log->last_index = log->previous_index;
    if (!code && count) {
        skip = count_compacted(firsts, count, log->previous_index);
        code = log_load_segments(log, firsts + skip, count - skip, &tail, error);
    }
    if (!code)
        code = log_check_range(log, error);
    if (!code)
        code = log_check_proven(log, error);
    if (!code && log->newest)
        code = log_write_tail(log, tail.bytes, error);
    for (size_t i = 0; i < skip && !code; i++) {
        char path[SEGMENT_NAME_BYTES];
        segment_path(path, firsts[i]);
        code = file_unlink("log.compact", path);
        if (code)
            error_set_errno(error, code, "cannot remove %s", path);
    }
    (void)unlink("raft/recycled.log"); /* releases up to 0.2 had one */
    free(firsts);
    *ret_torn_bytes = tail.is_torn ? tail.bytes : 0;
    return code;
}
