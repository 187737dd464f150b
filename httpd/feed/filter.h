/* One filter for many watches: their key if all have the same one, or else their longest common prefix. */
#pragma once

#include "common/limits.h"
#include "proto/reads/watch.h"

/* Zeroed, it accepts nothing. */
struct filter {
    struct watch watch;
    uint8_t key[LIMIT_KEY_BYTES_CAP];
};

/* Makes it accept what the watch accepts, too. */
void filter_widen(struct filter *filter, const struct watch *watch);
/* Whether `all`, the watch of such a filter, accepts every key that `watch` accepts. */
bool filter_includes(const struct watch *all, const struct watch *watch);
