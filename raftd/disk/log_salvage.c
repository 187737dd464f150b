#include "raftd/disk/log_salvage.h"

#include "common/file.h"
#include "raftd/disk/log_private.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#define BLOCK_BYTES 4096u
#define FILE_BYTES_MAX (SEGMENT_BYTES + RECORD_DATA_BYTES_MAX)
#define UNREADABLE 0x55 /* neither a record nor the zeros after the last one */

struct salvage {
    bool needs_seal;
    log_visit_fn *fn;
    void *context;
    uint64_t index, last_index;
};

static int read_file(const char *path, struct buffer *into)
{
    uint64_t length = 0;
    int fd = -1, code = file_open("log.salvage", path, O_RDONLY, 0, &fd);
    if (!code)
        code = file_size(fd, &length);
    length = MIN(length, FILE_BYTES_MAX);
    into->length = 0;
    memset(buffer_reserve(into, MAX(length, SEGMENT_BYTES)), UNREADABLE,
           MAX(length, SEGMENT_BYTES));
    into->length = MAX(length, SEGMENT_BYTES);
    for (uint64_t at = 0; at < length && (!code || file_is_damaged(code)); at += BLOCK_BYTES)
        code = file_read_at("log.salvage", fd, into->bytes + at, MIN(BLOCK_BYTES, length - at), at);
    if (fd >= 0)
        file_close(fd);
    return file_is_damaged(code) ? 0 : code;
}

/* The first record repeats the checksum of a damaged header. */
static void scan(struct salvage *salvage, const uint8_t *bytes, uint64_t length)
{
    struct segment_header header;
    uint64_t end = SEGMENT_HEADER_BYTES;
    bool has_seed = !segment_header_decode(bytes, "", &header, &(struct error){""});
    uint32_t seed = has_seed ? header.crc : wire_load_u32(bytes + end + 8);
    for (uint64_t at = end; at + RECORD_HEADER_BYTES <= length; at = MAX(at + 8, end)) {
        struct record record;
        uint64_t index = wire_load_u64(bytes + at + 16);
        bool is_next = index > salvage->index &&
                       index - salvage->index <= 1 + (at - end) / RECORD_HEADER_BYTES;
        if ((!is_next && index != RECORD_SEAL_INDEX) ||
            record_decode(bytes + at, length - at, seed, &record))
            continue;
        if (index == RECORD_SEAL_INDEX) {
            salvage->last_index = MAX(salvage->index, record.synced_index);
            return;
        }
        (void)salvage->fn(salvage->context, &record);
        salvage->index = index;
        has_seed = true;
        end = at + record_bytes_of(record.data_bytes);
    }
    bool has_end = has_seed && (end + SEGMENT_END_BYTES > length || !wire_load_u64(bytes + end));
    salvage->last_index = has_end && !salvage->needs_seal ? salvage->index : LOG_END_UNKNOWN;
}

int log_salvage(bool needs_seal, log_visit_fn *fn, void *context, uint64_t *ret_last_index,
                struct error *error)
{
    struct salvage salvage = {
        .needs_seal = needs_seal, .fn = fn, .context = context, .last_index = LOG_END_UNKNOWN};
    struct buffer file = {0};
    uint64_t *firsts = NULL;
    size_t count = 0;
    int code = log_list_files(&firsts, &count, error);
    for (size_t i = 0; !code && i < count; i++) {
        char path[SEGMENT_NAME_BYTES];
        segment_path(path, firsts[i]);
        salvage.index = firsts[i] - 1;
        code = read_file(path, &file);
        if (code)
            (void)error_set_errno(error, code, "cannot read %s", path);
        else
            scan(&salvage, file.bytes, file.length);
    }
    free(firsts);
    buffer_free(&file);
    *ret_last_index = salvage.last_index;
    return file_is_damaged(code) ? 0 : code;
}
