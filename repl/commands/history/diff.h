/* Compares two texts by lines. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

struct diff_side {
    struct buffer label; /* one line that ends with a NUL */
    struct buffer text;
};

/* Appends what changes from the first text to the second, in the unified format; nothing if they
 * are equal. A negative errno if the program diff cannot be run. */
int diff_append(const struct diff_side sides[2], struct buffer *into, struct error *error);
