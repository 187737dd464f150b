/* Finds the lines that two texts have in common. */
#pragma once

#include "common/buffer.h"

struct line {
    struct bytes text; /* with its line break, which only the last line may lack */
    uint64_t hash;
    bool is_changed;
};

struct lines {
    struct line *each; /* the caller frees it */
    size_t count;
};

/* Splits both texts into lines. Those that are not changed are equal in both texts, and in the same order. */
void line_match(struct bytes before, struct bytes after, struct lines ret_lines[2]);
