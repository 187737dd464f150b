/* How clients share what is limited, so that the one that holds most is refused first.
 *
 * Each pool has a limit for one client. A client may hold that much, less three quarters of what the
 * others hold. So a client that takes all it can leaves a third as much, a second one a quarter of that,
 * and so on, and all together hold at most four thirds of the limit. Nothing is ever taken away.
 *
 * A client is an address (server_read_network). Its counters are found by a hash without a key, so they
 * need no allocation, and other processes can read them (share.h). Addresses with the same hash count as
 * one client. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A prime, so that addresses which are closer together than this never have the same hash. */
#define POOL_CLIENTS_MAX 4093u

enum pool {
    /* Those of the node. */
    POOL_CONNECTIONS,
    POOL_ETCD_WATCHES,
    POOL_LOCK_WAITS,
    /* Those of each process. */
    POOL_RESERVE, /* admission.h */
    POOL_STREAMS,
    POOL_BODY_BYTES,
    POOLS_COUNT,
    POOLS_OF_NODE = POOL_RESERVE,
};

/* What a client holds in one process. The owner of each pool keeps it up to date. */
struct pool_client {
    uint32_t held[POOLS_COUNT];
};

struct pool_client *pool_find_client(const uint8_t network[16]);
/* Whether the client may take `more`, while all clients together hold `used`. */
bool pool_admits(const struct pool_client *client, enum pool pool, size_t used, size_t more,
                 size_t limit);
/* The same for the request bodies in all processes of the node. */
bool pool_admits_bodies(const struct pool_client *client, size_t more, size_t limit);
/* The limit of POOL_STREAMS: this process's part of the node's budget (common/sizing.h). */
size_t pool_streams_max(void);
