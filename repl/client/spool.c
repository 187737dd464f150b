#include "repl/client/spool.h"

#include "repl/client/limits.h"

#include <stdlib.h>
#include <string.h>

static const char *directory(void)
{
    const char *named = getenv("TMPDIR");
    return named && named[0] ? named : "/tmp";
}

struct sorter *spool_new(void)
{
    return sorter_new(directory(), (struct sorter_limits){.run_bytes = REPL_SORT_BYTES});
}

int spool_explain(int code, struct error *error)
{
    return error_set(
        error, code,
        "cannot keep the keys in a temporary file in %s: %s; TMPDIR names another folder",
        directory(), strerror(-code));
}
