#include "proto/convert/convert.h"

#include "proto/commands/eval.h"
#include "proto/hello.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"

/* Only local reads and status, which are neither stored nor forwarded to another node. */
static const struct format *const extensible[PROTO_NUMBERS_END] = {
    [PROTO_READ] = &read_format,
    [PROTO_READ_OK] = &read_ok_format,
    [PROTO_SCAN_OPEN] = &scan_open_format,
    [PROTO_SCAN_NEXT] = &scan_next_format,
    [PROTO_SCAN_CHUNK] = &scan_chunk_format,
    [PROTO_WATCH] = &watch_format,
    [PROTO_WATCH_OK] = &watch_ok_format,
    [PROTO_EVALUATE] = &evaluate_format,
};

const struct format *extensible_format(uint16_t type)
{
    return type < PROTO_NUMBERS_END ? extensible[type] : NULL;
}

static void convert(struct wire_reader *body, struct format_version from, struct format_version to,
                    const void *defaults, struct buffer *space)
{
    int code = format_convert(*body, from, to, defaults, space);
    *body =
        code ? (struct wire_reader){.failed = true} : wire_reader_of(space->bytes, space->length);
}

uint16_t convert_received(uint16_t version, uint16_t type, struct wire_reader *body,
                          struct buffer *space)
{
    const struct format *format = extensible_format(type);
    if (format)
        convert(body, (struct format_version){format, version},
                (struct format_version){format, MESSAGES_VERSION}, NULL, space);
    return type;
}

uint16_t convert_to_send(uint16_t version, uint16_t call, uint16_t type, struct wire_reader *body,
                         struct buffer *space)
{
    const struct format *format = extensible_format(type);
    (void)call;
    if (format)
        convert(body, (struct format_version){format, MESSAGES_VERSION},
                (struct format_version){format, version}, NULL, space);
    return type;
}
