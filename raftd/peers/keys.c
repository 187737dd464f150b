/* Changes of cluster_key_file while the node runs. A connection with a key that is not the first one
 * any more is replaced, and incoming connections with a removed key are closed. If all nodes have
 * the new key before one of them connects with it, no message is lost (common/config/cluster_key.h). */
#include "raftd/peers/private.h"

#include "common/logger.h"

static void change_keys(struct peers *peers)
{
    const struct cluster_keys *keys = peers->options.keys;
    logger_info("cluster_keys_changed", "keys=%u connects_with=%s", keys->count,
                keys->list[0].is_none ? "none" : "key");
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        for (int link = 0; peers->list[i] && link < LINKS; link++)
            if (peers->list[i]->links[link]->client)
                bus_client_change_key(peers->list[i]->links[link]->client);
    bus_server_change_keys(peers->server);
}

void peers_watch_keys(void *context)
{
    struct peers *peers = context;
    char reason[ERROR_TEXT_BYTES + 8];
    struct error error = {""};
    if (!peers->options.keys)
        return;
    int code = cluster_keys_refresh(peers->options.keys, &error);
    if (code == CLUSTER_KEYS_CHANGED)
        change_keys(peers);
    else if (code)
        logger_error("cluster_keys_invalid", "reason=%s",
                     logger_quoted(reason, sizeof(reason), error.text));
    loop_timer_set(peers->options.loop, &peers->keys_timer,
                   loop_now_ms(peers->options.loop) + PEERS_KEYS_MS, peers_watch_keys, peers);
}

const struct tls *peers_tls(const struct peers *peers)
{
    return peers->options.keys ? &peers->tls : NULL;
}
