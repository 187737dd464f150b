#include "proto/contracts/differs_file.h"

#include "common/datadir.h"
#include "common/file.h"
#include "common/limits.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

/* Where the mark is, seen from the directory of a file with such a name. */
static const struct {
    const char *pattern, *mark;
} places[] = {
    {DATADIR_TREE_NAME, "../" DATADIR_DIFFERS_PATH},
    {DATADIR_TREE_NAME, DATADIR_DIFFERS_PATH}, /* the link to it */
    {"base-[0-9]*", DIFFERS_FILE_NAME},
};

bool differs_file_marks(const char *source)
{
    char path[LIMIT_PATH_BYTES_MAX + 32];
    const char *slash = strrchr(source, '/'), *name = slash ? slash + 1 : source;
    for (unsigned i = 0; i < sizeof(places) / sizeof(*places); i++) {
        (void)snprintf(path, sizeof(path), "%.*s%s", (int)(name - source), source, places[i].mark);
        if (!fnmatch(places[i].pattern, name, 0) && file_is_present(path))
            return true;
    }
    (void)snprintf(path, sizeof(path), "%s/" DIFFERS_FILE_NAME, source);
    return file_is_present(path);
}

int differs_file_check(const char *source, bool is_forced, struct error *error)
{
    if (!differs_file_marks(source))
        return 0;
    if (!is_forced)
        return error_set(
            error, -ECANCELED,
            DIFFERS_FILE_TEXT
            ". Use the data or a backup of another member. If there "
            "is none, add --force (deploy/docs/troubleshooting.md#copies-of-such-data)");
    (void)fputs("Warning: " DIFFERS_FILE_TEXT ".\n", stderr);
    return 0;
}
