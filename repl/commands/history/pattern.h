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

/* True if an operand that is taken as one key seems to mean many. */
bool pattern_is_likely(const struct word *key);
/* What to append to an error if no client can have this name, which may be NULL; otherwise "". */
const char *pattern_advise_on_author(const char *author);

bool pattern_matches(const struct pattern *pattern, struct bytes key);
/* The text with which all matching keys begin. It is stored in `into`. */
struct word pattern_prefix(const struct pattern *pattern, struct buffer *into);
