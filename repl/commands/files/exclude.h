/* The patterns of --exclude. They are compared with a path below a folder or a prefix. */
#pragma once

#include "repl/client/options.h"

bool exclude_matches(const struct options *options, const char *path);
/* Whether a pattern matches the path or one of its folders. */
bool exclude_covers(const struct options *options, struct bytes path);
