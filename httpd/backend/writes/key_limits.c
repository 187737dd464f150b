#include "httpd/backend/writes/key_limits.h"

#include "proto/commands/key_budget.h"

#include <stdio.h>

#define UNTIL_UPGRADED " until the upgrade is finished (conure-repl finish-upgrade)"

const char *key_limits_text(enum key_limit limit, uint32_t budget)
{
    static char text[160];
    struct key_limits limits = key_budget_limits(budget);
    if (limit == KEY_LIMIT_LEASE)
        snprintf(text, sizeof(text), "a lease holds at most %u keys%s", limits.of_lease,
                 budget ? "" : UNTIL_UPGRADED);
    else if (budget == KEY_BUDGET_MAX)
        snprintf(text, sizeof(text), "a request deletes at most %u keys", limits.deleted);
    else
        snprintf(text, sizeof(text), "a request deletes at most %u keys, or %u leased keys,%s",
                 limits.deleted, limits.deleted_leased,
                 budget ? " while a member is short of disk space or memory" : UNTIL_UPGRADED);
    return text;
}
