#include "proto/contracts/backup_file.h"

#include "common/crc32c.h"
#include "common/wire.h"

#include <errno.h>
#include <string.h>

#define VERSION 1u
#define AT_CRC 4u
#define AT_KIND 8u

static const char magic[8] = {'C', 'O', 'N', 'U', 'B', 'K', 'U', 'P'};

/* ---- writing ---- */

void backup_put_header(struct buffer *into)
{
    wire_put_bytes(into, magic, sizeof(magic));
    wire_put_u32(into, VERSION);
    wire_put_u32(into, 0);
}

size_t backup_begin_record(struct buffer *into, enum backup_kind kind)
{
    size_t begin = into->length;
    wire_put_u32(into, 0);
    wire_put_u32(into, 0);
    wire_put_u32(into, kind);
    return begin;
}

void backup_end_record(struct buffer *into, size_t begin)
{
    uint8_t *record = into->bytes + begin;
    size_t length = into->length - begin;
    wire_store_u32(record, (uint32_t)(length - BACKUP_RECORD_HEADER_BYTES));
    wire_store_u32(record + AT_CRC, crc32c(0, record + AT_KIND, length - AT_KIND));
}

/* ---- reading ---- */

bool backup_is_header(const void *bytes, size_t length)
{
    return length >= sizeof(magic) && !memcmp(bytes, magic, sizeof(magic));
}

int backup_check_header(const void *bytes, size_t length)
{
    const uint8_t *header = bytes;
    if (length < BACKUP_FILE_HEADER_BYTES)
        return BACKUP_SHORT;
    if (!backup_is_header(bytes, length))
        return -EBADMSG;
    return wire_load_u64(header + sizeof(magic)) == VERSION ? 0 : -EPROTO; /* and zero */
}

int backup_decode_record(const void *bytes, size_t length, struct backup_record *ret_record,
                         size_t *ret_used)
{
    const uint8_t *record = bytes;
    if (length < BACKUP_RECORD_HEADER_BYTES)
        return BACKUP_SHORT;
    size_t body_bytes = wire_load_u32(record);
    if (body_bytes > BACKUP_BODY_BYTES_MAX)
        return -EBADMSG;
    if (length - BACKUP_RECORD_HEADER_BYTES < body_bytes)
        return BACKUP_SHORT;
    size_t used = BACKUP_RECORD_HEADER_BYTES + body_bytes;
    if (crc32c(0, record + AT_KIND, used - AT_KIND) != wire_load_u32(record + AT_CRC))
        return -EBADMSG;
    *ret_record = (struct backup_record){.kind = wire_load_u32(record + AT_KIND),
                                         .body = record + BACKUP_RECORD_HEADER_BYTES,
                                         .body_bytes = body_bytes};
    *ret_used = used;
    return 0;
}

static int fail_read(const struct backup_reader *reader, struct error *error)
{
    if (ferror(reader->in))
        return error_set_errno(error, -errno, "cannot read");
    return error_set(error, -EBADMSG, "the file is truncated: it ends at byte %llu",
                     (unsigned long long)(reader->offset + reader->bytes.length));
}

/* Appends `more` bytes of the file, or as many as there are. */
static bool read_more(struct backup_reader *reader, size_t more)
{
    size_t length = fread(buffer_reserve(&reader->bytes, more), 1, more, reader->in);
    reader->bytes.length += length;
    return length == more;
}

int backup_read_header(struct backup_reader *reader, struct error *error)
{
    reader->bytes.length = 0;
    if (!read_more(reader, BACKUP_FILE_HEADER_BYTES))
        return fail_read(reader, error);
    int code = backup_check_header(reader->bytes.bytes, reader->bytes.length);
    reader->offset = BACKUP_FILE_HEADER_BYTES;
    if (code == -EPROTO)
        return error_set(error, code, "another version of ConureDB wrote this backup");
    return code ? error_set(error, -EBADMSG, "this is not a backup") : 0;
}

int backup_read_record(struct backup_reader *reader, struct backup_record *ret_record,
                       struct error *error)
{
    size_t used = 0;
    reader->bytes.length = 0;
    if (!read_more(reader, BACKUP_RECORD_HEADER_BYTES))
        return reader->bytes.length || ferror(reader->in) ? fail_read(reader, error)
                                                          : BACKUP_FILE_END;
    size_t body_bytes = wire_load_u32(reader->bytes.bytes);
    if (body_bytes <= BACKUP_BODY_BYTES_MAX && !read_more(reader, body_bytes))
        return fail_read(reader, error);
    if (backup_decode_record(reader->bytes.bytes, reader->bytes.length, ret_record, &used))
        return error_set(error, -EBADMSG, "the file is damaged at byte %llu",
                         (unsigned long long)reader->offset);
    reader->offset += used;
    return 0;
}
