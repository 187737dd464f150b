/* Messages in protobuf's binary format. */
#pragma once

#include "httpd/etcd/codec/arena.h"
#include "httpd/etcd/codec/schema.h"

/* Returns 0, -EPROTO or -EMSGSIZE, as message_decode (codec.h). `message` was zeroed. */
int protobuf_decode(const struct schema *schema, const uint8_t *bytes, size_t length,
                    struct arena *arena, unsigned depth, void *message);

/* Appends a message, or one of its members. */
void protobuf_encode(const struct schema *schema, const void *message, struct buffer *into);
void protobuf_put_member(const struct field *field, const void *message, struct buffer *into);
/* protobuf_encode for a caller that has the result of schema->protobuf_bytes. */
void protobuf_encode_sized(const struct schema *schema, const void *message, size_t bytes,
                           struct buffer *into);
/* Appends one element of a list of messages. */
void protobuf_put_record(const struct field *list, const void *record, struct buffer *into);
/* Its size. Of bytes and texts, only the length is read. */
size_t protobuf_record_bytes(const struct field *list, const void *record);
/* Writes the tag and the length of an embedded message. Returns their size. */
#define PROTOBUF_PREFIX_BYTES_MAX 15u
size_t protobuf_prefix(const struct field *field, uint64_t length,
                       uint8_t into[PROTOBUF_PREFIX_BYTES_MAX]);
