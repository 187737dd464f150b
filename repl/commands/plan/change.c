/* The value of an item is the struct, then the key, then the value. Only this process reads it. */
#include "repl/commands/plan/change.h"

#include <stddef.h>

constexpr size_t HEAD_BEGIN = offsetof(struct change, kind);
constexpr size_t HEAD_BYTES = sizeof(struct change) - HEAD_BEGIN;

int change_spool(struct sorter *sorter, struct bytes key, uint64_t number,
                 const struct change *change)
{
    uint8_t space[1024];
    uint32_t key_bytes = (uint32_t)change->key.length;
    struct buffer record = {.bytes = space, .capacity = sizeof(space), .is_borrowed = true};
    buffer_append(&record, (const uint8_t *)change + HEAD_BEGIN, HEAD_BYTES);
    buffer_append(&record, &key_bytes, sizeof(key_bytes));
    buffer_append(&record, change->key.bytes, change->key.length);
    buffer_append(&record, change->value.bytes, change->value.length);
    int code = sorter_add(sorter, (struct sorter_item){key, buffer_bytes(&record), number});
    buffer_free(&record);
    return code;
}

struct change change_of_item(const struct sorter_item *item)
{
    struct change change;
    uint32_t key_bytes;
    const uint8_t *at = item->value.bytes, *end = at + item->value.length;
    memcpy((uint8_t *)&change + HEAD_BEGIN, at, HEAD_BYTES);
    memcpy(&key_bytes, at + HEAD_BYTES, sizeof(key_bytes));
    at += HEAD_BYTES + sizeof(key_bytes);
    change.key = (struct bytes){at, key_bytes};
    change.value = (struct bytes){at + key_bytes, (size_t)(end - at) - key_bytes};
    return change;
}
