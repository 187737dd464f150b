/* A copy is the struct, then the key, then the value. Only this process reads it, so the lengths in the struct are
 * valid, and the pointers are set again. */
#include "repl/commands/plan/change.h"

void change_append(const struct change *change, struct buffer *into)
{
    buffer_append(into, change, sizeof(*change));
    buffer_append(into, change->key.bytes, change->key.length);
    buffer_append(into, change->value.bytes, change->value.length);
}

struct change change_take(const uint8_t **at)
{
    struct change change;
    memcpy(&change, *at, sizeof(change));
    change.key.bytes = *at + sizeof(change);
    change.value.bytes = change.key.bytes + change.key.length;
    *at = change.value.bytes + change.value.length;
    return change;
}
