/* Sends STANDING (proto/status/availability.h) to the front ends. */
#pragma once

#include "common/bus/bus.h"
#include "common/limits.h"
#include "proto/hello.h"
#include "proto/status/availability.h"

struct standing_sender {
    /* Their names on the bus. Each connection may have been replaced since the last message. */
    uint64_t fronts[2 * LIMIT_BUS_PEERS_MAX];
    unsigned count;
    bool has_new_front;
    struct standing sent;
};

void standing_on_hello(struct standing_sender *sender, const struct hello *peer);
/* Call at turn end. */
void standing_flush(struct standing_sender *sender, struct bus_server *server, struct standing now);
