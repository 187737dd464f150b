#include "httpd/etcd/codec/arena.h"

#include "common/buffer.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Enough for a transaction of Kubernetes, and so small that malloc has a fast path for it. It is kept for
 * the next request. */
#define BLOCK_BYTES 976u
#define ALIGNMENT 16u

struct arena_block {
    struct arena_block *older;
    size_t bytes;
    _Alignas(ALIGNMENT) uint8_t content[];
};

/* Each block is as large as all older ones, so that there are only a few. */
static bool add_block(struct arena *arena, size_t bytes_min)
{
    size_t bytes = arena->total ? arena->total : BLOCK_BYTES;
    size_t left = arena->is_unlimited ? SIZE_MAX : ARENA_BYTES_MAX - arena->total;
    if (bytes > left)
        bytes = left;
    if (bytes < bytes_min)
        bytes = bytes_min;
    if (bytes > left)
        return false;
    struct arena_block *block = memory_new(sizeof(*block) + bytes);
    *block = (struct arena_block){.older = arena->block, .bytes = bytes};
    arena->block = block;
    arena->used = 0;
    arena->total += bytes;
    return true;
}

void *arena_new(struct arena *arena, size_t bytes)
{
    if (bytes > ARENA_BYTES_MAX && !arena->is_unlimited)
        return NULL;
    bytes = (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    if ((!arena->block || bytes > arena->block->bytes - arena->used) && !add_block(arena, bytes))
        return NULL;
    void *memory = arena->block->content + arena->used;
    arena->used += bytes;
    return memset(memory, 0, bytes);
}

void arena_clear(struct arena *arena)
{
    struct arena_block *block = arena->block;
    while (block && (block->older || block->bytes > BLOCK_BYTES)) {
        struct arena_block *older = block->older;
        free(block);
        block = older;
    }
    arena->block = block;
    arena->used = 0;
    arena->total = block ? block->bytes : 0;
}

void arena_free(struct arena *arena)
{
    arena_clear(arena);
    free(arena->block);
    *arena = (struct arena){0};
}
