/* Records how this node is doing, and knows the same of all others, for GET /nodes (proto/status/nodes.h). */
#pragma once

#include "common/bus/bus.h"
#include "proto/status/nodes.h"

struct raftd;
struct nodes;

struct nodes *nodes_new(struct raftd *raftd);
void nodes_free(struct nodes *nodes);
/* httpd has sent this sample of this node. The other members receive it. */
void nodes_on_own(struct nodes *nodes, struct node_sample *sample);
/* Samples of another member. */
void nodes_on_samples(struct nodes *nodes, uint64_t from, struct message_list samples);
/* The lowest key budgets of the members, by their last samples (proto/commands/key_budget.h). */
uint32_t nodes_disk_key_budget(const struct nodes *nodes);
uint32_t nodes_memory_key_budget(const struct nodes *nodes);
/* Whether the httpd of this member has lately sent a sample, and had not just started then. So it is not
 * stopped, does not hang, and does not crash in a loop. */
bool nodes_has_steady_httpd(const struct nodes *nodes, uint64_t member);
/* Answers NODES. */
void nodes_answer(struct nodes *nodes, const struct bus_route *route, uint64_t since_ms);
/* Looks whether etcdd runs, which also happens with each sample. */
void nodes_check_etcdd(struct nodes *nodes);
/* The result, as the condition etcdd_down. */
uint32_t nodes_conditions(const struct nodes *nodes);
