#include "httpd/http/pool.h"

#include "common/process/daemon.h"
#include "httpd/http/share.h"

#include <sys/param.h>

struct pool_client *pool_find_client(const uint8_t network[16])
{
    unsigned hash = 0;
    for (unsigned i = 0; i < 16; i++)
        hash = (hash * 256 + network[i]) % POOL_CLIENTS_MAX;
    return &share_own()->clients[hash];
}

static bool is_fair(size_t held, size_t used, size_t more, size_t limit)
{
    size_t others = used - MIN(held, used); /* another process may have just taken more */
    return held + more + others * 3 / 4 <= limit;
}

bool pool_admits(const struct pool_client *client, enum pool pool, size_t used, size_t more,
                 size_t limit)
{
    if (used + more <= limit)
        return true;
    size_t held = pool < POOLS_OF_NODE ? share_count_held(client, pool) : client->held[pool];
    return is_fair(held, used, more, limit);
}

bool pool_admits_bodies(const struct pool_client *client, size_t more, size_t limit)
{
    /* Reading the counters of other processes would slow down each write of a node that has no shortage. */
    if (share_own()->figures.now.body_bytes + more <= limit / (4 * LIMIT_FRONTS_MAX))
        return true;
    return is_fair(share_count_held(client, POOL_BODY_BYTES), share_count_body_bytes(), more,
                   limit);
}

size_t pool_streams_max(void)
{
    static size_t streams;
    if (!streams)
        streams = MIN(sizing_of(SIZING_STREAMS) / daemon_count(), HTTPD_ALL_STREAMS_CAP);
    return streams;
}
