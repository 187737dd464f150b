/* Messages in the bodies of requests and answers.
 *
 * | protocol  | body of one message           | body of a stream of messages                     |
 * |-----------|-------------------------------|--------------------------------------------------|
 * | gRPC      | 0, length (4 bytes), protobuf | the same for each message                        |
 * | JSON      | JSON                          | requests: JSON texts; answers: {"result":...}\n  | */
#pragma once

#include "httpd/etcd/codec/gaps.h"
#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"

#define FRAME_GRPC_HEAD_BYTES 5u

/* Takes the next message from the beginning of `rest`, which is what has arrived of the request's body
 * and was not used yet. ret_message->bytes is NULL if there is no complete one. Returns NULL, or the
 * error with which the call ends. */
const struct etcd_error *frame_next(const struct request *request, enum encoding encoding,
                                    struct bytes *rest, struct bytes *ret_message);

/* Writes the frame around a message: frame_begin, the message, frame_end with what frame_begin has
 * returned. */
size_t frame_begin(enum encoding encoding, bool is_stream, struct buffer *into);
void frame_end(enum encoding encoding, bool is_stream, struct buffer *into, size_t begin);
/* Writes a message with gaps in its frame. Returns the length of the message with their content. */
uint64_t frame_with_gaps(enum encoding encoding, bool is_stream, const struct schema *schema,
                         const void *message, struct gap *gaps, size_t count, struct buffer *into);
