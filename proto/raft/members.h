/* httpd asks raftd to change the members or the leader of the cluster: JOIN adds a node, REMOVE
 * removes one, and TRANSFER makes a node the leader, or any node if the id is empty. MEMBER_EDIT has
 * the changes of etcd's API. All have the same reply. */
#pragma once

#include "common/limits.h"
#include "proto/contracts/reasons.h"
#include "proto/raft/propose.h"

#include <stdint.h>

/* One line for the user with its NUL. Longer texts are truncated. */
#define MEMBERS_REASON_BYTES_MAX 512u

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

/* The empty RESET_CLOCK sets the time of the log back (raftd/consensus/clock.c), and is answered with
 * MEMBERS_OK, too. */

enum member_edit_kind { MEMBER_ADD = 1, MEMBER_UPDATE, MEMBER_PROMOTE, MEMBER_REMOVE };

/* Except for REMOVE, version-gated like PROPOSE_SINCE: the status is BAD_REQUEST if a member may be
 * older than MEMBER_TRAITS_SINCE. */
struct member_edit {
    enum member_edit_kind kind;
    uint64_t member_id;                         /* as in struct member_traits */
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];       /* identifies the member if that is 0 */
    char raft_address[LIMIT_ADDRESS_BYTES_MAX]; /* ADD and UPDATE */
    bool is_https;                              /* ADD and UPDATE */
    bool stays_learner;                         /* ADD */
};
MESSAGE_FORMAT(member_edit, member_edit)

struct members_reply {
    /* OK: done. UNKNOWN: in progress; the outcome is unknown. With all other statuses, nothing was
     * or will be changed: NOT_LEADER (see the hint), UNAVAILABLE (there is no leader), BUSY
     * (another change is in progress), NOT_FOUND (there is no member with this id), REFUSED (see
     * the reason), UNREACHABLE (the node to be added cannot be reached). */
    uint16_t status;
    struct leader_hint hint;
    char reason[MEMBERS_REASON_BYTES_MAX]; /* may be empty; see the end of contracts/reasons.def */
};
MESSAGE_FORMAT(members_ok, members_reply)
