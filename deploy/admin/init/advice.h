/* Prints what a command of init has written, and what the operator does next. */
#pragma once

#include "deploy/admin/init/folders.h"

struct advice {
    const char *directory; /* as the operator has typed it */
    const struct folders *folders;
    const struct roster *before; /* the command */
};

typedef void advice_fn(const struct advice *advice);

advice_fn advice_created, advice_added, advice_replaced, advice_removed, advice_renewed,
    advice_new_ca, advice_dropped_ca;

/* Calls `fn`, and says where the superseded files are. */
void advice_print(advice_fn *fn, struct advice advice);
