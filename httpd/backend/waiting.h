/* The requests that wait for a daemon or a leader. They have done nothing, so they are served again from
 * the beginning whenever the decision of drain.h changes. */
#pragma once

#include "httpd/backend/front_state.h"

/* Call these instead of failing a request with UNAVAILABLE. false: it may not wait, so the caller must
 * answer it. `hint` is that of raftd's refusal, or nullptr. */
bool waiting_for_daemon(struct request *request);
bool waiting_for_leader(struct request *request, const struct leader_hint *hint);
void waiting_for_daemon_or_fail(struct request *request);
void waiting_at_turn_end(struct front *front);
