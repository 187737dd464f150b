/* Why a setting of etcd has no equivalent. */
#pragma once

#include <stdbool.h>

struct reason {
    const char *names; /* patterns for fnmatch, separated by blanks */
    bool needs_attention;
    const char *text;
};

/* There is one for unknown names, too. */
const struct reason *reason_of(const char *name);
/* Whether etcd has this setting. */
bool reason_is_known(const char *name);
