#include "httpd/backend/writes/key_limits.h"

#include "proto/commands/key_budget.h"

#include <stdio.h>
#include <sys/param.h>

#define WHILE_SHORT " while a member is short of disk space or memory"
#define UNTIL_UPGRADED " until the upgrade is finished (conure-repl finish-upgrade)"

const char *key_limits_text(enum key_limit limit, uint32_t budget, uint32_t short_budget)
{
    static char text[160];
    struct key_limits limits = key_budget_limits(budget, short_budget);
    uint32_t fitting = (uint32_t)(limits.memory_bytes / KEY_BUDGET_OVERHEAD_BYTES);
    if (limit == KEY_LIMIT_LEASE)
        snprintf(text, sizeof(text), "a lease holds at most %u keys%s", limits.of_lease,
                 budget ? "" : UNTIL_UPGRADED);
    else if (short_budget)
        snprintf(
            text, sizeof(text),
            "a request deletes at most %u keys of 1 KiB, or %u short ones (%u leased)," WHILE_SHORT,
            key_budget_limits(budget, 0).deleted, MIN(limits.deleted, fitting),
            MIN(limits.deleted_leased, fitting));
    else if (budget == KEY_BUDGET_MAX)
        snprintf(text, sizeof(text), "a request deletes at most %u keys", limits.deleted);
    else
        snprintf(text, sizeof(text), "a request deletes at most %u keys, or %u leased keys,%s",
                 limits.deleted, limits.deleted_leased, budget ? WHILE_SHORT : UNTIL_UPGRADED);
    return text;
}
