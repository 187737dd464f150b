#include "httpd/etcd/codec/codec.h"

#include "httpd/etcd/codec/json.h"
#include "httpd/etcd/codec/protobuf.h"

#include <errno.h>
#include <string.h>

/* ---- decoding ---- */

static int decode_json(const struct schema *schema, uint8_t *bytes, size_t length,
                       struct arena *arena, void *message, struct error *error)
{
    struct json_reader reader = json_reader_of(bytes, length);
    if (json_finished(&reader))
        return 0;
    int code = json_decode(schema, &reader, arena, 0, message, error);
    return code ? code : json_finished(&reader) ? 0 : -EPROTO;
}

int message_decode(const struct schema *schema, enum encoding encoding, uint8_t *bytes,
                   size_t length, struct arena *arena, void *ret_message, struct error *error)
{
    bool is_json = encoding == ENCODING_JSON;
    if (error)
        error->text[0] = '\0';
    if (schema->struct_bytes)
        memset(ret_message, 0, schema->struct_bytes);
    if (!length)
        return 0; /* `bytes` may be NULL */
    int code = is_json ? decode_json(schema, bytes, length, arena, ret_message, error)
                       : protobuf_decode(schema, bytes, length, arena, 0, ret_message);
    if (code == -EMSGSIZE)
        return error_set(error, code, "the message has too many parts or levels");
    if (code && error && !error->text[0])
        return error_set(error, code, "the message is not valid %s", is_json ? "JSON" : "protobuf");
    return code;
}

/* ---- encoding ---- */

void message_encode(const struct schema *schema, enum encoding encoding, const void *message,
                    struct buffer *into)
{
    if (encoding == ENCODING_PROTOBUF)
        protobuf_encode(schema, message, into);
    else
        json_encode(schema, message, into);
}
