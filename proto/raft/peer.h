/* The messages between the raftds of different nodes.
 *
 * HELLO and WELCOME begin each connection. A leader sends INVITE to a node that shall join its
 * cluster. RAFT has any number of messages of the core, and ENTRIES one with its entries.
 * FORWARD is a call of httpd for the leader; the reply is that to the call. PING and PONG are
 * empty. RAFT, ENTRIES, REPORT, DIVERGED, REMOVED, MOVED, CLOCK and ETCD_PORT have no reply. */
#pragma once

#include "common/buffer.h"
#include "common/config/members_file.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/contracts/reasons.h"
#include "proto/hello.h"
#include "proto/raft/apply.h"
#include "proto/raft/propose.h"
#include "raftd/core/message.h"

#define PEER_REASON_BYTES_MAX 400u

/* Two members have one connection for each of the channels CONTROL and BULK; a new connection
 * replaces an old one. For an invitation, HELLO and WELCOME contain only `hello` and the channel;
 * the other fields are empty. */
enum peer_channel {
    PEER_INVITATION = 1, /* with the role INVITER; the others with MEMBER */
    PEER_CONTROL = 2,    /* short messages that must not wait for long ones */
    PEER_BULK = 3,       /* entries and snapshots */
};

struct peer_hello {
    struct hello hello;
    uint8_t cluster_id[16];
    uint64_t number;           /* of the sender; 0: it does not belong to a cluster */
    uint64_t expected_number;  /* of the addressee; 0: any */
    enum peer_channel channel; /* in a WELCOME the same, or CONTROL */
    bool is_listed;            /* the sender's cluster has the addressee as a member */
    char raft_address[LIMIT_ADDRESS_BYTES_MAX]; /* of the sender */
    char http_url[LIMIT_URL_BYTES_MAX];
};
/* The body of a struct hello is a blob, followed by the other members. */
void peer_hello_encode(struct buffer *into, const struct peer_hello *hello);
/* Returns 0 or -EPROTO. */
int peer_hello_decode(struct wire_reader *body, struct peer_hello *ret_hello);

struct invite {
    uint8_t cluster_id[16];
    uint64_t number;  /* of the member with this id; 0: the id is new */
    bool may_replace; /* the member is unreachable, so a new node may replace it */
    /* Not 0: the node has acknowledged the entries up to this index, but has lost them. */
    uint64_t lost_index;
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
};
MESSAGE_FORMAT(invite, invite)

struct invited {
    uint16_t status; /* OK, REFUSED, UNAVAILABLE, UNREACHABLE */
    char reason[PEER_REASON_BYTES_MAX];
    uint64_t number; /* of the node that answered */
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char http_url[LIMIT_URL_BYTES_MAX];
};
MESSAGE_FORMAT(invited, invited)

RECORDS_FORMAT(peer_raft, raft_message)

/* ENTRIES: a message with `count` entries. The functions set this number. */
extern const struct format peer_entries_format;
void peer_entries_begin(struct buffer *into, const struct raft_message *message);
void peer_entries_add(struct buffer *into, const struct apply_entry *entry);
int peer_entries_decode(struct wire_reader *body, struct raft_message *ret_message,
                        struct message_list *ret_list);
bool peer_entries_next(struct message_list *list, struct apply_entry *ret_entry);
uint32_t peer_entries_count(const struct buffer *entries);

/* What members tell each other about themselves (raftd/health/health.h). */
struct peer_state {
    uint16_t health; /* PROTO_STATUS_OK if the node keeps its clients */
    uint64_t applied_index;
    uint8_t hash[16];    /* of the state at the applied index */
    uint64_t mark_index; /* a recent one; either index may be 0 */
    uint8_t mark_hash[16];
    uint32_t conditions; /* proto/status/conditions.h */
    uint64_t sync_ms;    /* of its log, at present */
};
MESSAGE_FORMAT(peer_report, peer_state)
NUMBER_FORMAT(peer_diverged) /* at this index, the state of the addressee is wrong */

/* Also the body of RETURNED, in which a raftd that stops gives a call back to its front end. */
struct peer_forward {
    uint16_t type; /* of the call */
    uint64_t term; /* the sender was in this term when it sent the request */
    const uint8_t *body;
    size_t body_bytes;
};
MESSAGE_FORMAT(peer_forward, peer_forward)
NUMBER_FORMAT(peer_clock)     /* the time of the sender, in ms since 1970 */
NUMBER_FORMAT(peer_etcd_port) /* of the sender's etcd_addr; 0: it has none */

/* The committed configuration no longer contains the addressee. */
struct peer_removed {
    uint64_t term; /* of the leader */
    uint64_t configuration_index;
};
MESSAGE_FORMAT(peer_removed, peer_removed)

/* The sender reaches a member at another address than that in the configuration. */
struct peer_moved {
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char raft_address[LIMIT_ADDRESS_BYTES_MAX];
};
MESSAGE_FORMAT(peer_moved, peer_moved)

/* The leader asks a member for the list in its members_file with MEMBER_LIST, which is empty. */
MESSAGE_FORMAT(member_list_ok, member_list)
