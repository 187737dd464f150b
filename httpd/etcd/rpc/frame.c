#include "httpd/etcd/rpc/frame.h"
#include "common/json_writer.h"

#include <endian.h>
#include <string.h>

static const struct etcd_error
    too_large = {ETCD_RESOURCE_EXHAUSTED,
                 "the message is larger than the limit of 65536 bytes for streams",
                 OVERRUN_REQUEST_SIZE},
    invalid_flag = {ETCD_INTERNAL, "the compressed flag must be 0, or 1 with a grpc-encoding"},
    truncated = {ETCD_INTERNAL, "unexpected EOF"},
    no_object = {ETCD_INVALID_ARGUMENT, "the message is not valid"};
_Static_assert(ETCD_STREAM_MESSAGE_BYTES_MAX == 65536, "too_large names the limit");

static struct bytes take(struct bytes *rest, size_t length)
{
    struct bytes taken = {rest->bytes, length};
    rest->bytes += length;
    rest->length -= length;
    return taken;
}

static const struct etcd_error *next_of_grpc(const struct request *request, struct bytes *rest,
                                             struct bytes *ret_message)
{
    const char *coding = request->head.message_encoding;
    if (rest->length < FRAME_GRPC_HEAD_BYTES)
        return NULL;
    if (rest->bytes[0] == 1 && coding && strcmp(coding, "identity") != 0)
        return &etcd_compressed;
    if (rest->bytes[0])
        return &invalid_flag;
    uint32_t big_endian;
    memcpy(&big_endian, rest->bytes + 1, sizeof(big_endian));
    size_t message_bytes = be32toh(big_endian);
    if (request->route->is_stream && message_bytes > ETCD_STREAM_MESSAGE_BYTES_MAX)
        return &too_large;
    if (rest->length - FRAME_GRPC_HEAD_BYTES < message_bytes)
        return NULL;
    (void)take(rest, FRAME_GRPC_HEAD_BYTES);
    *ret_message = take(rest, message_bytes);
    return NULL;
}

/* The end of the object that begins at the first brace; 0: it has not arrived yet. */
static size_t find_json_end(const uint8_t *bytes, size_t length)
{
    unsigned depth = 0;
    bool is_in_text = false;
    for (size_t i = 0; i < length; i++)
        if (is_in_text && bytes[i] == '\\')
            i++;
        else if (bytes[i] == '"')
            is_in_text = !is_in_text;
        else if (is_in_text)
            continue;
        else if (bytes[i] == '{')
            depth++;
        else if (bytes[i] == '}' && depth && !--depth)
            return i + 1;
    return 0;
}

/* Only streams have frames in JSON. */
static const struct etcd_error *next_of_json(struct bytes *rest, struct bytes *ret_message)
{
    while (rest->length && rest->bytes[0] && strchr(" \t\r\n", rest->bytes[0]))
        (void)take(rest, 1);
    if (rest->length && rest->bytes[0] != '{')
        return &no_object;
    size_t end = find_json_end(rest->bytes, rest->length);
    if ((end ? end : rest->length) > ETCD_STREAM_MESSAGE_BYTES_MAX)
        return &too_large;
    if (end)
        *ret_message = take(rest, end);
    return NULL;
}

const struct etcd_error *frame_next(const struct request *request, enum encoding encoding,
                                    struct bytes *rest, struct bytes *ret_message)
{
    bool is_grpc = encoding == ENCODING_PROTOBUF;
    *ret_message = (struct bytes){0};
    const struct etcd_error *error =
        is_grpc ? next_of_grpc(request, rest, ret_message) : next_of_json(rest, ret_message);
    if (!error && !ret_message->bytes && rest->length && request->has_whole_body)
        return is_grpc ? &truncated : &no_object;
    return error;
}

size_t frame_begin(enum encoding encoding, bool is_stream, struct buffer *into)
{
    size_t begin = into->length;
    if (encoding == ENCODING_PROTOBUF) {
        buffer_append(into, "\0\0\0\0", FRAME_GRPC_HEAD_BYTES); /* frame_end sets the length */
    } else if (is_stream) {
        json_begin_object(into, JSON_ALONE);
        json_begin_value(into, "result");
    }
    return begin;
}

static void set_length(struct buffer *into, size_t begin, uint32_t length)
{
    uint32_t big_endian = htobe32(length);
    memcpy(into->bytes + begin + 1, &big_endian, sizeof(big_endian));
}

void frame_end(enum encoding encoding, bool is_stream, struct buffer *into, size_t begin)
{
    if (encoding == ENCODING_PROTOBUF)
        set_length(into, begin, (uint32_t)(into->length - begin - FRAME_GRPC_HEAD_BYTES));
    else if (is_stream)
        json_end_line(into);
}

uint64_t frame_with_gaps(enum encoding encoding, bool is_stream, const struct schema *schema,
                         const void *message, struct gap *gaps, size_t count, struct buffer *into)
{
    size_t begin = frame_begin(encoding, is_stream, into), content = into->length;
    gaps_encode(schema, encoding, message, gaps, count, into);
    uint64_t length = into->length - content;
    for (size_t i = 0; i < count; i++)
        length += gaps[i].bytes;
    frame_end(encoding, is_stream, into, begin);
    if (encoding == ENCODING_PROTOBUF)
        set_length(into, begin, (uint32_t)length);
    return length;
}
