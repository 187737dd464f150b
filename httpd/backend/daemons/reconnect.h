/* Requests that have met an outage of raftd or storaged, and may wait for its end (outage.h). They have
 * changed nothing, so they can be served from the beginning. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"

/* Instead of failing the request with UNAVAILABLE. false: it may not wait, so the caller must answer it. */
bool reconnect_try_await(struct request *request);
void reconnect_await(struct request *request);
void reconnect_at_turn_end(struct front *front, bool has_new_state);
