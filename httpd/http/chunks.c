#include "httpd/http/chunks.h"

#include "httpd/http/limits.h"

#include <stdbool.h>
#include <string.h>

enum chunks_state {
    SIZE_BEGIN, /* before the first digit */
    SIZE,
    SIZE_BLANK, /* blanks may follow the size only before a ';' */
    EXTENSION,
    SIZE_LF, /* CR was read */
    DATA,
    DATA_CR,
    DATA_LF,
    TRAILER_BEGIN, /* of a line; an empty one ends the body */
    TRAILER,
    TRAILER_LF,
    END_LF,
    END,
    INVALID,
};

static bool add_digit(struct chunks *chunks, uint8_t byte)
{
    unsigned digit;
    if (byte >= '0' && byte <= '9')
        digit = byte - '0';
    else if ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'f')
        digit = (byte | 0x20) - 'a' + 10u;
    else
        return false;
    if (chunks->data_left >> 60)
        return false;
    chunks->data_left = chunks->data_left << 4 | digit;
    return true;
}

static enum chunks_state before_extension(uint8_t byte)
{
    return byte == ';' ? EXTENSION : byte == ' ' || byte == '\t' ? SIZE_BLANK : INVALID;
}

/* The state after a byte of the text around the data. */
static enum chunks_state next_state(struct chunks *chunks, uint8_t byte)
{
    bool is_text = byte >= 0x20 || byte == '\t';
    switch ((enum chunks_state)chunks->state) {
    case SIZE_BEGIN:
        return add_digit(chunks, byte) ? SIZE : INVALID;
    case SIZE:
        if (byte == '\r')
            return SIZE_LF;
        return add_digit(chunks, byte) ? SIZE : before_extension(byte);
    case SIZE_BLANK:
        return before_extension(byte);
    case EXTENSION:
        return byte == '\r' ? SIZE_LF : is_text ? EXTENSION : INVALID;
    case SIZE_LF:
        chunks->line_bytes = 0;
        return byte != '\n' ? INVALID : chunks->data_left ? DATA : TRAILER_BEGIN;
    case DATA_CR:
        return byte == '\r' ? DATA_LF : INVALID;
    case DATA_LF:
        chunks->line_bytes = 0;
        return byte == '\n' ? SIZE_BEGIN : INVALID;
    case TRAILER_BEGIN:
        return byte == '\r' ? END_LF : is_text ? TRAILER : INVALID;
    case TRAILER:
        return byte == '\r' ? TRAILER_LF : is_text ? TRAILER : INVALID;
    case TRAILER_LF:
        return byte == '\n' ? TRAILER_BEGIN : INVALID;
    case END_LF:
        return byte == '\n' ? END : INVALID;
    case DATA:
    case END:
    case INVALID:
        break;
    }
    return INVALID;
}

static void take_data(struct chunks *chunks, const uint8_t **bytes, size_t *length,
                      const uint8_t **ret_data, size_t *ret_data_bytes)
{
    size_t taken = *length < chunks->data_left ? *length : (size_t)chunks->data_left;
    *ret_data = *bytes;
    *ret_data_bytes = taken;
    *bytes += taken;
    *length -= taken;
    chunks->data_left -= taken;
    if (!chunks->data_left)
        chunks->state = DATA_CR;
}

enum chunks_outcome chunks_read(struct chunks *chunks, const uint8_t **bytes, size_t *length,
                                const uint8_t **ret_data, size_t *ret_data_bytes)
{
    while (chunks->state != END && *length > 0) {
        if (chunks->state == DATA) {
            take_data(chunks, bytes, length, ret_data, ret_data_bytes);
            return CHUNKS_DATA;
        }
        chunks->state = (unsigned char)next_state(chunks, **bytes);
        if (chunks->state == INVALID || ++chunks->line_bytes > HTTPD_CHUNK_LINE_BYTES_MAX)
            return CHUNKS_INVALID;
        ++*bytes;
        --*length;
    }
    return chunks->state == END ? CHUNKS_END : CHUNKS_MORE;
}

size_t chunks_split_lines(struct buffer *text)
{
    struct buffer split = {0};
    size_t first = 0, length;
    for (size_t at = 0; at < text->length; at += length) {
        const uint8_t *line = text->bytes + at, *end = memchr(line, '\n', text->length - at);
        length = end ? (size_t)(end + 1 - line) : text->length - at;
        if (length == text->length)
            return length;
        if (at)
            buffer_printf(&split, "\r\n%zx\r\n", length);
        else
            first = length;
        buffer_append(&split, line, length);
    }
    buffer_free(text);
    *text = split;
    return first;
}
