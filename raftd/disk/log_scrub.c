#include "raftd/disk/log_scrub.h"

#include "common/file.h"
#include "raftd/disk/log_private.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* Where the record of this index begins, or will begin. */
static uint64_t offset_of(const struct segment *segment, uint64_t index)
{
    return index <= segment->last_index ? segment_offset(segment, index) : segment->used_bytes;
}

/* The rest of a segment is zeroed before the next one gets its file. */
static uint32_t next_crc_of(const struct segment *segment)
{
    return segment->next && segment->next->fd >= 0 ? segment->next->header.crc : 0;
}

/* A missing file and a failing disk count as damage; a lack of memory or descriptors does not. */
static int fail_file(struct log_scrub *scrub, int code)
{
    char path[SEGMENT_NAME_BYTES];
    segment_path(path, scrub->header.first_index);
    (void)error_set_errno(&scrub->error, code, "cannot read %s", path);
    return file_is_damaged(code) ? -EBADMSG : code;
}

static int fail_at(struct log_scrub *scrub, uint64_t at, const char *what)
{
    char path[SEGMENT_NAME_BYTES];
    segment_path(path, scrub->header.first_index);
    return error_set(&scrub->error, -EBADMSG, "%s is damaged at offset %llu: %s", path,
                     (unsigned long long)(scrub->begin + at), what);
}

int log_scrub_begin(struct log_scrub *scrub, const struct log *log, uint64_t until_index)
{
    const struct segment *segment = log->oldest;
    while (segment && segment->next && segment->last_index < scrub->index)
        segment = segment->next;
    if (!segment || segment->fd < 0 || scrub->index > MIN(until_index, log->durable_index))
        return LOG_SCRUB_ENDED;
    uint64_t first = segment->header.first_index, index = MAX(scrub->index, first);
    *scrub = (struct log_scrub){.index = index,
                                .header = segment->header,
                                .last_index = index - 1,
                                .begin = index == first ? 0 : offset_of(segment, index)};
    while (scrub->last_index < MIN(segment->last_index, log->durable_index) &&
           offset_of(segment, scrub->last_index + 1) - scrub->begin < LOG_SCRUB_BYTES)
        scrub->last_index++;
    scrub->next_crc = scrub->last_index == segment->last_index ? next_crc_of(segment) : 0;
    scrub->end = scrub->next_crc ? segment->file_bytes : offset_of(segment, scrub->last_index + 1);
    int code = file_open_direct("log.scrub.open", segment->path, &scrub->fd);
    return code ? fail_file(scrub, code) : 0;
}

static int check_part(struct log_scrub *scrub, const uint8_t *bytes, uint64_t length)
{
    uint8_t header[SEGMENT_HEADER_BYTES];
    uint64_t at = scrub->begin ? 0 : sizeof(header);
    struct record record;
    segment_header_encode(header, &scrub->header);
    if (memcmp(bytes, header, at) != 0)
        return fail_at(scrub, 0, "the header is not the one that was written");
    for (uint64_t index = scrub->index; index <= scrub->last_index; index++) {
        if (record_decode(bytes + at, length - at, scrub->header.crc, &record) ||
            record.index != index)
            return fail_at(scrub, at, "a record is broken that was already durable");
        at += record_bytes_of(record.data_bytes);
    }
    while (at < length && !bytes[at])
        at++;
    return at < length ? fail_at(scrub, at, "there are no zeros after the last record") : 0;
}

int log_scrub_read(struct log_scrub *scrub)
{
    uint64_t length = scrub->end - scrub->begin;
    uint8_t *bytes = memory_new(length);
    int code = file_read_direct("log.scrub", scrub->fd, bytes, length, scrub->begin);
    code = code ? fail_file(scrub, code) : check_part(scrub, bytes, length);
    file_close(scrub->fd);
    free(bytes);
    return code;
}

int log_scrub_end(struct log_scrub *scrub, struct log *log, int code)
{
    const struct segment *segment = log ? log->oldest : NULL;
    while (segment && segment->header.salt != scrub->header.salt)
        segment = segment->next;
    if (!segment || (scrub->next_crc && scrub->next_crc != next_crc_of(segment)))
        return 0; /* the next part begins at the same index, or at the new beginning of the log */
    scrub->index = (code ? segment->last_index : scrub->last_index) + 1;
    if (code == -EBADMSG)
        log_note_damage(log, segment->last_index, scrub->error.text);
    return code;
}
