/* A table whose columns are as wide as their longest cell. */
#pragma once

#include "common/buffer.h"

#include <stddef.h>

#define TABLE_COLUMNS_MAX 12u

/* Zero-initialised except `columns`, `texts` and `width_max`. */
struct table {
    unsigned columns;
    unsigned cells;
    unsigned texts; /* the first columns; the others have numbers, and are aligned to the right */
    /* 0: none. To fit, the longest texts lose their middle, so that the numbers stay visible. */
    size_t width_max;
    size_t widths[TABLE_COLUMNS_MAX];
    struct buffer text; /* the cells, each with a NUL */
};

/* Adds the next cell, row by row. Control characters are escaped. */
void table_add(struct table *table, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same for any bytes. */
void table_add_bytes(struct table *table, const void *bytes, size_t length);

/* Appends the lines and frees the memory of the table. */
void table_finish(struct table *table, struct buffer *into);
