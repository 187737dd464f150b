/* Replaces common/bus, whose threads would make runs differ. Messages keep their order, but are late. */
#pragma once

#include "common/bus/bus.h"

/* Passes calls to the servers. true: the loop of the clients has something to do. */
bool bus_step(void);
/* Ends the connection to this server for some time. */
void bus_break(struct bus_server *server, unsigned ms);
/* Nothing moves on its connection for some time. */
void bus_hang(struct bus_server *server, unsigned ms);
