/* Requests that wait until raftd and storaged are connected again, for example while one of them is
 * restarted. They have changed nothing, so they can be served from the beginning. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"

/* Whether a process is not connected or is restarting, and the request has not waited for too long. */
bool reconnect_is_possible(const struct request *request);
/* To be called if the request got no answer. Serves it again when a process was connected, and fails
 * with UNAVAILABLE if this is not possible or takes too long. */
void reconnect_await(struct request *request);
/* The same for a GET or HEAD during a planned restart. false: the caller must answer the request. */
bool reconnect_await_restart(struct request *request);
/* raftd or storaged was connected. */
void reconnect_serve(struct front *front);
/* Notices the end of a planned restart, which the launcher does not announce. */
void reconnect_at_turn_end(struct front *front);
