/* The members of a struct, as its schema describes them: what protobuf and JSON have in common. */
#pragma once

#include "common/inline.h"
#include "httpd/etcd/codec/arena.h"
#include "httpd/etcd/codec/schema.h"

#include <string.h>

/* Returns the space for one more value of the field: the member, a new element of its list, or the
 * struct of the embedded message. NULL: the arena is full. */
void *field_place(const struct schema *schema, const struct field *field, void *message,
                  struct arena *arena);

/* Stores a bool, number or enum. */
void field_store(const struct field *field, void *value, uint64_t number);

/* ---- reading, without a call, because each answer has thousands of members ---- */

/* Returns a bool, number or enum. Negative ones are extended to 64 bits. */
ALWAYS_INLINE uint64_t field_load(const struct field *field, const void *value)
{
    uint64_t number;
    uint32_t small;
    if (field->kind == FIELD_BOOL)
        return *(const bool *)value;
    if (field->size == sizeof(number)) {
        memcpy(&number, value, sizeof(number));
        return number;
    }
    memcpy(&small, value, sizeof(small));
    return field->kind == FIELD_ENUM ? (uint64_t)(int32_t)small : small;
}

/* The values of one field in a struct. An embedded message is its struct. */
struct field_values {
    const char *at;
    size_t count; /* 0 if the field is not written */
};

ALWAYS_INLINE struct field_values field_values(const struct field *field, const void *message)
{
    const char *member = (const char *)message + field->offset;
    struct field_values values = {.at = member};
    if (field->is_list || field->kind == FIELD_MESSAGE)
        memcpy(&values.at, member, sizeof(values.at));
    if (field->is_list)
        memcpy(&values.count, (const char *)message + field->count_offset, sizeof(values.count));
    else if (field->kind == FIELD_MESSAGE)
        values.count = values.at != NULL;
    else if (field->kind >= FIELD_BYTES)
        values.count = ((const struct bytes *)member)->length > 0;
    else
        values.count = field_load(field, member) != 0;
    return values;
}
