#include "httpd/feed/chunk.h"

#include <stdlib.h>
#include <string.h>

/* Sorting the keys costs about as much as comparing all of them so often. */
#define UNSORTED_SEARCHES_MAX 8u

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
    if (!chunk || --chunk->users)
        return;
    free(chunk->by_key);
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

/* ---- searching by key ---- */

static struct bytes key_at(const struct chunk *chunk, size_t i)
{
    return (struct bytes){chunk->changes[i].key, chunk->changes[i].key_bytes};
}

static bool accepts(const struct chunk *chunk, const struct watch *watch, size_t i)
{
    return watch_accepts(watch, chunk->changes[i].key, chunk->changes[i].key_bytes);
}

static int compare_keys(const void *a, const void *b, void *chunk)
{
    return bytes_compare(key_at(chunk, *(const uint32_t *)a), key_at(chunk, *(const uint32_t *)b));
}

static void sort_keys(struct chunk *chunk)
{
    chunk->by_key = memory_new(chunk->count * sizeof(*chunk->by_key));
    for (uint32_t i = 0; i < chunk->count; i++)
        chunk->by_key[i] = i;
    qsort_r(chunk->by_key, chunk->count, sizeof(*chunk->by_key), compare_keys, chunk);
}

/* The keys of any watch follow each other in `by_key`, from here on. */
static size_t first_rank(const struct chunk *chunk, const struct watch *watch)
{
    size_t low = 0, high = chunk->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(key_at(chunk, chunk->by_key[middle]),
                          (struct bytes){watch->key, watch->key_bytes}) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Two searches take turns. The one in the order of the changes ends soon for a watch that accepts many of them,
 * and the one in the order of the keys for a watch that accepts few. */
size_t chunk_search(struct chunk *chunk, const struct watch *watch, size_t first)
{
    if (first == chunk->count || accepts(chunk, watch, first))
        return first;
    if (!chunk->by_key && ++chunk->searches > UNSORTED_SEARCHES_MAX)
        sort_keys(chunk);
    size_t next = first + 1, best = chunk->count,
           rank = chunk->by_key ? first_rank(chunk, watch) : 0;
    for (; next < best && !accepts(chunk, watch, next); next++) {
        if (!chunk->by_key)
            continue;
        if (rank == chunk->count || !accepts(chunk, watch, chunk->by_key[rank]))
            return best;
        size_t found = chunk->by_key[rank++];
        if (found > next && found < best)
            best = found;
    }
    return next;
}
