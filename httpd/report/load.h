/* GET /load: the busiest prefixes and clients of all nodes. raftd collects them (proto/status/load.h). */
#pragma once

#include "httpd/backend/front_state.h"

/* Sends the report of this node's last period to raftd. */
void load_publish(struct front *front);
void load_serve(struct request *request);
