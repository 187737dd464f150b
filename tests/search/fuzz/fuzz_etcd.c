/* The codec for etcd's messages: any bytes give a message or an error, and a message can be written and
 * read again in both encodings. The first byte chooses the message, the second one the encoding. */
#include "tests/search/fuzz/scratch.h"

#include "httpd/etcd/codec/codec.h"
#include "tests/support/lib/etcd_schemas.h"

static struct arena arena;

/* Returns whether the bytes are a message, which is then in `into`. */
static bool rewrite(const struct schema *schema, enum encoding from, const uint8_t *bytes,
                    size_t length, enum encoding to, struct buffer *into)
{
    uint64_t message[64];
    uint8_t *exact = memory_new(length); /* so that the sanitizer detects reads after it */
    if (schema->struct_bytes > sizeof(message))
        abort();
    if (length)
        memcpy(exact, bytes, length);
    bool is_valid = !message_decode(schema, from, exact, length, &arena, message, NULL);
    into->length = 0;
    if (is_valid)
        message_encode(schema, to, message, into);
    arena_clear(&arena);
    free(exact);
    return is_valid;
}

/* Writing is stable: the same message always has the same bytes. */
static void check(const struct schema *schema, enum encoding encoding, const struct buffer *message)
{
    struct buffer again = {0}, other = {0};
    enum encoding foreign = encoding == ENCODING_JSON ? ENCODING_PROTOBUF : ENCODING_JSON;
    if (!rewrite(schema, encoding, message->bytes, message->length, foreign, &other) ||
        !rewrite(schema, foreign, other.bytes, other.length, encoding, &again) ||
        again.length != message->length ||
        (again.length && memcmp(again.bytes, message->bytes, again.length) != 0))
        abort();
    buffer_free(&again);
    buffer_free(&other);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    struct buffer message = {0};
    if (length < 2)
        return 0;
    const struct schema *schema = etcd_schemas[bytes[0] % ETCD_SCHEMAS_COUNT].schema;
    enum encoding encoding = bytes[1] % 2 ? ENCODING_JSON : ENCODING_PROTOBUF;
    if (rewrite(schema, encoding, bytes + 2, length - 2, encoding, &message))
        check(schema, encoding, &message);
    buffer_free(&message);
    return 0;
}
