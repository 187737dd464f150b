#include "deploy/admin/node/kinds.h"

#include "common/cores.h"
#include "common/memory_limit.h"
#include "common/sizing.h"
#include "deploy/admin/node/admin_limits.h"

#include <errno.h>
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
static unsigned fronts_for_cores(void)
{
    return cores_count() <= 2 ? 1 : MIN(cores_count(), DEFAULT_FRONTS_MAX);
}

/* 0: the key is not set. */
static unsigned configured(const struct kind *kind, const struct config *config)
{
    uint64_t processes;
    memcpy(&processes, (const char *)config + kind->processes_at, sizeof(processes));
    return (unsigned)processes;
}

/* The kinds whose number is not configured share what the others leave. */
static unsigned default_fronts(const struct config *config)
{
    unsigned left = (unsigned)sizing_of(SIZING_DEFAULT_FRONTS), sharing = 0;
    for (const struct kind *kind = kinds; kind < kinds + KINDS_COUNT; kind++) {
        if (!kinds_address(kind, config))
            continue;
        left -= MIN(left, configured(kind, config));
        sharing += !configured(kind, config);
    }
    return MAX(MIN(left / MAX(sharing, 1), fronts_for_cores()), 1);
}

unsigned kinds_wanted(const struct kind *kind, const struct config *config)
{
    if (!kind->protocol)
        return 1;
    if (!kinds_address(kind, config))
        return 0;
    return configured(kind, config) ? configured(kind, config) : default_fronts(config);
}

int kinds_check_memory(const struct config *config, struct error *error)
{
    unsigned httpds = kinds_wanted(&kinds[KIND_HTTPD], config);
    unsigned etcdds = kinds_wanted(&kinds[KIND_ETCDD], config);
    unsigned allowed = (unsigned)sizing_of(SIZING_FRONTS);
    if (httpds + etcdds <= allowed)
        return 0;
    return error_set(error, -ENOMEM,
                     "%u httpd and %u etcdd processes do not fit in the node's memory of %llu MiB, "
                     "which allows %u in total: lower or remove http_processes and etcd_processes, "
                     "or give the node more memory",
                     httpds, etcdds, (unsigned long long)(memory_limit_bytes() >> 20), allowed);
}
