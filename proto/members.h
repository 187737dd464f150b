/* httpd asks raftd to change the members or the leader of the cluster: JOIN adds a node, REMOVE
 * removes one, and TRANSFER makes a node the leader, or any node if the id is empty. All three have
 * the same reply. */
#pragma once

#include "common/limits.h"
#include "proto/propose.h"

#include <stdint.h>

/* One line for the user with its NUL. Longer texts are truncated. */
#define MEMBERS_REASON_BYTES_MAX 512u
/* The reason of REFUSED begins with this if the reachable voters would not be a quorum. */
#define MEMBERS_UNHEALTHY "unhealthy cluster: "

struct join {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char raft_address[LIMIT_ADDRESS_BYTES_MAX]; /* host:port */
};
MESSAGE_FORMAT(join, join) /* answered when the node is a voter */

struct member_name {
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
};
MESSAGE_FORMAT(remove, member_name)
MESSAGE_FORMAT(transfer, member_name)

struct members_reply {
    /* OK: done. UNKNOWN: in progress; the outcome is unknown. With all other statuses, nothing was
     * or will be changed: NOT_LEADER (see the hint), UNAVAILABLE (there is no leader), BUSY
     * (another change is in progress), NOT_FOUND (there is no member with this id), REFUSED (see
     * the reason), UNREACHABLE (the node to be added cannot be reached). */
    uint16_t status;
    struct leader_hint hint;
    char reason[MEMBERS_REASON_BYTES_MAX]; /* may be empty */
};
MESSAGE_FORMAT(members_ok, members_reply)
