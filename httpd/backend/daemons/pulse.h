/* Notices that raftd hangs. Its event loop stops while its disk does, because a new term or a vote
 * must be stored before anything else, and every request would then wait for its whole deadline. So
 * while calls to raftd are in flight, httpd also sends a call that raftd answers immediately, every
 * PULSE_MS. If there is no answer, raftd counts as hung until it answers again (drain.h). */
#pragma once

#include "httpd/backend/front_state.h"

#define PULSE_MS 500u
#define PULSE_SILENCE_MS_MAX 1000u /* the call does not leave this machine */

/* A call was sent to raftd. */
void pulse_on_call(struct front *front);
void pulse_end(struct front *front);
