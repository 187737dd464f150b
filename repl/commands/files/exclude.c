#include "repl/commands/files/exclude.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* A pattern with a slash before its end is for the whole path, any other for the last name. */
static bool matches(const char *given, const char *path)
{
    char *pattern = memory_copy_string(given);
    for (size_t end = strlen(pattern); end && pattern[end - 1] == '/';)
        pattern[--end] = '\0';
    const char *rest = pattern + (strncmp(pattern, "./", 2) ? 0 : 1);
    bool is_match = !fnmatch(rest + strspn(rest, "/"),
                             strchr(pattern, '/') ? path : last_name(path), FNM_PATHNAME);
    free(pattern);
    return is_match;
}

bool exclude_matches(const struct options *options, const char *path)
{
    for (unsigned i = 0; i < options->excluded.count; i++)
        if (matches(options->excluded.names[i], path))
            return true;
    return false;
}

bool exclude_covers(const struct options *options, struct bytes path)
{
    char part[LIMIT_KEY_BYTES_CAP + 1];
    for (size_t end = 1; options->excluded.count && end <= path.length; end++) {
        if (end < path.length && path.bytes[end] != '/')
            continue;
        (void)snprintf(part, sizeof(part), "%.*s", (int)end, (const char *)path.bytes);
        if (exclude_matches(options, part))
            return true;
    }
    return false;
}
