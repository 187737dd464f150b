/* Sends NODE_STATE (proto/status/availability.h) to the front ends. */
#pragma once

#include "common/bus/bus.h"
#include "common/limits.h"
#include "proto/hello.h"
#include "proto/status/availability.h"

struct node_state_sender {
    /* Their names on the bus. Each connection may have been replaced since the last message. */
    uint64_t fronts[2 * LIMIT_BUS_PEERS_MAX];
    unsigned count;
    bool has_new_front;
    struct node_state sent;
};

void node_state_on_hello(struct node_state_sender *sender, const struct hello *peer);
/* Call at turn end. */
void node_state_flush(struct node_state_sender *sender, struct bus_server *server,
                      struct node_state now);
