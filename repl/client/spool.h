/* Sorts the keys of a command, of which there may be more than fit into memory. */
#pragma once

#include "common/error.h"
#include "common/sorter.h"

/* Its temporary file is in $TMPDIR, or else in /tmp. */
struct sorter *spool_new(void);
/* Describes an error of that sorter, and returns it. */
int spool_explain(int code, struct error *error);
