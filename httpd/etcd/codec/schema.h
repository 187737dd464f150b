/* Schemas: each message of etcd's API is described once, by a table of the members of a struct. The
 * table serves protobuf and JSON, in both directions.
 *
 * A field that is missing in a message is 0, empty or NULL in the struct, and such a member is not
 * written. An embedded message is a pointer, so it counts as present even if it has no fields.
 *
 * Of the members of a oneof, only the last one in the message is set. A number in a oneof is not written
 * either if it is 0: only comparisons have some, which a node reads and never writes. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>
#include <stdint.h>

/* The C type of each kind is that in a struct of messages.h. */
enum field_kind {
    FIELD_BOOL,    /* bool */
    FIELD_INT64,   /* int64_t */
    FIELD_UINT64,  /* uint64_t */
    FIELD_UINT32,  /* uint32_t */
    FIELD_ENUM,    /* an enum. It may have a number without a name, because etcd adds some */
    FIELD_BYTES,   /* struct bytes */
    FIELD_TEXT,    /* struct bytes with valid UTF-8 */
    FIELD_MESSAGE, /* const struct NAME * */
};

struct field {
    const char *name; /* in JSON; also accepted in lowerCamelCase */
    uint32_t number;  /* in protobuf */
    uint8_t kind;     /* enum field_kind */
    bool is_one_of;
    /* The struct has a pointer NAME to an array and its length NAME_count (size_t). */
    bool is_list;
    uint16_t offset, count_offset; /* in the struct */
    uint16_t size;                 /* of a value; of an embedded message: of its struct */
    const struct schema *message;  /* of FIELD_MESSAGE */
    const char *const *names;      /* of FIELD_ENUM, by number; the last one is NULL */
};

struct schema {
    size_t struct_bytes;
    const struct field *fields; /* by number; the last one has the number 0 */
    /* Generated from the fields: the size of a message, and its bytes, whose end is returned. */
    size_t (*protobuf_bytes)(const void *message);
    uint8_t *(*protobuf_put)(uint8_t *at, const void *message);
};
