#include "httpd/http/pool.h"

#include "httpd/http/share.h"

#include <sys/param.h>

struct pool_client *pool_find_client(const uint8_t network[16])
{
    unsigned hash = 0;
    for (unsigned i = 0; i < 16; i++)
        hash = (hash * 256 + network[i]) % POOL_CLIENTS_MAX;
    return &share_own()->clients[hash];
}

bool pool_admits(const struct pool_client *client, enum pool pool, size_t used, size_t more,
                 size_t limit)
{
    if (used + more <= limit)
        return true;
    size_t held = pool < POOLS_OF_NODE ? share_count_held(client, pool) : client->held[pool];
    size_t others = used - MIN(held, used); /* another process may have just taken more */
    return held + more + others * 3 / 4 <= limit;
}
