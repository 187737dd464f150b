/* The addresses of the members, as they reported them when they connected to this node: a member
 * may have moved since the configuration was written. The leader writes what is new into the
 * configuration. */
#pragma once

#include "raftd/disk/membership.h"

struct addresses {
    struct membership seen; /* the newest addresses, by number; `voter` has no meaning */
    uint64_t index;         /* of the configuration that was last compared with them */
    bool may_differ;        /* from that configuration */
    bool has_etcd_port[RAFT_MEMBERS_MAX]; /* the member in `seen` has reported it, even as 0 */
};

void addresses_set(struct addresses *addresses, uint64_t number, const char *raft_address,
                   const char *http_url);
/* Follows addresses_set. */
void addresses_set_etcd_port(struct addresses *addresses, uint64_t number, uint16_t port);
/* Returns true if `membership` is out of date. Then *ret_changed must replace it. */
bool addresses_differ(struct addresses *addresses, const struct membership *membership,
                      struct membership *ret_changed);
/* *ret_changed was not written. So addresses_differ must return it again. */
void addresses_retry(struct addresses *addresses);
