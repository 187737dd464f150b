/* Messages in JSON, as etcd's gateway (grpc-gateway) reads and writes them: 64-bit numbers are texts,
 * bytes are in base64, and enums are names. Requests may also contain numbers. */
#pragma once

#include "common/error.h"
#include "common/json.h"
#include "httpd/etcd/codec/arena.h"
#include "httpd/etcd/codec/fields.h"

/* Reads one object, in place. Returns 0, -EPROTO or -EMSGSIZE, as message_decode (codec.h). If the
 * value of a field is invalid, `error` says so. `message` was zeroed. */
int json_decode(const struct schema *schema, struct json_reader *reader, struct arena *arena,
                unsigned depth, void *message, struct error *error);

void json_encode(const struct schema *schema, const void *message, struct buffer *into);
/* Appends a member that has at least one value. */
void json_put_member(const struct field *field, struct field_values values, struct buffer *into);
/* Appends the value of a member, or one element of a list. */
void json_put_value(struct buffer *into, const struct field *field, const void *value);
