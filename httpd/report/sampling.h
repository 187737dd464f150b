/* Sends a sample of this node (proto/status/nodes.h) and its load (load.h) to raftd every few seconds. The first
 * httpd does this for all front ends of the node. Its counters are those of http/share.h, so they continue after a
 * restart. */
#pragma once

#include "httpd/backend/front_state.h"
#include "proto/status/nodes.h"

struct sampling;

struct sampling *sampling_new(struct front *front);
void sampling_free(struct sampling *sampling);

/* Adds what clients have done, and the processes of httpd and etcdd. */
void sampling_add_clients(struct node_sample *sample);
