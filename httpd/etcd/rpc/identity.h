/* Who answers: ids are numbers in etcd's API, made of ours, and each answer has a header with them.
 *
 * | etcd       | ConureDB                                        |
 * |------------|-------------------------------------------------|
 * | cluster id | the first 8 bytes of the cluster id             |
 * | member id  | that in its traits (proto/status/status.h), or else    |
 * |            | the first 8 bytes of the SHA-256 of the node id |
 *
 * One bit is always set, so that both have 16 hex digits. A member keeps its id when it moves or is
 * replaced, but those that join a restored or recovered cluster get new ids. */
#pragma once

#include "httpd/etcd/rpc/call.h"
#include "proto/status/status.h"

struct identity;

struct identity *identity_new(struct front *front);
void identity_free(struct identity *identity);

/* The header of an answer (invariant 22). The revision 0 means the highest one that the node is known to
 * show. */
struct etcd_response_header identity_header(struct front *front, uint64_t revision);
/* The node shows this revision. */
void identity_on_applied(struct front *front, uint64_t revision);
/* Only for a member without an id in its traits. */
uint64_t identity_of_member(const char *node_id);
uint64_t identity_of_server(const struct raft_server *server);
uint64_t identity_of_node(const struct raft_status *status, const char *node_id);
/* Asks raftd for its status. If it does not answer, the call fails. */
void identity_ask(struct call *call,
                  void (*on_status)(struct call *call, const struct raft_status *status));
