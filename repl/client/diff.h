/* Compares two texts by lines. */
#pragma once

#include "repl/client/display.h"

struct diff_side {
    const char *note; /* follows the key in its label */
    struct bytes text;
};

/* Appends what changes from the first value of the key to the second, in the unified format; nothing if they
 * are equal. A terminal gets escaped text. */
void diff_append(const struct display *display, struct bytes key, const struct diff_side sides[2],
                 struct buffer *into);
