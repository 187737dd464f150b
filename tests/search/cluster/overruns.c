#include "tests/search/cluster/overruns.h"

#include "httpd/http/limits.h"
#include "tests/search/cluster/ledger.h"

#include <fnmatch.h>
#include <stdio.h>

#define EVENT "limit_reached limit="
#define LINGER_US (30 * SECOND) /* a request in a hung front end can outlast its cause so long */

enum trouble overruns_trouble;
static char unexplained[256];
static struct {
    uint64_t backups_us[HTTPD_BACKUPS_MAX + 1], backups_count; /* the last requests */
    uint64_t replaced_us;                                      /* its store */
} pasts[NODES_MAX];

static bool is_recent(uint64_t us)
{
    return us && now_us < us + LINGER_US;
}

/* ---- causes ---- */

static bool has_any_trouble(unsigned node)
{
    (void)node;
    return overruns_trouble != NO_TROUBLE;
}

static bool has_faults(unsigned node)
{
    (void)node;
    return overruns_trouble == ANY_FAULTS;
}

/* A view ends with its store, or if a daemon hangs. */
static bool may_lose_views(unsigned node)
{
    return has_faults(node) || is_recent(pasts[node].replaced_us);
}

/* The disk may be that of the leader. */
static bool had_full_disk(unsigned node)
{
    size_t position = ledger_after(ANY_REVISION) - 1;
    (void)node;
    while (position && is_recent(ledger_get(position)->applied_us))
        position--;
    return is_excused_since(WAS_FULL, ledger_get(position)->revision);
}

static bool was_at_quota(unsigned node)
{
    (void)node;
    return ledger_was_at_quota(0); /* a deposed leader may judge by an old state */
}

static bool has_many_backups(unsigned node)
{
    return is_recent(pasts[node].backups_us[pasts[node].backups_count % (HTTPD_BACKUPS_MAX + 1)]);
}

/* No other limit has a cause in the simulator. */
static const struct {
    const char *event;
    bool (*has_cause)(unsigned node);
} limits[] = {
    {EVENT "backlog ", has_faults},         {EVENT "backups ", has_many_backups},
    {EVENT "disk_space ", had_full_disk},   {EVENT "quota ", was_at_quota},
    {EVENT "read_time ", has_any_trouble},  {EVENT "view_age ", may_lose_views},
    {EVENT "write_time ", has_any_trouble},
};

/* ---- the check ---- */

void overruns_note_request(const struct node *node, const char *request)
{
    if (!fnmatch("GET /backup*", request, 0) ||
        !fnmatch("POST /v3/maintenance/snapshot*", request, 0))
        pasts[node->number]
            .backups_us[pasts[node->number].backups_count++ % (HTTPD_BACKUPS_MAX + 1)] = now_us;
}

void overruns_note_event(const struct node *node, const char *event)
{
    if (strstr(event, "store_replaced ") == event)
        pasts[node->number].replaced_us = now_us;
    if (*unexplained || strstr(event, EVENT) != event)
        return;
    for (unsigned i = 0; i < COUNT(limits); i++)
        if (strstr(event, limits[i].event) == event && limits[i].has_cause(node->number))
            return;
    snprintf(unexplained, sizeof(unexplained), "n%u at %.6f: %s", node->number,
             (double)now_us / SECOND, event);
}

void overruns_check(void)
{
    REQUIRE(!*unexplained, "a limit is reached without a cause, by %s", unexplained);
}
