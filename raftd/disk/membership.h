/* The members of the cluster and their addresses: the content of a CONFIGURATION entry.
 *
 * OFFSET SIZE FIELD
 * 0      4    number of members; the fields that follow exist once for each member
 * -      8    member number (identity.h)
 * -      1    1 if it is a voter, 0 if it is a learner
 * -      -    node id (text: its length in 4 bytes, then its bytes)
 * -      -    Raft address (text)
 * -      -    HTTP URL (text)
 *
 * After the last member, only if the log may contain what not every release can apply:
 * -      2    version_min. Earlier releases refuse to read such an entry
 *
 * After that, only if version_min is at least MEMBER_TRAITS_SINCE and not all of it is zero:
 * -      1    number of unstarted members; the fields that follow exist once for each member, and then
 *             once for each unstarted member
 * -      8    member id
 * -      2    etcd port
 * -      1    flags: 1 stays a learner, 2 https, 4 spare; 4 only if version_min is at least
 *             MEMBERSHIP_SPARES_SINCE, and it has no meaning for a voter
 * -      2    only with the flag 4: earlier members that it may replace, as a member_set; never 0. Only
 *             release 0.10 uses the value
 * -      -    former address (text); for an unstarted member, its Raft address */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/status/status.h"
#include "raftd/core/raft.h"

_Static_assert(STATUS_SERVERS_MAX == RAFT_MEMBERS_MAX, "a status shows every member");
_Static_assert(LIMIT_NODE_ID_BYTES_MAX + LIMIT_ADDRESS_BYTES_MAX + LIMIT_URL_BYTES_MAX + 32 <
                   LIMIT_CONFIGURATION_BYTES_MAX,
               "a cluster of one always fits");

#define MEMBERSHIP_SPARES_SINCE 13u

/* A set of started members: bit N stands for the member at position N. */
typedef uint16_t member_set;
#define MEMBER_AT(position) ((member_set)(1u << (position)))
_Static_assert(RAFT_MEMBERS_MAX <= 16, "a set has a bit for each member");

struct membership {
    uint64_t index; /* of its entry; 0: there is none yet */
    uint32_t count;
    uint64_t numbers[RAFT_MEMBERS_MAX];
    struct raft_server servers[RAFT_MEMBERS_MAX];
    uint16_t version_min; /* the MESSAGES_VERSION that each member needs at least; 0: any */
    /* Members that wait for a node to join at their address. They follow the first `count` servers,
     * have no number, and take no part in Raft. */
    uint32_t unstarted_count;
    /* Not empty: a client has changed the member's address, but the node still advertises this one. */
    char former_addresses[RAFT_MEMBERS_MAX][LIMIT_ADDRESS_BYTES_MAX];
};

void membership_encode(struct buffer *into, const struct membership *membership);
/* Whether the entry has at most LIMIT_CONFIGURATION_BYTES_MAX. A larger one must not be
 * proposed. */
bool membership_fits(const struct membership *membership);
/* Returns 0 or -EPROTO. The caller sets the index. */
int membership_decode(struct wire_reader *body, struct membership *ret_membership);
void membership_to_core(const struct membership *membership,
                        struct raft_configuration *configuration);
/* Whether both have the same members at the same addresses. Their indexes may differ. */
bool membership_is_same(const struct membership *a, const struct membership *b);
/* The position of the member with this number; `count` if there is none. */
uint32_t membership_find(const struct membership *membership, uint64_t number);
/* The member with this number; NULL if there is none. */
const struct raft_server *membership_server(const struct membership *membership, uint64_t number);
/* The number of members, including unstarted ones. */
uint32_t membership_total(const struct membership *membership);
/* Appends an empty member to the started ones. There must be space. */
void membership_grow(struct membership *membership);
/* Removes a started or unstarted member. */
void membership_remove(struct membership *membership, uint32_t position);
