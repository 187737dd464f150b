/* Brings the tokens and users of this process up to date, for requests that it would deny (access_deny).
 * A watch that resumes at an unknown revision waits here, too.
 *
 *   refresh_hold --> waiting --READ_INDEX--> confirming --READ at that index--> request_resume
 *
 * storaged sends changes of tokens and users before newer data. So when it has answered the READ, this
 * process knows all that the cluster had when the request began to wait. All waiting requests share one
 * round, and rounds have a pace, so wrong credentials cannot load the leader. */
#pragma once

#include "httpd/backend/front_state.h"

struct refresh;

struct refresh *refresh_new(struct front *front);
void refresh_free(struct refresh *refresh);
/* The request waits for the next round, and then continues with another request.knowledge. False: it has
 * had its round, or a daemon is missing, so it must be answered now. */
bool refresh_hold(struct request *request);
void refresh_at_turn_end(struct refresh *refresh);
