#include "httpd/feed/chunk.h"

#include <stdlib.h>
#include <string.h>

/* The beginning of a further revision is read again, with its rest. */
static void set_end(struct chunk *chunk)
{
    const struct watch_change *last = chunk->count ? &chunk->changes[chunk->count - 1] : NULL;
    chunk->end = (struct position){chunk->head.next, chunk->head.next_skip};
    if (last && position_is_before(chunk->end, position_after(last)))
        chunk->end = position_after(last);
    if (chunk->end.skip && chunk->end.revision > chunk->asked.from) {
        chunk->end.skip = 0;
        chunk->count = chunk_find(chunk, chunk->end);
    }
}

/* The changes, the reply into which they point, and the key are one allocation. */
struct chunk *chunk_new(const struct watch *asked, const struct format *format,
                        struct wire_reader reply)
{
    struct watch_head head;
    struct message_list list;
    if (format_decode_list(&reply, format, &head, &list))
        return NULL;
    size_t count = list.left, length = list.reader.left;
    size_t bytes =
        sizeof(struct chunk) + count * sizeof(struct watch_change) + length + asked->key_bytes;
    struct chunk *chunk = memory_new(bytes);
    uint8_t *copy = (uint8_t *)(chunk->changes + count);
    *chunk =
        (struct chunk){.users = 1, .bytes = bytes, .head = head, .asked = *asked, .count = count};
    list.reader.at = memcpy(copy, list.reader.at, length);
    if (asked->key_bytes)
        chunk->asked.key = memcpy(copy + length, asked->key, asked->key_bytes);
    memset(chunk->changes, 0, count * sizeof(*chunk->changes));
    for (size_t i = 0; i < count; i++)
        (void)format_next(&list, format->record, &chunk->changes[i]);
    set_end(chunk);
    return chunk;
}

void chunk_release(struct chunk *chunk)
{
    if (chunk && !--chunk->users)
        free(chunk);
}

size_t chunk_find(const struct chunk *chunk, struct position position)
{
    size_t low = 0, high = chunk->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (position_is_before(position, position_after(&chunk->changes[middle])))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}
