/* The keys that an operand of revert or log selects. In a glob, * matches any text, also with
 * slashes, and a backslash makes the next byte literal. A glob that ends with a slash is a folder,
 * and includes all keys below it. With --prefix, every operand includes all keys that begin with it. */
#pragma once

#include "repl/client/options.h"

struct pattern {
    struct word text;
    bool is_glob, is_prefix;
};

struct pattern pattern_of(const struct options *options, struct word operand);

bool pattern_matches(const struct pattern *pattern, struct bytes key);
/* The text with which all matching keys begin. It is stored in `into`. */
struct word pattern_prefix(const struct pattern *pattern, struct buffer *into);
