/* Decodes and encodes the messages of messages.h.
 *
 *   struct etcd_range_request range;
 *   if (message_decode(&etcd_range_request_schema, encoding, body, length, &arena, &range, &error))
 *       ...
 *   struct etcd_range_response answer = {.header = &header, .kvs = kvs, .kvs_count = count};
 *   message_encode(&etcd_range_response_schema, encoding, &answer, &buffer); */
#pragma once

#include "common/error.h"
#include "httpd/etcd/codec/arena.h"
#include "httpd/etcd/codec/schema.h"

enum encoding {
    ENCODING_PROTOBUF,
    ENCODING_JSON, /* as etcd's JSON gateway writes it */
};

/* Levels of messages within messages. By default, etcd accepts 128 levels of transactions; each
 * needs two, and the innermost operation one more. Messages with more levels are refused, so that
 * none can use up the stack. */
#define MESSAGE_DEPTH_MAX (2 * 128u + 1)

/* Decodes exactly one message. Its bytes and texts point into `bytes`, so these must remain as long as
 * the struct is used; JSON is decoded in place, which changes `bytes`. Everything else is in the arena.
 * Without any bytes, the message is empty, also in JSON.
 *
 * Returns 0; -EPROTO if the message is invalid, and `error` then says where; or -EMSGSIZE if it exceeds
 * the limits of the arena or the depth. The struct must not be used after an error. */
int message_decode(const struct schema *schema, enum encoding encoding, uint8_t *bytes,
                   size_t length, struct arena *arena, void *ret_message, struct error *error);

/* Appends the message to the buffer. */
void message_encode(const struct schema *schema, enum encoding encoding, const void *message,
                    struct buffer *into);
