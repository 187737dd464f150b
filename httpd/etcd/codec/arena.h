/* Memory for the structs of one request, which is freed at once. Zero-initialised it is empty and
 * valid. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* The memory of one request, so that a small message cannot fill the machine's memory: an empty
 * operation has two bytes in protobuf, and 30 times as many in a struct. A transaction with the three
 * full lists of LIMIT_TXN_OPERATIONS_MAX needs less than 1 MiB. Larger requests are refused. */
#define ARENA_BYTES_MAX (4u << 20)

struct arena_block;

struct arena {
    struct arena_block *block; /* the newest one, which has a list of the others */
    size_t used;               /* of this block */
    size_t total;              /* of all blocks */
    bool is_unlimited;         /* for a client, which limits the size of responses instead */
};

/* Returns zeroed memory, aligned for every struct, or NULL if the arena would exceed its limit. */
void *arena_new(struct arena *arena, size_t bytes);
/* Frees everything that arena_new has returned, but keeps a block for the next request. */
void arena_clear(struct arena *arena);
void arena_free(struct arena *arena);
