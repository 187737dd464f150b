#include "deploy/admin/node/kinds.h"

#include "common/cores.h"
#include "deploy/admin/node/admin_limits.h"

#include <string.h>
#include <sys/param.h>

/* So many of a kind keep storaged and raftd busy. More only give them smaller batches, and storaged
 * sends every change to each one that has a watcher. */
#define DEFAULT_FRONTS_MAX 4u

const struct kind kinds[KINDS_COUNT] = {
    {.name = "storaged",
     .program = "conure-storaged",
     .stop_ms = LAUNCH_STOP_STORAGED_MS,
     .slow_ms = LAUNCH_SLOW_STORAGED_MS,
     .scope = SCOPE_STORAGED},
    {.name = "raftd",
     .program = "conure-raftd",
     .stop_ms = LAUNCH_STOP_MS,
     .slow_ms = LAUNCH_SLOW_MS,
     .scope = SCOPE_RAFTD},
    {.name = "httpd",
     .program = "conure-httpd",
     .stop_ms = LAUNCH_STOP_MS,
     .slow_ms = LAUNCH_SLOW_MS,
     .scope = SCOPE_FRONTS,
     .protocol = "HTTP",
     .address_key = "http_addr",
     .address_at = offsetof(struct config, http_address),
     .processes_at = offsetof(struct config, http_processes)},
    {.name = "etcdd",
     .program = "conure-etcdd",
     .stop_ms = LAUNCH_STOP_MS,
     .slow_ms = LAUNCH_SLOW_MS,
     .scope = SCOPE_FRONTS,
     .protocol = "etcd",
     .address_key = "etcd_addr",
     .address_at = offsetof(struct config, etcd_address),
     .processes_at = offsetof(struct config, etcd_processes),
     .explains_only_gets = true},
};

const struct config_address *kinds_address(const struct kind *kind, const struct config *config)
{
    const char *at = (const char *)config + kind->address_at;
    const struct config_address *address = (const struct config_address *)(const void *)at;
    return kind->protocol && address->port ? address : NULL;
}

const struct kind *kinds_find(const char *name)
{
    for (unsigned i = 0; i < KINDS_COUNT; i++)
        if (!strcmp(name, kinds[i].name) || !strcmp(name, kinds[i].program))
            return &kinds[i];
    return NULL;
}

/* storaged and raftd need the second core. */
unsigned kinds_default_fronts(unsigned cores)
{
    return cores <= 2 ? 1 : MIN(cores, DEFAULT_FRONTS_MAX);
}

unsigned kinds_wanted(const struct kind *kind, const struct config *config)
{
    uint64_t processes;
    if (!kind->protocol)
        return 1;
    if (!kinds_address(kind, config))
        return 0;
    memcpy(&processes, (const char *)config + kind->processes_at, sizeof(processes));
    return processes ? (unsigned)processes : kinds_default_fronts(cores_count());
}
