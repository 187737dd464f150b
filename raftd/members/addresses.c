#include "raftd/members/addresses.h"

#include <stdio.h>
#include <string.h>

void addresses_set(struct addresses *addresses, uint64_t number, const char *raft_address,
                   const char *http_url)
{
    struct membership *seen = &addresses->seen;
    uint32_t slot = membership_find(seen, number);
    addresses->may_differ = true;
    if (slot == RAFT_MEMBERS_MAX)
        slot = 0; /* the list is full of nodes that were members once: overwrite an old one */
    else if (slot == seen->count)
        seen->count++;
    if (seen->numbers[slot] != number)
        addresses->has_etcd_port[slot] = false;
    seen->numbers[slot] = number;
    snprintf(seen->servers[slot].raft_address, LIMIT_ADDRESS_BYTES_MAX, "%s", raft_address);
    snprintf(seen->servers[slot].http_url, LIMIT_URL_BYTES_MAX, "%s", http_url);
}

void addresses_set_etcd_port(struct addresses *addresses, uint64_t number, uint16_t port)
{
    uint32_t slot = membership_find(&addresses->seen, number);
    if (slot == addresses->seen.count)
        return;
    addresses->seen.servers[slot].traits.etcd_port = port;
    addresses->has_etcd_port[slot] = addresses->may_differ = true;
}

/* A node that listens on all addresses can only guess which one to advertise. If the configuration
 * already contains an address that works from other machines, the guess is ignored. */
static bool is_local(const char *address)
{
    static const char *const names[] = {"127.", "localhost:", "[::1]:", "0.0.0.0:", "[::]:"};
    for (unsigned i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (!strncmp(address, names[i], strlen(names[i])))
            return true;
    return false;
}

static void take_addresses(struct raft_server *server, char *former, const struct raft_server *seen)
{
    if (is_local(seen->raft_address) && !is_local(server->raft_address))
        return;
    if (strcmp(seen->raft_address, former) != 0) {
        memcpy(server->raft_address, seen->raft_address, sizeof(seen->raft_address));
        former[0] = '\0';
    }
    memcpy(server->http_url, seen->http_url, sizeof(seen->http_url));
}

bool addresses_differ(struct addresses *addresses, const struct membership *membership,
                      struct membership *ret_changed)
{
    if (!addresses->may_differ && addresses->index == membership->index && membership->index)
        return false;
    *ret_changed = *membership;
    addresses->may_differ = false;
    addresses->index = membership->index;
    for (uint32_t i = 0; i < membership->count; i++) {
        uint32_t slot = membership_find(&addresses->seen, membership->numbers[i]);
        if (slot == addresses->seen.count)
            continue;
        const struct raft_server *seen = &addresses->seen.servers[slot];
        take_addresses(&ret_changed->servers[i], ret_changed->former_addresses[i], seen);
        if (addresses->has_etcd_port[slot])
            ret_changed->servers[i].traits.etcd_port = seen->traits.etcd_port;
    }
    /* index 0: the configuration of a new cluster has not been written yet */
    return membership->index == 0 || !membership_is_same(ret_changed, membership);
}

void addresses_retry(struct addresses *addresses)
{
    addresses->may_differ = true;
}
