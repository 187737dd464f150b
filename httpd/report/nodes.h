/* GET /nodes: how all nodes are doing. raftd knows it (proto/status/nodes.h). */
#pragma once

#include "common/buffer.h"
#include "httpd/http/request.h"
#include "proto/status/nodes.h"
#include "proto/status/status.h"

int nodes_prepare(struct request *request, struct problem *problem);
void nodes_serve(struct request *request);

/* Takes the result of the call NODES. Returns false if there is no valid reply. */
bool nodes_read_reply(unsigned status, struct wire_reader *body, struct nodes_head *ret_head,
                      struct raft_status *ret_raft, struct message_list *ret_samples);
/* The answer as JSON. `samples` are those of all members, in the order of the members. */
void nodes_render(struct buffer *into, const struct nodes_head *head,
                  const struct raft_status *raft, const struct node_sample *samples, size_t count);
/* Add the members "conditions" and, while one is under way, "snapshot". GET /status has them, too. */
void nodes_append_conditions(struct buffer *into, uint32_t conditions);
void nodes_append_snapshot(struct buffer *into, const struct snapshot_progress *progress);
